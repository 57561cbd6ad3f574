import { describe, expect, test } from 'vitest'
import { Cluster } from '../../../../src/client/engine/index.ts'
import type { BrokerId } from '../../../../src/foundation/base/index.ts'
import { apis, coordinatorKeyTypes, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { logsInDirectories, planRefill, refill } from '../../../../src/operations/refill/index.ts'
import { listStrayLogs } from '../../../../src/storage/log/index.ts'
import { HandRunCluster, type HandRunOptions } from '../../simulator/cluster/hand-run-cluster.ts'

const limit = { timeoutMs: 20_000 }
const base = ['metadata.log.dir=/metadata', 'log.segment.delete.delay.ms=0']
const modes: readonly (readonly [string, HandRunOptions])[] = [
  ['Raft mode', { settings: base }],
  ['Raft mode with data threads', { settings: base, threadCount: 3 }],
  ['ZooKeeper mode', { settings: base, usesZooKeeper: true }],
]

async function straysOf(cluster: HandRunCluster, id: number): Promise<string[]> {
  const strays = await cluster.simulation.run(listStrayLogs(cluster.host(id).platform.files, '/data'))
  return strays.map(({ topic, sizeBytes, note }) => `${topic} ${note?.reason}${sizeBytes > 0 ? '' : ' empty'}`)
}

async function move(cluster: HandRunCluster, topic: string, replicas: readonly number[]): Promise<void> {
  const request = { topic, partition: 0, replicas: replicas as BrokerId[] }
  await cluster.simulation.run(
    cluster.parts.coordination.admin.alterPartitionReassignments(
      { requests: [request], allowReplicationFactorChange: true },
      limit,
    ),
  )
  await cluster.until(() => cluster.partition(topic).replicas.join() === replicas.join())
  // The new leader may hear of the move after the broker that the test asks.
  await cluster.simulation.runFor(100)
}

describe.each(modes)('in %s', (_name, options) => {
  test('a broker deletes what was deleted or moved while it was away, also after many more deletions', async () => {
    const cluster = await HandRunCluster.start(options)
    for (const name of ['deleted', 'reborn', 'moved', 'kept']) await cluster.createTopic(name)
    cluster.kill([3])
    await cluster.until(() => cluster.partition('kept').isr.length === 2)
    await cluster.deleteTopics('deleted', 'reborn')
    await move(cluster, 'moved', [1, 2])
    // The metadata no longer lists the two as deleted.
    const names = Array.from({ length: 256 }, (_, i) => `other-${i}`)
    const others = names.map((name) => ({ name, partitionCount: 1, replicationFactor: 1, configs: new Map() }))
    await cluster.simulation.run(cluster.parts.coordination.admin.createTopics(others, limit))
    await cluster.deleteTopics(...names)
    await cluster.createTopic('reborn')
    await cluster.stop([1, 2])
    await cluster.serve(cluster.ids)
    expect(cluster.entries(3, /^(deleted|reborn|moved|kept)/)).toEqual(['kept-0', 'reborn-0'])
    expect(await cluster.produce('reborn')).toBe(1)
  })

  test('brokers set aside the logs that older metadata lacks, and the names can be used again', async () => {
    const cluster = await HandRunCluster.start(options)
    await cluster.createTopic('older')
    await cluster.createTopic('moved', [1])
    const restore = cluster.copyMetadata()
    await cluster.createTopic('newer')
    await move(cluster, 'moved', [1, 2])
    await cluster.stop(cluster.ids)
    restore()
    await cluster.serve(cluster.ids)
    expect(await straysOf(cluster, 2)).toEqual(['moved not-assigned', 'newer unknown-topic'])
    expect(cluster.lines).toContainEqual(expect.objectContaining({ level: 'warn', message: 'log set aside' }))
    expect(await cluster.produce('older')).toBe(1)
    await cluster.createTopic('newer')
    await cluster.deleteTopics('newer')
    await cluster.stop(cluster.ids)
    await cluster.serve(cluster.ids)
    expect(cluster.entries(3, /^newer/)).toEqual([expect.stringMatching(/-stray$/)])
  })

  test('records come back after older metadata has elected a replica that a move had emptied', async () => {
    const cluster = await HandRunCluster.start(options)
    await cluster.createTopic('orders', [1, 2])
    const restore = cluster.copyMetadata()
    await move(cluster, 'orders', [2])
    expect(await cluster.produce('orders')).toBe(1)
    await cluster.stop(cluster.ids)
    restore()
    await cluster.serve([1, 3])
    await cluster.simulation.runFor(20_000)
    await cluster.serve([2])
    await cluster.until(() => cluster.partition('orders').isr.length === 2)

    // There is nothing to refill if the controller happened to wait for node 2.
    const { platform } = cluster.host(2)
    const keptIn = cluster.lines.flatMap(({ fields }) => (fields.keptIn as string | undefined) ?? [])
    const refillOrders = async () => {
      const target = await Cluster.connect({ platform, bootstrapServers: 'n1:9092', timeoutMs: 20_000 })
      const plan = await planRefill({ target, logs: await logsInDirectories(platform, keptIn), topics: [] })
      return await refill(plan, { target }).finally(() => target.close())
    }
    expect(await cluster.simulation.run(refillOrders())).toMatchObject({ unfinished: [] })
    await cluster.simulation.runFor(500)
    expect(await cluster.produce('orders')).toBe(2)
  })

  test('a broker sets a log aside whose name was taken in restored metadata, however far that has got', async () => {
    const cluster = await HandRunCluster.start(options)
    const restore = cluster.copyMetadata()
    await cluster.createTopic('orders')
    await cluster.stop(cluster.ids)
    restore()
    await cluster.serve([1, 2])
    for (const name of ['a', 'b', 'orders']) await cluster.createTopic(name)
    await cluster.serve([3])
    expect(await straysOf(cluster, 3)).toEqual(['orders unknown-topic'])
    await cluster.until(() => cluster.partition('orders').isr.length === 3)
  })

  test.each(['a position', 'only logs'])(
    'older metadata skips the epochs of brokers with %s, and no record is cut',
    async (kind) => {
      const cluster = await HandRunCluster.start(options)
      await cluster.createTopic('orders')
      await cluster.createTopic('single', [1])
      const restore = cluster.copyMetadata()
      for (const id of [1, 2, 1, 1]) {
        await cluster.stop([id])
        await cluster.serve([id])
        for (const topic of ['orders', 'single']) await cluster.produce(topic)
      }
      await cluster.stop(cluster.ids)
      restore()
      for (const id of kind === 'only logs' ? cluster.ids : [])
        cluster.simulation.host(`n${id}`).disk.loseFile('/data/.rookery-runs')
      await cluster.serve(cluster.ids)
      await cluster.until(() => cluster.partition('orders').isr.length === 3)
      const isReported = cluster.lines.some(({ fields }) => String(fields.error).includes('metadata is older'))
      expect([isReported, cluster.partition('orders').leaderEpoch > 1e6]).toEqual([
        kind === 'only logs',
        kind === 'a position',
      ])
      expect([await cluster.produce('orders'), await cluster.produce('single')]).toEqual([5, 5])
      expect(cluster.ids.flatMap((id) => cluster.entries(id, /cut-records|stray/))).toEqual([])
    },
  )

  test('a replica that has moved away stays until another one leads', async () => {
    const cluster = await HandRunCluster.start({ ...options, brokerIds: [1, 2, 3], voterIds: [1] })
    await cluster.createTopic('orders', [2, 3])
    await cluster.stop([3])
    await move(cluster, 'orders', [2])
    await cluster.stop([2])
    await cluster.serve([3])
    expect(cluster.entries(3, /^orders/)).toEqual(['orders-0'])
    await cluster.serve([2])
    expect(cluster.entries(3, /^orders/)).toEqual([])
  })
})

test('a group keeps its offsets of a topic that older metadata lacks, but not those of a deleted one', async () => {
  const cluster = await HandRunCluster.start({ brokerIds: [1], settings: [...base, 'offsets.topic.num.partitions=1'] })
  const groupId = 'billing'
  await cluster.withClient(1, (client) => client.request(apis.FindCoordinator, 3, { key: groupId }))
  await cluster.createTopic('older')
  const restore = cluster.copyMetadata()
  await cluster.createTopic('newer')
  const topics = ['older', 'newer'].map((name) => ({
    name,
    partitions: [{ partitionIndex: 0, committedOffset: 1, committedMetadata: '' }],
  }))
  await cluster.withClient(1, (client) => client.request(apis.OffsetCommit, 7, { groupId, memberId: '', topics }))
  await cluster.stop([1])
  restore()
  await cluster.serve([1])
  await cluster.deleteTopics('older')
  const fetched = await cluster.withClient(1, (client) =>
    client.request(apis.OffsetFetch, 7, { groupId, topics: null }),
  )
  expect(fetched.topics.map(({ name }) => name)).toEqual(['newer'])
})

test('after a rescue from a lagging node, the others set aside the topics that it never heard of', async () => {
  const cluster = await HandRunCluster.start({ settings: base })
  await cluster.createTopic('older')
  await cluster.stop([1])
  await cluster.createTopic('newer', [2, 3])
  await cluster.stop([2, 3])
  await cluster.rejoin(2, (await cluster.rescue(1, { survivors: [2] })).epoch!)
  await cluster.serve([1, 2])
  expect(await straysOf(cluster, 2)).toEqual(['newer unknown-topic'])
  expect(await cluster.produce('older')).toBe(1)
})

test('a share group keeps its state of a topic that older metadata lacks, but not that of a deleted one', async () => {
  const settings = [...base, 'share.coordinator.state.topic.num.partitions=1']
  const cluster = await HandRunCluster.start({ brokerIds: [1], settings })
  const groupId = 'workers'
  const idOf = (name: string) => cluster.parts.coordination.image.topics.byName(name)!.topicId
  await cluster.createTopic('older')
  const search = { keyType: coordinatorKeyTypes.share, coordinatorKeys: [`${groupId}:${idOf('older')}:0`] }
  await cluster.withClient(1, (client) => client.request(apis.FindCoordinator, 6, search))
  await cluster.simulation.runFor(1000)
  const restore = cluster.copyMetadata()
  await cluster.createTopic('newer')
  const [older, newer] = [idOf('older'), idOf('newer')]
  const partitions = [{ partition: 0, stateEpoch: 1, startOffset: 1 }]
  const topics = [older, newer].map((topicId) => ({ topicId, partitions }))
  await cluster.withClient(1, (client) => client.request(apis.InitializeShareGroupState, 0, { groupId, topics }))
  const stored = async () => {
    const request = { groupId, topics: [], asksShards: true }
    const { shards } = await cluster.withClient(1, (client) =>
      client.request(apis.ReadShareGroupStateSummary, 1, request),
    )
    return shards!.flatMap(({ starts }) => starts)
  }
  await cluster.stop([1])
  restore()
  await cluster.serve([1])
  expect(await stored()).toMatchObject([{ topicId: older }, { topicId: newer }])
  await cluster.deleteTopics('older')
  expect(await stored()).toMatchObject([{ topicId: newer }])
})

test('no client can read, change or list the history', async () => {
  const cluster = await HandRunCluster.start({ brokerIds: [1] })
  await cluster.createTopic('orders')
  await cluster.deleteTopics('orders')
  const names = ['history', 'history-past']
  const stored = () => names.map((name) => new Map(cluster.parts.coordination.image.configs.of('broker', name)))
  const before = stored()
  expect(before.map(({ size }) => size)).not.toContain(0)
  const resources = names.map((resourceName) => ({ resourceType: 4, resourceName, configurationKeys: null }))
  const emptied = resources.map((each) => ({ ...each, configs: [] }))
  const configs = [{ name: 'deleted', configOperation: 0, value: 'x' }]
  const changed = resources.map((each) => ({ ...each, configs }))
  await cluster.withClient(1, async (client) => {
    const results = [
      ...(await client.request(apis.DescribeConfigs, 4, { resources })).results,
      ...(await client.request(apis.AlterConfigs, 2, { resources: emptied, validateOnly: false })).responses,
      ...(await client.request(apis.IncrementalAlterConfigs, 1, { resources: changed, validateOnly: false })).responses,
    ]
    expect(results.map(({ errorCode }) => errorCode)).toEqual(Array(6).fill(ErrorCode.INVALID_REQUEST))
    const { configResources } = await client.request(apis.ListConfigResources, 1, { resourceTypes: [4] })
    expect(configResources.map(({ resourceName }) => resourceName)).toEqual(['1'])
  })
  expect(stored()).toEqual(before)
})

test.each(['running', 'stopped'])(
  '%s brokers set a topic aside whose znodes were removed by hand, and go on deleting others',
  async (state) => {
    const cluster = await HandRunCluster.start({ settings: base, usesZooKeeper: true })
    const zookeeper = cluster.zookeeper!
    for (const name of ['orders', 'other']) await cluster.createTopic(name)
    await cluster.stop(state === 'stopped' ? cluster.ids : [3])
    const paths = [...zookeeper.ensemble.znodes().keys()].filter((path) => path.startsWith('/brokers/topics/orders'))
    await cluster.simulation.run(
      zookeeper.withSession(async (session) => {
        for (const path of paths.sort().reverse()) await session.delete(path)
        if (state === 'running') await session.delete('/controller')
      }),
    )
    if (state === 'stopped') await cluster.serve([1, 2])
    await cluster.simulation.runFor(5000)
    await cluster.deleteTopics('other')
    await cluster.serve([3])
    for (const id of cluster.ids) expect(await straysOf(cluster, id)).toEqual(['orders unknown-topic'])
  },
)

describe('a directory that returns to log.dirs', () => {
  const settings = [...base, 'log.dirs=/data,/second']

  async function writeWithout(cluster: HandRunCluster, ids: readonly number[]): Promise<number> {
    await cluster.createTopic('orders')
    await cluster.produce('orders')
    await cluster.stop(ids)
    await cluster.serve(ids, ['log.dirs=/second'])
    const offset = await cluster.produce('orders')
    await cluster.stop(ids)
    await cluster.serve(ids)
    return offset
  }

  test.each([[[1]], [[1, 2, 3]]])('keeps its log if the partition began anew on nodes %j', async (brokerIds) => {
    const cluster = await HandRunCluster.start({ brokerIds, settings })
    expect(await writeWithout(cluster, brokerIds)).toBe(0)
    for (const id of brokerIds) expect(await straysOf(cluster, id)).toEqual(['orders second-copy'])
    expect(await cluster.produce('orders')).toBe(1)
  })

  test('loses its log if the broker has copied the records again', async () => {
    const cluster = await HandRunCluster.start({ settings })
    expect(await writeWithout(cluster, [1])).toBe(2)
    expect(cluster.entries(1, /^orders-0($|.*stray)/)).toEqual([])
  })
})
