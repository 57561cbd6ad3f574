import type { Offset } from '../../../foundation/base/index.ts'
import { BatchView, batchHeaderBytes, checkBatchShape, findSoundRun } from '../../../foundation/protocol/index.ts'
import { DamagedSegmentError } from '../errors.ts'
import { offsetFaultOf } from './batch-scan.ts'
import type { BorrowedBuffer } from './read-buffers.ts'

interface ReadSegment {
  readonly baseOffset: Offset
  readonly endOffset: Offset
  readonly sizeBytes: number
  readonly log: { readonly path: string }
}

/** The batches that a reader wants. The fields are those of `ReadOptions`. */
export interface WantedBatches {
  readonly fetchOffset: Offset
  readonly endOffset: Offset
  readonly maxBytes: number
  readonly minOneBatch: boolean
}

/** The result of one read from a segment's file. */
interface Chunk {
  readonly buffer: BorrowedBuffer
  /** The bytes that were read. Fewer than the buffer holds means that the file ends here. */
  readonly count: number
  /** File position of the first byte, where a batch begins. */
  readonly position: number
}

/** Whole batches out of a file; `bytes` is a view of a buffer on loan. */
export interface SegmentRead {
  readonly bytes: Buffer
  /** File position of the first byte. */
  readonly position: number
  release(): void
}

type Selection =
  | { readonly kind: 'found'; readonly read: SegmentRead; readonly followsGap: boolean }
  | { readonly kind: 'none' }
  /** `wantedBytes` is undefined while the first batch has not been found. */
  | { readonly kind: 'more'; readonly position: number; readonly wantedBytes: number | undefined }

/**
 * Finds the batches to serve in `chunk`, and checks them, because some clients check no CRC. Damage after the first
 * batch only ends the selection, and the next read reports it. Throws `DamagedSegmentError` if damage leaves no batch.
 */
export function selectBatches(segment: ReadSegment, chunk: Chunk, wanted: WantedBatches): Selection {
  const walk = new BatchWalk(segment, chunk, wanted)
  return walk.findFirst() ?? walk.takeBatches()
}

/** A cursor over the batches of a chunk. Its positions count from the start of the chunk. */
class BatchWalk {
  readonly #segment: ReadSegment
  readonly #chunk: Chunk
  readonly #wanted: WantedBatches
  readonly #view: BatchView
  /** The end of the segment. */
  readonly #segmentEnd: number
  /** The start of the current batch. */
  #at = 0
  /** The offset after the previous batch. */
  #nextOffset: Offset
  /** Set if one of the next batches is damaged. They are then checked one by one. */
  #hasDamage = false

  constructor(segment: ReadSegment, chunk: Chunk, wanted: WantedBatches) {
    this.#segment = segment
    this.#chunk = chunk
    this.#wanted = wanted
    this.#view = new BatchView(chunk.buffer.bytes)
    this.#segmentEnd = segment.sizeBytes - chunk.position
    this.#nextOffset = segment.baseOffset
  }

