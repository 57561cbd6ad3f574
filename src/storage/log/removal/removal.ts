/**
 * Every way in which a record leaves a replica. A caller names its cause, and `admit` checks, counts and logs the removal.
 * `LogRemover` then changes an open log, `DirectoryRemover` a partition's directory, and `tiered/expiry.ts` the store.
 * The exceptions are below the table.
 *
 * A record is deleted unasked only if it was seen elsewhere, retention or compaction has ended it, or it provably was never
 * acknowledged. Otherwise it is set aside. `metadata/lagging-leaders.ts` tells a follower when its leader's log proves nothing.
 *
 * | cause            | asked by                        | may remove                                                            |
 * |------------------|---------------------------------|-----------------------------------------------------------------------|
 * | retention        | a leader, or a full disk        | a prefix below the high watermark                                     |
 * | delete-records   | a client, on the leader         | a prefix below the high watermark                                     |
 * | leader-log-start | a follower                      | a prefix below the high watermark; on a full disk, below the log end  |
 * | local-retention  | a tiered log                    | segments that are committed and uploaded; the log start stays         |
 * | store-expiry     | a tiered log's leader           | uploaded records below the log start of every replica that may lead   |
 * | tiering-off      | a log that was tiered           | the prefix that is only in the store                                  |
 * | compaction       | the cleaner                     | superseded records and old tombstones below the last stable offset    |
 * | divergence       | a follower, a restore           | a suffix; it is set aside if it may have been acknowledged            |
 * | start-over       | a follower                      | everything, only outside ISR and ELR                                  |
 * | restore          | a new leader                    | everything, to copy a longer history from the store                   |
 * | repair           | `ReplicaRepairs`                | a damaged suffix, only outside ISR and ELR; it is set aside           |
 * | deletion         | the metadata                    | a whole replica, on `DeletionEvidence`; otherwise it is set aside     |
 * | reset            | `reset()` of an embedded broker | a whole replica                                                       |
 * | superseded       | a start, a reopened directory   | the older of two copies; a start sets it aside if it has own records  |
 *
 * "Committed" means below this replica's own high watermark, which may lag behind the leader's. `admit` has no rule for
 * restore, reset and superseded: their callers decide alone.
 *
 * These remove records without `admit`:
 * - A start finishes removals that were admitted before a crash, and cuts a torn tail: see `integrity/torn-tail.ts`.
 * - A move removes its source once the log is in the copy.
 * - `rookery log repair` works on a stopped node, and saves its cuts.
 * - `tiered/deletion-marks.ts` deletes the uploads of a deleted topic, or of one whose tiering was switched off. They belong to no
 *   log any more, so the controller's decision is the only rule.
 */
import type { Offset, TopicPartition, Uuid } from '../../../foundation/base/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'
import type { StrayReason } from './stray-logs.ts'

/** Raises the log start to `offset`. */
export interface PrefixRemoval {
  readonly cause: 'retention' | 'delete-records' | 'leader-log-start' | 'tiering-off'
  readonly offset: Offset
  /** The leader may never have had the records on its disk. Those that local retention would keep are set aside. */
  readonly keepsCopy?: boolean
}

/** Removes the segments below `offset`, which is the base offset of one. */
export interface LocalRetention {
  readonly cause: 'local-retention'
  readonly offset: Offset
  readonly uploadedEndOffset: Offset
}

/** Deletes the slices that end at or below `offset`. */
export interface StoreExpiry {
  readonly cause: 'store-expiry'
  readonly offset: Offset
  /** The lowest log start of all replicas that may lead. */
  readonly lowWatermark: Offset
}

/** Replaces segments that end at `offset` with their compacted form. */
interface Compaction {
  readonly cause: 'compaction'
  readonly offset: Offset
}

/** Removes the batches from `offset` on, with their producer state and epochs. */
export interface Divergence {
  readonly cause: 'divergence'
  readonly offset: Offset
  /** Set if no record stays. The next append gets this offset. */
  readonly restartOffset?: Offset | undefined
  /** Records above this replica's high watermark may have been acknowledged, so they are set aside too. */
  readonly keepsCopy?: boolean
}

/** Empties a log whose records are the leader's. The next append gets `offset`. */
export interface StartOver extends Pick<PrefixRemoval, 'keepsCopy'> {
  readonly cause: 'start-over'
  readonly offset: Offset
  /** True if the replica is in the ISR or the ELR. */
  readonly isEligible: boolean
}

/** Empties the log. The next append gets `offset`. */
export interface Restore {
  readonly cause: 'restore'
  readonly offset: Offset
}

/** Cuts a damaged log at `offset`. */
interface Repair {
  readonly cause: 'repair'
  readonly offset: Offset
  /** True if the replica is in the ISR or the ELR. */
  readonly isEligible: boolean
}

