import { messageOf, RookeryError, type TopicPartition } from '../../foundation/base/index.ts'
import { FileError, isOutOfFiles } from '../../foundation/platform/index.ts'
import type { Logger } from '../../foundation/telemetry/index.ts'
import { DamagedSegmentError, StorageError, storageErrorOf } from './errors.ts'

interface FailingLog extends TopicPartition {
  readonly directory: string
  goOffline(error: StorageError): void
}

/**
 * Tracks whether a log is usable, and decides how far an error reaches: one request, the log, or its whole directory.
 *
 * States: online; full (the disk is, and reads still work); offline after any other fault; closed. No state leads back to
 * online: a directory that recovers opens a new log.
 */
export class LogHealth {
  readonly #log: FailingLog
  readonly #logger: Logger
  readonly #failDirectory: (error: StorageError) => void
  #state: 'online' | 'full' | 'offline' | 'closed' = 'online'
  #fault: StorageError | undefined
  #syncFailed = false

  constructor(log: FailingLog, logger: Logger, failDirectory: (error: StorageError) => void) {
    this.#log = log
    this.#logger = logger
    this.#failDirectory = failDirectory
  }

  get isOnline(): boolean {
    return this.#state === 'online'
  }

  get isReadable(): boolean {
    return this.#state === 'online' || this.#state === 'full'
  }

  get syncFailed(): boolean {
    return this.#syncFailed
  }

  /** The error for callers of a log that is not online. */
  get refusal(): StorageError {
    const { topic, partition, directory } = this.#log
    return this.#fault ?? new StorageError(`Log of ${topic}-${partition} is closed`, directory)
  }

  become(state: 'full' | 'offline' | 'closed', fault: StorageError | undefined): void {
    this.#state = state
    this.#fault ??= fault
  }

  requireOnline(): void {
    if (this.#state !== 'online') throw this.refusal
  }

  requireReadable(): void {
    if (!this.isReadable) throw this.refusal
  }

  /** A disk fault takes the directory offline, a bug only this log. Returns the error to throw. */
  fail(error: unknown): unknown {
    if (this.#state === 'closed') return this.refusal // its files were removed while in use
    const { topic, partition, directory } = this.#log
    if (!(error instanceof RookeryError)) {
      this.#logger.error({ topic, partition, error }, 'log stopped by an error')
      this.#log.goOffline(
        new StorageError(`Log of ${topic}-${partition} stopped by an error: ${messageOf(error)}`, directory),
      )
      return error
    }
    // Only a failed sync leaves data in doubt. The bytes of a failed write are simply missing.
    if (error instanceof FileError && error.operation === 'sync' && !isOutOfFiles(error)) this.#syncFailed = true
    const failure = storageErrorOf(error, directory)
    if (this.isOnline) this.#failDirectory(failure)
    return failure
  }

  /**
   * As `fail`, after half a truncation or half a swap of segments. A full disk usually leaves a log readable, but now a read
   * would look for batches in the wrong file, and report damage. So `endReads` makes it answer with the storage error, until
   * its directory has loaded it again.
   */
  failRewrite(error: unknown, endReads: () => void): void {
    if (error instanceof DamagedSegmentError) return // `LocalLog.exclusive` reports it
    this.fail(error)
    if (this.isReadable) endReads()
  }

  /** As `fail`, but a lack of file descriptors fails only the request, because nothing was written. */
  failUnlessOutOfFiles(error: unknown): unknown {
    return isOutOfFiles(error) ? storageErrorOf(error, this.#log.directory) : this.fail(error)
  }

  /** As `failUnlessOutOfFiles`, but a damaged batch also fails only the request. */
  failRead(error: unknown): unknown {
    return error instanceof StorageError && error.cause === undefined ? error : this.failUnlessOutOfFiles(error)
  }
}
