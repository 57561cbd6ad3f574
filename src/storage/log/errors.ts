import { join } from 'node:path'
import {
  type LeaderEpoch,
  messageOf,
  type Offset,
  RookeryError,
  someOf,
  suggested,
} from '../../foundation/base/index.ts'
import { FileError, isDiskFull, isOutOfFiles } from '../../foundation/platform/index.ts'
import type { EpochEntry } from './epoch-cache.ts'
import type { SoundEnd } from './integrity/segment-check.ts'

/**
 * A disk operation failed or returned damaged data. The named partition is offline until its directory is reopened.
 * Earlier acknowledgements stay valid.
 */
export class StorageError extends RookeryError {
  readonly code = 'STORAGE_FAILED'
  /** The file or directory at fault. */
  readonly path: string
  /** The disk has no room: service resumes by itself when there is some. */
  readonly isDiskFull: boolean
  /** No file could be opened: service resumes by itself when others are closed. */
  readonly isOutOfFiles: boolean

  constructor(message: string, path: string, options?: { cause?: unknown }) {
    super(message, options)
    this.path = path
    this.isDiskFull = isFull(options?.cause)
    this.isOutOfFiles = isOutOfFiles(options?.cause)
  }
}

/** Data of Apache Kafka or of a newer Rookery. It is left as it is. */
export class ForeignFormatError extends StorageError {}

/**
 * A file has a newer version, but is valid once one bit of that digit is flipped back. A new format always changes more
 * than its version, so this counts as damage in a cluster and in `log repair`.
 */
export class FlippedVersionError extends ForeignFormatError {}

/**
 * Throws if a file's format version is above the newest that this program reads. `isValidAs` says whether the rest of
 * the file is valid in a known version.
 */
export function refuseNewer(
  path: string,
  version: string | undefined,
  maxVersion: number,
  isValidAs: (known: number) => boolean = () => false,
): void {
  if (!(Number(version) > maxVersion)) return
  const versions = `its format is version ${version}, and this program reads up to ${maxVersion}`
  const message = `File ${path} was made by a newer version of Rookery: ${versions}`
  const neighbours = version?.length === 1 ? [1, 2, 4, 8].map((bit) => Number(version) ^ bit) : []
  if (!neighbours.some((known) => known <= maxVersion && isValidAs(known))) throw new ForeignFormatError(message, path)
  throw new FlippedVersionError(`${message}. If no newer version has run here, the file is damaged`, path)
}

/** True if `error` says that a file is damaged, and not of a newer format. `mayRepair`: see `FlippedVersionError`. */
export function isDamage(error: unknown, mayRepair: boolean): error is StorageError {
  if (error instanceof FlippedVersionError) return mayRepair
  return error instanceof StorageError && !(error instanceof ForeignFormatError)
}

/** A segment has no valid batch at `position`. */
export class DamagedSegmentError extends StorageError {
  readonly position: number

  constructor(path: string, position: number, fault: string) {
    super(`Segment ${path} is damaged at byte ${position}: ${fault}`, path)
    this.position = position
  }
}

/** A log lacks records that it had synced. */
export class DamagedLogError extends StorageError {
  /** Undefined if no segment is left before the damage. */
  readonly soundEnd: SoundEnd | undefined

  constructor(message: string, path: string, soundEnd: SoundEnd | undefined) {
    super(message, path)
    this.soundEnd = soundEnd
  }
}

export function soundEndOf(error: StorageError): SoundEnd | undefined {
  return error instanceof DamagedLogError ? error.soundEnd : undefined
}

/**
 * A directory that was opened again has fewer records of a log than it had, because somebody removed files meanwhile. The
 * remaining files are sound. The log stays offline until the controller no longer counts on this replica.
 */
export class RemovedFilesError extends DamagedLogError {}

/** Offsets that no segment has. `endOffset` is exclusive. */
export interface RemovedRange {
  readonly startOffset: Offset
  readonly endOffset: Offset
}

/** The sound rest of a log from which whole segments were removed. */
export interface LogRemains {
  readonly removed: readonly RemovedRange[]
  readonly endOffset: Offset
  /** Those that have batches, oldest first. */
  readonly epochs: readonly EpochEntry[]
}

