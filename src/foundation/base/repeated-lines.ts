interface Clock {
  monotonic(): number
}

/** Limits log lines about refused clients, which retry for ever. Each window admits a key once, and `maxLines` in all. */
export class RepeatedLines {
  readonly #clock: Clock
  readonly #windowMs: number
  readonly #maxLines: number
  readonly #logged = new Set<string>()
  #windowEndMs = Number.NEGATIVE_INFINITY

  constructor(clock: Clock, { windowMs = 60_000, maxLines = 100 } = {}) {
    this.#clock = clock
    this.#windowMs = windowMs
    this.#maxLines = maxLines
  }

  admits(key: string): boolean {
    const nowMs = this.#clock.monotonic()
    if (nowMs >= this.#windowEndMs) {
      this.#windowEndMs = nowMs + this.#windowMs
      this.#logged.clear()
    }
    if (this.#logged.has(key) || this.#logged.size === this.#maxLines) return false
    this.#logged.add(key)
    return true
  }
}
