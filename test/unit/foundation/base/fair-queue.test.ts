import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { FairQueue } from '../../../../src/foundation/base/index.ts'

test('queues that always have a task get equal service, whatever their tasks cost', async () => {
  await fc.assert(
    fc.property(fc.array(fc.integer({ min: 1, max: 20 }), { minLength: 2, maxLength: 30 }), (costs) => {
      const root = new FairQueue<number>()
      const queues = costs.map((cost) => new FairQueue(root, cost))
      const served = costs.map(() => 0)
      for (const [i, queue] of queues.entries()) for (const _ of [1, 2]) queue.push(i)
      for (let step = 0; step < 1000; step++) {
        const i = root.take()!
        queues[i]!.push(i)
        queues[i]!.charge(costs[i]!)
        served[i]! += costs[i]!
      }
      expect(Math.max(...served) - Math.min(...served)).toBeLessThanOrEqual(Math.max(...costs))
    }),
    { numRuns: 30 },
  )
})

test('tasks leave by their expected cost, whichever others were deleted', async () => {
  await fc.assert(
    fc.property(fc.array(fc.tuple(fc.integer({ min: 1, max: 99 }), fc.boolean()), { size: 'medium' }), (tasks) => {
      const root = new FairQueue<number>()
      const queues = tasks.map(([cost]) => new FairQueue(root, cost))
      for (const [i, [cost]] of tasks.entries()) queues[i]!.push(cost)
      for (const [i, [cost, stays]] of tasks.entries()) if (!stays) queues[i]!.delete(cost)
      const left = tasks.flatMap(([cost, stays]) => (stays ? cost : []))
      expect(left.map(() => root.take())).toEqual(left.toSorted((a, b) => a - b))
      expect(root.isEmpty).toBe(true)
    }),
  )
})

test('an endless series of new queues does not starve a costly task', () => {
  const root = new FairQueue<string>()
  new FairQueue(root, 10).push('costly')
  const taken = Array.from({ length: 25 }, () => {
    const queue = new FairQueue(root, 1)
    queue.push('cheap')
    const task = root.take()
    queue.charge(1)
    return task
  })
  expect(taken.indexOf('costly')).toBe(18)
})

test('a pause of the process during a cheap task costs its queue only a few turns', () => {
  const root = new FairQueue<string>()
  const [unlucky, other] = [new FairQueue(root, 1), new FairQueue(root, 1)]
  for (let i = 0; i < 100; i++) other.push('other')
  unlucky.charge(1000)
  unlucky.push('unlucky')
  let turns = 0
  for (; root.take() === 'other'; turns++) other.charge(1)
  expect(turns).toBe(5)
})

test('the very first task, which runs cold code, is not taken for cheap and does not starve its queue', () => {
  const kind = new FairQueue(new FairQueue<string>())
  const [first, other] = [new FairQueue(kind), new FairQueue(kind)]
  other.push('other')
  first.charge(300)
  expect(kind.isCheap).toBe(false)
  first.push('first')
  let waited = 0
  for (; kind.take() === 'other'; waited += 0.5) {
    other.push('other')
    other.charge(0.5)
  }
  expect(waited).toBeLessThan(10)
})
