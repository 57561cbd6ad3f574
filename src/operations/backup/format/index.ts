/**
 * format: the format of a backup, and the rules for its objects. It is pure; `operations/backup/` reads and writes them.
 *
 *     <cluster id>/cluster/<time>.json      a snapshot: topics, settings, groups, ACLs, quotas and user names
 *     <cluster id>/<topic id>/<partition>/<generation>/<first offset>-<end offset>-<leader epoch>-<max timestamp>.slice
 *
 * A slice holds whole batches and a footer. A listing is the only index.
 *
 * Invariants:
 * - An object never changes. Two writers make overlapping slices with equal records, and need no lock.
 * - A slice begins where an earlier one of its generation ended. A partition that cannot go on like that begins a new generation.
 * - A snapshot is written after all slices that it needs. A restore may use later slices too.
 * - Only objects with such names, under the source's cluster id, are ever deleted.
 */
export { ArchiveError } from './errors.ts'
export { expiredObjects } from './expiry.ts'
export { type Inventory, inventoryOf, type Slice, sliceKey, slicesFrom, snapshotKey } from './names.ts'
export { batchesOfSlice, footerBytes, footerOf, lastBatchRangeOf, maxSliceBytes } from './slice-file.ts'
export { decodeSnapshot, encodeSnapshot, type Snapshot, type SnapshotTopic } from './snapshot.ts'
