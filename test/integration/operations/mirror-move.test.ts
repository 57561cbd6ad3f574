/** A planned move beside other tools: the check, defaults, live groups, lost state, and the finish. */
import { expect, onTestFinished, test, vi } from 'vitest'
import { BrokerConnection } from '../../../src/client/engine/connection.ts'
import { expectNoError } from '../../../src/client/engine/index.ts'
import {
  apis,
  ConsumerProtocolSubscription,
  ErrorCode,
  encodeVersioned,
  resourceTypes,
} from '../../../src/foundation/protocol/index.ts'
import { type Broker, type BrokerOptions, startBroker } from '../../../src/index.ts'
import { deletingDefaults } from '../../../src/operations/mirror/defaults.ts'
import { LiveGroups } from '../../../src/operations/mirror/live-groups.ts'
import { changeResponses, kafka24Versions, limitApis } from '../../support/clients/limited-apis.ts'
import { rookeryInProcess } from '../../support/in-process/rookery-in-process.ts'
import {
  clientOf,
  listedSettings,
  reconcileSettings,
  repairsIn,
  replaceSettings,
  startMirror,
} from '../../support/storage/mirrors.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

const inTime = { timeoutMs: 60_000 }
const compacted = (name: string) => ({ name, configs: { 'cleanup.policy': 'compact' } })

async function on(broker: Broker, line: string, expectedCode = 0): Promise<string> {
  const { code, stdout, stderr } = await rookeryInProcess(...line.split(' '), '-b', broker.bootstrapServers)
  expect(code, `${line}: ${stdout}${stderr}`).toBe(expectedCode)
  return stdout + stderr
}

async function startBoth(ofSource: BrokerOptions, ofTarget: BrokerOptions = {}) {
  const [source, target] = [await startBroker(ofSource), await startBroker(ofTarget)]
  for (const broker of [source, target]) onTestFinished(() => broker.stop())
  const mirror = (line: string, code?: number) =>
    on(target, `mirror ${line} ${line.startsWith('back') ? '--to' : '--from'} ${source.bootstrapServers}`, code)
  return { source, target, mirror, client: await clientOf(target) }
}

/** One record for each letter. Its key is the letter in lower case. */
const write = (broker: Broker, topic: string, letters: string, timestamp?: number) =>
  broker.produce(
    topic,
    [...letters].map((value) => ({ key: value.toLowerCase(), value, timestamp })),
    inTime,
  )
const letters = async (broker: Broker, topic: string) =>
  (await broker.records(topic, inTime)).map((each) => each.valueText).join('')

async function join(broker: Broker, groupId: string, protocolType: string, metadata: Buffer): Promise<void> {
  const client = await clientOf(broker)
  const request = {
    groupId,
    protocolType,
    sessionTimeoutMs: 300_000,
    rebalanceTimeoutMs: 300_000,
    protocols: [{ name: 'p', metadata }],
  }
  await client.retrying(async () => {
    const coordinator = await client.coordinatorOf(groupId)
    const { errorCode, memberId, generationId } = await coordinator.call(apis.JoinGroup, {
      ...request,
      memberId: '',
      groupInstanceId: 'one',
    })
    expectNoError('JoinGroup', errorCode)
    await coordinator.call(apis.SyncGroup, {
      groupId,
      memberId,
      generationId,
      protocolType,
      protocolName: 'p',
      assignments: [],
    })
  })
}

