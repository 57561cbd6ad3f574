import type { LeaderEpoch, Offset, ProducerEpoch, ProducerId, Uuid } from '../../foundation/base/index.ts'
import type { ChargedAccount, HeapClient } from '../../foundation/platform/index.ts'
import type { RetentionKeeper } from './cleaning/retention-keeper.ts'
import type { LogDisk } from './disk/disk-types.ts'
import type { OffsetOutOfRange, ReadOptions, ReadResult, TimestampAndOffset } from './reads/read-types.ts'
import type { LogRemoval } from './removal/removal.ts'
import type { TierableLog } from './tiering/remote-log.ts'

export type {
  AbortedTransaction,
  OffsetOutOfRange,
  ReadOptions,
  ReadResult,
  TimestampAndOffset,
} from './reads/read-types.ts'

/** Source of an append: a client through the leader, a coordinator on this broker, or the leader's log on a follower. */
export type AppendOrigin = 'client' | 'coordinator' | 'replication'

export interface AppendOptions {
  readonly leaderEpoch: LeaderEpoch
  /** Is asked in the turn of the write, because a batch may wait for a worker or a file beyond its leader epoch. */
  readonly replica?: { leads(leaderEpoch: LeaderEpoch): boolean }
  /** 'client': every producer rule is checked. 'coordinator': control batches and internal topics are allowed. */
  readonly origin: AppendOrigin
  /** The version of the Produce request, for rules that depend on it (zstd before 7 is refused). */
  readonly produceVersion?: number | undefined
  /** For a marker: from version 2 on its epoch must be above that of the open transaction. */
  readonly transactionVersion?: number | undefined
  /** Needed for a client's batch that opens a transaction. */
  readonly confirmation?: Confirmation | undefined
  /** The batch is appended only if the log ends here in the turn of the write. */
  readonly expectedEndOffset?: Offset | undefined
  /** The records are any number of batches from another cluster, which keep their offsets. See `MirrorRule`. */
  readonly mirrorSource?: string | undefined
  /** The sender. Without one, a new producer is never refused for lack of memory. */
  readonly client?: HeapClient | undefined
  /** Is charged for the checks that run on a worker or in a later turn. */
  readonly account?: ChargedAccount | undefined
}

/** The coordinator's confirmation that the partition belongs to a producer's transaction. */
export interface Confirmation {
  /** False if a marker may have ended the transaction since. Called in the turn of the append. */
  isCurrent(): boolean
  /** The sequence to expect if the log doesn't know the producer. */
  readonly firstSequence: number
}

/** A batch was appended, or was there already. */
export interface Appended {
  readonly ok: true
  /** Offset of the batch's first record. For a duplicate: that of the original. */
  readonly baseOffset: Offset
  /** Offset of the batch's last record; inclusive. An acknowledgement waits for `lastOffset + 1`. */
  readonly lastOffset: Offset
  /** Milliseconds; -1 with CreateTime (but a duplicate tells its batch's timestamp, as Kafka does). */
  readonly logAppendTimeMs: number
  readonly logStartOffset: Offset
  /** True: an idempotent producer sent it again and nothing was appended. Acknowledge only when the original is as durable as asked. */
  readonly duplicate: boolean
}

export type AppendRefusal =
  | 'corrupt-message' // CRC, magic or size wrong
  | 'not-one-batch' // none, two, or one of a format before 2
  | 'invalid-record' // control batch, offsets, framing, key missing on a compacted topic
  | 'message-too-large' // above max.message.bytes
  | 'record-list-too-large' // above segment.bytes
  | 'invalid-timestamp'
  | 'unsupported-compression-type'
  | 'out-of-order-sequence'
  | 'invalid-producer-epoch'
  | 'invalid-txn-state' // the batch doesn't fit the producer's transaction in this log
  | 'transaction-coordinator-fenced' // a newer coordinator has written a marker for the producer
  | 'not-leader-or-follower' // `leaderEpoch` ended while the batch waited
  | 'fenced-leader-epoch' // `leaderEpoch` is older than one the log already holds
  | 'unexpected-end-offset' // the log does not end at `expectedEndOffset`
  | 'policy-violation' // the topic takes only conditional appends, or only those of its mirror
  | 'topic-promoting' // the topic is a copy that becomes writable soon
  | 'too-many-producers' // memory is short, and the client keeps making new producers
  | 'schemas-unavailable' // the records need validation, and the registry is not up to date

