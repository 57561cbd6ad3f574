import { partitionName, type TopicPartition } from '../../base/index.ts'
import { apis, ErrorCode } from '../../protocol/index.ts'
import type { Cluster } from '../cluster.ts'
import { expectNoError, RequestRefusedError } from '../errors.ts'
import { groupByLeader, groupByTopic } from '../offsets.ts'
import { describeTransaction, listTransactions } from './transactions.ts'

/** A transaction as the leader of one partition sees it. */
export interface OpenTransaction extends TopicPartition {
  readonly producerId: number
  readonly producerEpoch: number
  readonly coordinatorEpoch: number
  readonly startOffset: number
  /** Timestamp of the producer's last record. */
  readonly lastTimestamp: number
}

/**
 * Finds transactions that are open in a partition although no coordinator will end them (KIP-664). They block `read_committed`
 * consumers for ever. Only producers that have written nothing for `minIdleMs` are considered.
 */
export async function findHanging(
  cluster: Cluster,
  places: readonly TopicPartition[],
  minIdleMs: number,
): Promise<readonly OpenTransaction[]> {
  const nowMs = cluster.platform.clock.now()
  const open = await openTransactions(cluster, places)
  const idle = open.filter(({ lastTimestamp }) => Math.max(0, nowMs - lastTimestamp) >= minIdleMs)
  if (idle.length === 0) return []
  const coordinated = await coordinatedPartitions(cluster, [...new Set(idle.map(({ producerId }) => producerId))])
  const orphans = idle.filter((each) => coordinated.get(each.producerId)?.has(partitionName(each)) !== true)
  // A transaction that ended between the two questions looks orphaned too.
  return await stillOpen(cluster, orphans)
}

/** Writes an abort marker. Returns false if the transaction has ended or its producer has written since it was found. */
export async function abortHanging(cluster: Cluster, transaction: OpenTransaction): Promise<boolean> {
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
      transactionResult: false,
      topics,
      coordinatorEpoch,
      transactionVersion: 0,
    }
    const { markers } = await leader.call(apis.WriteTxnMarkers, { markers: [marker] })
    const errorCode = markers[0]?.topics[0]?.partitions[0]?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
    expectNoError(`Abort of producer ${producerId} in ${partitionName(transaction)}`, errorCode)
    return true
  })
}

/** The partitions that coordinators will write markers to, by producer id. */
async function coordinatedPartitions(
  cluster: Cluster,
  producerIds: readonly number[],
): Promise<ReadonlyMap<number, ReadonlySet<string>>> {
  // A static import would load config/ for every command.
  const { transactionsTopic } = await import('../../config/index.ts')
  const leaders = async () => {
    const { partitions } = (await cluster.refresh([transactionsTopic])).topics[0]!
    return new Map(partitions.map((each) => [`${each.partitionIndex} ${each.leaderEpoch}`, each.leaderId]))
  }
  // Nobody lists the transactions of a coordinator that is down or moving. Aborting one of them could tear a commit.
  const listed = await cluster.retrying(async () => {
    const before = await leaders()
    const found = await listTransactions(cluster, producerIds)
    if ([...(await leaders())].every(([term, id]) => id >= 0 && before.get(term) === id)) return found
    throw new RequestRefusedError('Search for hanging transactions', ErrorCode.COORDINATOR_NOT_AVAILABLE)
  })
  const coordinated = new Map<number, ReadonlySet<string>>()
  for (const { transactionalId, producerId } of listed) {
    const described = await describeTransaction(cluster, transactionalId)
    coordinated.set(producerId, new Set(described?.partitions.map(partitionName)))
  }
  return coordinated
}

async function stillOpen(cluster: Cluster, known: readonly OpenTransaction[]): Promise<readonly OpenTransaction[]> {
  const open = new Set((await openTransactions(cluster, known)).map((each) => JSON.stringify(each)))
  return known.filter((each) => open.has(JSON.stringify(each)))
}

/** All transactions that are open in the partitions, hanging or not. */
export async function openTransactions(
  cluster: Cluster,
  places: readonly TopicPartition[],
): Promise<readonly OpenTransaction[]> {
  return await cluster.retrying(async () => {
    const byLeader = [...(await groupByLeader(cluster, places))]
    return (await Promise.all(byLeader.map(([leaderId, led]) => askLeader(cluster, leaderId, led)))).flat()
  })
}

async function askLeader(
  cluster: Cluster,
  leaderId: number,
  places: readonly TopicPartition[],
): Promise<OpenTransaction[]> {
  const leader = await cluster.broker(leaderId)
  const topics = groupByTopic(places).map(([name, partitionIndexes]) => ({ name, partitionIndexes }))
  const answer = await leader.call(apis.DescribeProducers, { topics })
  return answer.topics.flatMap(({ name: topic, partitions }) =>
    partitions.flatMap(({ partitionIndex: partition, errorCode, errorMessage, activeProducers }) => {
      expectNoError(`Producers of ${topic}-${partition}`, errorCode, errorMessage)
      return activeProducers.flatMap((producer) => {
        const {
          producerId,
          producerEpoch,
          coordinatorEpoch,
          currentTxnStartOffset: startOffset,
          lastTimestamp,
        } = producer
        return startOffset < 0
          ? []
          : [{ topic, partition, producerId, producerEpoch, coordinatorEpoch, startOffset, lastTimestamp }]
      })
    }),
  )
}
