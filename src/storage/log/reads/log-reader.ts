import type { Offset } from '../../../foundation/base/index.ts'
import type { FileHandle } from '../../../foundation/platform/index.ts'
import { BatchView } from '../../../foundation/protocol/index.ts'
import { type DiskScheduler, pieceBytes } from '../disk/disk-scheduler.ts'
import type { DiskUser } from '../disk/disk-types.ts'
import type { RecentAppends } from '../disk/page-cache.ts'
import type { LogEnvironment } from '../environment.ts'
import { DamagedSegmentError, StorageError } from '../errors.ts'
import { epochFault, hasWrongEpoch } from '../integrity/segment-check.ts'
import { type SegmentReader, type VerifiedLog, verifySegment } from '../integrity/verify-segment.ts'
import type { LogHealth } from '../log-health.ts'
import type { Segment } from '../segments/segment.ts'
import type { SegmentStore } from '../segments/segment-store.ts'
import type { SegmentRead } from '../segments/select-batches.ts'
import type { OffsetOutOfRange, ReadOptions, ReadResult, TimestampAndOffset } from '../types.ts'
import type { LogTail } from './tail-cache.ts'
import { findMaxTimestamp, findTimestamp, type SearchedLog } from './timestamp-search.ts'

/** Up to this size, reading from the page cache on the event loop beats the thread pool. */
const maxSyncReadBytes = 1024 * 1024
/** A read through the thread pool may wait this long for the event loop, which says nothing about the disk. */
const poolDelayMs = 10

const nothingRead: ReadResult = Object.freeze({
  chunks: Object.freeze([]) as readonly Buffer[],
  sizeBytes: 0,
  release: () => {},
})

/** The reader's view of its log. */
interface ReadLog {
  readonly logStartOffset: Offset
  readonly localStartOffset: Offset
  readonly logEndOffset: Offset
  readonly disk: DiskScheduler
  epochForOffset(offset: Offset): number
}

/**
 * The reading half of a log: from the tail cache, from the page cache on the event loop, or from files through the thread
 * pool, where background reads take turns. Segments may be truncated, removed or replaced while a read waits or runs. The
 * read is then repeated, once the files match the log again.
 */
export class LogReader {
  readonly #log: ReadLog
  readonly #health: LogHealth
  readonly #onDamage: (error: DamagedSegmentError) => boolean
  readonly #store: SegmentStore
  readonly #tail: LogTail
  readonly #recent: RecentAppends
  readonly #environment: LogEnvironment
  /** Damage that was logged: clients ask for the same offset again and again. */
  #reported: Set<string> | undefined

  constructor(options: {
    readonly log: ReadLog
    readonly health: LogHealth
    readonly onDamage: (error: DamagedSegmentError) => boolean
    readonly store: SegmentStore
    readonly tail: LogTail
    readonly recent: RecentAppends
    readonly environment: LogEnvironment
  }) {
    this.#log = options.log
    this.#health = options.health
    this.#onDamage = options.onDamage
    this.#store = options.store
    this.#tail = options.tail
    this.#recent = options.recent
    this.#environment = options.environment
  }

  /** As `PartitionLog.read`, with `isLocalOnly`. */
  read(options: ReadOptions): ReadResult | OffsetOutOfRange | Promise<ReadResult | OffsetOutOfRange> {
    this.#health.requireReadable()
    const { fetchOffset, maxBytes, minOneBatch } = options
    const { logStartOffset, localStartOffset, logEndOffset } = this.#log
    if (fetchOffset < localStartOffset || fetchOffset > logEndOffset) {
      return { outOfRange: true, logStartOffset, logEndOffset }
    }
    const endOffset = Math.min(options.endOffset, logEndOffset)
    if (fetchOffset >= endOffset) return nothingRead
    const cached = this.#tail.read(fetchOffset, endOffset, maxBytes, minOneBatch)
    if (cached !== undefined) {
      this.#environment.metrics.tailReadBytes.value += cached.sizeBytes
      return cached
    }
    const active = this.#store.segments.at(-1)
    // The log is being emptied, and has yet to get its new end.
    if (active === undefined) return nothingRead
    const bounded = { ...options, endOffset }
    return this.#readOnLoop(active, bounded) ?? this.#readFiles(bounded)
  }

