import { expect, test, vi } from 'vitest'
import { Leadership } from '../../../../../src/broker/replication/leader/leadership.ts'
import type { BrokerEpoch, BrokerId } from '../../../../../src/foundation/base/index.ts'
import { BatchView } from '../../../../../src/foundation/protocol/index.ts'
import { turn } from '../../../../support/condition.ts'
import { ManualTime } from '../../../../support/fakes/manual-time.ts'
import { settledReplicas } from '../../../../support/fakes/partition-image.ts'
import { batchOf } from '../../../storage/log/support.ts'

/** Broker 1 leads a log from offset 10 to 100, of which 90 are committed. Broker 2 is in sync, and broker 3 is not. */
function led(changes: object = {}) {
  const clock = new ManualTime()
  const log = {
    logStartOffset: 10,
    logEndOffset: 100,
    storedOffset: 100,
    localStartOffset: 50,
    verify: vi.fn(),
    hasExpiredBelow: async () => false,
  }
  const leader = {
    log,
    highWatermark: 90,
    isLeader: true,
    tiered: { isEnding: false },
    changes: { onStateChanged() {} },
    minInSyncReplicas: () => 1,
    moveHighWatermark: vi.fn(),
    requestIsr: vi.fn(),
  }
  const options = {
    localId: 1,
    platform: { clock },
    mayJoinIsr: () => true,
    hasMirroredGaps: vi.fn(),
    onFailing: vi.fn(),
    onOvertaken: vi.fn(),
    onUncommitted: vi.fn(),
  }
  const image = { replicas: [1, 2, 3], isr: [1, 2], leader: 1, partitionEpoch: 1, ...settledReplicas, ...changes }
  const inEpoch = (leaderEpoch: number, previous?: Leadership) =>
    new Leadership(leader as never, options as never, { ...image, leaderEpoch } as never, previous)
  const leadership = inEpoch(4)
  const fetch = (replica: number, fetchOffset: number, logStartOffset = 10) =>
    leadership.onFollowerFetch(
      {
        replica: replica as BrokerId,
        fetchOffset,
        logStartOffset,
        brokerEpoch: 1 as BrokerEpoch,
      },
      0,
    )
  return { clock, log, leader, options, leadership, image, inEpoch, fetch }
}

test('a leader whose log has failed changes neither the ISR nor the high watermark', () => {
  const { clock, leader, leadership, fetch } = led()
  leader.isLeader = false
  for (const replica of [2, 3]) fetch(replica, 100)
  clock.advance(5000)
  leadership.shrinkIsr(1000)
  expect([...leader.requestIsr.mock.calls, ...leader.moveHighWatermark.mock.calls]).toEqual([])
})

test.each([
  [9, 0, 0],
  [10, 11, 0],
  [10, 0, 1],
])(
  'a follower that starts at %i, with a coming log start of %i, causes %i requests to join the ISR',
  (start, next, count) => {
    const { leader, leadership, fetch } = led()
    leadership.nextLogStart = next
    fetch(3, 100, start)
    expect(leader.requestIsr).toHaveBeenCalledTimes(count)
  },
)

test('a leader is overtaken only by a follower that has more than the leader has stored', () => {
  const { log, options, fetch } = led()
  log.storedOffset = 95
  for (const offset of [95, 96]) fetch(2, offset)
  expect(options.onOvertaken).toHaveBeenCalledTimes(1)
})

test('the takeover offset carries over to the next epoch, but not over a skipped one', () => {
  const { log, leadership, inEpoch } = led()
  log.logEndOffset = 200
  expect([5, 6].map((epoch) => inEpoch(epoch, leadership).takeoverOffset)).toEqual([100, 200])
})

test('a leader verifies batches once when a follower keeps asking for them', () => {
  const { log, leadership } = led()
  for (const offset of [20, 20, 20, 30, 30, 30, 30, 30]) leadership.noteServed(2 as BrokerId, offset)
  expect(log.verify.mock.calls).toEqual([[30]])
})

test.each([
  [[500, 500], true],
  [[500, 500, 500], true],
  [[500, 499], false],
  [[2000], false],
  [[500, 3000], false],
])('storage errors at distances of %j ms make a leader failing for 3 s: %s', (distancesMs, isFailing) => {
  const { clock, options, leadership } = led()
  for (const ms of [7000, ...distancesMs]) {
    clock.advance(ms)
    leadership.onStorageError(new Error('EMFILE'))
  }
  expect([leadership.isFailing, options.onFailing.mock.calls.length]).toEqual([isFailing, Number(isFailing)])
  clock.advance(3000)
  expect(leadership.isFailing).toBe(false)
})

