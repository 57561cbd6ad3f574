import { partitionName, type TopicPartition } from '../../base/index.ts'
import { apis, type JobSurvey } from '../../protocol/index.ts'
import type { Cluster } from '../cluster.ts'
import { groupByLeader } from '../offsets.ts'
import { type OpenJob, previewOf } from './queue-records.ts'

interface LeaderAnswer extends TopicPartition {
  /** Null if the broker does not tell it, as Kafka doesn't. */
  readonly acquired: number | null
  /** Null also if the user may not read the topic, or the group has not read the partition. */
  readonly jobs: JobSurvey | null
}

/** Asks the leaders of some partitions of one topic for their jobs. Only they know the locks and the pending ids. */
export async function askLeaders(
  cluster: Cluster,
  groupId: string,
  partitions: readonly TopicPartition[],
  maxListedJobs: number,
): Promise<LeaderAnswer[]> {
  const answers: LeaderAnswer[] = []
  for (const [leaderId, led] of await groupByLeader(cluster, partitions)) {
    const topics = [{ topicName: led[0]!.topic, partitions: led.map(({ partition }) => partition) }]
    const leader = await cluster.broker(leaderId)
    const request = { groups: [{ groupId, topics }], asksLeader: true, maxListedJobs }
    const answered = (await leader.call(apis.DescribeShareGroupOffsets, request)).groups[0]?.topics[0]?.partitions ?? []
    for (const { topic, partition } of led) {
      const { acquired = -1, jobs = null } = answered.find((each) => each.partitionIndex === partition) ?? {}
      answers.push({ topic, partition, acquired: acquired < 0 ? null : acquired, jobs })
    }
  }
  return answers
}

/** The listed jobs of one state. `target` is the topic that they run in. */
export function listedJobs(answers: readonly LeaderAnswer[], state: string, target: string): OpenJob[] {
  return answers.flatMap(({ jobs, topic, partition }) =>
    (jobs?.listed ?? [])
      .filter((job) => job.state === state)
      .map(({ offset, id, timestamp, attempts, repeat, zone, valueStart }) => ({
        name: `${partitionName(topic, partition)}@${offset}`,
        topic: target,
        id,
        dueTimestamp: timestamp < 0 ? null : timestamp,
        attempts,
        repeat,
        zone,
        preview: previewOf({ value: valueStart }),
      })),
  )
}
