import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { InSyncReplicas } from '../../../../../src/broker/replication/leader/in-sync-replicas.ts'
import type { PartitionImage } from '../../../../../src/control-plane/metadata/index.ts'
import type { BrokerEpoch, BrokerId, LeaderEpoch, PartitionEpoch } from '../../../../../src/foundation/base/index.ts'
import { settledReplicas } from '../../../../support/fakes/partition-image.ts'

const id = (n: number) => n as BrokerId
const [leader, b, c] = [id(1), id(2), id(3)]
const maxLagMs = 1000
const anyone = () => true

function image(isr: readonly number[], partitionEpoch: number, changes: Partial<PartitionImage> = {}): PartitionImage {
  return {
    partition: 0,
    replicas: [leader, b, c],
    isr: isr.map(id),
    leader,
    leaderEpoch: 4 as LeaderEpoch,
    partitionEpoch: partitionEpoch as PartitionEpoch,
    ...settledReplicas,
    ...changes,
  }
}

/** Led from offset 100 on, at time 0. */
function led(isr: readonly number[] = [1, 2, 3]): InSyncReplicas {
  return new InSyncReplicas(image(isr, 7), leader, 100, 0)
}

function fetch(replica: BrokerId, fetchOffset: number, brokerEpoch = -1) {
  return { replica, fetchOffset, brokerEpoch: brokerEpoch as BrokerEpoch, logStartOffset: 0 }
}

