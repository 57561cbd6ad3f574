/**
 * Limits what a wrong clock can do to a backup.
 *
 * A snapshot is dated by the machine that takes it, and always later than the snapshot before it. So one run whose clock is two
 * hours ahead also misdates the runs of the next two hours. The store's own times show that. A directory gets its times from
 * the same wrong clock, but the next run's file or the clock of the restore gives it away.
 */
import type { Clock } from '../../foundation/platform/index.ts'
import type { Inventory } from './format/index.ts'

/** S3 rounds an object's time down to a second, and no two clocks agree exactly. */
export const maxSkewMs = 60_000
/** An expiry believes a clock that is ahead of its other evidence by no more than this. */
export const maxClockLeadMs = 3_600_000

/** For each snapshot that is dated too late, by that date: the time by which it had been stored. */
export type Misdated = ReadonlyMap<number, number>

export function misdatedAmong(snapshots: Inventory['snapshots']): Misdated {
  const misdated = new Map<number, number>()
  let storedMs = Number.POSITIVE_INFINITY
  for (const { timeMs, modifiedMs } of snapshots.toReversed()) {
    if (modifiedMs > 0) storedMs = Math.min(storedMs, modifiedMs)
    if (timeMs > storedMs + maxSkewMs) misdated.set(timeMs, storedMs)
  }
  return misdated
}

/**
 * The time that an expiry goes by. A run cannot tell a month without backups from a clock that is a month ahead. So it counts on
 * from the last snapshot before it, by the monotonic clock. After a real pause, the next run deletes the rest.
 */
export class ExpiryClock {
  readonly #clock: Clock
  readonly #startedMs: number
  readonly #startedMonotonicMs: number
  #earlierMs: number | undefined

  constructor(clock: Clock) {
    this.#clock = clock
    this.#startedMs = clock.now()
    this.#startedMonotonicMs = clock.monotonic()
  }

  /** Takes the time of the newest snapshot that this process has not written. */
  noteEarlier(timeMs: number): void {
    this.#earlierMs ??= timeMs
  }

  now(keepMs: number): number {
    const elapsedMs = Math.floor(this.#clock.monotonic() - this.#startedMonotonicMs)
    // Once this process has run for `keepMs`, all that came before it is too old, whatever the clocks say.
    const fromMs = Math.min(this.#startedMs, elapsedMs < keepMs ? (this.#earlierMs ?? Infinity) : Infinity)
    const nowMs = this.#clock.now()
    return nowMs - (fromMs + elapsedMs) > maxClockLeadMs ? fromMs + elapsedMs : nowMs
  }
}
