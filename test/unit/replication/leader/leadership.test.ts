import { expect, test, vi } from 'vitest'
import type { BrokerEpoch, BrokerId } from '../../../../src/base/index.ts'
import { Leadership } from '../../../../src/replication/leader/leadership.ts'
import { ManualTime } from '../../../support/fakes/manual-time.ts'
import { settledReplicas } from '../../../support/fakes/partition-image.ts'

/** Broker 1 leads a log from offset 10 to 100, of which 90 are committed. Broker 2 is in sync, and broker 3 is not. */
function led() {
  const clock = new ManualTime()
  const log = { logStartOffset: 10, logEndOffset: 100, storedOffset: 100, verify: vi.fn() }
  const leader = {
    log,
    highWatermark: 90,
    isLeader: true,
    minInSyncReplicas: () => 1,
    moveHighWatermark: vi.fn(),
    requestIsr: vi.fn(),
  }
  const options = {
    localId: 1,
    platform: { clock },
    mayJoinIsr: () => true,
    onFailing: vi.fn(),
    onOvertaken: vi.fn(),
    onUncommitted: vi.fn(),
  }
  const image = { replicas: [1, 2, 3], isr: [1, 2], leader: 1, partitionEpoch: 1, ...settledReplicas }
  const inEpoch = (leaderEpoch: number, previous?: Leadership) =>
    new Leadership(leader as never, options as never, { ...image, leaderEpoch } as never, previous)
  const leadership = inEpoch(4)
  const fetch = (replica: number, fetchOffset: number, logStartOffset = 10) =>
    leadership.onFollowerFetch(
      { replica: replica as BrokerId, fetchOffset, logStartOffset, brokerEpoch: 1 as BrokerEpoch },
      0,
    )
  return { clock, log, leader, options, leadership, inEpoch, fetch }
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
