/**
 * A map from the offset of a failed job to its entry, in about 60 bytes for each job.
 *
 * As objects, 100,000 entries take 20 MB of a service's heap. So the usual entry, of one job with one letter, is a row in a buffer.
 * The rows of one hash bucket form a chain, and so do the free rows. Only the rare other entries stay objects.
 */
import type { Offset } from '../../foundation/base/index.ts'

/** One job, and its last letter. */
export interface Entry {
  /** The trace of each letter that differs, since a worker's and the broker's have different headers. The last is the newest. */
  traces: string
  letterPartition: number
  letterOffset: Offset
  letterBytes: number
  timestamp: number
  /** A later job has failed at its position, and has got the plain name. */
  isDisplaced: boolean
  /** The job that failed at this position before. */
  earlier: Entry | undefined
}

/** In hexadecimal digits. */
export const traceLength = 48

/** The position of each field in a row. */
const at = {
  offset: 0,
  letterOffset: 8,
  timestamp: 16,
  letterPartition: 24,
  letterBytes: 28,
  next: 32,
  trace: 36,
} as const
const rowBytes = at.trace + traceLength / 2
const rowsPerChunk = 256
/** An entry that is no row. */
const objectBytes = 200
const noRow = -1
/** The offset in a free row. */
const noOffset = -1

export class FailedEntries {
  readonly #unusual = new Map<Offset, Entry>()
  #chunks: Buffer[] = []
  /** The first row of each bucket. */
  #buckets = new Int32Array(1).fill(noRow)
  #firstFree = noRow
  /** With the free ones. */
  #rowCount = 0
  #usedCount = 0

