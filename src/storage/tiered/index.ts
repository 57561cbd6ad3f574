/**
 * tiered: the old records of a partition in an object store (KIP-405). `service.ts` is the contract.
 *
 *     tiered/<cluster id>/<topic id>/<partition>/<generation>/
 *         <first offset>-<end offset>-<leader epoch>-<max timestamp>.slice    batches (slice-file.ts)
 *         <offset>-<leader epoch>.state                                       producers and epochs there (state-file.ts)
 *         <offset>.start                                                      slices below it were deleted on purpose
 *         <slice>.abandoned                                                   the slice is of another history (history-check.ts)
 *     tiered/<cluster id>/store-<id>                                          store-marker.ts
 *     tiered/<cluster id>/store-of-<broker id>                                node/tiering/store-watch.ts
 *     tiered/<cluster id>/deleted/<topic id>-<generation>                     deletion-marks.ts
 *
 * A listing is the only index. In reading order:
 * - `createTieredStorage` makes the parts that a thread's partitions share. `TimedStore` limits each call in time.
 * - `UploadedPartition` is one replica. Its `Catalog` holds the listed objects, and decides which slices count.
 * - A leader's `Uploader` writes slices and states, and its `Expiry` applies retention and deletes.
 * - `SliceReader` and `time-search.ts` read through `DownloadCache`. `uploaded-history.ts` serves a leader that lacks records.
 * - `slices/` has the names and the footer that backups use too.
 *
 * Invariants:
 * - Only records below the last stable offset are uploaded, and a slice never changes. Two leaders write overlapping slices,
 *   and need no fence.
 * - A slice has one leader epoch. For a replica it counts up to the end of that epoch in the replica's own history, and not at
 *   all if the history lacks the epoch. It begins where the slice before it ended, also across gaps.
 * - A local segment is deleted only if it is below the log start, or if this replica has itself listed slices that count and cover it,
 *   in the store with the cluster's marker. Slices that are older than its first listing must also match its log.
 * - A slice is deleted only if it is wholly below the log start of every replica that may lead, or if its generation is marked
 *   as deleted. An unknown topic id or an unknown name is never a reason to delete.
 * - A slow or absent store delays no start, local read or write, except after an unclean election or a lost log. A failed read
 *   is retried, or is a retriable error. It is never "out of range", a skipped gap or a fault of the log directory.
 *
 * Assertions check an object's offsets before it is uploaded, read or deleted. One that fails in a read fails that fetch. In an
 * upload or a deletion it ends the process, before the store has changed.
 */
export { PartitionKeys, rootOf } from './keys.ts'
export type {
  TieredLog,
  TieredMetrics,
  TieredPartition,
  TieredReplica,
  TieredSettings,
  TieredStorage,
  TieringPolicy,
  TieringStatus,
  UploadedHistory,
} from './service.ts'
export { createTieredStorage } from './tiered-storage.ts'
