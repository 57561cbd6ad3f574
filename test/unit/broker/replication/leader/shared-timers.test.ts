import { expect, test } from 'vitest'
import { SharedTimers } from '../../../../../src/broker/replication/leader/shared-timers.ts'
import { ManualTime } from '../../../foundation/network/memory-network.ts'

test('timeouts that are due together share a timer, and each can be cancelled alone', () => {
  const time = new ManualTime()
  const timers = new SharedTimers(time)
  const expired: number[] = []
  timers.set(10, () => expired.push(-1)).cancel()
  const [first] = [10, 10, 10.5, 11, 5].map((delayMs, i) => timers.set(delayMs, () => expired.push(i)))
  for (let i = 0; i < 3; i++) first!.cancel()
  expect(time.pendingTimers).toBe(3)
  time.advance(10)
  expect(expired).toEqual([4, 1, 2])
})

test('a timeout does not join a timer that has run, and the last cancellation ends a timer', () => {
  const time = new ManualTime()
  const timers = new SharedTimers(time)
  timers.set(10, () => {})
  time.advance(10)
  const both = [0, 0].map((delayMs) => timers.set(delayMs, () => {}))
  expect(time.pendingTimers).toBe(1)
  for (const timer of both) timer.cancel()
  expect(time.pendingTimers).toBe(0)
})
