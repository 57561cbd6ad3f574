import { expect, test } from 'vitest'
import { Backlog } from '../../../../../src/client/engine/consumer/backlog.ts'
import { OwnedPartition } from '../../../../../src/client/engine/consumer/owned-partition.ts'

function setUp() {
  const backlog = new Backlog()
  const limits = { maxEntries: 10, maxBytes: 1000, overtakes: true }
  const partition = new OwnedPartition({ topic: 'orders', partition: 0, topicId: undefined }, limits, backlog)
  const finish = (offset: number) => {
    const outputs = [{ topic: 'invoices', record: { value: Buffer.alloc(90) } }]
    partition.window.add({ input: [], attemptCount: 1, outputs }, undefined, 1, { offset: offset + 1, leaderEpoch: 0 })
    partition.window.finish(partition.window.take())
  }
  const take = (maxBytes: number) => {
    const { outputs, position } = partition.takeOutputs(maxBytes)
    return [outputs.length, position?.offset]
  }
  return { backlog, partition, finish, take }
}

test('a transaction takes the outputs of whole tasks, with the position behind the last of them', () => {
  const { backlog, finish, take } = setUp()
  for (const offset of [0, 1, 2]) finish(offset)
  expect(take(0)).toEqual([0, undefined])
  expect(take(150)).toEqual([2, 2])
  expect(take(150)).toEqual([1, 3])
  expect(backlog.sizeBytes).toBe(0)
})

test('outputs from a deleted topic are kept, and written with a position of the new topic', () => {
  const { partition, finish, take } = setUp()
  for (const offset of [70, 71]) finish(offset)
  partition.forgetPosition()
  expect(take(1000)).toEqual([0, -1])
  for (const offset of [0, 1]) finish(offset)
  expect(take(1)).toEqual([3, 1])
})
