import type { Timers } from '../../foundation/platform/index.ts'

/** A scrape waits this long for a peer, a disk or the control thread. Prometheus gives up after 10 s by default. */
const maxWaitMs = 1500

/** Runs work that a scrape can do without. Stuck work is not started again, so it cannot pile up. */
export class TimeLimit {
  readonly #timers: Timers
  readonly #running = new Set<string>()

  constructor(timers: Timers) {
    this.#timers = timers
  }

  /** Undefined if the work fails, is late, or still runs for an earlier scrape. */
  run<T>(key: string, work: () => Promise<T>): Promise<T | undefined> {
    if (this.#running.has(key)) return Promise.resolve(undefined)
    this.#running.add(key)
    return new Promise((resolve) => {
      const timer = this.#timers.set(maxWaitMs, () => resolve(undefined))
      const finish = (result: T | undefined) => {
        this.#running.delete(key)
        timer.cancel()
        resolve(result)
      }
      work().then(finish, () => finish(undefined))
    })
  }
}