  /** With the displaced jobs. */
  get jobCount(): number {
    return [...this.#unusual.values()].reduce((sum, last) => sum + chainOf(last).length, this.#usedCount)
  }

  /** An estimate of its memory. */
  get sizeBytes(): number {
    const rows = this.#chunks.length * rowsPerChunk * rowBytes
    return rows + this.#buckets.byteLength + (this.jobCount - this.#usedCount) * objectBytes
  }

  /** A change of the result counts only after `set`. */
  get(offset: Offset): Entry | undefined {
    let row = this.#buckets[this.#bucketOf(offset)]!
    while (row !== noRow && this.#offsetOf(row) !== offset) row = this.#nextOf(row)
    return row === noRow ? this.#unusual.get(offset) : this.#entryOf(row)
  }

  set(offset: Offset, entry: Entry): void {
    this.delete(offset)
    if (entry.earlier !== undefined || entry.isDisplaced || entry.traces.length > traceLength) {
      this.#unusual.set(offset, entry)
      return
    }
    const row = this.#takeRow()
    const [chunk, start] = [this.#chunkOf(row), startOf(row)]
    chunk.writeDoubleLE(offset, start + at.offset)
    chunk.writeDoubleLE(entry.letterOffset, start + at.letterOffset)
    chunk.writeDoubleLE(entry.timestamp, start + at.timestamp)
    chunk.writeInt32LE(entry.letterPartition, start + at.letterPartition)
    chunk.writeInt32LE(entry.letterBytes, start + at.letterBytes)
    chunk.write(entry.traces, start + at.trace, 'hex')
    this.#link(row)
    if (++this.#usedCount > 2 * this.#buckets.length) this.#addBuckets()
  }

  delete(offset: Offset): void {
    if (this.#unusual.delete(offset)) return
    const bucket = this.#bucketOf(offset)
    let [previous, row] = [noRow, this.#buckets[bucket]!]
    while (row !== noRow && this.#offsetOf(row) !== offset) [previous, row] = [row, this.#nextOf(row)]
    if (row === noRow) return
    if (previous === noRow) this.#buckets[bucket] = this.#nextOf(row)
    else this.#setNext(previous, this.#nextOf(row))
    this.#chunkOf(row).writeDoubleLE(noOffset, startOf(row) + at.offset)
    this.#setNext(row, this.#firstFree)
    this.#firstFree = row
    if (--this.#usedCount === 0) this.#releaseRows()
  }

  /** In no order. The caller may replace or delete the entry that it has got. */
  *[Symbol.iterator](): Generator<readonly [Offset, Entry]> {
    for (let row = 0; row < this.#rowCount; row++) {
      if (this.#offsetOf(row) !== noOffset) yield [this.#offsetOf(row), this.#entryOf(row)]
    }
    yield* [...this.#unusual]
  }

  /** Visits every job, mostly the newest first. It makes no objects, and so is much faster than the iterator. */
  forEachLetter(
    visit: (offset: Offset, timestamp: number, letterPartition: number, letterOffset: Offset) => void,
  ): void {
    for (let row = this.#rowCount - 1; row >= 0; row--) {
      const chunk = this.#chunkOf(row)
      const start = startOf(row)
      const offset = chunk.readDoubleLE(start + at.offset)
      if (offset === noOffset) continue
      const timestamp = chunk.readDoubleLE(start + at.timestamp)
      visit(
        offset,
        timestamp,
        chunk.readInt32LE(start + at.letterPartition),
        chunk.readDoubleLE(start + at.letterOffset),
      )
    }
    for (const [offset, last] of this.#unusual)
      for (const each of chainOf(last)) visit(offset, each.timestamp, each.letterPartition, each.letterOffset)
  }

  #entryOf(row: number): Entry {
    const [chunk, start] = [this.#chunkOf(row), startOf(row)]
    return {
      traces: chunk.toString('hex', start + at.trace, start + rowBytes),
      letterPartition: chunk.readInt32LE(start + at.letterPartition),
      letterOffset: chunk.readDoubleLE(start + at.letterOffset),
      letterBytes: chunk.readInt32LE(start + at.letterBytes),
      timestamp: chunk.readDoubleLE(start + at.timestamp),
      isDisplaced: false,
      earlier: undefined,
    }
  }

  #takeRow(): number {
    const free = this.#firstFree
    if (free !== noRow) {
      this.#firstFree = this.#nextOf(free)
      return free
    }
    if (this.#rowCount % rowsPerChunk === 0) this.#chunks.push(Buffer.alloc(rowsPerChunk * rowBytes))
    return this.#rowCount++
  }

  #releaseRows(): void {
    this.#chunks = []
    this.#buckets = new Int32Array(1).fill(noRow)
    this.#firstFree = noRow
    this.#rowCount = 0
  }

  /** Their number is odd, so that every second or every 64th offset still fills them all. */
  #addBuckets(): void {
    this.#buckets = new Int32Array(2 * this.#buckets.length + 1).fill(noRow)
    for (let row = 0; row < this.#rowCount; row++) if (this.#offsetOf(row) !== noOffset) this.#link(row)
  }

  #link(row: number): void {
    const bucket = this.#bucketOf(this.#offsetOf(row))
    this.#setNext(row, this.#buckets[bucket]!)
    this.#buckets[bucket] = row
  }

  #bucketOf(offset: Offset): number {
    return offset % this.#buckets.length
  }

  #chunkOf(row: number): Buffer {
    return this.#chunks[Math.floor(row / rowsPerChunk)]!
  }

  #offsetOf(row: number): Offset {
    return this.#chunkOf(row).readDoubleLE(startOf(row) + at.offset)
  }

  #nextOf(row: number): number {
    return this.#chunkOf(row).readInt32LE(startOf(row) + at.next)
  }

  #setNext(row: number, next: number): void {
    this.#chunkOf(row).writeInt32LE(next, startOf(row) + at.next)
  }
}

/** The latest job first. */
export function chainOf(last: Entry | undefined): Entry[] {
  const chain: Entry[] = []
  for (let entry = last; entry !== undefined; entry = entry.earlier) chain.push(entry)
  return chain
}

function startOf(row: number): number {
  return (row % rowsPerChunk) * rowBytes
}
