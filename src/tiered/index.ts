/**
 * tiered: the old records of a partition in an object store (KIP-405). `service.ts` is the contract.
 *
 * Invariants:
 * - Only records below the last stable offset are uploaded, and an object never changes. Two leaders write overlapping slices,
 *   and need no fence.
 * - A slice has one leader epoch. For a replica it counts up to the end of that epoch in the replica's own history, and not at
 *   all if the history lacks the epoch. It begins where the slice before it ended, also across gaps.
 * - A local segment is deleted only if it is below the log start, or if this replica has itself listed slices that count and cover it.
 * - A slice is deleted only if it is wholly below the log start of every replica that may lead, or if its generation is marked
 *   as deleted. An unknown topic id or an unknown name is never a reason to delete.
 * - A slow or absent store delays no start, local read or write, except after an unclean election or a lost log. A failed read
 *   is a retriable error. It is never "out of range", a skipped gap or a fault of the log directory.
 */
export type {
  TieredPartition,
  TieredReplica,
  TieredStorage,
  TieringPolicy,
  TieringStatus,
  UploadedHistory,
} from './service.ts'
