import { beforeEach, expect, test } from 'vitest'
import { classicOnly } from '../../../../../src/broker/coordinators/group/context.ts'
import { GroupCoordinator, type OffsetCommitRequest } from '../../../../../src/broker/coordinators/group/index.ts'
import { type Uuid, zeroUuid } from '../../../../../src/foundation/base/index.ts'
import type { Random } from '../../../../../src/foundation/platform/index.ts'
import { Metrics, silentLogger } from '../../../../../src/foundation/telemetry/index.ts'
import { inlineOffload, ManualTime, MemoryStore } from '../runtime/support.ts'
import { defaultConfig, good, reading, rebalanceMs } from './bench.ts'

const firstId = 'abcdefghijklmnopqrstug' as Uuid
const secondId = 'bbcdefghijklmnopqrstug' as Uuid

let time: ManualTime
let store: MemoryStore
let coordinator: GroupCoordinator
let leaderEpoch: number
/** The topic `t`. Its partitions are their end offsets, and undefined is a partition without a leader. */
let topic: { name: string; topicId: Uuid; partitions: (number | undefined)[] }
let isTopicKnown: boolean
let askedCount: number
/** The leaders read their end offsets when this resolves. */
let response: Promise<void>
let member: { memberId: string; generationId: number }

beforeEach(async () => {
  time = new ManualTime()
  store = new MemoryStore()
  topic = { name: 't', topicId: firstId, partitions: [0, 0, 5] }
  isTopicKnown = true
  askedCount = leaderEpoch = 0
  response = Promise.resolve()
  member = { memberId: '', generationId: -1 }
  const known = (isIt: boolean) => (isIt && isTopicKnown ? topic : undefined)
  const topics = {
    byName: (name: string) => known(name === 't'),
    byId: (topicId: Uuid) => known(topicId === topic.topicId),
    all: () => [topic],
  }
  let drawn = 0
  const random = { bytes: (length: number) => Buffer.alloc(length, ++drawn) } as Partial<Random> as Random
  coordinator = new GroupCoordinator({
    config: defaultConfig,
    context: { ...classicOnly, topics: () => topics },
    async endOffsets(partitions) {
      askedCount++
      await response
      return partitions.map(({ partition }) => {
        const offset = topic.partitions[partition]
        return offset === undefined ? { ok: false, error: 'LEADER_NOT_AVAILABLE' } : { ok: true, offset }
      })
    },
    store,
    platform: { clock: time, timers: time, random, offload: inlineOffload },
    logger: silentLogger,
    metrics: new Metrics(),
    partitionCount: () => 1,
    writeTimeoutMs: 5000,
  })
  await reload()
})

async function reload(): Promise<void> {
  coordinator.becomeLeader(0, store.lead(0, ++leaderEpoch))
  await time.settle()
}

async function join(): Promise<void> {
  const identity = { groupId: 'g', memberId: '', groupInstanceId: null }
  const { memberId, generationId } = good(
    await coordinator.joinGroup({
      ...identity,
      ...reading('t'),
      clientId: 'client',
      clientHost: '/127.0.0.1',
      sessionTimeoutMs: 1_800_000,
      rebalanceTimeoutMs: rebalanceMs,
      protocolType: 'consumer',
      requireKnownMemberId: false,
      supportsSkippingAssignment: false,
    }),
  )
  member = { memberId, generationId }
  good(await coordinator.syncGroup({ ...identity, ...member, protocolType: null, protocolName: null, assignments: [] }))
  await time.settle()
}

async function leave(): Promise<void> {
  await coordinator.leaveGroup({ groupId: 'g', members: [{ ...member, groupInstanceId: null }] })
  member = { memberId: '', generationId: -1 }
}

async function commit(partitions: readonly number[], request: Partial<OffsetCommitRequest> = {}, id = topic.topicId) {
  const offsets = partitions.map((partition) => ({ partition, offset: 7, leaderEpoch: -1, metadata: 'kept' }))
  const topics = [{ topic: 't', topicId: id, partitions: offsets }]
  const fields = { groupId: 'g', groupInstanceId: null, retentionTimeMs: -1, reportsUnknownGroup: true }
  good(await coordinator.offsetCommit({ ...fields, ...member, topics, ...request }))
  await time.settle()
}

async function offsets(): Promise<number[]> {
  const topics = [{ topic: 't', partitions: [...topic.partitions.keys()] }]
  const [fetched] = await coordinator.offsetFetch([{ groupId: 'g', topics }])
  return good(fetched).topics[0]!.partitions.map(({ offset }) => offset)
}

/** Every partition gets records while the group is stopped, and its coordinator moves. */
async function afterRestart(): Promise<number[]> {
  await leave()
  topic.partitions.fill(9)
  await reload()
  await join()
  return await offsets()
}

