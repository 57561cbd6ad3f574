/** Ways in which Kafka's defaults lose records, tried with unmodified kafkajs. */
import { mkdtemp, rm, stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import kafkajs, { type Admin } from 'kafkajs'
import { describe, expect, onTestFinished, test } from 'vitest'
import { startBroker } from '../../../src/index.ts'
import { rookeryAnywhere as rookery } from '../../support/in-process/rookery-in-process.ts'

const { CompressionTypes, ConfigResourceTypes, Kafka, logLevel } = kafkajs
const dayMs = 86_400_000
const offsetsTopic = '__consumer_offsets'

async function setUp(options: Parameters<typeof startBroker>[0] = {}) {
  const broker = await startBroker(options)
  const kafka = new Kafka({ brokers: broker.bootstrapServers.split(','), logLevel: logLevel.NOTHING })
  const [admin, producer] = [kafka.admin(), kafka.producer()]
  onTestFinished(async () => {
    await Promise.all([admin.disconnect(), producer.disconnect()])
    await broker.stop()
  })
  await Promise.all([admin.connect(), producer.connect()])
  return { broker, kafka, admin, producer }
}

const entriesOf = (settings: Record<string, string>) =>
  Object.entries(settings).map(([name, value]) => ({ name, value }))

async function ownSettingsOf(admin: Admin, name: string, type = ConfigResourceTypes.TOPIC) {
  const { resources } = await admin.describeConfigs({ resources: [{ type, name }], includeSynonyms: false })
  const own = resources[0]!.configEntries.filter(({ configSource }) => configSource <= 3)
  return Object.fromEntries(own.map(({ configName, configValue }) => [configName, configValue]))
}

function replace(admin: Admin, name: string, settings: Record<string, string>, type = ConfigResourceTypes.TOPIC) {
  return admin.alterConfigs({ validateOnly: false, resources: [{ type, name, configEntries: entriesOf(settings) }] })
}

describe('a group', () => {
  async function afterFirstRecord(options: Parameters<typeof startBroker>[0] = {}, topic = 'orders') {
    const scene = await setUp({ ...options, topics: [topic] })
    const read = async (count: number, fromBeginning = false) => {
      const consumer = scene.kafka.consumer({ groupId: 'billing', maxWaitTimeInMs: 50 })
      const values: string[] = []
      await consumer.subscribe({ topic: 'orders', fromBeginning })
      await consumer.run({ eachMessage: async ({ message }) => void values.push(`${message.value}`) })
      await expect
        .poll(() => values.length, { timeout: 20_000 })
        .toBe(count)
        .finally(() => consumer.disconnect())
      return values
    }
    await scene.broker.produce('orders', { value: 'first', partition: 0 })
    await read(1, true)
    return { ...scene, read }
  }

  test('at latest reads an added partition from its start, and its lag shows there', async () => {
    const { broker, admin, read } = await afterFirstRecord()
    await admin.createPartitions({ topicPartitions: [{ topic: 'orders', count: 2 }] })
    await broker.produce('orders', { value: 'early', partition: 1 })
    const [all] = await admin.fetchOffsets({ groupId: 'billing' })
    expect(Object.fromEntries(all!.partitions.map(({ partition, offset }) => [partition, offset]))).toEqual({
      0: '1',
      1: '0',
    })
    expect(await read(1)).toEqual(['early'])
  })

  test('at latest reads the first records of a partition that was empty when it started', async () => {
    const { broker, admin, read } = await afterFirstRecord({}, 'orders:2')
    const offsets = async () => (await admin.fetchOffsets({ groupId: 'billing' }))[0]!.partitions
    await expect.poll(offsets).toHaveLength(2)
    await broker.produce('orders', { value: 'early', partition: 1 })
    expect(await read(1)).toEqual(['early'])
  })

  test('keeps its offsets for longer than the records last', async () => {
    const { read, ...scene } = await afterFirstRecord({ clock: 'manual' })
    const broker = scene.broker as typeof scene.broker & {
      readonly clock: { advance(ms: number): Promise<void>; now(): number }
    }
    await broker.clock.advance(4 * dayMs)
    await broker.produce('orders', { value: 'second', timestamp: broker.clock.now() })
    await broker.clock.advance(4 * dayMs)
    expect(await read(1)).toEqual(['second'])
  })

  test('loses the topic of its offsets only together with all other topics', async () => {
    const { admin } = await afterFirstRecord()
    await expect(admin.deleteTopics({ topics: [offsetsTopic] })).rejects.toMatchObject({ type: 'INVALID_REQUEST' })
    await admin.deleteTopics({ topics: await admin.listTopics() })
    expect(await admin.listTopics()).toEqual([])
  })
})

test.for([offsetsTopic, '__transaction_state', '__share_group_state'])(
  '%s is compacted, whoever creates it',
  async (topic) => {
    const { admin } = await setUp()
    await admin.createTopics({ topics: [{ topic, configEntries: entriesOf({ 'cleanup.policy': 'delete' }) }] })
    expect(await ownSettingsOf(admin, topic)).toMatchObject({ 'cleanup.policy': 'compact' })
  },
)

describe('a request that replaces all settings', () => {
  const changed = { 'max.message.bytes': '2000000' }

  test.for([
    ['cleanup.policy', 'compact', true],
    ['retention.ms', '-1', true],
    ['retention.ms', `${2 * dayMs}`, true],
    ['retention.ms', '3600000', false],
    ['retention.bytes', '-1', true],
    ['retention.bytes', '1000', false],
    ['message.timestamp.type', 'LogAppendTime', true],
    ['message.timestamp.type', 'CreateTime', false],
    ['min.compaction.lag.ms', `${dayMs}`, false],
  ] as const)('and omits %s=%s keeps it: %s', async ([key, value, isKept]) => {
    const { admin } = await setUp({ config: { 'log.retention.hours': 24, 'log.retention.bytes': 10 ** 9 } })
    await admin.createTopics({ topics: [{ topic: 'orders', configEntries: entriesOf({ [key]: value }) }] })
    await replace(admin, 'orders', changed)
    expect(await ownSettingsOf(admin, 'orders')).toEqual({ ...changed, ...(isKept && { [key]: value }) })
  })

  test("keeps a compacted topic's longer delays", async () => {
    const { admin } = await setUp()
    const own = {
      'cleanup.policy': 'compact',
      'min.compaction.lag.ms': `${dayMs}`,
      'delete.retention.ms': `${9 * dayMs}`,
    }
    await admin.createTopics({ topics: [{ topic: 'orders', configEntries: entriesOf(own) }] })
    await replace(admin, 'orders', changed)
    expect(await ownSettingsOf(admin, 'orders')).toEqual({ ...own, ...changed })
  })

  test('keeps the longer delay of a topic that inherits its compaction', async () => {
    const own = { 'min.compaction.lag.ms': `${dayMs}` }
    const { admin } = await setUp({
      config: { 'log.cleanup.policy': 'compact' },
      topics: [{ name: 'orders', configs: own }],
    })
    await replace(admin, 'orders', changed)
    expect(await ownSettingsOf(admin, 'orders')).toEqual({ ...own, ...changed })
  })

  test('of a broker keeps its longer retention and delays, and LogAppendTime', async () => {
    const { admin } = await setUp()
    const [id, type] = [`${(await admin.describeCluster()).brokers[0]!.nodeId}`, ConfigResourceTypes.BROKER]
    const own = {
      'log.retention.ms': '-1',
      'log.cleaner.delete.retention.ms': `${9 * dayMs}`,
      'log.message.timestamp.type': 'LogAppendTime',
    }
    await replace(admin, id, own, type)
    await replace(admin, id, { 'message.max.bytes': '2000000' }, type)
    expect(await ownSettingsOf(admin, id, type)).toMatchObject(own)
  })

  test('is undone by reset()', async () => {
    const { broker, admin } = await setUp({ topics: ['orders', 'later', 'emails'] })
    await replace(admin, 'orders', {
      'cleanup.policy': 'compact',
      'retention.ms': '-1',
      'message.timestamp.type': 'LogAppendTime',
    })
    await replace(admin, 'later', { 'cleanup.policy': 'compact', 'schedule.target': 'emails' })
    await broker.reset()
    expect([await ownSettingsOf(admin, 'orders'), await ownSettingsOf(admin, 'later')]).toEqual([{}, {}])
  })
})

test.for([CompressionTypes.None, CompressionTypes.GZIP])(
  'a timestamp in seconds is refused only where retention would delete it (codec %i)',
  async (compression) => {
    const { admin, producer } = await setUp()
    const settings = {
      plain: {},
      kept: { 'retention.ms': '-1' },
      stamped: { 'message.timestamp.type': 'LogAppendTime' },
      compacted: { 'cleanup.policy': 'compact' },
    }
    await admin.createTopics({
      topics: Object.entries(settings).map(([topic, own]) => ({ topic, configEntries: entriesOf(own) })),
    })
    const send = (topic: string, timestamp: string) =>
      producer.send({ topic, compression, messages: [{ key: 'k', value: 'v', timestamp }] })
    await expect(send('plain', '1790000000')).rejects.toMatchObject({ type: 'INVALID_TIMESTAMP' })
    await send('plain', '1000')
    for (const topic of ['kept', 'stamped', 'compacted']) await send(topic, '1790000000')
  },
)

test('imported records stay for one retention from their write', async () => {
  await using broker = await startBroker({ clock: 'manual', topics: ['readings'] })
  await broker.produce('readings', { value: 'old', timestamp: broker.clock.now() - 30 * dayMs })
  await broker.clock.advance(6.9 * dayMs)
  expect(await broker.records('readings')).toHaveLength(1)
  await broker.clock.advance(0.2 * dayMs)
  expect(await broker.records('readings')).toEqual([])
})

test('one request cannot end both a schedule and its compaction', async () => {
  const { broker, admin } = await setUp({ topics: ['emails'] })
  await admin.createTopics({ topics: [{ topic: 'later', configEntries: entriesOf({ 'schedule.target': 'emails' }) }] })
  const remove = (...keys: string[]) =>
    rookery([
      'topics',
      'alter',
      'later',
      ...keys.flatMap((key) => ['--delete-config', key]),
      '-b',
      broker.bootstrapServers,
    ])
  expect(await remove('schedule.target', 'cleanup.policy')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('delete schedule.target first'),
  })
  expect([(await remove('schedule.target')).code, (await remove('cleanup.policy')).code]).toEqual([0, 0])
})

