import { maxTimerMs, unlessAborted } from '../base/index.ts'
import type { Timers } from './ports.ts'

/** Resolves `delayMs` (0 or more) from now at the earliest. Doesn't keep the process alive. */
export function pause(
  timers: Pick<Timers, 'set'>,
  delayMs: number,
  options?: { readonly keepsAlive: boolean },
): Promise<void> {
  return new Promise((resolve) => timers.set(delayMs, resolve, options))
}

/** Lets the event loop turn: resolves after the I/O of this turn was handled. */
export function nextTurn(timers: Pick<Timers, 'defer'>): Promise<void> {
  return new Promise((resolve) => timers.defer(resolve))
}

/** Resolves after `delayMs`, or as soon as `signal` is aborted. */
export function pauseUnlessAborted(timers: Timers, delayMs: number, signal: AbortSignal): Promise<void> {
  const passed = Promise.withResolvers<void>()
  const timer = timers.set(delayMs, () => passed.resolve())
  return unlessAborted(passed.promise, signal).catch(() => timer.cancel())
}

/** Settles as `work` does, or resolves with 'overdue' after `timeoutMs`. The work goes on. */
export function within<T>(timers: Pick<Timers, 'set'>, timeoutMs: number, work: Promise<T>): Promise<T | 'overdue'> {
  return new Promise((resolve, reject) => {
    const timer = timers.set(Math.min(timeoutMs, maxTimerMs), () => resolve('overdue'))
    work.finally(() => timer.cancel()).then(resolve, reject)
  })
}
