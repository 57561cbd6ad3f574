import { LRUCache } from 'lru-cache'
import { type Cluster, connectionErrorText, shareGroupsOf, summarizeGroups } from '../../../client/engine/index.ts'
import {
  cancelJob,
  changeJob as changeOpenJob,
  compareFailed,
  discardJobs as discardFailedJobs,
  type FailedJob,
  type FailedJobRef,
  findJob,
  positionOf,
  previewOf,
  type QueueDescription,
  type QueueStats,
  type RetryResult,
  retryJobs as retryFailedJobs,
  StateRecords,
  setGroupPaused,
  upperBoundsOf,
  withLetters,
} from '../../../client/jobs/index.ts'
import { counted, RookeryError, UsageError } from '../../../foundation/base/index.ts'
import type { DiscardResult } from '../../../foundation/jobs/index.ts'
import { retryRiskOf } from '../../../operations/writers/index.ts'
import { CachedQueueStats, listWaitMs, type StatsOptions } from './cached-queue-stats.ts'
import type { CallContext } from './call.ts'
import { requireSameTopic, topicIdOf } from './image.ts'
import type { Input } from './input.ts'
import { findUnreadQueues } from './unread-queues.ts'

const maxQueues = 100
export const maxJobs = 200

/** One group in one topic. `groupId` is null if no worker has started, and `counts` if the group reads no topic. */
interface QueueRow {
  readonly groupId: string | null
  readonly workers: number
  readonly isPaused: boolean
  readonly counts: ReturnType<typeof shownCounts> | null
  /** Done jobs per second since the previous stats. */
  readonly rate: number | null
}

export function queues(input: Input, context: CallContext) {
  return withQueueStats(
    'queues',
    { maxListed: 0, waitMs: listWaitMs.screen },
    input,
    context,
    async (stats, cluster, cost) => {
      const { groups: shares, problems } = await summarizeGroups(cluster, { type: 'share' })
      if (shares.length > maxQueues) problems.push(`Only ${maxQueues} of ${shares.length} queues are shown`)
      const hasAllGroups = problems.length === 0
      if (hasAllGroups) cost.items += shares.length
      const rows: QueueRow[] = []
      for (const { groupId } of shares.slice(0, maxQueues)) {
        const { workers, isPaused, topics, problems: own } = await stats.describe(groupId)
        if (topics.length === 0) rows.push({ groupId, workers, isPaused, counts: null, rate: null })
        for (const counts of topics) {
          const rate =
            counts.progress &&
            context.history.rateOf(`done/${counts.topic}/${groupId}`, counts.progress.done, input.flag('isRepeat'))
          rows.push({ groupId, workers, isPaused, counts: shownCounts(counts, context), rate })
        }
        problems.push(...own)
      }
      // A missing group may read any topic.
      if (!hasAllGroups) return { rows, problems: [...new Set(problems)], uncheckedCount: 0 }
      const readTopics = new Set(rows.flatMap(({ counts }) => counts?.topic ?? []))
      // Kept apart from the counts, which so stay current in a cluster with many partitions.
      const search = () => findUnreadQueues(cluster, readTopics, context)
      const { topics, uncheckedCount } = await context.summaries.take(
        'unread queues',
        input,
        search,
        (each) => each.itemCount,
      )
      const unread = topics.filter((topic) => !readTopics.has(topic))
      rows.push(...(await unreadRows(stats, unread, problems, context)))
      return { rows, problems: [...new Set(problems)], uncheckedCount }
    },
  )
}

async function unreadRows(
  stats: QueueStats,
  topics: readonly string[],
  problems: string[],
  context: CallContext,
): Promise<QueueRow[]> {
  const rows: QueueRow[] = []
  if (topics.length > maxQueues)
    problems.push(`Only ${maxQueues} of ${topics.length} topics without a worker are shown`)
  try {
    for (const topic of topics.slice(0, maxQueues)) {
      const counts = shownCounts(await stats.describeUnread(topic), context)
      if (counts.waiting || counts.scheduled)
        rows.push({ groupId: null, workers: 0, isPaused: false, counts, rate: null })
    }
  } catch (error) {
    if (!(error instanceof RookeryError)) throw error
    // The other topics are left out too, because each could wait for the same broker.
    problems.push(`Some topics without a worker are missing: ${connectionErrorText(error)}`)
  }
  return rows
}

function shownCounts(counts: QueueDescription['topics'][number], { node }: CallContext) {
  return { ...counts, topicId: topicIdOf(node, counts.topic), upperBounds: upperBoundsOf(counts) }
}

/** `topicId` is that of the topic in the job's name. */
export function shownJob(job: QueueDescription['waitingJobs'][number], { node }: CallContext) {
  const texts = { id: job.id && cut(job.id), error: job.error && cut(job.error) }
  return { ...job, ...texts, topicId: topicIdOf(node, positionOf(job.name)!.topic) }
}

