import type { LeaderEpoch, Offset, Uuid } from '../../foundation/base/index.ts'

/** A broker's description of one of its replicas, for the controller. `controller/elections/report-codec.ts` has its wire form. */
export type ReportedLog =
  | ReadableLog
  | DamagedLog
  /** No part of the log can be read. Its length is unknown, whatever its checkpoint `highWatermark` says. */
  | { readonly state: 'unreadable'; readonly highWatermark: Offset }
  /** The log cannot be opened or written now, for example because its disk has failed. It has lost nothing. */
  | { readonly state: 'offline'; readonly cause?: 'full-disk' | 'stalled-disk' }
  /** The log has a leader epoch that the metadata has not reached, so the metadata was restored from a copy. */
  | { readonly state: 'newer-than-metadata'; readonly newestEpoch: LeaderEpoch }

export interface ReadableLog {
  /**
   * 'ahead': it has committed records that its leader lacks. 'incomplete': it lacks the leader's oldest records, and has
   * to be copied again.
   */
  readonly state: 'sound' | 'ahead' | 'incomplete'
  /** Exclusive. */
  readonly endOffset: Offset
  /** The replica knows that the records below it were committed. More may have been. */
  readonly highWatermark: Offset
  /** The last few epochs that have batches, oldest first. Empty if the log has no batch. */
  readonly epochs: readonly { readonly epoch: LeaderEpoch; readonly startOffset: Offset }[]
  /** The number of offsets below `endOffset` whose segments were removed. */
  readonly missingOffsets?: number | undefined
}

/** A log that can be read up to some damage. The records behind the damage may well be intact. */
export interface DamagedLog {
  readonly state: 'damaged'
  /** End of the last batch before the damage; exclusive. */
  readonly soundEndOffset: Offset
  /** Leader epoch of that batch; -1 if it is unknown. */
  readonly soundEpoch: LeaderEpoch
  /** From its checkpoint, which may be late or lost. The records below it were committed. */
  readonly highWatermark: Offset
  /** End of the last batch behind the damage. Undefined if the log's length is unknown. */
  readonly endOffset: Offset | undefined
  /** Leader epoch of that batch; -1 if it is unknown. */
  readonly lastEpoch: LeaderEpoch
}

export type ReplicaReport = ReportedLog & {
  readonly topicId: Uuid
  readonly partition: number
  /** The partition's current epoch in the broker's metadata. */
  readonly leaderEpoch: LeaderEpoch
}
