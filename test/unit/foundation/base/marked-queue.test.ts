import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { MarkedQueue } from '../../../../src/foundation/base/index.ts'
import { seriesLength } from '../../../support/seeds.ts'

const itemsOf = (length: number) => Array.from({ length }, (_, id) => ({ id, queueMarks: 0 }))
type Item = ReturnType<typeof itemsOf>[number]

test('items leave in the order of their first addition, also after most were deleted', () => {
  const queue = new MarkedQueue<Item>(0)
  const items = itemsOf(10)
  for (const item of [...items, ...items.toReversed()]) queue.add(item)
  for (const item of items) if (item.id % 4 !== 1) queue.delete(item)
  queue.add(queue.take()!)
  expect(Array.from({ length: 4 }, () => queue.take()?.id)).toEqual([5, 9, 1, undefined])
})

test('two queues of the same items have the same members as two sets', async () => {
  const step = fc.tuple(fc.constantFrom('add', 'add', 'delete', 'take'), fc.nat(1), fc.nat(5))
  await fc.assert(
    fc.property(fc.array(step, { minLength: 50 }), (steps) => {
      const items = itemsOf(6)
      const pairs = [0, 29].map((bit) => ({ queue: new MarkedQueue<Item>(bit), set: new Set<Item>() }))
      for (const [call, pair, id] of steps) {
        const { queue, set } = pairs[pair]!
        if (call !== 'take') for (const each of [queue, set]) each[call](items[id]!)
        else if (set.size === 0) expect(queue.take()).toBeUndefined()
        else expect(set.delete(queue.take()!)).toBe(true)
        expect(queue.size).toBe(set.size)
        expect(items.map((item) => queue.has(item))).toEqual(items.map((item) => set.has(item)))
      }
    }),
    { numRuns: seriesLength(25, 100) },
  )
})
