import { expect, test, vi } from 'vitest'
import { Polled } from '../../../../../src/broker/node/threads/polled.ts'

/** Each `tick` runs the pending timer, however late. */
function setUp() {
  let pending: (() => void) | undefined
  const set = (_delayMs: number, callback: () => void) => {
    pending = callback
    return { cancel: () => (pending = undefined) }
  }
  const response = Promise.withResolvers<string>()
  const call = vi.fn(() => response.promise)
  return { polled: new Polled({ set, defer: queueMicrotask }, call), call, response, tick: () => pending?.() }
}

test('a pause of the process, after which one late timer runs, does not make a thread late', async () => {
  const { polled, response, tick } = setUp()
  const poll = polled.poll(2000)
  tick()
  response.resolve('value')
  expect(await poll).toBe(true)
  expect(polled.value).toBe('value')
})

test('a thread that is late gets no second call, and later polls do not wait for it', async () => {
  const { polled, call, response, tick } = setUp()
  const [short, long] = [polled.poll(1000), polled.poll(9000)]
  for (let i = 0; i < 4; i++) tick()
  expect(await short).toBe(false)
  expect(await polled.poll(1000)).toBe(false)
  expect(call).toHaveBeenCalledTimes(1)
  response.resolve('value')
  expect(await long).toBe(true)
  expect(await polled.poll(1000)).toBe(true)
})
