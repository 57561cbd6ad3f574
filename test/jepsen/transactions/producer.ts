import { apis, buildBatch, ErrorCode, errorName } from '../../../src/foundation/protocol/index.ts'
import type { Transaction, TransactionHistory } from './history.ts'
import { ledger, retriableCodes, retryMs, type Target, type Transport } from './transport.ts'

export interface ProducerOptions {
  readonly transactionalId: string
  /** Version 2 adds partitions implicitly and raises the epoch with each transaction (KIP-890). */
  readonly version: 1 | 2
  readonly timeoutMs: number
  /** The ledger by default. */
  readonly topic?: string
}

/** A timeout or a successor has ended the transaction. */
const fencingCodes: ReadonlySet<number> = new Set([
  ErrorCode.PRODUCER_FENCED,
  ErrorCode.INVALID_PRODUCER_EPOCH,
  ErrorCode.INVALID_TXN_STATE,
])

/** One run of a transactional producer. Requests are retried, and resolve with false once the producer is fenced. */
export class TransactionalProducer {
  readonly #transport: Transport
  readonly #history: TransactionHistory
  readonly #options: ProducerOptions
  readonly #coordinator: { readonly transactionalId: string }
  readonly #sequences = new Map<number, number>()
  #producer = { producerId: -1, producerEpoch: -1 }
  #hasUnanswered = false

  constructor(transport: Transport, history: TransactionHistory, options: ProducerOptions) {
    this.#transport = transport
    this.#history = history
    this.#options = options
    this.#coordinator = { transactionalId: options.transactionalId }
  }

  /** In version 1 a late request can join or end the next transaction. Only a new epoch prevents that. */
  get needsNewEpoch(): boolean {
    return this.#isVersion1 && this.#hasUnanswered
  }

