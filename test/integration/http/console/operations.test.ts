import { Kafka, logLevel } from 'kafkajs'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { Cluster, deadLetterPrefix } from '../../../../src/client/engine/index.ts'
import { connect } from '../../../../src/client.ts'
import { createRealPlatform } from '../../../../src/foundation/platform/index.ts'
import type { CallContext } from '../../../../src/http/console/api/call.ts'
import { group } from '../../../../src/http/console/api/groups.ts'
import { History } from '../../../../src/http/console/api/history.ts'
import { Input } from '../../../../src/http/console/api/input.ts'
import { Stalls } from '../../../../src/http/console/api/stalls.ts'
import { type Broker, startBroker, startCluster } from '../../../../src/index.ts'
import { openQueue, work } from '../../../../src/queue.ts'
import { callConsole, commit, write } from '../../../support/http/console.ts'

const longWait = { timeout: 60_000 }
const many = Array.from({ length: 60 }, (_, n) => `many-${10 + n}`)
let broker: Broker
let url: string

beforeAll(async () => {
  broker = await startBroker({
    topics: [
      ...many,
      'read',
      'other',
      'found',
      { name: 'emptied', partitions: 2 },
      { name: 'compacted', configs: { 'cleanup.policy': 'compact' } },
      { name: 'huge', configs: { 'max.message.bytes': 6_000_000 } },
    ],
    config: { 'group.initial.rebalance.delay.ms': 0, 'offsets.topic.num.partitions': 1 },
  })
  url = await broker.console()
  await write(broker, 'compacted', [{ key: 'k', value: 'v' }])
})
afterAll(() => broker.stop())

test('the console sorts all topics, and not only those of a page', async () => {
  await write(broker, 'many-68', [{ value: 'x'.repeat(5000) }])
  await write(broker, 'many-69', [{ value: 'a' }, { value: 'b' }])
  await callConsole(url, 'addPartitions', { topic: 'many-67', partitions: 3 })
  const first = async (sort: string) =>
    (await callConsole(url, 'topics', { filter: 'many', sort, isDescending: true })).rows[0]?.name
  await expect.poll(() => first('partitions'), longWait).toBe('many-67')
  expect([await first('name'), await first('bytes'), await first('messages')]).toEqual([
    'many-69',
    'many-68',
    'many-69',
  ])
  const { usage } = await callConsole(url, 'topics', { filter: 'many', sort: 'bytes', page: 1 })
  expect(usage?.at(-1)).toMatchObject({ name: 'many-68', messages: 1 })
  expect(usage?.at(-1)?.bytes).toBeGreaterThan(5000)
})

test('the console lists the groups that commit in a topic or are assigned to it, with their lag in that topic', async () => {
  await write(broker, 'read', Array(5).fill({ value: 'v' }))
  await write(broker, 'other', Array(100).fill({ value: 'v' }))
  await commit(broker, ['both', 'elsewhere'], 'other', [0])
  await commit(broker, ['both'], 'read', [2])
  const consumer = new Kafka({ brokers: [broker.bootstrapServers], logLevel: logLevel.NOTHING }).consumer({
    groupId: 'fresh',
    maxWaitTimeInMs: 100,
  })
  onTestFinished(() => consumer.disconnect())
  await consumer.subscribe({ topic: 'read' })
  await consumer.run({ autoCommit: false, eachMessage: async () => undefined })
  await expect
    .poll(async () => (await callConsole(url, 'groups', { topic: 'read' })).rows, longWait)
    .toMatchObject([
      { groupId: 'both', lag: 3 },
      { groupId: 'fresh', lag: null },
    ])
  await expect(callConsole(url, 'deleteGroup', { group: 'fresh' })).rejects.toThrow('NON_EMPTY_GROUP')
})

test('emptying a topic in the console keeps its offsets', async () => {
  await write(
    broker,
    'emptied',
    [0, 0, 1].map((partition) => ({ partition, value: 'old' })),
  )
  expect(await callConsole(url, 'emptyTopic', { topic: 'emptied' })).toEqual({ offsets: 3 })
  await write(broker, 'emptied', [{ partition: 0, value: 'new' }])
  expect((await callConsole(url, 'messages', { topic: 'emptied' })).records).toMatchObject([
    { offset: 2, value: 'new' },
  ])
  await expect(callConsole(url, 'message', { topic: 'emptied', partition: 0, offset: 1 })).rejects.toThrow(
    'before offset 2 were deleted',
  )
})

