import type { Clock } from '../../../foundation/platform/index.ts'
import type { DiskUse, DiskUser } from './disk-types.ts'

/** From 0 to 1: the one scale on which all kinds of background work compete. */
export function urgencyOf({ backlog = 0, limit = 1 }: Partial<DiskUser> = {}): number {
  return Math.max(0, Math.min(1, backlog / limit))
}

const windowMs = 1000
/** Work must go this many times as fast as it arrives, or it would take too long to end. */
export const wantedGain = 1.5
const maxLostWindows = 4

/** Work that chases producers, such as a follower that catches up. Its size doesn't matter as long as it gains on them. */
export class Chase implements DiskUser {
  readonly use: DiskUse
  /** Windows without the wanted gain. Two windows with that gain make up for one. */
  backlog = 0
  readonly limit: number = maxLostWindows
  readonly #clock: Pick<Clock, 'monotonic'>
  #windowStartMs: number | undefined
  #done = 0
  #arrived = 0

  constructor(use: DiskUse, clock: Pick<Clock, 'monotonic'>) {
    this.use = use
    this.#clock = clock
  }

  /**
   * Counts work that was done, and new work that has arrived, in any one unit. About once a second it returns the ratio
   * of the two in that second.
   */
  note(done: number, arrived: number): number | undefined {
    const nowMs = this.#clock.monotonic()
    this.#done += done
    this.#arrived += arrived
    this.#windowStartMs ??= nowMs
    const windows = (nowMs - this.#windowStartMs) / windowMs
    if (windows < 1) return undefined
    const gain = this.#arrived <= 0 ? Number.POSITIVE_INFINITY : this.#done / this.#arrived
    this.backlog = Math.max(0, Math.min(this.limit, this.backlog + (gain < wantedGain ? 1 : -windows / 2)))
    this.#windowStartMs = nowMs
    this.#done = this.#arrived = 0
    return gain
  }
}
