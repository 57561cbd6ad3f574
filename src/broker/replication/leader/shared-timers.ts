import type { Time, Timer } from '../../../foundation/platform/index.ts'

const toleranceMs = 1

interface Group {
  readonly dueMs: number
  readonly timer: Timer
  /** A cancelled one is undefined. */
  readonly callbacks: ((() => void) | undefined)[]
  pendingCount: number
}

/**
 * Timers for the timeouts of appends. Those that are due within a millisecond after the first share its timer, and so may run
 * that much early. A timer of its own would take a twentieth of the time of a small append.
 */
export class SharedTimers {
  readonly #time: Time
  #latest: Group | undefined

  constructor(time: Time) {
    this.#time = time
  }

  set(delayMs: number, callback: () => void): Timer {
    const group = this.#groupFor(delayMs)
    const index = group.callbacks.push(callback) - 1
    group.pendingCount++
    return {
      cancel() {
        if (group.callbacks[index] === undefined) return
        group.callbacks[index] = undefined
        if (--group.pendingCount === 0) group.timer.cancel()
      },
    }
  }

  #groupFor(delayMs: number): Group {
    const dueMs = this.#time.clock.monotonic() + delayMs
    const latest = this.#latest
    if (latest !== undefined && latest.pendingCount > 0 && dueMs >= latest.dueMs && dueMs < latest.dueMs + toleranceMs)
      return latest
    const callbacks: Group['callbacks'] = []
    const timer = this.#time.timers.set(delayMs, () => {
      this.#latest = undefined
      for (const callback of callbacks) callback?.()
    })
    this.#latest = { dueMs, timer, callbacks, pendingCount: 0 }
    return this.#latest
  }
}
