import type { LeaderEpoch, Offset } from '../../foundation/base/index.ts'

export interface EpochEntry {
  readonly epoch: LeaderEpoch
  /** Offset of the epoch's first record; inclusive. */
  readonly startOffset: Offset
}

const unknown = { leaderEpoch: -1 as LeaderEpoch, endOffset: -1 } as const

/**
 * The start offset of each leader epoch of a log. Epochs and offsets both ascend, so the end of a follower's last epoch
 * is the offset at which the two logs diverge (KIP-101, KIP-279).
 */
export class EpochCache {
  #entries: EpochEntry[] = []
  /** Copies of the last entry, which every append needs. */
  #latestEpoch = -1 as LeaderEpoch
  #latestStartOffset: Offset = -1

  get entries(): readonly EpochEntry[] {
    return this.#entries
  }

  /** -1: there is none. */
  get latestEpoch(): LeaderEpoch {
    return this.#latestEpoch
  }

  /** -1: there is no epoch. */
  get latestStartOffset(): Offset {
    return this.#latestStartOffset
  }

  #noteChanged(): void {
    const last = this.#entries.at(-1)
    this.#latestEpoch = last?.epoch ?? (-1 as LeaderEpoch)
    this.#latestStartOffset = last?.startOffset ?? -1
  }

  /** Loads a checkpoint's entries, except those that are out of order. */
  load(entries: readonly EpochEntry[]): void {
    this.clear()
    for (const entry of entries) this.assign(entry.epoch, entry.startOffset)
  }

  /** `epoch` begins at `startOffset`. Entries that contradict it go. True when something changed. */
  assign(epoch: LeaderEpoch, startOffset: Offset): boolean {
    const last = this.#entries.at(-1)
    if (last?.epoch === epoch && last.startOffset <= startOffset) return false
    const kept = this.#entries.findLastIndex((entry) => entry.epoch < epoch && entry.startOffset < startOffset)
    this.#entries.splice(kept + 1, Number.POSITIVE_INFINITY, { epoch, startOffset })
    this.#noteChanged()
    return true
  }

  /**
   * The largest epoch that is at most `epoch`, with the offset at which it ends (exclusive). An epoch older than all that
   * are known ends where the first of them begins; one newer than all is unknown.
   */
  endOffsetFor(epoch: LeaderEpoch, logEndOffset: Offset): { leaderEpoch: LeaderEpoch; endOffset: Offset } {
    if (epoch < 0 || epoch > this.latestEpoch) return unknown
    if (epoch === this.latestEpoch) return { leaderEpoch: epoch, endOffset: logEndOffset }
    const next = this.#entries.findIndex((entry) => entry.epoch > epoch)
    const floor = this.#entries[next - 1]
    return { leaderEpoch: floor?.epoch ?? epoch, endOffset: this.#entries[next]!.startOffset }
  }

  /** The epoch of the record at `offset`; -1 when it isn't known. */
  epochAt(offset: Offset): LeaderEpoch {
    return this.#entries.findLast((entry) => entry.startOffset <= offset)?.epoch ?? (-1 as LeaderEpoch)
  }

  /** Forgets epochs that begin at `endOffset` or later. True when something changed. */
  truncateFromEnd(endOffset: Offset): boolean {
    const before = this.#entries.length
    this.#entries = this.#entries.filter((entry) => entry.startOffset < endOffset)
    this.#noteChanged()
    return this.#entries.length !== before
  }

  /** Forgets epochs that end at or before `startOffset`; the one that holds it begins there now. */
  truncateFromStart(startOffset: Offset): boolean {
    const floor = this.#entries.findLastIndex((entry) => entry.startOffset <= startOffset)
    if (floor < 0) return false
    const kept = this.#entries[floor]!
    if (floor === 0 && kept.startOffset === startOffset) return false
    this.#entries.splice(0, floor + 1, { epoch: kept.epoch, startOffset })
    this.#noteChanged()
    return true
  }

  clear(): void {
    this.#entries = []
    this.#noteChanged()
  }
}
