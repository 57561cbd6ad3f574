/**
 * The requests of one transactional id to its coordinator, from an InitProducerId until a transaction fails. Each request is
 * retried until the client's timeout.
 *
 * A request that gets no response may still take effect, now or later. Treating it as failed would be simpler, but wrong in two
 * ways.
 *
 * - Say that EndTxn(commit) times out. The coordinator may have committed. `mayBeCommitted` remembers that, so the caller is
 *   told that the outcome is unknown, and nobody sends an abort. Only an error that certainly changed nothing, such as
 *   CONCURRENT_TRANSACTIONS, leaves the flag as it was.
 * - Say that the retry succeeds, and the next transaction begins. In transaction version 1 the epoch stays the same, so the
 *   first EndTxn could still arrive, and commit half of that next transaction (KAFKA-17754). So after any unclear request the
 *   session `isTainted`, and `Transactor` gets a new epoch first. In version 2 (KIP-890) every transaction has its own epoch,
 *   and that is not needed.
 *
 * The session follows the version that the cluster has when it begins.
 */
import { partitionName, type TopicPartition, type Uuid } from '../../../foundation/base/index.ts'
import { pause } from '../../../foundation/platform/index.ts'
import { apis, ErrorCode } from '../../../foundation/protocol/index.ts'
import type { Cluster } from '../cluster.ts'
import { type BrokerConnection, clientSoftware } from '../connection.ts'
import { expectNoError, RequestRefusedError } from '../errors.ts'
import { groupByTopic } from '../offsets.ts'
import type { ProducerIdentity } from './partition-queue.ts'
import type { ProducerTransaction } from './producer.ts'
import { watchCall } from './watched-call.ts'

export interface ConsumedOffset extends TopicPartition {
  /** The next offset to read. */
  readonly offset: number
  readonly leaderEpoch: number
  /** Undefined if the metadata does not tell it. */
  readonly topicId?: Uuid | undefined
}

/** The group fences a commit of offsets by these (KIP-447). */
export interface GroupMemberIds {
  readonly groupId: string
  readonly memberId: string
  /** The generation of a classic group, or the member epoch. */
  readonly generation: number
  readonly instanceId: string | null
}

/** A request's version tells the broker which transaction version the client follows (KIP-890). */
const requestVersions = {
  1: { produce: 11, txnOffsetCommit: 4, endTxn: 4 },
  2: { produce: 12, txnOffsetCommit: 5, endTxn: 5 },
}
/** With ids, an offset of a deleted topic cannot land in a new topic of the same name. It needs transaction version 2. */
const topicIdVersion = 6
/** Later versions are for brokers, and for two-phase commit. */
const addPartitionsVersion = 3
const initVersion = 5
/** The markers of the last transaction take a few milliseconds, so the first retries come sooner than others. */
const quickRetriesMs = [1, 2, 4, 8, 16, 32]
/** A coordinator answers with these only if it has changed nothing. */
const noEffectCodes: ReadonlySet<number> = new Set([
  ErrorCode.CONCURRENT_TRANSACTIONS,
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.PRODUCER_FENCED,
  ErrorCode.INVALID_PRODUCER_EPOCH,
  ErrorCode.INVALID_PRODUCER_ID_MAPPING,
  ErrorCode.INVALID_TXN_STATE,
  ErrorCode.TRANSACTION_ABORTABLE,
  ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
])

export class CoordinatorSession implements ProducerTransaction {
  readonly transactionalId: string
  identity: ProducerIdentity = { producerId: -1, producerEpoch: -1 }
  /** A request had no clear outcome. Under version 1, a late copy of it would act on the next transaction (KAFKA-17754). */
  hasUnclearRequest = false
  /** A commit was requested, and the coordinator may have taken it. */
  mayBeCommitted = false
  /** A broker has confirmed that the current transaction is open. */
  isOpen = false
  readonly #cluster: Cluster
  /** Node ids, by kind and key. */
  readonly #coordinators = new Map<string, number>()
  readonly #included = new Set<string>()
  #version: 1 | 2 = 1
  #isAborting = false

  constructor(cluster: Cluster, transactionalId: string) {
    this.#cluster = cluster
    this.transactionalId = transactionalId
  }

