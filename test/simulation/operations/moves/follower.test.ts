import { expect, test } from 'vitest'
import { apis, buildBatch, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import {
  type BatchSink,
  batchAt,
  type Chunk,
  type FollowedTopic,
  Follower,
  findResumePoints,
  MirrorError,
  type SinkPosition,
} from '../../../../src/operations/copy/index.ts'
import { recordsIn } from '../../../../src/operations/mirror/record-ranges.ts'
import { collect } from '../../../support/collect.ts'
import { sleep } from '../../simulator/node/world.ts'
import { bug, ignore, onSource, orders, type Side } from './move.ts'

const empty = { startOffset: 0, endOffset: 0, lastBatch: undefined }
const located = (position: SinkPosition | Error) => new Map([['orders-0', position]])
const batchOf = (baseOffset: number) => buildBatch({ baseOffset, records: [{ timestamp: 1 }] })
const pass = ({ cluster }: Side, delayMs: number) => sleep(cluster.platform.timers, delayMs)

async function followedOf(side: Side): Promise<FollowedTopic> {
  const rules = { isCompacted: true, tombstoneLifeMs: 1000, caughtUpMs: 0, skipsDeleted: false }
  return { ...(await side.describe()), identity: 'first', ...rules }
}

async function followerOf(side: Side, overrides: Partial<BatchSink> = {}) {
  const chunks: Chunk[] = []
  const suspicions: string[] = []
  const sink: BatchSink = {
    keepsBatches: true,
    locate: async () => located(empty),
    append: async (some) => {
      chunks.push(...some)
      return some.map(() => ({ ok: true }))
    },
    deleteBefore: async () => undefined,
    ...overrides,
  }
  const onSuspect = (text: string) => void suspicions.push(text)
  const follower = new Follower({ source: side.cluster, sink, onStopped: ignore, onSuspect })
  follower.setTopics([await followedOf(side)])
  const catchUp = () => follower.whileRunning(() => follower.catchUp(new Map([['orders-0', 3]])))
  return { follower, chunks, suspicions, catchUp }
}

test('a wait fails with the reason for which the sink has refused a partition', () =>
  onSource(async (side) => {
    const append = async () => [{ ok: false, isRetriable: false, reason: 'No' } as const]
    const locate = async () => located(new MirrorError('No'))
    for (const sink of [{ append }, { locate }])
      await expect((await followerOf(side, sink)).catchUp()).rejects.toThrow('orders-0 cannot be copied: No')
  }))

test('a bug in the sink ends the follower with that error', () =>
  onSource(async (side) => {
    for (const method of ['append', 'locate'])
      await expect((await followerOf(side, { [method]: () => Promise.reject(bug) })).catchUp()).rejects.toBe(bug)
  }))

test('a failure that follows the stop does not replace the result', () =>
  onSource(async (side) => {
    const locate = () => pass(side, 200).then(() => Promise.reject(new MirrorError('Closed')))
    const { follower } = await followerOf(side, { locate })
    expect(await follower.whileRunning(() => pass(side, 100).then(() => 'done'))).toBe('done')
  }))

test('a partition that is frozen or dropped while the sink is asked gets no batch', () =>
  onSource(async (side) => {
    for (const change of ['freeze', 'drop']) {
      const { follower, chunks } = await followerOf(side, { locate: () => pass(side, 200).then(() => located(empty)) })
      await follower.whileRunning(async () => {
        await pass(side, 100)
        if (change === 'freeze') follower.freeze(new Set(['orders']))
        else follower.setTopics([])
        await pass(side, 500)
      })
      expect(chunks).toEqual([])
    }
  }))

test('a restart does not bring back a partition that is no longer followed', () =>
  onSource(async (side) => {
    const { follower } = await followerOf(side)
    follower.setTopics([])
    follower.restart(orders)
    expect(follower.partitions).toEqual([])
  }))

test('a follower leaves a leader that still answers, but that the cluster has dropped', () =>
  onSource(async (side) => {
    const { follower } = await followerOf(side)
    await follower.whileRunning(async () => {
      await pass(side, 500)
      side.wire.edit(apis.Metadata, ({ brokers, topics }) => {
        brokers[0]!.nodeId = 2
        for (const each of topics.flatMap(({ partitions }) => partitions))
          Object.assign(each, { leaderId: 2, leaderEpoch: 7 })
      })
      await pass(side, 5500)
      const fetches = side.wire.requestsOf(apis.Fetch)
      await pass(side, 600)
      expect(fetches).toEqual([])
    })
  }))

test('a hole that is met later than tombstones last is reported', () =>
  onSource(async (side) => {
    const batches = [batchOf(0), batchOf(2)]
    side.wire.editRecords((records) => batches.shift() ?? records)
    const { catchUp, suspicions } = await followerOf(side, {
      append: () => pass(side, 1200).then(() => [{ ok: true }]),
    })
    await catchUp()
    expect(suspicions).toEqual([expect.stringContaining('Keys that were deleted meanwhile may be back')])
  }))

async function resumePointOf(side: Side, of: FollowedTopic, endOffset: number) {
  const sink = { locate: async () => located({ startOffset: 0, endOffset, lastBatch: batchOf(endOffset - 1) }) }
  return (await findResumePoints(side.cluster, sink, [{ ...orders, of }])).get('orders-0')
}

test('a copy that is ahead of a replaced leader has not diverged', () =>
  onSource(async (side) => {
    const of = await followedOf(side)
    expect(await resumePointOf(side, of, 5)).toMatchObject({ cause: 'diverged' })
    side.wire.edit(apis.Metadata, ({ topics }) => Object.assign(topics[0]!.partitions[0]!, { leaderId: 2 }))
    expect(await resumePointOf(side, of, 5)).toMatchObject({ errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER })
  }))

test('a copy goes on if compaction has left no batch to compare it with', () =>
  onSource(async (side) => {
    side.wire.compactAway(2)
    expect(await resumePointOf(side, await followedOf(side), 3)).toMatchObject({ fetchOffset: 3, lastEpoch: -1 })
  }))

test('an empty fetch below the local start offset is retried, if the broker tells that offset', () =>
  onSource(async ({ cluster, wire }) => {
    wire.editRecords(() => Buffer.alloc(0))
    wire.edit(apis.ListOffsets, ({ topics }) => Object.assign(topics[0]!.partitions[0]!, { offset: 2 }))
    await expect(batchAt(cluster, { ...orders, fetchOffset: 1 })).rejects.toMatchObject({ retriable: true })
    expect(await batchAt(cluster, { ...orders, fetchOffset: 2 })).toBeUndefined()
    wire.unserved.add(apis.ListOffsets.key)
    expect(await batchAt(cluster, { ...orders, fetchOffset: 1 })).toBeUndefined()
  }))

test('a reader of single records waits for an open transaction', () =>
  onSource(async (side) => {
    const heal = side.wire.editRecords(() => Buffer.alloc(0))
    const reading = collect(recordsIn(orders, { cluster: side.cluster, from: 0, end: 3 }))
    await pass(side, 300)
    heal()
    expect(await reading).toHaveLength(3)
  }))
