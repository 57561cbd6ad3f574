import * as fc from 'fast-check'
import { expect, test, vi } from 'vitest'
import { SilenceLimit } from '../../../../../src/broker/replication/follower/silence-limit.ts'
import { InSyncReplicas } from '../../../../../src/broker/replication/leader/in-sync-replicas.ts'
import { SlowFollowers } from '../../../../../src/broker/replication/leader/slow-followers.ts'
import type { BrokerId, PartitionEpoch } from '../../../../../src/foundation/base/index.ts'
import { silentLogger } from '../../../../../src/foundation/telemetry/index.ts'
import { ManualTime } from '../../../../support/fakes/manual-time.ts'
import { partitionImage } from '../../api/harness.ts'

const [self, second, third] = [1, 2, 3] as [BrokerId, BrokerId, BrokerId]

/** A leader whose controller grants every change at once. */
function setUp({ replicaCount = 3, minIsr = 2 } = {}, shared?: { time: ManualTime; slow: SlowFollowers }) {
  const time = shared?.time ?? new ManualTime()
  const changes: [BrokerId, boolean][] = []
  const slow =
    shared?.slow ??
    new SlowFollowers(
      { clock: time, timers: time },
      {
        logger: silentLogger,
        maxDelayMs: 1000,
        leastProducerPart: 1,
        onProbation: (...change) => changes.push(change),
      },
    )
  const replicas = Array.from({ length: replicaCount }, (_, i) => (i + 1) as BrokerId)
  const inSync = new InSyncReplicas(partitionImage(0, { replicas, isr: replicas }), self, 0, 0)
  const leader = {
    inSync,
    leadership: { onStorageError: vi.fn() },
    log: { storedOffset: 0, disk: { isLimit: false, wasLimitLately: false } },
    isThrottledAsLeader: false,
    get highWatermark() {
      return inSync.offsetStoredBy(inSync.committed.length, leader.log.storedOffset)
    },
    minInSyncReplicas: () => minIsr,
    requestIsr() {
      const wanted = inSync.wanted!
      inSync.onResponse(wanted, {
        ok: true,
        isr: wanted.isr,
        partitionEpoch: (wanted.partitionEpoch + 1) as PartitionEpoch,
      })
    },
  }
  const fetch = (replica: BrokerId, fetchOffset = leader.log.storedOffset) => {
    inSync.onProgress({ replica, brokerEpoch: -1, fetchOffset, logStartOffset: 0 }, fetchOffset, time.monotonic())
    if (inSync.expand(replica, leader.highWatermark, () => slow.admits(leader, replica))) leader.requestIsr()
  }
  /** Appends a record every 50 ms, which `followers` fetch. */
  const run = (ms: number, followers: readonly BrokerId[]) => {
    for (let passedMs = 0; passedMs < ms; passedMs += 50) {
      leader.log.storedOffset++
      slow.watch(leader)
      for (const replica of followers) fetch(replica)
      time.advance(50)
    }
    return inSync.committed
  }
  return { time, slow, leader, changes, fetch, run }
}

test('a follower leaves the ISR when it lacks a record that a majority has had for a second', () => {
  const { run, changes } = setUp()
  expect(run(1200, [second])).toEqual([1, 2, 3])
  expect(run(50, [second])).toEqual([1, 2])
  expect(changes).toEqual([[third, true]])
})

test("a follower gets four seconds while producers fill the leader's disk", () => {
  const { run, leader } = setUp()
  leader.log.disk.wasLimitLately = true
  expect(run(4200, [second])).toEqual([1, 2, 3])
  expect(run(50, [second])).toEqual([1, 2])
})

test('a follower that is slow in one partition leaves the ISR of the next one sooner', () => {
  const first = setUp()
  first.run(1250, [second])
  expect(setUp({}, first).run(500, [second])).toEqual([1, 2])
})

