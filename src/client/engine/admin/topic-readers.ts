import { apis } from '../../../foundation/protocol/index.ts'
import type { Cluster } from '../cluster.ts'
import { assignedPartitions } from '../membership.ts'
import { idsPerRequest } from '../request-limits.ts'
import { type GroupLag, groupLags, type LocalCoordinator } from './group-lags.ts'
import type { GroupListing } from './groups.ts'

/** Those of `groups` that have committed an offset in `topic` or are assigned one of its partitions, with their lag in it. */
export async function readersOf(
  cluster: Cluster,
  topic: string,
  groups: readonly GroupListing[],
  local?: LocalCoordinator,
): Promise<GroupLag[]> {
  const lags = await groupLags(cluster, groups, local, topic)
  const hasCommits = ({ topics }: GroupLag) => topics.includes(topic)
  const others = lags.filter((each) => each.state !== 'Empty' && each.protocolType === 'consumer' && !hasCommits(each))
  const assigned = new Set<string>()
  for (const [coordinatorId, own] of Map.groupBy(others, (each) => each.coordinatorId)) {
    const connection = await cluster.watched(coordinatorId)
    while (own.length > 0) {
      const byType = Map.groupBy(own.splice(0, idsPerRequest), ({ type }) => type)
      const [classic, groupIds] = ['classic', 'consumer'].map((type) => byType.get(type)?.map(({ groupId }) => groupId))
      const ofClassic = classic && (await connection.call(apis.DescribeGroups, { groups: classic }))
      for (const { groupId, members } of ofClassic?.groups ?? []) {
        if (members.some(({ memberAssignment }) => assigns(memberAssignment, topic))) assigned.add(groupId)
      }
      const ofConsumers =
        groupIds &&
        (await connection.call(apis.ConsumerGroupDescribe, { groupIds, includeAuthorizedOperations: false }))
      for (const { groupId, members } of ofConsumers?.groups ?? []) {
        const topics = members.flatMap(({ assignment }) => assignment.topicPartitions)
        if (topics.some(({ topicName }) => topicName === topic)) assigned.add(groupId)
      }
    }
  }
  return lags.filter((each) => hasCommits(each) || assigned.has(each.groupId))
}

function assigns(assignment: Buffer, topic: string): boolean {
  try {
    return assignedPartitions(assignment).some((topicPartition) => topicPartition.topic === topic)
  } catch {
    return false // a group's leader may send any bytes, and must not hide the other groups
  }
}
