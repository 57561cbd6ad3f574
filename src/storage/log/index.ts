/**
 * log: partitions on disk, in Kafka's format. It knows batches and offsets, and when they are durable. Higher layers decide
 * leadership, commits and access.
 *
 * In reading order:
 * - `PartitionLog` (`types.ts`) is the contract. `LocalLog` implements it over the `Segment`s of a `SegmentStore` (`segments/`).
 * - `LogState` tracks epochs, and with `producers/` the producers and transactions. `reads/` has `LogReader` and its cache.
 *   `ProducerMemory` bounds the producers of all logs of a thread.
 * - In `appends/`, `LeaderAppends` checks batches and `LogWriter` appends them.
 * - `journal/` makes small appends of all logs durable with one sync, and `Flusher` syncs one log's segments.
 * - `disk/` has `DiskScheduler`, at which all work takes turns that no acknowledgement waits for. docs/internals/disk.md has its rules.
 * - `integrity/verdicts.ts` is the table that says whether a partition's files are sound. `partition-loader.ts` asks it when it
 *   loads a directory. `integrity/` also has recovery, the scrubber and `log repair`.
 * - `removal/removal.ts` lists every cause for which records leave a replica, and checks each removal.
 *   `removal/stray-logs.ts` and `removal/cut-copies.ts` describe what is set aside instead, and
 *   `directory/stored-log.ts` reads them for a refill.
 * - `cleaning/` has retention and compaction. `directory/moving/` takes logs to other directories.
 * - `tiering/` has the local half of tiered storage: a local start above the log start, local retention, and a start at an
 *   uploaded state. `tiering/remote-log.ts` is its contract with the store's half.
 * - `directory/` has the replicas of a log directory: `replicas.ts` lists their states, and `LogDirectory` changes them.
 *   `damage.ts` has the steps that follow when records are found damaged, also during a move.
 * - `LogManager` has the directories of the node. `DirectoryClaims` locks them.
 * - All logs of a thread share `FlushScheduler`, `HandlePool` and `TailCache`.
 * - With several threads, each has a `LogManager` for its `LogShare`. `SharedDirectory` writes the files that they have in common.
 *
 * A partition's directory, `<topic>-<partition>/`:
 *
 * | file                        | holds                                                                       |
 * |-----------------------------|-----------------------------------------------------------------------------|
 * | `partition.metadata`        | topic id                                                                    |
 * | `<base offset>.log`         | record batches as clients sent them, base offset and leader epoch stamped   |
 * | `<base offset>.index`       | int32 relative last offset, int32 position; one for each `index.interval.bytes` |
 * | `<base offset>.timeindex`   | int64 largest timestamp so far, int32 relative last offset of its batch     |
 * | `<base offset>.txnindex`    | aborted transactions whose markers are in the segment; no file without any  |
 * | `<base offset>.timecheck`   | how far the timestamps in the headers were compared with the records        |
 * | `<base offset>.txnsum`      | checksum of the `.txnindex`                                                 |
 * | `<offset>.snapshot`         | producers and open transactions at that offset                              |
 * | `leader-epoch-checkpoint`   | start offset of each leader epoch                                           |
 * | `tiering-checkpoint`        | local start and earlier epochs of a tiered log; only once it lacks records  |
 *
 * Invariants:
 * - LEO moves with the append. The batch may then be in memory only; `BufferedFile` hides that from readers.
 * - The flushed offset moves only when a sync that began after the append has returned: of the journal, or of the segments
 *   (content first, then names, then the parent's names). The recovery point follows only the second kind.
 * - A replay overwrites segments by position. So truncation, compaction, deletion and moves cancel the log's journal entries
 *   with a fence. A start replays and removes the journal before it recovers any log.
 * - A failed write or sync takes its directory offline in the same turn. A full disk can still be read. A failed sync
 *   is never retried and then trusted. A handle with unsynced bytes or I/O in flight is never closed: its error would be lost.
 * - Index files of the segment that takes appends are written when it is closed or idle. Until then they are in memory; after a
 *   crash they are rebuilt, with the producer state, from the recovery point's segment on.
 * - The recovery point is never above the durable records: lowered durably before a truncation, raised after syncs. So damage
 *   below it is a disk fault, and only a repair cuts it; damage above it is a torn tail. `SyncNotes` keeps it current.
 * - A load judges a log before it truncates or removes a segment or an index, so a damaged log keeps its evidence.
 * - Recovery writes the bytes above the recovery point again before it syncs them: the page cache may hold a failed write.
 * - A replica that may have lost acknowledged records is in doubt. That is stored before anything is cut or removed, and
 *   before a log acknowledges without a sync. It lasts until the replica is in sync.
 * - A `.txnindex` is durable before any snapshot behind its entries. Entries from the newest snapshot on are rebuilt by replay.
 * - The log start offset is durable before segments below it go, so that a crash in between leaves no hole.
 * - In a tiered log the same holds for the local start. Its log start never rises because a segment or a file is missing.
 * - Compaction looks only at closed segments that are flushed and below the LSO. Its output is `<base offset>.log.cleaned`
 *   until it is synced, then `.log.swap`; from there on a start puts it in place. Holes it leaves between segments lie below
 *   a durable recovery point, so recovery doesn't take them for lost ends.
 * - A log moves as a copy of its files, `<topic>-<partition>.<id>-future/`, which takes its place between two syncs. A crash
 *   leaves one directory, or both with every durable record.
 * - While a log directory can't be opened, no empty log is made for a partition that may be in it: it would count as the newer one.
 * - A partition's directory and files appear with its first append. A start removes one that was never synced.
 * - A whole replica is deleted only on evidence that a controller took it away. Without that it is set aside.
 * - Nothing waits for a turn at the disk while it holds a log's mutex.
 * - Only `own-files.ts` removes and renames, and only Rookery's names. `directory/foreign-entries.ts` tells a user's entries from ours.
 *
 * Everything runs on the event loop, in pieces of about a millisecond; blocking calls only into the page cache. Syncs,
 * most writes, cold reads and loading use the thread pool; unpacking and packing of batches is offloaded.
 *
 * Sources: Kafka's log format (KIP-98), leader epochs (KIP-101, KIP-279), log directory failure (KIP-112), compaction with
 * delete horizons (KIP-58, KIP-354, KIP-534), moves between directories (KIP-113).
 */

