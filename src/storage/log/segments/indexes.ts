import { assert, type Offset } from '../../../foundation/base/index.ts'
import type { BatchView } from '../../../foundation/protocol/index.ts'

/** Bytes of an offset index entry: relative offset int32, position int32. */
export const offsetEntryBytes = 8
/** Bytes of a time index entry: timestamp int64, relative offset int32. */
export const timeEntryBytes = 12
/** Shared by all empty indexes, of which a node may have a hundred thousand. */
const noEntries = Buffer.alloc(0)
const noEntriesView = viewOf(noEntries)

export interface SegmentIndexes {
  readonly offsets: OffsetIndex
  readonly times: TimeIndex
}

export function emptyIndexes(baseOffset: Offset): SegmentIndexes {
  return { offsets: new OffsetIndex(baseOffset), times: new TimeIndex(baseOffset) }
}

/** One time entry is kept free for the last one, which is added when the segment is closed. */
export function areFull({ offsets, times }: SegmentIndexes, maxBytes: number): boolean {
  const maxOffsetCount = Math.max(1, Math.floor(maxBytes / offsetEntryBytes))
  return offsets.count >= maxOffsetCount || times.count >= Math.max(1, Math.floor(maxBytes / timeEntryBytes) - 1)
}

/** Largest timestamp of a batch's records. It is -1 for a batch that compaction emptied, despite its header. */
export function largestTimestampOf(view: BatchView): number {
  return view.recordCount === 0 ? -1 : view.maxTimestamp
}

/**
 * Entries of one size in one buffer that doubles as it fills. In memory they look as in the file, so that loading and
 * storing are one read and one write.
 */
class EntryList {
  readonly #entryBytes: number
  #bytes: Buffer
  #view: DataView
  count: number

