import { expect, test } from 'vitest'
import { FrameReader } from '../../../../src/foundation/network/frame-reader.ts'
import { ReusedFrame } from '../../../../src/foundation/network/reused-frame.ts'

function setUp() {
  const memory = new ReusedFrame()
  const reader = new FrameReader(1_000_000, memory)
  const receive = (sizeBytes: number, fill: number) => {
    const bytes = Buffer.alloc(4 + sizeBytes, fill)
    bytes.writeInt32BE(sizeBytes)
    for (let at = 0; at < bytes.length; at += 30_000) reader.push(bytes.subarray(at, at + 30_000))
    return reader.next()!
  }
  return { memory, receive }
}

test('ReusedFrame reuses the buffer of a network frame only after that buffer was released', () => {
  const { memory, receive } = setUp()
  const first = receive(300_000, 1)
  const second = receive(200_000, 2)
  expect(first.equals(Buffer.alloc(300_000, 1))).toBe(true)
  memory.giveBack(first)
  const third = receive(310_000, 3)
  expect(third.buffer === first.buffer).toBe(true)
  expect(second.equals(Buffer.alloc(200_000, 2))).toBe(true)
  expect(third.equals(Buffer.alloc(310_000, 3))).toBe(true)
})

test('ReusedFrame drops a large buffer after many small frames', () => {
  const { memory, receive } = setUp()
  memory.giveBack(receive(300_000, 1))
  for (let i = 0; i < 100; i++) memory.giveBack(receive(50, 2))
  expect(receive(50, 3).buffer.byteLength).toBeLessThan(1000)
})
