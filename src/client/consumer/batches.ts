/** The batches and records in the bytes of a Fetch response. */
import { partitionName, type TopicPartition } from '../../base/index.ts'
import {
  BatchView,
  batchChecker,
  batchPrefixBytes,
  CorruptBatchError,
  type KafkaRecord,
  maxConsumedBatchBytes,
  openRecordBytes,
  readRecords,
} from '../../protocol/index.ts'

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

/** The records of fetched bytes, without markers and aborted records. The last batch may be cut short: it comes again. */
export function recordsOf(bytes: Buffer, place: TopicPartition, aborted: AbortedTransactions = null): Slice {
  return visibleRecords(batchesOf(bytes, place, aborted), place)
}

export function visibleRecords(batches: Iterable<FetchedBatch>, place: TopicPartition): Slice {
  const records: FetchedRecord[] = []
  let nextOffset = 0
  for (const { batch, isVisible } of batches) {
    const visible = isVisible ? readRecords(batch, openRecordBytes(batch, maxConsumedBatchBytes)) : []
    for (const record of visible) records.push(located(record, place, batch))
    nextOffset = batch.lastOffset + 1
  }
  return { records, nextOffset }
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
  place: TopicPartition,
  aborted: AbortedTransactions,
): Generator<FetchedBatch> {
  const ahead = (aborted ?? []).toSorted((left, right) => right.firstOffset - left.firstOffset)
  // Producers between the first offset of an aborted transaction and its marker.
  const aborting = new Set<number>()
  const checkAt = batchChecker(bytes)
  let position = 0
  while (bytes.length - position >= batchPrefixBytes) {
    const check = checkAt(position)
    if (check === 'truncated') break
    if (check !== 'ok') throw new CorruptBatchError(`A batch of ${partitionName(place)} is damaged (${check})`)
    const batch = new BatchView(bytes, position)
    while (ahead.length > 0 && ahead.at(-1)!.firstOffset <= batch.lastOffset) aborting.add(ahead.pop()!.producerId)
    if (batch.isControl) aborting.delete(batch.producerId)
    yield { batch, isVisible: !batch.isControl && !(batch.isTransactional && aborting.has(batch.producerId)) }
    position += batch.sizeBytes
  }
}
