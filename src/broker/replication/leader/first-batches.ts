/**
 * Keeps an idempotent producer's first batches in order when one of them is refused before it reaches the log.
 *
 * Usually the log does that: it refuses a batch whose sequence leaves a gap. But it accepts any sequence from a producer that
 * it does not know, because that producer's state may have expired.
 *
 * Say that a topic has just been created, and a producer sends A and B without waiting. A arrives before this broker has
 * learned that it leads, and is refused. B arrives a moment later. The log would store B, and the retry of A would then be out
 * of order. So the refusal of A is remembered for 30 s, and B is refused too, with an error after which the client retries both
 * in order.
 *
 * Demanding sequence 0 from every unknown producer would be simpler. But it would break each producer that goes on after a long
 * pause. Only refusals after which a client sends the batch again are remembered, so that nothing waits for a batch that never
 * comes.
 *
 * A batch that is too large lies in between. Java's producer divides it and keeps its sequences, and the others give it up. The
 * broker doesn't guess which it is: it refuses B once. Java then sends the parts of A, and the others send B again, which is stored.
 */
import { maxTopicLength, type ProducerId, type TopicPartition } from '../../../foundation/base/index.ts'
import type { Clock, HeapClient } from '../../../foundation/platform/index.ts'
import { BatchView, batchHeaderBytes } from '../../../foundation/protocol/index.ts'
import { type PartitionLog, RefusedProducers } from '../../../storage/log/index.ts'

/** A client's batch. `log` is undefined unless this broker has an open replica. */
interface SentBatch extends TopicPartition {
  readonly records: Buffer | null
  readonly client: HeapClient
  readonly log?: Pick<PartitionLog, 'hasProducer'> | undefined
}

export class FirstBatches {
  readonly #refused: RefusedProducers
  readonly #maxBatchBytesOf: (topic: string) => number

  constructor(clock: Clock, maxBatchBytesOf: (topic: string) => number = () => Number.POSITIVE_INFINITY) {
    this.#maxBatchBytesOf = maxBatchBytesOf
    this.#refused = new RefusedProducers(clock)
  }

  /** While this is true, `mustWait` is false for every batch. */
  get isEmpty(): boolean {
    return this.#refused.isEmpty
  }

  /** The batch gets an error after which its producer sends it again. With `mayBeFinal`, only some producers do. */
  onRefused(batch: SentBatch, mayBeFinal = false): void {
    const view = viewIfUnknown(batch)
    if (view !== undefined) this.#refused.add(keyOf(batch, view), view, batch.client, mayBeFinal)
  }

  /** True if the batch must be refused too, because it would overtake a refused one. */
  mustWait(batch: SentBatch): boolean {
    const view = viewIfUnknown(batch)
    if (view === undefined) return false
    const key = keyOf(batch, view)
    const overtakes = this.#refused.mayOvertake(key, view, batch.client)
    if (!overtakes) {
      this.#refused.remove(key)
      return false
    }
    // The log refuses this one anyway. Told to retry first, each such batch would cost those behind it one more retry.
    if (view.sizeBytes > this.#maxBatchBytesOf(batch.topic)) return false
    this.#refused.add(key, view, batch.client)
    return true
  }
}

export const overtakingRefusal = {
  ok: false,
  reason: 'not-enough-replicas',
  message: 'An earlier batch of this producer was refused, and must come first',
} as const

export function knowsProducer(log: SentBatch['log'], records: Buffer): boolean {
  return log?.hasProducer(new BatchView(records).producerId as ProducerId) === true
}

function viewIfUnknown({ topic, records, log }: SentBatch): BatchView | undefined {
  // A client may name any topic, but none of a greater length can come to exist.
  if (records === null || records.length < batchHeaderBytes || topic.length > maxTopicLength) return undefined
  const view = new BatchView(records)
  return view.producerId < 0 || knowsProducer(log, records) ? undefined : view
}

function keyOf({ topic, partition }: TopicPartition, { producerId }: BatchView): string {
  return `${topic} ${partition} ${producerId}`
}
