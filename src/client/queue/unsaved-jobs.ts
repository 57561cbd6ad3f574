import type { Delivery } from '../engine/share/index.ts'

const maxCount = 10_000

/**
 * Jobs that this worker has done, and whose locks ran out before it could tell the broker. If one comes here again, it does
 * not run again. Otherwise a handler that blocks for longer than a lock would succeed until its job counts as failed.
 */
export class UnsavedJobs {
  /** The delivery count of each job, the oldest first. */
  readonly #counts = new Map<string, number>()

  add(delivery: Delivery): void {
    this.#counts.set(nameOf(delivery), delivery.deliveryCount)
    if (this.#counts.size > maxCount) this.#counts.delete(this.#counts.keys().next().value!)
  }

  /** A delivery count that has not risen may mean that the group was reset, so that the job is to run again. */
  take(delivery: Delivery): boolean {
    if (this.#counts.size === 0) return false
    const count = this.#counts.get(nameOf(delivery)) ?? Number.POSITIVE_INFINITY
    this.#counts.delete(nameOf(delivery))
    return delivery.deliveryCount > count
  }
}

/** After an unclean election, another record may have the offset. */
function nameOf({ topicId, record: { partition, offset, timestamp } }: Delivery): string {
  return `${topicId} ${partition} ${offset} ${timestamp}`
}