/** Segments before the last one are gone with all their files. The log stays offline unless no replica has those records. */
export class RemovedSegmentsError extends DamagedLogError {
  readonly remains: LogRemains

  constructor(directory: string, remains: LogRemains) {
    super(`Log ${directory} lacks ${removedText(remains.removed)}: segment files were removed`, directory, undefined)
    this.remains = remains
  }
}

export function removedText(removed: readonly RemovedRange[]): string {
  return `offsets ${someOf(removed.map(({ startOffset, endOffset }) => `${startOffset} to ${endOffset - 1}`))}`
}

/** A batch and `leader-epoch-checkpoint` name different epochs. Either may be the damaged one. */
export class EpochMismatchError extends DamagedLogError {}

/** A log may lack records of a damaged journal. It stays as it is until it can copy them, or an operator gives them up. */
export class JournalLossError extends StorageError {
  constructor(logDirectory: string, name: string) {
    super(
      `Partition ${name} may have lost records with a damaged journal, and has no other replica. ` +
        `Stop the node, and see what a repair would cut with: ${suggested`rookery log repair ${logDirectory}`}`,
      join(logDirectory, name),
    )
  }
}

/** `error` as a StorageError; one that is none becomes its cause. */
export function storageErrorOf(error: unknown, path: string): StorageError {
  if (error instanceof StorageError) return error
  const full = isFull(error)
  const message = full
    ? `Disk full: no space left for ${path}; writes there are rejected until space is freed`
    : `Storage failed at ${path}: ${messageOf(error)}`
  return new StorageError(message, path, { cause: error })
}

function isFull(error: unknown): boolean {
  return error instanceof StorageError ? error.isDiskFull : isDiskFull(error)
}

/** A sound log has records of leader epochs that the metadata has had, and has lost. It opens once those have passed. */
export class OlderMetadataError extends StorageError {
  /** The latest in the log. */
  readonly leaderEpoch: LeaderEpoch

  constructor(path: string, leaderEpoch: LeaderEpoch, currentEpoch: LeaderEpoch) {
    super(
      `The metadata is older than log ${path}, which has leader epoch ${leaderEpoch} while the partition is at ${currentEpoch}. ` +
        'The log is offline until the controller has skipped those epochs',
      path,
    )
    this.leaderEpoch = leaderEpoch
  }
}

/** A log directory belongs to another cluster or another node. */
export class ClusterIdMismatchError extends RookeryError {
  readonly code = 'CLUSTER_ID_MISMATCH'
  readonly directory: string
  /** The value in the directory's meta.properties. */
  readonly stored: string
  readonly expected: string

  constructor(kind: 'cluster.id' | 'node.id', directory: string, stored: string, expected: string) {
    super(
      `Directory ${directory} belongs to ${kind} ${stored}, but this node has ${kind} ${expected}. ` +
        `If the setting was changed, set ${kind}=${stored} again. If volumes were swapped, mount this node's own. ` +
        `Only if no node needs that directory, start with an empty one and keep the old one beside it: ${suggested`mv ${directory} ${`${directory}.${stored}`}`}`,
    )
    this.directory = directory
    this.stored = stored
    this.expected = expected
  }
}

/** The store of a tiered topic failed, or an object in it is damaged. The log directory is not affected. */
export class RemoteStorageError extends RookeryError {
  override readonly code = 'REMOTE_STORAGE_FAILED'
  /** A retry would read the same damaged bytes. */
  readonly isDamage: boolean
  /** The store did not respond in time. */
  readonly isTimeout: boolean

  constructor(message: string, { isDamage, isTimeout }: { readonly isDamage: boolean; readonly isTimeout?: boolean }) {
    super(message)
    this.isDamage = isDamage
    this.isTimeout = isTimeout ?? false
  }
}

/** For `catch`. A file that an operator has removed is no fault of the disk. Throws every other error. */
export function unlessRemoved(error: unknown): undefined {
  const cause = error instanceof StorageError ? error.cause : error
  if (!(cause instanceof FileError && cause.systemCode === 'ENOENT')) throw error
}
