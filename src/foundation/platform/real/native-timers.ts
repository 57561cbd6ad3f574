import { performance } from 'node:perf_hooks'
import * as timers from 'node:timers'
import { runInThisContext } from 'node:vm'

/** Jest runs modules in a sandbox with its own globals, and can fake them before the first import. */
const outsideSandbox: typeof globalThis = runInThisContext('globalThis')

const { clearTimeout } = timers

/**
 * Node's timers, captured at import. An embedded broker keeps running when its test installs fake timers.
 * `Date` is not captured: a test may fake it on purpose.
 */
export const nativeTimers = {
  setTimeout: timers.setTimeout,
  /** Node keeps a list for each delay. If the list's last timer is cleared while unreferenced, the list stays until it is due. */
  clearTimeout: (timeout: NodeJS.Timeout | undefined): void => clearTimeout(timeout?.ref()),
  setImmediate: timers.setImmediate,
  nextTick: outsideSandbox.process.nextTick,
  queueMicrotask: outsideSandbox.queueMicrotask,
  monotonicMs: performance.now.bind(performance),
}

/** Libraries that use the global timers stand still while this is true. */
export function areTimersFaked(): boolean {
  return globalThis.setImmediate !== nativeTimers.setImmediate
}

/** True under fake timers, and with a spy on `Date.now`. */
export function isDateFaked(): boolean {
  return !Function.prototype.toString.call(Date.now).startsWith('function now() { [native code]')
}

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => nativeTimers.setTimeout(resolve, ms))
}
