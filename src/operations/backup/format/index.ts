/**
 * format: the format of a backup, and the rules for its objects. It is pure; `operations/backup/` reads and writes them.
 *
 *     <cluster id>/cluster/<time>.json              a snapshot of a job that takes all topics
 *     <cluster id>/cluster/<time>-<selection>.json  a snapshot of a job that names topics
 *     <cluster id>/<topic id>/<partition>/<generation>/<first offset>-<end offset>-<leader epoch>-<max timestamp>.slice
 *
 * A slice holds whole batches and a footer. A listing is the only index. The backup at a time is the merge of each
 * selection's last snapshot before it, so jobs that run at once hide nothing from each other.
 *
 * Invariants:
 * - An object never changes. Two writers make overlapping slices with equal records, and need no lock.
 * - A slice begins where an earlier one of its generation ended. A partition that cannot go on like that begins a new generation.
 * - A snapshot is written after all slices that it needs. A restore may use later slices too.
 * - A snapshot includes those before it. A topic leaves only through `deletedTopics`.
 * - A generation that a snapshot names as a loss does not expire.
 * - Only objects with such names, under the source's cluster id, are ever deleted.
 */
export { footerBytes, maxSliceBytes, sliceKey } from '../../../storage/tiered/slices/index.ts'
export { ArchiveError, DamagedObjectError } from './errors.ts'
export { expiredSlices } from './expiry.ts'
export { type Inventory, inventoryOf, Listing } from './inventory.ts'
export { mergeSnapshots } from './merge.ts'
export {
  type Cut,
  coverOf,
  formatMarkerKey,
  type Gap,
  noCut,
  type SnapshotName,
  selectionIdOf,
  slicesFrom,
  snapshotKey,
  snapshotNameOf,
} from './names.ts'
export { batchesOfSlice, footerOf, lastBatchRangeOf } from './slice-file.ts'
export { partitionIdOf, type Slice, SliceSet } from './slice-table.ts'
export {
  clusterParts,
  decodeSnapshot,
  encodeFormatMarker,
  encodeSnapshot,
  type Loss,
  type PartitionRange,
  type Snapshot,
  type SnapshotTopic,
} from './snapshot.ts'
