import { apis, ErrorCode } from '../../src/foundation/protocol/index.ts'
import { until } from '../support/condition.ts'
import { batchOf } from './batches.ts'
import type { Recorder } from './recorder.ts'

interface Identity {
  readonly producerId: number
  readonly producerEpoch: number
}

/** One transactional producer, request by request. Its group has the name of its transactional id. */
export class TransactionalClient {
  readonly transactionalId: string
  /** Follows the answers. */
  identity: Identity = { producerId: -1, producerEpoch: -1 }
  readonly #broker: Recorder
  readonly #topic: string

  constructor(broker: Recorder, name: string, topic: string) {
    this.#broker = broker
    this.transactionalId = broker.named(name)
    this.#topic = topic
  }

  /** Kafka answers CONCURRENT_TRANSACTIONS while it aborts an open transaction. Only the final answer is compared. */
  async init(version = 5, changes: Partial<Identity> & { transactionTimeoutMs?: number } = {}): Promise<this> {
    const body = { transactionalId: this.transactionalId, transactionTimeoutMs: 600_000, ...changes }
    const answer = await this.#broker.ask(apis.InitProducerId, version, body)
    if (answer.errorCode !== ErrorCode.CONCURRENT_TRANSACTIONS) return this.#follow(answer)
    this.#broker.exchanges.pop()
    await this.untilNot(/^Prepare/)
    return await this.init(version, changes)
  }

  add(
    version = 3,
    {
      partitions = [0],
      verifyOnly = false,
      ...changes
    }: Partial<Identity & { transactionalId: string; partitions: number[]; verifyOnly: boolean }> = {},
  ) {
    const fields = this.#fields(changes)
    const topics = [{ name: this.#topic, partitions }]
    return this.#broker.ask(apis.AddPartitionsToTxn, version, {
      transactions: [{ ...fields, verifyOnly, topics }],
      v3AndBelowTransactionalId: fields.transactionalId,
      v3AndBelowProducerId: fields.producerId,
      v3AndBelowProducerEpoch: fields.producerEpoch,
      v3AndBelowTopics: topics,
    })
  }

  addOffsets(version = 3, changes = {}) {
    return this.#broker.ask(apis.AddOffsetsToTxn, version, { ...this.#fields(changes), groupId: this.transactionalId })
  }

  produce(version: number, baseSequence = 0, changes = {}) {
    const { transactionalId, ...identity } = this.#fields(changes)
    const records = batchOf(1, { ...identity, baseSequence, transactional: true })
    const topicData = [{ ...this.#topicFields, partitionData: [{ index: 0, records }] }]
    return this.#broker.ask(apis.Produce, version, { transactionalId, acks: -1, timeoutMs: 20_000, topicData })
  }

  commitOffset(version: number, committedOffset: number, changes = {}) {
    const partitions = [{ partitionIndex: 0, committedOffset, committedMetadata: 'note' }]
    const topics = [{ ...this.#topicFields, partitions }]
    return this.#broker.ask(apis.TxnOffsetCommit, version, {
      groupId: this.transactionalId,
      topics,
      ...this.#fields(changes),
    })
  }

  /** Also waits for the markers. */
  async end(version: number, committed: boolean, changes = {}): Promise<void> {
    this.#follow(await this.#broker.ask(apis.EndTxn, version, { ...this.#fields(changes), committed }))
    await this.untilNot(/^Prepare/)
  }

  describe() {
    return this.#broker.ask(apis.DescribeTransactions, 0, { transactionalIds: [this.transactionalId] })
  }

  /** Records what tools and consumers see: the state, the group's offsets and the topic. */
  async observe(): Promise<void> {
    await this.describe()
    for (const topics of [[{ name: this.#topic, partitionIndexes: [0] }], null]) {
      for (const requireStable of [false, true])
        await this.#broker.ask(apis.OffsetFetch, 7, { groupId: this.transactionalId, topics, requireStable })
    }
    const topics = [{ topic: this.#topic, partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 100_000 }] }]
    await this.#broker.ask(apis.Fetch, 11, { maxWaitMs: 0, minBytes: 0, isolationLevel: 1, topics })
  }

  untilNot(states: RegExp): Promise<void> {
    const transactionalIds = [this.transactionalId]
    return until(async () => {
      const { transactionStates } = await this.#broker.unrecorded(apis.DescribeTransactions, 0, { transactionalIds })
      return !states.test(transactionStates[0]!.transactionState)
    }, `the transaction has left ${states}`)
  }

  get #topicFields() {
    return { name: this.#topic, topicId: this.#broker.topicIds.get(this.#topic) }
  }

  #fields(changes: object) {
    return { transactionalId: this.transactionalId, ...this.identity, ...changes }
  }

  #follow({ producerId, producerEpoch }: Identity): this {
    if (producerId >= 0) this.identity = { producerId, producerEpoch }
    return this
  }
}
