import { expect, test } from 'vitest'
import { chunksWithin } from '../../../../src/foundation/base/index.ts'

const limits = [
  { max: 3, sizeOf: () => 1 },
  { max: 10, sizeOf: (size: number) => size },
]

test('a chunk ends before the item that would exceed any of the limits', () => {
  expect(chunksWithin([1, 1, 1, 5, 5, 1], limits)).toEqual([[1, 1, 1], [5, 5], [1]])
})

test('an item that exceeds a limit alone gets a chunk of its own, and no chunk is empty', () => {
  expect(chunksWithin([11, 1, 11], limits)).toEqual([[11], [1], [11]])
  expect(chunksWithin([], limits)).toEqual([])
})
