import type { Clock, Timers } from '../../foundation/platform/index.ts'
import { CoordinationError } from './coordination-error.ts'

interface Waiter {
  readonly isDue: () => boolean
  pass(): void
  fail(error: Error): void
}

/** Lets requests wait for a condition, until their deadline or until the node stops. */
export class Gate {
  readonly #clock: Clock
  readonly #timers: Timers
  readonly #waiters = new Set<Waiter>()
  #closedBy: Error | undefined

  constructor(platform: { readonly clock: Clock; readonly timers: Timers }) {
    this.#clock = platform.clock
    this.#timers = platform.timers
  }

  /**
   * Resolves when `isDue`, checked now and at each `notify`. Rejects with 'timed-out', naming `what`, at `deadlineMs`
   * (monotonic). Rejects with the error given to `close` once closed.
   */
  async until(isDue: () => boolean, deadlineMs: number, what: string): Promise<void> {
    if (this.#closedBy !== undefined) throw this.#closedBy
    if (isDue()) return
    const passed = Promise.withResolvers<void>()
    const waiter: Waiter = { isDue, pass: () => passed.resolve(), fail: (error) => passed.reject(error) }
    const timer = this.#timers.set(Math.max(0, deadlineMs - this.#clock.monotonic()), () => {
      waiter.fail(new CoordinationError('timed-out', `Timed out waiting for ${what}`))
    })
    this.#waiters.add(waiter)
    try {
      await passed.promise
    } finally {
      timer.cancel()
      this.#waiters.delete(waiter)
    }
  }

  /** Awaits `promise` under the limits of `until`. Returns undefined if `isInVain` becomes true first. */
  async valueOf<T>(
    promise: Promise<T>,
    deadlineMs: number,
    what: string,
    isInVain: () => boolean = () => false,
  ): Promise<T | undefined> {
    let isSettled = false
    const settle = () => {
      isSettled = true
      this.notify()
    }
    promise.then(settle, settle)
    await this.until(() => isSettled || isInVain(), deadlineMs, what)
    return isSettled ? await promise : undefined
  }

  notify(): void {
    for (const waiter of this.#waiters) if (waiter.isDue()) waiter.pass()
  }

  /** Fails all current and future waiters with the first error given. */
  close(error: Error): void {
    this.#closedBy ??= error
    for (const waiter of this.#waiters) waiter.fail(this.#closedBy)
  }
}