test.for([-1, 86_400_000])(
  'a group is at 0 where it came before the first record (retention %i)',
  async (retentionTimeMs) => {
    await join()
    topic.partitions.push(3)
    await commit([0], { retentionTimeMs })
    expect(await afterRestart()).toEqual([7, 0, -1, 0])
  },
)

test('a list of all offsets has the zeros, so that lags and backups show them', async () => {
  await join()
  await commit([2])
  const [fetched] = await coordinator.offsetFetch([{ groupId: 'g', topics: null }])
  expect(good(fetched).topics[0]!.partitions.map(({ partition, offset }) => [partition, offset])).toEqual([
    [2, 7],
    [0, 0],
    [1, 0],
  ])
})

test('a group without a commit has no zeros', async () => {
  await join()
  expect(await offsets()).toEqual([-1, -1, -1])
})

test('no leader is asked for a group without members', async () => {
  await commit([0])
  await reload()
  expect([await offsets(), askedCount]).toEqual([[7, -1, -1], 0])
})

test('the leaders are asked once, however often the group joins and commits', async () => {
  for (let run = 0; run < 3; run++) {
    await join()
    await commit([0])
    await leave()
  }
  expect(askedCount).toBe(1)
})

test('a join and a commit wait for no leader, and a late response protects the partitions that are still empty', async () => {
  const late = Promise.withResolvers<void>()
  response = late.promise
  await join()
  await commit([2])
  topic.partitions[0] = 1
  late.resolve()
  await time.settle()
  expect(await afterRestart()).toEqual([-1, 0, 7])
})

test('a partition without a leader is asked again', async () => {
  topic.partitions[1] = undefined
  await join()
  await commit([2])
  expect(await offsets()).toEqual([0, -1, 7])
  topic.partitions[1] = 0
  await time.advance(1000)
  await time.settle()
  expect(await afterRestart()).toEqual([0, 0, 7])
})

test('a response is dropped if its group was deleted meanwhile', async () => {
  const late = Promise.withResolvers<void>()
  response = late.promise
  await join()
  await leave()
  await coordinator.deleteGroups(['g'])
  await commit([2])
  late.resolve()
  await time.settle()
  expect(await offsets()).toEqual([-1, -1, 7])
})

test('a running group that is loaded before its first commit gets its start again', async () => {
  await join()
  await reload()
  topic.partitions.fill(1)
  await commit([0])
  expect(await afterRestart()).toEqual([7, 0, -1])
})

test.for([firstId, zeroUuid])('offsets without a start get one when they are loaded (topic id %s)', async (topicId) => {
  isTopicKnown = false
  await commit([1], {}, topicId)
  isTopicKnown = true
  await reload()
  topic.partitions.push(3)
  await reload()
  expect(await offsets()).toEqual([-1, 7, -1, 0])
  const [fetched] = await coordinator.offsetFetch([{ groupId: 'g', topics: null }])
  expect(good(fetched).topics[0]!.partitions[0]).toMatchObject({ metadata: 'kept' })
})

test('a start says nothing about another topic with the same name', async () => {
  await join()
  await commit([0])
  await leave()
  topic = { name: 't', topicId: secondId, partitions: [4, 4, 0, 4] }
  await reload()
  expect(await offsets()).toEqual([7, -1, -1, -1])
  await join()
  await commit([0])
  expect(await afterRestart()).toEqual([7, -1, 0, -1])
})

test('a deleted offset follows the client again, and the other zeros stay', async () => {
  topic.partitions = [0, 0, 0, 0]
  await join()
  await commit([0, 1])
  await leave()
  topic.partitions.fill(9)
  good(await coordinator.offsetDelete({ groupId: 'g', topics: [{ topic: 't', partitions: [0, 2] }] }))
  expect(await offsets()).toEqual([-1, 7, -1, 0])
  await join()
  await commit([1])
  expect(await afterRestart()).toEqual([-1, 7, -1, 0])
})

test('a commit of many partitions of a wide topic fits into one batch', async () => {
  topic.partitions = new Array(20_000).fill(0)
  await join()
  await commit([...new Array(5000).keys()])
  expect(await afterRestart()).toEqual([...new Array(5000).fill(7), ...new Array(15_000).fill(0)])
})

test('an offset does not expire back to 0 while the group has others in the topic', async () => {
  const checkMs = defaultConfig.offsetsRetentionCheckIntervalMs
  await join()
  await commit([0, 2], { retentionTimeMs: 1000 })
  await commit([1], { retentionTimeMs: 1.5 * checkMs })
  await leave()
  await time.advance(checkMs)
  expect(await offsets()).toEqual([7, 7, -1])
  await time.advance(checkMs)
  expect(await offsets()).toEqual([-1, -1, -1])
})
