import { setImmediate } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import { ReadBursts } from '../../../../../../src/foundation/platform/real/tls/tls-bursts.ts'

const socket = {}

/** Runs pending promises and ticks without ending the turn of the event loop. */
async function settle(): Promise<void> {
  await Promise.resolve()
  await new Promise((resolve) => process.nextTick(resolve))
}

test.each<[string, (bursts: ReadBursts) => unknown]>([
  ["another socket's record", (bursts) => bursts.noteRecord({}, 10)],
  ['the end of the turn', () => setImmediate()],
  ['256 KiB of records', (bursts) => bursts.noteRecord(socket, 240 * 1024)],
])('a write during a burst waits for %s', async (_what, end) => {
  const bursts = new ReadBursts()
  const write = vi.fn()
  bursts.noteRecord(socket, 16 * 1024)
  bursts.schedule(socket, write)
  bursts.noteRecord(socket, 10)
  await settle()
  expect(write).not.toHaveBeenCalled()
  await end(bursts)
  await settle()
  expect(write).toHaveBeenCalledOnce()
})

test('the answer to a small record does not wait, nor does a write to another socket', async () => {
  const bursts = new ReadBursts()
  const write = vi.fn()
  bursts.noteRecord(socket, 100)
  bursts.schedule(socket, write)
  bursts.noteRecord(socket, 16 * 1024)
  bursts.schedule({}, write)
  await settle()
  expect(write).toHaveBeenCalledTimes(2)
})