describe('InSyncReplicas', () => {
  test('who may follow is another broker that has a replica', () => {
    expect([leader, b, c, id(9)].map((each) => led().mayFollow(each))).toEqual([false, true, true, false])
  })

  test('takes out a follower that did not catch up for the lag time, and nobody who did', () => {
    const replicas = led()
    replicas.onProgress(fetch(b, 120), 120, 900)
    replicas.onProgress(fetch(c, 110), 120, 900)
    expect(replicas.shrink(120, 1000, maxLagMs)).toBe(false)
    expect(replicas.shrink(120, 1001, maxLagMs)).toBe(true)
    expect(replicas.wanted?.isr).toEqual([1, 2])
  })

  test('a follower of a leader that never rests is caught up when it has what the leader had a fetch before', () => {
    const replicas = led()
    for (let n = 1; n <= 50; n++) {
      // Each fetch has what was the end at the fetch before; the end itself is never reached.
      replicas.onProgress(fetch(b, 100 + n * 10), 110 + n * 10, n * 500)
      replicas.onProgress(fetch(c, 100 + n * 10), 110 + n * 10, n * 500)
    }
    expect(replicas.shrink(1000, 25_100, maxLagMs)).toBe(false)
  })

  test('a follower with nothing to fetch stays in however long it is silent', () => {
    const replicas = led([1, 2])
    replicas.onProgress(fetch(b, 100), 100, 10)
    expect(replicas.shrink(100, 1_000_000, maxLagMs)).toBe(false)
  })

  test('wants a follower in when it has all that is committed and this leader epoch, and may join', () => {
    const replicas = led([1, 2])
    replicas.onProgress(fetch(c, 99), 130, 10)
    expect(replicas.expand(c, 90, anyone)).toBe(false) // it may hold what another epoch left behind
    replicas.onProgress(fetch(c, 119), 130, 20)
    expect(replicas.expand(c, 120, anyone)).toBe(false) // not all that is committed
    replicas.onProgress(fetch(c, 120), 130, 30)
    expect(replicas.expand(c, 120, () => false)).toBe(false)
    expect(replicas.expand(c, 120, anyone)).toBe(true)
    expect(replicas.wanted).toEqual({ isr: [1, 2, 3], partitionEpoch: 7 })
    expect(replicas.maximal).toEqual([1, 2, 3])
    expect(replicas.committed).toEqual([1, 2])
  })

  test('counts whoever may be in sync until the answer is known', () => {
    const replicas = led()
    replicas.onProgress(fetch(b, 120), 120, 1)
    expect(replicas.shrink(120, 2000, maxLagMs)).toBe(true)
    expect(replicas.maximal).toEqual([1, 2, 3])
    replicas.onResponse(replicas.wanted!, { ok: true, isr: [leader, b], partitionEpoch: 8 as PartitionEpoch })
    expect(replicas.maximal).toEqual([1, 2])
    expect(replicas.partitionEpoch).toBe(8)
  })

  test('asks for one change at a time, and not for the same again while it is outdated', () => {
    const replicas = led([1])
    replicas.onProgress(fetch(b, 100), 100, 1)
    replicas.onProgress(fetch(c, 100), 100, 1)
    expect(replicas.expand(b, 100, anyone)).toBe(true)
    expect(replicas.expand(c, 100, anyone)).toBe(false)
    const asked = replicas.wanted!
    replicas.onResponse(asked, { ok: false, reason: 'outdated' })
    expect(replicas.maximal).toEqual([1, 2]) // it may have been made so
    replicas.applyImage(image([1, 3], 8))
    expect(replicas.maximal).toEqual([1, 3])
    expect(replicas.expand(b, 100, anyone)).toBe(true)
  })

  test('what is refused is as if it was never asked for', () => {
    const replicas = led([1])
    replicas.onProgress(fetch(b, 100), 100, 1)
    expect(replicas.expand(b, 100, anyone)).toBe(true)
    replicas.onResponse(replicas.wanted!, { ok: false, reason: 'refused' })
    expect(replicas.maximal).toEqual([1])
  })

  test('an answer that the metadata has overtaken changes nothing', () => {
    const replicas = led([1])
    replicas.onProgress(fetch(b, 100), 100, 1)
    expect(replicas.expand(b, 100, anyone)).toBe(true)
    const asked = replicas.wanted!
    replicas.applyImage(image([1, 3], 9))
    replicas.onResponse(asked, { ok: true, isr: [leader, b], partitionEpoch: 8 as PartitionEpoch })
    expect({ isr: replicas.committed, epoch: replicas.partitionEpoch }).toEqual({ isr: [1, 3], epoch: 9 })
  })

  test('a request of a run of the broker that has ended says nothing', () => {
    const replicas = led([1])
    replicas.onProgress(fetch(b, 0, 12), 120, 1)
    replicas.onProgress(fetch(b, 120, 11), 120, 2)
    expect([replicas.offsetOf(b), replicas.brokerEpochOf(b)]).toEqual([0, 12])
  })

  test('the low watermark is the lowest log start of who is alive', () => {
    const replicas = led([1, 2])
    replicas.onProgress({ ...fetch(b, 120), logStartOffset: 30 }, 120, 1)
    expect(replicas.lowWatermark(50, anyone)).toBe(0) // nothing is known of c
    expect(replicas.lowWatermark(50, (replica) => replica === b)).toBe(30)
    expect(replicas.lowWatermark(20, (replica) => replica === b)).toBe(20)
  })

  test('the low watermark counts who is not alive and may lead without being in sync again', () => {
    const replicas = new InSyncReplicas(image([1, 2], 7, { elr: [c] }), leader, 100, 0)
    const nobody = () => false
    replicas.onProgress({ ...fetch(b, 120), logStartOffset: 30 }, 120, 1)
    expect(replicas.lowWatermark(50, nobody)).toBe(0)
    replicas.onProgress({ ...fetch(c, 110), logStartOffset: 20 }, 120, 1)
    expect(replicas.lowWatermark(50, nobody)).toBe(20)
    replicas.applyImage(image([1], 8, { elr: [b] }))
    expect(replicas.lowWatermark(50, nobody)).toBe(30)
    replicas.applyImage(image([1], 9))
    expect(replicas.lowWatermark(50, nobody)).toBe(50)
  })

  test('a leader out of the ISR says once that it leads with what it has', () => {
    const recovering = image([1], 7, { leaderRecoveryState: 'recovering' })
    const replicas = new InSyncReplicas(recovering, leader, 100, 0)
    expect([replicas.recover(), replicas.recover()]).toEqual([true, false])
    replicas.onResponse(replicas.wanted!, { ok: true, isr: [leader], partitionEpoch: 8 as PartitionEpoch })
    expect(replicas.recover()).toBe(false)
    expect(led().recover()).toBe(false)
  })

  test('whatever happens, the leader is in the ISR, and the maximal one holds both that may be', async () => {
    const step = fc.oneof(
      fc.record({ kind: fc.constant('fetch'), who: fc.constantFrom(b, c), offset: fc.integer({ min: 90, max: 140 }) }),
      fc.record({ kind: fc.constant('expand'), who: fc.constantFrom(b, c), offset: fc.integer({ min: 90, max: 140 }) }),
      fc.record({
        kind: fc.constantFrom('shrink', 'accept', 'refuse', 'outdate'),
        who: fc.constant(b),
        offset: fc.constant(0),
      }),
    )
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
        const replicas = led()
        let epoch = 7
        for (const [i, { kind, who, offset }] of steps.entries()) {
          const nowMs = i * 200
          const { wanted } = replicas
          if (kind === 'fetch') replicas.onProgress(fetch(who, offset), 140, nowMs)
          else if (kind === 'expand') replicas.expand(who, offset, anyone)
          else if (kind === 'shrink') replicas.shrink(140, nowMs, maxLagMs)
          else if (wanted === undefined) continue
          else if (kind === 'accept') {
            replicas.onResponse(wanted, { ok: true, isr: wanted.isr, partitionEpoch: ++epoch as PartitionEpoch })
          } else if (kind === 'refuse') replicas.onResponse(wanted, { ok: false, reason: 'refused' })
          else replicas.applyImage(image([1], ++epoch))
          expect(replicas.committed).toContain(leader)
          expect(replicas.maximal).toEqual(
            expect.arrayContaining([...replicas.committed, ...(replicas.wanted?.isr ?? [])]),
          )
          expect(replicas.partitionEpoch).toBe(epoch)
        }
      }),
    )
  })
})