  constructor(entryBytes: number, stored: Buffer | undefined) {
    this.#entryBytes = entryBytes
    this.#bytes = stored ?? noEntries
    this.#view = stored === undefined ? noEntriesView : viewOf(stored)
    this.count = Math.floor(this.#bytes.length / entryBytes)
  }

  get view(): DataView {
    return this.#view
  }

  /** The entries as they are stored; a view, valid until the next change. */
  get stored(): Buffer {
    return this.#bytes.subarray(0, this.count * this.#entryBytes)
  }

  /** Bytes of memory held. */
  get capacityBytes(): number {
    return this.#bytes.length
  }

  /** Makes room for one more entry and returns its position. */
  grow(): number {
    const at = this.count * this.#entryBytes
    if (at + this.#entryBytes > this.#bytes.length) {
      const larger = Buffer.alloc(Math.max(this.#entryBytes * 16, this.#bytes.length * 2))
      this.#bytes.copy(larger)
      this.#bytes = larger
      this.#view = viewOf(larger)
    }
    this.count++
    return at
  }

  removeAt(index: number): void {
    this.#bytes.copyWithin(index * this.#entryBytes, (index + 1) * this.#entryBytes, this.count-- * this.#entryBytes)
  }

  /** Index of the last entry for which `isAtMost` holds, given that it holds for a prefix; -1 when it holds for none. */
  floor(isAtMost: (at: number) => boolean): number {
    let low = -1
    let high = this.count - 1
    while (low < high) {
      const middle = (low + high + 1) >>> 1
      if (isAtMost(middle * this.#entryBytes)) low = middle
      else high = middle - 1
    }
    return low
  }
}

function viewOf(bytes: Buffer): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
}

abstract class SegmentIndex {
  readonly baseOffset: Offset
  protected readonly entries: EntryList

  constructor(baseOffset: Offset, entries: EntryList) {
    this.baseOffset = baseOffset
    this.entries = entries
  }

  get count(): number {
    return this.entries.count
  }

  get stored(): Buffer {
    return this.entries.stored
  }

  get capacityBytes(): number {
    return this.entries.capacityBytes
  }
}

/**
 * `.index`: the positions of some of a segment's batches. An entry holds a batch's *last* offset and its position, as
 * Kafka's does.
 */
export class OffsetIndex extends SegmentIndex {
  /** `stored`: the file's content; it is kept. */
  constructor(baseOffset: Offset, stored?: Buffer) {
    super(baseOffset, new EntryList(offsetEntryBytes, stored))
  }

  append(lastOffset: Offset, position: number): void {
    const at = this.entries.grow()
    this.entries.view.setInt32(at, lastOffset - this.baseOffset)
    this.entries.view.setInt32(at + 4, position)
  }

  /** The last entry at or below `offset`. It may be wrong: see `index-check.ts`. */
  floor(offset: Offset): { readonly offset: Offset; readonly position: number } | undefined {
    const { view } = this.entries
    const at = this.#indexOf(offset) * offsetEntryBytes
    return at < 0 ? undefined : { offset: this.baseOffset + view.getInt32(at), position: view.getInt32(at + 4) }
  }

  /** The position of `floor`, for estimates; 0 if there is no such entry. */
  lookup(offset: Offset): number {
    return this.floor(offset)?.position ?? 0
  }

  /** The offset of the last entry that lies before `position`; below the base offset if there is none. */
  offsetBefore(position: number): Offset {
    const { view } = this.entries
    const found = this.entries.floor((at) => view.getInt32(at + 4) < position)
    return this.baseOffset + (found < 0 ? -1 : view.getInt32(found * offsetEntryBytes))
  }

  /** The positions of the entries around `position`, or the segment's ends. `offset` is that of the first, or the base offset. */
  spanAt(
    position: number,
    segmentBytes: number,
  ): { readonly from: number; readonly to: number; readonly offset: Offset } {
    const { view } = this.entries
    const found = this.entries.floor((at) => view.getInt32(at + 4) <= position)
    const at = found * offsetEntryBytes
    const to = found + 1 < this.count ? view.getInt32(at + offsetEntryBytes + 4) : segmentBytes
    if (found < 0) return { from: 0, to, offset: this.baseOffset }
    return { from: view.getInt32(at + 4), to, offset: this.baseOffset + view.getInt32(at) }
  }

  /** Removes the entry of `offset`, if there is one. */
  remove(offset: Offset): void {
    if (this.floor(offset)?.offset === offset) this.entries.removeAt(this.#indexOf(offset))
  }

  #indexOf(offset: Offset): number {
    const { view } = this.entries
    const relative = offset - this.baseOffset
    return this.entries.floor((at) => view.getInt32(at) <= relative)
  }

  /** Position of the last entry; 0 when there is none. */
  get lastPosition(): number {
    return this.count === 0 ? 0 : this.entries.view.getInt32((this.count - 1) * offsetEntryBytes + 4)
  }

  /** Offset of the last entry; the base offset when there is none. */
  get lastOffset(): Offset {
    return this.baseOffset + (this.count === 0 ? 0 : this.entries.view.getInt32((this.count - 1) * offsetEntryBytes))
  }

  /** Drops entries at or above `offset`. */
  truncateTo(offset: Offset): void {
    const { view } = this.entries
    this.entries.count = this.entries.floor((at) => view.getInt32(at) < offset - this.baseOffset) + 1
  }

  /** Both columns grow, and every position lies inside a segment of `sizeBytes`. */
  isSane(sizeBytes: number): boolean {
    const { view } = this.entries
    let lastRelative = -1
    let lastPosition = -1
    for (let at = 0; at < this.count * offsetEntryBytes; at += offsetEntryBytes) {
      const relative = view.getInt32(at)
      const position = view.getInt32(at + 4)
      if (relative <= lastRelative || position <= lastPosition || position >= sizeBytes) return false
      lastRelative = relative
      lastPosition = position
    }
    return true
  }
}

/** A time index entry: no batch up to `offset` has a larger timestamp. */
export interface TimeIndexEntry {
  readonly timestamp: number
  /** Last offset of the batch that has the timestamp. */
  readonly offset: Offset
}

/** `.timeindex`: the largest timestamp so far, and the batch it came with. Timestamps and offsets both grow. */
export class TimeIndex extends SegmentIndex {
  constructor(baseOffset: Offset, stored?: Buffer) {
    super(baseOffset, new EntryList(timeEntryBytes, stored))
  }

  /** Adds an entry if `timestamp` is larger than the last one. Ignores -1 (no timestamp). */
  maybeAppend(timestamp: number, offset: Offset): void {
    const last = this.last
    if (timestamp <= (last?.timestamp ?? -1)) return
    assert(last === undefined || offset > last.offset, 'time index offsets grow')
    const at = this.entries.grow()
    this.entries.view.setBigInt64(at, BigInt(timestamp))
    this.entries.view.setInt32(at + 8, offset - this.baseOffset)
  }

  entry(index: number): TimeIndexEntry {
    assert(index >= 0 && index < this.count, 'the entry exists')
    const at = index * timeEntryBytes
    return { timestamp: this.#timestampAt(at), offset: this.baseOffset + this.entries.view.getInt32(at + 8) }
  }

  get last(): TimeIndexEntry | undefined {
    return this.count === 0 ? undefined : this.entry(this.count - 1)
  }

  /** The last entry with a timestamp below `timestamp`. All batches up to its offset are older than that. */
  lastBefore(timestamp: number): TimeIndexEntry | undefined {
    const found = this.entries.floor((at) => this.#timestampAt(at) < timestamp)
    return found < 0 ? undefined : this.entry(found)
  }

  /** The last entry whose offset is below `offset`. */
  lastBelow(offset: Offset): TimeIndexEntry | undefined {
    const found = this.entries.floor((at) => this.entries.view.getInt32(at + 8) < offset - this.baseOffset)
    return found < 0 ? undefined : this.entry(found)
  }

  /** Drops entries at or above `offset`. */
  truncateTo(offset: Offset): void {
    this.entries.count = this.entries.floor((at) => this.entries.view.getInt32(at + 8) < offset - this.baseOffset) + 1
  }

  isSane(): boolean {
    let lastTimestamp = Number.NEGATIVE_INFINITY
    let lastRelative = -1
    for (let at = 0; at < this.count * timeEntryBytes; at += timeEntryBytes) {
      const timestamp = this.#timestampAt(at)
      const relative = this.entries.view.getInt32(at + 8)
      if (timestamp <= lastTimestamp || relative <= lastRelative) return false
      lastTimestamp = timestamp
      lastRelative = relative
    }
    return true
  }

  #timestampAt(at: number): number {
    return this.entries.view.getInt32(at) * 0x1_0000_0000 + this.entries.view.getUint32(at + 4)
  }
}
