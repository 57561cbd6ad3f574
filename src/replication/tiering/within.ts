import { maxTimerMs } from '../../base/index.ts'
import type { Timers } from '../../platform/index.ts'

/** Settles as `work` does, or resolves with 'overdue' after `timeoutMs`. The work goes on. */
export function within<T>(timers: Timers, timeoutMs: number, work: Promise<T>): Promise<T | 'overdue'> {
  return new Promise((resolve, reject) => {
    const timer = timers.set(Math.min(timeoutMs, maxTimerMs), () => resolve('overdue'))
    work.finally(() => timer.cancel()).then(resolve, reject)
  })
}
