import type { Time, Timer } from '../../foundation/platform/index.ts'
import type { FetchGate } from '../engine/share/index.ts'
import type { WorkOptions } from './types.ts'

/** A rate may be exceeded by the jobs of this time. Without that, a high rate would need a fetch for each job. */
const burstMs = 50
const maxSleepMs = 60_000
/** `slowdown` takes this many new jobs that fail in a row for an outage. */
const outageFailures = 20
/** A healthy job behind 200 failing ones still begins within 5 s. */
const outagePerMs = 50 / 1000
/** Jobs that can never succeed look like an outage. After this time they use their attempts again. */
const maxOutageMs = 3_600_000
const maxOutageWaitMs = 300_000

/** Decides how many jobs a worker may fetch now. It enforces `rate` and `slowdown`. */
export class Intake implements FetchGate {
  readonly #time: Time
  readonly #onOpen: () => void
  readonly #slowsDown: boolean
  /** Jobs per millisecond. Infinity without a rate. */
  readonly #ratePerMs: number
  /** The rate's tokens at `#fetchedAtMs`. */
  #tokens = 1
  #fetchedAtMs: number
  /** New jobs that have failed since the last success. */
  #failureCount = 0
  #outageStartMs: number | undefined
  #isPaused = false
  #timer: { readonly dueMs: number; readonly timer: Timer } | undefined

  /** `onOpen` is called when the allowance may have grown. */
  constructor(time: Time, { rate, slowdown }: Pick<WorkOptions, 'rate' | 'slowdown'>, onOpen: () => void) {
    this.#time = time
    this.#onOpen = onOpen
    this.#slowsDown = slowdown === true
    this.#ratePerMs = (rate ?? Number.POSITIVE_INFINITY) / 1000
    this.#fetchedAtMs = time.clock.monotonic()
  }

  allowance(): number {
    if (this.#isPaused) return 0
    const perMs = this.#perMs
    if (perMs === Number.POSITIVE_INFINITY) return perMs
    const nowMs = this.#time.clock.monotonic()
    const tokens = this.#tokensAt(nowMs)
    if (tokens < 1) this.#wakeAt(nowMs + (1 - tokens) / perMs, nowMs)
    return Math.floor(tokens)
  }

  onAcquired(count: number): void {
    if (this.#perMs === Number.POSITIVE_INFINITY) return
    const nowMs = this.#time.clock.monotonic()
    this.#tokens = this.#tokensAt(nowMs) - count
    this.#fetchedAtMs = nowMs
  }

  setPaused(isPaused: boolean): void {
    this.#isPaused = isPaused
    if (!isPaused) this.#onOpen()
  }

  /**
   * In an outage, returns the least wait of the failed job, whose attempt does not count. The wait grows with the
   * outage, so that retries leave most of the rate to jobs that were not tried yet.
   */
  onFailure(isNewJob: boolean): number | undefined {
    if (!this.#slowsDown) return undefined
    const nowMs = this.#time.clock.monotonic()
    if (isNewJob && ++this.#failureCount === outageFailures) this.#outageStartMs = nowMs
    const outageMs = nowMs - (this.#outageStartMs ?? Number.NEGATIVE_INFINITY)
    return outageMs < maxOutageMs ? Math.min(5000 + outageMs / 2, maxOutageWaitMs) : undefined
  }

  onSuccess(): void {
    this.#failureCount = 0
    if (this.#outageStartMs === undefined) return
    this.#outageStartMs = undefined
    this.#onOpen()
  }

  close(): void {
    this.#timer?.timer.cancel()
  }

  get #perMs(): number {
    return this.#outageStartMs === undefined ? this.#ratePerMs : Math.min(this.#ratePerMs, outagePerMs)
  }

  #tokensAt(nowMs: number): number {
    return Math.min(1 + burstMs * this.#perMs, this.#tokens + (nowMs - this.#fetchedAtMs) * this.#perMs)
  }

  #wakeAt(dueMs: number, nowMs: number): void {
    if (this.#timer !== undefined && this.#timer.dueMs <= dueMs) return
    this.close()
    // A token that lacks only a rounding error is due now, but the clock must move for it to be whole.
    const delayMs = Math.min(maxSleepMs, Math.max(1, Math.ceil(dueMs - nowMs)))
    const timer = this.#time.timers.set(delayMs, () => {
      this.#timer = undefined
      this.#onOpen()
    })
    this.#timer = { dueMs, timer }
  }
}
