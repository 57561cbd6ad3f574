import { apis } from '../../../foundation/protocol/index.ts'
import type { Cluster } from '../cluster.ts'
import { assignedPartitions } from '../membership.ts'
import { type GroupLag, groupLags, type LocalCoordinator } from './group-lags.ts'
import { askAboutGroups } from './group-responses.ts'
import type { GroupListing } from './groups.ts'

/**
 * Those of `groups` that have committed an offset in `topic` or are assigned one of its partitions, with their lag in it.
 * A group that could not be read is included, with its `problem`.
 */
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
  const problems = new Map<string, string>()
  const onRefused = ({ groupId }: GroupLag, problem: string) => void problems.set(groupId, problem)
  for (const [coordinatorId, own] of Map.groupBy(others, (each) => each.coordinatorId)) {
    const ofType = (wanted: string) => own.filter(({ type }) => type === wanted)
    await askAboutGroups(cluster, coordinatorId, ofType('classic'), {
      ask: async (connection, groups) => (await connection.call(apis.DescribeGroups, { groups })).groups,
      onResponse({ groupId }, { members }) {
        if (members.some(({ memberAssignment }) => assigns(memberAssignment, topic))) assigned.add(groupId)
      },
      onRefused,
    })
    await askAboutGroups(cluster, coordinatorId, ofType('consumer'), {
      ask: async (connection, groupIds) =>
        (await connection.call(apis.ConsumerGroupDescribe, { groupIds, includeAuthorizedOperations: false })).groups,
      onResponse({ groupId }, { members }) {
        const topics = members.flatMap(({ assignment }) => assignment.topicPartitions)
        if (topics.some(({ topicName }) => topicName === topic)) assigned.add(groupId)
      },
      onRefused,
    })
  }
  return lags
    .map((each) => (problems.has(each.groupId) ? { ...each, problem: problems.get(each.groupId)! } : each))
    .filter((each) => hasCommits(each) || assigned.has(each.groupId) || each.problem !== undefined)
}

function assigns(assignment: Buffer, topic: string): boolean {
  try {
    return assignedPartitions(assignment).some((topicPartition) => topicPartition.topic === topic)
  } catch {
    return false // a group's leader may send any bytes, and must not hide the other groups
  }
}
