import { noLeader } from '../../control-plane/metadata/index.ts'
import type { BrokerId, ProducerEpoch, ProducerId } from '../../foundation/base/index.ts'
import { transactionsTopic } from '../../foundation/config/index.ts'
import { apis, ErrorCode, errorName } from '../../foundation/protocol/index.ts'
import { partitionHolding } from '../coordinators/runtime/index.ts'
import type { Brokers, TransactionCoordinator } from '../coordinators/transaction/index.ts'
import { addingProduceVersion, type ReplicaService } from '../replication/index.ts'
import type { CallOutcome, OldestTimeRequest, ProducerRequest } from './ports.ts'

interface ClusterCallsOptions {
  readonly brokers: Brokers
  readonly transactions: Pick<TransactionCoordinator, 'init' | 'add' | 'end'>
  /** The replicas of all threads. */
  readonly replicas: Pick<ReplicaService, 'append' | 'listOffset'>
  /** `transaction.max.timeout.ms`. */
  readonly maxTransactionMs: number
  /** Creates `__transaction_state` if it is missing. Resolves with the reason if it cannot be used. */
  readonly ensureTransactionsTopic: () => Promise<string | undefined>
}

type CoordinatorRequest = Exclude<ProducerRequest, { kind: 'produce' }>

/** The longest that a scheduler without a successor can hold back the `read_committed` consumers of its target. */
const transactionTimeoutMs = 30_000
const produceTimeoutMs = 5000

/** Sends the requests of schedulers to coordinators and leaders. Those on this broker are called without a socket. */
export class ClusterCalls {
  readonly #options: ClusterCallsOptions
  readonly #timeoutMs: number

  constructor(options: ClusterCallsOptions) {
    this.#options = options
    this.#timeoutMs = Math.min(transactionTimeoutMs, options.maxTransactionMs)
  }

