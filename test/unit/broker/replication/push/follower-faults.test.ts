import { expect, test } from 'vitest'
import { FollowedReplica } from '../../../../../src/broker/replication/follower/followed-replica.ts'
import type { LeaderOptions } from '../../../../../src/broker/replication/follower/leader-connection.ts'
import { Partition } from '../../../../../src/broker/replication/partition.ts'
import { ReplicationQuota } from '../../../../../src/broker/replication/replication-quota.ts'
import type {
  BrokerEpoch,
  BrokerId,
  LeaderEpoch,
  PartitionEpoch,
  Uuid,
} from '../../../../../src/foundation/base/index.ts'
import { FileError } from '../../../../../src/foundation/platform/index.ts'
import { buildBatch, ErrorCode } from '../../../../../src/foundation/protocol/index.ts'
import { Metrics, silentLogger } from '../../../../../src/foundation/telemetry/index.ts'
import { StorageError } from '../../../../../src/storage/log/index.ts'
import { createSimulation } from '../../../../simulation/simulator/platform/index.ts'
import { FakeLog } from '../../../../support/fakes/fake-log.ts'
import { settledReplicas } from '../../../../support/fakes/partition-image.ts'
import { followScriptedLeader, type Pushed, type Subscription } from '../../../../support/fakes/scripted-leader.ts'

const topicId = 'AAAAAAAAAAAAAAAAAAAAAQ' as Uuid
const leaderEpoch = 3 as LeaderEpoch
const [leaderId, localId] = [2 as BrokerId, 1 as BrokerId]

interface Started {
  readonly follow: (log: FakeLog, index?: number) => void
  readonly unfollow: () => void
}

interface SetUp {
  readonly log?: FakeLog
  readonly begin?: (started: Started) => Promise<void>
}

/** Follows one partition with 10 records for a second. Counts how often the leader was asked and had something to say. */
async function setUp(
  pushOf: (subscription: Subscription, nowMs: number) => Pushed | undefined,
  { log = new FakeLog(), begin }: SetUp = {},
) {
  const simulation = createSimulation({ seed: 1 })
  const { platform } = simulation.host('follower')
  log.logEndOffset = 10
  const partitionOf = (itsLog: FakeLog, index = 0) => {
    const partition = new Partition({
      topic: 'orders',
      partition: index,
      localId,
      platform,
      log: itsLog,
      wasEmptied: false,
      minInSyncReplicas: () => 1,
      mayJoinIsr: () => true,
      onIsrWanted: () => undefined,
      onError: () => undefined,
    })
    partition.applyImage({
      partition: index,
      replicas: [leaderId, localId],
      isr: [leaderId],
      leader: leaderId,
      leaderEpoch,
      partitionEpoch: 0 as PartitionEpoch,
      ...settledReplicas,
    })
    return partition
  }
  const options: LeaderOptions = {
    platform,
    logger: silentLogger,
    localId,
    leaderId,
    brokerEpoch: () => 5 as BrokerEpoch,
    endpoint: () => ({ host: 'leader', port: 9092 }),
    quota: new ReplicationQuota(platform.clock, { count: 11, sizeMs: 1000 }, new Metrics().counter('throttled')),
    settings: {
      maxWaitMs: 500,
      maxPartitionBytes: 1000,
      maxBytes: 1000,
      backoffMs: 1000,
      requestTimeoutMs: 30_000,
    },
  }
  let pushCount = 0
  const receiver = followScriptedLeader(options, (subscription) => {
    const pushed = pushOf(subscription, platform.clock.monotonic())
    if (pushed !== undefined) pushCount++
    return pushed
  })
  const follow = (itsLog: FakeLog, index = 0) => {
    const replica = new FollowedReplica(options, topicId, partitionOf(itsLog, index), leaderEpoch, false)
    receiver.follow(replica)
    return replica
  }
  const first = follow(log)
  await begin?.({ follow, unfollow: () => receiver.unfollow(first) })
  await simulation.runFor(1000)
  receiver.stop()
  return { pushCount, log }
}

test('a replica that its leader tells to cut what it has not waits before it asks again', async () => {
  const { pushCount, log } = await setUp(() => ({ divergingEpoch: { epoch: 0, endOffset: 50 } }))
  expect(log.logEndOffset).toBe(10)
  expect(pushCount).toBeGreaterThan(2)
  expect(pushCount).toBeLessThan(10)
})

test('a replica is cut where its leader says', async () => {
  const { pushCount, log } = await setUp(() => ({ divergingEpoch: { epoch: 0, endOffset: 7 } }))
  expect(log.logEndOffset).toBe(7)
  expect(pushCount).toBeLessThan(10)
})

test('a follower that runs out of file descriptors asks for the records again', async () => {
  const log = new FakeLog()
  let appendCount = 0
  log.appendAsFollower = () => {
    appendCount++
    throw new StorageError('Too many open files', '/data', { cause: new FileError('open', '/data', 'EMFILE') })
  }
  const records = buildBatch({ baseOffset: 10, records: [{ timestamp: 0, value: null }] })
  await setUp(({ fetchOffset }) => (fetchOffset === 10 ? { records } : undefined), { log })
  expect(appendCount).toBeGreaterThan(2)
})

test('a replica whose log was opened anew is followed, also when the log before it fails only then', async () => {
  const log = new FakeLog()
  const sync = Promise.withResolvers<void>()
  log.flush = () => sync.promise
  const askedOffsets = new Set<number>()
  await setUp(({ fetchOffset }) => void askedOffsets.add(fetchOffset), {
    log,
    begin: async ({ follow, unfollow }) => {
      unfollow()
      follow(new FakeLog())
      sync.reject(new StorageError('offline', '/data'))
      await sync.promise.catch(() => undefined)
    },
  })
  expect([...askedOffsets]).toEqual([0])
})

test('a replica whose leader has not heard of its leadership yet is asked for again soon, though others have no records', async () => {
  const refusedMs: number[] = []
  let servedMs: number | undefined
  const pushOf = ({ partition }: Subscription, nowMs: number) => {
    if (partition !== 1) return undefined
    if (refusedMs.length === 3) {
      servedMs ??= nowMs
      return undefined
    }
    refusedMs.push(nowMs)
    return { errorCode: ErrorCode.UNKNOWN_LEADER_EPOCH }
  }
  await setUp(pushOf, { begin: async ({ follow }) => follow(new FakeLog(), 1) })
  expect(refusedMs).toHaveLength(3)
  expect(servedMs! - refusedMs[0]!).toBeLessThan(150)
})

test('a replica that its leader goes on refusing is asked for ever less often', async () => {
  const { pushCount } = await setUp(() => ({ errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER }))
  expect(pushCount).toBeGreaterThan(4)
  expect(pushCount).toBeLessThan(12)
})
