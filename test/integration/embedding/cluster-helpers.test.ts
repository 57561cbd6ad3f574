import kafkajs from 'kafkajs'
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { type Cluster, startCluster } from '../../../src/index.ts'

const { Kafka, logLevel, Partitioners } = kafkajs
const inTime = { timeoutMs: 60_000 }

// One cluster for all tests, so each one also shows that reset repairs the damage of the test before it.
let cluster: Cluster
let kafka: kafkajs.Kafka
beforeAll(async () => {
  const topics = ['orders:3', { name: 'single', replicationFactor: 1 }]
  cluster = await startCluster({ topics, config: { 'offsets.topic.num.partitions': 1 } })
  kafka = new Kafka({ brokers: cluster.brokers, logLevel: logLevel.NOTHING, retry: { retries: 20, maxRetryTime: 500 } })
})
afterEach(() => cluster.reset())
afterAll(() => cluster.stop())

const inEachPartition = (value: string) => [0, 1, 2].map((partition) => ({ partition, value }))
const values = async (topic = 'orders') => (await cluster.records(topic, inTime)).map(({ valueText }) => valueText)

async function connected<T extends { connect(): Promise<void>; disconnect(): Promise<void> }>(client: T) {
  await client.connect()
  onTestFinished(() => client.disconnect())
  return client
}
const producer = () => connected(kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner }))

test.each(['kill', 'pause', 'isolate'] as const)(
  'cluster.produce() and cluster.records() lose and duplicate no record after the leader fault "%s"',
  async (how) => {
    await cluster.produce('orders', inEachPartition('a'), inTime)
    const waiting = cluster.waitForRecords('orders', 9, inTime)
    const leader = await cluster.waitForLeader('orders', 0, inTime)
    const during = cluster.produce('orders', inEachPartition('b'), inTime)
    await (how === 'isolate' ? cluster.isolate(leader.id) : leader[how]())
    expect((await values()).filter((value) => value === 'a')).toHaveLength(3)
    await during
    await cluster.produce('orders', inEachPartition('c'), inTime)
    expect((await waiting).map(({ valueText }) => valueText)).toEqual([...'abcabcabc'])
  },
)

test('using a partition whose leader is stopped fails with the name of that node, until it restarts', async () => {
  await cluster.produce('single', { value: 'a' }, inTime)
  const leader = await cluster.waitForLeader('single', 0, inTime)
  await leader.kill()
  await expect(cluster.records('single', { timeoutMs: 1 })).rejects.toMatchObject({
    code: 'UNREADABLE',
    message: `Partition 0 of single cannot be read: it has no running leader (node ${leader.id} is stopped)`,
  })
  await expect(cluster.produce('single', { value: 'b' }, { timeoutMs: 1 })).rejects.toThrow('no running leader')
  const reading = values('single')
  await leader.start()
  expect(await reading).toEqual(['a'])
})

test('waitForGroup and waitForCatchUp follow a group to its next coordinator', async () => {
  await cluster.produce('orders', inEachPartition('a'), inTime)
  const consumer = await connected(kafka.consumer({ groupId: 'billing', maxWaitTimeInMs: 100 }))
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  await consumer.run({ eachMessage: async () => undefined })
  await cluster.waitForCatchUp('billing', inTime)
  await consumer.disconnect()
  await (await cluster.waitForLeader('__consumer_offsets', 0, inTime)).kill()
  await cluster.waitForGroup('billing', 'Empty', inTime)
  await cluster.waitForCatchUp('billing', inTime)
  await cluster.produce('orders', { value: 'b' }, inTime)
  await expect(cluster.waitForCatchUp('billing', { timeoutMs: 1 })).rejects.toThrow('orders-0 has 1 record left')
  await cluster.reset()
  await cluster.waitForGroup('billing', 'Dead', inTime)
})

test('an injected fault counts requests across all nodes, and does not affect replica fetches', async () => {
  const fetches = cluster.faults.disconnect({ api: 'Fetch' })
  const writes = cluster.faults.failNext({ api: 'Produce', error: 'NOT_ENOUGH_REPLICAS', times: 2 })
  await (await producer()).send({ topic: 'orders', messages: inEachPartition('a') })
  expect([writes.hits, fetches.hits]).toEqual([2, 0])
  expect(new Set(await values())).toEqual(new Set(['a']))
})

test('cluster.reset() empties every replica, also on a node that was down, and restores topics', async () => {
  const client = await producer()
  await client.send({ topic: 'orders', messages: inEachPartition('old') })
  await cluster.produce('other', { value: 'old' }, inTime)
  await (await connected(kafka.admin())).deleteTopics({ topics: ['single'] })
  await cluster.node(1).kill()
  const fault = cluster.faults.disconnect({})
  await cluster.reset()
  expect(cluster.nodes.map(({ state }) => state)).toEqual(['running', 'running', 'running'])
  await expect(cluster.records('other')).rejects.toMatchObject({ code: 'UNKNOWN_TOPIC' })
  const { topics } = await (await connected(kafka.admin())).fetchTopicMetadata({ topics: ['single'] })
  expect(topics[0]!.partitions[0]!.replicas).toHaveLength(1)
  // Leaders have moved. kafkajs drops records when it retries a send to several partitions.
  for (const message of inEachPartition('new')) await client.send({ topic: 'orders', messages: [message] })
  expect(fault.hits).toBe(0)
  // Each node stops in turn, so that followers become leaders and show their logs.
  for (const node of cluster.nodes) {
    await node.stop()
    expect(await cluster.records('orders', inTime)).toMatchObject(Array(3).fill({ offset: 0, valueText: 'new' }))
    await node.start()
    await cluster.waitForInSync(inTime)
  }
})

test('waitForLeader and waitForInSync warn of an unknown option', async () => {
  using emitWarning = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
  await cluster.waitForLeader('orders', 0, { timeout: 1, ...inTime } as never)
  await cluster.waitForInSync({ timeout: 1, ...inTime } as never)
  expect(emitWarning.mock.calls.filter(([message]) => /unknown option.*timeoutMs/.test(`${message}`))).toHaveLength(2)
})

test('cluster.stop() ends pending waitFor calls and a pending reset() while all nodes are down', async () => {
  const own = await startCluster({ nodes: 2, topics: ['orders'] })
  await Promise.all(own.nodes.map((node) => node.kill()))
  await expect(own.records('orders', { timeoutMs: 1 })).rejects.toThrow('(node 1 is stopped, node 2 is stopped)')
  const pending = Promise.allSettled([own.waitForRecords('orders', 1, inTime), own.reset()])
  await own.stop()
  expect(await pending).toMatchObject([{ reason: { code: 'BROKER_ENDED' } }, { reason: { code: 'RESET_FAILED' } }])
  expect(own.nodes.map(({ state }) => state)).toEqual(['stopped', 'stopped'])
})
