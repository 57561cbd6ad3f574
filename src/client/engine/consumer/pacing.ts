import { LoopClock, type Time, type Timer } from '../../../foundation/platform/index.ts'

export interface PacingOptions {
  readonly platform: Time
  readonly concurrency: number
  /** The number of handlers that may run at a time has changed. */
  onConcurrency(count: number): void
}

const tickMs = 200
/** Handlers wait for the consumer's own requests after they have blocked for this long in all. */
const maxDebtMs = 1000
/** A block of this length can make a transaction or a heartbeat late. */
const longBlockMs = 1000
/** A long block is remembered for this time. */
const memoryMs = 60_000
/** The handlers that run together should block for no longer than this. */
const targetBlockMs = 2500
/** A lowered concurrency doubles after this time without a long block, if records were finished meanwhile. */
const calmMs = 10_000

/**
 * Watches how long the event loop is blocked. A request needs several turns of the loop, so a handler between any two of them
 * would make heartbeats, commits and transactions miss their deadlines. A frozen process looks the same.
 */
export class Pacing {
  readonly #options: PacingOptions
  readonly #loop: LoopClock
  #timer: Timer | undefined
  #debtMs = 0
  #longest = { lengthMs: 0, endMs: Number.NEGATIVE_INFINITY }
  #calmSinceMs = 0
  /** Without this, the wait for a rebalance would pass for calm, and the same handlers would lose their work again. */
  #hasProgress = false
  #concurrency: number

  constructor(options: PacingOptions) {
    this.#options = options
    this.#concurrency = options.concurrency
    this.#loop = new LoopClock(options.platform, (lengthMs) => this.#onBlock(lengthMs))
    this.#tick()
  }

  /** The longest block of the last minute, or 0 if there was no long one. */
  get recentBlockMs(): number {
    this.#loop.now()
    return this.#nowMs - this.#longest.endMs < memoryMs ? this.#longest.lengthMs : 0
  }

  /** True if handlers should wait for the consumer's requests now. The count begins again. */
  takeDebt(): boolean {
    this.#loop.now()
    if (this.#debtMs < maxDebtMs) return false
    this.#debtMs = 0
    return true
  }

  /** Work was lost. If blocks may be the cause, fewer handlers run together, because their blocks add up. */
  onLostWork(): void {
    const blockMs = this.recentBlockMs
    if (blockMs > targetBlockMs)
      this.#setConcurrency(Math.floor(this.#concurrency * Math.min(0.5, targetBlockMs / blockMs)))
  }

  onProgress(): void {
    this.#hasProgress = true
  }

  close(): void {
    this.#timer?.cancel()
  }

  get #nowMs(): number {
    return this.#options.platform.clock.monotonic()
  }

  #tick(): void {
    this.#timer = this.#loop.set(tickMs, () => {
      this.#tick()
      const isLowered = this.#concurrency < this.#options.concurrency
      if (isLowered && this.#hasProgress && this.#nowMs - this.#calmSinceMs >= calmMs)
        this.#setConcurrency(2 * this.#concurrency)
    })
  }

  #onBlock(lengthMs: number): void {
    if (lengthMs >= tickMs) this.#debtMs += lengthMs
    if (lengthMs < longBlockMs) return
    const endMs = this.#nowMs
    this.#calmSinceMs = endMs
    // A block that is nearly as long renews the memory.
    if (lengthMs >= this.#longest.lengthMs / 2 || endMs - this.#longest.endMs >= memoryMs)
      this.#longest = { lengthMs, endMs }
  }

  #setConcurrency(count: number): void {
    this.#concurrency = Math.max(1, Math.min(this.#options.concurrency, count))
    this.#calmSinceMs = this.#nowMs
    this.#hasProgress = false
    this.#options.onConcurrency(this.#concurrency)
  }
}

/** The end of a message about work that was lost after a block. */
export function blockingAdvice(blockMs: number): string {
  return `The event loop was blocked, or the process frozen, for ${Math.round(blockMs / 1000)} s. If a handler computes for that long, move the work to a worker thread, or await between its steps`
}
