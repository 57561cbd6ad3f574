import { RookeryError, scheduleSuffix, type TopicPartition, UsageError } from '../../base/index.ts'
import { apis } from '../../protocol/index.ts'
import type { Cluster } from '../cluster.ts'
import { connectionFaultText, UnknownTopicError } from '../errors.ts'
import { describeMembership } from '../membership.ts'
import { groupByLeader } from '../offsets.ts'
import { deadLetterTopicKey, groupSettingsOf } from '../queue-topics.ts'
import { describeConfigs } from './configs.ts'
import { type FailedJob, type ScheduledJob, scanFailed, scanScheduled, type TopicScan } from './queue-records.ts'
import { fetchShareOffsets } from './share-offsets.ts'

/** The jobs of one share group in one topic. A count that cannot be had is null. */
type QueueCounts = {
  readonly topic: string
  /** Unfinished and not locked. It includes the running jobs if their count is null. */
  readonly waiting: number | null
  /** Locked by a worker, which may also be waiting to retry them. Only Rookery tells it. */
  readonly running: number | null
  readonly scheduled: number | null
  /** Dead letters that were not retried. Null without a dead-letter topic. */
  readonly failed: number | null
  /** The counts that are lower bounds, because the scan has left out old records. */
  readonly partial: readonly ('scheduled' | 'failed')[]
}

export interface QueueDescription {
  readonly groupId: string
  readonly workers: number
  readonly deadLetterTopic: string | null
  readonly topics: readonly QueueCounts[]
  /** The next one first. */
  readonly scheduledJobs: readonly (ScheduledJob & { readonly topic: string })[]
  /** The oldest first. */
  readonly failedJobs: readonly FailedJob[]
  /** The reasons for missing counts, and for scheduled jobs that will not arrive. */
  readonly problems: readonly string[]
}

/** Describes share groups as queues. A topic that several of them use is read once. */
export class QueueSurvey {
  readonly #cluster: Cluster
  readonly #scan: TopicScan
  readonly #scheduled = new Map<string, ReturnType<typeof scanScheduled>>()
  readonly #failed = new Map<string, ReturnType<typeof scanFailed>>()

  constructor(cluster: Cluster, scan: TopicScan) {
    this.#cluster = cluster
    this.#scan = scan
  }

