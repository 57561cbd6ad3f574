import { ChunkReader } from '../compression/chunk-reader.ts'
import { type Codec, codecById, decompress } from '../compression/compression.ts'
import { addTimestamps, type FieldReader, setVarint, VarintReader, varintSize } from '../encoding/varint.ts'
import { CorruptBatchError } from '../encoding-errors.ts'
import { BatchView } from './batch-view.ts'
import { copyBytes, type RecordHeaders, readHeaders, skipHeaders } from './record-headers.ts'
import { RecordTally } from './record-tally.ts'

/**
 * The records inside a batch, each
 *
 *     varint length | int8 attributes (unused) | varlong timestamp delta | varint offset delta
 *     | varint key length, key | varint value length, value | varint header count, headers
 *
 * where a header is a non-null key and a value, each length-prefixed; -1 is null for a record's key and value and for a
 * header's value.
 */
export interface KafkaRecord {
  readonly offset: number
  /** Milliseconds since 1970; -1 when the producer gave none. */
  readonly timestamp: number
  /** Slices of the batch, or of the memory it was unpacked to. */
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: RecordHeaders
}

export type RecordContent = Pick<KafkaRecord, 'key' | 'value' | 'headers'>

/** The least a record takes: seven fields of a byte each. */
const minRecordBytes = 7
const maxLengthBytes = 5
const chunkMarginBytes = 10

/**
 * The records of a batch as they were before the codec packed them. Throws `CorruptBatchError`, or `BatchTooLargeError`
 * when that takes more than `maxBytes`. On the event loop: for small batches; see `openRecordBytesOff`.
 */
export function openRecordBytes(batch: BatchView, maxBytes: number): Buffer {
  const codec = codecOf(batch)
  return codec === 'none' ? batch.recordBytes : decompress(codec, batch.recordBytes, maxBytes)
}

/**
 * The records, first to last. `recordBytes` is what `openRecordBytes` gave. Throws `CorruptBatchError` when the inside
 * isn't what the header says. The view may be moved on meanwhile. A batch can have millions of records, so keep only some.
 */
export function readRecords(batch: BatchView, recordBytes: Buffer): Generator<KafkaRecord, void, undefined> {
  return generateRecords(new BatchView(batch.buffer, batch.position), recordBytes)
}

function* generateRecords(batch: BatchView, recordBytes: Buffer): Generator<KafkaRecord, void, undefined> {
  const { baseOffset, baseTimestamp, lastOffsetDelta, recordCount } = batch
  const appendTime = batch.hasLogAppendTime ? batch.maxTimestamp : undefined
  checkCount(recordCount, recordBytes.length)
  const reader = new VarintReader(recordBytes)
  let previousDelta = -1
  for (let i = 0; i < recordCount; i++) {
    const end = beginRecord(reader)
    const timestampDelta = reader.varlong()
    const offsetDelta = reader.varint()
    if (offsetDelta <= previousDelta || offsetDelta > lastOffsetDelta) {
      throw new CorruptBatchError(`Record ${i} has offset delta ${offsetDelta} after ${previousDelta}`)
    }
    previousDelta = offsetDelta
    const key = reader.nullableBytes()
    const value = reader.nullableBytes()
    const headers = readHeaders(reader, end)
    endRecord(reader, end, i)
    const timestamp = appendTime ?? addTimestamps(baseTimestamp, timestampDelta)
    yield { offset: baseOffset + offsetDelta, timestamp, key, value, headers }
  }
  if (reader.position !== recordBytes.length) throw new CorruptBatchError('Bytes are left after the last record')
}

/** Summary of a batch's records, or the first problem found. */
export type RecordWalk =
  | {
      readonly ok: true
      /** Index of the first record whose key is null; -1 when every record has a key. */
      readonly firstKeyless: number
      /** Highest timestamp of a record, whatever the header claims. */
      readonly maxTimestamp: number
      /** Lowest timestamp of a record. */
      readonly minTimestamp: number
    }
  | { readonly ok: false; readonly reason: string }

/**
 * Checks the framing of every record of a batch that a producer sent, without making an object for any: lengths and
 * counts within bounds, offset deltas 0, 1, 2 ... up to the header's last, nothing left over. `recordBytes` is what
 * `openRecordBytes` gave, from position `start` to its end.
 */
export function walkRecords(batch: BatchView, recordBytes: Buffer, start = 0): RecordWalk {
  try {
    return walk(batch, recordBytes, start)
  } catch (error) {
    if (error instanceof CorruptBatchError) return { ok: false, reason: error.message }
    throw error
  }
}

function walk(batch: BatchView, recordBytes: Buffer, start: number): RecordWalk {
  const count = batch.recordCount
  checkCount(count, recordBytes.length - start)
  if (batch.lastOffsetDelta !== count - 1) {
    throw new CorruptBatchError(`Batch of ${count} records has last offset delta ${batch.lastOffsetDelta}`)
  }
  const reader = new VarintReader(recordBytes, start)
  const tally = new RecordTally(count)
  while (tally.index < count) {
    tally.addMany(reader, reader.end, Number.POSITIVE_INFINITY)
    if (tally.index < count) walkRecord(reader, tally)
  }
  if (reader.position !== recordBytes.length) throw new CorruptBatchError('Bytes are left after the last record')
  if (tally.wrongOffset !== undefined) throw new CorruptBatchError(tally.wrongOffset)
  return summaryOf(batch, tally)
}

