import { BatchView, batchHeaderBytes, crc32c, type ProduceRequest } from '../../../foundation/protocol/index.ts'

/** Enough of a batch to recognize its retry. A producer without idempotence may have added records to it by then. */
interface RefusedBatch {
  readonly producerEpoch: number
  readonly baseSequence: number
  readonly baseTimestamp: number
  readonly recordsSize: number
  readonly recordsCrc: number
}

/**
 * The batches that were refused on one connection and have not been sent again. A producer has several requests in flight,
 * so the batch after a refused one may be on its way already. Appending it would reorder the partition. No wait can rule
 * that out, so the retry is recognized by its content.
 */
export class RefusedBatches {
  /** The earliest refused batch, by topic, partition and producer. */
  readonly #batches = new Map<string, RefusedBatch>()

  get isEmpty(): boolean {
    return this.#batches.size === 0
  }

  add(request: ProduceRequest): void {
    for (const [key, { producerEpoch, baseSequence, baseTimestamp, recordBytes }] of batchesOf(request)) {
      if (this.#batches.has(key)) continue
      const records = { recordsSize: recordBytes.length, recordsCrc: crc32c(recordBytes) }
      this.#batches.set(key, { producerEpoch, baseSequence, baseTimestamp, ...records })
    }
  }

  /** True if a batch of the request may have been sent after a refused one of its partition. */
  isOvertakenBy(request: ProduceRequest): boolean {
    return batchesOf(request).some(([key, batch]) => orderOf(batch, this.#batches.get(key)) === 'later')
  }

  /** Call when the request is let through. */
  removeRetried(request: ProduceRequest): void {
    for (const [key, batch] of batchesOf(request)) {
      if (orderOf(batch, this.#batches.get(key)) === 'retry') this.#batches.delete(key)
    }
  }
}

/** True if the request has batches, and all have sequence numbers of their sender. A mirror's belong to other producers. */
export function isIdempotent(request: ProduceRequest): boolean {
  const batches = batchesOf(request)
  const isCopy = request.topicData.some(({ partitionData }) => partitionData.some((each) => each.mirrorSource !== null))
  return !isCopy && batches.length > 0 && batches.every(([, { producerId }]) => producerId >= 0)
}

function orderOf(batch: BatchView, refused: RefusedBatch | undefined): 'earlier' | 'retry' | 'later' {
  if (refused === undefined) return 'earlier'
  if (batch.producerId >= 0) {
    // With a new epoch the producer numbers all its pending batches again.
    if (batch.producerEpoch !== refused.producerEpoch || batch.baseSequence === refused.baseSequence) return 'retry'
    return batch.baseSequence < refused.baseSequence ? 'earlier' : 'later'
  }
  const start = batch.recordBytes.subarray(0, refused.recordsSize)
  return batch.baseTimestamp === refused.baseTimestamp && crc32c(start) === refused.recordsCrc ? 'retry' : 'later'
}

/** Leaves out what is too short to be a batch: the log rejects that. */
function batchesOf({ topicData }: ProduceRequest): [key: string, batch: BatchView][] {
  return topicData.flatMap(({ name, topicId, partitionData }) =>
    partitionData.flatMap(({ index, records }): [string, BatchView][] => {
      if (records === null || records.length < batchHeaderBytes) return []
      const batch = new BatchView(records)
      return [[`${name}/${topicId}/${index}/${batch.producerId}`, batch]]
    }),
  )
}
