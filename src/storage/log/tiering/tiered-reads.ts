import type { Offset } from '../../../foundation/base/index.ts'
import type { Timers } from '../../../foundation/platform/index.ts'
import { RemoteStorageError } from '../errors.ts'
import type { LogReader } from '../reads/log-reader.ts'
import type { OffsetOutOfRange, ReadOptions, ReadResult, TimestampAndOffset } from '../types.ts'
import type { PendingRead, RemoteLog } from './remote-log.ts'

/** A read waits this long for a download. The download goes on, and serves the reader's next attempt. */
const maxDownloadWaitMs = 10_000

type Read = ReadResult | OffsetOutOfRange
type Found = TimestampAndOffset | undefined

export interface TieredReadsParts {
  readonly log: {
    readonly logStartOffset: Offset
    readonly localStartOffset: Offset
    readonly logEndOffset: Offset
    read(options: ReadOptions): Read | Promise<Read>
  }
  readonly reader: LogReader
}

/** Joins the uploaded and the local records of a log. The local start may rise during any wait. */
export class TieredReads {
  readonly #parts: TieredReadsParts
  readonly #timers: Timers
  readonly #attached: () => RemoteLog | undefined

  constructor(parts: TieredReadsParts, timers: Timers, attached: () => RemoteLog | undefined) {
    this.#parts = parts
    this.#timers = timers
    this.#attached = attached
  }

  /** As `PartitionLog.read`. */
  read(options: ReadOptions): Read | Promise<Read> {
    if (this.#isRemote(options.fetchOffset)) {
      const read = this.readRemote(options)
      return 'pending' in read ? this.#readWhenDownloaded(read, options) : read
    }
    const read = this.#parts.log.read({ ...options, isLocalOnly: true })
    if (!(read instanceof Promise)) return read
    return read.then((done) =>
      'outOfRange' in done && this.#isRemote(options.fetchOffset) ? this.read(options) : done,
    )
  }

  /** As `TierableLog.readRemote`. */
  readRemote(options: ReadOptions): ReadResult | PendingRead {
    const endOffset = Math.min(options.endOffset, this.#parts.log.logEndOffset)
    if (options.fetchOffset >= endOffset) return { chunks: [], sizeBytes: 0, release() {} }
    return this.#remote.read({ ...options, endOffset })
  }

  async #readWhenDownloaded(first: PendingRead, options: ReadOptions): Promise<Read> {
    const overdue = Promise.withResolvers<'overdue'>()
    const timer = this.#timers.set(maxDownloadWaitMs, () => overdue.resolve('overdue'))
    try {
      let read: ReadResult | PendingRead = first
      while ('pending' in read) {
        if ((await Promise.race([overdue.promise, read.pending])) === 'overdue') {
          const message = `Offset ${options.fetchOffset} was not downloaded within ${maxDownloadWaitMs} ms`
          throw new RemoteStorageError(message, { isDamage: false })
        }
        if (!this.#isRemote(options.fetchOffset)) return await this.read(options)
        read = this.readRemote(options)
      }
      return read
    } finally {
      timer.cancel()
    }
  }

  /** The disk is searched first, so that a segment that is removed meanwhile is found in the store. */
  async findTimestamp(timestamp: number, endOffset: Offset): Promise<Found> {
    const local = await this.#parts.reader.findTimestamp(timestamp, endOffset)
    const remoteEnd = this.#remoteEnd(endOffset)
    return (remoteEnd === undefined ? undefined : await this.#remote.offsetForTimestamp(timestamp, remoteEnd)) ?? local
  }

  async findMaxTimestamp(endOffset: Offset): Promise<Found> {
    const local = await this.#parts.reader.findMaxTimestamp(endOffset)
    const remoteEnd = this.#remoteEnd(endOffset)
    const remote = remoteEnd === undefined ? undefined : await this.#remote.offsetOfMaxTimestamp(remoteEnd)
    return remote !== undefined && remote.timestamp >= (local?.timestamp ?? -1) ? remote : local
  }

  /** Undefined if all records below `endOffset` are local. */
  #remoteEnd(endOffset: Offset): Offset | undefined {
    const { logStartOffset, localStartOffset } = this.#parts.log
    const remoteEnd = Math.min(endOffset, localStartOffset)
    return remoteEnd > logStartOffset ? remoteEnd : undefined
  }

  #isRemote(offset: Offset): boolean {
    const { log } = this.#parts
    return offset < log.localStartOffset && offset >= log.logStartOffset
  }

  get #remote(): RemoteLog {
    const remote = this.#attached()
    if (remote !== undefined) return remote
    throw new RemoteStorageError('The records are in tiered storage, which is not open', { isDamage: false })
  }
}
