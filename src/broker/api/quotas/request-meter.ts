import type { Quota } from '../../../control-plane/security/index.ts'

/**
 * Counts a connection's time on event loops and workers against its `request_percentage`. Waits for disks and other nodes
 * leave those threads free, so they don't count.
 */
export class RequestMeter {
  /** The quota of the latest request. Undefined if it has none or is exempt. */
  quota: Quota | undefined
  #prepaidMs = 0

  /** Notes time that the caller charges to the quota itself, before the scheduler reports it. Returns `usedMs`. */
  prepay(usedMs: number): number {
    this.#prepaidMs += usedMs
    return usedMs
  }

  count(usedMs: number, nowMs: number): void {
    const dueMs = usedMs - this.#prepaidMs
    this.#prepaidMs = Math.max(0, -dueMs)
    if (dueMs > 0) this.quota?.count(dueMs, nowMs)
  }
}