test('a replica that is being added counts for the majority only once it has been in sync', () => {
  const moving = { replicas: [1, 2, 4, 3].map(id), addingReplicas: [id(4)] }
  const enoughWith = (isr: number[], elr: number[] = []) =>
    new InSyncReplicas(image(isr, 0, { ...moving, elr: elr.map(id) }), leader, 0, 0).enoughCount(2)
  expect([enoughWith([1, 2, 3]), enoughWith([1, 3, 4]), enoughWith([1], [4])]).toEqual([2, 3, 3])
})

test('a leader learns the ELR from metadata whose ISR it knows from the answer already', () => {
  const inSync = new InSyncReplicas(image([1, 2, 3], 0), leader, 0, 0)
  inSync.shrink(5, 2 * maxLagMs, maxLagMs)
  inSync.onResponse(inSync.wanted!, { ok: true, isr: [leader], partitionEpoch: 1 as PartitionEpoch })
  expect([inSync.mayLead(b), inSync.mayLead(c)]).toEqual([true, true])
  inSync.applyImage(image([1], 1, { elr: [b] }))
  expect([inSync.mayLead(b), inSync.mayLead(c)]).toEqual([true, false])
})

/** The followers 2 and 3 have stored up to 110 and 120. */
function staggered(): InSyncReplicas {
  const inSync = led()
  inSync.onProgress(fetch(b, 110), 130, 0)
  inSync.onProgress(fetch(c, 120), 130, 0)
  return inSync
}

test.each([
  [6, [1], 7],
  [7, [1, 2], 7],
  [8, [1, 2], 8],
])(
  'a request of partition epoch %i from before the log was reopened counts unless it is outdated',
  (epoch, ...state) => {
    const asked = { isr: [leader, b], partitionEpoch: epoch as PartitionEpoch }
    const inSync = new InSyncReplicas(image([1], 7), leader, 0, 0, asked)
    expect([inSync.maximal, inSync.partitionEpoch]).toEqual(state)
  },
)

