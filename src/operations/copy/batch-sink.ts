import type { Offset, TopicPartition } from '../../foundation/base/index.ts'

/** The records that a sink has of one partition. */
export interface SinkPosition {
  readonly startOffset: Offset
  /** Exclusive. 0 if the sink never had a record. */
  readonly endOffset: Offset
  /** The batch that ends at `endOffset`; undefined if there is none. */
  readonly lastBatch: Buffer | undefined
}

/** The source's next batches of one partition. */
export interface Chunk extends TopicPartition {
  /** The sink's end that this chunk continues. */
  readonly fromOffset: Offset
  /** Exclusive. */
  readonly endOffset: Offset
  /** Whole batches, whose CRCs nobody has checked. Empty if the source has no record between the two offsets. */
  readonly batches: Buffer
  /** The source has deleted records between `fromOffset` and the batches, perhaps with the markers of transactions. */
  readonly followsDeletion: boolean
  /** Compaction was ahead of the copy, so a sink that ends within or with this chunk may lack keys. See `holes.ts`. */
  readonly mayLackKeys?: boolean
}

/** `reason` is for people. After a retriable failure the sink's end is unknown, so the caller asks for it again. */
export type ChunkResult =
  { readonly ok: true } | { readonly ok: false; readonly isRetriable: boolean; readonly reason: string }

/** The destination of a `Follower`: a cluster, or a backup. It remembers the position, so the follower keeps no state. */
export interface BatchSink {
  /** True if it uses a chunk's memory after `append` has confirmed it. Otherwise the follower frees that memory. */
  readonly keepsBatches: boolean
  /** By `partitionLabel`. A partition that cannot be asked now has an error. */
  locate(topicPartitions: readonly TopicPartition[]): Promise<ReadonlyMap<string, SinkPosition | Error>>
  /** One result for each chunk. A partition has at most one chunk in flight. */
  append(chunks: readonly Chunk[]): Promise<readonly ChunkResult[]>
  /** The source has deleted the records below these offsets, none of which is beyond the sink's end. */
  deleteBefore(cuts: readonly (TopicPartition & { readonly beforeOffset: Offset })[]): Promise<void>
}
