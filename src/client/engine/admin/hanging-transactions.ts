import { chunksOf, partitionName, type TopicPartition } from '../../../foundation/base/index.ts'
import { apis, ErrorCode } from '../../../foundation/protocol/index.ts'
import type { Cluster } from '../cluster.ts'
import { expectNoError } from '../errors.ts'
import { groupByLeader, groupByTopic } from '../offsets.ts'
import { listAtCoordinators } from './coordinator-listing.ts'
import { describeTransaction, listTransactions, type TransactionDescription } from './transactions.ts'

/** A leader describes every producer of a partition, and each may have thousands. */
const partitionsPerRequest = 200

/** A transaction as the leader of one partition sees it. */
export interface OpenTransaction extends TopicPartition {
  readonly producerId: number
  readonly producerEpoch: number
  readonly coordinatorEpoch: number
  readonly startOffset: number
  /** Timestamp of the producer's last record. */
  readonly lastTimestamp: number
}

export interface HangingTransaction extends OpenTransaction {
  /** Both are null if no coordinator shows the producer to this user. */
  readonly transactionalId: string | null
  readonly coordinatorState: string | null
  /** The marker that it lacks. */
  readonly outcome: 'abort' | 'commit' | 'unknown'
}

/**
 * Finds transactions that are open in a partition although no coordinator will end them (KIP-664). They block `read_committed`
 * consumers for ever. Only producers that have written nothing for `minIdleMs` are considered.
 */
export async function findHanging(
  cluster: Cluster,
  topicPartitions: readonly TopicPartition[],
  minIdleMs: number,
): Promise<readonly HangingTransaction[]> {
  const nowMs = cluster.platform.clock.now()
  const open = await openTransactions(cluster, topicPartitions)
  const idle = open.filter(({ lastTimestamp }) => Math.max(0, nowMs - lastTimestamp) >= minIdleMs)
  if (idle.length === 0) return []
  const coordinated = await coordinatorStates(cluster, [...new Set(idle.map(({ producerId }) => producerId))])
  const orphans = idle.filter(
    (each) =>
      !coordinated
        .get(each.producerId)
        ?.partitions.some((topicPartition) => partitionName(topicPartition) === partitionName(each)),
  )
  const mayBeHidden = orphans.some(({ producerId }) => !coordinated.has(producerId)) && (await hidesIds(cluster))
  // A transaction that ended between the two questions looks orphaned too.
  return (await stillOpen(cluster, orphans)).map((each) => {
    const known = coordinated.get(each.producerId)
    return {
      ...each,
      transactionalId: known?.transactionalId ?? null,
      coordinatorState: known?.state ?? null,
      outcome: known === undefined && mayBeHidden ? 'unknown' : outcomeOf(each, known),
    }
  })
}

/** A rescue can lose the marker of a transaction that other partitions show as committed. The coordinator knows only the producer's last one. */
export function outcomeOf(
  open: OpenTransaction,
  last: TransactionDescription | undefined,
): HangingTransaction['outcome'] {
  if (last?.rescued === undefined) return 'abort'
  const { version, updateTimestamp, rescueTimestamp } = last.rescued
  // In version 2 each transaction has its own epoch, and its end raises the epoch by one.
  const endEpoch = open.producerEpoch + Number(version >= 2)
  if (last.producerEpoch < endEpoch) return 'abort'
  const isWithin = open.lastTimestamp >= (last.startTimestamp ?? Infinity) && open.lastTimestamp <= updateTimestamp
  const isLast = last.producerEpoch === endEpoch && (version >= 2 || isWithin)
  if (isLast && last.state === 'CompleteCommit' && updateTimestamp <= rescueTimestamp) return 'commit'
  if (isLast && last.state === 'CompleteAbort') return 'abort'
  return open.lastTimestamp <= rescueTimestamp ? 'unknown' : 'abort'
}

/** Writes a marker. Returns false if the transaction has ended or its producer has written since it was found. */
export async function endHanging(
  cluster: Cluster,
  transaction: OpenTransaction,
  outcome: 'abort' | 'commit',
): Promise<boolean> {
  const { topic, partition, producerId, producerEpoch } = transaction
  return await cluster.retrying(async () => {
    if ((await stillOpen(cluster, [transaction])).length === 0) return false
    const leader = await cluster.leaderOf(topic, partition)
    const topics = [{ name: topic, partitionIndexes: [partition] }]
    // A higher epoch than the partition knows could fence the real coordinator.
    const coordinatorEpoch = Math.max(0, transaction.coordinatorEpoch)
    const marker = {
      producerId,
      producerEpoch,
      transactionResult: outcome === 'commit',
      topics,
      coordinatorEpoch,
      transactionVersion: 0,
    }
    const { markers } = await leader.call(apis.WriteTxnMarkers, { markers: [marker] })
    const errorCode = markers[0]?.topics[0]?.partitions[0]?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
    expectNoError(
      `${outcome === 'commit' ? 'Commit' : 'Abort'} of producer ${producerId} in ${partitionName(transaction)}`,
      errorCode,
    )
    return true
  })
}