test('mirror check only reads, and shares its findings with status', async () => {
  const throttled = { name: 'orders', configs: { 'leader.replication.throttled.replicas': '*' } }
  const { source, target, mirror } = await startBoth(
    { topics: [throttled, 'taken', compacted('_schemas')], config: { 'log.retention.hours': 2160 } },
    { topics: ['taken'] },
  )
  await write(target, 'taken', 'x')
  const version = { subject: 'broken', version: 1 }
  await source.produce(
    '_schemas',
    [
      {
        key: JSON.stringify({ keytype: 'SCHEMA', ...version }),
        value: JSON.stringify({ ...version, id: 1, schema: '"nothing"' }),
      },
      { key: '{"keytype":"CONFIG","subject":"broken"}', value: '{"compatibilityLevel":"FULL"}' },
    ],
    inTime,
  )
  await join(source, 'workers', 'connect', Buffer.of(0))
  await on(source, 'groups reset-offsets billing --topic orders --to latest --execute')
  const call = vi.spyOn(BrokerConnection.prototype, 'call')
  onTestFinished(() => call.mockRestore())
  const { findings } = JSON.parse(await mirror('check --json', 1))
  const reads = /^(Describe|List|Metadata|Fetch|OffsetFetch|FindCoordinator|ApiVersions)/
  expect(call.mock.calls.map(([{ name }]) => name).filter((name) => !reads.test(name))).toEqual([])
  const shared = [
    { severity: 'problem', subject: 'broken' },
    { kind: 'default', subject: 'retention.ms', remedy: expect.stringContaining('--set log.retention.ms=7776000000') },
    { kind: 'setting', subject: 'orders' },
    { kind: 'group', subject: 'workers' },
    { remedy: expect.stringContaining('PUT /config') },
    { effect: expect.stringContaining('soft delete') },
  ].map((each) => expect.objectContaining(each))
  expect(findings).toEqual(
    expect.arrayContaining([...shared, expect.objectContaining({ severity: 'problem', subject: 'taken' })]),
  )
  expect(JSON.parse(await mirror('status --json')).findings).toEqual(expect.arrayContaining(shared))
  expect(await mirror('check orders')).toContain('Checked 1 topic: 0 problems')
})

test('a check and a backup name the users, ACLs and quotas for which the source has no API', async () => {
  await using folder = await temporaryFolder()
  const { source, mirror } = await startBoth({ topics: ['orders'] })
  const backup = `backup --to ${folder.path}/backup`
  await on(source, 'quotas set --user bob --produce 1234')
  await on(source, backup)
  const hidden = [apis.DescribeUserScramCredentials.key, apis.DescribeAcls.key, apis.DescribeClientQuotas.key]
  limitApis(source, (key) => (hidden.includes(key) ? undefined : Infinity))
  for (const output of [await mirror('check'), await on(source, backup)]) {
    for (const title of ['User names', 'ACLs', 'Quotas']) expect(output).toMatch(new RegExp(`${title} .* no API`))
  }
  expect(JSON.parse(await mirror('status --json')).missingUsers).toBeNull()
  expect(await mirror('copy --quotas', 1)).toContain('DescribeClientQuotas')
  await using restored = await startBroker()
  await on(restored, `restore --from ${folder.path}/backup`)
  expect(await on(restored, 'quotas list --json')).toContain('1234')
})

test('status shows a compacted topic whose records have an old format', async () => {
  const { source, mirror } = await startBoth({ topics: [compacted('legacy')] })
  await write(source, 'legacy', 'a')
  const magicPosition = 16
  changeResponses(source, apis.Fetch, ({ responses }) =>
    responses[0]!.partitions[0]!.records!.writeInt8(1, magicPosition),
  )
  expect(await mirror('status')).toMatch(/^legacy /m)
})

test("the source's topics show its defaults if it refuses to describe its brokers", async () => {
  const { source, client: target } = await startBoth({ topics: ['orders'], config: { 'log.retention.hours': 2160 } })
  changeResponses(source, apis.DescribeConfigs, ({ results: [result] }) => {
    if (result?.resourceType === resourceTypes.broker) Object.assign(result, { errorCode: ErrorCode.POLICY_VIOLATION })
  })
  expect(await deletingDefaults({ source: await clientOf(source), target }, [])).toMatchObject([
    { subject: 'retention.ms' },
  ])
})

test("a source with Kafka 2.4's API versions is moved, and only its live groups count", async () => {
  const { source, target, mirror } = await startBoth({ topics: ['orders'] })
  await write(source, 'orders', 'abc')
  await on(source, 'groups reset-offsets billing --topic orders --to latest --execute')
  await join(source, 'workers', 'connect', Buffer.of(0))
  limitApis(source, (key) => kafka24Versions[key])
  const findings = await mirror('check')
  expect(findings).toContain('has no topic ids')
  expect(findings).toContain('The producers could not be checked')
  expect(findings).toContain('Group workers')
  expect(findings).not.toContain('billing')
  const running = await startMirror(source, target)
  await target.waitForRecords('orders', 3, inTime)
  await running.stop()
  expect(await mirror('promote --ignore-group workers')).toContain('Groups with their offsets: billing')
  await write(target, 'orders', 'd')
  expect(await letters(target, 'orders')).toBe('abcd')
})

