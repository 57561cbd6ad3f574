import { noLeader } from '../../../control-plane/metadata/index.ts'
import { type BrokerId, partitionName, type TopicPartition } from '../../../foundation/base/index.ts'
import { transactionsTopic } from '../../../foundation/config/index.ts'
import { apis, ErrorCode } from '../../../foundation/protocol/index.ts'
import type {
  MembershipOutcome,
  MembershipRefusal,
  MembershipRequest,
  TransactionMembership,
} from '../../replication/index.ts'
import { partitionHolding } from '../runtime/index.ts'
import type { Brokers } from './ports.ts'
import { groupPartitions, hasPartition, producerOf } from './transaction.ts'
import type { TransactionCoordinator } from './transaction-coordinator.ts'

/** Any other code counts as an unavailable coordinator, after which the client retries. */
const refusals = new Map<number | undefined, MembershipRefusal>([
  [ErrorCode.CONCURRENT_TRANSACTIONS, 'concurrent-transactions'],
  [ErrorCode.INVALID_PRODUCER_ID_MAPPING, 'invalid-producer-id-mapping'],
  [ErrorCode.PRODUCER_FENCED, 'producer-fenced'],
  [ErrorCode.TRANSACTION_ABORTABLE, 'transaction-abortable'],
  [ErrorCode.INVALID_REQUEST, 'invalid-request'],
  [ErrorCode.UNKNOWN_SERVER_ERROR, 'unknown-server-error'],
])

/** The coordinator's result for each partition that was asked about. */
type Outcomes = (partition: TopicPartition) => MembershipOutcome

/** Requests that differ only in their partition, and are not sent yet. */
interface Gathered {
  readonly partitions: TopicPartition[]
  readonly outcomes: Promise<Outcomes>
}

/**
 * Takes a partition leader's question to the transaction's coordinator, on this broker or another. The partitions of one
 * Produce request go together: each add writes a state record that lists all partitions of the transaction.
 */
export class Membership implements TransactionMembership {
  readonly #brokers: Brokers
  readonly #local: TransactionCoordinator
  readonly #gathered = new Map<string, Gathered>()

  constructor(brokers: Brokers, local: TransactionCoordinator) {
    this.#brokers = brokers
    this.#local = local
  }

  async confirm(request: MembershipRequest): Promise<MembershipOutcome> {
    const { transactionalId, producerId, producerEpoch, add, topic, partition } = request
    const key = `${producerId} ${producerEpoch} ${add} ${transactionalId}`
    const gathered = this.#gathered.get(key) ?? this.#gather(key, request)
    gathered.partitions.push({ topic, partition })
    return (await gathered.outcomes)(request)
  }

  /** Sends behind the microtasks that are queued now, in which the other partitions of the Produce request ask. */
  #gather(key: string, request: MembershipRequest): Gathered {
    const partitions: TopicPartition[] = []
    const outcomes = Promise.resolve().then(() => {
      this.#gathered.delete(key)
      return this.#confirmAll(request, partitions)
    })
    const gathered = { partitions, outcomes }
    this.#gathered.set(key, gathered)
    return gathered
  }

  #confirmAll(request: MembershipRequest, partitions: readonly TopicPartition[]): Outcomes | Promise<Outcomes> {
    const shards = this.#brokers.image().topics.byName(transactionsTopic)?.partitions
    const leader = partitionHolding(request.transactionalId, shards)?.leader ?? noLeader
    if (leader === noLeader) return () => ({ ok: false, reason: 'coordinator-not-available' })
    if (leader === this.#brokers.localId) return this.#confirmHere(request, partitions)
    return this.#confirmAt(leader, request, partitions)
  }

  async #confirmHere(request: MembershipRequest, partitions: readonly TopicPartition[]): Promise<Outcomes> {
    const { transactionalId } = request
    const producer = producerOf(request)
    if (request.add) {
      const added = await this.#local.add({ transactionalId, producer, partitions, version: 2 })
      return () => added
    }
    const verified = await this.#local.verify({ transactionalId, producer })
    if (!verified.ok) return () => verified
    return (each) =>
      hasPartition(verified.value, each) ? { ok: true } : { ok: false, reason: 'transaction-abortable' }
  }

  async #confirmAt(
    coordinator: BrokerId,
    { transactionalId, producerId, producerEpoch, add }: MembershipRequest,
    partitions: readonly TopicPartition[],
  ): Promise<Outcomes> {
    const topics = [...groupPartitions(partitions)].map(([name, indexes]) => ({ name, partitions: [...indexes] }))
    const transactions = [{ transactionalId, producerId, producerEpoch, verifyOnly: !add, topics }]
    const topicResults = await this.#brokers.ask(coordinator, apis.AddPartitionsToTxn, 5, { transactions }).then(
      (response) => response.resultsByTransaction[0]?.topicResults ?? [],
      () => [],
    )
    const errorCodes = new Map<string, number>()
    for (const { name, resultsByPartition } of topicResults) {
      for (const each of resultsByPartition)
        errorCodes.set(partitionName(name, each.partitionIndex), each.partitionErrorCode)
    }
    return ({ topic, partition }) => {
      const errorCode = errorCodes.get(partitionName(topic, partition))
      if (errorCode === ErrorCode.NONE) return { ok: true }
      return { ok: false, reason: refusals.get(errorCode) ?? 'coordinator-not-available' }
    }
  }
}
