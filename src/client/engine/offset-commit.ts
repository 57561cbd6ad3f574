import { partitionName, type TopicPartition } from '../../foundation/base/index.ts'
import { apis, ErrorCode } from '../../foundation/protocol/index.ts'
import type { Cluster } from './cluster.ts'
import { expectNoError } from './errors.ts'
import { noFence, type WriteFence } from './write-fence.ts'

export interface Commit extends TopicPartition {
  /** The next offset to read. */
  readonly offset: number
  /** Kafka Streams keeps its stream time here. */
  readonly metadata: string | null
}

/** The `topics` of an OffsetCommit request. It has no leader epochs, which differ between clusters. */
export function commitTopicsOf(commits: readonly Commit[]) {
  return [...Map.groupBy(commits, ({ topic }) => topic)].map(([name, own]) => ({
    name,
    partitions: own.map(({ partition, offset, metadata }) => ({
      partitionIndex: partition,
      committedOffset: offset,
      committedMetadata: metadata,
    })),
  }))
}

/** Commits from outside the group. Returns false if the group has members. */
export async function commitOffsets(
  cluster: Cluster,
  groupId: string,
  commits: readonly Commit[],
  fence: WriteFence = noFence,
): Promise<boolean> {
  const topics = commitTopicsOf(commits)
  return await cluster.retrying(async () => {
    const coordinator = await cluster.coordinatorOf(groupId)
    const mirrorFence = await fence(topics.map(({ name }) => name))
    const response = await coordinator.call(apis.OffsetCommit, { groupId, memberId: '', topics, mirrorFence })
    for (const { name: topic, partitions } of response.topics) {
      for (const { partitionIndex: partition, errorCode } of partitions) {
        if (errorCode === ErrorCode.UNKNOWN_MEMBER_ID) return false
        expectNoError(`Offset of group ${groupId} in ${partitionName({ topic, partition })}`, errorCode)
      }
    }
    return true
  })
}
