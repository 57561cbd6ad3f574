/**
 * backup: copies a running cluster into a directory or a bucket, and restores it with the same offsets.
 *
 * A backup is the mirror's `Follower` with a `SliceSink`. A restore is the mirror's `TargetLog`, fed from slices. `format/`
 * has the format.
 *
 * Invariants:
 * - A restored partition is a prefix of the source's. Partitions end at different moments, so a restore is no snapshot.
 * - A restore changes nothing if the backup lacks a slice or has a damaged one, or if the target has other data.
 * - A restored topic takes no other writes until it is complete.
 */
export { Backup, type BackupResult } from './backup.ts'
export { type Restoration, restore } from './restore.ts'
export { findBackup, verifyBackup } from './stored-backup.ts'