test('a follower that is always behind by less than a second stays', () => {
  const { run, fetch, leader } = setUp()
  for (let i = 0; i < 100; i++) {
    run(50, [second])
    fetch(third, Math.max(0, leader.log.storedOffset - 15))
  }
  expect(leader.inSync.committed).toEqual([1, 2, 3])
})

test('a leader whose own sync is slow removes nobody', () => {
  const { slow, leader, fetch, time } = setUp()
  leader.log.storedOffset = 5
  fetch(second, 100)
  slow.watch(leader)
  time.advance(500)
  fetch(third, 5)
  time.advance(60_000)
  expect([leader.inSync.committed, time.pendingCount]).toEqual([[1, 2, 3], 0])
})

test('an early shrink leaves a majority and min.insync.replicas', async () => {
  const counts = fc.integer({ min: 1, max: 7 })
  await fc.assert(
    fc.property(counts, counts, counts, (replicaCount, minIsr, wellCount) => {
      const well = Array.from({ length: Math.min(wellCount, replicaCount) - 1 }, (_, i) => (i + 2) as BrokerId)
      const isEnough = well.length + 1 >= minIsr && 2 * (well.length + 1) > replicaCount
      expect(setUp({ replicaCount, minIsr }).run(2000, well)).toHaveLength(isEnough ? well.length + 1 : replicaCount)
    }),
  )
})

test('a removed follower returns after keeping up for 5 s, and for 10 s after a repeat', () => {
  const { run, changes } = setUp()
  run(3000, [second])
  expect(run(4900, [second, third])).toEqual([1, 2])
  expect(run(200, [second, third])).toEqual([1, 2, 3])
  run(3000, [second])
  expect(run(9500, [second, third])).toEqual([1, 2])
  expect(run(750, [second, third])).toEqual([1, 2, 3])
  expect(changes.map(([, isSlow]) => isSlow)).toEqual([true, false, true, false])
})

test('a removed follower that catches up only every 2 s stays out', () => {
  const { run, fetch } = setUp()
  for (let i = 0; i < 30; i++) {
    expect(run(2000, [second])).toEqual([1, 2])
    fetch(third)
  }
})

test('a removed follower returns at once if the ISR needs it, or after it was fenced', () => {
  const needed = setUp()
  needed.run(2000, [second])
  const partitionEpoch = 9 as PartitionEpoch
  needed.leader.inSync.applyImage(partitionImage(0, { replicas: [self, second, third], isr: [self], partitionEpoch }))
  expect(needed.run(50, [third])).toEqual([1, 3])
  const fenced = setUp()
  fenced.run(2000, [second])
  fenced.slow.forget(third)
  fenced.slow.forget(second)
  expect(fenced.changes.flat()).toEqual([third, true, third, false])
  expect(fenced.run(50, [second, third])).toEqual([1, 2, 3])
})

test('SilenceLimit gives up 2 s after the wait, later while bytes arrive, and doubles until there is a response', () => {
  const time = new ManualTime()
  const silences: number[] = []
  const limit = new SilenceLimit(time, (silentMs) => silences.push(silentMs))
  const connection = { receivedBytes: 0 }
  limit.begin(connection, 500)
  for (; connection.receivedBytes < 10; connection.receivedBytes++) time.advance(2000)
  expect(silences).toEqual([])
  for (const hasResponse of [false, true, false]) {
    time.advance(60_000)
    limit.end(hasResponse)
    limit.begin(connection, 500)
  }
  expect(silences).toEqual([3000, 5000, 3000])
})

test('one of two replicas leaves the ISR after three seconds, unless min.insync.replicas needs it', () => {
  const { run } = setUp({ replicaCount: 2, minIsr: 1 })
  expect([run(3200, []), run(50, [])]).toEqual([[1, 2], [1]])
  const needed = setUp({ replicaCount: 2 })
  expect([needed.run(4000, []), needed.time.pendingCount]).toEqual([[1, 2], 0])
})

