import type { Timers } from '../../platform/index.ts'

/** The window is full when its appends took this long to begin. A commit and a push of them take about as long again. */
const windowMs = 32
/** This many always fit. Under a CPU limit one append may take a whole window, and would then share its commit with none. */
const minAppends = 8
/** An append counts for one or two of these periods. One that waits for a failed follower must not stop the others. */
const periodMs = 250

/** Bounds the appends of one kind that have begun and have no response. A rival's record is committed and pushed behind them. */
export class AppendWindow {
  readonly #timers: Pick<Timers, 'set'>
  readonly #onChange: (isFull: boolean) => void
  #current = { costMs: 0 }
  #previous = { costMs: 0 }
  #isFull = false
  #hasTimer = false

  constructor(timers: Pick<Timers, 'set'>, onChange: (isFull: boolean) => void) {
    this.#timers = timers
    this.#onChange = onChange
  }

  /** Returns the function that removes the append again. */
  add(tookMs: number): () => void {
    const costMs = Math.min(tookMs, windowMs / minAppends)
    const period = this.#current
    period.costMs += costMs
    if (!this.#hasTimer) this.#planExpiry()
    this.#update()
    return () => {
      period.costMs -= costMs
      this.#update()
    }
  }

  #planExpiry(): void {
    this.#hasTimer = true
    this.#timers.set(periodMs, () => {
      this.#hasTimer = false
      this.#previous = this.#current
      this.#current = { costMs: 0 }
      if (this.#previous.costMs > 0) this.#planExpiry()
      this.#update()
    })
  }

  #update(): void {
    const isFull = this.#current.costMs + this.#previous.costMs >= windowMs
    if (isFull === this.#isFull) return
    this.#isFull = isFull
    this.#onChange(isFull)
  }
}
