import type { PartitionImage } from '../../../control-plane/metadata/index.ts'
import type { LeaderEpoch, Offset } from '../../../foundation/base/index.ts'
import type { TieredPartition, TieringStatus } from '../../../storage/tiered/index.ts'

/** A follower's view of its leader, for a start at an uploaded state. */
export interface StateLeader {
  readonly leaderEpoch: LeaderEpoch
  readonly logStartOffset: Offset
  /** The leader's `PartitionLog.endOffsetForEpoch`. Rejects if the leader does not say. */
  endOf(epoch: LeaderEpoch): Promise<{ readonly leaderEpoch: number; readonly endOffset: Offset }>
}

/** The tiering of one open replica, in one generation. `ReplicaTiering` implements it. */
export interface PartitionTiering {
  readonly generation: number
  readonly remote: TieredPartition
  /** The log is being replaced from the store, or a leader is checking whether it must be. Nothing is served meanwhile. */
  readonly isRestoring: boolean
  /** `follower.fetch.last.tiered.offset.enable`. */
  readonly startsAtLastState: boolean
  /** `end` was called. */
  readonly isEnding: boolean
  /** Tiering is off, and this replica lacks records that the others may have on disk. See `TieringEnd`. */
  readonly isLeaving: boolean
  status(): TieringStatus
  /** The role to take for `image`. A leader that must first look at the store is given none until it has. */
  roleOf(image: PartitionImage): PartitionImage
  /**
   * Starts a follower's log at the newest state that its leader confirms. Resolves with false if there is none above the
   * log end. Rejects if the store, the leader or the disk fails.
   */
  startAtState(leader: StateLeader): Promise<boolean>
  /** A search of `startAtState` that is under way leaves the log as it is. */
  cancelStart(): void
  /**
   * Tiering was switched off, and may be on again. Calls `onEnded` when the log may start at its local start, which may be at once. Until then the
   * replica keeps its log start, and uploads nothing. Later calls do nothing.
   */
  end(onEnded: () => void): void
  close(): void
}