  /** Throws `UsageError` unless it is a share group. A part that is denied or unavailable becomes a problem. */
  async describe(groupId: string): Promise<QueueDescription> {
    const problems: string[] = []
    const unlessFailed = <T>(work: Promise<T>) =>
      work.catch((error: unknown) => {
        if (!(error instanceof RookeryError)) throw error
        problems.push(connectionFaultText(error))
        return undefined
      })
    const { workers, offsets } = await this.#groupOf(groupId)
    const deadLetterTopic = (await unlessFailed(this.#deadLetterTopicOf(groupId))) ?? null
    const failed = deadLetterTopic === null ? undefined : await unlessFailed(this.#failedOf(groupId, deadLetterTopic))
    const topics: QueueCounts[] = []
    let scheduledJobs: QueueDescription['scheduledJobs'] = []
    for (const [topic, partitions] of Map.groupBy(offsets, (each) => each.topic)) {
      const running = workers === 0 ? 0 : ((await unlessFailed(this.#countRunning(groupId, partitions))) ?? null)
      const scheduled = await unlessFailed(this.#scheduledOf(topic, problems))
      const lags = partitions.flatMap(({ lag }) => lag ?? [])
      const isKnown = lags.length > 0 && partitions.every(({ errorCode }) => errorCode === 0)
      topics.push({
        topic,
        waiting: isKnown ? Math.max(0, lags.reduce((sum, lag) => sum + lag) - (running ?? 0)) : null,
        running,
        scheduled: scheduled?.jobs.length ?? null,
        failed: failed?.jobs.filter((job) => job.topic === topic).length ?? null,
        partial: (['scheduled', 'failed'] as const).filter(
          (name) => ({ scheduled, failed })[name]?.isComplete === false,
        ),
      })
      scheduledJobs = scheduledJobs.concat(scheduled?.jobs.map((job) => ({ topic, ...job })) ?? [])
    }
    topics.sort((left, right) => (left.topic < right.topic ? -1 : 1))
    scheduledJobs = scheduledJobs.toSorted((left, right) => (left.dueTimestamp ?? 0) - (right.dueTimestamp ?? 0))
    return { groupId, workers, deadLetterTopic, topics, scheduledJobs, failedJobs: failed?.jobs ?? [], problems }
  }

  /** The group's failed jobs, or those that `names` gives by name or id. Throws `UsageError` if one is missing. */
  async failedJobs(groupId: string, names: readonly string[] = []): Promise<readonly FailedJob[]> {
    const topic = await this.#deadLetterTopicOf(groupId)
    if (topic === null) {
      await this.#groupOf(groupId)
      const advice = `Start its workers with deadLetters: true, or set its ${deadLetterTopicKey}`
      throw new UsageError(`Group ${groupId} has no dead-letter topic, so its failed jobs are not kept. ${advice}`)
    }
    const { jobs } = await this.#failedOf(groupId, topic)
    if (names.length === 0) return jobs
    const known = new Set(jobs.flatMap(({ name, id }) => [name, id]))
    const missing = names.find((name) => !known.has(name))
    if (missing !== undefined) throw new UsageError(`Group ${groupId} has no failed job ${missing}`)
    const wanted = new Set<string | null>(names)
    return jobs.filter(({ name, id }) => wanted.has(name) || wanted.has(id))
  }

  async #groupOf(groupId: string) {
    const { type, state, members } = await describeMembership(this.#cluster, groupId)
    if (state === 'Dead') throw new UsageError(`There is no group ${groupId}`)
    if (type !== 'share') throw new UsageError(`Group ${groupId} is a consumer group, but a queue is a share group`)
    return { workers: members.length, offsets: await fetchShareOffsets(this.#cluster, groupId) }
  }

  async #deadLetterTopicOf(groupId: string): Promise<string | null> {
    return (await groupSettingsOf(this.#cluster, groupId)).get(deadLetterTopicKey) || null
  }

  async #failedOf(groupId: string, topic: string) {
    if (!this.#failed.has(topic)) this.#failed.set(topic, scanFailed(this.#scan, topic))
    const { jobs, isComplete } = await this.#failed.get(topic)!
    return { jobs: jobs.filter((job) => job.groupId === groupId), isComplete }
  }

  async #scheduledOf(target: string, problems: string[]): ReturnType<typeof scanScheduled> {
    const name = target + scheduleSuffix
    const settings = await describeConfigs(this.#cluster, { kind: 'topic', name }).catch((error: unknown) =>
      error instanceof UnknownTopicError ? [] : Promise.reject(error),
    )
    const settingOf = (key: string) => settings.find((each) => each.key === key)?.value
    if (settingOf('schedule.target') !== target) return { jobs: [], isComplete: true }
    if (settingOf('schedule.paused') === 'true')
      problems.push(`${name} delivers nothing while it has schedule.paused=true`)
    if (!this.#scheduled.has(name)) this.#scheduled.set(name, scanScheduled(this.#scan, name))
    return await this.#scheduled.get(name)!
  }

  /** Only a partition's leader knows its locks. */
  async #countRunning(groupId: string, partitions: readonly TopicPartition[]): Promise<number | null> {
    let count = 0
    for (const [leaderId, led] of await groupByLeader(this.#cluster, partitions)) {
      const topics = [{ topicName: led[0]!.topic, partitions: led.map(({ partition }) => partition) }]
      const leader = await this.#cluster.broker(leaderId)
      const { groups } = await leader.call(apis.DescribeShareGroupOffsets, {
        groups: [{ groupId, topics }],
        asksLeader: true,
      })
      const counts = groups[0]?.topics[0]?.partitions.map(({ acquired }) => acquired) ?? []
      if (counts.length !== led.length || counts.includes(-1)) return null
      count += counts.reduce((sum, each) => sum + each)
    }
    return count
  }
}