  /** As `PartitionLog.isInMemory`. */
  isInMemory(offset: Offset): boolean {
    const isCached = offset >= (this.#tail.firstOffset ?? Number.POSITIVE_INFINITY)
    return isCached || this.#environment.platform.files.isVolatile || this.#recent.generationOf(offset) !== undefined
  }

  /** Undefined if the read needs the thread pool. */
  #readOnLoop(active: Segment, options: ReadOptions): ReadResult | undefined {
    const { fetchOffset, maxBytes } = options
    if (fetchOffset < active.baseOffset || !this.isInMemory(fetchOffset)) return undefined
    if (this.#store.rewriting !== undefined) return undefined
    if (maxBytes > maxSyncReadBytes && active.bytesFrom(fetchOffset) > maxSyncReadBytes) return undefined
    const startedMs = this.#environment.platform.clock.monotonic()
    try {
      const found = active.readSync(options)
      if (this.#hasMissed(fetchOffset, found?.bytes.length ?? 0, startedMs))
        this.#environment.metrics.slowBlockingReads.value++
      if (found === null) return undefined
      return found === undefined ? nothingRead : this.#result(this.#checked(options, active, found))
    } catch (error) {
      throw this.report(error)
    }
  }

  /** Corrects the guess at the page cache after a read that should have come from there. Returns true if it did not. */
  #hasMissed(offset: Offset, sizeBytes: number, startedMs: number): boolean {
    const { platform, pageCache } = this.#environment
    if (platform.files.isVolatile || !pageCache.isMiss(sizeBytes, platform.clock.monotonic() - startedMs)) return false
    const generation = this.#recent.generationOf(offset)
    if (generation !== undefined) pageCache.onMiss(generation)
    return true
  }

  /** The segment's file, as a read with these options may use it. */
  #fileOf(segment: Segment, { fetchOffset, background }: ReadOptions): Pick<FileHandle, 'read'> {
    const { platform, pageCache } = this.#environment
    const read = async (target: Uint8Array, position: number): Promise<number> => {
      if (this.isInMemory(fetchOffset)) {
        const startedMs = platform.clock.monotonic()
        const count = await segment.log.read(target, position)
        this.#hasMissed(fetchOffset, count, startedMs + poolDelayMs)
        return count
      }
      pageCache.add(target.length)
      if (background === undefined) return await segment.log.read(target, position)
      return await this.#readInTurns(segment, background, target, position)
    }
    return { read }
  }