/** The coordinators' view of each producer, by producer id. */
async function coordinatorStates(
  cluster: Cluster,
  producerIds: readonly number[],
): Promise<ReadonlyMap<number, TransactionDescription>> {
  // A static import would load config/ for every command.
  const { transactionsTopic } = await import('../../../foundation/config/index.ts')
  // Nobody lists the transactions of a coordinator that is down or moving. Aborting one of them could tear a commit.
  await cluster.confirmView([transactionsTopic])
  const describeAll = async () => {
    const described: (readonly [number, TransactionDescription])[] = []
    for (const { transactionalId, producerId } of await listTransactions(cluster, producerIds)) {
      const found = await describeTransaction(cluster, transactionalId)
      if (found !== undefined) described.push([producerId, found])
    }
    return described
  }
  const { entries } = await listAtCoordinators(cluster, transactionsTopic, describeAll, ([id]) => `${id}`)
  return new Map(entries)
}

/** A listing silently leaves out the ids that the user may not describe. Any broker checks that permission first. */
async function hidesIds(cluster: Cluster): Promise<boolean> {
  const request = { transactionalIds: ['0-rookery-permission-check'] }
  const response = await cluster.retrying(async () => (await cluster.any()).call(apis.DescribeTransactions, request))
  return response.transactionStates[0]?.errorCode === ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
}

async function stillOpen(cluster: Cluster, known: readonly OpenTransaction[]): Promise<readonly OpenTransaction[]> {
  const keyOf = (each: OpenTransaction) =>
    [
      partitionName(each),
      each.producerId,
      each.producerEpoch,
      each.coordinatorEpoch,
      each.startOffset,
      each.lastTimestamp,
    ].join()
  const open = new Set((await openTransactions(cluster, known)).map(keyOf))
  return known.filter((each) => open.has(keyOf(each)))
}

/** All transactions that are open in the partitions, hanging or not. */
export async function openTransactions(
  cluster: Cluster,
  topicPartitions: readonly TopicPartition[],
): Promise<readonly OpenTransaction[]> {
  return await describeProducers(cluster, topicPartitions, ({ startOffset }) => startOffset >= 0)
}

/**
 * The idempotent producers that the leaders remember. `startOffset` is -1 for one without an open transaction.
 * There may be millions, so `isWanted` drops the others as the responses come.
 */
export async function describeProducers(
  cluster: Cluster,
  topicPartitions: readonly TopicPartition[],
  isWanted: (producer: OpenTransaction) => boolean = () => true,
): Promise<readonly OpenTransaction[]> {
  return await cluster.retrying(async () => {
    const byLeader = [...(await groupByLeader(cluster, topicPartitions))]
    const askInParts = async (leaderId: number, led: readonly TopicPartition[]) => {
      const responses: OpenTransaction[][] = []
      for (const part of chunksOf(led, partitionsPerRequest))
        responses.push((await askLeader(cluster, leaderId, part)).filter(isWanted))
      return responses.flat()
    }
    return (await Promise.all(byLeader.map(([leaderId, led]) => askInParts(leaderId, led)))).flat()
  })
}

async function askLeader(
  cluster: Cluster,
  leaderId: number,
  topicPartitions: readonly TopicPartition[],
): Promise<OpenTransaction[]> {
  const leader = await cluster.whileListed(leaderId)
  const topics = groupByTopic(topicPartitions).map(([name, partitionIndexes]) => ({ name, partitionIndexes }))
  const response = await leader.call(apis.DescribeProducers, { topics })
  return response.topics.flatMap(({ name: topic, partitions }) =>
    partitions.flatMap(({ partitionIndex: partition, errorCode, errorMessage, activeProducers }) => {
      expectNoError(`Producers of ${topic}-${partition}`, errorCode, errorMessage)
      return activeProducers.map((producer) => {
        const {
          producerId,
          producerEpoch,
          coordinatorEpoch,
          currentTxnStartOffset: startOffset,
          lastTimestamp,
        } = producer
        return { topic, partition, producerId, producerEpoch, coordinatorEpoch, startOffset, lastTimestamp }
      })
    }),
  )
}
