import { expect, test } from 'vitest'
import { PushWindow } from '../../../../../src/broker/replication/push/push-window.ts'
import { ManualTime } from '../../../../support/fakes/manual-time.ts'

test.each([
  { roundTripMs: 0.2, storeMs: 0.3, size: 1 },
  { roundTripMs: 1, storeMs: 1, size: 1 },
  { roundTripMs: 40, storeMs: 1, size: 17 },
  { roundTripMs: 40, storeMs: 10, size: 5 },
  { roundTripMs: 300, storeMs: 1, size: 32 },
])('a round trip of $roundTripMs ms and a disk of $storeMs ms get a window of $size', (each) => {
  const window = new PushWindow(new ManualTime(), undefined)
  window.noteRoundTrip(each.roundTripMs)
  window.noteStored(each.storeMs)
  expect(window.size).toBe(each.size)
})

test('one slow response widens nothing, and a longer distance does within 10 s', () => {
  const time = new ManualTime()
  const window = new PushWindow(time, undefined)
  window.noteRoundTrip(1)
  const sizes = Array.from({ length: 10 }, () => {
    time.advance(1000)
    window.noteRoundTrip(40)
    return window.size
  })
  expect([sizes[0], sizes.at(-1)]).toEqual([1, 17])
})

test("the operator's window holds at any distance", () => {
  const window = new PushWindow(new ManualTime(), 2)
  window.noteRoundTrip(40)
  expect(window.size).toBe(2)
})
