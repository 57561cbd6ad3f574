import { jsonKeyOf, RookeryError, type TopicPartition } from '../../../foundation/base/index.ts'
import { apis, type DescribeTransactionsResponse, ErrorCode } from '../../../foundation/protocol/index.ts'
import type { Cluster } from '../cluster.ts'
import { expectNoError } from '../errors.ts'
import { idsPerRequest } from '../request-limits.ts'

export interface TransactionListing {
  readonly transactionalId: string
  /** Kafka's name: `Ongoing`, `CompleteCommit`. */
  readonly state: string
  readonly producerId: number
  readonly coordinatorId: number
}

export interface TransactionDescription extends Omit<TransactionListing, 'coordinatorId'> {
  readonly producerEpoch: number
  readonly timeoutMs: number
  /** Milliseconds since 1970; null before the first transaction. */
  readonly startTimestamp: number | null
  /** Partitions of the transaction that have no marker yet. */
  readonly partitions: readonly TopicPartition[]
  /** Set after a quorum rescue, in which a partition may have lost its marker. */
  readonly rescued?: { readonly rescueTimestamp: number; readonly updateTimestamp: number; readonly version: number }
}

/** Lists the transactional ids of all brokers, sorted. An empty filter matches every producer. */
export async function listTransactions(
  cluster: Cluster,
  producerIdFilters: readonly number[] = [],
): Promise<readonly TransactionListing[]> {
  return await cluster.retrying(async () => {
    const listed: TransactionListing[] = []
    for (const { nodeId: coordinatorId } of (await cluster.refresh([])).brokers) {
      const connection = await cluster.watched(coordinatorId)
      const response = await connection.call(apis.ListTransactions, { stateFilters: [], producerIdFilters })
      expectNoError(`Transactions of broker ${coordinatorId}`, response.errorCode)
      for (const { transactionalId, transactionState: state, producerId } of response.transactionStates) {
        listed.push({ transactionalId, state, producerId, coordinatorId })
      }
    }
    return listed.sort((left, right) => (left.transactionalId < right.transactionalId ? -1 : 1))
  })
}

/** Undefined for an id that the coordinator does not know. */
export async function describeTransaction(
  cluster: Cluster,
  transactionalId: string,
): Promise<TransactionDescription | undefined> {
  return await cluster.retrying(async () => {
    const coordinator = await cluster.coordinatorOf(transactionalId, 'transaction')
    const response = await coordinator.call(apis.DescribeTransactions, { transactionalIds: [transactionalId] })
    const found = response.transactionStates[0]!
    if (found.errorCode === ErrorCode.TRANSACTIONAL_ID_NOT_FOUND) return undefined
    expectNoError(`Transaction ${transactionalId}`, found.errorCode)
    return descriptionOf(found)
  })
}

const openStates = ['Ongoing', 'PrepareCommit', 'PrepareAbort', 'PrepareEpochFence']

/** The transactions that have not ended, sorted by id. A broker that fails is reported instead of waited for. */
export async function summarizeOpenTransactions(
  cluster: Cluster,
): Promise<{ transactions: TransactionDescription[]; problems: string[] }> {
  const open = new Map<string, TransactionDescription>()
  const problems: string[] = []
  const ask = async (coordinatorId: number) => {
    try {
      const connection = await cluster.watched(coordinatorId)
      const listed = await connection.call(apis.ListTransactions, { stateFilters: openStates, producerIdFilters: [] })
      expectNoError('Transactions', listed.errorCode)
      const ids = listed.transactionStates.map(({ transactionalId }) => transactionalId)
      while (ids.length > 0) {
        const described = await connection.call(apis.DescribeTransactions, {
          transactionalIds: ids.splice(0, idsPerRequest),
        })
        for (const found of described.transactionStates) {
          // It may have ended or expired since it was listed.
          if (found.errorCode !== ErrorCode.TRANSACTIONAL_ID_NOT_FOUND)
            expectNoError(`Transaction ${found.transactionalId}`, found.errorCode)
          if (openStates.includes(found.transactionState))
            open.set(jsonKeyOf(found.transactionalId), descriptionOf(found))
        }
      }
    } catch (error) {
      if (!(error instanceof RookeryError)) throw error
      problems.push(`The transactions of broker ${coordinatorId} are missing: ${error.message}`)
    }
  }
  await Promise.all((await cluster.refresh([])).brokers.map(({ nodeId }) => ask(nodeId)))
  const transactions = [...open.values()].sort((left, right) => (left.transactionalId < right.transactionalId ? -1 : 1))
  return { transactions, problems }
}

function descriptionOf(found: DescribeTransactionsResponse['transactionStates'][number]): TransactionDescription {
  return {
    transactionalId: found.transactionalId,
    state: found.transactionState,
    producerId: found.producerId,
    producerEpoch: found.producerEpoch,
    timeoutMs: found.transactionTimeoutMs,
    startTimestamp: found.transactionStartTimeMs < 0 ? null : found.transactionStartTimeMs,
    partitions: found.topics.flatMap(({ topic, partitions }) => partitions.map((partition) => ({ topic, partition }))),
    ...(found.rescueTimeMs >= 0 && {
      rescued: {
        rescueTimestamp: found.rescueTimeMs,
        updateTimestamp: found.updateTimeMs,
        version: found.transactionVersion,
      },
    }),
  }
}

/** Takes over the transactional id as a new producer would. The coordinator aborts the open transaction first. */
export async function fenceProducer(
  cluster: Cluster,
  { transactionalId, timeoutMs }: TransactionDescription,
): Promise<void> {
  await cluster.retrying(async () => {
    const coordinator = await cluster.coordinatorOf(transactionalId, 'transaction')
    const response = await coordinator.call(apis.InitProducerId, { transactionalId, transactionTimeoutMs: timeoutMs })
    expectNoError(`Transaction ${transactionalId}`, response.errorCode)
  })
}
