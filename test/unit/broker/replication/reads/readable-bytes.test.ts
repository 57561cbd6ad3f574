import { expect, test } from 'vitest'
import { ReadableBytes } from '../../../../../src/broker/replication/reads/readable-bytes.ts'

/** The count of committed bytes after each move of the high watermark. */
function committedAt(readable: ReadableBytes, ...offsets: number[]) {
  return offsets.map((offset) => {
    readable.advance(offset, offset)
    return readable.committed
  })
}

test('committed bytes are estimated by offsets, and exact at the log end', () => {
  const readable = new ReadableBytes()
  readable.noteAppended(1, 100)
  readable.noteAppended(4, 700)
  expect(committedAt(readable, 0, 1, 1, 4, 4)).toEqual([0, 200, 200, 800, 800])
  expect(readable.stable).toBe(800)
})

test('each rise of the high watermark counts, also behind a gap in the offsets or a reset', () => {
  const readable = new ReadableBytes()
  readable.noteAppended(1_000_000, 70)
  readable.noteAppended(1_000_001, 70)
  expect(committedAt(readable, 1_000_000, 1_000_001)).toEqual([140, 141])
  readable.noteAppended(1_000_002, 70)
  readable.reset(1_000_001, 1_000_001)
  expect(committedAt(readable, 1_000_002)).toEqual([142])
})
