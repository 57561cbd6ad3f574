import { join } from 'node:path'
import { assert, type Offset } from '../../../foundation/base/index.ts'
import type { FileHandle, Platform } from '../../../foundation/platform/index.ts'
import { BatchView, batchHeaderBytes } from '../../../foundation/protocol/index.ts'
import { DamagedSegmentError } from '../errors.ts'
import { lostEndFault } from '../integrity/segment-check.ts'
import { judge } from '../integrity/verdicts.ts'
import { type Remover, removeOwnFile, renameOwn } from '../own-files.ts'
import { readAborted, writeAborted } from './aborted-file.ts'
import { AbortedIndex } from './aborted-index.ts'
import { offsetFaultOf, scanBatches } from './batch-scan.ts'
import { BufferedFile } from './buffered-file.ts'
import type { HandlePool } from './handle-pool.ts'
import {
  beginsWithBatch,
  checkedIndexes,
  checkedPosition,
  hasTimestamp,
  maxIndexFileBytes,
  readIndexFiles,
  readLastIndexedOffset,
} from './index-check.ts'
import { readIndexEnds } from './index-ends.ts'
import { areFull, emptyIndexes, largestTimestampOf, type SegmentIndexes, type TimeIndexEntry } from './indexes.ts'
import { segmentExtensions, segmentFileName } from './partition-files.ts'
import type { ReadBuffers } from './read-buffers.ts'
import { guessedEntry, readSizeAt } from './read-size.ts'
import { type SegmentRead, selectBatches, type WantedBatches } from './select-batches.ts'
import { TimestampCheck } from './timestamp-check.ts'

/** Offsets in an index are int32, relative to the segment's base offset. */
export const maxRelativeOffset = 2 ** 31 - 1

/** Positions in an index are int32 too, so no segment may be larger than this. */
export const maxSegmentBytes = 2 ** 31 - 1

/** The `endOffset` of a scan that is to find the segment's end. */
export const unknownEnd: Offset = Number.POSITIVE_INFINITY

/** Files that stay when a compacted segment replaces one with the same base offset. */
export const inheritedExtensions: readonly string[] = ['txnindex', 'txnsum', 'snapshot']

export interface SegmentLimits {
  readonly segmentIndexBytes: number
  readonly indexIntervalBytes: number
}

/** Resources shared by all segments. */
export interface SegmentFiles extends Remover {
  readonly platform: Platform
  readonly handles: HandlePool
  readonly buffers: ReadBuffers
}

/** A position between two batches. */
export interface SegmentEnd {
  readonly position: number
  /** Exclusive. */
  readonly endOffset: Offset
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
  readonly timestampCheck: TimestampCheck
  /** Always in memory. It can't be rebuilt from this segment alone, because a transaction may begin in an earlier one. */
  aborted = new AbortedIndex()
  /** Contents of the `.txnindex` file; empty if there is no file, and undefined if it must be written again. */
  #storedAborted: Buffer | undefined = this.aborted.bytes
  #directory: string
  readonly #files: SegmentFiles
  /** The segment was replaced or removed, and must not write under its file names. */
  #isRetired: boolean = false
  #indexes: SegmentIndexes | undefined
  /** The index files match the indexes in memory. */
  #areIndexesStored: boolean = false
  /** The highest offset in the index files, kept until they are written again. Each read that ends in a gap needs it. */
  #lastIndexedOffset: Promise<Offset> | undefined
  #hasWarnedOfLoss = false
  /** A wrong `guessedEntry` costs a whole read, so a segment makes only one. */
  #hasGuessedWrong = false
  #bytesSinceEntry = 0
  /** Position of the last batch; 0 if it is unknown. */
  #lastPosition = 0
  /** The `segment.index.bytes` under which the indexes were found to have room; 0 after they have changed. */
  #roomyIndexBytes = 0
  /** The fields of `#largest`. Most appends change them, and an object for each would reach the old generation. */
  #largestTimestamp = Number.NaN
  #largestOffset: Offset = 0
  /** `#largest` may come from the time index, which has no checksum. */
  #isLargestUnconfirmed = false
  /** Timestamp of the first batch, from which the segment's age counts; undefined when it isn't known yet. */
  #firstTimestamp: number | undefined
  readonly createdMs: number
  /** The time of the last append since the log was opened; NaN without one. */
  #appendedMs = Number.NaN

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
    this.createdMs = options.createdMs
    this.#indexes = options.indexes
    this.log = new BufferedFile(options.files.handles, this.#path('log'))
    this.timestampCheck = new TimestampCheck(this, options.files.platform)
    if (options.sizeBytes === 0) this.#largest = { timestamp: -1, offset: options.baseOffset }
  }