test("the console's search shows a match beyond the preview, finds a binary key, and says how far it got", async () => {
  const numbered = Array.from({ length: 120 }, (_, n) => ({ value: 'n', timestamp: Date.now() - 1000 + n }))
  await write(broker, 'found', [
    ...numbered,
    { keyBase64: '/wAB', value: `${'x'.repeat(5000)}A (Needle)!` },
    { keyBase64: '/wAC', headers: { trace: '(needle)' } },
  ])
  const search = (query: object) => callConsole(url, 'messages', { topic: 'found', ...query })
  expect((await search({ text: '(needle' })).records.map(({ match }) => match)).toEqual([
    { field: 'header', before: 'trace=', text: '(needle', after: ')' },
    { field: 'value', before: '…xxxxxxxxxxA ', text: '(Needle', after: ')!' },
  ])
  expect((await search({ key: '0xFF0001' })).records).toMatchObject([{ offset: 120, bytes: 5014 }])
  const { searched, left, reachedTimestamp } = await search({ text: 'n', from: 'beginning' })
  expect([searched, left, reachedTimestamp]).toEqual([50, 72, numbered[49]!.timestamp])
})

test('the console shows the headers and the beginning of a 5 MB message, and downloads all of it', async () => {
  const value = Buffer.alloc(5_000_000, '\xff\x01', 'latin1')
  await write(broker, 'huge', [{ valueBase64: value.toString('base64'), headers: { kind: 'scan' } }])
  const position = { topic: 'huge', partition: 0, offset: 0 }
  expect(await callConsole(url, 'message', position)).toMatchObject({
    isCut: true,
    valueBytes: 5_000_000,
    valueBase64: value.subarray(0, 16_384).toString('base64'),
    headers: [{ key: 'kind', value: 'scan' }],
  })
  const response = await fetch(`${url}api/download`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ ...position, part: 'value' }),
  })
  expect(value.equals(Buffer.from(await response.arrayBuffer()))).toBe(true)
})

test.each([
  ['topics', { sort: 'constructor' }, '400 sort: expected one of name, state'],
  ['groups', { topic: 'reed' }, '404 There is no topic reed. Did you mean read?'],
  ['download', { topic: 'read', partition: 0, offset: 0, part: 'headers' }, '400 part: expected one of key, value'],
  ['deleteTopic', { topic: '*' }, 'INVALID_TOPIC'],
  ['deleteTopic', { topic: 'reed' }, '404 There is no topic reed'],
  ['deleteTopic', { topic: '__consumer_offsets' }, '400 __consumer_offsets is an internal topic'],
  ['emptyTopic', { topic: '__consumer_offsets' }, 'internal topic'],
  ['addPartitions', { topic: '__consumer_offsets', partitions: 99 }, 'internal topic'],
  ['alterTopic', { topic: '__consumer_offsets', key: 'cleanup.policy', value: 'delete' }, 'internal topic'],
  ['alterTopic', { topic: '_schemas', key: 'cleanup.policy', value: 'delete' }, 'internal topic'],
  ['emptyTopic', { topic: 'compacted' }, 'only if cleanup.policy includes delete'],
  ['addPartitions', { topic: 'emptied', partitions: 2 }, 'INVALID_PARTITIONS'],
  ['alterTopic', { topic: 'read', key: 'retention.ms', value: 'soon' }, 'INVALID_CONFIG'],
  ['alterTopic', { topic: 'read', key: 'retention.ms' }, '400 value: expected text'],
  ['produce', { topic: 'compacted', value: 'v' }, '400 compacted is compacted, so each message needs a key'],
  ['messages', { topic: 'read', where: 'amount < 1,5' }, '400 Fields: 1,5 is no number'],
  ['deleteGroup', { group: 'nobody' }, 'GROUP_ID_NOT_FOUND'],
] as const)("the console's call %s refuses %j", async (name, input, message) => {
  await expect(callConsole(url, name, input)).rejects.toThrow(message)
})

