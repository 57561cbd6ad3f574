/** A cluster holds more than one request may change, and more than one request may name. */
import { expect, onTestFinished, test } from 'vitest'
import { brokerClientOptions } from '../../../src/broker/node/index.ts'
import { alterTopicSettings, Cluster, describeTopicSettings } from '../../../src/client/engine/index.ts'
import { commitOffsets } from '../../../src/client/engine/offset-commit.ts'
import { createRealPlatform } from '../../../src/foundation/platform/index.ts'
import { apis, ErrorCode, maxElements } from '../../../src/foundation/protocol/index.ts'
import { type BrokerOptions, startBroker } from '../../../src/index.ts'
import { connect } from '../../support/clients/kafka-connection.ts'
import { joinConsumer, range } from '../../support/clients/state-makers.ts'
import { rookeryInProcess } from '../../support/in-process/rookery-in-process.ts'

async function start(options: BrokerOptions) {
  const broker = await startBroker(options)
  const { bootstrapServers } = broker
  const cluster = await Cluster.connect({ platform: createRealPlatform(), bootstrapServers, timeoutMs: 60_000 })
  onTestFinished(async () => {
    cluster.close()
    await broker.stop()
  })
  return { broker, cluster }
}

/** The batch of a commit holds about 60 of these offsets. */
const smallBatches = { topics: [{ name: 'orders', partitions: 200 }], config: { 'message.max.bytes': 5000 } }
const commits = range(200).map((partition) => ({ topic: 'orders', partition, offset: partition, metadata: '' }))

async function committedIn(cluster: Cluster): Promise<number[]> {
  const coordinator = await cluster.coordinatorOf('billing')
  const { topics } = await coordinator.call(apis.OffsetFetch, { groupId: 'billing', topics: null })
  return topics.flatMap(({ partitions }) => partitions.map((each) => each.committedOffset)).sort((a, b) => a - b)
}

test('offsets that do not fit into one commit are all stored', async () => {
  const { cluster } = await start(smallBatches)
  expect(await commitOffsets(cluster, 'billing', commits)).toBe(true)
  expect(await committedIn(cluster)).toEqual(range(200))
})

test('one offset that does not fit into a commit is an error', async () => {
  const { cluster } = await start({ topics: ['orders'], config: { 'message.max.bytes': 3000 } })
  const tooLarge = [{ ...commits[0]!, metadata: 'm'.repeat(4000) }]
  await expect(commitOffsets(cluster, 'billing', tooLarge)).rejects.toThrow('UNKNOWN_SERVER_ERROR')
})

test('if a member joins between two commits, the error says how many offsets were stored', async () => {
  const { broker, cluster } = await start(smallBatches)
  const member = await connect(broker.bootstrapServers)
  onTestFinished(() => member.close())
  const joinAfterFirstCommit = async () => {
    if ((await committedIn(cluster)).length > 0) expect(await joinConsumer(member, 'billing')).toBe(ErrorCode.NONE)
    return []
  }
  await expect(commitOffsets(cluster, 'billing', commits, joinAfterFirstCommit)).rejects.toThrow('only 50 of them')
  // The other partitions were empty when the member joined, so the group is at their start.
  expect(await committedIn(cluster)).toEqual([...range(150).fill(0), ...range(50)])
})

test('a shift is never divided, because a second run would shift the stored part again', async () => {
  const { broker, cluster } = await start(smallBatches)
  await commitOffsets(cluster, 'billing', commits)
  const reset = (...args: string[]) =>
    rookeryInProcess('groups', 'reset-offsets', 'billing', ...args, '--execute', '-b', broker.bootstrapServers)
  expect(await reset('--shift-by=-1')).toMatchObject({ code: 1, stderr: expect.stringContaining('Shift fewer') })
  expect(await committedIn(cluster)).toEqual(range(200))
  expect(await reset('--to', 'earliest')).toMatchObject({ code: 0 })
  expect(await committedIn(cluster)).toEqual(range(200).fill(0))
})

test('a shift that is denied for one topic names the topics that it has shifted', async () => {
  const topics = ['orders', 'payments']
  const { broker, cluster } = await start({ topics })
  for (const topic of topics) await broker.produce(topic, { value: 'tea' })
  await commitOffsets(
    cluster,
    'billing',
    topics.map((topic) => ({ topic, partition: 0, offset: 1, metadata: '' })),
  )
  broker.faults.failNext({ api: 'OffsetCommit', topic: 'payments', error: 'TOPIC_AUTHORIZATION_FAILED' })
  const shift = ['groups', 'reset-offsets', 'billing', '--shift-by=-1', '--execute', '-b', broker.bootstrapServers]
  const { code, stderr } = await rookeryInProcess(...shift)
  expect(await committedIn(cluster)).toEqual([0, 1])
  expect(code).toBe(1)
  expect(stderr).toMatch(/payments-0: .*New offsets were stored in orders \(TOPIC_AUTHORIZATION_FAILED/)
})

test('a shift that fails for one group names the groups that it has shifted', async () => {
  const { broker, cluster } = await start({ topics: ['orders'] })
  await broker.produce('orders', { value: 'tea' })
  await commitOffsets(cluster, 'billing', [{ topic: 'orders', partition: 0, offset: 1, metadata: '' }])
  const shift = '--reset-offsets --group billing --group new --topic orders --shift-by -1 --execute --bootstrap-server'
  const { code, stderr } = await rookeryInProcess('kafka-consumer-groups', ...shift.split(' '), broker.bootstrapServers)
  expect(await committedIn(cluster)).toEqual([0])
  expect(code).not.toBe(0)
  expect(stderr).toContain('Already reset the offsets of group billing')
})

test('over 10,000 settings of topics are changed, and each request has its own fence', async () => {
  const topics = range(1000).map((i) => `orders-${i}`)
  const { cluster } = await start({ topics })
  const keys = ['retention', 'segment', 'flush', 'delete.retention', 'file.delete.delay', 'segment.jitter']
    .map((key) => `${key}.ms`)
    .concat(['retention', 'segment', 'index.interval', 'max.message'].map((key) => `${key}.bytes`))
  const settings = new Map(keys.map((key) => [key, '100000000']))
  const fenced: (readonly string[])[] = []
  const fence = async (names: readonly string[]) => {
    fenced.push(names)
    return []
  }
  const errorCodes = new Set<number>()
  const changes = new Map(topics.map((topic) => [topic, settings]))
  await alterTopicSettings(cluster, changes, ({ errorCode }) => errorCodes.add(errorCode), false, fence)
  expect([...errorCodes]).toEqual([ErrorCode.NONE])
  expect(fenced).toEqual([topics.slice(0, 909), topics.slice(909)])
  expect((await describeTopicSettings(cluster, topics, keys)).map(({ own }) => own)).toEqual(topics.map(() => settings))
})

test('a command reads a response with more elements than a request may have', async () => {
  const { cluster } = await start({})
  const topics = range(maxElements).map((i) => ({ name: `unknown-${i}` }))
  const answer = await (await cluster.any()).call(apis.Metadata, { topics, allowAutoTopicCreation: false })
  expect(answer.topics.length + answer.brokers.length).toBe(maxElements + 1)
})

test('a client inside a node keeps the limit of elements, with its own broker and with others', () => {
  const address = { host: 'localhost', port: 9092 }
  const { overridesFor } = brokerClientOptions(createRealPlatform(), () => ({ address }) as never)
  for (const port of [9092, 9093]) expect(overridesFor!({ ...address, port }).maxResponseElements).toBe(maxElements)
})
