/** A plan of moves and its throttle, in a cluster that changes or refuses meanwhile. */
import { expect, test, vi } from 'vitest'
import {
  BrokerConnection,
  Cluster,
  connectCluster,
  createTopics,
  deleteTopics,
  describeConfigs,
  describeTopicSettings,
} from '../../../src/client/engine/index.ts'
import { pause } from '../../../src/foundation/platform/index.ts'
import { apis, ErrorCode, maxStringBytes } from '../../../src/foundation/protocol/index.ts'
import { splitForThrottle } from '../../../src/operations/rebalance/batch-throttle.ts'
import {
  BatchThrottle,
  confirmLayout,
  type Move,
  readLayout,
  runMoves,
  unregisterBroker,
} from '../../../src/operations/rebalance/index.ts'
import { leaderReplicasKey, rateKeys } from '../../../src/operations/rebalance/throttle-settings.ts'
import { intercept } from '../client/api/producer-scene.ts'
import { HandRunCluster } from '../simulator/cluster/hand-run-cluster.ts'
import { replacing } from '../simulator/cluster/replacing.ts'

interface Scene {
  readonly cluster: Cluster
  /** Each takes the only replica of the topic with its name to the other broker. */
  readonly a: Move
  readonly b: Move
  run(moves: readonly Move[], signal?: AbortSignal): ReturnType<typeof runMoves>
  /** The topics that have a list of throttled replicas, and the brokers that have a rate. */
  throttled(): Promise<string[]>
}

async function inScene(script: (scene: Scene) => Promise<void>): Promise<void> {
  const { simulation } = await HandRunCluster.start({ brokerIds: [1, 2], voterIds: [1] })
  const { platform } = simulation.host('client')
  const play = async () => {
    const cluster = await connectCluster(platform, { bootstrapServers: ['n1:9092'], timeoutMs: 5000 }, 'rebalance')
    await createTopics(
      cluster,
      ['a', 'b'].map((name) => ({ name, partitions: 1, replicationFactor: 1, configs: {} })),
    )
    await pause(platform.timers, 500)
    const moveOf = async (topic: string): Promise<Move> => {
      const from = (await cluster.topic(topic)).partitions[0]!.replicas
      return { topic, partition: 0, from, to: [3 - from[0]!], bytes: 0, isRunning: false }
    }
    await script({
      cluster,
      a: await moveOf('a'),
      b: await moveOf('b'),
      run: (moves, signal = new AbortController().signal) =>
        runMoves(cluster, moves, { bytesPerSecond: 1e6, batchSize: 10, signal, onProgress: () => undefined }),
      async throttled() {
        await pause(platform.timers, 500)
        const topics = await describeTopicSettings(cluster, ['a', 'b'], [leaderReplicasKey])
        const names = topics.flatMap(({ topic, own }) => (own.get(leaderReplicasKey) ? topic : []))
        for (const name of ['1', '2']) {
          const entries = await describeConfigs(cluster, { kind: 'broker', name })
          if (entries.some(({ key, source }) => source === 'broker' && rateKeys.includes(key))) names.push(name)
        }
        return names
      },
    })
  }
  await simulation.run(play(), { maxVirtualMs: 600_000 })
}

/** The cluster refuses each change of the settings of one topic or broker, and makes the others of the request. */
function refuseSettingsOf(name: string, errorCode: number, errorMessage: string | null = null): void {
  intercept(apis.IncrementalAlterConfigs, async (request, pass) => {
    const refused = request.resources.filter(({ resourceName }) => resourceName === name)
    Object.assign(request, { resources: request.resources.filter((each) => !refused.includes(each)) })
    const responses = request.resources.length === 0 ? [] : (await pass()).responses
    return { responses: [...responses, ...refused.map((each) => ({ ...each, errorCode, errorMessage }))] }
  })
}

test('a plan passes over a deleted topic, and names a partition whose replicas have changed since', () =>
  inScene(async ({ cluster, a, b, run }) => {
    expect(await run([a, { ...b, from: [1, 2] }, { ...a, topic: 'deleted' }])).toEqual({
      doneMoves: 1,
      skipped: ['b-0'],
    })
    const { partitions } = await readLayout(cluster, ['a', 'b'])
    expect(partitions.map(({ replicas }) => replicas)).toEqual([a.to, b.from])
  }))

test('a stopped plan starts no move, and does not count one whose end it has not seen', () =>
  inScene(async ({ cluster, a, run }) => {
    expect((await run([a], AbortSignal.abort())).doneMoves).toBe(0)
    expect((await readLayout(cluster, ['a'])).partitions).toMatchObject([{ replicas: a.from }])
    const stopping = new AbortController()
    intercept(apis.ElectLeaders, (_, pass) => pass().finally(() => stopping.abort()))
    expect(await run([a], stopping.signal)).toEqual({ doneMoves: 0, skipped: [] })
  }))

test('a move that is refused ends the plan, and its throttle is removed', () =>
  inScene(async ({ a, run, throttled }) => {
    await expect(run([{ ...a, to: [9] }])).rejects.toThrow('INVALID_REPLICA_ASSIGNMENT')
    expect(await throttled()).toEqual([])
  }))

test('a move that somebody cancels ends the plan', () =>
  inScene(async ({ a, run }) => {
    const responses = [{ name: 'a', partitions: [{ partitionIndex: 0, errorCode: 0 }] }]
    intercept(apis.AlterPartitionReassignments, async () => ({ errorCode: 0, responses }))
    await expect(run([a])).rejects.toThrow('The reassignment of a-0 was cancelled')
  }))

