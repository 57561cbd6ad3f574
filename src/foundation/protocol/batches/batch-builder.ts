import { assert } from '../../base/index.ts'
import { type Codec, codecId, compress } from '../compression/compression.ts'
import { setInt16, setInt32, setInt64 } from '../encoding/int64.ts'
import { setVarint, varintSize } from '../encoding/varint.ts'
import { BatchView, batchBits, batchHeaderBytes } from './batch-view.ts'
import { type EncodedHeaders, encodedSizeOf, type HeaderInput, setHeaders } from './record-headers.ts'

export interface RecordInput {
  /** Milliseconds since 1970; -1 for none. */
  readonly timestamp: number
  readonly key?: Uint8Array | null
  readonly value?: Uint8Array | null
  readonly headers?: readonly HeaderInput[] | EncodedHeaders
}

/** The header fields that do not follow from the records. */
export interface BatchStamps {
  readonly codec?: Codec
  /** Offset of the first record; 0 when left out, as a producer sends it. */
  readonly baseOffset?: number
  readonly leaderEpoch?: number
  readonly producerId?: number
  readonly producerEpoch?: number
  readonly baseSequence?: number
  /** Part of the producer's transaction. Needs id, epoch and base sequence; a coordinator uses sequence 0. */
  readonly transactional?: boolean
  readonly control?: boolean
}

export interface BatchOptions extends BatchStamps {
  /** One or more; their offsets follow each other. */
  readonly records: readonly RecordInput[]
}

interface BatchContent {
  readonly recordCount: number
  readonly baseTimestamp: number
  readonly maxTimestamp: number
}

/** A whole batch in one fresh buffer, CRC included. */
export function buildBatch(options: BatchOptions): Buffer {
  const { records } = options
  const first = records[0]
  assert(first !== undefined, 'a batch holds a record')
  const baseTimestamp = first.timestamp
  let maxTimestamp = baseTimestamp
  for (const { timestamp } of records) maxTimestamp = Math.max(maxTimestamp, timestamp)
  const content = { recordCount: records.length, baseTimestamp, maxTimestamp }
  return sealBatch(encodeRecords(records, baseTimestamp), content, options)
}

/** `unpacked` holds the encoded records, behind room for the header. Without a codec it becomes the batch. */
export function sealBatch(unpacked: Buffer, content: BatchContent, options: BatchStamps): Buffer {
  const { recordCount, baseTimestamp, maxTimestamp } = content
  const { codec = 'none' } = options
  let batch = unpacked
  if (codec !== 'none') {
    const packed = compress(codec, unpacked.subarray(batchHeaderBytes))
    batch = Buffer.allocUnsafe(batchHeaderBytes + packed.length)
    batch.set(packed, batchHeaderBytes)
  }
  let attributes = codecId(codec)
  if (options.transactional === true) attributes |= batchBits.transactional
  if (options.control === true) attributes |= batchBits.control
  setInt64(batch, 0, options.baseOffset ?? 0)
  setInt32(batch, 8, batch.length - 12)
  setInt32(batch, 12, options.leaderEpoch ?? -1)
  batch[16] = 2
  setInt16(batch, 21, attributes)
  setInt32(batch, 23, recordCount - 1)
  setInt64(batch, 27, baseTimestamp)
  setInt64(batch, 35, maxTimestamp)
  setInt64(batch, 43, options.producerId ?? -1)
  setInt16(batch, 51, options.producerEpoch ?? -1)
  setInt32(batch, 53, options.baseSequence ?? -1)
  setInt32(batch, 57, recordCount)
  setInt32(batch, 17, new BatchView(batch).computeCrc())
  return batch
}

/** The records one after the other, behind room for the header. */
function encodeRecords(records: readonly RecordInput[], baseTimestamp: number): Buffer {
  const sizes: number[] = []
  let total = batchHeaderBytes
  for (const [i, record] of records.entries()) {
    const size = recordSize(record, i, baseTimestamp)
    sizes.push(size)
    total += varintSize(size) + size
  }
  const bytes = Buffer.allocUnsafe(total)
  let position = batchHeaderBytes
  for (const [i, record] of records.entries()) {
    position = setVarint(bytes, position, sizes[i]!)
    bytes[position++] = 0
    position = setVarint(bytes, position, record.timestamp - baseTimestamp)
    position = setVarint(bytes, position, i)
    position = setNullableBytes(bytes, position, record.key ?? null)
    position = setNullableBytes(bytes, position, record.value ?? null)
    const headers = record.headers ?? []
    position = setHeaders(bytes, setVarint(bytes, position, headers.length), headers)
  }
  assert(position === total, 'records take the bytes that were counted')
  return bytes
}

/** Without the length in front. */
function recordSize(record: RecordInput, index: number, baseTimestamp: number): number {
  const headers = record.headers ?? []
  let size = 1 + varintSize(record.timestamp - baseTimestamp) + varintSize(index)
  size += nullableSize(record.key ?? null) + nullableSize(record.value ?? null) + varintSize(headers.length)
  return size + encodedSizeOf(headers)
}

function nullableSize(value: Uint8Array | null): number {
  return value === null ? 1 : varintSize(value.length) + value.length
}

function setNullableBytes(bytes: Buffer, position: number, value: Uint8Array | null): number {
  if (value === null) return setVarint(bytes, position, -1)
  const start = setVarint(bytes, position, value.length)
  bytes.set(value, start)
  return start + value.length
}

/** A batch without records that takes `offsetCount` offsets, like one that compaction has emptied. */
export function buildEmptyBatch(baseOffset: number, offsetCount: number): Buffer {
  const batch = buildBatch({ baseOffset, records: [{ timestamp: -1 }] }).subarray(0, batchHeaderBytes)
  setInt32(batch, 23, offsetCount - 1)
  const header = { codecId: 0, recordCount: 0, baseTimestamp: -1, maxTimestamp: -1, hasDeleteHorizon: false }
  new BatchView(batch).stampFiltered({ ...header, sizeBytes: batchHeaderBytes })
  return batch
}
