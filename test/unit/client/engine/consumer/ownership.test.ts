import { expect, test } from 'vitest'
import { Ownership } from '../../../../../src/client/engine/consumer/ownership.ts'
import type { Uuid } from '../../../../../src/foundation/base/index.ts'

const topicPartition = (partition: number, topicId = 'old') => ({ topic: 't', partition, topicId: topicId as Uuid })
const [a, b, c] = [topicPartition(0), topicPartition(1), topicPartition(2)] as const

function owning(...topicPartitions: ReturnType<typeof topicPartition>[]): Ownership {
  const ownership = new Ownership()
  expect(ownership.retarget(topicPartitions)).toEqual({ start: topicPartitions, release: [] })
  return ownership
}

test('a revoked partition is held until it is released, and the others run on', () => {
  const ownership = owning(a, b)
  expect(ownership.retarget([b, c])).toEqual({ start: [c], release: [a] })
  expect(ownership.retarget([b, c])).toEqual({ start: [], release: [] })
  expect(ownership.held).toEqual([a, b, c])
  ownership.released(a)
  expect(ownership.held).toEqual([b, c])
})

test('a partition that returns starts only after its release', () => {
  const ownership = owning(a)
  ownership.retarget([])
  expect(ownership.retarget([a]).start).toEqual([])
  expect(ownership.released(a).start).toEqual([a])
})

test('lost partitions are not held, and each is released once', () => {
  const ownership = owning(a, b)
  ownership.retarget([b])
  expect(ownership.loseAll()).toEqual({ start: [], release: [b] })
  expect([ownership.held, ownership.isEmpty]).toEqual([[], false])
  expect([ownership.released(a).start, ownership.released(b).start, ownership.isEmpty]).toEqual([[], [], true])
})

test('the partition of a re-created topic is another partition', () => {
  const ownership = owning(a)
  expect(ownership.retarget([topicPartition(0, 'new')])).toEqual({ start: [], release: [a] })
  expect(ownership.released(a).start).toEqual([topicPartition(0, 'new')])
})
