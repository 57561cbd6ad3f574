/** The batches and records in the bytes of a Fetch response. */
import { partitionName, type TopicPartition } from '../../../foundation/base/index.ts'
import {
  BatchView,
  batchChecker,
  batchPrefixBytes,
  CorruptBatchError,
  headersSizeOf,
  type KafkaRecord,
  maxConsumedBatchBytes,
  openRecordBytes,
  readRecords,
} from '../../../foundation/protocol/index.ts'

export interface FetchedRecord extends KafkaRecord {
  readonly topic: string
  readonly partition: number
  readonly hasLogAppendTime?: boolean
}

export interface FetchedBatch {
  readonly batch: BatchView
  /** False for a transaction marker and for a batch of an aborted transaction. */
  readonly isVisible: boolean
}

/** Brokers send this list only for `read_committed`. */
export type AbortedTransactions = readonly { readonly producerId: number; readonly firstOffset: number }[] | null

export interface Slice {
  readonly records: readonly FetchedRecord[]
  /** The offset at which reading continues. */
  readonly nextOffset: number
}

/** A batch of a few kB can unpack to millions of records, so they are decoded and handed on in slices. */
const usualSlice: SliceSize = { records: 20_000, bytes: 4 * 1024 * 1024 }

/** A header counts with this much more than its name and value, because it may become an object. */
const headerBytes = 32

/** A slice ends with the record that reaches one of these. */
export interface SliceSize {
  readonly records: number
  readonly bytes: number
}

/**
 * The records of fetched batches, without markers and aborted records. There is at least one slice, which may be empty.
 * `unpack` may leave a batch out.
 */
export function* slicesOf(
  batches: Iterable<FetchedBatch>,
  topicPartition: TopicPartition,
  unpack: (batch: BatchView) => Buffer | undefined = (batch) => openRecordBytes(batch, maxConsumedBatchBytes),
  size = usualSlice,
): Generator<Slice> {
  let records: FetchedRecord[] = []
  let sizeBytes = 0
  let nextOffset = 0
  for (const { batch, isVisible } of batches) {
    const unpacked = isVisible ? unpack(batch) : undefined
    for (const record of unpacked === undefined ? [] : readRecords(batch, unpacked)) {
      const { key, value, headers } = record
      records.push(located(record, topicPartition, batch))
      sizeBytes += (key?.length ?? 0) + (value?.length ?? 0) + headersSizeOf(headers) + headerBytes * headers.length
      if (records.length < size.records && sizeBytes < size.bytes) continue
      yield { records, nextOffset: record.offset + 1 }
      records = []
      sizeBytes = 0
    }
    nextOffset = batch.lastOffset + 1
  }
  yield { records, nextOffset }
}

export function located(
  { offset, timestamp, key, value, headers }: KafkaRecord,
  { topic, partition }: TopicPartition,
  { hasLogAppendTime = false }: Pick<FetchedRecord, 'hasLogAppendTime'>,
): FetchedRecord {
  return { offset, timestamp, key, value, headers, topic, partition, hasLogAppendTime }
}

/** The whole batches of fetched bytes. Throws `CorruptBatchError` when it reaches a damaged one. */
export function* batchesOf(
  bytes: Buffer,
  topicPartition: TopicPartition,
  aborted: AbortedTransactions,
): Generator<FetchedBatch> {
  const belongsToAborted = aborted === null || aborted.length === 0 ? undefined : abortFinder(aborted)
  const checkAt = batchChecker(bytes)
  let position = 0
  while (bytes.length - position >= batchPrefixBytes) {
    const check = checkAt(position)
    if (check === 'truncated') break
    if (check !== 'ok') throw new CorruptBatchError(`A batch of ${partitionName(topicPartition)} is damaged (${check})`)
    const batch = new BatchView(bytes, position)
    // This call must come before the test for a marker, because a marker ends its producer's aborted transaction.
    const isAborted = belongsToAborted?.(batch) ?? false
    yield { batch, isVisible: !isAborted && !batch.isControl }
    position += batch.sizeBytes
  }
}

/** Tells whether a batch belongs to an aborted transaction. It must see every batch in order, the markers too. */
function abortFinder(aborted: NonNullable<AbortedTransactions>): (batch: BatchView) => boolean {
  const ahead = aborted.toSorted((left, right) => right.firstOffset - left.firstOffset)
  // Producers between the first offset of an aborted transaction and its marker.
  const aborting = new Set<number>()
  return (batch) => {
    while (ahead.length > 0 && ahead.at(-1)!.firstOffset <= batch.lastOffset) aborting.add(ahead.pop()!.producerId)
    if (batch.isControl) aborting.delete(batch.producerId)
    return batch.isTransactional && aborting.has(batch.producerId)
  }
}
