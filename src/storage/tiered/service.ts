import type { DeletedGeneration, LeaderEpoch, Offset } from '../../foundation/base/index.ts'
import type { LogStartState, PartitionLog, RemoteLog } from '../log/index.ts'

/** The broker's settings for one thread. They are read at each use, except for the sizes. */
export interface TieredSettings {
  /** The longest pause between two looks at a partition, and the interval of retention. */
  readonly taskIntervalMs: number
  /** A committed record waits this long for its slice to fill. */
  readonly copyIntervalMs: number
  /** Infinity is no limit. */
  readonly copyMaxBytesPerSecond: number
  readonly fetchMaxBytesPerSecond: number
  readonly listOffsetsTimeoutMs: number
  /** The id of the store's marker, from the metadata; undefined if the store has none yet. */
  readonly storeId?: string | undefined
  /** For tests. The defaults are 16, 1 and 32 MiB. */
  readonly sliceBytes?: number
  readonly blockBytes?: number
  readonly cacheBytes?: number
}

/** Called for each upload, download and deletion of a topic's objects. */
export interface TieredMetrics {
  onCopy(topic: string, sizeBytes: number): void
  onCopyError(topic: string): void
  onFetch(topic: string, sizeBytes: number): void
  onFetchError(topic: string): void
  onDelete(topic: string): void
  onDeleteError(topic: string): void
}

/** The part of a `PartitionLog` that is used here. */
export interface TieredLog
  extends Pick<
      PartitionLog,
      | 'ageStartOf'
      | 'topic'
      | 'topicId'
      | 'partition'
      | 'isReadable'
      | 'read'
      | 'epochForOffset'
      | 'retentionHolds'
      | 'isRetentionPaused'
    >,
    Pick<PartitionLog, 'logStartOffset' | 'localStartOffset' | 'lastStableOffset' | 'highWatermark' | 'logEndOffset'> {
  readonly tiering: Pick<
    PartitionLog['tiering'],
    | 'awaitedUploadOffset'
    | 'delayedUploadOffset'
    | 'leaderEpochs'
    | 'stateAtSegmentStart'
    | 'bytesFrom'
    | 'areHeadersRight'
    | 'expiredOffset'
    | 'admitExpiry'
  >
}

/** A topic's settings, with the broker's defaults filled in. */
export interface TieringPolicy {
  /** `remote.log.copy.disable`: nothing is uploaded, but slices are still read and expired. */
  readonly isCopyDisabled: boolean
  /** For the uploaded and the local records together. -1 is no limit. */
  readonly retentionMs: number
  readonly retentionBytes: number
}

/** A replica on this thread. `replication/` implements it. */
export interface TieredReplica {
  /** The partition has other replicas, from which damage can be patched. */
  readonly hasCopies?: boolean
  readonly log: TieredLog
  /** Raised by the controller each time that tiering is switched on. */
  readonly generation: number
  /** Only a leader uploads, applies retention and deletes slices. */
  readonly isLeader: boolean
  readonly leaderEpoch: LeaderEpoch
  /** The lowest log start of all replicas that may lead; -1 while one of them is unknown. */
  readonly lowWatermark: Offset
  policy(): TieringPolicy
  /** Moves the log start up, as DeleteRecords does. */
  expireBefore(offset: Offset): Promise<void>
}

export interface TieringStatus {
  /** The bytes of the slices that reach above the log start. */
  readonly remoteSizeBytes: number
  /** Committed bytes on a leader that are not uploaded yet; 0 on a follower. */
  readonly copyLagBytes: number
  /** The time since which a due upload has not succeeded; undefined if none is overdue. */
  readonly overdueSinceMs: number | undefined
  /** The time since which a leader's expired slices wait for their deletion. */
  readonly deleteOverdueSinceMs: number | undefined
  /** On a leader, the first offsets that are neither on the disk nor in the store. The end is exclusive. */
  readonly hole: { readonly startOffset: Offset; readonly endOffset: Offset } | undefined
  /** The log begins in the store, and no listing has shown its objects yet. */
  readonly missesUploads: boolean
  /** The last error of the store, until a call succeeds. It holds no secret. */
  readonly error: string | undefined
}

/** The slices of one replica. Methods that return a promise reject with `RemoteStorageError` when the store fails. */
export interface TieredPartition extends RemoteLog {
  status(): TieringStatus
  /** Lists the slices again. A leader also uploads all records below the last stable offset. */
  catchUp(): Promise<void>
  /** The states of all histories, the highest offset first. The caller confirms a state's epoch with the leader. */
  states(): AsyncIterable<LogStartState>
  /** For a leader that may lack uploaded records. Undefined unless the newest epoch in the store ends beyond the log. */
  recordsBeyondLog(): Promise<UploadedHistory | undefined>
  /**
   * After `recordsBeyondLog` has found none: the end of the log's last slice, and the producers whose transaction is open there
   * and was aborted later. See `UploadedHistory.abortedAtEnd`. Undefined without such a slice.
   */
  outcomesAtUploadedEnd(): Promise<{ readonly endOffset: Offset; readonly aborted: ReadonlySet<number> } | undefined>
  /** Nothing uses the log afterwards. */
  close(): void
}

export interface UploadedHistory {
  /** The newest state of that history, or an empty state at its first slice. */
  readonly state: LogStartState
  /** Whole batches from `state.offset` to the end of that history, for `appendAsFollower`. */
  batches(): AsyncIterable<Buffer>
  /**
   * The producers whose transaction is open at the end of that history, and was aborted later. Only records below the last
   * stable offset are uploaded, so any other transaction that is open there was committed.
   */
  abortedAtEnd(): Promise<ReadonlySet<number>>
}

export interface Deletions {
  /** They are marked first. */
  readonly pending: readonly DeletedGeneration[]
  /** True if the metadata has it as tiered. Its mark may be from a history that a restore has abandoned. */
  isLive(generation: DeletedGeneration): boolean
}

/** Tiered storage on one thread. It calls the store only for open partitions with work, and for the methods below. */
export interface TieredStorage {
  open(replica: TieredReplica): TieredPartition
  /** Deletes the objects of all marked generations, and ten minutes later the marks. The active controller's node calls it. */
  emptyDeleted(deletions: Deletions): Promise<void>
  /** Writes the marker that `TieredSettings.storeId` will name, or one that only other brokers look for. */
  markStore(id: string): Promise<void>
  hasMarker(id: string): Promise<boolean>
  /** Rejects if the store lacks its marker, or fails. */
  checkStore(): Promise<void>
  /** A sentence that names the store and the marker, while the last check has found none. */
  readonly wrongStore: string | undefined
  /** The last deletion has shown a versioned bucket. */
  readonly keepsDeleted: boolean
  /** Writes, reads and deletes a small object. Rejects with a message that names the store and the failed call. */
  checkAccess(): Promise<void>
  /** The ids of all topics with objects in the store. */
  storedTopicIds(): Promise<readonly string[]>
  close(): Promise<void>
}