function summaryOf(batch: BatchView, { firstKeyless, minDelta, maxDelta }: RecordTally): RecordWalk & { ok: true } {
  const { baseTimestamp: base, recordCount: count } = batch
  return {
    ok: true,
    firstKeyless,
    maxTimestamp: count === 0 ? -1 : addTimestamps(base, maxDelta),
    minTimestamp: count === 0 ? -1 : addTimestamps(base, minDelta),
  }
}

type ChunkWalk = RecordWalk & { ok: true; sizeBytes: number; hasWrongOffsets: boolean }

/**
 * As `walkRecords`, for the chunks of a decompression. Throws `CorruptBatchError`, and the errors of `chunks`.
 *
 * About once in a chunk, `isRefused` gets the result so far, with the least size that all records can have. If it returns
 * true, the walk ends with that result.
 */
export function walkChunks(
  batch: BatchView,
  chunks: Iterator<Buffer>,
  maxRecordBytes: number,
  isRefused: (soFar: ChunkWalk) => boolean,
): ChunkWalk {
  const count = batch.recordCount
  const reader = new ChunkReader(chunks)
  const tally = new RecordTally(count)
  const resultOf = (sizeBytes: number): ChunkWalk => {
    return { ...summaryOf(batch, tally), sizeBytes, hasWrongOffsets: tally.wrongOffset !== undefined }
  }
  while (tally.index < count) {
    // The last record of each chunk is left to the code below, which asks `isRefused`.
    tally.addMany(reader.chunk, reader.chunk.end - chunkMarginBytes, maxRecordBytes)
    if (tally.index === count) break
    if (!reader.hasMore()) throw new CorruptBatchError(`Batch claims ${count} records but has ${tally.index}`)
    const { chunk } = reader
    const length = reader.peekVarint()
    const isWhole =
      length !== undefined && length <= maxRecordBytes && chunk.position + maxLengthBytes + length <= chunk.end
    walkRecord(isWhole ? chunk : reader, tally, maxRecordBytes)
    if (isWhole || tally.index === count) continue
    const soFar = resultOf(reader.position + (count - tally.index) * minRecordBytes)
    if (isRefused(soFar)) return soFar
  }
  if (reader.hasMore()) throw new CorruptBatchError('Bytes are left after the last record')
  return resultOf(reader.position)
}

/** A copy of `count` well-framed records, with the offset deltas 0, 1, 2 ... */
export function renumberRecords(recordBytes: Buffer, count: number): Buffer {
  const copy = Buffer.allocUnsafe(recordBytes.length + count * maxLengthBytes)
  const reader = new VarintReader(recordBytes)
  let at = 0
  for (let i = 0; i < count; i++) {
    const end = beginRecord(reader)
    const attributesAt = reader.position - 1
    reader.varlong()
    const offsetAt = reader.position
    reader.varint()
    at = setVarint(copy, at, offsetAt - attributesAt + varintSize(i) + end - reader.position)
    at = setVarint(copy, copyBytes(recordBytes, attributesAt, offsetAt, copy, at), i)
    at = copyBytes(recordBytes, reader.position, end, copy, at)
    reader.position = end
  }
  return copy.subarray(0, at)
}

/** Passes over one record and throws for the first thing that is wrong with it. It is the reference for `RecordTally.addMany`. */
function walkRecord(reader: FieldReader, tally: RecordTally, maxBytes = Infinity): void {
  const { index } = tally
  const end = beginRecord(reader)
  // The attributes have been read.
  const sizeBytes = end - reader.position + 1
  if (sizeBytes > maxBytes) {
    throw new CorruptBatchError(
      `Record ${index} of ${sizeBytes} bytes exceeds the configured maximum record size of ${maxBytes} (max.decompressed.message.bytes)`,
    )
  }
  const timestampDelta = reader.varlong()
  const offsetDelta = reader.varint()
  const keyLength = reader.varint()
  if (keyLength > 0) reader.skip(keyLength)
  const valueLength = reader.varint()
  if (valueLength > 0) reader.skip(valueLength)
  skipHeaders(reader, end)
  endRecord(reader, end, index)
  tally.add(timestampDelta, offsetDelta, keyLength < 0)
}

export function codecOf(batch: BatchView): Codec {
  const codec = codecById(batch.codecId)
  if (codec === undefined) throw new CorruptBatchError(`Batch names codec ${batch.codecId}, which does not exist`)
  return codec
}

export function checkCount(count: number, bytes: number): void {
  if (count < 0 || count * minRecordBytes > bytes) {
    throw new CorruptBatchError(`Batch claims ${count} records in ${bytes} bytes`)
  }
}

/** @internal Reads the length and the attributes; returns where the record ends. */
export function beginRecord(reader: FieldReader): number {
  const length = reader.varint()
  const end = reader.position + length
  if (length < minRecordBytes - 1) throw new CorruptBatchError(`Record claims ${length} bytes, too few for its fields`)
  if (end > reader.end) {
    throw new CorruptBatchError(`Record claims ${length} bytes with ${reader.end - reader.position} left`)
  }
  reader.skip(1)
  return end
}

export function endRecord(reader: FieldReader, end: number, index: number): void {
  if (reader.position !== end) throw new CorruptBatchError(`Record ${index} is not as long as it claims`)
}
