import { suggested, type TopicPartition, UsageError } from '../../foundation/base/index.ts'
import { scheduleSuffix } from '../../foundation/jobs/index.ts'
import { type Cluster, fetchShareOffsets, isMissingApi, isPermissionFault, shareGroupsOf } from '../engine/index.ts'
import { askLeaders } from './job-surveys.ts'
import { scheduleSettingsOf } from './queues.ts'

/**
 * Throws `UsageError` if the deletion would remove unfinished jobs of a queue that has holds or states. Those would stay, so new
 * jobs with the same ids would be dropped. A user who may not see the queue's schedule topic or its groups is not stopped.
 */
export async function requireNoUnfinishedJobs(
  cluster: Cluster,
  cuts: readonly (TopicPartition & { readonly beforeOffset: number })[],
): Promise<void> {
  for (const [topic, own] of Map.groupBy(cuts, (each) => each.topic)) {
    const groupId = await findUnfinished(cluster, topic, own).catch((error: unknown) =>
      isPermissionFault(error) || isMissingApi(error) ? undefined : Promise.reject(error),
    )
    if (groupId === undefined) continue
    const command =
      groupId === null
        ? suggested`rookery queues clear GROUP waiting --topic ${topic}`
        : suggested`rookery queues clear ${groupId} waiting`
    throw new UsageError(
      `${topic} is a queue with unfinished jobs. Deleting their records would leave their ids held, and their states as waiting. End them with \`${command}\``,
    )
  }
}

/** The group that would lose jobs. Null for the first group to come. */
async function findUnfinished(
  cluster: Cluster,
  topic: string,
  cuts: readonly { partition: number; beforeOffset: number }[],
) {
  const names = (await cluster.allTopics()).map(({ name }) => name)
  if (!names.includes(topic + scheduleSuffix) || (await scheduleSettingsOf(cluster, topic)) === undefined)
    return undefined
  const [answer] = await askLeaders(cluster, topic, [{ topic: topic + scheduleSuffix, partition: 0 }], 0)
  if (!answer?.jobs?.kept) return undefined
  const groupIds = await shareGroupsOf(cluster, topic)
  for (const groupId of groupIds) {
    const offsets = (await fetchShareOffsets(cluster, groupId)).filter((each) => each.topic === topic)
    const isLost = ({ partition, beforeOffset }: (typeof cuts)[number]) => {
      const { startOffset, lag } = offsets.find((each) => each.partition === partition) ?? {}
      return lag !== 0 && (startOffset ?? 0) < beforeOffset
    }
    if (cuts.some(isLost)) return groupId
  }
  return groupIds.length === 0 ? null : undefined
}
