import type { Clock } from '../../../foundation/platform/index.ts'

/** Longer than the time between two checks of a route. Checks stop when no request waits. */
const memoryMs = 3000

/**
 * Tracks whether this broker has requests for other brokers, and can reach none of them. Its followers may still reach it,
 * so it keeps its leaderships. But as a coordinator it cannot end any transaction.
 */
export class OutboundWatch {
  readonly #clock: Clock
  #silence: { readonly sinceMs: number; readonly checkedAtMs: number } | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  isSilentFor(limitMs: number): boolean {
    return this.#isCurrent() && this.#silence!.checkedAtMs - this.#silence!.sinceMs >= limitMs
  }

  /** No other broker has answered a check that began at the monotonic time `startMs`. */
  onSilence(startMs: number): void {
    const sinceMs = this.#isCurrent() ? this.#silence!.sinceMs : startMs
    this.#silence = { sinceMs, checkedAtMs: this.#clock.monotonic() }
  }

  onResponse(): void {
    this.#silence = undefined
  }

  #isCurrent(): boolean {
    return this.#silence !== undefined && this.#clock.monotonic() - this.#silence.checkedAtMs < memoryMs
  }
}
