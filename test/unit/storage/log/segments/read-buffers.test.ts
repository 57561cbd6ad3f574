import { expect, test } from 'vitest'
import { ReadBuffers } from '../../../../../src/storage/log/index.ts'

const KiB = 1024

test.each([
  [264 * KiB, 256 * KiB],
  [1032 * KiB, 300],
  [1032 * KiB, 600 * KiB],
  [5000 * KiB, 2000 * KiB],
])('of a read of %d bytes, the %d that are served hold at most half as much again', (readBytes, servedBytes) => {
  const buffer = new ReadBuffers({ maxIdleBytes: 0 }).borrow(readBytes)
  buffer.bytes.fill('tea').write('cup', 7)
  const expected = Buffer.from(buffer.bytes.subarray(7, 7 + servedBytes))
  const { bytes } = buffer.keep(7, 7 + servedBytes)
  expect(bytes).toEqual(expected)
  expect(bytes.buffer.byteLength).toBeLessThanOrEqual(1.5 * servedBytes)
})

test('a size in use takes the room of sizes that are no longer asked for', () => {
  const buffers = new ReadBuffers({ maxIdleBytes: 100 * KiB })
  buffers.borrow(80 * KiB).release()
  const first = buffers.borrow(64 * KiB)
  first.release()
  first.release()
  expect(buffers.borrow(64 * KiB).bytes.buffer).toBe(first.bytes.buffer)
  expect(buffers.borrow(64 * KiB).bytes.buffer).not.toBe(first.bytes.buffer)
})