test('a wait for progress is checked at each fetch and in the next epoch, until it ends or is overdue', () => {
  const { leadership, inEpoch, fetch } = led()
  const overdue = new AbortController()
  const checks = [vi.fn(), vi.fn(), vi.fn(), vi.fn(() => 'done')]
  const signals = [undefined, overdue.signal, AbortSignal.abort(), undefined]
  for (const [index, check] of checks.entries()) void leadership.whenProgress(check, signals[index])
  fetch(2, 95)
  overdue.abort()
  inEpoch(5, leadership).interrupt('storage-error')
  expect(checks.map(({ mock }) => mock.calls.length)).toEqual([3, 2, 1, 1])
})

test('a leader reports uncommitted records only while a member of the ISR lacks some', () => {
  const { options, fetch } = led()
  for (const offset of [99, 100]) fetch(2, offset)
  expect(options.onUncommitted).toHaveBeenCalledTimes(1)
})

test('a leader asks to remove a lagging follower, and commits without it once the controller agrees', () => {
  const { clock, leader, leadership, fetch } = led()
  fetch(2, 90)
  clock.advance(5000)
  leadership.shrinkIsr(1000)
  expect([leader.requestIsr.mock.calls.length, leadership.isFailing]).toEqual([1, false])
  const wanted = leadership.inSync.wanted!
  leadership.onIsrResult(wanted, { ok: true, isr: wanted.isr, partitionEpoch: 2 as never })
  expect(leader.moveHighWatermark.mock.calls).toEqual([[100]])
})

test.each([true, false])(
  'metadata with a smaller ISR ends waits, and commits if the log works: %s',
  async (isLeader) => {
    const { leader, leadership, image } = led()
    leader.isLeader = isLeader
    const check = vi.fn(() => leadership.inSync.committed.length === 1 || undefined)
    const alone = leadership.whenProgress(check, undefined)
    leadership.applyImage({ ...image, isr: [1], partitionEpoch: 2 } as never)
    expect(check).toHaveLastReturnedWith(true)
    expect([await alone, leader.moveHighWatermark.mock.calls]).toEqual([true, isLeader ? [[100]] : []])
  },
)

test('a leader from an unclean election tells the controller that it has recovered', () => {
  const { leader, leadership, image } = led({ leaderRecoveryState: 'recovering' })
  leadership.applyImage(image as never)
  expect(leader.requestIsr).toHaveBeenCalledOnce()
})

test.each([
  [[1, 2, 3], false, [undefined, 'leave']],
  [[1, 2], false, [undefined, 'start-over']],
  [[1, 2], true, [undefined, undefined]],
])(
  'with the ISR %j, and tiering ending: %s, followers without the first records are told %j',
  async (isr, isEnding, steps) => {
    const { leader, leadership, fetch } = led({ isr })
    leader.tiered.isEnding = isEnding
    for (const replica of [2, 3]) fetch(replica, 95, 10 * replica)
    const stepsNow = () => [2, 3].map((replica) => leadership.recopyStep(replica as BrokerId, 95, []))
    expect(stepsNow()).toEqual([undefined, undefined])
    await turn()
    expect(stepsNow()).toEqual(steps)
  },
)

test.each([
  [30, true, 1],
  [31, true, 0],
  [30, false, 0],
])(
  'a follower that starts at %i, beside a member at 30 and with tiering ending: %s, joins %i times',
  (start, isEnding, count) => {
    const { leader, fetch } = led({ replicas: [1, 2, 3, 4] })
    leader.tiered.isEnding = isEnding
    fetch(2, 100, 30)
    fetch(3, 100, start)
    expect(leader.requestIsr).toHaveBeenCalledTimes(count)
  },
)

test.each([
  [2, 89, 'leave'],
  [2, 90, undefined],
  [3, 90, 'start-over'],
  [3, 10, undefined],
])('follower %i, which meets a gap at offset %i, is told %s, unless a mirror left the gap', (replica, offset, step) => {
  const { leadership, options, inEpoch, fetch } = led()
  const batch = batchOf(1, 'tea')
  new BatchView(batch).stampBaseOffset(95)
  fetch(replica, offset)
  options.hasMirroredGaps.mockReturnValue(true)
  const steps = [leadership, inEpoch(4)].map((each) => each.recopyStep(replica as BrokerId, offset, [batch]))
  expect(steps).toEqual([step, undefined])
})
