import { expect, test } from 'vitest'
import { PartitionLocks } from '../../../../../src/client/engine/share/partition-locks.ts'
import { zeroUuid } from '../../../../../src/foundation/base/index.ts'

function setUp(count: number) {
  const seen = { freedSlots: 0, lost: [] as number[] }
  const topicPartition = { topic: 't', partition: 0 }
  const listener = { onSettled: () => undefined, onSlotFree: () => void seen.freedSlots++ }
  const locks = new PartitionLocks({ ...topicPartition, topicId: zeroUuid }, listener)
  const add = (offset: number) => {
    const delivery = locks.addRecord(
      { record: { ...topicPartition, offset, timestamp: 0, key: null, value: null, headers: [] }, deliveryCount: 1 },
      null,
      0,
      3000,
    )
    delivery.onLost = () => seen.lost.push(offset)
    return delivery
  }
  const due = (nowMs: number) =>
    locks.due(nowMs)?.batches.map((each) => `${each.firstOffset}-${each.lastOffset}:${each.acknowledgeTypes}`)
  return { locks, seen, add, due, deliveries: Array.from({ length: count }, (_, offset) => add(offset)) }
}

test('neighbours with one outcome share a batch, and a running record is renewed after a third of its lock', () => {
  const { deliveries, due } = setUp(5)
  for (const index of [3, 1, 0]) deliveries[index]!.settle('accept')
  deliveries[4]!.settle('release')
  expect(due(999)).toEqual(['0-1:1', '3-3:1', '4-4:2'])
  expect(due(1000)).toEqual(['0-1:1', '2-2:4', '3-3:1', '4-4:2'])
})

test('a record that is settled during its renewal is still acknowledged', () => {
  const { locks, deliveries, due, seen } = setUp(1)
  const renewal = locks.due(1000)!
  deliveries[0]!.settle('accept')
  locks.confirm(renewal, 1001, 3000)
  expect([due(1001), seen.freedSlots]).toEqual([['0-0:1'], 0])
})

test('one expired lock does not cost the other acknowledgements of its request', () => {
  const { locks, deliveries, due, seen } = setUp(2)
  for (const delivery of deliveries) delivery.settle('accept')
  locks.reject(locks.due(0)!, new Error('invalid'))
  expect(due(0)).toEqual(['0-0:1'])
  locks.reject(locks.due(0)!, new Error('invalid'))
  expect(due(0)).toEqual(['1-1:1'])
  locks.confirm(locks.due(0)!, 0, 3000)
  expect([seen, locks.isEmpty]).toEqual([{ freedSlots: 2, lost: [0] }, true])
})

test('the outcome of an earlier delivery does not acknowledge a later one', () => {
  const { deliveries, add, due, seen } = setUp(1)
  add(0)
  expect(seen).toEqual({ freedSlots: 0, lost: [0] })
  deliveries[0]!.settle('accept')
  expect([due(0), seen.freedSlots]).toEqual([undefined, 1])
})