  get #isVersion1(): boolean {
    return this.#options.version === 1
  }

  get #topic(): string {
    return this.#options.topic ?? ledger.topic
  }

  get #identity() {
    return { ...this.#coordinator, ...this.#producer }
  }

  /** The first call fences all other producers of the id. A later call raises the own epoch (KIP-360). */
  init(): Promise<boolean> {
    const body = { ...this.#identity, transactionTimeoutMs: this.#options.timeoutMs }
    return this.#retry('InitProducerId', this.#coordinator, async (target) => {
      const answer = await this.#transport.request(apis.InitProducerId, 4, body, target)
      if (answer?.errorCode === ErrorCode.NONE) this.#beginEpoch(answer)
      return answer?.errorCode
    })
  }

  begin(): Transaction {
    const { transactions } = this.#history
    const { transactionalId, version } = this.#options
    transactions.push({ transactionalId, version, number: transactions.length, writes: [], outcome: 'aborted' })
    return transactions.at(-1)!
  }

  /** Writes a batch of two records, and a tombstone for each of `deletedKeys`. */
  async write(
    { number, writes }: Transaction,
    partition: number,
    deletedKeys: readonly string[] = [],
  ): Promise<boolean> {
    const topic = this.#topic
    const isAdded = writes.some((each) => each.partition === partition)
    if (this.#isVersion1 && !isAdded && !(await this.#addPartition(partition))) return false
    const values = [0, 1].map((i) => `${number}.${writes.length + i}`)
    writes.push(...values.map((value) => ({ partition, value })))
    const baseSequence = this.#sequences.get(partition) ?? 0
    this.#sequences.set(partition, baseSequence + values.length + deletedKeys.length)
    const timestamp = this.#transport.nowMs()
    const records = buildBatch({
      ...this.#producer,
      baseSequence,
      transactional: true,
      records: [
        ...values.map((value) => ({ timestamp, key: Buffer.from(value), value: Buffer.from(value) })),
        ...deletedKeys.map((key) => ({ timestamp, key: Buffer.from(key), value: null })),
      ],
    })
    const topicData = [{ name: topic, partitionData: [{ index: partition, records }] }]
    const body = { ...this.#coordinator, acks: -1, timeoutMs: 2000, topicData }
    return await this.#retry('Produce', { topic, partition }, async (target) => {
      const answer = await this.#transport.request(apis.Produce, this.#isVersion1 ? 9 : 12, body, target)
      return answer?.responses[0]?.partitionResponses[0]?.errorCode
    })
  }

  async commitOffset(transaction: Transaction, group: string): Promise<boolean> {
    if (this.#isVersion1 && !(await this.#addGroup(group))) return false
    transaction.group = group
    const partitions = [{ partitionIndex: 0, committedOffset: transaction.number, committedMetadata: null }]
    const body = { ...this.#identity, groupId: group, memberId: '', topics: [{ name: this.#topic, partitions }] }
    return await this.#retry('TxnOffsetCommit', { group }, async (target) => {
      const answer = await this.#transport.request(apis.TxnOffsetCommit, this.#isVersion1 ? 3 : 5, body, target)
      return answer?.topics[0]?.partitions[0]?.errorCode
    })
  }

  end(transaction: Transaction, result: 'commit' | 'abort'): Promise<boolean> {
    return this.#retry('EndTxn', this.#coordinator, () => this.endOnce(transaction, result))
  }

  /** Resolves with the error code, or with undefined if no answer came. */
  async endOnce(transaction: Transaction, result: 'commit' | 'abort'): Promise<number | undefined> {
    const committed = result === 'commit'
    const before = transaction.outcome
    if (committed) transaction.outcome = 'unknown'
    const body = { ...this.#identity, committed }
    const answer = await this.#transport.request(apis.EndTxn, this.#isVersion1 ? 3 : 5, body, this.#coordinator)
    if (answer === undefined) return undefined
    if (fencingCodes.has(answer.errorCode)) transaction.outcome = before
    if (answer.errorCode === ErrorCode.NONE) {
      transaction.outcome = committed ? 'committed' : 'aborted'
      if (!this.#isVersion1) this.#beginEpoch(answer)
    }
    return answer.errorCode
  }

  #addPartition(partition: number): Promise<boolean> {
    const body = {
      v3AndBelowTransactionalId: this.#options.transactionalId,
      v3AndBelowProducerId: this.#producer.producerId,
      v3AndBelowProducerEpoch: this.#producer.producerEpoch,
      v3AndBelowTopics: [{ name: this.#topic, partitions: [partition] }],
    }
    return this.#retry('AddPartitionsToTxn', this.#coordinator, async (target) => {
      const answer = await this.#transport.request(apis.AddPartitionsToTxn, 3, body, target)
      return answer?.resultsByTopicV3AndBelow[0]?.resultsByPartition[0]?.partitionErrorCode
    })
  }

  #addGroup(groupId: string): Promise<boolean> {
    return this.#retry('AddOffsetsToTxn', this.#coordinator, async (target) => {
      const answer = await this.#transport.request(apis.AddOffsetsToTxn, 3, { ...this.#identity, groupId }, target)
      return answer?.errorCode
    })
  }

  #beginEpoch({ producerId, producerEpoch }: { producerId: number; producerEpoch: number }): void {
    this.#producer = { producerId, producerEpoch }
    this.#sequences.clear()
    this.#hasUnanswered = false
  }

  async #retry(api: string, target: Target, send: (target: Target) => Promise<number | undefined>): Promise<boolean> {
    while (!this.#transport.isOver()) {
      const code = await send(target)
      if (code === ErrorCode.NONE) return true
      const reason = `${api} ${code === undefined ? 'without a response' : errorName(code)}`
      this.#history.failures.push({ ...this.#coordinator, atMs: this.#transport.nowMs(), reason })
      if (code === undefined) this.#hasUnanswered = true
      else if (fencingCodes.has(code)) return false
      else if (!retriableCodes.has(code)) {
        this.#history.unexpectedErrors.push(`${api} of ${JSON.stringify(this.#identity)}: ${errorName(code)}`)
        return false
      }
      this.#transport.onRefused(target)
      await this.#transport.sleep(retryMs)
    }
    return false
  }
}