  static empty(files: SegmentFiles, directory: string, baseOffset: Offset, createdMs: number): Segment {
    const indexes = emptyIndexes(baseOffset)
    return new Segment({ files, directory, baseOffset, endOffset: baseOffset, sizeBytes: 0, createdMs, indexes })
  }

  /** Largest timestamp, with the last offset of its batch; undefined when it isn't known yet. */
  get #largest(): TimeIndexEntry | undefined {
    return Number.isNaN(this.#largestTimestamp)
      ? undefined
      : { timestamp: this.#largestTimestamp, offset: this.#largestOffset }
  }

  set #largest(entry: TimeIndexEntry | undefined) {
    this.#largestTimestamp = entry?.timestamp ?? Number.NaN
    this.#largestOffset = entry?.offset ?? 0
  }

  get directory(): string {
    return this.#directory
  }

  get logName(): string {
    return segmentFileName(this.baseOffset, 'log')
  }

  useDirectory(directory: string, log: BufferedFile): void {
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
    if (this.#roomyIndexBytes === limits.segmentIndexBytes) return false
    if (areFull(this.#requireIndexes(), limits.segmentIndexBytes)) return true
    this.#roomyIndexBytes = limits.segmentIndexBytes
    return false
  }

  /** Age in milliseconds by which `segment.ms` is measured: by timestamps when there are any, else by the clock. */
  ageMs(nowMs: number, nextTimestamp: number): number {
    const first = this.#firstTimestamp ?? -1
    return first >= 0 ? nextTimestamp - first : nowMs - this.createdMs
  }

  /** Notes the batch at `position` in the indexes: it was just appended, or is found there when they are rebuilt. */
  noteBatch(view: BatchView, position: number, limits: SegmentLimits): void {
    const { lastOffset, sizeBytes } = view
    const maxTimestamp = largestTimestampOf(view)
    if (position === 0) this.#firstTimestamp = view.recordCount === 0 ? -1 : view.headerTimestamp
    if (Number.isNaN(this.#largestTimestamp) || maxTimestamp > this.#largestTimestamp) {
      this.#largestTimestamp = maxTimestamp
      this.#largestOffset = lastOffset
    }
    if (this.#bytesSinceEntry > limits.indexIntervalBytes) {
      const { offsets, times } = this.#requireIndexes()
      offsets.append(lastOffset, position)
      times.maybeAppend(this.#largestTimestamp, this.#largestOffset)
      this.#roomyIndexBytes = 0
      this.#bytesSinceEntry = 0
    }
    this.#bytesSinceEntry += sizeBytes
    this.#lastPosition = position
    this.#areIndexesStored = false
    this.endOffset = lastOffset + 1
  }

  /** Adds the final entries of the indexes: the largest timestamp, and the last batch, which shows a later cut. */
  noteEnd(): void {
    const largest = this.#largest
    const { offsets, times } = this.#requireIndexes()
    const count = offsets.count + times.count
    if (this.#lastPosition > offsets.lastPosition) offsets.append(this.endOffset - 1, this.#lastPosition)
    if (largest !== undefined && this.sizeBytes > 0) times.maybeAppend(largest.timestamp, largest.offset)
    if (offsets.count + times.count > count) this.#areIndexesStored = false
    this.#roomyIndexBytes = 0
  }

  /** Writes and syncs both index files, but not their directory. Returns false if they were current already. */
  async storeIndexes(): Promise<boolean> {
    if (this.#areIndexesStored || this.#isRetired) return false
    const { offsets, times } = this.#requireIndexes()
    this.#areIndexesStored = true
    await this.#storeFile('index', Buffer.from(offsets.stored))
    if (this.#isRetired) return false
    await this.#storeFile('timeindex', Buffer.from(times.stored))
    await this.timestampCheck.store()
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
    const { bytes, state } = await readAborted(this.#files.handles.files, this.#stem)
    const loaded = new AbortedIndex(bytes)
    this.#storedAborted = state === 'sound' ? bytes : undefined
    if (state === 'damaged' || loaded.findDamage(this.baseOffset) !== undefined) return false
    this.aborted = loaded
    return true
  }

  /** Makes the `.txnindex` file match `aborted`, durably. `previous` owned the file until now. */
  async storeAborted(previous: Segment = this): Promise<void> {
    const { bytes } = this.aborted
    const isStored = previous.#storedAborted?.equals(bytes)
    if (!isStored) await writeAborted(this.#files, this.#stem, bytes)
    this.#storedAborted = bytes
  }

  /** Writes the `.txnindex` file again if it has changed since it was stored. Returns true if it had. */
  async restoreAborted(): Promise<boolean> {
    const stored = this.#storedAborted
    if (!stored?.length) return false
    const found = await readAborted(this.#files.handles.files, this.#stem).catch(() => undefined)
    if (found?.state === 'sound') return false
    await writeAborted(this.#files, this.#stem, stored)
    return true
  }

  /** How far before the end of the segment a read at `offset` begins; infinity when the indexes are not in memory. */
  bytesFrom(offset: Offset): number {
    return this.#indexes === undefined
      ? Number.POSITIVE_INFINITY
      : this.sizeBytes - this.#indexes.offsets.lookup(offset)
  }

  /**
   * Whole batches, as `PartitionLog.read` says, maybe none; undefined when the segment's last batch lies before
   * `fetchOffset`. `null`: only `read` can tell, because it must load the indexes, or check an entry or a gap.
   */
  readSync(wanted: WantedBatches): SegmentRead | undefined | null {
    if (this.#indexes === undefined) return null
    const { offsets } = this.#indexes
    const entry = offsets.floor(wanted.fetchOffset)
    const start = entry?.position ?? 0
    let position = start
    let wantedBytes: number | undefined
    while (position < this.sizeBytes) {
      wantedBytes ??= readSizeAt(position, wanted, offsets, this.sizeBytes)
      const buffer = this.#files.buffers.borrow(Math.min(wantedBytes, this.sizeBytes - position))
      const count = this.log.readSync(buffer.bytes, position)
      const isMisled = position === entry?.position && !beginsWithBatch(buffer.bytes.subarray(0, count), entry.offset)
      const selected = isMisled ? undefined : selectBatches(this, { buffer, count, position }, wanted)
      if (selected?.kind === 'found' && !(selected.followsGap && selected.read.position > start)) return selected.read
      if (selected?.kind === 'found') selected.read.release()
      else buffer.release()
      if (selected?.kind !== 'more') return null
      position = selected.position
      wantedBytes = selected.wantedBytes
    }
    return position > start ? null : undefined
  }

  /** As `readSync`, through the thread pool. `file` stands in for the segment's own. */
  async read(wanted: WantedBatches, file: Pick<FileHandle, 'read'> = this.log): Promise<SegmentRead | undefined> {
    const { fetchOffset } = wanted
    const { offsets } = await this.loadIndexes()
    const guess = this.#hasGuessedWrong ? undefined : guessedEntry(fetchOffset, offsets, this.sizeBytes)
    let entry = guess ?? offsets.floor(fetchOffset)
    let start = entry?.position ?? 0
    let position = start
    let wantedBytes: number | undefined
    let found: SegmentRead | undefined
    while (position < this.sizeBytes && found === undefined) {
      wantedBytes ??= readSizeAt(position, wanted, offsets, this.sizeBytes)
      const buffer = this.#files.buffers.borrow(Math.min(wantedBytes, this.sizeBytes - position))
      const count = await file.read(buffer.bytes, position)
      const bytes = buffer.bytes.subarray(0, count)
      if (position === entry?.position && !beginsWithBatch(bytes, entry.offset, guess && fetchOffset)) {
        buffer.release()
        this.#hasGuessedWrong ||= guess !== undefined
        entry = wantedBytes = undefined
        position = start = await this.positionBefore(fetchOffset)
        continue
      }
      const selected = selectBatches(this, { buffer, count, position }, wanted)
      if (selected.kind === 'found' && !selected.followsGap) return selected.read
      if (selected.kind === 'found') found = selected.read
      else buffer.release()
      if (selected.kind !== 'more') break
      position = selected.position
      wantedBytes = selected.wantedBytes
    }
    // The batch with `fetchOffset` may be among those that were skipped, if damage has lowered its last offset.
    const to = found?.position ?? this.sizeBytes
    try {
      if (to > start) await this.scan(start, () => true, { to, verifyCrc: true })
    } catch (error) {
      found?.release()
      throw error
    }
    return found
  }

  /** The position of a batch that ends at or below `offset`, the nearest that the index has; otherwise 0. */
  async positionBefore(offset: Offset): Promise<number> {
    return await checkedPosition(this, (await this.loadIndexes()).offsets, offset)
  }

  /** True unless the entry of the time index contradicts its batch. */
  async confirms(entry: TimeIndexEntry): Promise<boolean> {
    return await hasTimestamp(this, this.#files.buffers, (await this.loadIndexes()).offsets, entry)
  }

  /** Position of the batch that holds `offset` or is the first after it; `sizeBytes` when there is none. */
  async positionOf(offset: Offset): Promise<number> {
    let found = this.sizeBytes
    const visit = (view: BatchView, position: number) => {
      if (view.lastOffset < offset) return true
      found = position
      return false
    }
    await this.scan(await this.positionBefore(offset), visit)
    return found
  }

  /**
   * Visits the headers of the batches from `position` on, until `visit` answers false. Damage is a `StorageError`.
   * A batch at or above `endOffset` is damage too: a flipped bit in a base offset would otherwise stop a search too early.
   */
  async scan(
    position: number,
    visit: (view: BatchView, position: number) => boolean,
    { to = this.sizeBytes, verifyCrc = false, endOffset = this.endOffset } = {},
  ): Promise<void> {
    let nextOffset = this.baseOffset
    const found = await scanBatches({
      file: this.log,
      buffers: this.#files.buffers,
      from: position,
      to,
      verifyCrc,
      visit: (view, at) => {
        const { baseOffset, lastOffset } = view
        const fault = offsetFaultOf(baseOffset, lastOffset, nextOffset, endOffset)
        if (fault !== undefined) throw this.#damage(at, fault)
        nextOffset = lastOffset + 1
        return visit(view, at)
      },
    })
    if (found.fault !== undefined) throw this.#damage(found.endPosition, found.fault)
  }

  /** The batches that begin within `minBytes` from `position`, up to a damaged one. Throws if that is the first. */
  async readBatches(position: number, minBytes: number): Promise<Buffer> {
    let end = position
    const visit = (view: BatchView, at: number) => {
      end = at + view.sizeBytes
      return end < position + minBytes
    }
    await this.scan(position, visit).catch((error: unknown) => {
      if (end === position || !(error instanceof DamagedSegmentError)) throw error
    })
    const batches = Buffer.allocUnsafe(end - position)
    if ((await this.log.read(batches, position)) < batches.length) throw this.#damage(position, 'truncated')
    return batches
  }

  /** Visits the headers of all batches before the first damaged one. Returns true if there is none. */
  async scanUntilDamage(
    visit: (view: BatchView, position: number) => void,
    endOffset = this.endOffset,
  ): Promise<boolean> {
    try {
      const visitAll = (view: BatchView, position: number) => {
        visit(view, position)
        return true
      }
      await this.scan(0, visitAll, { endOffset })
      return true
    } catch (error) {
      if (error instanceof DamagedSegmentError) return false
      throw error
    }
  }

  /** The end of the last batch, read from the last index entry on. Undefined if damage hides it. Changes no file. */
  async readEndOffset(): Promise<Offset | undefined> {
    const ends = await readIndexEnds(this.#files.handles.files, this.#stem)
    const indexes = await checkedIndexes(this, this.#files.buffers, ends?.offsets, ends?.times)
    let endOffset = this.baseOffset
    const visit = (view: BatchView) => {
      endOffset = view.lastOffset + 1
      return true
    }
    try {
      await this.scan(indexes?.offsets.lastPosition ?? 0, visit)
      return endOffset
    } catch (error) {
      if (error instanceof DamagedSegmentError) return undefined
      throw error
    }
  }

  /** Largest timestamp of the headers, with its batch; timestamp -1 in an empty segment. */
  async largestTimestamp(): Promise<TimeIndexEntry> {
    if (this.#largest === undefined) {
      const { times } = await this.#indexEnds()
      this.#largest ??= times.last ?? { timestamp: -1, offset: this.baseOffset }
      this.#isLargestUnconfirmed = true
    }
    return this.#largest
  }

  /** As `largestTimestamp`, with the records that `timestampCheck` has found so far. */
  async newestTimestamp(): Promise<number> {
    return Math.max((await this.largestTimestamp()).timestamp, this.timestampCheck.largestTimestamp)
  }

  /** As `largestTimestamp`, without reading the index: NaN until that was read. */
  get knownLargestTimestamp(): number {
    return this.#largestTimestamp
  }

  /** True after an append since the log was opened. */
  get hasNewAppends(): boolean {
    return !Number.isNaN(this.#appendedMs)
  }

  noteAppendTime(): void {
    this.#appendedMs = this.#files.platform.clock.now()
  }

  /** The time of the last write. The file's own time lacks bytes that are only in the journal, and ignores a manual clock. */
  async modifiedMs(): Promise<number> {
    if (this.hasNewAppends) return this.#appendedMs
    return (await this.#files.platform.files.stat(this.log.path))?.modifiedMs ?? this.createdMs
  }

  /** Indexes that may have only the entries of `readIndexEnds`. Callers visit every segment, so none stay in memory. */
  async #indexEnds(): Promise<SegmentIndexes> {
    if (this.#indexes !== undefined) return this.#indexes
    const ends = await readIndexEnds(this.#files.handles.files, this.#stem)
    return (await checkedIndexes(this, this.#files.buffers, ends?.offsets, ends?.times)) ?? (await this.loadIndexes())
  }

  /** Compares a largest timestamp from the time index with the batches from there on. Returns true if it was raised. */
  async correctLargestTimestamp(): Promise<boolean> {
    if (!this.#isLargestUnconfirmed) return false
    const before = await this.largestTimestamp()
    let largest = before
    const { offsets } = await this.#indexEnds()
    await this.scan(await checkedPosition(this, offsets, before.offset), (view) => {
      const timestamp = largestTimestampOf(view)
      if (timestamp > largest.timestamp) largest = { timestamp, offset: view.lastOffset }
      return true
    }).catch((error: unknown) => {
      // A damaged segment must still expire.
      if (!(error instanceof DamagedSegmentError)) throw error
    })
    this.#isLargestUnconfirmed = false
    if (largest.timestamp <= (this.#largest?.timestamp ?? -1)) return false
    this.#largest = largest
    return true
  }

  /** Timestamp of the first batch; -1 when it has none, or there is no batch. */
  async firstTimestamp(): Promise<number> {
    if (this.#firstTimestamp === undefined && this.sizeBytes > 0) {
      const header = Buffer.alloc(batchHeaderBytes)
      await this.log.read(header, 0)
      this.#firstTimestamp = new BatchView(header).headerTimestamp
    }
    return this.#firstTimestamp ?? -1
  }

  /**
   * Loads the index files, or rebuilds them from the log when they are missing or wrong. Rebuilt indexes are stored for the
   * next load, unless `isReadOnly`.
   */
  async loadIndexes({ isReadOnly = false } = {}): Promise<SegmentIndexes> {
    if (this.#indexes !== undefined) return this.#indexes
    const stored = await readIndexFiles(this.#files.handles.files, this.directory, this.baseOffset)
    if (this.#indexes !== undefined) return this.#indexes
    const checked = await checkedIndexes(this, this.#files.buffers, stored[0], stored[1])
    const { loaded, mustStore } =
      checked === undefined ? await this.#rebuiltIndexes() : { loaded: checked, mustStore: false }
    if (this.#indexes !== undefined) return this.#indexes
    this.#indexes = loaded
    this.#areIndexesStored = !mustStore
    if (!isReadOnly) await this.storeIndexes()
    return loaded
  }

  /** Replaces the indexes of a closed segment with those of its batches. */
  async rebuildIndexes(): Promise<void> {
    const { loaded, mustStore } = await this.#rebuiltIndexes()
    if (!mustStore) return
    this.#indexes = loaded
    this.#largest = undefined
    this.#areIndexesStored = false
    await this.storeIndexes()
  }

  /**
   * Judges a segment of a running log that has no batch from `offset` on, and throws `DamagedSegmentError` if that is
   * damage. For `hasCopies`, see `judge`.
   */
  async judgeEnd(offset: Offset, hasCopies: boolean): Promise<void> {
    if (offset >= this.endOffset) return
    const isIndexed = await this.#isIndexed(offset)
    const verdict = judge({ finding: 'short segment', isSynced: true, wasComplete: true, isIndexed }, hasCopies)
    if (verdict === 'damaged') throw this.#damage(this.sizeBytes, lostEndFault)
    if (verdict === 'lost') this.warnOfLostEnd(offset)
  }

  /** Logs once that the records from `offset` on are lost. */
  warnOfLostEnd(offset: Offset): void {
    if (this.#hasWarnedOfLoss || this.#isRetired) return
    this.#hasWarnedOfLoss = true
    const fields = { file: this.log.path, offset, endOffset: this.endOffset }
    this.#files.logger.warn(fields, 'segment has lost its last batches, and readers skip them')
  }

  /** True if the index files of a closed segment name a batch at or above `offset`. */
  async #isIndexed(offset: Offset): Promise<boolean> {
    const { baseOffset, endOffset, directory } = this
    if (offset >= endOffset || endOffset === Number.POSITIVE_INFINITY) return false
    this.#lastIndexedOffset ??= readLastIndexedOffset(this.#files.handles.files, directory, baseOffset, endOffset)
    try {
      return (await this.#lastIndexedOffset) >= offset
    } catch (error) {
      this.#lastIndexedOffset = undefined
      throw error
    }
  }

  /** Frees the memory of the indexes. They are loaded or rebuilt on their next use. */
  dropIndexes(): void {
    this.#indexes = undefined
  }

  /** Drops all that was read from the batches of a closed segment. */
  forgetBatches(): void {
    this.#indexes = this.#largest = this.#firstTimestamp = this.#lastIndexedOffset = undefined
  }

  /** Memory of the indexes. */
  get indexBytes(): number {
    return this.#indexes === undefined ? 0 : this.#indexes.offsets.capacityBytes + this.#indexes.times.capacityBytes
  }

  /** Starts the indexes afresh, for `noteBatch` to fill them again from the first batch. */
  resetIndexes(): void {
    this.#indexes = emptyIndexes(this.baseOffset)
    this.#areIndexesStored = false
    this.#bytesSinceEntry = 0
    this.#lastPosition = 0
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

  /**
   * Makes this the active segment, and finds its end by a scan from `position`, where its last index entry points.
   * `check` sees each of those batches, and may throw.
   */
  async resume(position: number, check?: (view: BatchView, position: number) => void): Promise<void> {
    let largest = this.#requireIndexes().times.last ?? { timestamp: -1, offset: this.baseOffset }
    let endOffset = this.baseOffset
    let lastPosition = 0
    const visit = (view: BatchView, at: number) => {
      check?.(view, at)
      endOffset = view.lastOffset + 1
      lastPosition = at
      const timestamp = largestTimestampOf(view)
      if (timestamp > largest.timestamp) largest = { timestamp, offset: view.lastOffset }
      return true
    }
    await this.scan(position, visit, { endOffset: unknownEnd })
    // Each append needs it, and must not wait for the disk.
    await this.firstTimestamp()
    this.#lastPosition = lastPosition
    this.endOffset = endOffset
    this.#largest = largest
    this.#isLargestUnconfirmed = true
    this.#roomyIndexBytes = 0
    this.#bytesSinceEntry = this.sizeBytes - this.#requireIndexes().offsets.lastPosition
  }

  /** The segment's end without the batch that holds `offset` and all later ones. */
  async endBefore(offset: Offset): Promise<SegmentEnd> {
    // Scan from a batch that stays, because the last one before the cut gives the new end offset.
    let position = await this.positionBefore(offset - 1)
    let endOffset = this.baseOffset
    const visit = (view: BatchView, at: number) => {
      if (view.lastOffset >= offset) return false
      endOffset = view.lastOffset + 1
      position = at + view.sizeBytes
      return true
    }
    await this.scan(position, visit)
    return { position, endOffset }
  }

  /** Truncates at a result of `endBefore`, and syncs the file. Returns the number of bytes removed. */
  async truncateTo({ position, endOffset }: SegmentEnd): Promise<number> {
    const { offsets, times } = await this.loadIndexes()
    const before = this.sizeBytes
    await this.log.truncate(position)
    await this.log.sync()
    this.sizeBytes = position
    this.timestampCheck.reset()
    this.#areIndexesStored = false
    offsets.truncateTo(endOffset)
    times.truncateTo(endOffset)
    if (position === 0) this.#firstTimestamp = undefined
    await this.resume(await checkedPosition(this, offsets, endOffset))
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

  get #stem(): string {
    return this.#path('').slice(0, -1)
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

  #storeFile(extension: string, content: Buffer): Promise<void> {
    return this.#files.handles.store(this.#path(extension), content).finally(() => {
      this.#lastIndexedOffset = undefined
    })
  }

  /** Indexes of a damaged segment end at the damage. They are not stored, since the segment may be restored. */
  async #rebuiltIndexes(): Promise<{ loaded: SegmentIndexes; mustStore: boolean }> {
    const rebuilt = Segment.empty(this.#files, this.directory, this.baseOffset, this.createdMs)
    const limits = { segmentIndexBytes: maxIndexFileBytes, indexIntervalBytes: 4096 }
    const isWhole = await this.scanUntilDamage((view, at) => rebuilt.noteBatch(view, at, limits))
    rebuilt.sizeBytes = this.sizeBytes
    rebuilt.noteEnd()
    // Stored indexes that name a missing batch are the only proof of that loss.
    const mustStore = isWhole && !(await this.#isIndexed(rebuilt.endOffset))
    return { loaded: rebuilt.#requireIndexes(), mustStore }
  }
}