/** Null for a queue that has had no worker. The input names its `topic` instead. */
export function groupOf(input: Input): string | null {
  return input.has('group') || !input.has('topic') ? input.text('group') : null
}

export function describeQueue(stats: QueueStats, input: Input): Promise<QueueDescription> {
  const groupId = groupOf(input)
  return groupId === null ? stats.describeWithoutGroup(input.text('topic')) : stats.describe(groupId)
}

/** `after` is the `nextFailed` of an earlier response, and selects the failed jobs that are older than its own. */
export function queue(input: Input, context: CallContext) {
  const after = input.has('after') ? input.text('after') : undefined
  const key = JSON.stringify([groupOf(input), input.text('topic', ''), after])
  const waitMs = after === undefined ? listWaitMs.screen : listWaitMs.anyJob
  return withQueueStats(`queue ${key}`, { maxListed: maxJobs, waitMs }, input, context, async (stats, cluster) => {
    const { waitingJobs, runningJobs, scheduledJobs, ...summary } = await describeQueue(stats, input)
    const { groupId } = summary
    const list = summary.topics.some((counts) => counts.failed) ? await stats.failedList(groupId) : undefined
    const page = list?.page(groupId, { limit: maxJobs, after })
    const failed = { failedJobs: await failedRows(cluster, page?.jobs ?? [], context), nextFailed: page?.next }
    // The page of a queue without a worker leads on to the groups that have begun to read it since.
    const readers = groupOf(input) === null ? await shareGroupsOf(cluster, input.text('topic')) : []
    const shown = (jobs: typeof waitingJobs) => jobs.map((job) => shownJob(job, context))
    const open = {
      waitingJobs: shown(waitingJobs),
      runningJobs: shown(runningJobs),
      scheduledJobs: shown(scheduledJobs),
    }
    const known = summary.topics.flatMap(({ progress }) => progress ?? [])
    const ratesOf = (end: 'done' | 'failed') => {
      const total = known.reduce((sum, each) => sum + each[end], 0)
      return known.length === 0
        ? []
        : context.history.addTotal(`${end}//${groupId}`, total, known.length, input.flag('isRepeat'))
    }
    const rates = { done: ratesOf('done'), failed: ratesOf('failed') }
    // Only an error leaves something out. A queue without a worker, for example, is shown whole.
    const isWhole = stats.errors.length === 0
    const topics = summary.topics.map((counts) => shownCounts(counts, context))
    return {
      ...summary,
      topics,
      isWhole,
      ...open,
      ...failed,
      rates,
      readers,
      nowMs: context.platform.clock.now(),
    }
  })
}

/** Kafka's text in the dead letter of a job that has used up its deliveries. */
const exhaustedText = 'Offset delivery count exceeded the threshold.'

/** A letter never changes, and may be large. Without this, each refresh would read all those of its page again. */
const textsByLetter = new LRUCache<string, ReturnType<typeof textsOf>>({ max: 5 * maxJobs })

export async function failedRows(cluster: Cluster, jobs: readonly FailedJobRef[], { node }: CallContext) {
  const rows = jobs.map((job) => {
    const { topic, partition, offset, timestamp } = job.letter
    const letter = { topic, topicId: topicIdOf(node, topic), partition, offset, timestamp }
    const key = `${JSON.stringify(letter)} ${job.fingerprint}`
    return { job, letter, key, texts: textsByLetter.get(key) }
  })
  const unread = rows.filter(({ texts }) => texts === undefined).map(({ job }) => job)
  const read = new Map((await withLetters(cluster, unread)).map((job) => [job.name, textsOf(job)]))
  return rows.flatMap(({ job, letter, key, texts = read.get(job.name) }) => {
    if (texts === undefined) return []
    textsByLetter.set(key, texts)
    return { ...job, ...texts, letter }
  })
}

function textsOf({ id, deliveryCount, error, stack, letter }: FailedJob) {
  const exhausted = `No worker finished it in ${counted(deliveryCount, 'delivery', 'deliveries')}. It may have crashed its worker, outlasted its lock, or been released each time`
  // A slice would keep the whole text in memory.
  return structuredClone({
    id: id && cut(id),
    deliveryCount,
    error: error === exhaustedText ? exhausted : cut(error),
    stack: stack && cut(stack, 4000),
    preview: previewOf(letter),
  })
}

export async function pauseQueue(input: Input, context: CallContext): Promise<object> {
  const [groupId, isPaused] = [input.text('group'), input.flag('isPaused')]
  await context.withClient((cluster) => setGroupPaused(cluster, groupId, isPaused))
  context.audit(`queue was ${isPaused ? 'paused' : 'resumed'} from the console`, { resource: `group ${groupId}` })
  return {}
}