test('a follower that is known to be slow takes no other one out early', () => {
  const first = setUp()
  first.run(1250, [second])
  expect(setUp({ replicaCount: 5 }, first).run(1000, [second, 4 as BrokerId])).toHaveLength(5)
})

test('a slow follower leaves as soon as a pending change is answered, and gets its time again after a refusal', () => {
  const { run, leader } = setUp()
  const { inSync } = leader
  const requestIsr = vi.spyOn(leader, 'requestIsr').mockReturnValue()
  const countAfterRefusal = (ms: number) => {
    inSync.onResponse(inSync.wanted!, { ok: false, reason: 'refused' })
    run(ms, [second])
    return requestIsr.mock.calls.length
  }
  run(2750, [second])
  expect([requestIsr.mock.calls.length, countAfterRefusal(250), countAfterRefusal(250)]).toEqual([1, 2, 2])
})

test.each([
  ['the partition is no longer led', { inSync: undefined }, 250],
  ['a throttle holds the follower back', { isThrottledAsLeader: true }, 5000],
  ['the follower never catches up', {}, 300_000],
])('a probation ends although %s', (_, change, afterMs) => {
  const { run, slow, leader, time, changes } = setUp()
  run(1250, [second])
  slow.watch(Object.assign(leader, change))
  time.advance(afterMs - 1)
  expect(changes).toHaveLength(1)
  time.advance(1)
  expect([changes[1], time.pendingCount]).toEqual([[third, false], 0])
})

test.each([
  [29_750, false],
  [30_000, true],
])('a probation %i ms after the last one is a short one again: %s', (afterMs, isShort) => {
  const { run, fetch, time, leader } = setUp()
  for (const idleMs of [5000 + afterMs - 1250, 5000]) {
    run(1250, [second])
    fetch(third)
    time.advance(idleMs)
    fetch(third)
  }
  expect(leader.inSync.has(third)).toBe(isShort)
})

test.each([
  [1000, true],
  [1250, false],
])('a follower on probation that fetches every %i ms returns: %s', (intervalMs, returns) => {
  const { run, fetch, changes } = setUp()
  run(1250, [second])
  for (let i = 0; i < 8; i++) {
    run(intervalMs, [second])
    fetch(third)
  }
  expect(changes).toHaveLength(returns ? 2 : 1)
})

test('a probation begins anew when the follower leaves another ISR', () => {
  const first = setUp()
  first.run(1250, [second])
  first.run(1000, [second, third])
  const other = setUp({}, first)
  expect(other.run(1200, [second])).toEqual([1, 2, 3])
  other.run(50, [second])
  expect([other.run(5000, [second, third]), other.run(50, [second, third])]).toEqual([
    [1, 2],
    [1, 2, 3],
  ])
})

test.each([
  [false, 1500],
  [true, 4000],
])(
  'a leader behind all followers, on a disk at its limit: %s, has errors after %i ms without progress',
  (isLimit, ms) => {
    const { slow, leader, fetch, time } = setUp()
    const { onStorageError } = leader.leadership
    leader.log.disk.isLimit = isLimit
    for (const offset of [1, 2]) {
      for (const replica of [second, third]) fetch(replica, offset)
      for (const [afterMs, count] of [
        [ms, offset - 1],
        [250, offset],
      ] as const) {
        slow.watchLeader(leader)
        time.advance(afterMs)
        expect(onStorageError).toHaveBeenCalledTimes(count)
      }
      leader.log.storedOffset = offset
    }
    time.advance(250)
    expect(time.pendingCount).toBe(0)
  },
)

test.each([0, 100])('no follower is removed after a stop at %i ms', (ms) => {
  const { run, slow, time } = setUp()
  run(ms, [second])
  slow.stop()
  expect([time.pendingCount, run(2000, [second])]).toEqual([0, [1, 2, 3]])
})
