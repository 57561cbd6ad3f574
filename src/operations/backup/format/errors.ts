import { RookeryError } from '../../../base/index.ts'

/** A backup is missing, incomplete, damaged, or of a newer format. */
export class ArchiveError extends RookeryError {
  override readonly code = 'BACKUP_UNUSABLE'
}