export interface Refused {
  readonly ok: false
  readonly reason: AppendRefusal
  /** Human-readable reason. */
  readonly message: string
  /** Records at fault by their index in the batch, where the rule is about single records. */
  readonly recordErrors?: readonly { readonly batchIndex: number; readonly message: string }[]
  /** Set for 'unexpected-end-offset'. */
  readonly logEndOffset?: Offset
}

export type AppendResult = Appended | Refused

/** Events of a partition's log. They are delivered synchronously to its owner. */
export interface LogListener {
  /** The flushed offset or the stored offset has moved. Everything below `flushedOffset` (exclusive) is on disk. */
  onFlushed(flushedOffset: Offset): void
  /** A write or sync failed: the directory is offline, nothing more will be appended or flushed. `isReadable` says whether it can be read. */
  onFailed(error: Error): void
  /** Retention or deleteRecords moved the start of the log. */
  onLogStartMoved(logStartOffset: Offset): void
  /** True if another replica decides the log start. Retention then removes only the segments below it, unless the disk is full. */
  readonly followsLogStart?: boolean
  readonly leadership?: { readonly deletionWatch: DeletionWatch } | undefined
}

/** Follows the removal of deletions by compaction. A deletion is a tombstone or a transaction marker. */
export interface DeletionWatch {
  /** Deletions from this offset on stay, even after their delete horizon. */
  keptFrom(): Offset
  /** Deletions were removed, the last of them just below `endOffset`. Called before any read can see that. */
  onRemoved(endOffset: Offset): void
}

/** Producer state of one idempotent producer, for DescribeProducers and tests. */
export interface ActiveProducer {
  readonly producerId: ProducerId
  readonly producerEpoch: ProducerEpoch
  readonly lastSequence: number
  readonly lastTimestampMs: number
  /** From the producer's last marker; -1 without one. */
  readonly coordinatorEpoch: number
  /** First offset of its open transaction; -1 without one. */
  readonly transactionStartOffset: Offset
}

/**
 * The log of one replica of one partition.
 *
 * `logStartOffset <= flushedOffset <= storedOffset <= logEndOffset`. LEO moves with an append, the flushed offset when a sync
 * of the journal or of the segments has covered it. At `flush.messages` = 1 every append asks for a sync; otherwise syncs
 * happen in the background.
 */
export interface PartitionLog {
  readonly topic: string
  readonly topicId: Uuid
  readonly partition: number
  /** First offset that can be read; inclusive. */
  readonly logStartOffset: Offset
  /** First offset on this disk; inclusive. It is above the log start only in a tiered log. */
  readonly localStartOffset: Offset
  /** LEO: the next offset to be written; exclusive. */
  readonly logEndOffset: Offset
  /** First offset that is not known to be on disk; exclusive. */
  readonly flushedOffset: Offset
  /**
   * End of the records that may be acknowledged; exclusive. At `flush.messages` = 1 it is the flushed offset. Otherwise the
   * records below it were handed to the system, so they survive the end of the process.
   */
  readonly storedOffset: Offset
  /** The high watermark that was last set, or that the checkpoint held when the log was opened; 0 when neither. Exclusive. */
  readonly highWatermark: Offset
  /** LSO: the start of the first transaction without a marker below the high watermark, at most the high watermark. Exclusive. */
  readonly lastStableOffset: Offset
  /** End offset of the last compaction; exclusive. */
  readonly cleanedOffset: Offset
  /** Leader epoch of the last batch, -1 when there never was one. */
  readonly latestEpoch: LeaderEpoch
  readonly sizeBytes: number
  readonly isOnline: boolean
  /** True if the log is online, or only its disk is full. */
  readonly isReadable: boolean
  /** The disk of the log's present directory. */
  readonly disk: LogDisk
  /** Set by a follower while its appends are background work. Their syncs then don't count as commits of the disk. */
  isCatchingUp: boolean
  /** Use it only for a topic that is or was tiered. */
  readonly tiering: TierableLog
  /** At most one listener: the partition that owns the log. */
  setListener(listener: LogListener | undefined): void

