import { keepHiddenClass } from '../../base/index.ts'
import { crc32cOf } from '../checksums/crc32c.ts'
import { int16At, int32At, int64OfView, setInt16, setInt32, setInt64 } from '../encoding/int64.ts'

/**
 * Record batch, format 2. Byte offsets from its first byte; big-endian.
 *
 *      0 int64  base offset            not under the CRC: the broker sets it
 *      8 int32  length                 bytes after this field
 *     12 int32  partition leader epoch not under the CRC: the broker sets it
 *     16 int8   magic                  2
 *     17 uint32 CRC-32C                of everything from byte 21 on
 *     21 int16  attributes             bits 0-2 codec, 3 log append time, 4 transactional, 5 control, 6 delete horizon
 *     23 int32  last offset delta
 *     27 int64  base timestamp         the delete horizon when bit 6 is set
 *     35 int64  max timestamp
 *     43 int64  producer id            -1: not idempotent
 *     51 int16  producer epoch
 *     53 int32  base sequence
 *     57 int32  record count
 *     61        records, packed by the codec
 */
export const batchHeaderBytes = 61
/** Bytes before those that the length field counts. */
const lengthOverhead = 12
/** Bytes needed to read a batch's size and format. */
export const batchPrefixBytes = 17
const magicAt = 16
const crcAt = 17
const attributesAt = 21
/** The first byte that the CRC covers. */
export const batchCrcFrom = 21
const maxTimestampAt = 35

const codecMask = 0x07
const logAppendTimeBit = 0x08
const transactionalBit = 0x10
const controlBit = 0x20
const deleteHorizonBit = 0x40

/** Written as a batch's attributes, and read by `BatchView`. */
export const batchBits = {
  logAppendTime: logAppendTimeBit,
  transactional: transactionalBit,
  control: controlBit,
} as const

/** A DataView, or the stand-in that `bytewise` makes. */
type Memory = Pick<DataView, 'getInt16' | 'getInt32'>

const noMemory: DataView = new DataView(new ArrayBuffer(0))
/** Creating a DataView is slow, and the batches of a request lie in the same memory. */
let lastBuffer: ArrayBufferLike = noMemory.buffer
let lastMemory: DataView = noMemory

function memoryOf({ buffer }: Buffer): DataView {
  if (buffer !== lastBuffer) {
    lastBuffer = buffer
    lastMemory = new DataView(buffer)
  }
  return lastMemory
}

/** A header that is cut off is read byte by byte: its missing bytes count as zeros. */
function bytewise(buffer: Buffer): Memory {
  return { getInt16: (at) => int16At(buffer, at), getInt32: (at) => int32At(buffer, at) }
}

function hasHeader(buffer: Buffer, position: number): boolean {
  return position >= 0 && position + batchHeaderBytes <= buffer.length
}

/**
 * The header of the batch at `position` of `buffer`, read and modified in place. One view can be moved over many
 * batches. It checks nothing: `checkBatch` comes first for bytes that aren't known to be good.
 *
 * Timestamps are numbers: one beyond 2^53 reads as `tooHighInt64`; the bytes keep what was sent.
 */
export class BatchView {
  #buffer: Buffer
  #position: number
  /** The memory of `#buffer`. A DataView reads a field five times as fast as single bytes do. */
  #memory: Memory = noMemory
  /** Position of the header in `#memory`. */
  #at = 0
  #hasWholeHeader = false

  constructor(buffer: Buffer, position = 0) {
    this.#buffer = buffer
    this.#position = position
    this.#locate()
  }

  /** Points this view at the batch at `position`. */
  moveTo(buffer: Buffer, position: number): this {
    const isSameMemory = buffer === this.#buffer && this.#hasWholeHeader && hasHeader(buffer, position)
    this.#at += position - this.#position
    this.#buffer = buffer
    this.#position = position
    if (!isSameMemory) this.#locate()
    return this
  }

  #locate(): void {
    const buffer = this.#buffer
    const hasWholeHeader = hasHeader(buffer, this.#position)
    this.#hasWholeHeader = hasWholeHeader
    this.#memory = hasWholeHeader ? memoryOf(buffer) : bytewise(buffer)
    this.#at = (hasWholeHeader ? buffer.byteOffset : 0) + this.#position
  }

  get buffer(): Buffer {
    return this.#buffer
  }

  get position(): number {
    return this.#position
  }

