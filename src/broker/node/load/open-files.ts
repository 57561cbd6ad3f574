import { RookeryError } from '../../../foundation/base/index.ts'

/** File descriptors kept for the metadata log, listeners, checkpoints and the runtime. */
const reserved = 100
/** Below this many nothing useful could be served. */
const minOpenFiles = 256
/** Files of segments that stay open while nobody uses them, where the system allows many. */
const maxIdleFiles = 2048
const minFilesPerThread = 8
/** A limit at least this high needs no warning. */
const plenty = 16_384

/** The system lets this process open too few files and sockets. */
export class OpenFilesError extends RookeryError {
  override readonly code = 'OPEN_FILES_TOO_FEW'
  readonly limit: number

  constructor(limit: number) {
    super(
      `The open file limit of this process is ${limit}, but a node needs at least ${minOpenFiles}. ` +
        'Raise the limit before starting it: ulimit -n 65536, or LimitNOFILE=65536 in its systemd unit',
    )
    this.limit = limit
  }
}

/**
 * How the files that the system allows are shared out, so that neither segments nor connections take what the others
 * need.
 */
export interface OpenFiles {
  readonly limit: number
  /** Segment files kept open while idle. */
  readonly maxIdleFiles: number
  /** Segment files that may wait for a sync. With more, their logs sync early. */
  readonly maxBusyFiles: number
  /** Segment files open at a time. */
  readonly maxFiles: number
  readonly maxConnections: number
  /** The limit is low enough for a warning. */
  readonly isTight: boolean
}

/** The limits of one thread's `HandlePool`. */
export function handleLimitsOf({ maxIdleFiles, maxBusyFiles, maxFiles }: OpenFiles, threadCount: number) {
  const partOf = (count: number) => Math.max(minFilesPerThread, Math.floor(count / threadCount))
  return { maxOpen: partOf(maxIdleFiles), maxBusy: partOf(maxBusyFiles), hardLimit: partOf(maxFiles) }
}

/**
 * Files get half of a small limit and a third of a large one: a file can wait, but a connection is refused. Throws
 * `OpenFilesError`.
 */
export function shareOpenFiles(limit: number): OpenFiles {
  if (limit < minOpenFiles) throw new OpenFilesError(limit)
  const shared = limit - reserved
  const maxFiles = Math.floor(Math.min(shared / 2, Math.max(shared / 3, 2 * maxIdleFiles)))
  return {
    limit,
    maxFiles,
    maxIdleFiles: Math.min(maxIdleFiles, Math.floor((maxFiles * 2) / 3)),
    maxBusyFiles: Math.floor((maxFiles * 2) / 3),
    maxConnections: Number.isFinite(shared) ? shared - maxFiles : shared,
    isTight: limit < plenty,
  }
}