test('the console measures replicas on other brokers, and leaves out what it cannot measure', async () => {
  await using cluster = await startCluster({
    topics: [
      { name: 'copied', partitions: 3, replicationFactor: 3 },
      { name: 'single', partitions: 3, replicationFactor: 1 },
    ],
  })
  const address = await cluster.console()
  for (const topic of ['copied', 'single'])
    await write(
      cluster,
      topic,
      [0, 1, 2].map((partition) => ({ partition, value: 'x'.repeat(1000) })),
    )
  const usage = () => callConsole(address, 'topicUsage')
  await expect.poll(usage, longWait).toMatchObject([{ messages: 3 }, { messages: 3 }])
  const bytes = (await usage())[1]!.bytes!
  expect(bytes).toBeGreaterThan(3000)
  await expect
    .poll(async () => (await callConsole(address, 'topic', { topic: 'copied' })).diskBytes, longWait)
    .toBe(3 * bytes)
  const { directories } = await callConsole(address, 'disks')
  expect(directories.map((each) => [each.brokerId, each.bytes])).toEqual([1, 2, 3].map((id) => [id, (4 * bytes) / 3]))

  const { nodeId } = await callConsole(address, 'status')
  await cluster.node((nodeId % 3) + 1).stop()
  await expect.poll(usage, longWait).toMatchObject([
    { messages: 3, bytes },
    { messages: null, bytes: null },
  ])
  await expect(callConsole(address, 'emptyTopic', { topic: 'single' })).rejects.toThrow('Nothing was deleted')
  expect((await callConsole(address, 'messages', { topic: 'single' })).records).toHaveLength(2)
})

test('a queue shows its scheduled jobs after 5,100 later ones have passed', async () => {
  await using broker = await startBroker({ topics: ['jobs'], clock: 'manual' })
  const target = { bootstrapServers: broker.brokers, topic: 'jobs' }
  await (await work({ ...target, group: 'workers', from: 'latest' }, () => undefined)).stop()
  await using queue = await openQueue(target)
  await queue.addMany(
    Array.from({ length: 5113 }, (_, value) => ({ value, delay: value < 13 ? `${20 - value}d` : '1m' })),
  )
  await broker.clock.advance(60_000)
  const { topics, scheduledJobs, problems } = await callConsole(await broker.console(), 'queue', { group: 'workers' })
  expect(topics).toMatchObject([{ waiting: 5100, isWaitingExact: true, scheduled: 13 }])
  expect(scheduledJobs.map(({ preview }) => preview).join()).toBe('12,11,10,9,8,7,6,5,4,3,2,1,0')
  expect(problems).toEqual(['Group workers has no worker, and 5100 jobs wait in jobs'])
})

test('topics with jobs are queues before their first worker, and other topics are not', async () => {
  const plain = many.slice(0, 30)
  await using broker = await startBroker({ topics: [...plain, 'now:3', 'later', 'cancelled', 'failing'] })
  const target = (topic: string) => ({ bootstrapServers: broker.brokers, topic })
  for (const topic of plain) await broker.produce(topic, { value: 'no job' })
  for (const topic of ['now', 'later', 'cancelled', 'failing']) {
    await using queue = await openQueue(target(topic))
    await queue.add('job', { id: 'a', ...(/later|cancelled/.test(topic) && { delay: '1d' }) })
    if (topic === 'cancelled') await queue.cancel('a')
  }
  const options = { ...target('failing'), group: 'workers', from: 'earliest', deadLetters: true } as const
  await using _worker = await work(options, (job) => job.reject('no'))
  const address = await broker.console()
  expect((await callConsole(address, 'queues')).uncheckedCount).toBeGreaterThan(0)
  await expect
    .poll(() => callConsole(address, 'queues'), longWait)
    .toMatchObject({
      rows: [
        { groupId: 'workers', counts: { topic: 'failing', failed: 1, progress: { done: 0, failed: 1 } } },
        { groupId: null, counts: { topic: 'later', waiting: 0, scheduled: 1 } },
        { groupId: null, counts: { topic: 'now', waiting: 1, scheduled: 0 } },
      ],
      uncheckedCount: 0,
    })
})

test("a queue's done jobs are summed over the leaders of its partitions", async () => {
  await using cluster = await startCluster({ topics: ['jobs:3'] })
  const target = { bootstrapServers: cluster.bootstrapServers, topic: 'jobs' }
  await using queue = await openQueue(target)
  await queue.addMany(Array.from({ length: 9 }, (_, value) => ({ value })))
  await using _worker = await work({ ...target, group: 'workers', from: 'earliest' }, (job) =>
    job.json() === 0 ? job.reject('no') : undefined,
  )
  const address = await cluster.console()
  await expect
    .poll(async () => (await callConsole(address, 'queue', { group: 'workers' })).topics, longWait)
    .toMatchObject([{ failed: 1, progress: { done: 8, failed: 1, longestLockMs: 0 } }])
})

