/** Calls whose time is taken together. A round that blocks also ends after `maxBlockingMs`. */
const callsPerRound = 512
const maxBlockingMs = 50
/** One of so many rounds tries the way that was slower. */
const roundsPerTrial = 16
/** One of so many calls always takes the thread pool, so that the event loop gets its turns. */
const callsPerTurn = 64

/**
 * Decides whether a short read runs on the event loop. A trip to the thread pool costs ten times as much as a read from
 * the page cache. But only the pool keeps several reads at a slow disk. So both ways are timed, and the faster one is used.
 */
export class BlockingReads {
  readonly #nowMs: () => number
  /** Milliseconds from one call to the next, in the last round of each way. */
  readonly #costs = { blocking: 0, pooled: 0 }
  #way: 'blocking' | 'pooled' = 'blocking'
  #permitCount = 0
  #roundCount = 0
  #roundStartMs = 0
  #callCount = 0

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs
  }

  /** Reads block only while `work` runs. */
  async during<T>(work: () => Promise<T>): Promise<T> {
    if (this.#permitCount++ === 0) this.#beginRound()
    try {
      return await work()
    } finally {
      this.#permitCount--
    }
  }

  /** The result of `read`. Undefined if the caller must use the thread pool, which also reports any error. */
  attempt<T>(read: () => T): T | undefined {
    if (this.#permitCount === 0) return undefined
    this.#endRoundIfDue()
    if (++this.#callCount % callsPerTurn === 0 || this.#way === 'pooled') return undefined
    try {
      return read()
    } catch {
      return undefined
    }
  }

  #endRoundIfDue(): void {
    const elapsedMs = this.#nowMs() - this.#roundStartMs
    const isTooLong = this.#way === 'blocking' && this.#callCount > 0 && elapsedMs > maxBlockingMs
    if (this.#callCount < callsPerRound && !isTooLong) return
    this.#costs[this.#way] = elapsedMs / this.#callCount
    const isTrial = ++this.#roundCount % roundsPerTrial === 0
    this.#way = this.#costs.blocking < this.#costs.pooled !== isTrial ? 'blocking' : 'pooled'
    this.#beginRound()
  }

  #beginRound(): void {
    this.#roundStartMs = this.#nowMs()
    this.#callCount = 0
  }
}
