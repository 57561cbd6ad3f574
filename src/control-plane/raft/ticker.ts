import type { Clock, Timer, Timers } from '../../foundation/platform/index.ts'

/**
 * Raft's clock. Ticks fall on multiples of `tickMs` from the start, so delays don't add up and nodes don't fall into
 * step.
 */
export class Ticker {
  readonly #clock: Clock
  readonly #timers: Timers
  readonly #tickMs: number
  readonly #onTick: () => void
  #timer: Timer | undefined
  #originMs = 0
  #tickCount = 0

  constructor(platform: { readonly clock: Clock; readonly timers: Timers }, tickMs: number, onTick: () => void) {
    this.#clock = platform.clock
    this.#timers = platform.timers
    this.#tickMs = tickMs
    this.#onTick = onTick
  }

  start(): void {
    this.#originMs = this.#clock.monotonic()
    this.#schedule()
  }

  stop(): void {
    this.#timer?.cancel()
  }

  get #nextTickMs(): number {
    return this.#originMs + (this.#tickCount + 1) * this.#tickMs
  }

  #schedule(): void {
    const delayMs = Math.ceil(this.#nextTickMs - this.#clock.monotonic())
    this.#timer = this.#timers.set(Math.max(0, delayMs), () => this.#onTimer())
  }

  #onTimer(): void {
    const nowMs = this.#clock.monotonic()
    let passed = Math.floor((nowMs - this.#originMs) / this.#tickMs) - this.#tickCount
    // Rounding may say "not yet" at the very moment; a timer set again for now would never let time move on.
    if (passed < 1) passed = nowMs >= this.#nextTickMs ? 1 : 0
    this.#tickCount += passed
    this.#schedule()
    if (passed === 1) this.#onTick()
    // The event loop stalled, so no peer could be heard. The stall counts as one tick, after the waiting messages are
    // read.
    else if (passed > 1) this.#timers.defer(this.#onTick)
  }
}
