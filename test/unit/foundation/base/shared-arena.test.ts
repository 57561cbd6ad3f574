import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { copyBytes, SharedArena } from '../../../../src/foundation/base/index.ts'

const arenaBytes = 1024 * 1024

test('pieces of an arena never overlap, and merge into one when all are given back', async () => {
  const steps = fc.array(fc.oneof(fc.integer({ min: 1, max: 300_000 }), fc.integer({ min: -20, max: 0 })), {
    size: 'medium',
  })
  await fc.assert(
    fc.property(steps, (sizes) => {
      const arena = new SharedArena(new SharedArrayBuffer(arenaBytes))
      const taken: Buffer[] = []
      for (const size of sizes) {
        if (size <= 0) {
          for (const piece of taken.splice(-size, 1)) expect(arena.giveBack(piece.subarray(0, 1))).toBe(true)
          continue
        }
        const piece = arena.take(size)
        if (piece === undefined) continue
        expect(piece.length).toBeGreaterThanOrEqual(size)
        const end = piece.byteOffset + piece.length
        expect(
          taken.filter((each) => each.byteOffset < end && piece.byteOffset < each.byteOffset + each.length),
        ).toEqual([])
        taken.push(piece)
      }
      for (const piece of taken) arena.giveBack(piece)
      expect(arena.take(arenaBytes)?.length).toBe(arenaBytes)
    }),
  )
})

test('an arena refuses a piece that does not fit, and ignores other memory', () => {
  const arena = new SharedArena(new SharedArrayBuffer(arenaBytes))
  expect(arena.take(arenaBytes + 1)).toBeUndefined()
  const most = arena.take(arenaBytes / 2 + 1)!
  expect(arena.take(1)).toBeUndefined()
  expect(arena.giveBack(Buffer.alloc(10))).toBe(false)
  arena.giveBack(most)
  expect(() => arena.giveBack(most)).toThrow('given back once')
})

test.each([
  [0, 5],
  [0, 1],
  [1, 5],
  [0, 0],
])('copyBytes copies the bytes from %i to %i between plain and shared memory', (start, end) => {
  for (const Source of [ArrayBuffer, SharedArrayBuffer]) {
    for (const Target of [ArrayBuffer, SharedArrayBuffer]) {
      const source = Buffer.from(new Source(end)).fill('abcde')
      const target = Buffer.from(new Target(8)).fill('.')
      copyBytes(source, start, end, target, 2)
      expect(target.toString()).toBe(`..${'abcde'.slice(start, end)}`.padEnd(8, '.'))
    }
  }
})
