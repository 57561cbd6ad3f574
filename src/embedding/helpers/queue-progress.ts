import { timeoutOf } from './arguments.ts'
import { ObservationError } from './errors.ts'
import type { Observation } from './observation.ts'
import type { QueueCounts, WaitOptions } from './types.ts'

/** Above the longest wait of a worker's default backoff, which is 1.6 s. */
const maxIdleMs = 2000
const maxTotalMs = 30_000

/**
 * A wait for a share group. A worker's default backoff takes 3 s of the default timeout, so that timeout is extended while
 * jobs begin or end. A timeout that the caller has set is exact.
 */
export class QueueProgress {
  readonly #observation: Observation
  /** The last counts of each topic, as text. */
  readonly #counts = new Map<string, string>()
  #changedAtMs = Number.NEGATIVE_INFINITY

  constructor(observation: Observation) {
    this.#observation = observation
  }

  note(topic: string, queue: Pick<QueueCounts, 'acquired' | 'accepted' | 'archived'> | undefined): void {
    if (queue === undefined) return
    const counts = `${queue.acquired} ${queue.accepted} ${queue.archived}`
    if (counts !== (this.#counts.get(topic) ?? counts)) this.#changedAtMs = this.#observation.platform.clock.monotonic()
    this.#counts.set(topic, counts)
  }

  /** As `Observation.until`. `check` calls `note`, and `describe` gets the timeout with its extensions. */
  async until<T>(
    options: WaitOptions,
    check: (wake: () => void) => Promise<T | undefined>,
    describe: (timeoutMs: number) => Promise<string>,
  ): Promise<T> {
    let totalMs = 0
    for (let nextMs = timeoutOf(options); ;) {
      totalMs += nextMs
      try {
        return await this.#observation.until(nextMs, check, () => describe(totalMs))
      } catch (error) {
        const idleMs = this.#observation.platform.clock.monotonic() - this.#changedAtMs
        nextMs = Math.min(Math.ceil(maxIdleMs - idleMs), maxTotalMs - totalMs)
        const isTimeout = error instanceof ObservationError && error.code === 'WAIT_TIMED_OUT'
        if (!isTimeout || options.timeoutMs !== undefined || nextMs <= 0) throw error
      }
    }
  }
}
