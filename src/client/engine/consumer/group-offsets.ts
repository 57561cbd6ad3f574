/** A member's requests for the offsets of its group. */
import { partitionName, type TopicPartition } from '../../../foundation/base/index.ts'
import { apis, ErrorCode } from '../../../foundation/protocol/index.ts'
import { groupByTopic } from '../offsets.ts'
import type { Coordinator } from './coordinator.ts'
import type { Position } from './feed.ts'
import type { MemberIdentity } from './group-protocol.ts'
import type { Assigned } from './ownership.ts'

export interface PartitionCommit extends Assigned, Position {}

/** The coordinator does not take this identity for the owner. The next heartbeat tells why. */
export const staleMemberCodes: readonly number[] = [
  ErrorCode.ILLEGAL_GENERATION,
  ErrorCode.UNKNOWN_MEMBER_ID,
  ErrorCode.REBALANCE_IN_PROGRESS,
  ErrorCode.STALE_MEMBER_EPOCH,
  ErrorCode.FENCED_MEMBER_EPOCH,
  ErrorCode.GROUP_ID_NOT_FOUND,
]
const unknownTopicCodes: readonly number[] = [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.UNKNOWN_TOPIC_ID]
const topicIdVersion = 10

/**
 * By `partitionName`: the committed position, or null if there is none. With `requireStable`, a partition is left out while
 * a transaction may still change its offset.
 */
export async function fetchPositions(
  coordinator: Coordinator,
  topicPartitions: readonly TopicPartition[],
  requireStable: boolean,
): Promise<ReadonlyMap<string, Position | null>> {
  const topics = groupByTopic(topicPartitions).map(([name, partitionIndexes]) => ({ name, partitionIndexes }))
  const request = { groupId: coordinator.groupId, topics, requireStable }
  const response = await coordinator.ask((connection) => connection.call(apis.OffsetFetch, request))
  coordinator.check('Offsets', response.errorCode)
  const positions = new Map<string, Position | null>()
  for (const { name: topic, partitions } of response.topics) {
    for (const {
      partitionIndex,
      committedOffset: offset,
      committedLeaderEpoch: leaderEpoch,
      errorCode,
    } of partitions) {
      const name = partitionName(topic, partitionIndex)
      if (errorCode === ErrorCode.UNSTABLE_OFFSET_COMMIT) continue
      coordinator.check(`Offset of ${name}`, errorCode)
      positions.set(name, offset < 0 ? null : { offset, leaderEpoch })
    }
  }
  return positions
}

/** Returns 'stale' if the identity was refused, and otherwise the names of the partitions that the coordinator does not know. */
export async function commitPositions(
  coordinator: Coordinator,
  { groupId, memberId, generation, instanceId }: MemberIdentity,
  commits: readonly PartitionCommit[],
): Promise<'stale' | ReadonlySet<string>> {
  const topics = [...Map.groupBy(commits, ({ topic }) => topic)].map(([name, own]) => ({
    name,
    ...(own[0]!.topicId !== undefined && { topicId: own[0]!.topicId }),
    partitions: own.map(({ partition, offset, leaderEpoch }) => ({
      partitionIndex: partition,
      committedOffset: offset,
      committedLeaderEpoch: leaderEpoch,
      committedMetadata: null,
    })),
  }))
  const request = { groupId, memberId, generationIdOrMemberEpoch: generation, groupInstanceId: instanceId, topics }
  // With ids, an offset of a deleted topic cannot land in a new topic of the same name.
  const options = topics.every(({ topicId }) => topicId !== undefined) ? { newestVersion: topicIdVersion } : {}
  const response = await coordinator.ask((connection) => connection.call(apis.OffsetCommit, request, options))
  const unknown = new Set<string>()
  for (const { name, topicId, partitions } of response.topics) {
    const topic = name || topics.find((each) => each.topicId === topicId)!.name
    for (const { partitionIndex, errorCode } of partitions) {
      if (staleMemberCodes.includes(errorCode)) return 'stale'
      if (unknownTopicCodes.includes(errorCode)) unknown.add(partitionName(topic, partitionIndex))
      else coordinator.check('Commit', errorCode)
    }
  }
  return unknown
}