  /** The whole batch, header included. */
  get sizeBytes(): number {
    return this.#memory.getInt32(this.#at + 8) + lengthOverhead
  }

  get baseOffset(): number {
    return int64OfView(this.#memory, this.#at)
  }

  /** Inclusive. */
  get lastOffset(): number {
    return this.baseOffset + this.lastOffsetDelta
  }

  get leaderEpoch(): number {
    return this.#memory.getInt32(this.#at + 12)
  }

  get magic(): number {
    return this.#buffer[this.#position + magicAt]!
  }

  /** 0 to 2^32 - 1. */
  get crc(): number {
    return this.#memory.getInt32(this.#at + crcAt) >>> 0
  }

  get attributes(): number {
    return this.#memory.getInt16(this.#at + attributesAt)
  }

  /** 0 to 7; `codecById` knows which of them are codecs. */
  get codecId(): number {
    return this.attributes & codecMask
  }

  /** Every record's timestamp is `maxTimestamp`: when the broker appended it. */
  get hasLogAppendTime(): boolean {
    return (this.attributes & logAppendTimeBit) !== 0
  }

  get isTransactional(): boolean {
    return (this.attributes & transactionalBit) !== 0
  }

  /** Holds a transaction marker instead of an application's records. */
  get isControl(): boolean {
    return (this.attributes & controlBit) !== 0
  }

  get hasDeleteHorizon(): boolean {
    return (this.attributes & deleteHorizonBit) !== 0
  }

  /** Last offset minus base offset, 0 or more. After compaction it can exceed the record count. */
  get lastOffsetDelta(): number {
    return this.#memory.getInt32(this.#at + 23)
  }

  get baseTimestamp(): number {
    return int64OfView(this.#memory, this.#at + 27)
  }

  get maxTimestamp(): number {
    return int64OfView(this.#memory, this.#at + maxTimestampAt)
  }

  /** True if only decompression can confirm `maxTimestamp`. */
  get hasCompressedTimestamps(): boolean {
    return this.codecId !== 0 && !this.hasLogAppendTime
  }

  /** The largest timestamp that the header tells. That is the first record's if a producer left `maxTimestamp` at -1. */
  get headerTimestamp(): number {
    const { maxTimestamp } = this
    return maxTimestamp === -1 && this.hasCompressedTimestamps && !this.hasDeleteHorizon
      ? this.baseTimestamp
      : maxTimestamp
  }

  /** -1: the producer is not idempotent. */
  get producerId(): number {
    return int64OfView(this.#memory, this.#at + 43)
  }

  get producerEpoch(): number {
    return this.#memory.getInt16(this.#at + 51)
  }

  get baseSequence(): number {
    return this.#memory.getInt32(this.#at + 53)
  }

  /** Inclusive; 2^31 - 1 is followed by 0. */
  get lastSequence(): number {
    return (this.baseSequence + this.lastOffsetDelta) & 0x7fff_ffff
  }

  get recordCount(): number {
    return this.#memory.getInt32(this.#at + 57)
  }

  /** A slice of the buffer. */
  get bytes(): Buffer {
    return this.#buffer.subarray(this.#position, this.#position + this.sizeBytes)
  }

  /** The records as they are stored, packed by the codec: a slice of the buffer. */
  get recordBytes(): Buffer {
    return this.#buffer.subarray(this.#position + batchHeaderBytes, this.#position + this.sizeBytes)
  }

  computeCrc(): number {
    const end = Math.min(this.#position + this.sizeBytes, this.#buffer.length)
    return crc32cOf(this.#buffer, this.#position + batchCrcFrom, end)
  }

  stampBaseOffset(baseOffset: number): void {
    setInt64(this.#buffer, this.#position, baseOffset)
  }

  stampLeaderEpoch(leaderEpoch: number): void {
    setInt32(this.#buffer, this.#position + 12, leaderEpoch)
  }

  /** Rewrites the CRC. */
  stampProducerId(producerId: number): void {
    setInt64(this.#buffer, this.#position + 43, producerId)
    setInt32(this.#buffer, this.#position + crcAt, this.computeCrc())
  }

  /** Corrects a maximum timestamp that the producer set wrongly. Rewrites the CRC. */
  stampMaxTimestamp(timestampMs: number): void {
    setInt64(this.#buffer, this.#position + maxTimestampAt, timestampMs)
    setInt32(this.#buffer, this.#position + crcAt, this.computeCrc())
  }

  /** Updates the codec and size after the records were recompressed. Rewrites the CRC. */
  stampPacked(codecId: number, sizeBytes: number): void {
    setInt32(this.#buffer, this.#position + 8, sizeBytes - lengthOverhead)
    setInt16(this.#buffer, this.#position + attributesAt, (this.attributes & ~codecMask) | codecId)
    setInt32(this.#buffer, this.#position + crcAt, this.computeCrc())
  }

  /**
   * Updates the header after some records were removed. The offsets are unchanged. `baseTimestamp` is the base of the
   * timestamp deltas, and also the delete horizon if `hasDeleteHorizon`. Rewrites the CRC.
   */
  stampFiltered(options: {
    readonly sizeBytes: number
    readonly codecId: number
    readonly recordCount: number
    readonly baseTimestamp: number
    readonly maxTimestamp: number
    readonly hasDeleteHorizon: boolean
  }): void {
    const attributes = (this.attributes & ~(codecMask | deleteHorizonBit)) | options.codecId
    setInt32(this.#buffer, this.#position + 8, options.sizeBytes - lengthOverhead)
    setInt16(
      this.#buffer,
      this.#position + attributesAt,
      options.hasDeleteHorizon ? attributes | deleteHorizonBit : attributes,
    )
    setInt64(this.#buffer, this.#position + 27, options.baseTimestamp)
    setInt64(this.#buffer, this.#position + maxTimestampAt, options.maxTimestamp)
    setInt32(this.#buffer, this.#position + 57, options.recordCount)
    setInt32(this.#buffer, this.#position + crcAt, this.computeCrc())
  }

  /** The records keep the timestamps that they have. Rewrites the CRC. */
  stampCreateTime(): void {
    setInt16(this.#buffer, this.#position + attributesAt, this.attributes & ~logAppendTimeBit)
    setInt32(this.#buffer, this.#position + crcAt, this.computeCrc())
  }

  /** `timestampMs` becomes every record's timestamp. Rewrites the CRC. */
  stampLogAppendTime(timestampMs: number): void {
    setInt16(this.#buffer, this.#position + attributesAt, this.attributes | logAppendTimeBit)
    setInt64(this.#buffer, this.#position + maxTimestampAt, timestampMs)
    setInt32(this.#buffer, this.#position + crcAt, this.computeCrc())
  }
}

/**
 * Result of checking a batch. The problems are:
 * - `truncated`: the data ends before the header or the declared length does
 * - `magic`: another format
 * - `length`: shorter than its own header
 * - `crc`: the bytes are not those that were written
 */
export type BatchCheck = 'ok' | 'truncated' | 'magic' | 'length' | 'crc'

/** Checks the header and CRC of the batch at `position`, reading up to `end` (exclusive). Does not parse records. */
export function checkBatch(buffer: Buffer, position: number, end: number): BatchCheck {
  const shape = checkBatchShape(buffer, position, end)
  if (shape !== 'ok') return shape
  const sizeBytes = int32At(buffer, position + 8) + lengthOverhead
  const crc = crc32cOf(buffer, position + batchCrcFrom, position + sizeBytes)
  return crc === int32At(buffer, position + crcAt) >>> 0 ? 'ok' : 'crc'
}

/** `checkBatch` without the CRC. */
export function checkBatchShape(buffer: Buffer, position: number, end: number): BatchCheck {
  const available = end - position
  if (available < batchPrefixBytes) return 'truncated'
  if (buffer[position + magicAt] !== 2) return 'magic'
  const sizeBytes = int32At(buffer, position + 8) + lengthOverhead
  if (sizeBytes < batchHeaderBytes) return 'length'
  return sizeBytes > available ? 'truncated' : 'ok'
}

/** True if `records`, which nobody has checked yet, begin with the header of a transactional batch. */
export function isTransactionalBatch(records: Buffer): boolean {
  if (records.length < batchHeaderBytes || records[magicAt] !== 2) return false
  return (int16At(records, attributesAt) & transactionalBit) !== 0
}

/** The offset after the last of `batches`, which must not be empty. A damaged length ends the walk at its batch. */
export function endOffsetOf(batches: Buffer): number {
  const view = new BatchView(batches)
  for (let size = view.sizeBytes; size > 0 && view.position + size < batches.length; size = view.sizeBytes) {
    view.moveTo(batches, view.position + size)
  }
  return view.lastOffset + 1
}

keepHiddenClass(new BatchView(Buffer.alloc(0)))
