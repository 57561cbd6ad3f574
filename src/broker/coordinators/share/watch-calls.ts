import type { Timer, Timers } from '../../../foundation/platform/index.ts'

/** A called member that stays silent, as one with a blocked event loop does, holds up the others for this long. */
const callTimeoutMs = 100
const maxCalls = 64

/**
 * The members that a share partition has told of its records, and that have not fetched yet. One is called at first, so that
 * one job does not wake every idle worker. Each call that leaves records behind makes room for two more.
 */
export class WatchCalls {
  readonly #timers: Pick<Timers, 'set'>
  readonly #onEnded: () => void
  /** By member id. */
  readonly #open = new Map<string, Timer>()
  #limit = 1

  constructor(timers: Pick<Timers, 'set'>, onEnded: () => void) {
    this.#timers = timers
    this.#onEnded = onEnded
  }

  /** Returns false if enough members are called. */
  tryCall(memberId: string): boolean {
    if (this.#open.has(memberId)) return true
    if (this.#open.size >= this.#limit) return false
    this.#open.set(
      memberId,
      this.#timers.set(callTimeoutMs, () => this.end(memberId)),
    )
    return true
  }

  /** The member has fetched, or has no room. */
  end(memberId: string): void {
    this.#open.get(memberId)?.cancel()
    if (!this.#open.delete(memberId)) return
    this.#limit = Math.min(maxCalls, this.#limit + 1)
    this.#onEnded()
  }

  /** No record is left. The members that are still on their way must not hold up the call for the next one. */
  reset(): void {
    for (const timer of this.#open.values()) timer.cancel()
    if (this.#open.size > 0) this.#open.clear()
    this.#limit = 1
  }
}
