import type { DeleteRecordsOutcome } from './service.ts'

/** The DeleteRecords requests of one partition that wait for the log starts of its followers. */
export class LowWatermarkWaiters {
  /** Created for the first request, which most partitions never get. */
  #looks: Set<() => void> | undefined

  /** Resolves with the first outcome that `outcomeNow` gives. It never resolves once it is `overdue`. */
  wait(
    outcomeNow: () => DeleteRecordsOutcome | undefined,
    overdue: AbortSignal | undefined,
  ): Promise<DeleteRecordsOutcome> {
    this.#looks ??= new Set()
    const looks = this.#looks
    return new Promise((resolve) => {
      const look = (): void => {
        const outcome = outcomeNow()
        if (outcome === undefined) return
        looks.delete(look)
        resolve(outcome)
      }
      if (overdue?.aborted !== true) looks.add(look)
      overdue?.addEventListener('abort', () => looks.delete(look), { once: true })
      look()
    })
  }

  lookAgain(): void {
    if (this.#looks === undefined || this.#looks.size === 0) return
    for (const look of [...this.#looks]) look()
  }
}
