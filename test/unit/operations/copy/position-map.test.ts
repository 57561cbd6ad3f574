import { expect, test } from 'vitest'
import { PartitionPositions, sameOffsets } from '../../../../src/operations/copy/position-map.ts'
import { translatedJobs } from '../../../../src/operations/copy/share-groups.ts'

const topicPartition = { topic: 'jobs', partition: 0 }
const done = (firstOffset: number, lastOffset: number) => ({
  firstOffset,
  lastOffset,
  deliveryState: 2,
  deliveryCount: 1,
})

/** Ten offsets are shared. The others are copied in order, and null is a record that only the new log has. */
function positionsOf(...oldOffsets: (number | null)[]) {
  const positions = new PartitionPositions(10)
  for (const [index, old] of oldOffsets.entries()) {
    if (old === null) positions.addForeign(10 + index)
    else positions.add(old, 10 + index)
  }
  return positions
}

test('a reader goes on at the copy of its next record', () => {
  const positions = positionsOf(10, 61, 62, 70)
  expect([-1, 5, 10, 11, 61, 62, 63, 71, 500].map((offset) => positions.translate(offset))).toEqual([
    -1, 5, 10, 11, 11, 12, 13, 14, 14,
  ])
})

test('the offsets of aborted records finish no job of the new log', () => {
  const position = { ...topicPartition, startOffset: 10, states: [done(11, 60), done(62, 75)] }
  expect(translatedJobs(position, () => positionsOf(10, 61, 62, 70))).toEqual({ ...position, states: [done(12, 13)] })
})

test('a record that only the new log has stays an open job, and the finished ones behind it stay finished', () => {
  const moved = translatedJobs({ ...topicPartition, startOffset: 12, states: [] }, () => positionsOf(null, 10, 11, 12))
  expect(moved).toEqual({ ...topicPartition, startOffset: 10, states: [done(11, 12)] })
})

test('nothing is finished beyond the end of a copy', () => {
  const map = sameOffsets(() => 5)
  expect(translatedJobs({ ...topicPartition, startOffset: 2, states: [done(3, 9)] }, map)?.states).toEqual([done(3, 4)])
  expect(translatedJobs({ ...topicPartition, startOffset: 7, states: [done(8, 9)] }, map)).toMatchObject({
    startOffset: 5,
    states: [],
  })
})
