import type { Offset } from '../../../foundation/base/index.ts'
import type { EpochEntry } from '../epoch-cache.ts'
import type { ReadOptions, ReadResult, TimestampAndOffset } from '../reads/read-types.ts'
import type { Restore, StartOver, StoreExpiry } from '../removal/removal.ts'

/** The records are being downloaded. */
export interface PendingRead {
  /** Resolves when another read would return the records or throw. Never rejects. */
  readonly pending: Promise<void>
}

/** The uploaded records of one replica, as its log uses them. Failures are never faults of the log directory. */
export interface RemoteLog {
  /**
   * This replica has itself listed slices that fit its leader epochs and cover all offsets from the log start to here;
   * exclusive. -1 before the first listing.
   */
  readonly uploadedEndOffset: Offset
  /**
   * Local segments below it may be deleted. Their slices have this log's records, and were found in the cluster's store after
   * the log began to wait for them. `isUrgent`: an earlier listing will do.
   */
  removableEndOffset(isUrgent: boolean): Offset
  /** The largest timestamp in the slices from the log start to `offset`. A late write counts with its own time. */
  maxTimestampBelow(offset: Offset): number
  /** Called after a change of role, policy or leader epochs, and every few seconds while the log waits for an upload. */
  wake(): void
  /** Does not wait for the store. Throws `RemoteStorageError` if the download has failed, or if no slice has the offset. */
  read(options: ReadOptions): ReadResult | PendingRead
  /** Looks at the records from the log start to `endOffset`. Rejects with `RemoteStorageError`. */
  offsetForTimestamp(timestamp: number, endOffset: Offset): Promise<TimestampAndOffset | undefined>
  /** Looks at the records from the log start to `endOffset`. Rejects with `RemoteStorageError`. */
  offsetOfMaxTimestamp(endOffset: Offset): Promise<TimestampAndOffset | undefined>
}

/** Everything that a log needs to begin at `offset` without the records before it. */
export interface LogStartState {
  readonly offset: Offset
  readonly logStartOffset: Offset
  /** The epochs that begin below `offset`, oldest first. */
  readonly epochs: readonly EpochEntry[]
  /** The producers and open transactions at `offset`, in the format of a `.snapshot` file. */
  readonly producerSnapshot: Buffer
}

/** The part of a log that tiered storage uses. */
export interface TierableLog {
  /** The generation that holds the records below the local start; undefined if none does, or if it is unknown. */
  readonly generation: number | undefined
  /** Local retention waits for the upload of the records below this offset. */
  readonly awaitedUploadOffset: Offset
  /** `remote.copy.lag.*` delays the upload of the records from this offset on; infinite without a delay. */
  readonly delayedUploadOffset: Offset
  /** The disk is nearly full, and uploads of this log would free space. */
  readonly waitsForSpace: boolean
  /** Reads below the local start, as `RemoteLog.read` does. */
  readRemote(options: ReadOptions): ReadResult | PendingRead
  /** Rolls the log, and removes all uploaded segments at once. Throws `StorageError`. */
  removeUploaded(): Promise<void>
  /** The local bytes from `offset` to the log end, exact to an index interval. Throws `StorageError`. */
  bytesFrom(offset: Offset): Promise<number>
  /**
   * The end of the segments that `retention.*` would delete if they were the whole log; the log start if there are none,
   * or if the uploaded records before them are not known to have expired. Throws `StorageError`.
   */
  expiredOffset(nowMs: number): Promise<Offset>
  /** True if no record between the offsets can be newer than its batch's header says. `endOffset` is exclusive. */
  areHeadersRight(startOffset: Offset, endOffset: Offset): boolean
  /** True if these uploaded records may be deleted now. See `removal/removal.ts`. */
  admitExpiry(removal: StoreExpiry): boolean
  /** The leader epochs from the log start on, oldest first. */
  leaderEpochs(): readonly EpochEntry[]
  /** The state at the last segment start that is above `after` and at most `atMost`; undefined without one. */
  stateAtSegmentStart(after: Offset, atMost: Offset): Promise<LogStartState | undefined>
  /** Empties the log. It then has the state's log start, epochs and producers, and the next append gets `state.offset`. Returns false if it is not attached, or `removal` is refused. */
  startAtState(state: LogStartState, removal: StartOver | Restore): Promise<boolean>
  /**
   * Reads below the local start go to `remote`. The log stores `generation` before it deletes a segment above its log start.
   * With a later generation than the stored one, the log first starts at its local start. With an earlier one nothing
   * changes, and the result is false. Throws `StorageError`.
   */
  attachRemote(remote: RemoteLog, generation: number): Promise<boolean>
  /** For a topic whose tiering ended in `generation`: the log starts at its local start, unless it has a later generation. */
  detachRemote(generation: number): Promise<void>
}
