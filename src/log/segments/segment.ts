import { join } from 'node:path'
import { assert, type Offset } from '../../base/index.ts'
import { type Clock, replaceFile } from '../../platform/index.ts'
import { BatchView, batchHeaderBytes, checkBatchShape } from '../../protocol/index.ts'
import { DamagedSegmentError } from '../errors.ts'
import { type Remover, removeOwnFile, renameOwn } from '../own-files.ts'
import { AbortedIndex } from './aborted-index.ts'
import { scanBatches } from './batch-scan.ts'
import { BufferedFile } from './buffered-file.ts'
import type { HandlePool } from './handle-pool.ts'
import { OffsetIndex, offsetEntryBytes, TimeIndex, type TimeIndexEntry, timeEntryBytes } from './indexes.ts'
import type { BorrowedBuffer, ReadBuffers } from './read-buffers.ts'

/** Offsets in an index are int32, relative to the segment's base offset. */
export const maxRelativeOffset = 2 ** 31 - 1
/** Extra bytes to read, because the wanted batch usually begins within this distance of its index entry. */
const lookAheadBytes = 8 * 1024
const maxIndexFileBytes = 64 * 1024 * 1024
const maxAbortedFileBytes = 1024 * 1024 * 1024

/** Extensions of the files that come and go with a segment. */
export const segmentExtensions = ['log', 'index', 'timeindex', 'txnindex', 'snapshot'] as const
/** Files that stay when a compacted segment replaces one with the same base offset. */
export const inheritedExtensions: readonly string[] = ['txnindex', 'snapshot']

/** The file name that all files of a segment share: the base offset in 20 digits. */
export function segmentFileName(baseOffset: Offset, extension: string): string {
  return `${String(baseOffset).padStart(20, '0')}.${extension}`
}

export interface SegmentLimits {
  readonly segmentIndexBytes: number
  readonly indexIntervalBytes: number
}

export interface SegmentIndexes {
  readonly offsets: OffsetIndex
  readonly times: TimeIndex
}

/** Resources shared by all segments. */
export interface SegmentFiles extends Remover {
  readonly handles: HandlePool
  readonly buffers: ReadBuffers
}

/** A place between two batches. */
export interface SegmentEnd {
  readonly position: number
  /** Exclusive. */
  readonly endOffset: Offset
}

/** Whole batches out of a file; `bytes` is a view of a buffer on loan. */
export interface SegmentRead {
  readonly bytes: Buffer
  /** Of the first byte in the file. */
  readonly position: number
  release(): void
}

/**
 * A stretch of a partition's log: the `.log` file and its indexes.
 *
 * The offset and time indexes stay in memory until the segment is closed and they are stored. After that they are
 * loaded on demand, and dropped by `dropIndexes` when memory is short.
 */
export class Segment {
  readonly baseOffset: Offset
  /** First offset after the last batch; exclusive. */
  endOffset: Offset
  sizeBytes: number
  log: BufferedFile
  /** Always in memory. It can't be rebuilt from this segment alone, because a transaction may begin in an earlier one. */
  aborted = new AbortedIndex()
  /** Contents of the `.txnindex` file; empty if there is no file. */
  #storedAborted = this.aborted.bytes
  #directory: string
  readonly #files: SegmentFiles
  /** The segment was replaced or removed, and must not write under its file names. */
  #isRetired: boolean = false
  #indexes: SegmentIndexes | undefined
  /** The index files match the indexes in memory. */
  #areIndexesStored: boolean = false
  #bytesSinceEntry = 0
  /** Bytes from an earlier run that no read has checked: from the first position to the second, exclusive. */
  #uncheckedFrom = 0
  readonly #uncheckedTo: number
  /** Largest timestamp, with the last offset of its batch; undefined when it isn't known yet. */
  #largest: TimeIndexEntry | undefined
  /** `#largest` may come from the time index, which has no checksum. */
  #isLargestUnconfirmed = false
  /** Timestamp of the first batch, from which the segment's age counts; undefined when it isn't known yet. */
  #firstTimestamp: number | undefined
  readonly createdMs: number

