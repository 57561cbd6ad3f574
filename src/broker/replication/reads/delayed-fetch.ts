import type { LeaderEpoch } from '../../../foundation/base/index.ts'
import type { Timer, Timers } from '../../../foundation/platform/index.ts'
import type { Partition } from '../partition.ts'
import type { PartitionWatcher } from './partition-changes.ts'
import type { ReadLimit } from './readable-bytes.ts'

/** A partition that a waiting fetch watches, with its count of readable bytes and its role when the fetch last read. */
export interface WatchedPartition {
  readonly partition: Partition
  readonly limit: ReadLimit
  readonly readableBytesAtRead: number
  readonly stableJumpsAtRead: number
  readonly leaderEpochAtRead: LeaderEpoch
  /** Most that this partition may give, so that a busy one doesn't count for more. */
  readonly maxBytes: number
}

/**
 * The wait of one long poll. It ends when the last read and the newly readable bytes together reach min_bytes, when the
 * time is up, or when a change to a partition needs a response. Each partition keeps one running count, and the counts
 * are compared once, after the I/O of a turn. So the appends and commits of that turn share one response.
 */
export class DelayedFetch implements PartitionWatcher {
  readonly #timers: Timers
  readonly #watched: readonly WatchedPartition[]
  readonly #missingBytes: number
  readonly #onEnd: () => void
  readonly #timer: Timer
  #isCheckDue: boolean = false
  #hasEnded: boolean = false

  /** Calls `onEnd` once. `missingBytes` is what the last read lacked for min_bytes, 1 or more. */
  constructor(
    timers: Timers,
    watched: readonly WatchedPartition[],
    missingBytes: number,
    maxWaitMs: number,
    onEnd: () => void,
  ) {
    this.#timers = timers
    this.#watched = watched
    this.#missingBytes = missingBytes
    this.#onEnd = onEnd
    this.#timer = timers.set(maxWaitMs, () => this.end())
    for (const { partition, limit } of watched) partition.watch(limit, this)
    // Bytes that became readable during the last read count too.
    this.#check()
  }

  /** Ends the wait now, unless it has ended. */
  end(): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    this.#timer.cancel()
    for (const { partition, limit } of this.#watched) partition.unwatch(limit, this)
    this.#onEnd()
  }

  onChanged(): void {
    if (this.#isCheckDue) return
    this.#isCheckDue = true
    this.#timers.defer(this.#check)
  }

  readonly #check = (): void => {
    this.#isCheckDue = false
    if (!this.#hasEnded && this.#isOver()) this.end()
  }

  #isOver(): boolean {
    let availableBytes = 0
    for (const watched of this.#watched) {
      const { partition, limit } = watched
      const { readable } = partition.changes
      if (limit === 'stable' && readable.stableJumps !== watched.stableJumpsAtRead) return true
      if (partition.leaderEpoch !== watched.leaderEpochAtRead || partition.isOffline || partition.isRemoved) return true
      availableBytes += Math.min(readable[limit] - watched.readableBytesAtRead, watched.maxBytes)
      if (availableBytes >= this.#missingBytes) return true
    }
    return false
  }
}