test('a script needs --yes for a retention that deletes stored records', async () => {
  const { broker, admin } = await setUp({ topics: ['orders'] })
  await broker.produce('orders', { value: 'kept', timestamp: Date.now() - 1000 })
  const alter = (...more: string[]) => rookery(['topics', 'alter', 'orders', '-b', broker.bootstrapServers, ...more])
  expect(await alter('--config', 'retention.ms=7')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('add --yes'),
  })
  expect(await ownSettingsOf(admin, 'orders')).toEqual({})
  expect((await alter('--config', `retention.ms=${dayMs}`)).code).toBe(0)
  expect((await alter('--config', 'retention.ms=7', '--yes')).code).toBe(0)
})

test('`consume --group` reads an added partition and a second topic from their first records', async () => {
  const { broker, admin } = await setUp({ topics: ['orders', 'refunds'] })
  const consume = (...more: string[]) =>
    rookery(['consume', '--group', 'export', '-b', broker.bootstrapServers, ...more])
  await broker.produce('orders', { value: 'first' })
  expect(await consume('orders')).toMatchObject({ code: 2, stderr: expect.stringContaining('Pass --from beginning') })
  await consume('orders', '--from', 'beginning', '--max', '1')
  await admin.createPartitions({ topicPartitions: [{ topic: 'orders', count: 2 }] })
  await broker.produce('orders', { value: 'added', partition: 1 })
  await broker.produce('refunds', { value: 'second' })
  const { stdout } = await consume('orders', 'refunds', '--max', '2')
  expect(stdout.trim().split('\n').sort()).toEqual(['added', 'second'])
})

test.skipIf(process.platform === 'win32')('other users of the machine cannot enter new data directories', async () => {
  const parent = await mkdtemp(join(tmpdir(), 'rookery-modes-'))
  onTestFinished(() => rm(parent, { recursive: true }))
  const { broker } = await setUp({ storage: join(parent, 'data') })
  await broker.produce('orders', { value: 'secret' })
  for (const path of ['data', 'data/orders-0', 'data/meta.properties'])
    expect((await stat(join(parent, path))).mode & 0o007).toBe(0)
})

test('doctor says that a secured node names no topics in its metrics', async () => {
  const config = { 'authorizer.class.name': 'kafka.security.authorizer.AclAuthorizer', 'super.users': 'User:ANONYMOUS' }
  const isBlind = async (more = {}) => {
    const { broker } = await setUp({ config: { ...config, ...more } })
    return (await rookery(['doctor', '-b', broker.bootstrapServers])).stdout.includes('alerts about lag cannot fire')
  }
  expect([await isBlind(), await isBlind({ 'http.metrics.password': 'secret' })]).toEqual([true, false])
})
