import { type Clock, nextTurn, pauseUnlessAborted, type Timers } from '../../platform/index.ts'

/** Units of work until others get the event loop: about half a millisecond of it. */
const turnUnits = 64 * 1024
/** Shorter waits are left out, and made up for by the next. */
const minWaitMs = 5
const maxWaitMs = 1000

/**
 * Keeps compaction from holding up other work: it yields to the event loop after every piece, and limits I/O bytes per
 * second. Work is counted in bytes, plus a fixed amount for each record.
 */
export class CleanerPace {
  readonly #clock: Clock
  readonly #timers: Timers
  readonly #onIo: ((bytes: number) => void) | undefined
  #unitsLeft = turnUnits
  #maxBytesPerSecond: number
  /** Moment, on the monotonic clock, from which on more I/O is allowed. */
  #paidUntilMs = 0

  constructor(options: {
    readonly clock: Clock
    readonly timers: Timers
    readonly maxBytesPerSecond: number
    /** Called for each `io`, so that the paces of other threads can count it. */
    readonly onIo?: (bytes: number) => void
  }) {
    this.#onIo = options.onIo
    this.#clock = options.clock
    this.#timers = options.timers
    this.#maxBytesPerSecond = options.maxBytesPerSecond
  }

  set maxBytesPerSecond(bytes: number) {
    this.#maxBytesPerSecond = bytes
  }

  /** Counts work that is about to be done. The caller awaits a returned promise first. */
  spend(units: number): Promise<void> | undefined {
    this.#unitsLeft -= units
    if (this.#unitsLeft > 0) return undefined
    this.#unitsLeft = turnUnits
    return nextTurn(this.#timers)
  }

  /** Counts I/O against the limit without waiting. */
  count(bytes: number): void {
    const nowMs = this.#clock.monotonic()
    this.#paidUntilMs = Math.max(this.#paidUntilMs, nowMs) + (bytes * 1000) / Math.max(1, this.#maxBytesPerSecond)
  }

  /** After a read or write of `bytes`: waits as long as the limit asks for, or until `signal` is aborted. */
  async io(bytes: number, signal: AbortSignal): Promise<void> {
    this.count(bytes)
    this.#onIo?.(bytes)
    // Later I/O of other threads must not prolong this wait, or it might never end.
    const untilMs = this.#paidUntilMs
    for (;;) {
      signal.throwIfAborted()
      const waitMs = untilMs - this.#clock.monotonic()
      if (waitMs < minWaitMs) return
      await pauseUnlessAborted(this.#timers, Math.min(waitMs, maxWaitMs), signal)
    }
  }
}
