import { partitionName, type TopicPartition } from '../../foundation/base/index.ts'
import { apis, type JobStats } from '../../foundation/protocol/index.ts'
import type { Cluster } from '../engine/index.ts'
import { groupByLeader } from '../engine/index.ts'
import { type OpenJob, previewOf } from './queue-records.ts'

/** The work of a share group since the leaders of its partitions took over. */
export interface JobProgress {
  readonly done: number
  /** With or without a dead letter. */
  readonly failed: number
  /** The age of the oldest lock; 0 if no job is running. */
  readonly longestLockMs: number
}

type ListedJob = JobStats['listed'][number] & { readonly error?: unknown }

export interface LeaderResponse extends TopicPartition {
  /** Null if the broker does not tell it, as Kafka doesn't. */
  readonly acquired: number | null
  /** Null also if the user may not read the topic, or the group has not read the partition. */
  readonly jobs: (Omit<JobStats, 'listed'> & { readonly listed: readonly ListedJob[] }) | null
  /** The counts that may include cancelled jobs. */
  readonly mayHaveCancelled?: readonly ('waiting' | 'scheduled')[]
  /** Null on Kafka. */
  readonly progress: JobProgress | null
}

/** Asks the leaders of some partitions of one topic for their jobs. Only they know the locks and the pending ids. */
export async function askLeaders(
  cluster: Cluster,
  groupId: string,
  partitions: readonly TopicPartition[],
  maxListedJobs: number,
  isUnread = false,
): Promise<LeaderResponse[]> {
  const question = { groupId, maxListedJobs, isUnread }
  const leaders = await groupByLeader(cluster, partitions)
  const responses = await ask(cluster, leaders, question)
  if (responses.every(({ jobs }) => jobs !== null)) return responses
  // A broker that no longer leads answers without an error, so nothing else would renew the metadata.
  await cluster.retrying(() => cluster.refresh([partitions[0]!.topic]))
  const present = await groupByLeader(cluster, partitions)
  return JSON.stringify([...present]) === JSON.stringify([...leaders])
    ? responses
    : await ask(cluster, present, question)
}

async function ask(
  cluster: Cluster,
  leaders: ReadonlyMap<number, readonly TopicPartition[]>,
  { groupId, maxListedJobs, isUnread }: { groupId: string; maxListedJobs: number; isUnread: boolean },
): Promise<LeaderResponse[]> {
  const responses: LeaderResponse[] = []
  for (const [leaderId, led] of leaders) {
    const topics = [{ topicName: led[0]!.topic, partitions: led.map(({ partition }) => partition) }]
    const leader = await cluster.whileListed(leaderId)
    const request = { groups: [{ groupId, topics }], asksLeader: true, maxListedJobs, isUnread }
    const response = (await leader.call(apis.DescribeShareGroupOffsets, request)).groups[0]?.topics[0]?.partitions ?? []
    for (const { topic, partition } of led) {
      const result = response.find((each) => each.partitionIndex === partition)
      const { acquired = -1, jobs = null, progress = null } = result ?? {}
      responses.push({ topic, partition, acquired: acquired < 0 ? null : acquired, jobs, progress })
    }
  }
  return responses
}

/** Null unless every leader has told its part. */
export function progressOf(responses: readonly LeaderResponse[]): JobProgress | null {
  const sum = { done: 0, failed: 0, longestLockMs: 0 }
  for (const { progress } of responses) {
    if (progress === null) return null
    sum.done += progress.done
    sum.failed += progress.failed
    sum.longestLockMs = Math.max(sum.longestLockMs, progress.longestLockMs)
  }
  return responses.length === 0 ? null : sum
}

/** The listed jobs of one state. `target` is the topic that they run in. */
export function listedJobs(responses: readonly LeaderResponse[], state: string, target: string): OpenJob[] {
  return responses.flatMap(({ jobs, topic, partition }) =>
    (jobs?.listed ?? [])
      .filter((job) => job.state === state)
      .map(({ offset, id, timestamp, attempts, repeat, zone, valueStart, runningMs, isDue, error }) => ({
        name: `${partitionName(topic, partition)}@${offset}`,
        topic: target,
        id,
        dueTimestamp: timestamp < 0 ? null : timestamp,
        attempts,
        repeat,
        zone,
        preview: previewOf({ value: valueStart }),
        ...(runningMs >= 0 && { runningMs }),
        ...(isDue && { isDue }),
        ...(typeof error === 'string' && { error }),
      })),
  )
}
