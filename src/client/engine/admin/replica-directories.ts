import type { TopicPartition } from '../../../foundation/base/index.ts'
import { apis, ErrorCode } from '../../../foundation/protocol/index.ts'
import type { Cluster } from '../cluster.ts'
import { expectNoError, RequestRefusedError, UnknownBrokerError } from '../errors.ts'

/** The target directory of a replica on its broker. */
export interface ReplicaDirectory extends TopicPartition {
  readonly broker: number
  /** Absolute. */
  readonly path: string
}

/**
 * Moves replicas that are on their brokers already; the others will be made in their directories. Throws `RequestRefusedError` for the
 * first that can't be.
 */
export async function moveToDirectories(cluster: Cluster, directories: readonly ReplicaDirectory[]): Promise<void> {
  await cluster.refresh([])
  const unknown = directories.find(({ broker }) => !cluster.addresses.has(broker))
  if (unknown !== undefined) throw new UnknownBrokerError(unknown.broker, [...cluster.addresses.keys()])
  for (const [broker, own] of byBroker(directories)) {
    const connection = await cluster.broker(broker)
    const dirs = own.map(({ topic, partition, path }) => ({ path, topics: [{ name: topic, partitions: [partition] }] }))
    const { results } = await connection.call(apis.AlterReplicaLogDirs, { dirs }, { timeoutMs: cluster.timeoutMs })
    for (const { topicName, partitions } of results) {
      for (const { partitionIndex, errorCode } of partitions) {
        if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.REPLICA_NOT_AVAILABLE) continue
        throw new RequestRefusedError(`Replica of ${topicName}-${partitionIndex} on broker ${broker}`, errorCode, null)
      }
    }
  }
}

/** The replicas that have not reached their target directories. */
export async function notInDirectories(
  cluster: Cluster,
  directories: readonly ReplicaDirectory[],
): Promise<ReplicaDirectory[]> {
  const left: ReplicaDirectory[] = []
  for (const [broker, own] of byBroker(directories)) {
    const connection = await cluster.broker(broker)
    const topics = [...new Set(own.map(({ topic }) => topic))].map((topic) => ({
      topic,
      partitions: own.filter((each) => each.topic === topic).map(({ partition }) => partition),
    }))
    const { errorCode, results } = await connection.call(
      apis.DescribeLogDirs,
      { topics },
      { timeoutMs: cluster.timeoutMs },
    )
    expectNoError(`Log directories of broker ${broker}`, errorCode)
    const isThere = ({ topic, partition, path }: ReplicaDirectory) =>
      results
        .filter(({ logDir }) => logDir === path)
        .flatMap((directory) => directory.topics.filter(({ name }) => name === topic))
        .some(({ partitions }) => partitions.some((each) => each.partitionIndex === partition && !each.isFutureKey))
    left.push(...own.filter((each) => !isThere(each)))
  }
  return left
}

function byBroker(directories: readonly ReplicaDirectory[]): Map<number, ReplicaDirectory[]> {
  const brokers = new Map<number, ReplicaDirectory[]>()
  for (const directory of directories) {
    brokers.getOrInsert(directory.broker, []).push(directory)
  }
  return brokers
}
