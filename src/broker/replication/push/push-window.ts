import type { Clock } from '../../../foundation/platform/index.ts'

/** Responses at shorter intervals would cost more processor time than they save latency. */
const minIntervalMs = 2.5
const maxWindow = 32
/** A longer distance or a slower disk is noticed after one or two of these periods. */
const periodMs = 5000

/**
 * The number of requests that a follower keeps at its leader. A request is used up for a round trip and the time to
 * store its response. So a far leader needs as many requests as the disk could store responses in that time.
 */
export class PushWindow {
  readonly #roundTrip: RecentLeast
  readonly #storing: RecentLeast
  readonly #fixedSize: number | undefined

  /** `fixedSize` is the operator's `replica.push.window`. */
  constructor(clock: Clock, fixedSize: number | undefined) {
    this.#roundTrip = new RecentLeast(clock)
    this.#storing = new RecentLeast(clock)
    this.#fixedSize = fixedSize
  }

  get size(): number {
    if (this.#fixedSize !== undefined) return this.#fixedSize
    const intervalMs = Math.max(minIntervalMs, this.#storing.value ?? 0)
    return Math.min(maxWindow, 1 + Math.floor((this.#roundTrip.value ?? 0) / intervalMs))
  }

  /** The time from a request to its response, less the time for which the leader held the request. */
  noteRoundTrip(durationMs: number): void {
    this.#roundTrip.note(Math.max(0, durationMs))
  }

  noteStored(durationMs: number): void {
    this.#storing.note(durationMs)
  }
}

/** The smallest of the recent samples. The others include waits in queues, which a wider window would only make longer. */
class RecentLeast {
  readonly #clock: Clock
  #current = Number.POSITIVE_INFINITY
  #previous = Number.POSITIVE_INFINITY
  #periodEndMs = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Undefined before the first sample. */
  get value(): number | undefined {
    const least = Math.min(this.#current, this.#previous)
    return least === Number.POSITIVE_INFINITY ? undefined : least
  }

  note(sample: number): void {
    const nowMs = this.#clock.monotonic()
    if (nowMs >= this.#periodEndMs) {
      this.#previous = this.#current
      this.#current = sample
      this.#periodEndMs = nowMs + periodMs
    } else if (sample < this.#current) this.#current = sample
  }
}
