import { joinInt64 } from './int64.ts'
import { copyInput, kernels } from './kernels/kernels.ts'
import type { VarintReader } from './varint.ts'

/** For fewer or larger records, a copy into the kernel's memory takes longer than their walk. */
const minCopiedRecords = 4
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
  /** The part of a reader's bytes that is in the kernel's memory. A record that the kernel leaves must not cost another copy. */
  #copied: { readonly reader: VarintReader; readonly start: number; readonly end: number } | undefined

  constructor(count: number) {
    this.#count = count
  }

  add(timestampDelta: number, offsetDelta: number, isKeyless: boolean): void {
    const { index } = this
    if (offsetDelta !== index) this.wrongOffset ??= `Record ${index} has offset delta ${offsetDelta}`
    this.#note(index + 1, isKeyless ? index : -1, timestampDelta, timestampDelta)
  }

  /** Lets the kernel add the next well-framed records that end by `end`, and moves the reader past them. It may add none. */
  addMany(reader: VarintReader, end: number, maxRecordBytes: number): void {
    const { bytes, position } = reader
    const wasm = this.#count - this.index < minCopiedRecords || position >= end ? undefined : kernels()
    if (wasm === undefined) return
    // LZ4's output is in the kernel's memory already.
    let shift = bytes.byteOffset
    if (bytes.buffer !== wasm.memory.buffer) {
      if (this.#copied?.reader !== reader || position >= this.#copied.end) {
        if (!isSmallRecord(bytes, position)) return
        this.#copied = { reader, start: position, end: Math.min(end, position + wasm.inputBytes) }
        copyInput(wasm, bytes, position, this.#copied.end)
      }
      shift = wasm.inputAt - this.#copied.start
      end = this.#copied.end
    }
    const limit = Math.min(maxRecordBytes, 2 ** 31)
    const stop = wasm.walkRecords(
      shift + position,
      shift + end,
      this.index,
      this.#count,
      limit,
      this.wrongOffset === undefined,
    )
    if (stop === shift + position) return
    const { results } = wasm
    const int64At = (at: number) => joinInt64(results.getInt32(at + 4, true), results.getUint32(at, true))
    reader.position = stop - shift
    this.#note(results.getInt32(0, true), results.getInt32(4, true), int64At(8), int64At(16))
  }

  #note(index: number, firstKeyless: number, minDelta: number, maxDelta: number): void {
    this.index = index
    if (this.firstKeyless < 0) this.firstKeyless = firstKeyless
    if (minDelta < this.minDelta) this.minDelta = minDelta
    if (maxDelta > this.maxDelta) this.maxDelta = maxDelta
  }
}

/** Reads the first two bytes of the record's length, a zigzag varint. */
function isSmallRecord(bytes: Buffer, position: number): boolean {
  return bytes[position]! < 0x80 || bytes[position + 1]! * 64 < maxCopiedRecordBytes
}