/** Retries the jobs that the visitor saw, and not those that have failed since. With a `warning`, it has retried none. */
export async function retryJobs(
  input: Input,
  context: CallContext,
): Promise<RetryResult & { readonly warning?: string }> {
  const groupId = input.text('group')
  return await context.withClient(async (cluster) => {
    const { jobs, missing } = await shownJobs(cluster, input, context)
    const { check, warning } = await retryRiskOf(cluster, jobs)
    if (warning !== undefined && !input.flag('isWarned')) {
      return { retried: [], failures: jobs.map(({ name }) => ({ name, error: warning })), warning }
    }
    const forGroup = input.has('forGroup') ? input.text('forGroup') : undefined
    const { retried, failures } = await retryFailedJobs(cluster, groupId, jobs, check, forGroup)
    audit('retried', groupId, retried, context)
    return { retried, failures: [...failures, ...missing] }
  }, 'read_committed')
}

export function discardJobs(input: Input, context: CallContext): Promise<DiscardResult> {
  const groupId = input.text('group')
  return context.withClient(async (cluster) => {
    const { jobs, missing } = await shownJobs(cluster, input, context)
    const { discarded, failures } = await discardFailedJobs(cluster, groupId, jobs)
    audit('discarded', groupId, discarded, context)
    return { discarded, failures: [...failures, ...missing] }
  }, 'read_committed')
}

function audit(verb: string, groupId: string, jobs: readonly string[], context: CallContext): void {
  if (jobs.length > 0)
    context.audit(`failed jobs were ${verb} from the console`, { resource: `group ${groupId}`, value: { jobs } })
}

interface ChangedJob {
  /** A cancelled job was running by then. Its worker is told to stop. */
  readonly hasBegun: boolean
}

/** Cancels a waiting or scheduled job, or makes a scheduled one due now. */
export async function changeJob(input: Input, context: CallContext): Promise<ChangedJob> {
  const [groupId, job, change] = [groupOf(input), input.text('job'), input.oneOf('change', ['cancel', 'resume'])]
  const outcome = await context.withClient(async (cluster) => {
    // In a new topic, another job has the same name.
    if (input.has('topicId')) await requireSameTopic(cluster, input, positionOf(job)?.topic)
    return await changeOpenJob(cluster, groupId, job, change)
  }, 'read_committed')
  const resource = groupId === null ? `topic ${input.text('topic')}` : `group ${groupId}`
  context.audit('job was changed from the console', { resource, value: { job, change } })
  return outcome
}

/** Cancels a tracked job as `queue.cancel` does. */
export async function cancelJobById(input: Input, { withClient, audit }: CallContext): Promise<ChangedJob> {
  const [topic, id] = [input.text('topic'), input.text('id')]
  const outcome = await withClient(async (cluster) => {
    await requireSameTopic(cluster, input)
    const records = new StateRecords(cluster, topic, { creates: false })
    const isSame = (await findJob(records, id))?.queued?.token === input.text('token')
    return isSame ? await cancelJob(records, id) : 'ended'
  }, 'read_committed')
  if (outcome !== 'cancelled' && outcome !== 'running') throw new UsageError(`Job ${id} has ended meanwhile`)
  audit('job was changed from the console', { resource: `topic ${topic}`, value: { job: id, change: 'cancel' } })
  return { hasBegun: outcome === 'running' }
}

/** The failed jobs that the input names. A fingerprint tells a job from a later one at its position in a new topic. */
async function shownJobs(cluster: Cluster, input: Input, context: CallContext) {
  const groupId = input.text('group')
  const shown = new Map(input.list('jobs').map((each) => [each.text('name'), each.text('fingerprint', '')]))
  if (shown.size === 0 || shown.size > maxJobs) throw new UsageError(`jobs: expected 1 to ${maxJobs} jobs`)
  const stats = new CachedQueueStats(cluster, context, { maxListed: 0, waitMs: listWaitMs.anyJob })
  const list = await stats.failedList(groupId)
  const jobs = [...shown.keys()]
    .flatMap((name) => list.named(groupId, name) ?? [])
    .filter(({ name, fingerprint }) => ['', fingerprint].includes(shown.get(name)!) && shown.delete(name))
  const error = 'It is no longer listed as failed. It may have been retried or discarded already'
  return { jobs: jobs.sort(compareFailed), missing: Array.from(shown.keys(), (name) => ({ name, error })) }
}

/** `work` adds to `cost.items` what it walks. */
export async function withQueueStats<T>(
  key: string,
  options: StatsOptions,
  input: Input,
  context: CallContext,
  work: (stats: QueueStats, cluster: Cluster, cost: { items: number }) => Promise<T>,
): Promise<T> {
  const walk = () =>
    context.withClient(async (cluster) => {
      const cost = { items: 0 }
      return { result: await work(new CachedQueueStats(cluster, context, options), cluster, cost), cost }
    }, 'read_committed')
  return (await context.summaries.take(key, input, walk, ({ cost }) => cost.items)).result
}

export function cut(text: string, maxLength = 500): string {
  return text.length <= maxLength ? text : `${text.slice(0, maxLength).toWellFormed()}…`
}