test('a member may leave on purpose if a majority stays, or no other replica could join', () => {
  const ofFive = (isr: number[]) =>
    new InSyncReplicas(image(isr, 7, { replicas: [1, 2, 3, 4, 5].map(id) }), leader, 0, 0)
  expect([ofFive([1, 2, 3, 4]), ofFive([1, 2, 3]), led()].map((each) => each.hasSpare(3))).toEqual([true, false, true])
})

test('a pending change excludes others, and outlasts old metadata and the answer to another change', () => {
  const inSync = staggered()
  expect(inSync.shrinkEarly(120, 2)).toEqual([b])
  const wanted = inSync.wanted!
  expect([inSync.shrinkEarly(130, 1), inSync.shrink(130, 9000, maxLagMs), inSync.hasSpare(1)]).toEqual([
    [],
    false,
    false,
  ])
  inSync.applyImage(image([1, 2, 3], 7))
  inSync.onResponse({ ...wanted }, { ok: false, reason: 'refused' })
  expect(inSync.wanted).toBe(wanted)
  // An answer without a new partition epoch has changed nothing.
  inSync.onResponse(wanted, { ok: true, ...wanted })
  expect([inSync.wanted, inSync.committed]).toEqual([undefined, [1, 2, 3]])
})

test.each([110, 121])('an early shrink at offset %i, which removes nobody or too many, is not asked for', (offset) => {
  const inSync = staggered()
  expect([inSync.shrinkEarly(offset, 2), inSync.wanted]).toEqual([[], undefined])
})

test('a leader knows how far any number of members have stored', () => {
  const inSync = staggered()
  expect([1, 2, 3].map((count) => inSync.offsetStoredBy(count, 130))).toEqual([130, 120, 110])
  expect([inSync.lowestFollowerOffset, led([1]).lowestFollowerOffset]).toEqual([110, 0])
  expect(inSync.brokerEpochOf(b)).toBeUndefined()
})

test('new metadata brings replicas and the recovery state, and a member that never fetched lags', () => {
  const inSync = led([1])
  const moving = { replicas: [1, 2, 3, 4].map(id), addingReplicas: [id(4)] }
  inSync.applyImage(image([1], 8, { ...moving, leaderRecoveryState: 'recovering' }))
  expect([inSync.mayFollow(id(4)), inSync.replicaCount, inSync.recover()]).toEqual([true, 3, true])
  inSync.applyImage(image([1, 2], 9))
  expect([inSync.recover(), inSync.shrink(100, 0, maxLagMs)]).toEqual([false, true])
})

test.each([
  ['reaches the end', [[120, 120]], 1],
  [
    'reaches an earlier end in several steps',
    [
      [100, 120],
      [110, 120],
      [115, 130],
      [120, 140],
    ],
    1,
  ],
  [
    'reaches two earlier ends',
    [
      [100, 120],
      [120, 130],
      [130, 140],
    ],
    2,
  ],
])('the lag of a follower that %s counts from the time of that end', (_, fetches, caughtUpMs) => {
  const inSync = led([1, 2])
  for (const [i, [offset, endOffset]] of fetches.entries()) inSync.onProgress(fetch(b, offset!), endOffset!, i + 1)
  expect([0, 1].map((ms) => inSync.shrink(200, caughtUpMs + maxLagMs + ms, maxLagMs))).toEqual([false, true])
})

test('the lag of a follower counts from the latest time at which it is known to have had everything', () => {
  const inSync = led([1, 2])
  for (const timeMs of [500, 300]) for (const replica of [b, c]) inSync.onCaughtUp(replica, timeMs)
  expect([1500, 1501].map((nowMs) => inSync.shrink(200, nowMs, maxLagMs))).toEqual([false, true])
})
