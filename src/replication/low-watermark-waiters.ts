import type { DeleteRecordsOutcome } from './service.ts'

/** The DeleteRecords requests of one partition that wait for the log starts of its followers. */
export class LowWatermarkWaiters {
  readonly #looks = new Set<() => void>()

  /** Resolves with the first outcome that `outcomeNow` gives. It never resolves once it is `overdue`. */
  wait(
    outcomeNow: () => DeleteRecordsOutcome | undefined,
    overdue: AbortSignal | undefined,
  ): Promise<DeleteRecordsOutcome> {
    return new Promise((resolve) => {
      const look = (): void => {
        const outcome = outcomeNow()
        if (outcome === undefined) return
        this.#looks.delete(look)
        resolve(outcome)
      }
      if (overdue?.aborted !== true) this.#looks.add(look)
      overdue?.addEventListener('abort', () => this.#looks.delete(look), { once: true })
      look()
    })
  }

  lookAgain(): void {
    if (this.#looks.size === 0) return
    for (const look of [...this.#looks]) look()
  }
}
