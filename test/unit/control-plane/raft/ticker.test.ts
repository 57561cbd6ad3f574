import { expect, test } from 'vitest'
import { Ticker } from '../../../../src/control-plane/raft/ticker.ts'

test.each([
  ['on time', 1000, 1050, ['wait 50', 'tick']],
  ['late', 1000, 1070, ['wait 30', 'tick']],
  ['early', 1000, 1049, ['wait 1']],
  ['after a stall', 1000, 1210, ['wait 40', 'deferred tick']],
  ['on time, but rounded down', 14.1, 64.1, ['wait 50', 'tick']],
])('Ticker stays on its schedule when a timer fires %s', (_, startMs, firedMs, expected) => {
  const events: string[] = []
  let nowMs = startMs
  let fire = () => {}
  const timers = {
    set(delayMs: number, callback: () => void) {
      events.push(`wait ${delayMs}`)
      fire = callback
      return { cancel: () => void events.push('cancel') }
    },
    defer: () => void events.push('deferred tick'),
  }
  const ticker = new Ticker({ clock: { now: () => 0, monotonic: () => nowMs }, timers }, 50, () => events.push('tick'))
  ticker.start()
  nowMs = firedMs
  fire()
  ticker.stop()
  expect(events).toEqual(['wait 50', ...expected, 'cancel'])
})