  /** `indexes` is given for the active segment. Without it they are loaded from files. */
  constructor(options: {
    readonly files: SegmentFiles
    readonly directory: string
    readonly baseOffset: Offset
    readonly endOffset: Offset
    readonly sizeBytes: number
    readonly createdMs: number
    readonly indexes?: SegmentIndexes
  }) {
    this.#files = options.files
    this.#directory = options.directory
    this.baseOffset = options.baseOffset
    this.endOffset = options.endOffset
    this.sizeBytes = options.sizeBytes
    this.#uncheckedTo = options.sizeBytes
    this.createdMs = options.createdMs
    this.#indexes = options.indexes
    this.log = new BufferedFile(options.files.handles, this.#path('log'))
    if (options.sizeBytes === 0) this.#largest = { timestamp: -1, offset: options.baseOffset }
  }

  static empty(files: SegmentFiles, directory: string, baseOffset: Offset, createdMs: number): Segment {
    const indexes = { offsets: new OffsetIndex(baseOffset), times: new TimeIndex(baseOffset) }
    return new Segment({ files, directory, baseOffset, endOffset: baseOffset, sizeBytes: 0, createdMs, indexes })
  }

  get directory(): string {
    return this.#directory
  }

  get logName(): string {
    return segmentFileName(this.baseOffset, 'log')
  }

  useFolder(directory: string, log: BufferedFile): void {
    log.onSyncWanted = this.log.onSyncWanted
    this.log.discard()
    this.log = log
    this.#directory = directory
  }

  get indexes(): SegmentIndexes | undefined {
    return this.#indexes
  }

  /** True when a batch of `sizeBytes` doesn't fit behind `pendingBytes` not yet written. */
  isFullFor(sizeBytes: number, pendingBytes: number, segmentBytes: number, limits: SegmentLimits): boolean {
    const usedBytes = this.sizeBytes + pendingBytes
    if (usedBytes === 0) return false
    if (usedBytes + sizeBytes > segmentBytes) return true
    const { offsets, times } = this.#requireIndexes()
    return (
      offsets.count >= Math.max(1, Math.floor(limits.segmentIndexBytes / offsetEntryBytes)) ||
      // One entry is kept free for the last one, which is added when the segment is closed.
      times.count >= Math.max(1, Math.floor(limits.segmentIndexBytes / timeEntryBytes) - 1)
    )
  }

  /** Age in milliseconds by which `segment.ms` is measured: by timestamps when there are any, else by the clock. */
  ageMs(clock: Clock, nextTimestamp: number): number {
    const first = this.#firstTimestampSync()
    return first >= 0 ? nextTimestamp - first : clock.now() - this.createdMs
  }

  /** Notes the batch at `position` in the indexes: it was just appended, or is found there when they are rebuilt. */
  noteBatch(view: BatchView, position: number, limits: SegmentLimits): void {
    const { offsets, times } = this.#requireIndexes()
    const { lastOffset, sizeBytes } = view
    const maxTimestamp = largestTimestampOf(view)
    if (position === 0) this.#firstTimestamp = maxTimestamp
    if (this.#largest === undefined || maxTimestamp > this.#largest.timestamp) {
      this.#largest = { timestamp: maxTimestamp, offset: lastOffset }
    }
    if (this.#bytesSinceEntry > limits.indexIntervalBytes) {
      offsets.append(lastOffset, position)
      times.maybeAppend(this.#largest.timestamp, this.#largest.offset)
      this.#bytesSinceEntry = 0
    }
    this.#bytesSinceEntry += sizeBytes
    this.#areIndexesStored = false
    this.endOffset = lastOffset + 1
  }

  /** Adds the final entry of the time index: the segment's largest timestamp. No batch is noted after it. */
  noteLargestTimestamp(): void {
    const largest = this.#largest
    const { times } = this.#requireIndexes()
    const { count } = times
    if (largest !== undefined && this.sizeBytes > 0) times.maybeAppend(largest.timestamp, largest.offset)
    if (times.count > count) this.#areIndexesStored = false
  }

  /** Writes and syncs both index files, but not their directory. Returns false if they were current already. */
  async storeIndexes(): Promise<boolean> {
    if (this.#areIndexesStored || this.#isRetired) return false
    const { offsets, times } = this.#requireIndexes()
    this.#areIndexesStored = true
    await this.#storeFile('index', Buffer.from(offsets.stored))
    if (this.#isRetired) return false
    await this.#storeFile('timeindex', Buffer.from(times.stored))
    return true
  }

  /** Creates an empty `.index` file, unless there is one. A sync of the directory makes it durable. */
  createIndexFile(): void {
    const file = this.#files.handles.file(this.#path('index'))
    try {
      file.createSync()
    } finally {
      file.discard()
    }
  }

  /** Loads the `.txnindex` file. Returns false if it is damaged. */
  async loadAborted(): Promise<boolean> {
    const bytes = await this.#files.handles.files.readFile(this.#path('txnindex'), maxAbortedFileBytes)
    if (bytes === undefined) return true
    this.#storedAborted = bytes
    const loaded = new AbortedIndex(bytes)
    if (loaded.findDamage(this.baseOffset) !== undefined) return false
    this.aborted = loaded
    return true
  }

  /** Makes the `.txnindex` file match `aborted`, atomically and durably. `previous` owned the file until now. */
  async storeAborted(previous: Segment = this): Promise<void> {
    const { files } = this.#files.handles
    const { bytes } = this.aborted
    const isStored = bytes.equals(previous.#storedAborted)
    this.#storedAborted = bytes
    if (isStored) return
    if (bytes.length > 0)
      return await replaceFile(files, this.directory, segmentFileName(this.baseOffset, 'txnindex'), bytes)
    await removeOwnFile(this.#files, this.#path('txnindex'))
    await files.syncDirectory(this.directory)
  }

  /** How far before the end of the segment a read at `offset` begins; infinity when the indexes are not in memory. */
  bytesFrom(offset: Offset): number {
    return this.#indexes === undefined
      ? Number.POSITIVE_INFINITY
      : this.sizeBytes - this.#indexes.offsets.lookup(offset)
  }

  /**
   * Whole batches, as `PartitionLog.read` says, maybe none; undefined when the segment's last batch lies before
   * `fetchOffset`. `null`: the indexes must be loaded first.
   */
  readSync(
    fetchOffset: Offset,
    endOffset: Offset,
    maxBytes: number,
    minOneBatch: boolean,
  ): SegmentRead | undefined | null {
    if (this.#indexes === undefined) return null
    let position = this.#indexes.offsets.lookup(fetchOffset)
    let wanted = firstReadBytes(maxBytes)
    while (position < this.sizeBytes) {
      const buffer = this.#files.buffers.borrow(Math.min(wanted, this.sizeBytes - position))
      const count = this.log.readSync(buffer.bytes, position)
      const cut = this.#cut(buffer, count, position, fetchOffset, endOffset, maxBytes, minOneBatch)
      if (cut.kind === 'found') return cut.read
      buffer.release()
      if (cut.kind === 'none') return undefined
      position = cut.position
      wanted = cut.wantedBytes
    }
    return undefined
  }

  /** As `readSync`, through the thread pool. */
  async read(
    fetchOffset: Offset,
    endOffset: Offset,
    maxBytes: number,
    minOneBatch: boolean,
  ): Promise<SegmentRead | undefined> {
    const { offsets } = await this.loadIndexes()
    let position = offsets.lookup(fetchOffset)
    let wanted = firstReadBytes(maxBytes)
    while (position < this.sizeBytes) {
      const buffer = this.#files.buffers.borrow(Math.min(wanted, this.sizeBytes - position))
      const count = await this.log.read(buffer.bytes, position)
      const cut = this.#cut(buffer, count, position, fetchOffset, endOffset, maxBytes, minOneBatch)
      if (cut.kind === 'found') return cut.read
      buffer.release()
      if (cut.kind === 'none') return undefined
      position = cut.position
      wanted = cut.wantedBytes
    }
    return undefined
  }

  /** Position of the batch that holds `offset` or is the first after it; `sizeBytes` when there is none. */
  async positionOf(offset: Offset): Promise<number> {
    const { offsets } = await this.loadIndexes()
    let found = this.sizeBytes
    await this.scan(offsets.lookup(offset), (view, position) => {
      if (view.lastOffset < offset) return true
      found = position
      return false
    })
    return found
  }

  /** Visits the headers of the batches from `position` on, until `visit` answers false. Damage is a `StorageError`. */
  async scan(position: number, visit: (view: BatchView, position: number) => boolean): Promise<void> {
    let nextOffset = this.baseOffset
    const found = await scanBatches({
      file: this.log,
      buffers: this.#files.buffers,
      from: position,
      to: this.sizeBytes,
      verifyCrc: false,
      visit: (view, at) => {
        // Indexes and producer state rely on rising offsets, and the CRC doesn't cover the base offset.
        if (view.baseOffset < nextOffset) throw this.#damage(at, 'offset goes back')
        nextOffset = view.lastOffset + 1
        return visit(view, at)
      },
    })
    if (found.fault !== undefined) throw this.#damage(found.endPosition, found.fault)
  }

  /** Visits the headers of all batches before the first damaged one. Returns true if there is none. */
  async scanUntilDamage(visit: (view: BatchView, position: number) => void): Promise<boolean> {
    try {
      await this.scan(0, (view, position) => {
        visit(view, position)
        return true
      })
      return true
    } catch (error) {
      if (error instanceof DamagedSegmentError) return false
      throw error
    }
  }

  /** Largest timestamp with its batch; timestamp -1 in an empty segment. */
  async largestTimestamp(): Promise<TimeIndexEntry> {
    if (this.#largest === undefined) {
      const { times } = await this.loadIndexes()
      this.#largest ??= times.last ?? { timestamp: -1, offset: this.baseOffset }
      this.#isLargestUnconfirmed = true
    }
    return this.#largest
  }

  /** Compares a largest timestamp from the time index with its batch. Returns true if it was too low, and is raised. */
  async correctLargestTimestamp(): Promise<boolean> {
    if (!this.#isLargestUnconfirmed) return false
    const { offset } = await this.largestTimestamp()
    const { offsets } = await this.loadIndexes()
    let timestamp = -1
    await this.scan(offsets.lookup(offset), (view) => {
      if (view.lastOffset === offset) timestamp = largestTimestampOf(view)
      return view.lastOffset < offset
    }).catch((error: unknown) => {
      // A damaged segment must still expire.
      if (!(error instanceof DamagedSegmentError)) throw error
    })
    this.#isLargestUnconfirmed = false
    if (timestamp <= (this.#largest?.timestamp ?? -1)) return false
    this.#largest = { timestamp, offset }
    return true
  }

  /** Timestamp of the first batch; -1 when it has none, or there is no batch. */
  async firstTimestamp(): Promise<number> {
    if (this.#firstTimestamp === undefined && this.sizeBytes > 0) {
      const header = Buffer.alloc(batchHeaderBytes)
      await this.log.read(header, 0)
      this.#firstTimestamp = new BatchView(header).maxTimestamp
    }
    return this.#firstTimestamp ?? -1
  }

  /** Loads the index files, or rebuilds them from the log when they are missing or wrong. */
  async loadIndexes(): Promise<SegmentIndexes> {
    if (this.#indexes !== undefined) return this.#indexes
    const { files } = this.#files.handles
    const stored = await Promise.all([
      files.readFile(this.#path('index'), maxIndexFileBytes),
      files.readFile(this.#path('timeindex'), maxIndexFileBytes),
    ])
    if (this.#indexes !== undefined) return this.#indexes
    const checked = await this.#checkedIndexes(stored[0], stored[1])
    const { loaded, mustStore } =
      checked === undefined ? await this.#rebuiltIndexes() : { loaded: checked, mustStore: false }
    if (this.#indexes !== undefined) return this.#indexes
    this.#indexes = loaded
    this.#areIndexesStored = !mustStore
    // Rebuilt indexes are stored for the next load.
    await this.storeIndexes()
    return loaded
  }

  /** Gives their memory back; they are stored. */
  dropIndexes(): void {
    this.#indexes = undefined
  }

  /** Memory of the indexes. */
  get indexBytes(): number {
    return this.#indexes === undefined ? 0 : this.#indexes.offsets.capacityBytes + this.#indexes.times.capacityBytes
  }

  /** Starts the indexes afresh, for `noteBatch` to fill them again from the first batch. */
  resetIndexes(): void {
    this.#indexes = { offsets: new OffsetIndex(this.baseOffset), times: new TimeIndex(this.baseOffset) }
    this.#areIndexesStored = false
    this.#bytesSinceEntry = 0
    this.#largest = { timestamp: -1, offset: this.baseOffset }
    this.#firstTimestamp = undefined
    this.endOffset = this.baseOffset
  }

  /** Names of the index files. */
  get indexNames(): readonly string[] {
    return ['index', 'timeindex'].map((extension) => segmentFileName(this.baseOffset, extension))
  }

  /** Marks the index files as current: they were written when the segment was closed. */
  noteIndexesStored(): void {
    this.#areIndexesStored = true
  }

  /** Makes this the active segment, with the results of a scan from the last index entry. */
  resume(endOffset: Offset, largest: TimeIndexEntry): void {
    this.endOffset = endOffset
    this.#largest = largest
    this.#isLargestUnconfirmed = true
    this.#bytesSinceEntry = this.sizeBytes - this.#requireIndexes().offsets.lastPosition
  }

  /** The segment's end without the batch that holds `offset` and all later ones. */
  async endBefore(offset: Offset): Promise<SegmentEnd> {
    const { offsets } = await this.loadIndexes()
    // Scan from a batch that stays, because the last one before the cut gives the new end offset.
    let position = offsets.lookup(offset - 1)
    let endOffset = this.baseOffset
    await this.scan(position, (view, at) => {
      if (view.lastOffset >= offset) return false
      endOffset = view.lastOffset + 1
      position = at + view.sizeBytes
      return true
    })
    return { position, endOffset }
  }

  /** Truncates at a result of `endBefore`, and syncs the file. Returns the number of bytes removed. */
  async truncateTo({ position, endOffset }: SegmentEnd): Promise<number> {
    const { offsets, times } = await this.loadIndexes()
    const before = this.sizeBytes
    await this.log.truncate(position)
    await this.log.sync()
    this.sizeBytes = position
    this.#areIndexesStored = false
    offsets.truncateTo(endOffset)
    times.truncateTo(endOffset)
    let largest = times.last ?? { timestamp: -1, offset: this.baseOffset }
    await this.scan(offsets.lastPosition, (view) => {
      const timestamp = largestTimestampOf(view)
      if (timestamp > largest.timestamp) largest = { timestamp, offset: view.lastOffset }
      return true
    })
    if (position === 0) this.#firstTimestamp = undefined
    this.resume(endOffset, largest)
    return before - position
  }

  /** Syncs the file even if this process didn't write to it: after a crash its bytes may be in the page cache only. */
  async syncAll(): Promise<void> {
    await this.log.sync({ always: true })
  }

  /** Removes the files at once. Reads in flight keep their handles. */
  async remove(): Promise<void> {
    this.retire()
    for (const extension of segmentExtensions) await removeOwnFile(this.#files, this.#path(extension))
  }

  /** Stops opening and writing files, because they are about to be removed. Reads in flight keep their handles. */
  retire(): void {
    this.#isRetired = true
    this.log.discard()
  }

  /** Renames the files to `.deleted`, except those with a `kept` extension. Returns the new paths, to be removed later. */
  async renameToDeleted(kept: readonly string[] = []): Promise<string[]> {
    this.retire()
    const { files } = this.#files.handles
    const renamed: string[] = []
    for (const extension of segmentExtensions) {
      if (kept.includes(extension)) continue
      const path = this.#path(extension)
      if ((await files.stat(path)) === undefined) continue
      await renameOwn(files, path, `${path}.deleted`)
      renamed.push(`${path}.deleted`)
    }
    return renamed
  }

  #path(extension: string): string {
    return join(this.directory, segmentFileName(this.baseOffset, extension))
  }

  #requireIndexes(): SegmentIndexes {
    assert(this.#indexes !== undefined, 'the segment that takes appends has its indexes in memory')
    return this.#indexes
  }

  #damage(position: number, fault: string): DamagedSegmentError {
    return new DamagedSegmentError(this.log.path, position, fault)
  }

  async #storeFile(extension: string, content: Buffer): Promise<void> {
    const file = this.#files.handles.file(this.#path(extension))
    try {
      await file.write([content], 0)
      await file.truncate(content.length)
      await file.sync()
    } finally {
      file.discard()
    }
  }

  /** The indexes of two files; undefined when one is missing or contradicts the log. */
  async #checkedIndexes(offsetBytes?: Buffer, timeBytes?: Buffer): Promise<SegmentIndexes | undefined> {
    if (offsetBytes === undefined || timeBytes === undefined) return undefined
    if (offsetBytes.length % offsetEntryBytes !== 0 || timeBytes.length % timeEntryBytes !== 0) return undefined
    const offsets = new OffsetIndex(this.baseOffset, offsetBytes)
    const times = new TimeIndex(this.baseOffset, timeBytes)
    if (!offsets.isSane(this.sizeBytes) || !times.isSane()) return undefined
    if (times.last !== undefined && times.last.offset >= this.endOffset) return undefined
    // Each entry of the time index but the last was made together with one of the offset index.
    if (times.count - 1 > offsets.count) return undefined
    if (this.sizeBytes === 0) return { offsets, times }
    const header = Buffer.alloc(batchHeaderBytes)
    const view = new BatchView(header)
    if (times.count === 0) {
      await this.log.read(header, 0)
      if (largestTimestampOf(view) >= 0) return undefined
    }
    if (offsets.count === 0) return { offsets, times }
    await this.log.read(header, offsets.lastPosition)
    return view.magic === 2 && view.lastOffset === offsets.lastOffset ? { offsets, times } : undefined
  }

  /** Indexes of a damaged segment end at the damage. They are not stored, since the segment may be restored. */
  async #rebuiltIndexes(): Promise<{ loaded: SegmentIndexes; mustStore: boolean }> {
    const rebuilt = new Segment({
      files: this.#files,
      directory: this.directory,
      baseOffset: this.baseOffset,
      endOffset: this.baseOffset,
      sizeBytes: 0,
      createdMs: this.createdMs,
      indexes: { offsets: new OffsetIndex(this.baseOffset), times: new TimeIndex(this.baseOffset) },
    })
    const isWhole = await this.scanUntilDamage((view, position) => {
      if (view.lastOffset >= this.endOffset) throw this.#damage(position, 'offset jumps')
      rebuilt.noteBatch(view, position, { segmentIndexBytes: maxIndexFileBytes, indexIntervalBytes: 4096 })
    })
    rebuilt.sizeBytes = this.sizeBytes
    rebuilt.noteLargestTimestamp()
    return { loaded: rebuilt.#requireIndexes(), mustStore: isWhole }
  }

  #firstTimestampSync(): number {
    if (this.#firstTimestamp === undefined) {
      if (this.sizeBytes === 0) return -1
      const header = Buffer.alloc(batchHeaderBytes)
      this.log.readSync(header, 0)
      this.#firstTimestamp = new BatchView(header).maxTimestamp
    }
    return this.#firstTimestamp
  }

  /** Checks the CRC of a batch from an earlier run. Some clients check none. Batches of this run were checked on arrival. */
  #isIntact(view: BatchView, position: number): boolean {
    if (position >= this.#uncheckedTo || position < this.#uncheckedFrom) return true
    if (view.computeCrc() !== view.crc) return false
    if (position === this.#uncheckedFrom) this.#uncheckedFrom += view.sizeBytes
    return true
  }

  /** Finds the batches to give in `buffer`, which holds `count` bytes of the file from `position` on. */
  #cut(
    buffer: BorrowedBuffer,
    count: number,
    position: number,
    fetchOffset: Offset,
    endOffset: Offset,
    maxBytes: number,
    minOneBatch: boolean,
  ): Cut {
    const { bytes } = buffer
    const view = new BatchView(bytes)
    let start = -1
    let end = 0
    let at = 0
    let previousAt = 0
    let nextOffset = this.baseOffset
    const rest = this.sizeBytes - position
    while (at < rest) {
      const available = count - at
      if (available < batchHeaderBytes) {
        if (start >= 0) break
        if (count < bytes.length || rest - at < batchHeaderBytes) throw this.#damage(position + at, 'truncated')
        return { kind: 'more', position: position + at, wantedBytes: firstReadBytes(maxBytes) }
      }
      const shape = checkBatchShape(bytes, at, rest)
      if (shape !== 'ok') {
        if (start >= 0) break // the next read reports it
        throw this.#damage(position + at, shape)
      }
      view.moveTo(bytes, at)
      const { sizeBytes, lastOffset } = view
      // The CRC doesn't cover the base offset. If offsets go back, either batch may be the wrong one.
      const goesBack = view.baseOffset < nextOffset
      if (goesBack || lastOffset >= this.endOffset) {
        if (goesBack) end = previousAt
        if (start >= 0 && end > start) break
        throw this.#damage(position + at, goesBack ? 'offset goes back' : 'offset jumps')
      }
      previousAt = at
      nextOffset = lastOffset + 1
      if (lastOffset < fetchOffset) {
        at += sizeBytes
        if (at > count) return { kind: 'more', position: position + at, wantedBytes: firstReadBytes(maxBytes) }
        continue
      }
      const isFirst = start < 0
      if (isFirst) {
        start = at
        end = at
      }
      if (lastOffset >= endOffset) break
      if (at + sizeBytes - start > maxBytes && !(isFirst && minOneBatch)) break
      if (at + sizeBytes > count) {
        if (!isFirst) break
        return { kind: 'more', position: position + at, wantedBytes: Math.max(sizeBytes, maxBytes) }
      }
      if (!this.#isIntact(view, position + at)) {
        if (!isFirst) break
        throw this.#damage(position + at, 'crc')
      }
      at += sizeBytes
      end = at
    }
    if (start < 0) return { kind: 'none' }
    const read = { bytes: bytes.subarray(start, end), position: position + start, release: buffer.release }
    return { kind: 'found', read }
  }
}

/** Largest timestamp of a batch's records. It is -1 for a batch that compaction emptied, despite its header. */
export function largestTimestampOf(view: BatchView): number {
  return view.recordCount === 0 ? -1 : view.maxTimestamp
}

type Cut =
  | { readonly kind: 'found'; readonly read: SegmentRead }
  | { readonly kind: 'none' }
  | { readonly kind: 'more'; readonly position: number; readonly wantedBytes: number }

function firstReadBytes(maxBytes: number): number {
  return Math.max(batchHeaderBytes, maxBytes) + lookAheadBytes
}