test("--defaults copies the source's defaults, except one that would shorten another topic's retention", async () => {
  const config = { 'log.retention.hours': 2160, 'log.retention.bytes': 1_000_000 }
  const { target, mirror } = await startBoth({ topics: ['orders', 'other'], config }, { topics: ['local'] })
  expect(await mirror('copy other')).toContain('would lose records')
  const output = await mirror('copy orders --defaults')
  expect(output).toContain('retention.bytes=1000000 is not copied, since it could delete records of local')
  expect(output).not.toContain('would lose records')
  expect(
    JSON.parse(await on(target, 'configs describe broker --json'))[0].configs.filter(({ key }: { key: string }) =>
      /retention/.test(key),
    ),
  ).toMatchObject([{ key: 'log.retention.ms', value: '7776000000' }])
})

test('a copy that has lost its first records is not promoted', async () => {
  const { source, target, mirror } = await startBoth({
    topics: [{ name: 'orders', configs: { 'retention.bytes': 1_000_000 } }],
  })
  await write(source, 'orders', 'abc')
  const running = await startMirror(source, target)
  await target.waitForRecords('orders', 3, inTime)
  await running.stop()
  await on(target, 'topics delete-records orders --before 2 --execute')
  for (const command of ['status', 'promote'])
    expect(await mirror(command, 1)).toContain('orders-0 lacks offsets 0 to 1')
})

test('a group without offsets counts for the topics that it may use, and not for others', async () => {
  await using broker = await startBroker({
    topics: ['orders', 'rows', 'other', ...['states', '_schemas'].map(compacted)],
  })
  const client = await clientOf(broker)
  const usersOf = async (topic: string, ignored?: string[]) =>
    (await new LiveGroups(client, new Set([topic]), ignored).find()).map(({ groupId }) => groupId)
  await join(broker, 'reader', 'consumer', encodeVersioned(ConsumerProtocolSubscription, 0, { topics: ['orders'] }))
  await join(broker, 'workers', 'connect', Buffer.from('http://worker:8083/'))
  await join(broker, 'registry', 'sr', Buffer.from('{}'))
  expect([await usersOf('other'), await usersOf('other', ['workers'])]).toEqual([['workers'], []])
  await broker.produce('_schemas', { key: '{"keytype":"NOOP"}', value: null }, inTime)
  await broker.produce(
    'states',
    [
      { key: 'status-connector-shop', value: '{"worker_id":"worker:8083"}' },
      { key: 'status-topic-rows:connector-shop', value: '{}' },
    ],
    inTime,
  )
  const expected = { other: [], orders: ['reader'], rows: ['workers'], states: ['workers'], _schemas: ['registry'] }
  for (const [topic, groups] of Object.entries(expected)) expect(await usersOf(topic), topic).toEqual(groups)
})

test('after any part of the state is deleted, back and status refuse and name a repair that works', async () => {
  const keys = ['mirror.source', 'mirror.state', 'mirror.promoted.offsets']
  const topics = [...keys, 'all', 'replaced']
  const { source, target, mirror, client } = await startBoth({ topics })
  for (const topic of topics) await write(source, topic, 'abc')
  await mirror('copy')
  for (const topic of topics) await write(target, topic, 'de')
  await write(source, 'all', 'L')
  await write(source, 'namesake', 'x')
  await write(target, 'namesake', 'y')
  for (const key of keys) await on(target, `configs alter topic ${key} --delete ${key}`)
  await reconcileSettings(client, 'all', {})
  await replaceSettings(client, 'replaced', {})

  const repairs = repairsIn(await mirror('back', 1))
  expect(repairs).toHaveLength(4)
  for (const command of ['status', 'finish']) expect(repairsIn(await mirror(command, 1))).toEqual(repairs)
  expect(repairsIn(await mirror('promote', 1))).toEqual(repairs.slice(0, 1))
  for (const repair of repairs) await on(target, repair)
  expect(await mirror('back --keep-late --wait 1m30s')).toContain('Both clusters have a topic namesake')
  for (const topic of topics) expect(await letters(source, topic)).toBe(topic === 'all' ? 'abcLde' : 'abcde')
})

