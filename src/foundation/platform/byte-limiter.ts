import type { Time } from './ports.ts'
import { pause, pauseUnlessAborted } from './waiting.ts'

/** Shorter waits are left out, and made up for by the next. */
const minWaitMs = 5
/** A changed rate takes effect within this time. */
const maxWaitMs = 1000

/** Limits bytes per second. Counted bytes are a debt that time pays off, and an idle time earns no credit. */
export class ByteLimiter {
  readonly #time: Time
  readonly #bytesPerSecond: () => number
  #countedBytes = 0
  #paidBytes = 0
  #paidAtMs = 0

  constructor(time: Time, bytesPerSecond: () => number) {
    this.#time = time
    this.#bytesPerSecond = bytesPerSecond
  }

  /** Counts bytes without waiting. */
  count(sizeBytes: number): void {
    this.#pay()
    this.#countedBytes += sizeBytes
  }

  /** Counts a transfer, and resolves when the earlier ones are paid for. */
  take(sizeBytes: number): Promise<void> {
    const earlier = this.whenPaid()
    this.count(sizeBytes)
    return earlier
  }

  /** Waits for the bytes that are counted now. Later ones don't prolong the wait, or it might never end. */
  async whenPaid(signal?: AbortSignal): Promise<void> {
    const { timers } = this.#time
    const dueBytes = this.#countedBytes
    for (;;) {
      signal?.throwIfAborted()
      const bytesPerMs = this.#pay()
      const waitMs = Math.min((dueBytes - this.#paidBytes) / bytesPerMs, maxWaitMs)
      if (waitMs < minWaitMs) return
      await (signal === undefined ? pause(timers, waitMs) : pauseUnlessAborted(timers, waitMs, signal))
    }
  }

  /** Returns the rate in bytes per millisecond. */
  #pay(): number {
    const bytesPerMs = Math.max(1, this.#bytesPerSecond()) / 1000
    const nowMs = this.#time.clock.monotonic()
    const earnedBytes = Number.isFinite(bytesPerMs) ? (nowMs - this.#paidAtMs) * bytesPerMs : bytesPerMs
    this.#paidBytes = Math.min(this.#countedBytes, this.#paidBytes + earnedBytes)
    this.#paidAtMs = nowMs
    return bytesPerMs
  }
}
