import { RookeryError } from '../../../foundation/base/index.ts'

/** A backup is missing, incomplete, damaged, or of a newer format. */
export class ArchiveError extends RookeryError {
  override readonly code = 'BACKUP_UNUSABLE'
}

/** One object is missing, damaged or unreadable. The others may be fine. */
export class DamagedObjectError extends ArchiveError {}
