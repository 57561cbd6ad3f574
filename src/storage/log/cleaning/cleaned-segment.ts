import type { Offset } from '../../../foundation/base/index.ts'
import type { TopicConfig } from '../../../foundation/config/index.ts'
import { BatchView } from '../../../foundation/protocol/index.ts'
import type { DiskScheduler } from '../disk/disk-scheduler.ts'
import type { DiskUser } from '../disk/disk-types.ts'
import type { LogEnvironment } from '../environment.ts'
import { removeOwnFile } from '../own-files.ts'
import type { PooledFile } from '../segments/handle-pool.ts'
import { Segment } from '../segments/segment.ts'
import { cleanedSuffix } from '../segments/segment-replacement.ts'
import type { CleanerPace } from './cleaner-pace.ts'

interface CleanedLog {
  readonly directory: string
  readonly config: TopicConfig
  readonly disk: DiskScheduler
  readonly signal: AbortSignal
}

/**
 * The compacted form of some segments would be too large for the positions in an index. It can be larger than the original,
 * because a batch that loses records is compressed again, at the topic's level.
 */
export class OversizedSegmentError extends Error {
  constructor(path: string, maxBytes: number) {
    super(
      `Segment ${path} would have more than ${maxBytes} bytes after compaction, which compresses its batches again. ` +
        "Raise the topic's compression.gzip.level, compression.lz4.level or compression.zstd.level",
    )
  }
}

/** A segment in the making, of batches that remain of others. Its log is a `.cleaned` file until it replaces them. */
export class CleanedSegment {
  readonly segment: Segment
  readonly #file: PooledFile
  readonly #environment: LogEnvironment
  readonly #log: CleanedLog
  readonly #diskUser: DiskUser
  readonly #pace: CleanerPace
  readonly #buffer: Buffer
  readonly #view: BatchView
  #filled = 0
  /** Bytes of the file. */
  #written = 0
  #synced = 0

  constructor(options: {
    readonly environment: LogEnvironment
    readonly log: CleanedLog
    readonly diskUser: DiskUser
    readonly baseOffset: Offset
    readonly bufferBytes: number
    readonly pace: CleanerPace
  }) {
    const { environment, log, baseOffset } = options
    this.#environment = environment
    this.#log = log
    this.#diskUser = options.diskUser
    this.#pace = options.pace
    this.#buffer = Buffer.allocUnsafeSlow(options.bufferBytes)
    this.#view = new BatchView(this.#buffer)
    this.segment = Segment.empty(environment, log.directory, baseOffset, environment.platform.clock.now())
    this.#file = environment.handles.file(`${this.segment.log.path}${cleanedSuffix}`)
  }

  /** `batch` is one batch, copied or written when it resolves. Throws `OversizedSegmentError`. */
  async append(batch: Buffer): Promise<void> {
    const { segment } = this
    const { maxCompactedBytes } = this.#environment
    if (segment.sizeBytes + batch.length > maxCompactedBytes)
      throw new OversizedSegmentError(segment.log.path, maxCompactedBytes)
    if (this.#filled + batch.length > this.#buffer.length) await this.#flush()
    segment.noteBatch(this.#view.moveTo(batch, 0), segment.sizeBytes, this.#log.config)
    segment.sizeBytes += batch.length
    if (batch.length > this.#buffer.length) await this.#write(batch)
    else this.#filled += batch.copy(this.#buffer, this.#filled)
  }

  /** Makes the log durable, but for its name. */
  async finish(): Promise<void> {
    await this.#flush()
    this.segment.noteEnd()
    // An earlier attempt may have left a longer file. If no batch remained, the file doesn't exist yet.
    await this.#file.truncate(this.#written)
    await this.#sync()
    this.#file.discard()
  }

  /** Gives up a segment that has not been offered to its log. */
  async abandon(): Promise<void> {
    this.#file.discard()
    this.segment.retire()
    await this.removeFile()
  }

  /** Tries to remove the `.cleaned` file, if it still has that name. The next start removes any leftover. */
  async removeFile(): Promise<void> {
    await removeOwnFile(this.#environment, this.#file.path).catch(() => {})
  }

  async #flush(): Promise<void> {
    const bytes = this.#buffer.subarray(0, this.#filled)
    this.#filled = 0
    if (bytes.length > 0) await this.#write(bytes)
  }

  async #write(bytes: Buffer): Promise<void> {
    await this.#file.write([bytes], this.#written)
    this.#written += bytes.length
    this.#environment.pageCache.add(bytes.length)
    if (this.#written - this.#synced >= this.#log.disk.syncBytes) await this.#sync()
    await this.#pace.io(bytes.length, this.#log.signal)
  }

  async #sync(): Promise<void> {
    const { disk, signal } = this.#log
    const sync = () => this.#environment.scheduler.run('log', () => this.#file.sync())
    await disk.run(this.#diskUser, this.#written - this.#synced, sync, signal)
    this.#synced = this.#written
  }
}
