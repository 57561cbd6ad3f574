/**
 * Deleting the record of a unique job, or moving its group past it, leaves its hold and its state. A new job with that id would
 * then be dropped, and a `wait` would never end. So the commands that do that ask here first.
 */
import { suggested, type TopicPartition, UsageError } from '../../foundation/base/index.ts'
import { scheduleSuffix } from '../../foundation/jobs/index.ts'
import {
  type Cluster,
  fetchShareOffsets,
  isMissingApi,
  isPermissionError,
  isShareGroup,
  RequestRefusedError,
  shareGroupsOf,
} from '../engine/index.ts'
import { askLeaders } from './job-stats.ts'
import { rangesOf } from './queue-records.ts'
import { scheduleSettingsOf } from './queues.ts'

/** The records below an offset. Without a partition, it applies to all. */
interface Cut {
  readonly topic: string
  readonly partition?: number
  readonly beforeOffset: number
}

/**
 * Throws `UsageError` if the cuts have unfinished jobs of a queue that has holds or states. A user who may not see the queue's
 * schedule topic or its groups is not stopped.
 */
export function requireNoUnfinishedJobs(cluster: Cluster, cuts: readonly Cut[]): Promise<void> {
  return check(cluster, cuts, 'Deleting their records', 'topics delete-records')
}

/** The same for whole topics. Deleting the schedule topic too removes the holds. */
export function requireNoJobsInTopics(cluster: Cluster, names: readonly string[]): Promise<void> {
  const deleted = new Set(names)
  const cuts = names
    .filter((topic) => !deleted.has(topic + scheduleSuffix))
    .map((topic) => ({ topic, beforeOffset: Number.POSITIVE_INFINITY }))
  return check(cluster, cuts, 'Deleting the topic without its schedule topic', 'topics delete')
}

/** The same for a reset that moves a share group forward. */
export async function requireNoSkippedJobs(
  cluster: Cluster,
  groupId: string,
  resets: readonly (TopicPartition & { readonly newOffset: number })[],
): Promise<void> {
  if (!(await isShareGroup(cluster, groupId))) return
  const cuts = resets.map((each) => ({ ...each, beforeOffset: each.newOffset }))
  await check(cluster, cuts, 'Skipping them', 'groups reset-offsets', groupId)
}

async function check(cluster: Cluster, cuts: readonly Cut[], action: string, forced: string, onlyGroup?: string) {
  const names = new Set((await cluster.allTopics()).map(({ name }) => name))
  for (const [topic, own] of Map.groupBy(cuts, (each) => each.topic)) {
    if (!names.has(topic) || !names.has(topic + scheduleSuffix)) continue
    const groupId = await findUnfinished(cluster, topic, own, onlyGroup).catch((cause: unknown) => {
      if (isPermissionError(cause) || isMissingApi(cause)) return undefined
      if (!(cause instanceof RequestRefusedError)) throw cause
      throw new UsageError(
        `${topic} is a queue, and may have unfinished jobs, whose ids would stay held. ${cause.message}. To go on without this check, run the command ${forced} with --force`,
        { cause },
      )
    })
    if (groupId === undefined) continue
    const command =
      groupId === null
        ? suggested`rookery queues clear ${topic} waiting --topic ${topic}`
        : suggested`rookery queues clear ${groupId} waiting`
    throw new UsageError(
      `${topic} is a queue with unfinished jobs. ${action} would leave their ids held, and their states as waiting. End them with \`${command}\`. To leave the ids held, run the command ${forced} with --force`,
    )
  }
}

/** The group that would lose jobs. Null for the first group to come. */
async function findUnfinished(cluster: Cluster, topic: string, cuts: readonly Cut[], onlyGroup: string | undefined) {
  if ((await scheduleSettingsOf(cluster, topic)) === undefined) return undefined
  const [response] = await askLeaders(cluster, topic, [{ topic: topic + scheduleSuffix, partition: 0 }], 0)
  if (!response?.jobs?.stateRecordCount) return undefined
  const ranges = (await rangesOf(cluster, topic)).flatMap((range) => {
    const cut = cuts.find(({ partition = range.partition }) => partition === range.partition)
    const endOffset = Math.min(range.endOffset, cut?.beforeOffset ?? 0)
    return range.nextOffset < endOffset ? { ...range, endOffset } : []
  })
  if (ranges.length === 0) return undefined
  const groupIds = onlyGroup === undefined ? await shareGroupsOf(cluster, topic) : [onlyGroup]
  for (const groupId of groupIds) {
    const offsets = (await fetchShareOffsets(cluster, groupId)).filter((each) => each.topic === topic)
    for (const range of ranges) {
      const { startOffset, lag } = offsets.find(({ partition }) => partition === range.partition) ?? {}
      if ((startOffset ?? 0) >= range.endOffset) continue
      // The lag also counts markers, and leaves out the jobs of an interrupted clear.
      const { jobs } = (await askLeaders(cluster, groupId, [range], 0))[0] ?? {}
      if (jobs ? jobs.waiting + jobs.running + jobs.scheduled > 0 || jobs.isClearing : lag !== 0) return groupId
    }
  }
  return groupIds.length === 0 ? null : undefined
}
