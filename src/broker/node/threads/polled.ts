import type { Timer, Timers } from '../../../foundation/platform/index.ts'

/** A call to another thread that is made at most once at a time, so that calls to a hung thread cannot pile up. */
export class Polled<T> {
  /** The last result. */
  value: T | undefined
  readonly #timers: Timers
  readonly #call: () => Promise<T>
  /** Undefined unless a call is in flight. */
  #timer: Timer | undefined
  #waitedMs = 0
  readonly #waiters = new Set<{ readonly limitMs: number; readonly resolve: (hasResponded: boolean) => void }>()

  constructor(timers: Timers, call: () => Promise<T>) {
    this.#timers = timers
    this.#call = call
  }

  /**
   * Makes the call, or joins the one in flight. Resolves with false once that call has taken `limitMs`. A call that fails
   * keeps the last result and counts as a response: its thread has ended, and the node stops.
   */
  poll(limitMs: number): Promise<boolean> {
    if (this.#timer === undefined) void this.#run()
    if (this.#waitedMs >= limitMs) return Promise.resolve(false)
    return new Promise((resolve) => this.#waiters.add({ limitMs, resolve }))
  }

  async #run(): Promise<void> {
    this.#waitedMs = 0
    this.#scheduleTick()
    this.value = await this.#call().catch(() => this.value)
    this.#timer?.cancel()
    this.#timer = undefined
    for (const { resolve } of this.#waiters) resolve(true)
    this.#waiters.clear()
  }

  /** Time is counted in ticks, so that a pause of this thread or of the whole process counts as one tick. */
  #scheduleTick(): void {
    this.#timer = this.#timers.set(tickMs, () => {
      this.#waitedMs += tickMs
      this.#scheduleTick()
      for (const waiter of this.#waiters) {
        if (this.#waitedMs >= waiter.limitMs && this.#waiters.delete(waiter)) waiter.resolve(false)
      }
    })
  }
}

const tickMs = 250
