import { expect, test } from 'vitest'
import { DueTimers } from '../../../../../src/broker/coordinators/runtime/due-timers.ts'
import type { Time } from '../../../../../src/foundation/platform/index.ts'

test('timers that are due together run in order, 4 ms of them in each turn', () => {
  let nowMs = 0
  const deferred: (() => void)[] = []
  const timers = new DueTimers({
    clock: { monotonic: () => nowMs },
    timers: { defer: (task) => void deferred.push(task) },
  } as Time)
  const turns: number[][] = [[]]
  for (const id of [1, 2, 3, 4, 5]) {
    timers.run(() => {
      nowMs += 2
      turns.at(-1)!.push(id)
    })
  }
  for (const task of deferred) {
    turns.push([])
    task()
  }
  expect(turns).toEqual([[1, 2], [3, 4], [5]])
})
