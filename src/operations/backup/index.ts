/**
 * backup: copies a running cluster into a directory or a bucket, and restores it with the same offsets.
 *
 *   backup.ts         takes snapshots; history.ts, lost-topics.ts and cluster-parts.ts gather their contents
 *   unchanged-groups.ts finds the groups whose offsets need not be fetched again
 *   record-copier.ts  a `Follower` with a `SliceSink`; scrubber.ts reads the slices back
 *   lost-records.ts   keeps what a partition has lost in the cluster; lost-keys.ts finds that in a compacted one
 *   schedule-pairs.ts keeps a schedule topic and its target in one snapshot
 *   clocks.ts         limits what a wrong clock can do
 *   expire.ts         the only file that deletes
 *   restore.ts        a `TargetLog`, fed from slices; verify.ts reads the same without a cluster
 *   point-in-time.ts  plans a restore to a time between two snapshots; cuts.ts and queue-cuts.ts end its partitions
 *   archive.ts        reads and writes the objects, whose format is in `format/`
 *
 * Invariants:
 * - Nothing is deleted on a guess. A topic expires only after every broker has said that it is gone. No single listing,
 *   clock or empty partition makes anything expire.
 * - Whatever a backup or a restore leaves out, it names. `copy/cluster-state.ts` lists all that a cluster holds.
 * - A snapshot is reported only after all of its slices were listed, or written since the last listing.
 * - A restored partition is a prefix of the source's. Partitions end at different moments, so a restore is no snapshot.
 * - A restore changes nothing if the target has other data, or if the backup is damaged and it was not told to skip that.
 * - A restored topic takes no other writes until it is complete.
 */
export { Backup, type BackupResult } from './backup.ts'
export { type Restoration, restore } from './restore.ts'
export { verifyBackup } from './verify.ts'
