import type { BrokerId, Offset } from '../../../foundation/base/index.ts'
import type { Clock } from '../../../foundation/platform/index.ts'
import { BatchView } from '../../../foundation/protocol/index.ts'
import type { DeletionWatch } from '../../../storage/log/index.ts'
import type { FollowerFetch } from '../leader/in-sync-replicas.ts'

/** A copy without a fetch for this long no longer keeps tombstones and markers from being removed. */
const maxCopyPauseMs = 10 * 60_000

/** A follower that began with an empty log under this leader, and has missed no deletion since. */
interface Copy {
  readonly offset: Offset
  readonly fetchedMs: number
}

/**
 * A leader's check that no follower misses a deletion: a tombstone or a transaction marker that compaction removed. A
 * follower that has the older records and skips the deletion would keep a deleted key, or give a transaction the
 * outcome of the next one. Such a follower has to copy the log again.
 *
 * A follower is safe if its log ends above every removed deletion, or if it copies the log from the start or from an
 * uploaded state. Compaction keeps the deletions that a copy has yet to reach, so that the copy ends however long it takes. It waits for no other
 * replica.
 */
export class MissedDeletions implements DeletionWatch {
  readonly #clock: Clock
  /** Deletions may be missing from the log below this offset. */
  #removedBelow: Offset
  readonly #copies = new Map<BrokerId, Copy>()

  /** Nothing records the deletions that were removed before this leadership, so `removedBelow` is usually the log end. */
  constructor(clock: Clock, removedBelow: Offset) {
    this.#clock = clock
    this.#removedBelow = removedBelow
  }

  onProgress({ replica, fetchOffset, logStartOffset, hasMoreUnderWay }: FollowerFetch, highWatermark: Offset): void {
    const isBehind = fetchOffset < highWatermark || fetchOffset < this.#removedBelow
    // Batches under way may have been read before a deletion was removed.
    const isEmpty = fetchOffset === logStartOffset && hasMoreUnderWay !== true
    // A crash may have taken the end of the copy, and with it a deletion that is gone here by now.
    const isWhole = isEmpty || fetchOffset >= (this.#copies.get(replica)?.offset ?? Infinity)
    if (isBehind && isWhole) this.#copies.set(replica, { offset: fetchOffset, fetchedMs: this.#clock.monotonic() })
    else this.#copies.delete(replica)
  }

  keptFrom(): Offset {
    const nowMs = this.#clock.monotonic()
    let lowest = Number.POSITIVE_INFINITY
    for (const { offset, fetchedMs } of this.#copies.values()) {
      if (nowMs - fetchedMs < maxCopyPauseMs) lowest = Math.min(lowest, offset)
    }
    return lowest
  }

  onRemoved(endOffset: Offset): void {
    this.#removedBelow = Math.max(this.#removedBelow, endOffset)
    for (const [replica, { offset }] of this.#copies) if (offset < endOffset) this.#copies.delete(replica)
  }

  /** True if the batches that were read for `replica` have a gap in which a deletion may have been. */
  wouldMiss(replica: BrokerId, fetchOffset: Offset, chunks: readonly Buffer[]): boolean {
    if (fetchOffset >= this.#removedBelow || this.#copies.has(replica)) return false
    let nextOffset = fetchOffset
    for (const chunk of chunks) {
      const view = new BatchView(chunk)
      for (let at = 0; at < chunk.length && nextOffset < this.#removedBelow; at += view.sizeBytes) {
        view.moveTo(chunk, at)
        if (view.baseOffset > nextOffset || view.recordCount <= view.lastOffsetDelta) return true
        nextOffset = view.lastOffset + 1
      }
    }
    return false
  }
}
