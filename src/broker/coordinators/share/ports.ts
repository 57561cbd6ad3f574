import type { Offset, Uuid } from '../../../foundation/base/index.ts'
import type { ErrorName } from '../../../foundation/protocol/index.ts'
import type { JobTotals } from './share-partition.ts'

/** One partition of a topic, as one share group reads it. */
export interface SharePartitionKey {
  readonly groupId: string
  readonly topicId: Uuid
  readonly partition: number
}

export type ShareStateResult<T = object> =
  ({ readonly ok: true } & T) | { readonly ok: false; readonly error: ErrorName; readonly message?: string | undefined }

export interface ShareStateSummary {
  readonly stateEpoch: number
  readonly leaderEpoch: number
  /** -1 until a leader has applied `share.auto.offset.reset`. */
  readonly startOffset: Offset | -1
  /** The accepted and archived records at or above `startOffset`. */
  readonly deliveryCompleteCount: number
  /** Only without a start offset: a deleted state of this share partition had finished records up to here, exclusive. */
  readonly deletedEndOffset?: Offset
  /** The start offset of that state. */
  readonly deletedStartOffset?: Offset
}

/**
 * The stored state of share partitions, for the group coordinator and the admin APIs. Each call finds the share
 * coordinator, on this node or another, and retries for a limited time. Results are in the order of the input. No call rejects.
 */
export interface ShareStateAdmin {
  /** Replaces the state, and fences writes of older epochs. A lower `stateEpoch` is fenced; an equal one changes nothing. */
  initialize(
    partitions: readonly (SharePartitionKey & { readonly stateEpoch: number; readonly startOffset: Offset | -1 })[],
  ): Promise<readonly ShareStateResult[]>
  delete(partitions: readonly SharePartitionKey[]): Promise<readonly ShareStateResult[]>
  summaries(
    partitions: readonly SharePartitionKey[],
    options?: { readonly mustBeCurrent: boolean },
  ): Promise<readonly ShareStateResult<ShareStateSummary>[]>
}

/** A group has finished the records of a partition below this offset. */
export interface PartitionStart {
  readonly groupId: string
  readonly topicId: Uuid
  readonly partition: number
  readonly startOffset: Offset
  /** The last time at which the group is known to have had a consumer, or to have been paused. 0 if it has never read. */
  readonly activeAtMs: number
}

/** The start offsets that one partition of `__share_group_state` stores. */
export interface ShardStarts {
  readonly shard: number
  readonly starts: readonly PartitionStart[]
}

/** The records of a share partition by state, as its leader sees them. */
export interface SharePartitionCounts extends SharePartitionKey, Readonly<JobTotals> {
  readonly topic: string
  readonly startOffset: Offset
  /** The high watermark minus the start offset, minus the finished records between them. */
  readonly lag: number
  readonly acquired: number
  /** The age of the oldest lock, renewals included; 0 without locks. */
  readonly longestLockMs: number
  /** The next three, and the `JobTotals`, count since this broker loaded the share partition. */
  readonly accepted: number
  readonly archived: number
  readonly deadLettered: number
}

/** The jobs of one group and topic that have ended on this broker since its start. */
export interface QueueTotals extends JobTotals {
  readonly groupId: string
  readonly topic: string
}

/** The share partitions that one broker leads, for metrics and the embedding API. */
export interface ShareObserver {
  counts(): readonly SharePartitionCounts[]
  /** Calls `listener` after any count has changed. Returns the function that stops it. */
  watch(listener: () => void): () => void
  /** Forgets all sessions, locks and cached state. `reset()` calls it. */
  forgetAll(): void
}
