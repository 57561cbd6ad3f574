import { RookeryError } from '../../../foundation/base/index.ts'
import { isDiskFull } from '../../../foundation/platform/index.ts'

/**
 * The Raft state on disk is damaged, incomplete or newer than this program, or the disk failed. The node must not run
 * on it: the quorum may depend on a vote or entry that it lost.
 */
export class RaftStorageError extends RookeryError {
  override readonly code = 'RAFT_STORAGE_FAILED'
  /** The operation may succeed once the disk has room. */
  readonly isDiskFull: boolean
  /** The stored state is wrong or missing. False for a newer format, and for a disk that doesn't respond. */
  readonly isDamage: boolean

  constructor(message: string, options?: { cause?: unknown; isDamage?: boolean }) {
    super(message, options)
    this.isDamage = options?.isDamage ?? isDamage(options?.cause)
    this.isDiskFull = isDiskFull(options?.cause)
  }
}

/** Level reports a `CURRENT` file that names no manifest as an I/O error. */
function isDamage(cause: unknown): boolean {
  if (cause instanceof RaftStorageError) return cause.isDamage
  return cause instanceof Error && /^Corruption: |MANIFEST-\S*: No such file/.test(cause.message)
}
