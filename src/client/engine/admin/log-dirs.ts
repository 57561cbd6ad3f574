import { partitionName, type TopicPartition } from '../../../foundation/base/index.ts'
import { apis, ErrorCode } from '../../../foundation/protocol/index.ts'
import type { Cluster } from '../cluster.ts'
import { expectNoError } from '../errors.ts'
import { groupByTopic } from '../offsets.ts'

export interface LogDir {
  readonly path: string
  /** An offline directory lists no replicas. */
  readonly isOffline: boolean
  /** Set if it is offline because its disk is full. */
  readonly isFull?: true
  /** Size and free space of its disk; null if the broker does not report them. */
  readonly totalBytes: number | null
  readonly freeBytes: number | null
  readonly replicas: readonly (TopicPartition & { readonly bytes: number; readonly tiering?: TieredSizes })[]
}

interface TieredSizes {
  /** In the store. */
  readonly remoteBytes: number
  /** At most the bytes that a new replica copies. */
  readonly newReplicaBytes: number
}

/** The log directories of one broker, with its replicas of `topicPartitions`, or all for null. Throws `RequestRefusedError`. */
export async function describeLogDirs(
  cluster: Cluster,
  brokerId: number,
  topicPartitions: readonly TopicPartition[] | null,
): Promise<readonly LogDir[]> {
  const topics = topicPartitions && groupByTopic(topicPartitions).map(([topic, partitions]) => ({ topic, partitions }))
  const response = await (await cluster.whileListed(brokerId)).call(apis.DescribeLogDirs, { topics })
  expectNoError(`Log directories of broker ${brokerId}`, response.errorCode)
  const tiered = new Map(
    response.tieredReplicas.map((each) => [
      partitionName(each),
      { tiering: { remoteBytes: each.remoteSize, newReplicaBytes: each.newReplicaSize } },
    ]),
  )
  return response.results.map(({ logDir, errorCode, isFull, totalBytes, usableBytes, topics: found }) => ({
    path: logDir,
    isOffline: errorCode !== ErrorCode.NONE,
    ...(isFull && { isFull }),
    totalBytes: totalBytes < 0 ? null : totalBytes,
    freeBytes: usableBytes < 0 ? null : usableBytes,
    replicas: found.flatMap(({ name: topic, partitions }) =>
      partitions
        .filter(({ isFutureKey }) => !isFutureKey)
        .map(({ partitionIndex: partition, partitionSize: bytes }) => ({
          topic,
          partition,
          bytes,
          ...tiered.get(partitionName({ topic, partition })),
        })),
    ),
  }))
}