  get produceVersion(): number {
    return requestVersions[this.#version].produce
  }

  /** True if the epoch stays, so that a late request could be taken for one of the next transaction. */
  get isTainted(): boolean {
    return this.#version === 1 && this.hasUnclearRequest
  }

  /** Gets a new epoch, which fences all older ones. With `previous`, it is refused if another process has the id. */
  async init(transactionTimeoutMs: number, previous: ProducerIdentity | undefined): Promise<void> {
    const request = { transactionalId: this.transactionalId, transactionTimeoutMs, ...previous }
    await this.#call(async (connection) => {
      this.#version = await transactionVersionOf(connection)
      const response = await connection.call(apis.InitProducerId, request, { newestVersion: initVersion })
      this.#expectNoError(response.errorCode)
      this.identity = { producerId: response.producerId, producerEpoch: response.producerEpoch }
    })
    this.hasUnclearRequest = false
  }

  /** True if the last change of the id was the coordinator's abort of an open transaction of `identity`. */
  async hasTimedOut({ producerId, producerEpoch }: ProducerIdentity): Promise<boolean> {
    return await this.#call(async (connection) => {
      const response = await connection.call(apis.DescribeTransactions, { transactionalIds: [this.transactionalId] })
      const state = response.transactionStates[0]!
      this.#expectNoError(state.errorCode)
      // Another process would have raised the epoch twice: for the abort, and for itself.
      const isNextEpoch = state.producerId === producerId && state.producerEpoch === producerEpoch + 1
      return isNextEpoch && state.transactionState.endsWith('Abort')
    })
  }

  /** Under version 2 the partition's leader tells the coordinator. */
  includes(topicPartition: TopicPartition): boolean {
    return this.#version === 2 || this.#included.has(partitionName(topicPartition))
  }

  async include(topicPartitions: readonly TopicPartition[]): Promise<void> {
    const request = {
      v3AndBelowTransactionalId: this.transactionalId,
      v3AndBelowProducerId: this.identity.producerId,
      v3AndBelowProducerEpoch: this.identity.producerEpoch,
      v3AndBelowTopics: groupByTopic(topicPartitions).map(([name, partitions]) => ({ name, partitions })),
    }
    await this.#call(async (connection) => {
      this.#requireNoAbort()
      const response = await connection.call(apis.AddPartitionsToTxn, request, { newestVersion: addPartitionsVersion })
      for (const { name, resultsByPartition } of response.resultsByTopicV3AndBelow) {
        for (const { partitionIndex, partitionErrorCode } of resultsByPartition) {
          // Another partition has the real error.
          if (partitionErrorCode === ErrorCode.OPERATION_NOT_ATTEMPTED) continue
          expectNoError(
            `Partition ${name}-${partitionIndex} in transaction ${this.transactionalId}`,
            partitionErrorCode,
          )
        }
      }
    })
    this.isOpen = true
    for (const topicPartition of topicPartitions) this.#included.add(partitionName(topicPartition))
  }

  async commitOffsets(offsets: readonly ConsumedOffset[], member: GroupMemberIds): Promise<void> {
    const { groupId } = member
    const ids = { transactionalId: this.transactionalId, ...this.identity, groupId }
    if (this.#version === 1) {
      await this.#call(async (connection) => {
        this.#requireNoAbort()
        this.#expectNoError((await connection.call(apis.AddOffsetsToTxn, ids)).errorCode)
      })
    }
    const topics = [...Map.groupBy(offsets, ({ topic }) => topic)].map(([name, own]) => ({
      name,
      ...(own[0]!.topicId !== undefined && { topicId: own[0]!.topicId }),
      partitions: own.map(({ partition, offset, leaderEpoch }) => ({
        partitionIndex: partition,
        committedOffset: offset,
        committedLeaderEpoch: leaderEpoch,
        committedMetadata: '',
      })),
    }))
    const { generation: generationIdOrMemberEpoch, memberId, instanceId: groupInstanceId } = member
    const request = { ...ids, generationIdOrMemberEpoch, memberId, groupInstanceId, topics }
    const usesIds = this.#version === 2 && topics.every(({ topicId }) => topicId !== undefined)
    const newestVersion = usesIds ? topicIdVersion : requestVersions[this.#version].txnOffsetCommit
    await this.#call(async (connection) => {
      this.#requireNoAbort()
      const response = await connection.call(apis.TxnOffsetCommit, request, { newestVersion })
      for (const { name, topicId, partitions } of response.topics) {
        const topic = name || topics.find((each) => each.topicId === topicId)!.name
        for (const { partitionIndex, errorCode } of partitions) {
          const subject = `Offset of ${topic}-${partitionIndex} in group ${groupId}`
          // The topic is deleted, or only unknown to the coordinator so far. An abort is right in both cases.
          if (errorCode === ErrorCode.UNKNOWN_TOPIC_ID)
            throw new RequestRefusedError(subject, ErrorCode.TRANSACTION_ABORTABLE, 'The topic may have been deleted')
          expectNoError(subject, errorCode)
        }
      }
    }, groupId)
    this.isOpen = true
  }

  /** After an abort or an exception, the session is not used again. */
  async end(outcome: 'commit' | 'abort'): Promise<void> {
    const committed = outcome === 'commit'
    this.#isAborting = !committed
    const request = { transactionalId: this.transactionalId, ...this.identity, committed }
    const newestVersion = requestVersions[this.#version].endTxn
    await this.#call(async (connection) => {
      const wasUnclear = this.mayBeCommitted
      this.mayBeCommitted = committed
      const { errorCode, producerId, producerEpoch } = await connection.call(apis.EndTxn, request, { newestVersion })
      if (noEffectCodes.has(errorCode)) this.mayBeCommitted = wasUnclear
      this.#expectNoError(errorCode)
      if (producerId >= 0) this.identity = { producerId, producerEpoch }
    })
    this.#included.clear()
    this.isOpen = false
    this.mayBeCommitted = false
  }

  /** A retry that outlives its transaction would open another one. */
  #requireNoAbort(): void {
    if (this.#isAborting) this.#expectNoError(ErrorCode.TRANSACTION_ABORTABLE)
  }

  #expectNoError(errorCode: number): void {
    expectNoError(`Transaction ${this.transactionalId}`, errorCode)
  }

  /** Runs `ask` on the coordinator of the transactional id, or on that of a group. */
  async #call<T>(ask: (connection: BrokerConnection) => Promise<T>, groupId?: string): Promise<T> {
    const cluster = this.#cluster
    const role =
      groupId === undefined
        ? ({ kind: 'transaction', key: this.transactionalId } as const)
        : ({ kind: 'group', key: groupId } as const)
    const name = `${role.kind} ${role.key}`
    const retryState = cluster.retryState()
    for (let busyCount = 0; ;) {
      try {
        const nodeId = this.#coordinators.get(name) ?? (await cluster.coordinatorIdOf(role.key, role.kind))
        this.#coordinators.set(name, nodeId)
        const connection = await cluster.unlessReplaced(nodeId, role, cluster.broker(nodeId, 'transaction'))
        const asking = ask(connection)
        watchCall(cluster, asking, {
          connection,
          nodeId,
          role,
          subject: `the request for ${name}`,
          timeoutMs: cluster.attemptMs,
        })
        const response = await asking
        retryState.reset()
        return response
      } catch (error) {
        const errorCode = error instanceof RequestRefusedError ? error.errorCode : undefined
        if (errorCode === undefined || !noEffectCodes.has(errorCode)) {
          this.hasUnclearRequest = true
          if (this.#coordinators.delete(name)) cluster.distrustSourceOf(role)
        }
        const quickMs = errorCode === ErrorCode.CONCURRENT_TRANSACTIONS ? quickRetriesMs[busyCount++] : undefined
        // A transaction names only topics that the metadata has listed.
        await (quickMs === undefined
          ? retryState.wait(error, { topicExists: true })
          : pause(cluster.platform.timers, quickMs, { keepsAlive: true }))
      }
    }
  }
}

async function transactionVersionOf(connection: BrokerConnection): Promise<1 | 2> {
  const { finalizedFeatures } = await connection.call(apis.ApiVersions, clientSoftware, { newestVersion: 3 })
  const level = finalizedFeatures.find(({ name }) => name === 'transaction.version')?.maxVersionLevel ?? 0
  return level >= 2 ? 2 : 1
}
