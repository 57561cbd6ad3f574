import type { Time, Timer } from './ports.ts'

/**
 * Monotonic time without the pauses of this event loop. A node hears nobody while it stands still, so a failure detector
 * must not count that time as a peer's silence (Lifeguard, Dadgar et al. 2018).
 *
 * A pause is the time by which the detector's timer is overdue. One timer is pending at a time.
 */
export class LoopClock {
  readonly #time: Time
  readonly #onPause: ((pauseMs: number) => void) | undefined
  #pausedMs = 0
  #dueMs = Number.POSITIVE_INFINITY

  /** `onPause` gets each pause as soon as it shows, which may be before the timer runs. */
  constructor(time: Time, onPause?: (pauseMs: number) => void) {
    this.#time = time
    this.#onPause = onPause
  }

  now(): number {
    const nowMs = this.#time.clock.monotonic()
    const pauseMs = nowMs - this.#dueMs
    if (pauseMs > 0) {
      this.#dueMs = nowMs
      this.#pausedMs += pauseMs
      this.#onPause?.(pauseMs)
    }
    return nowMs - this.#pausedMs
  }

  set(delayMs: number, callback: () => void): Timer {
    const end = () => {
      this.now()
      this.#dueMs = Number.POSITIVE_INFINITY
    }
    this.#dueMs = this.#time.clock.monotonic() + delayMs
    const timer = this.#time.timers.set(delayMs, () => {
      end()
      callback()
    })
    return {
      cancel: () => {
        timer.cancel()
        end()
      },
    }
  }
}
