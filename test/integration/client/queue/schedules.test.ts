import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { alterConfigs, Cluster } from '../../../../src/client/engine/index.ts'
import { scheduleTransactionalId } from '../../../../src/foundation/config/index.ts'
import { createRealPlatform } from '../../../../src/foundation/platform/index.ts'
import { apis, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { metricSections } from '../../../../src/http/metrics/index.ts'
import { type Broker, type BrokerOptions, startBroker, startCluster } from '../../../../src/index.ts'
import { Clients } from '../../../smoke/clients.ts'
import { connect } from '../../../support/clients/kafka-connection.ts'
import { produceBatch } from '../../../support/clients/producing.ts'
import { Scraped } from '../../../support/http/scraped.ts'
import { startLoggedBroker } from '../../../support/in-process/logged-broker.ts'
import { rookeryInProcess } from '../../../support/in-process/rookery-in-process.ts'
import { root } from '../../../support/manual/readme.ts'
import { BrokerProcess } from '../../../support/processes/broker-process.ts'
import { freePorts } from '../../../support/processes/free-ports.ts'
import { avroRecord, RegistryClient, withSchemaId } from '../../../support/schemas/registry.ts'
import { connectAs } from '../../../support/security/logins.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'

type Texts = Record<string, string>

const hourMs = 3_600_000
const timeoutMs = 60_000
const eventually = <T>(read: () => Promise<T> | T) => expect.poll(read, { timeout: timeoutMs })
const later = (configs: Texts = {}) => ({ name: 'later', configs: { 'schedule.target': 'jobs', ...configs } })
const job = (key: string, after: string, headers: Texts = {}, value = key) => ({
  key,
  value,
  headers: { 'deliver-after': after, ...headers },
})
const valuesOf = async (broker: Pick<Broker, 'records'>) => (await broker.records('jobs')).map((each) => each.valueText)

async function manualBroker(options: BrokerOptions = {}, startAt = Date.now()) {
  const broker = await startBroker({ topics: ['jobs', later()], ...options, clock: { startAt } })
  onTestFinished(() => broker.stop())
  return broker
}

async function rookery({ bootstrapServers }: Pick<Broker, 'bootstrapServers'>, line: string): Promise<string> {
  const { code, stdout, stderr } = await rookeryInProcess(...line.split(' '), '--bootstrap-server', bootstrapServers)
  if (!line.startsWith('doctor')) expect(code, stderr).toBe(0)
  return stdout
}

describe('a schedule topic', () => {
  test('delivers in order of time, with the key of deliver-key, a new timestamp and the other headers', async () => {
    const broker = await manualBroker({ topics: ['jobs:4', 'plain:4', later()] })
    const startMs = broker.clock.now()
    const keyed = { 'deliver-key': 'anna', trace: '7' }
    await broker.produce('later', [job('second', '2h', keyed), job('first', '1h', keyed), job('keyless', '3h')])
    await broker.clock.advance(3 * hourMs)
    const [{ partition } = { partition: -1 }] = await broker.produce('plain', { key: 'anna', value: '' })
    const records = (await broker.records('jobs')).toSorted((a, b) => a.timestamp - b.timestamp)
    const shown = records.map((each) => [each.valueText, each.keyText, each.timestamp - startMs, each.headers.length])
    expect(shown).toEqual([
      ['first', 'anna', hourMs, 1],
      ['second', 'anna', 2 * hourMs, 1],
      ['keyless', null, 3 * hourMs, 0],
    ])
    expect(records[0]).toMatchObject({ partition, headers: [{ key: 'trace' }] })
  })

  test.each([
    ['30 2 * * *', '2027-03-26T12:00Z', ['03-27T01:30', '03-28T01:00', '03-29T00:30']],
    ['30 2 * * *', '2027-10-29T12:00Z', ['10-30T00:30', '10-31T00:30', '11-01T01:30']],
    ['0 9 * * *', '2027-03-26T12:00Z', ['03-27T08:00', '03-28T07:00', '03-29T07:00']],
  ])('repeats %s in Berlin once a day across the clock change after %s', async (repeat, start, times) => {
    const broker = await manualBroker({}, Date.parse(start))
    await broker.produce('later', { key: 'daily', value: 'x', headers: { repeat, 'repeat-zone': 'Europe/Berlin' } })
    await broker.clock.advance(72 * hourMs)
    await broker.produce('later', { key: 'daily', value: null })
    await broker.clock.advance(24 * hourMs)
    const records = await broker.records('jobs')
    expect(records.map(({ timestamp }) => new Date(timestamp).toISOString().slice(5, 16))).toEqual(times)
  })

  test('keeps pending records through compaction and a restart, and delivers a missed repeat once', async () => {
    await using folder = await temporaryFolder()
    const cleaning = { 'internal.segment.bytes': '400', 'min.cleanable.dirty.ratio': '0', 'delete.retention.ms': '0' }
    const options = {
      storage: folder.path,
      topics: ['jobs', later(cleaning)],
      config: { 'log.cleaner.backoff.ms': 10 },
    }
    const first = await manualBroker(options)
    await first.produce('later', [job('pending', '5h'), job('cancelled', '5h'), job('done', '1h')])
    await first.produce('later', { key: 'cancelled', value: null })
    await first.clock.advance(hourMs)
    await first.produce('later', job('hourly', '1h', { repeat: '@hourly' }))
    for (let i = 0; i < 6; i++) await first.produce('later', job('replaced', '6h', {}, `version ${i}`))
    await eventually(async () => (await first.records('later')).map((each) => each.keyText)).not.toContain('done')
    await first.stop()
    const second = await manualBroker(options, first.clock.now() + 24 * hourMs)
    await second.clock.advance(0)
    expect(await valuesOf(second)).toEqual(['done', 'hourly', 'pending', 'version 5'])
  })

  test("follows a producer's transactions, and lets an id wait while one may cancel it", async () => {
    const broker = await manualBroker()
    await using clients = new Clients(broker)
    const producer = await clients.producer({ transactionalId: 'till', idempotent: true, maxInFlightRequests: 1 })
    await broker.produce('later', [job('kept', '1s'), job('cancelled', '3s'), job('other', '1s')])
    for (const [outcome, key] of [
      ['abort', 'kept'],
      ['commit', 'cancelled'],
    ] as const) {
      const transaction = await producer.transaction()
      await transaction.send({ topic: 'later', messages: [{ key, value: null }, job(outcome, '0')] })
      await broker.clock.advance(2000)
      expect(await valuesOf(broker)).not.toContain(key)
      expect(await valuesOf(broker)).toContain('other')
      await transaction[outcome]()
    }
    await broker.waitForRecords('jobs', 3, { timeoutMs })
    await broker.clock.advance(hourMs)
    expect(await valuesOf(broker)).toEqual(['other', 'kept', 'commit'])
  })

  test('refuses a compressed batch with a bad time whole, and names the record', async () => {
    const broker = await manualBroker()
    const client = await connect(broker.bootstrapServers)
    onTestFinished(() => client.close())
    const records = ['2030-01-01T09:00Z', '2030-01-01T09:00'].map((time) => {
      const text = Buffer.from(time)
      return { timestamp: 0, key: text, value: text, headers: [{ key: 'deliver-at', value: text }] }
    })
    await expect(produceBatch(client, 'later', 0, { records, codec: 'gzip' })).rejects.toMatchObject({
      errorCode: ErrorCode.INVALID_RECORD,
      message: expect.stringContaining('deliver-at=2030-01-01T09:00: a time without a zone is ambiguous'),
    })
    expect(await broker.records('later')).toEqual([])
  })

  test('refuses only new ids at schedule.max.pending', async () => {
    const broker = await manualBroker({ topics: ['jobs', later({ 'schedule.max.pending': '2' })] })
    await broker.produce('later', [job('a', '1h'), job('b', '1h')])
    await broker.clock.advance(0)
    await expect(broker.produce('later', job('c', '1h'))).rejects.toThrow('schedule.max.pending=2')
    await broker.produce('later', [job('a', '1h', {}, 'a again'), { key: 'b', value: null }])
    await broker.clock.advance(0)
    await broker.produce('later', job('c', '1h'))
    await broker.clock.advance(hourMs)
    expect(await valuesOf(broker)).toEqual(['a again', 'c'])
  })

  test('delivers nothing while it is paused, or a copy of another cluster', async () => {
    const broker = await manualBroker()
    await broker.produce('later', [job('a', '1h'), job('b', '2h')])
    const cluster = await Cluster.connect({
      platform: createRealPlatform(),
      bootstrapServers: broker.bootstrapServers,
      timeoutMs,
    })
    onTestFinished(() => cluster.close())
    for (const [stop, resume, before] of [
      ['schedule.paused=true', 'schedule.paused=false', []],
      ['mirror.source=elsewhere', 'mirror.state=promoted', ['a']],
    ] as const) {
      await rookery(broker, `configs alter topic later --set ${stop}`)
      await broker.clock.advance(hourMs)
      expect(await valuesOf(broker)).toEqual(before)
      // The command line refuses to promote a copy.
      const [key, value] = resume.split('=') as [string, string]
      await alterConfigs(cluster, { kind: 'topic', name: 'later' }, [{ operation: 'set', key, value }], false)
      await broker.waitForRecords('jobs', before.length + 1, { timeoutMs })
    }
  })

  test('keeps the records that its target refuses, and delivers the others without an abort', async () => {
    const configs = {
      'confluent.value.schema.validation': 'true',
      'cleanup.policy': 'compact',
      'max.message.bytes': 500,
    }
    const broker = await manualBroker({
      topics: [{ name: 'jobs', configs }, later({ 'max.message.bytes': '5000' })],
      schemaRegistry: true,
    })
    const valid = withSchemaId(
      await new RegistryClient(broker.schemaRegistryUrl).register('jobs-value', avroRecord('a')),
    )
    const keyed = (id: string, value: Buffer) => ({ ...job(id, '1s', { 'deliver-key': id }), value })
    await broker.produce('later', [
      keyed('no schema', Buffer.from('text')),
      { ...job('no key', '1s'), value: valid },
      keyed('large', Buffer.concat([valid, Buffer.alloc(500)])),
      keyed('good', valid),
    ])
    await broker.clock.advance(1000)
    const keys = async () => (await broker.records('jobs')).map(({ keyText, offset }) => `${keyText}@${offset}`)
    expect(await keys()).toEqual(['good@0'])
    await rookery(broker, 'configs alter topic jobs --set max.message.bytes=5000')
    await eventually(keys).toEqual(['good@0', 'large@2'])
  })

  test('keeps the records without a time that it had as an ordinary topic, and delivers the others', async () => {
    const broker = await manualBroker({ topics: ['jobs', 'later'] })
    await broker.produce('later', [{ value: 'no key' }, { key: 'no time', value: 'x' }, job('timed', '1h')])
    await rookery(broker, 'configs alter topic later --set schedule.target=jobs --set cleanup.policy=compact --yes')
    await broker.clock.advance(hourMs)
    expect(await valuesOf(broker)).toEqual(['timed'])
    expect(await rookery(broker, 'doctor')).toContain('the id no time has no valid time')
  })

  test('is empty after a reset, and delivers again', async () => {
    const broker = await manualBroker()
    await broker.produce('later', [job('delivered', '0'), job('old', '1h')])
    await broker.clock.advance(1)
    await broker.reset()
    await broker.produce('later', job('new', '2h'))
    await broker.clock.advance(2 * hourMs)
    expect(await valuesOf(broker)).toEqual(['new'])
  })

  test('logs a missing target, and delivers when it is created', async () => {
    await using node = await startLoggedBroker({ topics: [later()], storage: 'memory' })
    await node.broker.produce('later', job('a', '0'))
    await eventually(() => node.complaints()).toMatchObject([{ fields: { reason: 'The target jobs does not exist' } }])
    expect(await rookery(node, 'doctor')).toMatch(/FAIL +schedules +later delivers nothing: its target jobs does not/)
    await rookery(node, 'topics create jobs')
    await node.broker.waitForRecords('jobs', 1, { timeoutMs })
    expect(await rookery(node, 'doctor')).toMatch(/OK +schedules +later delivers to jobs/)
  })

  test('that nears a limit is named by doctor', async () => {
    const broker = await manualBroker()
    await rookery(broker, 'configs alter topic later --set schedule.max.pending=5')
    await broker.produce(
      'later',
      ['a', 'b', 'c', 'd'].map((id) => job(id, '1h')),
    )
    expect(await rookery(broker, 'doctor')).toMatch(/WARN +schedules +later has 4 pending ids/)
    await broker.produce('later', job('e', '1h'))
    expect(await rookery(broker, 'doctor')).toMatch(/FAIL +schedules +later has 5 pending ids/)
  })

  test('that has lost its target is named by doctor, with the repair', async () => {
    await using node = await startLoggedBroker({ topics: ['jobs', 'jobs.scheduled'], storage: 'memory' })
    await node.broker.produce('jobs.scheduled', { key: 'a', value: 'a' })
    expect(await rookery(node, 'doctor')).not.toContain('schedule.target')
    await node.broker.produce('jobs.scheduled', job('a', '3600000'))
    const output = await rookery(node, 'doctor')
    expect(output).toMatch(/WARN +schedules +jobs.scheduled has no schedule.target/)
    await rookery(node, `${/run `rookery (configs alter topic [^`]+)`/.exec(output)![1]} --yes`)
    expect(await rookery(node, 'doctor')).toMatch(/OK +schedules +jobs.scheduled delivers to jobs/)
  })
})

test('a secured cluster asks for Write on the target, reserves the transactional id, and delivers after a kill', async () => {
  const allow = [
    { user: 'app', topic: 'later*', operations: ['all'] },
    { user: 'app', topic: 'jobs', operations: ['write'] },
    { user: 'app', transactionalId: '*', operations: ['write'] },
  ] as const
  const security = { users: { app: 'secret' }, allow }
  const config = { 'transaction.state.log.num.partitions': 3 }
  await using cluster = await startCluster({ nodes: 3, topics: ['jobs:3'], security, config })
  const login = { mechanism: 'PLAIN', username: 'app', password: 'secret' } as const
  const client = await connectAs(`localhost:${cluster.node(1).port}`, login)
  onTestFinished(() => client.close())
  const create = async (value: string) => {
    const topic = { name: 'later', numPartitions: -1, replicationFactor: 3, assignments: [] }
    const topics = [{ ...topic, configs: [{ name: 'schedule.target', value }] }]
    return (await client.request(apis.CreateTopics, 7, { topics, timeoutMs })).topics[0]!
  }
  const denied = {
    errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED,
    errorMessage: 'schedule.target=payments needs the permission Write on topic payments',
  }
  expect(await create('payments')).toMatchObject(denied)
  const created = await create('jobs')
  expect(created).toMatchObject({ errorCode: 0, numPartitions: 1 })
  const configs = [{ name: 'schedule.target', configOperation: 0, value: 'payments' }]
  const resources = [{ resourceType: 2, resourceName: 'later', configs }]
  const altered = await client.request(apis.IncrementalAlterConfigs, 1, { resources, validateOnly: false })
  expect(altered.responses).toMatchObject([denied])
  const transactionalId = scheduleTransactionalId(created.topicId, 0)
  const end = { transactionalId, producerId: 0, producerEpoch: 0, committed: true }
  expect((await client.request(apis.EndTxn, 5, end)).errorCode).toBe(ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED)

  const ids = Array.from({ length: 30 }, (_, i) => `job ${i}`)
  await cluster.produce(
    'later',
    ids.map((id, i) => job(id, `${50 * i}`)),
    { timeoutMs },
  )
  await cluster.waitForRecords('jobs', 1, { timeoutMs })
  await (await cluster.waitForLeader('later', 0, { timeoutMs })).kill()
  await cluster.waitForRecords('jobs', ids.length, { timeoutMs })
  expect((await valuesOf(cluster)).sort()).toEqual(ids.sort())
})

test('only the keys of a partition without a leader wait for it', async () => {
  const topics = [
    { name: 'jobs', partitions: 3, replicationFactor: 1 },
    { ...later(), replicationFactor: 3 },
    'plain:3',
  ]
  await using cluster = await startCluster({ nodes: 3, topics, config: { 'transaction.state.log.num.partitions': 3 } })
  const keys = Array.from({ length: 12 }, (_, i) => `key ${i}`)
  const placed = await cluster.produce(
    'plain',
    keys.map((key) => ({ key, value: key })),
    { timeoutMs },
  )
  const victim = await cluster.waitForLeader('jobs', 0, { timeoutMs })
  await victim.stop()
  await eventually(() => cluster.leaderOf('jobs', 0)).toBeUndefined()
  const reachable = placed.filter(({ partition }) => cluster.leaderOf('jobs', partition) !== undefined)
  await cluster.produce(
    'later',
    keys.map((key) => job(key, '0', { 'deliver-key': key })),
    { timeoutMs },
  )
  const tombstones = async () => (await cluster.records('later', { timeoutMs })).filter(({ value }) => value === null)
  await eventually(async () => (await tombstones()).map(({ keyText }) => keyText)).toEqual(
    reachable.map(({ keyText }) => keyText),
  )
  await victim.start()
  await cluster.waitForRecords('jobs', keys.length, { timeoutMs })
  expect((await valuesOf(cluster)).sort()).toEqual(keys.sort())
})

test('a broker with data threads loads the scheduler for its first schedule topic, and reports a refused record', {
  tags: 'long',
}, async () => {
  await using folder = await temporaryFolder()
  const [port] = await freePorts(1)
  const hook = `import { writeSync } from 'node:fs'
    import { registerHooks } from 'node:module'
    registerHooks({ load: (url, context, next) => (/src\\/schedule\\/|croner/.test(url) && writeSync(2, 'LOADED'), next(url, context)) })`
  await using node = await BrokerProcess.start({
    folder: folder.path,
    config: { 'http.port': port!, 'http.host': '127.0.0.1', 'data.threads': 2 },
    nodeOptions: ['--import', `data:text/javascript,${encodeURIComponent(hook)}`],
  })
  await rookery(node, 'topics create jobs --config cleanup.policy=compact')
  expect(node.program.stderr).not.toContain('LOADED')
  // Each thread has one of the two partitions.
  await rookery(node, 'topics create later --partitions 2 --config schedule.target=jobs')
  await using clients = new Clients(node)
  const at = { 'deliver-at': '2020-01-01T00:00Z' }
  const messages = [0, 1].flatMap((partition) => [
    { partition, key: `keyless ${partition}`, value: 'x', headers: at },
    { partition, key: `good ${partition}`, value: 'x', headers: { ...at, 'deliver-key': 'k' } },
  ])
  await (await clients.producer()).send({ topic: 'later', messages })
  const names = metricSections['Schedule topics']!.map(({ name }) => name)
  const scrape = async () => {
    const scraped = await Scraped.from(`127.0.0.1:${port}`)
    return Object.fromEntries(names.map((name) => [name.replace('rookery_schedule_', ''), scraped.all(name)]))
  }
  await eventually(scrape).toEqual({
    pending_records: [1, 1],
    used_ratio: [5e-7, 5e-7],
    delivered_records_total: [1, 1],
    dropped_duplicates_total: [0, 0],
    kept_records: [0, 0],
    lateness_seconds: [0, 0],
    undeliverable_records: [1, 1],
    blocked: [0, 0],
    paused: [0, 0],
  })
  expect(node.program.stderr).toContain('LOADED')
  const alerts = readFileSync(join(root, 'docker/prometheus/rules/alerts.yml'), 'utf8')
  expect(names).toEqual(expect.arrayContaining(alerts.match(/rookery_schedule_\w+/g)!))
  const stuck = /FAIL +schedules +later has not delivered 2 of 2 pending records to jobs; the id keyless \d is .* late/
  await eventually(() => rookery(node, 'doctor')).toMatch(stuck)

  await rookery(node, 'configs alter topic later --set schedule.paused=true')
  await (await clients.producer()).send({ topic: 'later', messages })
  await eventually(async () => Math.min(...(await scrape()).lateness_seconds!)).toBeGreaterThan(86_400)
  expect(await scrape()).toMatchObject({ paused: [1, 1], delivered_records_total: [1, 1] })
  expect(await rookery(node, 'doctor')).toMatch(/WARN +schedules +later is paused/)
})