  /**
   * Checks and appends one record set as a leader does: exactly one v2 batch for a client. Stamps base offset and leader
   * epoch into `records` in place. `records` is not kept. Synchronous unless a worker decompresses the records;
   * appends of clients keep their order. A coordinator's batch is uncompressed, stays so, and is always appended at once,
   * ahead of appends that wait. Throws `StorageError` when the disk fails.
   */
  appendAsLeader(records: Buffer, options: AppendOptions): AppendResult | Promise<AppendResult>
  /**
   * Appends batches as the leader stored them, offsets and epochs kept. Throws `CorruptBatchError` when one is damaged or
   * doesn't continue the log, and `StorageError` when this disk fails. `records` is not kept.
   */
  appendAsFollower(records: Buffer): void
  /** Syncs all appends so far in the segments, so that `flushedOffset` covers them. Throws `StorageError`. */
  flush(): Promise<void>
  /** Resolves when `storedOffset` covers the appends so far, or those of them below `endOffset`. It starts no sync of its own. Throws `StorageError`. */
  whenStored(endOffset?: Offset): Promise<void>

  /** Below the local start it waits for the download, and fails with `RemoteStorageError` after a few seconds. */
  read(options: ReadOptions): ReadResult | OffsetOutOfRange | Promise<ReadResult | OffsetOutOfRange>
  /** True if a read at `offset` should need no disk. */
  isInMemory(offset: Offset): boolean
  /**
   * Checks every batch of the segment that holds `offset`. Damage has the same effects as if a read had found it. Call this
   * when a follower keeps rejecting a batch.
   */
  verify(offset: Offset): Promise<void>
  /** First record whose timestamp is at least `timestamp`, below `endOffset`; undefined when there is none. */
  offsetForTimestamp(timestamp: number, endOffset: Offset): Promise<TimestampAndOffset | undefined>
  /** The record with the largest timestamp (the first of them), below `endOffset`; undefined in an empty log. */
  offsetOfMaxTimestamp(endOffset: Offset): Promise<TimestampAndOffset | undefined>

  /** A new leader's epoch begins at the current LEO: remembered at once, before its first append. */
  assignEpochStart(leaderEpoch: LeaderEpoch): void
  /**
   * Drops notes of markers that were cut off, so that the replica doesn't append them when it leads. A follower drops the outcomes
   * that `log repair` has 'guessed' at once, and 'all' when it has its leader's committed records.
   */
  forgetCutTransactions(which: 'guessed' | 'all'): void
  /** The largest epoch that is at most `leaderEpoch`, with the offset at which it ends (exclusive); -1/-1 when unknown. */
  endOffsetForEpoch(leaderEpoch: LeaderEpoch): { readonly leaderEpoch: LeaderEpoch; readonly endOffset: Offset }
  /** The leader epoch in which the record at `offset` was written (or would be, at the LEO); -1 when unknown. */
  epochForOffset(offset: Offset): LeaderEpoch
  /**
   * Removes records, if their cause allows it: see `removal/removal.ts`. Returns false otherwise. Nothing may be appended
   * during a divergence or a start-over. Throws `StorageError`.
   */
  remove(removal: LogRemoval): Promise<boolean>
  /**
   * True if the log has no record below `offset` that its retention settings or a share group keep. Undefined while that
   * depends on a group that is unknown. Throws `StorageError` and `RemoteStorageError`.
   */
  hasExpiredBelow(offset: Offset): Promise<boolean | undefined>
  /** The time from which a segment or slice ages: its newest timestamp, or its last write if that was late. See `LateWrites`. */
  ageStartOf(newestMs: number, lastWriteMs: number): number
  /**
   * Appends the first batches of a leader whose log starts inside a batch, as after DeleteRecords. This log must be
   * empty with the same start offset, which it keeps. Nothing else is appended until it resolves. Rejects with
   * `CorruptBatchError`.
   */
  startWithin(records: Buffer): Promise<void>
  /** Undefined if nothing can hold its records. */
  retentionHolds(): ReturnType<RetentionKeeper['holdsOf']>
  /** See `RetentionKeeper.pauseOf`. */
  readonly isRetentionPaused?: boolean
  /** Retention doesn't delete segments at or above the high watermark, and the checkpoint remembers it. */
  setHighWatermark(offset: Offset): void

  /** The producers at the time of the call. There may be millions, so read them in several turns. */
  activeProducers(): Iterable<ActiveProducer>
  hasProducer(producerId: ProducerId): boolean
  readonly hasOpenTransactions: boolean
  hasOpenTransaction(producerId: ProducerId, producerEpoch: ProducerEpoch): boolean
}
