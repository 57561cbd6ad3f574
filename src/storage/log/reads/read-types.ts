import type { LeaderEpoch, Offset, ProducerId } from '../../../foundation/base/index.ts'
import type { DiskUser } from '../disk/disk-types.ts'

export interface ReadOptions {
  /** First offset wanted; the batch that holds it comes whole, from its base offset. */
  readonly fetchOffset: Offset
  /** Batches at or above this offset are not returned (high watermark or last stable offset); exclusive. */
  readonly endOffset: Offset
  readonly maxBytes: number
  /** Return the first batch whole even when it is larger than `maxBytes`. */
  readonly minOneBatch: boolean
  /** Fill in `ReadResult.abortedTransactions`. `endOffset` must not be above the last stable offset. */
  readonly withAborted?: boolean
  /** An offset below the local start is out of range. Otherwise the read waits for its download. */
  readonly isLocalOnly?: boolean
  /**
   * Another replica can patch damage. Then two faults that no CRC shows count as damage too: a leader epoch that contradicts the
   * log's, and a segment that has lost its last batches. In a cluster the second is checked unless this is false.
   */
  readonly hasCopies?: boolean
  /** Set if no acknowledgement waits for this read. If it needs the disk, it then waits for its turn. */
  readonly background?: DiskUser | undefined
}

export interface AbortedTransaction {
  readonly producerId: ProducerId
  readonly firstOffset: Offset
  /** Offset of the marker. */
  readonly lastOffset: Offset
  /** Every transaction that began below this offset had ended once the marker was appended. */
  readonly lastStableOffset: Offset
}

/** Whole stored batches. The chunks are views of memory that is used again: call `release` once they are written or copied. */
export interface ReadResult {
  readonly chunks: readonly Buffer[]
  readonly sizeBytes: number
  /** The aborted transactions that overlap the chunks, in the order in which a reader meets them. Left out if there are none. */
  readonly abortedTransactions?: readonly AbortedTransaction[]
  release(): void
}

export type OffsetOutOfRange = {
  readonly outOfRange: true
  readonly logStartOffset: Offset
  readonly logEndOffset: Offset
}

export interface TimestampAndOffset {
  readonly timestamp: number
  readonly offset: Offset
  readonly leaderEpoch: LeaderEpoch
}
