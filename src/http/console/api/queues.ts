import { UsageError } from '../../../base/index.ts'
import {
  type Cluster,
  ClusterUnreachableError,
  previewOf,
  type QueueDescription,
  QueueSurvey,
  type RetryResult,
  retryJobs as retryFailedJobs,
  surveyGroups,
} from '../../../client/index.ts'
import type { CallContext } from './call.ts'
import { readGently } from './gentle-reader.ts'
import type { Input } from './input.ts'
import { readableRanges, sizeOf } from './ranges.ts'

/** A scan reads the newest offsets of a topic. The command line reads all. */
const maxScannedOffsets = 10_000
const maxScannedBytes = 64 * 1024 * 1024
/** The time for all scans of one call. */
const scanTimeMs = 10_000
const maxQueues = 100
const maxJobs = 200
/** A scan costs as much for this many offsets as a survey does for one item. */
const offsetsPerItem = 10

type QueueSummary = Pick<QueueDescription, 'groupId' | 'workers' | 'topics'>

export async function queues(input: Input, context: CallContext) {
  const { result } = await surveyed('queues', input, context, async (survey, cluster) => {
    const { groups, problems } = await surveyGroups(cluster)
    const shares = groups.filter(({ type }) => type === 'share')
    if (shares.length > maxQueues) problems.push(`Only ${maxQueues} of ${shares.length} queues are shown`)
    const rows: QueueSummary[] = []
    for (const { groupId } of shares.slice(0, maxQueues)) {
      const { workers, topics, problems: own } = await survey.describe(groupId)
      rows.push({ groupId, workers, topics })
      problems.push(...own)
    }
    return { rows, problems: [...new Set(problems)] }
  })
  return result
}

export async function queue(input: Input, context: CallContext) {
  const groupId = input.text('group')
  const { result } = await surveyed(`queue ${groupId}`, input, context, async (survey) => {
    const { scheduledJobs, failedJobs, ...summary } = await survey.describe(groupId)
    const failed = failedJobs.slice(-maxJobs).map(({ letter, ...job }) => {
      const { partition, offset, timestamp } = letter
      const texts = { id: job.id && cut(job.id), error: cut(job.error), preview: previewOf(letter) }
      return { ...job, ...texts, letter: { partition, offset, timestamp } }
    })
    const scheduled = scheduledJobs.slice(0, maxJobs).map((job) => ({ ...job, id: cut(job.id) }))
    return { ...summary, scheduledJobs: scheduled, failedJobs: failed.reverse() }
  })
  return result
}

/** Retries the jobs that the visitor saw, and not those that have failed since. */
export async function retryJobs(input: Input, context: CallContext): Promise<RetryResult> {
  const groupId = input.text('group')
  const names = input.list('jobs').map((each) => each.text('name'))
  if (names.length === 0 || names.length > maxJobs) throw new UsageError(`jobs: expected 1 to ${maxJobs} jobs`)
  const result = await context.withClient(async (cluster) => {
    const jobs = await gentleSurvey(cluster, context).survey.failedJobs(groupId, names)
    return await retryFailedJobs(cluster, groupId, jobs)
  }, 'read_committed')
  context.logger.info({ groupId, jobs: result.retried.length }, 'failed jobs were retried from the console')
  return result
}

function surveyed<T>(
  key: string,
  input: Input,
  context: CallContext,
  work: (survey: QueueSurvey, cluster: Cluster) => Promise<T>,
): Promise<{ readonly result: T }> {
  const walk = () =>
    context.withClient(async (cluster) => {
      const { survey, scanned } = gentleSurvey(cluster, context)
      return { result: await work(survey, cluster), scanned }
    }, 'read_committed')
  return context.surveys.take(key, input, walk, ({ scanned }) => scanned.offsets / offsetsPerItem)
}

function gentleSurvey(cluster: Cluster, { platform }: CallContext) {
  const scanned = { offsets: 0 }
  const endMs = platform.clock.monotonic() + scanTimeMs
  const survey = new QueueSurvey(cluster, async (topic, take) => {
    const { ranges, unreadable } = await readableRanges(cluster, [topic])
    const share = Math.ceil(maxScannedOffsets / Math.max(1, ranges.length))
    const tails = ranges.map((each) => ({ ...each, nextOffset: Math.max(each.nextOffset, each.endOffset - share) }))
    scanned.offsets += sizeOf(tails)
    let sizeBytes = 0
    const { finished, oversized } = await readGently(cluster, platform, tails, {
      take(records) {
        for (const record of records) {
          sizeBytes += record.value?.length ?? 0
          take(record)
        }
      },
      mayGoOn: () => sizeBytes < maxScannedBytes && platform.clock.monotonic() < endMs,
    })
    // Without its newest records, a scan would show jobs that are cancelled or retried.
    if (finished.size < tails.length || oversized !== undefined) {
      throw new ClusterUnreachableError(`${topic} is too large for the console: use rookery queues`, {
        retriable: false,
      })
    }
    return unreadable.length === 0 && sizeOf(tails) === sizeOf(ranges)
  })
  return { survey, scanned }
}

function cut(text: string): string {
  return text.length <= 500 ? text : `${text.slice(0, 500).toWellFormed()}…`
}
