import type { ProducerEpoch, ProducerId } from '../../../foundation/base/index.ts'
import { BatchView } from '../../../foundation/protocol/index.ts'
import type { Confirmation, PartitionLog } from '../../../storage/log/index.ts'
import type { AppendOutcome } from '../service.ts'
import type { TransactionMembership } from './transaction-membership.ts'

/** From this version on, Produce adds its partitions to the transaction (transaction version 2). */
export const addingProduceVersion = 12
const maxRefusedProducers = 1000

/** Appends to the log, without waiting for acknowledgements. Never throws or rejects. */
type Append = (confirmation?: Confirmation) => AppendOutcome | Promise<AppendOutcome>

/** A transactional batch of a client. */
interface Batch {
  readonly topic: string
  readonly partition: number
  readonly records: Buffer
  readonly produceVersion: number | undefined
}

/** One producer's batches that wait for the coordinator. */
interface Queue {
  last: Promise<unknown>
  /** Counts the producer's markers while the queue exists. */
  markers: number
}

/**
 * Holds the first batch of a transaction in a partition until the coordinator confirms that the partition belongs to it
 * (KIP-890). Otherwise a late batch would open a transaction that nobody ends. Later batches of that producer wait behind
 * it. Other producers don't wait.
 */
export class TransactionalAppends {
  readonly #log: PartitionLog
  readonly #membership: TransactionMembership
  readonly #queues = new Map<number, Queue>()
  /** The first unconfirmed batch of each producer. Batches in flight behind it must not overtake its retry. */
  readonly #refused = new Map<number, { readonly producerEpoch: number; readonly sequence: number }>()

  constructor(log: PartitionLog, membership: TransactionMembership) {
    this.#log = log
    this.#membership = membership
  }

  admit(request: Batch, transactionalId: string, append: Append): AppendOutcome | Promise<AppendOutcome> {
    const view = new BatchView(request.records)
    const { producerId } = view
    if (!this.#queues.has(producerId) && this.#isOpen(view)) return append()
    const queue = this.#queues.get(producerId) ?? { last: Promise.resolve(), markers: 0 }
    const outcome: Promise<AppendOutcome> = queue.last
      .then(() => (this.#isOpen(view) ? append() : this.#confirm(request, transactionalId, queue, append)))
      .finally(() => {
        if (queue.last === outcome) this.#queues.delete(producerId)
      })
    queue.last = outcome
    this.#queues.set(producerId, queue)
    return outcome
  }

  /** Call in the turn in which a coordinator's batch was appended. A marker voids the confirmations under way. */
  noteCoordinatorBatch(batch: Buffer, transactionVersion = 0): void {
    const view = new BatchView(batch)
    if (!view.isControl) return
    this.#refused.delete(view.producerId)
    // A marker of version 2 raises the epoch, which fences late batches. The next transaction often waits here already.
    const queue = this.#queues.get(view.producerId)
    if (queue !== undefined && transactionVersion < 2) queue.markers++
  }

  #isOpen({ producerId, producerEpoch }: BatchView): boolean {
    return this.#log.hasOpenTransaction(producerId as ProducerId, producerEpoch as ProducerEpoch)
  }

  async #confirm(request: Batch, transactionalId: string, queue: Queue, append: Append): Promise<AppendOutcome> {
    const { topic, partition, produceVersion = 0 } = request
    const view = new BatchView(request.records)
    const producerId = view.producerId as ProducerId
    const producerEpoch = view.producerEpoch as ProducerEpoch
    const add = produceVersion >= addingProduceVersion
    const { markers } = queue
    const response = await this.#membership.confirm({
      transactionalId,
      producerId,
      producerEpoch,
      topic,
      partition,
      add,
    })
    const refused = this.#refused.get(producerId)
    const sequence =
      refused?.producerEpoch === producerEpoch ? Math.min(refused.sequence, view.baseSequence) : view.baseSequence
    if (response.ok)
      return await append({ isCurrent: () => queue.markers === markers, firstSequence: add ? 0 : sequence })
    this.#refused.set(producerId, { producerEpoch, sequence })
    if (this.#refused.size > maxRefusedProducers) this.#refused.delete(this.#refused.keys().next().value!)
    const message = `The coordinator did not confirm that the partition belongs to the transaction: ${response.reason}`
    return { ok: false, reason: response.reason, message }
  }
}
