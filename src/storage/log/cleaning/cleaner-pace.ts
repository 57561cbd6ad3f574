import { ByteLimiter, type Clock, nextTurn, type Timers } from '../../../foundation/platform/index.ts'

/** Units of work until others get the event loop: about half a millisecond of it. */
const turnUnits = 64 * 1024

/**
 * Keeps compaction from holding up other work: it yields to the event loop after every piece, and limits I/O bytes per
 * second. Work is counted in bytes, plus a fixed amount for each record.
 */
export class CleanerPace {
  maxBytesPerSecond: number
  readonly #limiter: ByteLimiter
  readonly #timers: Timers
  readonly #onIo: ((bytes: number) => void) | undefined
  #unitsLeft = turnUnits

  constructor(options: {
    readonly clock: Clock
    readonly timers: Timers
    readonly maxBytesPerSecond: number
    /** Called for each `io`, so that the paces of other threads can count it. */
    readonly onIo?: (bytes: number) => void
  }) {
    this.#onIo = options.onIo
    this.#limiter = new ByteLimiter(options, () => this.maxBytesPerSecond)
    this.#timers = options.timers
    this.maxBytesPerSecond = options.maxBytesPerSecond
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
    this.#limiter.count(bytes)
  }

  /** After a read or write of `bytes`: waits as long as the limit asks for, or until `signal` is aborted. */
  async io(bytes: number, signal: AbortSignal): Promise<void> {
    this.count(bytes)
    this.#onIo?.(bytes)
    await this.#limiter.whenPaid(signal)
  }
}