test('a plan that may not throttle one topic leaves no list on the others', () =>
  inScene(async ({ a, b, run, throttled }) => {
    refuseSettingsOf('b', ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    await expect(run([a, b])).rejects.toThrow('TOPIC_AUTHORIZATION_FAILED')
    expect(await throttled()).toEqual([])
  }))

test.for(['apply', 'add'] as const)('a throttle from %s is removed although one of its topics was deleted', (method) =>
  inScene(async ({ cluster, a, b, throttled }) => {
    const throttle = await BatchThrottle.read(cluster)
    await throttle[method]([a, b], 1000)
    await deleteTopics(cluster, ['a'])
    expect(await throttled()).toEqual(['b', '1', '2'])
    await throttle.remove()
    expect(await throttled()).toEqual([])
  }),
)

test('a batch that copies nothing ends the throttle of the one before, and one that is too large is refused or split', () =>
  inScene(async ({ cluster, a, throttled }) => {
    const throttle = await BatchThrottle.read(cluster)
    await throttle.apply([a], 1000)
    await throttle.apply([], 1000)
    expect(await throttled()).toEqual([])
    const many = Array.from({ length: 6000 }, (_, partition) => ({ ...a, partition }))
    await expect(throttle.apply(many, 1000)).rejects.toThrow('too many to throttle')
    expect(splitForThrottle(many).map(({ length }) => length)).toEqual([3000, 3000])
  }))

test('a throttle waits for room in a full list while other moves run, and then gives up', () =>
  inScene(async ({ cluster, a }) => {
    refuseSettingsOf('a', ErrorCode.INVALID_CONFIG, `Longer than ${maxStringBytes} bytes`)
    const running = [{ name: 'b', partitions: [{ partitionIndex: 0 }] }]
    let count = 0
    intercept(apis.ListPartitionReassignments, async () => ({ errorCode: 0, topics: ++count <= 10 ? running : [] }))
    await expect((await BatchThrottle.read(cluster)).add([a], 1000)).rejects.toThrow('Its list of replicas is full')
    expect(count).toBe(15)
  }))

test('a throttle fails if a list or a rate is refused, or if the present rates cannot be read', () =>
  inScene(async ({ cluster, a, b }) => {
    refuseSettingsOf('a', ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    await expect((await BatchThrottle.read(cluster)).add([a], 1000)).rejects.toThrow('TOPIC_AUTHORIZATION_FAILED')
    refuseSettingsOf('2', ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
    await expect((await BatchThrottle.read(cluster)).add([b], 1000)).rejects.toThrow('CLUSTER_AUTHORIZATION_FAILED')
    intercept(apis.DescribeConfigs, async ({ resources }, pass) => {
      if (resources[0]?.resourceName !== '2') return await pass()
      return { results: [{ ...resources[0], errorCode: ErrorCode.INVALID_REQUEST, configs: [] }] }
    })
    await expect(BatchThrottle.read(cluster)).rejects.toThrow('INVALID_REQUEST')
  }))

test('a layout does without the reassignments only if this user may not list them', () =>
  inScene(async ({ cluster }) => {
    let errorCode: number = ErrorCode.CLUSTER_AUTHORIZATION_FAILED
    intercept(apis.ListPartitionReassignments, async () => ({ errorCode, topics: [] }))
    expect((await readLayout(cluster, ['a'])).partitions).toHaveLength(1)
    errorCode = ErrorCode.INVALID_REQUEST
    await expect(readLayout(cluster, ['a'])).rejects.toThrow('INVALID_REQUEST')
  }))

test('a layout is read again if a reassignment has ended meanwhile', () =>
  inScene(async ({ cluster, a }) => {
    const partitions = [{ partitionIndex: 0, replicas: [1, 2], addingReplicas: a.from, removingReplicas: a.to }]
    let count = 0
    intercept(apis.ListPartitionReassignments, async () => ({
      errorCode: 0,
      topics: ++count === 1 ? [{ name: 'a', partitions }] : [],
    }))
    intercept(apis.Metadata, async (_, pass) => {
      const response = await pass()
      for (const topic of count === 1 ? response.topics : [])
        Object.assign(topic.partitions[0]!, { replicaNodes: [1, 2] })
      return response
    })
    expect((await readLayout(cluster, null)).partitions.find(({ topic }) => topic === 'a')!.replicas).toEqual(a.from)
  }))

test('a single broker that is behind the controller is not believed', () =>
  inScene(async ({ cluster }) => {
    using _view = replacing(Cluster, 'tryConfirmView', async () => new Error('Only one broker is reached'))
    using _epoch = replacing(BrokerConnection, 'callVersion', async (call, args) =>
      (args[0] as unknown) === apis.ApiVersions
        ? { ...(await call(...args)), finalizedFeaturesEpoch: 0 }
        : call(...args),
    )
    await expect(confirmLayout(cluster)).rejects.toThrow('The broker is behind the controller')
  }))

test('a broker has no registration to remove if it is unknown, or if the cluster keeps none', () =>
  inScene(async ({ cluster }) => {
    expect(await unregisterBroker(cluster, 9)).toBe(false)
    const call = vi.fn()
    const old = { any: async () => ({ serves: () => false, call }) } as unknown as Cluster
    expect([await unregisterBroker(old, 2), call.mock.calls]).toEqual([false, []])
  }))
