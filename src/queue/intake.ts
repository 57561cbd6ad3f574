import { isTestWaiting } from '../base/index.ts'
import type { FetchGate } from '../client/share/index.ts'
import type { Platform, Timer } from '../platform/index.ts'
import type { WorkOptions } from './types.ts'

/** The pause after n failures is `pauseGrowth ** n` ms: 0.1 s after 21 of them, and the maximum after 36. */
const pauseGrowth = 1.25
const maxPauseMs = 3000
/** Shorter pauses are not made, so that a few bad jobs cost nothing. */
const minPauseMs = 100
/** A rate may be exceeded by the jobs of this time. Without that, a high rate would need a fetch for each job. */
const burstMs = 50

/**
 * Decides how many jobs a worker may fetch now. It enforces `rate`, and takes new jobs ever more slowly while all of them
 * fail. Otherwise an outage behind the handler would use up the deliveries of the whole queue.
 */
export class Intake implements FetchGate {
  readonly #platform: Pick<Platform, 'clock' | 'timers'>
  readonly #onOpen: () => void
  readonly #hasDefaultBackoff: boolean
  /** Jobs per millisecond. Undefined without a rate. */
  readonly #perMs: number | undefined
  /** The rate's tokens at `#fetchedAtMs`. */
  #tokens = 1
  #fetchedAtMs: number
  /** New jobs that have failed since the last success. */
  #failureCount = 0
  #pauseEndMs = 0
  /** Jobs that were released after their wait. They have paused already, so each allows one fetch. */
  #retryCount = 0
  #timer: { readonly dueMs: number; readonly timer: Timer } | undefined

  /** `onOpen` is called when the allowance may have grown. */
  constructor(
    platform: Pick<Platform, 'clock' | 'timers'>,
    { rate, backoff }: Pick<WorkOptions, 'rate' | 'backoff'>,
    onOpen: () => void,
  ) {
    this.#platform = platform
    this.#onOpen = onOpen
    this.#hasDefaultBackoff = backoff === undefined
    this.#perMs = rate === undefined ? undefined : rate / 1000
    this.#fetchedAtMs = platform.clock.monotonic()
  }

  allowance(): number {
    const isSlowed = this.#pauseMs >= minPauseMs && !(this.#hasDefaultBackoff && isTestWaiting())
    if (!isSlowed && this.#perMs === undefined) return Number.POSITIVE_INFINITY
    const nowMs = this.#platform.clock.monotonic()
    const tokens = this.#tokensAt(nowMs)
    if (tokens < 1) this.#wakeAt(nowMs + (1 - tokens) / this.#perMs!, nowMs)
    if (!isSlowed) return Math.floor(tokens)
    const isPaused = nowMs < this.#pauseEndMs
    if (isPaused) this.#wakeAt(this.#pauseEndMs, nowMs)
    return Math.min(Math.floor(tokens), this.#retryCount + (isPaused ? 0 : 1))
  }

  onAcquired(count: number): void {
    const nowMs = this.#platform.clock.monotonic()
    this.#tokens = this.#tokensAt(nowMs) - count
    this.#fetchedAtMs = nowMs
    if (count > this.#retryCount) this.#pauseEndMs = nowMs + this.#pauseMs
    this.#retryCount = Math.max(0, this.#retryCount - count)
  }

  onFirstFailure(): void {
    this.#failureCount++
    this.#pauseEndMs = this.#platform.clock.monotonic() + this.#pauseMs
  }

  onRetryDue(): void {
    this.#retryCount++
    this.#onOpen()
  }

  onSuccess(): void {
    if (this.#failureCount === 0) return
    this.#failureCount = 0
    this.#retryCount = 0
    this.#onOpen()
  }

  close(): void {
    this.#timer?.timer.cancel()
  }

  get #pauseMs(): number {
    return this.#failureCount === 0 ? 0 : Math.min(maxPauseMs, pauseGrowth ** this.#failureCount)
  }

  #tokensAt(nowMs: number): number {
    if (this.#perMs === undefined) return Number.POSITIVE_INFINITY
    return Math.min(1 + burstMs * this.#perMs, this.#tokens + (nowMs - this.#fetchedAtMs) * this.#perMs)
  }

  #wakeAt(dueMs: number, nowMs: number): void {
    if (this.#timer !== undefined && this.#timer.dueMs <= dueMs) return
    this.close()
    // A token that lacks only a rounding error is due now, but the clock must move for it to be whole.
    const delayMs = Math.min(maxPauseMs, Math.max(1, Math.ceil(dueMs - nowMs)))
    const timer = this.#platform.timers.set(delayMs, () => {
      this.#timer = undefined
      this.#onOpen()
    })
    this.#timer = { dueMs, timer }
  }
}
