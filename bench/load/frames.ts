import { hash } from 'node:crypto'
import { apis, buildBatch, type Codec, encodeRequest } from '../../src/foundation/protocol/index.ts'

/** Bytes of the batch header; a batch begins with its base offset and its length. */
const batchHeaderBytes = 61
/** Versions that every broker of the last years serves, with answers whose fields stand at fixed places. */
const produceVersion = 7
const fetchVersion = 4
const commitVersion = 7
/** Size of one partition's entry in a response. */
const producedPartitionBytes = 30
const committedPartitionBytes = 6

export interface BatchShape {
  /** Of each record's value. */
  readonly recordBytes: number
  /** Of the whole batch before compression, about: as many records as fit, one at least. */
  readonly batchBytes: number
  readonly isKeyed?: boolean
  /** Each value is another JSON event, of 250 B at least. Otherwise all values are the same letters. */
  readonly isJson?: boolean
  /** Each record has the headers of a traced service. */
  readonly isTraced?: boolean
  readonly codec?: Codec
}

export interface EncodedBatch {
  readonly bytes: Buffer
  readonly records: number
}

/** One batch without a producer id or sequence, as a broker gets it from a client that isn't idempotent. */
export function encodeBatch({
  recordBytes,
  batchBytes,
  isKeyed = false,
  isJson = false,
  isTraced = false,
  codec = 'none',
}: BatchShape): EncodedBatch {
  const timestamp = Date.now()
  const value = Buffer.alloc(recordBytes)
  for (let i = 0; i < recordBytes; i++) value[i] = 97 + ((i * 7) % 26)
  const key = isKeyed ? Buffer.from('customer-1234567') : null
  const recordsOf = (length: number) =>
    Array.from({ length }, (_, i) => ({
      timestamp,
      key,
      value: isJson ? jsonEvent(i, recordBytes) : value,
      headers: isTraced ? traceHeaders(i) : [],
    }))
  const perRecord = (buildBatch({ records: recordsOf(200) }).length - batchHeaderBytes) / 200
  const records = Math.max(1, Math.floor((batchBytes - batchHeaderBytes) / perRecord))
  return { bytes: buildBatch({ records: recordsOf(records), codec }), records }
}

function traceHeaders(index: number): { key: string; value: Buffer }[] {
  const ids = hash('sha256', `trace ${index}`, 'hex')
  return [
    { key: 'traceparent', value: Buffer.from(`00-${ids.slice(0, 32)}-${ids.slice(32, 48)}-01`) },
    { key: 'content-type', value: Buffer.from('application/json') },
  ]
}

/** Field names repeat and ids don't, so the events compress about as well as an application's. */
function jsonEvent(index: number, sizeBytes: number): Buffer {
  const noise = hash('sha256', String(index), 'buffer')
  const event = {
    id: noise.toString('hex', 0, 16),
    type: ['order.created', 'order.paid', 'order.shipped'][noise[16]! % 3],
    time: new Date(1.8e12 + index * 37).toISOString(),
    customer: `customer-${noise.readUInt16BE(17)}`,
    items: [{ sku: `sku-${noise.readUInt16BE(19)}`, quantity: 1 + (noise[21]! % 5), cents: noise.readUInt16BE(22) }],
    note: '',
  }
  event.note = ''.padEnd(sizeBytes - JSON.stringify(event).length, 'Please leave the parcel at the door. ')
  return Buffer.from(JSON.stringify(event))
}

/** A whole Produce request, with the same batch for each partition. Its correlation id is 0, because responses come in order. */
export function produceFrame(
  topic: string,
  partitions: number | readonly number[],
  acks: number,
  batch: Buffer,
  clientId = 'bench',
): Buffer {
  const partitionData = [partitions].flat().map((index) => ({ index, records: [batch] }))
  const body = { acks, timeoutMs: 30_000, topicData: [{ name: topic, partitionData }] }
  return Buffer.concat(encodeRequest(apis.Produce.request, produceVersion, { correlationId: 0, clientId }, body))
}

/** The first error code in a response to `produceFrame`, or 0. `answer` begins behind the length. */
export function produceError(answer: Buffer): number {
  return firstError(answer, 8, producedPartitionBytes)
}

