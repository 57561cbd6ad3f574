import { keepHiddenClass } from '../../base/index.ts'
import { joinInt64 } from '../encoding/int64.ts'
import type { VarintReader } from '../encoding/varint.ts'
import { copyInput, type Kernels, kernels } from '../kernels/kernels.ts'

/** For fewer records, a call of the kernel takes longer than their walk. So does a copy of larger records into its memory. */
const minKernelRecords = 4
const maxCopiedRecordBytes = 600

/** The findings of a walk over a batch's records, so far. */
export class RecordTally {
  readonly #count: number
  /** The index of the next record. */
  index = 0
  /** The index of the first record whose key is null, or -1. */
  firstKeyless = -1
  minDelta = Number.POSITIVE_INFINITY
  maxDelta = Number.NEGATIVE_INFINITY
  /** Describes the first record whose offset delta is not its index. */
  wrongOffset: string | undefined
  /** The last reader, and how far its bytes are in the kernel's memory. A record that the kernel leaves must not cost another copy. */
  #reader: VarintReader | undefined
  #presentEnd = 0
  /** Turns that reader's position into an address. */
  #shift = 0

  constructor(count: number) {
    this.#count = count
  }

  add(timestampDelta: number, offsetDelta: number, isKeyless: boolean): void {
    const { index } = this
    if (offsetDelta !== index) this.wrongOffset ??= `Record ${index} has offset delta ${offsetDelta}`
    this.#note(index + 1, isKeyless ? index : -1, timestampDelta, timestampDelta)
  }

  /** Adds the next well-framed records that end by `end`, and moves the reader past them. It may stop before any record. */
  addMany(reader: VarintReader, end: number, maxRecordBytes: number): void {
    const wasm = this.#count - this.index < minKernelRecords ? undefined : kernels()
    if (wasm !== undefined && reader !== this.#reader) {
      this.#reader = reader
      // LZ4's output is in the kernel's memory already.
      this.#presentEnd = reader.bytes.buffer === wasm.memory.buffer ? end : 0
      this.#shift = reader.bytes.byteOffset
    }
    if (wasm !== undefined && reader.position < this.#presentEnd) {
      this.#addPresent(wasm, reader, maxRecordBytes)
      return
    }
    this.#addPlain(reader, end, maxRecordBytes)
    const { bytes, position } = reader
    const isSmall = bytes[position]! < 0x80 || bytes[position + 1]! * 64 < maxCopiedRecordBytes
    if (wasm === undefined || position >= end || this.index === this.#count || !isSmall) return
    this.#presentEnd = Math.min(end, position + wasm.inputBytes)
    this.#shift = wasm.inputAt - position
    copyInput(wasm, bytes, position, this.#presentEnd)
    this.#addPresent(wasm, reader, maxRecordBytes)
  }

  #addPresent({ walkRecords, results }: Kernels, reader: VarintReader, maxRecordBytes: number): void {
    const [start, end] = [this.#shift + reader.position, this.#shift + this.#presentEnd]
    const limit = Math.min(maxRecordBytes, 2 ** 31)
    const stop = walkRecords(start, end, this.index, this.#count, limit, this.wrongOffset === undefined)
    if (stop === start) return
    reader.position += stop - start
    this.#note(results.getInt32(0, true), results.getInt32(4, true), int64Of(results, 8), int64Of(results, 16))
  }

  /**
   * Takes records with no headers and no varint over two bytes. Reading their few fields in place is faster than a copy for the
   * kernel. A read out of bounds gives undefined, so the check of the header count, which is read last, covers all reads.
   */
  #addPlain(reader: VarintReader, end: number, maxRecordBytes: number): void {
    const { bytes } = reader
    const count = this.#count
    let { index } = this
    let firstKeyless = -1
    let minDelta = 0x4000
    let maxDelta = -0x4000
    let { position } = reader
    for (let p = position; index < count && p < end; index++) {
      let length = bytes[p++]!
      if (length > 0x7f) length = (length & 0x7f) | (bytes[p++]! << 7)
      const recordEnd = p + (length >>> 1)
      p++ // attributes
      let timestamp = bytes[p++]!
      if (timestamp > 0x7f) timestamp = (timestamp & 0x7f) | (bytes[p++]! << 7)
      let offset = bytes[p++]!
      if (offset > 0x7f) offset = (offset & 0x7f) | (bytes[p++]! << 7)
      let key = bytes[p++]!
      if (key > 0x7f) key = (key & 0x7f) | (bytes[p++]! << 7)
      if ((key & 1) === 0) p += key >>> 1
      let value = bytes[p++]!
      if (value > 0x7f) value = (value & 0x7f) | (bytes[p++]! << 7)
      if ((value & 1) === 0) p += value >>> 1
      // A third byte of a varint shows as a bit above the 14 that two bytes hold.
      if ((length | timestamp | offset | key | value) > 0x3fff || bytes[p++] !== 0 || offset !== index * 2) break
      if ((length & 1) !== 0 || p !== recordEnd || p > end || length >>> 1 > maxRecordBytes) break
      position = p
      if ((key & 1) !== 0 && firstKeyless < 0) firstKeyless = index
      const delta = (timestamp >>> 1) ^ -(timestamp & 1)
      if (delta < minDelta) minDelta = delta
      if (delta > maxDelta) maxDelta = delta
    }
    reader.position = position
    if (index > this.index) this.#note(index, firstKeyless, minDelta, maxDelta)
  }

  #note(index: number, firstKeyless: number, minDelta: number, maxDelta: number): void {
    this.index = index
    if (this.firstKeyless < 0) this.firstKeyless = firstKeyless
    if (minDelta < this.minDelta) this.minDelta = minDelta
    if (maxDelta > this.maxDelta) this.maxDelta = maxDelta
  }
}

function int64Of(results: DataView, at: number): number {
  return joinInt64(results.getInt32(at + 4, true), results.getInt32(at, true))
}

keepHiddenClass(new RecordTally(0))
