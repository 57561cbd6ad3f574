import { addTimestamps, setVarint, VarintReader, varintSize } from '../encoding/varint.ts'
import { CorruptBatchError } from '../encoding-errors.ts'
import type { BatchView } from './batch-view.ts'
import { readHeaders, skipHeaders } from './record-headers.ts'
import { beginRecord, checkCount, endRecord, type RecordContent } from './records.ts'

/** Maximum growth of a record whose timestamp is rebased: nine bytes for the delta and two for the length. */
export const maxRebaseGrowthBytes = 11

/**
 * Walks the records of a stored batch where they lie, one at a time and without an object for any: for compaction,
 * which looks at keys and copies records, and for the consumer. Unlike a producer's, their offset deltas may have gaps.
 */
export class RecordCursor {
  readonly #reader: VarintReader
  readonly #baseOffset: number
  readonly #lastOffsetDelta: number
  readonly #count: number
  readonly hasLogAppendTime: boolean
  /** With `hasLogAppendTime`, the timestamp of every record. */
  readonly #baseTimestamp: number
  #index = 0
  #offsetDelta = -1
  #bodyStart = 0
  /** Position of the record's length prefix in the record bytes. */
  start = 0
  /** Exclusive. */
  end = 0
  timestampDelta = 0
  keyStart = 0
  /** -1: the key is null. */
  keyBytes = -1
  valueStart = 0
  /** -1: the value is null. */
  valueBytes = -1

  /** `recordBytes`: as unpacked. The view may be moved on meanwhile. Throws `CorruptBatchError`, as `next` does. */
  constructor(batch: BatchView, recordBytes: Buffer) {
    this.#reader = new VarintReader(recordBytes)
    this.#baseOffset = batch.baseOffset
    this.#lastOffsetDelta = batch.lastOffsetDelta
    this.#count = batch.recordCount
    this.hasLogAppendTime = batch.hasLogAppendTime
    this.#baseTimestamp = this.hasLogAppendTime ? batch.maxTimestamp : batch.baseTimestamp
    checkCount(this.#count, recordBytes.length)
  }

  get offset(): number {
    return this.#baseOffset + this.#offsetDelta
  }

  get timestamp(): number {
    return this.hasLogAppendTime ? this.#baseTimestamp : addTimestamps(this.#baseTimestamp, this.timestampDelta)
  }

  get hasValue(): boolean {
    return this.valueBytes >= 0
  }

  /** The bytes that the records lie in. */
  get bytes(): Buffer {
    return this.#reader.bytes
  }

  /**
   * Moves to the next record; false behind the last one. A caller that only looks for a record, and vouches for none, may
   * leave the headers unchecked. Checking millions of them takes a tenth of a second. `content` checks them in any case.
   */
  next(checksHeaders = true): boolean {
    const reader = this.#reader
    if (this.#index === this.#count) {
      if (reader.position !== reader.end) throw new CorruptBatchError('Bytes are left after the last record')
      return false
    }
    this.start = reader.position
    this.end = beginRecord(reader)
    this.timestampDelta = reader.varlong()
    this.#bodyStart = reader.position
    const offsetDelta = reader.varint()
    if (offsetDelta <= this.#offsetDelta || offsetDelta > this.#lastOffsetDelta) {
      throw new CorruptBatchError(`Record ${this.#index} has offset delta ${offsetDelta} after ${this.#offsetDelta}`)
    }
    this.#offsetDelta = offsetDelta
    this.keyBytes = Math.max(-1, reader.varint())
    this.keyStart = reader.position
    if (this.keyBytes > 0) reader.skip(this.keyBytes)
    this.valueBytes = Math.max(-1, reader.varint())
    this.valueStart = reader.position
    if (this.valueBytes > 0) reader.skip(this.valueBytes)
    if (checksHeaders) skipHeaders(reader, this.end)
    else if (reader.position < this.end) reader.position = this.end
    endRecord(reader, this.end, this.#index)
    this.#index++
    return true
  }

  /** Key, value and headers of the record, as views of the batch. */
  content(): RecordContent {
    return contentOf(this.bytes.subarray(this.#bodyStart, this.end))
  }

  /** As `content`, in memory that does not keep the batch alive. */
  copyContent(): RecordContent {
    return contentOf(Buffer.from(this.bytes.subarray(this.#bodyStart, this.end)))
  }

  /**
   * Copies the record to `target`, adding `shift` to its timestamp delta, and returns the end position. `target` needs
   * `maxRebaseGrowthBytes` of extra room.
   */
  copyTo(target: Buffer, position: number, shift: number): number {
    const { bytes } = this.#reader
    if (shift === 0) return position + bytes.copy(target, position, this.start, this.end)
    const delta = this.timestampDelta + shift
    let at = setVarint(target, position, 1 + varintSize(delta) + this.end - this.#bodyStart)
    target[at++] = 0
    at = setVarint(target, at, delta)
    return at + bytes.copy(target, at, this.#bodyStart, this.end)
  }
}

function contentOf(body: Buffer): RecordContent {
  const reader = new VarintReader(body)
  reader.varint() // the offset delta
  return { key: reader.nullableBytes(), value: reader.nullableBytes(), headers: readHeaders(reader, reader.end) }
}