/**
 * The reason to believe that a controller took a replica away. The replica's absence from the metadata is none.
 *
 *     seen         this run saw the change
 *     recorded     the metadata lists the topic as deleted
 *     descent      the metadata descends from metadata that assigned the replica to this broker
 *     no-records   the log never had a record, so nothing can be lost
 */
export type DeletionEvidence = 'seen' | 'recorded' | 'descent' | 'no-records'

/** A replica on disk that the metadata does not assign to this broker. */
export interface UnassignedReplica extends TopicPartition {
  /** Undefined if its files are too damaged to tell. */
  readonly topicId: Uuid | undefined
  /** The last position given to `LogManager.noteAssigned`, also by an earlier run. */
  readonly assignedAt: string | undefined
}

/** Compares unassigned replicas with the metadata. */
export interface DeletionJudge {
  evidenceFor(replica: UnassignedReplica): DeletionEvidence | undefined
  /** For a replica without evidence. */
  strayReasonOf(replica: UnassignedReplica): StrayReason
}

export type ReplicaRemoval =
  | { readonly cause: 'deletion'; readonly evidence: DeletionEvidence | undefined }
  | { readonly cause: 'reset' | 'superseded' }

export type Removal =
  PrefixRemoval | LocalRetention | StoreExpiry | Compaction | Divergence | StartOver | Restore | Repair | ReplicaRemoval

/** The removals that a higher layer may ask of an open log. */
export type LogRemoval = PrefixRemoval | Divergence | StartOver

/** The state of a replica that the rules look at. */
export interface RemovalTarget extends TopicPartition {
  readonly logStartOffset: Offset
  readonly localStartOffset: Offset
  readonly logEndOffset: Offset
  readonly highWatermark: Offset
  readonly lastStableOffset: Offset
  readonly isOnline: boolean
  /** See `LogListener.followsLogStart`. */
  readonly followsLogStart?: boolean
}

interface Observers {
  readonly logger: Logger
  readonly metrics: { countRemoval(cause: string): void }
}

/** Returns false, with a warning, if the cause may not remove these records. Call it in the turn that begins the removal. */
export function admit({ logger, metrics }: Observers, log: RemovalTarget, removal: Removal): boolean {
  const { topic, partition, logStartOffset, logEndOffset, highWatermark } = log
  const fields = { topic, partition, ...removal, logStartOffset, logEndOffset, highWatermark }
  const reason = refusalOf(log, removal)
  if (reason !== undefined) {
    logger.warn({ ...fields, reason }, 'removal of records refused')
    return false
  }
  metrics.countRemoval(removal.cause)
  logger[logEndOffset > logStartOffset ? 'info' : 'debug'](fields, 'removing records')
  return true
}

function refusalOf(log: RemovalTarget, removal: Removal): string | undefined {
  // Records below the log start are deleted already, whatever the high watermark says after a restart.
  const committedEnd = Math.max(log.highWatermark, log.logStartOffset)
  switch (removal.cause) {
    case 'retention':
    case 'delete-records':
      if (log.followsLogStart === true) return 'only the leader moves the log start'
      return removal.offset > committedEnd ? 'the records are not committed' : undefined
    case 'leader-log-start':
      // A follower with a full disk doesn't fetch, so it never learns that its last records are committed.
      return removal.offset > (log.isOnline ? committedEnd : log.logEndOffset)
        ? 'the records are not committed'
        : undefined
    case 'local-retention':
      return removal.offset > Math.max(log.logStartOffset, Math.min(removal.uploadedEndOffset, log.highWatermark))
        ? 'the records are not both committed and uploaded'
        : undefined
    case 'store-expiry':
      return removal.offset > Math.min(log.logStartOffset, removal.lowWatermark)
        ? 'a replica needs the records'
        : undefined
    case 'tiering-off':
      return removal.offset > log.localStartOffset ? 'the records are on this disk' : undefined
    case 'compaction':
      return removal.offset > Math.max(log.lastStableOffset, log.logStartOffset)
        ? 'the records are not stable'
        : undefined
    case 'divergence':
      return removal.restartOffset !== undefined && removal.offset > log.logStartOffset
        ? 'the records below the divergence must stay'
        : undefined
    case 'start-over':
      return removal.isEligible && log.logEndOffset > log.logStartOffset ? 'the replica may be elected' : undefined
    case 'repair':
      return removal.isEligible ? 'the replica may be elected' : undefined
    case 'deletion':
      return removal.evidence === undefined ? 'the metadata may have lost the replica' : undefined
    case 'restore':
    case 'reset':
    case 'superseded':
      return undefined
  }
}