export { schemaRefusalOf } from './appends/append-rules.ts'
export { startsWithin } from './appends/batch-validator.ts'
export { firstCopiedProducerId } from './appends/copied-batches.ts'
export { FlushScheduler } from './appends/flush-scheduler.ts'
export type { KeptLog, RetentionHold, RetentionKeeper, RetentionPause } from './cleaning/retention-keeper.ts'
export {
  highWatermarkFile,
  logStartFile,
  readEpochs,
  readPartitionMetadata,
  recoveryPointFile,
} from './directory/checkpoint-files.ts'
export {
  type ClusterData,
  findClusterData,
  findStoredTopics,
  hasMetadataLog,
  listPartitionNames,
} from './directory/cluster-data.ts'
export { DirectoryClaims, type DirectoryLabels } from './directory/directory-claims.ts'
export { noteRun, noteSeenMetadata, readSeenMetadata } from './directory/earlier-runs.ts'
export {
  type KnownDirectory,
  type KnownOffsets,
  knownOffsetsOf,
  readKnownDirectory,
} from './directory/known-offsets.ts'
export { metaPropertiesFile, readMetaProperties, removeMetaProperties } from './directory/meta-properties.ts'
export type { PartitionCopy } from './directory/moving/log-moves.ts'
export { mergeIntegrity } from './directory/replica-integrity.ts'
export { noteSeenCounters, readSeenCounters } from './directory/seen-counters.ts'
export { SharedDirectory } from './directory/shared-directory.ts'
export { openStoredLogs, type ReadableLog, type StoredLog } from './directory/stored-log.ts'
export { discardSetAside, StrayLogAccess } from './directory/stray-log-access.ts'
export { createDiskTable } from './disk/disk-tally.ts'
export type { DiskUser, LogDisk } from './disk/disk-types.ts'
export { Chase, wantedGain } from './disk/urgency.ts'
export type { RecordValidator } from './environment.ts'
export type { EpochEntry } from './epoch-cache.ts'
export {
  ClusterIdMismatchError,
  DamagedSegmentError,
  isDamage,
  type LogRemains,
  OlderMetadataError,
  RemoteStorageError,
  StorageError,
} from './errors.ts'
export { keepMetadataLog, setMetadataLogAside } from './integrity/cut-records.ts'
export { evidenceAtEnd, evidenceOfOrphan, type InspectedLog, readInspectedLog } from './integrity/evidence.ts'
export { IndexComparison } from './integrity/index-comparison.ts'
export { executeRepair, planRepair, type RepairPlan } from './integrity/offline-repair.ts'
export type { PartitionRepair } from './integrity/partition-plan.ts'
export type { BatchSource } from './integrity/patch.ts'
export { offsetLimit } from './integrity/segment-check.ts'
export { type Evidence, gapCauseOf, judge, type Verdict } from './integrity/verdicts.ts'
export { readJournal } from './journal/replay.ts'
export type { DirectoryFiles, LogShare, PacedIo } from './log-share.ts'
export type {
  DamagedPartition,
  LogDamage,
  LogDirectoryState,
  LogDirectoryStatus,
  LogManager,
  LogSpec,
  MoveResult,
} from './manager-types.ts'
export { type RecoveryProgress, recoveryProgress } from './metrics.ts'
export {
  type LogManagerOptions,
  type LogManagerSettings,
  openLogManager,
} from './open-log-manager.ts'
export { cutRecordsDirectory, isStrayName } from './own-files.ts'
export { AbortedRanges } from './producers/aborted-ranges.ts'
export { decodeProducerSnapshot, encodeProducerSnapshot } from './producers/producer-snapshot.ts'
export { RefusedProducers } from './producers/refused-producers.ts'
export { inReadingOrder } from './reads/committed-reads.ts'
export { findInBatch } from './reads/timestamp-search.ts'
export { listCutCopies } from './removal/cut-copies.ts'
export type {
  DeletionEvidence,
  DeletionJudge,
  Divergence,
  LogRemoval,
  Restore,
  StartOver,
  UnassignedReplica,
} from './removal/removal.ts'
export {
  listStrayLogs,
  type StrayReason,
} from './removal/stray-logs.ts'
export { AbortedIndex, abortedEntryBytes } from './segments/aborted-index.ts'
export { offsetFaultOf, type Scan, scanBatches } from './segments/batch-scan.ts'
export { HandlePool, type PooledFile } from './segments/handle-pool.ts'
export { largestTimestampOf, offsetEntryBytes, timeEntryBytes } from './segments/indexes.ts'
export { PartitionFiles, segmentFileName } from './segments/partition-files.ts'
export { ReadBuffers } from './segments/read-buffers.ts'
export { checkedBatches, checkedTimestampOf, clockSkewMs } from './segments/timestamp-check.ts'
export type { LogStartState, PendingRead, RemoteLog } from './tiering/remote-log.ts'
export type {
  AbortedTransaction,
  ActiveProducer,
  Appended,
  AppendOptions,
  AppendOrigin,
  AppendRefusal,
  AppendResult,
  Confirmation,
  DeletionWatch,
  LogListener,
  OffsetOutOfRange,
  PartitionLog,
  ReadOptions,
  ReadResult,
  Refused,
  TimestampAndOffset,
} from './types.ts'