test('mirror finish appends late records once, hides the state, and ends the way back', async () => {
  await using backup = await temporaryFolder()
  const stamped = { name: 'stamped', configs: { 'message.timestamp.type': 'LogAppendTime' } }
  const { source, target, mirror, client } = await startBoth({
    topics: ['orders', 'empty', 'restored', stamped, compacted('prices')],
  })
  await on(source, `backup restored --to ${backup.path}`)
  await on(target, `restore --from ${backup.path}`)
  const topics = ['orders', 'stamped', 'prices']
  for (const topic of topics) await write(source, topic, 'a')
  await mirror('copy')
  for (const topic of topics) {
    await write(source, topic, 'bcc', Date.now() - 1000)
    await write(target, topic, 'B')
  }
  expect(await mirror('finish', 1)).toContain('The source has 3 late records of orders')
  expect(await mirror('finish --append-late')).toMatch(
    /Appended 8 late records.*restored from a backup, and is skipped/s,
  )
  // As if it had been interrupted after the append.
  await on(target, `configs alter topic ${topics} --delete mirror.finished.offsets`)
  await mirror('finish --append-late')
  expect(await Promise.all(topics.map((topic) => letters(target, topic)))).toEqual(['aBbcc', 'aBbcc', 'aBcc'])

  expect(Object.keys(await listedSettings(client, 'orders')).join()).not.toContain('mirror')
  expect(await listedSettings(client, 'restored')).toHaveProperty(['mirror.source'])
  await reconcileSettings(client, 'orders', {})
  await replaceSettings(client, 'empty', {})
  expect(await mirror('status')).toMatch(/^orders +finished +1 +0$/m)
  expect(await mirror('run')).toContain('All topics are promoted')
  expect(await mirror('back orders', 1)).toContain('The move of orders is finished')
  expect(await on(target, 'configs alter topic empty --set mirror.state=following', 1)).toContain('is finished')
  await write(source, 'orders', 'z')
  expect(await mirror('status', 1)).toContain('1 offset of orders')
  await mirror('finish orders --force')
  await mirror('status')
})

test('mirror finish refuses while the source has an unmoved topic, a worker or a running schedule', async () => {
  const { source, target, mirror, client } = await startBoth({
    topics: ['jobs', { name: 'later', configs: { 'schedule.target': 'jobs' } }],
  })
  await mirror('copy')
  await replaceSettings(client, 'later', { 'schedule.target': 'jobs', 'cleanup.policy': 'compact' })
  expect(await listedSettings(client, 'later')).toMatchObject({ 'schedule.paused': 'true' })
  await on(target, 'configs alter topic later --delete schedule.paused')
  await write(source, 'fresh', 'a')
  await join(source, 'workers', 'connect', Buffer.of(0))
  expect(await mirror('finish --append-late', 1)).toMatch(/fresh .* not copied.*Both clusters deliver.*Group workers/s)
  await mirror('finish jobs --ignore-group workers')
  // Python's tools write a boolean so.
  await on(source, 'configs alter topic later --set schedule.paused=True')
  await mirror('finish later --ignore-group workers')
})

test('a finish and a way back in turns repeat no record, and keep the newest value of a key', {
  tags: 'long',
}, async () => {
  const stamped = (name: string) => ({ name, configs: { 'message.timestamp.type': 'LogAppendTime' } })
  const { source, target, mirror } = await startBoth({
    topics: ['orders', stamped('stamped'), stamped('returned'), compacted('prices')],
  })
  await mirror('copy')
  const topics = ['orders', 'stamped', 'prices']
  for (const topic of [...topics, 'returned']) await write(target, topic, 'ab', Date.now() - 1000)
  for (const topic of topics) await write(source, topic, 'A')
  await mirror(`finish ${topics} --append-late`)
  await on(target, `configs alter topic ${topics} --delete mirror.finished.offsets`)
  for (const _ of ['first', 'repeated']) {
    await mirror('back --keep-late')
    expect(await Promise.all(topics.map((topic) => letters(source, topic)))).toEqual(['Aab', 'Aab', 'Ab'])
  }
  await mirror('finish --append-late')
  expect(await Promise.all([...topics, 'returned'].map((topic) => letters(target, topic)))).toEqual([
    'abA',
    'abA',
    'abA',
    'ab',
  ])
})

test('mirror check of 1,000 topics takes under 30 s', { tags: 'long', timeout: 180_000 }, async () => {
  const topics = Array.from({ length: 1000 }, (_, index) => compacted(`t${index}`))
  const { source, mirror } = await startBoth({ topics }, { topics })
  for (const { name } of topics) await write(source, name, 'a')
  const startMs = performance.now()
  expect(await mirror('check')).toContain('Checked 1000 topics')
  expect(performance.now() - startMs).toBeLessThan(30_000)
})
