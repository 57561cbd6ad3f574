/** The loop time that unanswered appends may have used. A commit and a push of them take about as long again. */
const windowMs = 32
/** Under a CPU limit one append may take a whole window, and would then share its commit with no other. */
const maxCountedMs = 4

/** One connection's appends that have begun and have no response. Only `AppendWindow` changes it. */
export interface WindowShare {
  usedMs: number
}

/**
 * Bounds the appends that have no response yet, because another client's record is committed and pushed behind them.
 * A connection waits only for its own responses, so an append that waits for a failed follower stops nobody else.
 * Cheap appends keep their whole pipeline even then.
 */
export class AppendWindow {
  #usedMs = 0

  /** True if the window is full, and the connection has used as much of it as one costly append. */
  holds(share: WindowShare): boolean {
    return this.#usedMs >= windowMs && share.usedMs >= maxCountedMs
  }

  add(share: WindowShare, tookMs: number): void {
    this.#use(share, Math.min(tookMs, maxCountedMs))
  }

  remove(share: WindowShare, tookMs: number): void {
    this.#use(share, -Math.min(tookMs, maxCountedMs))
  }

  #use(share: WindowShare, changeMs: number): void {
    share.usedMs += changeMs
    this.#usedMs += changeMs
  }
}