  /** Skips the batches below the fetch offset. Returns undefined if the chunk has the header of the next one. */
  findFirst(): Selection | undefined {
    const { fetchOffset } = this.#wanted
    while (this.#at < this.#segmentEnd) {
      if (!this.#hasHeader) {
        if (!this.#hasHeaderInFile) throw this.#damage('truncated')
        return this.#more(this.#at)
      }
      const fault = this.#readHeader()
      if (fault !== undefined) throw this.#damage(fault)
      if (this.#view.lastOffset >= fetchOffset) return undefined
      this.#step()
      if (this.#at > this.#chunk.count) return this.#more(this.#at)
    }
    return { kind: 'none' }
  }

  /** Takes batches from the one that `findFirst` has stopped at. */
  takeBatches(): Selection {
    const { endOffset, maxBytes, minOneBatch } = this.#wanted
    const view = this.#view
    const start = this.#at
    const followsGap = this.#isAfterGap
    const isUnwanted = view.lastOffset >= endOffset || (view.sizeBytes > maxBytes && !minOneBatch)
    if (isUnwanted) return this.#found(start, start, followsGap)
    if (!this.#hasBatch) {
      if (this.#isFileShort) throw this.#damage('truncated')
      return this.#more(start, Math.max(view.sizeBytes, maxBytes))
    }
    if (view.computeCrc() !== view.crc) throw this.#damage('crc')
    const end = this.#findEnd(start)
    // Nothing confirms the offsets of the first batch, so the header after it is needed too.
    return end > start ? this.#found(start, end, followsGap) : this.#more(start, this.#at - start + batchHeaderBytes)
  }

  /**
   * The end of the sound and wanted batches, of which the current one is the first. No CRC covers a base offset, and only
   * the next header shows that one was raised. So a batch is left out if that header contradicts it, or if the batch follows
   * a gap and that header was not read.
   */
  #findEnd(start: number): number {
    const { endOffset, maxBytes } = this.#wanted
    const view = this.#view
    for (;;) {
      this.#passSoundRun(start)
      const previousAt = this.#at
      const wasAfterGap = this.#isAfterGap
      this.#step()
      const at = this.#at
      if (at >= this.#segmentEnd) return at
      if (!this.#hasHeader) return wasAfterGap && this.#hasHeaderInFile ? previousAt : at
      const fault = this.#readHeader()
      if (fault === 'offset goes back') {
        if (previousAt === start) throw this.#damage(fault)
        return previousAt
      }
      if (fault !== undefined || view.lastOffset >= endOffset || at + view.sizeBytes - start > maxBytes) return at
      if (!this.#hasBatch || view.computeCrc() !== view.crc) return at
    }
  }

  /** Passes over sound and wanted batches after the current one. The last of them becomes the current batch. */
  #passSoundRun(start: number): void {
    if (this.#hasDamage) return
    const { bytes } = this.#chunk.buffer
    const view = this.#view
    const end = Math.min(this.#chunk.count, this.#segmentEnd, start + this.#wanted.maxBytes)
    const endOffset = Math.min(this.#wanted.endOffset, this.#segment.endOffset)
    for (;;) {
      const run = findSoundRun(bytes, this.#at + view.sizeBytes, end, view.lastOffset + 1, endOffset)
      this.#hasDamage = run === 'damaged'
      if (run === 'damaged' || run === undefined) return
      this.#at = run.lastAt
      this.#nextOffset = run.offsetBeforeLast
      view.moveTo(bytes, run.lastAt)
    }
  }

  /** Moves the view to the current batch. Returns the fault of its header. */
  #readHeader(): string | undefined {
    const { bytes } = this.#chunk.buffer
    const shape = checkBatchShape(bytes, this.#at, this.#segmentEnd)
    if (shape !== 'ok') return shape
    const { baseOffset, lastOffset } = this.#view.moveTo(bytes, this.#at)
    return offsetFaultOf(baseOffset, lastOffset, this.#nextOffset, this.#segment.endOffset)
  }

  #step(): void {
    this.#nextOffset = this.#view.lastOffset + 1
    this.#at += this.#view.sizeBytes
  }

  get #isAfterGap(): boolean {
    return this.#view.baseOffset > Math.max(this.#nextOffset, this.#wanted.fetchOffset)
  }

  get #hasHeader(): boolean {
    return this.#at + batchHeaderBytes <= this.#chunk.count
  }

  get #hasBatch(): boolean {
    return this.#at + this.#view.sizeBytes <= this.#chunk.count
  }

  /** True if the file is shorter than the segment, so that another read would end here too. */
  get #isFileShort(): boolean {
    return this.#chunk.count < this.#chunk.buffer.bytes.length
  }

  get #hasHeaderInFile(): boolean {
    return !this.#isFileShort && this.#at + batchHeaderBytes <= this.#segmentEnd
  }

  #found(start: number, end: number, followsGap: boolean): Selection {
    const { buffer, position } = this.#chunk
    const read = { ...buffer.keep(start, end), position: position + start }
    return { kind: 'found', read, followsGap }
  }

  #more(at: number, wantedBytes?: number): Selection {
    return { kind: 'more', position: this.#chunk.position + at, wantedBytes }
  }

  #damage(fault: string): DamagedSegmentError {
    return new DamagedSegmentError(this.#segment.log.path, this.#chunk.position + this.#at, fault)
  }
}