test("a group is stuck also before its first commit, but not at a transaction's marker or an open transaction", async () => {
  await using own = await startBroker({ topics: ['orders:4'] })
  await using kafka = await connect({ bootstrapServers: own.brokers })
  await kafka.transaction(({ send }) => send('orders', { partition: 0, value: 1 }))
  await kafka.send('orders', { partition: 2, value: 1 })
  await kafka.send('orders', { partition: 3, value: 1 })
  await commit(own, ['billing'], 'orders', [1, 0, 0])
  const consumer = new Kafka({ brokers: own.brokers, logLevel: logLevel.NOTHING }).consumer({
    groupId: 'billing',
    maxWaitTimeInMs: 100,
  })
  await consumer.subscribe({ topic: 'orders' })
  await consumer.run({ autoCommit: false, eachMessage: async () => undefined })
  // The console of a broker goes by the real clock, so the call gets a context of its own.
  let nowMs = 0
  const platform = createRealPlatform()
  const withClient: CallContext['withClient'] = async (use, isolation) => {
    const cluster = await Cluster.connect({
      platform,
      bootstrapServers: own.bootstrapServers,
      timeoutMs: 60_000,
      isolation,
    })
    return await use(cluster).finally(() => cluster.close())
  }
  const context = {
    platform,
    withClient,
    history: new History(platform.clock),
    stalls: new Stalls({ monotonic: () => nowMs }),
  }
  const describeGroup = () => group(Input.parse('{"group":"billing"}'), context as CallContext)
  await kafka
    .transaction(async ({ send }) => {
      await send('orders', { partition: 1, value: 1 })
      expect(await describeGroup()).toMatchObject({ lag: 3, stalls: [] })
      nowMs = 31_000
      expect((await describeGroup()).stalls).toEqual(
        [2, 3].map((partition) => ({ topic: 'orders', partition, offset: 0, durationMs: 31_000 })),
      )
    })
    .finally(() => consumer.disconnect())
})

test('a lower max.message.bytes gets a warning, and a higher one none', async () => {
  const warnings = (value: string) =>
    callConsole(url, 'previewAlterTopic', { topic: 'read', key: 'max.message.bytes', value })
  expect(await warnings('10')).toEqual([expect.stringContaining('every batch of more than 10 bytes')])
  expect(await warnings('2000000')).toEqual([])
})

test("a client's requests are added up over the nodes, and the cluster's own connections are one row", async () => {
  await using cluster = await startCluster({ topics: ['spread:3'] })
  await using kafka = await connect({ bootstrapServers: cluster.bootstrapServers, clientId: 'spreader' })
  const address = await cluster.console()
  const rows = async () => {
    await Promise.all([0, 1, 2].map((partition) => kafka.send('spread', { partition, value: 1 })))
    return (await callConsole(address, 'clients')).clients.map(
      ({ isOwn, clientId, nodeIds }) => `${isOwn ? 'own' : clientId} ${nodeIds}`,
    )
  }
  await expect.poll(rows, longWait).toEqual(['spreader 1,2,3', 'own 1,2,3'])
})

test('a job that has used up its deliveries has an error in plain words', async () => {
  await using own = await startBroker({ topics: ['jobs'] })
  const target = { bootstrapServers: own.brokers, topic: 'jobs' }
  await (await work({ ...target, group: 'workers' }, () => undefined)).stop()
  const fields = {
    group: 'workers',
    topic: 'jobs',
    partition: '0',
    offset: '0',
    'delivery.count': '5',
    message: 'Offset delivery count exceeded the threshold.',
  }
  const headers = Object.entries(fields).map(([name, value]) => ({ key: deadLetterPrefix + name, value }))
  await write(own, 'dlq.workers', [{ headers }])
  expect((await callConsole(await own.console(), 'queue', { group: 'workers' })).failedJobs).toMatchObject([
    { error: expect.stringMatching(/^No worker finished it in 5 deliveries/) },
  ])
})