/** A whole OffsetCommit request of a consumer that assigns its partitions itself. */
export function commitFrame(groupId: string, topic: string, partitionCount: number, committedOffset: number): Buffer {
  const partitions = Array.from({ length: partitionCount }, (_, partitionIndex) => ({
    partitionIndex,
    committedOffset,
    committedMetadata: '',
  }))
  const body = { groupId, memberId: '', topics: [{ name: topic, partitions }] }
  return Buffer.concat(
    encodeRequest(apis.OffsetCommit.request, commitVersion, { correlationId: 0, clientId: 'bench' }, body),
  )
}

/** The first error code in a response to `commitFrame`, or 0. */
export function commitError(answer: Buffer): number {
  return firstError(answer, 12, committedPartitionBytes)
}

/** Reads a topic name, then an array of partitions that each begin with an index and an error code. */
function firstError(answer: Buffer, namePosition: number, partitionBytes: number): number {
  const countPosition = namePosition + 2 + answer.readInt16BE(namePosition)
  const count = answer.readInt32BE(countPosition)
  for (let i = 0; i < count; i++) {
    const error = answer.readInt16BE(countPosition + 8 + i * partitionBytes)
    if (error !== 0) return error
  }
  return 0
}

export interface FetchPosition {
  readonly partition: number
  offset: number
}

export function fetchFrame(
  topic: string,
  positions: readonly FetchPosition[],
  limits: {
    readonly maxBytes: number
    readonly partitionMaxBytes: number
    readonly maxWaitMs: number
  },
  clientId = 'bench',
): Buffer {
  const { maxBytes, partitionMaxBytes, maxWaitMs } = limits
  const partitions = positions.map(({ partition, offset }) => ({ partition, fetchOffset: offset, partitionMaxBytes }))
  const body = {
    replicaId: -1,
    maxWaitMs,
    minBytes: 1,
    maxBytes,
    isolationLevel: 0,
    topics: [{ topic, partitions }],
  }
  return Buffer.concat(encodeRequest(apis.Fetch.request, fetchVersion, { correlationId: 0, clientId }, body))
}

/** What one answer to `fetchFrame` brought. */
export interface Fetched {
  records: number
  bytes: number
}

/**
 * Walks the batches of an answer, moves `positions` (in the order asked) behind them and counts. Throws when a partition has an
 * error, or when a batch doesn't continue where the last one ended: a record is missing then, or came twice.
 */
export function readFetchAnswer(answer: Buffer, positions: readonly FetchPosition[]): Fetched {
  const fetched: Fetched = { records: 0, bytes: 0 }
  if (answer.readInt32BE(8) === 0) return fetched
  let at = 12 + 2 + answer.readInt16BE(12) + 4
  for (const position of positions) {
    const partition = answer.readInt32BE(at)
    const error = answer.readInt16BE(at + 4)
    if (partition !== position.partition || error !== 0) {
      throw new Error(`Fetch of partition ${position.partition} answered partition ${partition}, error ${error}`)
    }
    const aborted = answer.readInt32BE(at + 22)
    at += 26 + Math.max(0, aborted) * 16
    const sizeBytes = answer.readInt32BE(at)
    at += 4
    const end = at + Math.max(0, sizeBytes)
    while (at + batchHeaderBytes <= end) {
      const lengthBytes = 12 + answer.readInt32BE(at + 8)
      // Kafka ends a partition's bytes with a part of a batch, which is of no use to the reader.
      if (at + lengthBytes > end) break
      fetched.bytes += lengthBytes
      const baseOffset = answer.readInt32BE(at) * 2 ** 32 + answer.readUInt32BE(at + 4)
      const count = answer.readInt32BE(at + 57)
      if (baseOffset + count > position.offset) {
        if (baseOffset > position.offset) {
          throw new Error(`Partition ${partition}: records ${position.offset} to ${baseOffset - 1} are missing`)
        }
        fetched.records += baseOffset + count - position.offset
        position.offset = baseOffset + count
      }
      at += lengthBytes
    }
    at = end
  }
  return fetched
}