  async #readInTurns(segment: Segment, user: DiskUser, target: Uint8Array, position: number): Promise<number> {
    const { disk } = this.#log
    let filled = 0
    while (filled < target.length) {
      const piece = target.subarray(filled, filled + pieceBytes)
      const count = await disk.run(user, piece.length, async () => {
        // A file is opened on the event loop. This brings its directory entry and inode into memory first.
        if (!segment.log.isOpen) await this.#environment.platform.files.stat(segment.log.path)
        this.#health.requireReadable()
        return await segment.log.read(piece, position + filled)
      })
      filled += count
      if (count < piece.length) break
    }
    return filled
  }

  async #readFiles(options: ReadOptions): Promise<ReadResult | OffsetOutOfRange> {
    const store = this.#store
    const { rewrites } = store
    await store.rewriting
    this.#health.requireReadable()
    const { fetchOffset, endOffset } = options
    const isInLog = fetchOffset >= this.#log.localStartOffset && endOffset <= this.#log.logEndOffset
    if (!isInLog || store.rewrites !== rewrites) return this.read(options)
    let segment = store.segments[store.indexOf(fetchOffset)]
    while (segment !== undefined && segment.baseOffset < endOffset) {
      let found: SegmentRead | undefined
      try {
        found = await segment.read(options, this.#fileOf(segment, options))
        if (found === undefined) await segment.judgeEnd(fetchOffset, options.hasCopies ?? this.#environment.isInCluster)
      } catch (error) {
        // A truncation, compaction or retention removed the file meanwhile, so read the current log.
        if (store.rewrites !== rewrites || fetchOffset < this.#log.localStartOffset) return this.read(options)
        throw this.report(error)
      }
      if (store.rewrites !== rewrites) {
        found?.release()
        return this.read(options)
      }
      store.touchIndexes(segment)
      // Undefined: the segment's last batches, up to the next segment, were compacted away.
      if (found !== undefined) {
        try {
          return this.#result(this.#checked(options, segment, found))
        } catch (error) {
          throw this.report(error)
        }
      }
      // Retention may have removed segments meanwhile, which shifts the rest.
      if (fetchOffset < this.#log.localStartOffset) return this.read(options)
      segment = store.segments[store.segments.indexOf(segment) + 1]
    }
    return nothingRead
  }

  /** As `PartitionLog.verify`. */
  async verify(log: VerifiedLog, offset: Offset, readerOf?: SegmentReader): Promise<void> {
    const store = this.#store
    await store.rewriting
    const segment = store.segments[store.indexOf(offset)]
    if (segment === undefined || !log.isOnline) return
    const damage = await verifySegment(this.#environment, log, store, segment, readerOf?.(segment))
    if (damage !== undefined) this.report(damage)
  }

  /** Reports an error of a read from a segment. Returns the error to throw. */
  report(error: unknown): unknown {
    if (error instanceof DamagedSegmentError && !this.#reported?.has(error.message)) {
      this.#reported = (this.#reported ?? new Set<string>()).add(error.message)
      const { path: file, position, message } = error
      this.#environment.logger.error({ file, position, error: message }, 'segment is damaged')
    }
    // Clients retry a storage error, but give up after a corrupt message.
    if (error instanceof DamagedSegmentError && this.#onDamage(error))
      return new StorageError(error.message, error.path, { cause: error })
    return this.#health.failRead(error)
  }

  /** With `hasCopies`, ends a read before the first batch with a wrong epoch. Throws if that leaves no batch. */
  #checked({ hasCopies }: ReadOptions, segment: Segment, found: SegmentRead): SegmentRead {
    const { bytes, position } = found
    if (hasCopies !== true) return found
    const view = new BatchView(bytes)
    const epochs = { epochAt: (offset: Offset) => this.#log.epochForOffset(offset) }
    for (let at = 0; at < bytes.length; at += view.sizeBytes) {
      if (!hasWrongEpoch(view.moveTo(bytes, at), epochs)) continue
      if (at > 0) return { ...found, bytes: bytes.subarray(0, at) }
      found.release()
      throw new DamagedSegmentError(segment.log.path, position, epochFault)
    }
    return found
  }

  #result(found: SegmentRead): ReadResult {
    const sizeBytes = found.bytes.length
    if (sizeBytes === 0) {
      found.release()
      return nothingRead
    }
    this.#environment.metrics.fileReadBytes.value += sizeBytes
    return { chunks: [found.bytes], sizeBytes, release: found.release }
  }

  /** The first record whose timestamp is at least `timestamp`, below `endOffset`. */
  findTimestamp(timestamp: number, endOffset: Offset): Promise<TimestampAndOffset | undefined> {
    return this.#search(endOffset, (log) => findTimestamp(log, timestamp))
  }

  /** The first record that has the largest timestamp, below `endOffset`. */
  findMaxTimestamp(endOffset: Offset): Promise<TimestampAndOffset | undefined> {
    return this.#search(endOffset, findMaxTimestamp)
  }

  async #search(
    endOffset: Offset,
    find: (log: SearchedLog) => Promise<TimestampAndOffset | undefined>,
  ): Promise<TimestampAndOffset | undefined> {
    const store = this.#store
    await store.rewriting
    this.#health.requireReadable()
    const segments = store.segments.slice()
    const { rewrites } = store
    let found: TimestampAndOffset | undefined
    try {
      found = await find({
        segments,
        logStartOffset: this.#log.logStartOffset,
        endOffset: Math.min(endOffset, this.#log.logEndOffset),
        offload: this.#environment.platform.offload,
        timers: this.#environment.platform.timers,
        onVisited: (segment) => store.touchIndexes(segment),
      })
    } catch (error) {
      const isSegmentGone = segments.some((segment) => !store.has(segment))
      if (store.rewrites === rewrites && !isSegmentGone) throw this.report(error)
      return await this.#search(endOffset, find)
    } finally {
      for (const segment of segments) store.touchIndexes(segment)
    }
    return store.rewrites === rewrites ? found : await this.#search(endOffset, find)
  }
}