  /** See `ScheduleCall`. */
  async call(request: ProducerRequest | OldestTimeRequest): Promise<CallOutcome> {
    if (request.kind === 'oldest-time') return await this.#oldestTimeOf(request.topic)
    if (request.kind === 'produce') return await this.#produce(request)
    const { brokers, ensureTransactionsTopic } = this.#options
    const message = request.kind === 'init' ? await ensureTransactionsTopic() : undefined
    const shards = brokers.image().topics.byName(transactionsTopic)?.partitions
    const leader = partitionHolding(request.transactionalId, shards)?.leader ?? noLeader
    if (leader === noLeader || message !== undefined) return { ok: false, reason: 'coordinator-not-available', message }
    return await (leader === brokers.localId ? this.#coordinateHere(request) : this.#coordinateAt(leader, request))
  }

  async #coordinateHere(request: CoordinatorRequest): Promise<CallOutcome> {
    const { transactions } = this.#options
    if (request.kind === 'add') return await transactions.add({ ...request, version: 2 })
    const result = await (request.kind === 'init'
      ? transactions.init({ ...request, timeoutMs: this.#timeoutMs, producer: undefined })
      : transactions.end({ ...request, version: 2 }))
    return result.ok ? { ok: true, producer: result.value } : result
  }

  async #coordinateAt(leader: BrokerId, request: CoordinatorRequest): Promise<CallOutcome> {
    const { brokers } = this.#options
    const { transactionalId } = request
    if (request.kind === 'init') {
      const body = { transactionalId, transactionTimeoutMs: this.#timeoutMs, producerId: -1, producerEpoch: -1 }
      return grantOf(await brokers.ask(leader, apis.InitProducerId, 5, body))
    }
    if (request.kind === 'end') {
      const body = { transactionalId, ...request.producer, committed: request.result === 'commit' }
      return grantOf(await brokers.ask(leader, apis.EndTxn, 5, body))
    }
    const byTopic = Map.groupBy(request.partitions, ({ topic }) => topic)
    const topics = [...byTopic].map(([name, each]) => ({ name, partitions: each.map(({ partition }) => partition) }))
    const transactions = [{ transactionalId, ...request.producer, verifyOnly: false, topics }]
    const response = await brokers.ask(leader, apis.AddPartitionsToTxn, 5, { transactions })
    const codes = response.resultsByTransaction
      .flatMap(({ topicResults }) => topicResults)
      .flatMap(({ resultsByPartition }) => resultsByPartition.map((result) => result.partitionErrorCode))
    const cause = codes.find((code) => code !== ErrorCode.NONE && code !== ErrorCode.OPERATION_NOT_ATTEMPTED)
    return outcomeOf(cause ?? response.errorCode)
  }

  async #produce(request: Extract<ProducerRequest, { kind: 'produce' }>): Promise<CallOutcome> {
    const { brokers, replicas } = this.#options
    const { transactionalId } = request
    const { topic, partition } = request.partition
    const leader = brokers.image().topics.byName(topic)?.partitions[partition]?.leader ?? noLeader
    if (leader === noLeader) return { ok: false, reason: 'leader-not-available' }
    // An append stamps its batch, and the caller may send this one again.
    const records = Buffer.from(request.batch)
    const settings = { transactionalId, timeoutMs: produceTimeoutMs }
    if (leader === brokers.localId) {
      const rules = { requiredAcks: -1, origin: 'client', produceVersion: addingProduceVersion } as const
      return await replicas.append({ topic, partition, records, ...settings, ...rules })
    }
    const topicData = [{ name: topic, partitionData: [{ index: partition, records }] }]
    const response = await brokers.ask(leader, apis.Produce, addingProduceVersion, { ...settings, acks: -1, topicData })
    const { errorCode, errorMessage } = response.responses[0]!.partitionResponses[0]!
    return outcomeOf(errorCode, errorMessage ?? undefined)
  }

  async #oldestTimeOf(topic: string): Promise<CallOutcome> {
    const partitions = this.#options.brokers.image().topics.byName(topic)?.partitions ?? []
    const times = await Promise.all(
      partitions.map(({ leader, partition }) => this.#firstTimeAt(leader, topic, partition)),
    )
    if (times.includes(undefined)) return { ok: false, reason: 'leader-not-available' }
    const filled = times.filter((ms) => ms !== -1) as number[]
    return { ok: true, oldestMs: filled.length === 0 ? undefined : Math.min(...filled) }
  }

  /** -1 for an empty partition, and undefined if its leader does not tell. */
  async #firstTimeAt(
    leader: BrokerId | typeof noLeader,
    topic: string,
    partition: number,
  ): Promise<number | undefined> {
    const { brokers, replicas } = this.#options
    if (leader === noLeader) return undefined
    if (leader === brokers.localId) {
      const first = { currentLeaderEpoch: -1, isolation: 'read-uncommitted', target: { timestampMs: 0 } } as const
      const outcome = await replicas.listOffset({ topic, partition, ...first })
      return outcome.ok ? outcome.timestampMs : undefined
    }
    const topics = [{ name: topic, partitions: [{ partitionIndex: partition, timestamp: 0n }] }]
    const response = (await brokers.ask(leader, apis.ListOffsets, 6, { replicaId: -1, topics })).topics[0]
      ?.partitions[0]
    return response?.errorCode === ErrorCode.NONE ? Number(response.timestamp) : undefined
  }
}

function grantOf(response: Readonly<Record<'errorCode' | 'producerId' | 'producerEpoch', number>>): CallOutcome {
  if (response.errorCode !== ErrorCode.NONE) return outcomeOf(response.errorCode)
  const producerId = response.producerId as ProducerId
  return { ok: true, producer: { producerId, producerEpoch: response.producerEpoch as ProducerEpoch } }
}

function outcomeOf(errorCode: number, message?: string): CallOutcome {
  if (errorCode === ErrorCode.NONE) return { ok: true }
  return { ok: false, reason: errorName(errorCode).toLowerCase().replaceAll('_', '-'), message }
}
