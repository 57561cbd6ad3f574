/** Finds jobs by what the lists show of them, and gives each the row of its list, so that it can be acted on. */
import type { Cluster } from '../../../client/engine/index.ts'
import {
  findJob as findKeptJob,
  headerOf,
  type JobSearch,
  positionOf,
  previewOf,
  type QueueDescription,
  type QueueStats,
  recordsAt,
  StateRecords,
  searchJobs,
} from '../../../client/jobs/index.ts'
import { partitionName } from '../../../foundation/base/index.ts'
import { jobHeaders, jobListLimits, scheduleHeaders, scheduleSuffix } from '../../../foundation/jobs/index.ts'
import { listWaitMs } from './cached-queue-stats.ts'
import type { CallContext } from './call.ts'
import type { Input } from './input.ts'
import { cut, describeQueue, failedRows, groupOf, maxJobs, shownJob, withQueueStats } from './queues.ts'
import { readableRanges } from './ranges.ts'

type OpenJob = QueueDescription['waitingJobs'][number]
type ShownJob = ReturnType<typeof shownJob>
type FailedRow = Awaited<ReturnType<typeof failedRows>>[number]

type FoundJob = JobSearch['jobs'][number] & {
  readonly id: string | null
  /** Tells a tracked job that waits from a later one with its id. */
  readonly token?: string | undefined
  readonly open?: ShownJob | undefined
  readonly failed?: FailedRow | undefined
}

interface FoundJobs extends JobSearch {
  readonly jobs: readonly FoundJob[]
}

const unknown = { attempt: null, dueTimestamp: null, result: null, error: null }

/** `id` is a job's id, or its name such as `emails-0@8`. Blanks around it count only if a job has them in its id. */
export function findJob(input: Input, context: CallContext): Promise<FoundJobs> {
  const [groupId, typed] = [groupOf(input), input.text('id')]
  const topic = groupId === null ? input.text('topic') : undefined
  const key = `job ${JSON.stringify([groupId, topic, typed])}`
  return withQueueStats(
    key,
    { maxListed: jobListLimits.jobs, waitMs: listWaitMs.anyJob },
    input,
    context,
    async (stats, cluster) => {
      const queue = await describeQueue(stats, input)
      const byId = async (id: string): Promise<FoundJobs> => {
        const found = await searchJobs(cluster, stats, groupId, id, topic)
        return { ...found, jobs: await withRows({ cluster, stats, queue, context }, id, found.jobs.slice(-maxJobs)) }
      }
      let found = await byId(typed)
      if (found.jobs.length === 0 && typed !== typed.trim()) found = await byId(typed.trim())
      if (found.jobs.length > 0) return found
      const name = typed.trim()
      let named = await byName({ cluster, stats, queue, context }, name)
      const id = named.length === 0 ? await idAt(cluster, queue, name) : undefined
      if (id !== undefined) named = (await byId(id)).jobs.filter((job) => job.name === name)
      return named.length === 0 ? found : { jobs: named, holds: [], problems: [], causes: [] }
    },
  )
}

interface Search {
  readonly cluster: Cluster
  readonly stats: QueueStats
  readonly queue: QueueDescription
  readonly context: CallContext
}

/** The id in the record with this name, for a job that is beyond the lists. */
async function idAt(cluster: Cluster, { topics }: QueueDescription, name: string): Promise<string | undefined> {
  const position = positionOf(name)
  if (position === undefined || !topics.some(({ topic }) => [topic, topic + scheduleSuffix].includes(position.topic)))
    return undefined
  const {
    topics: [metadata],
  } = await cluster.refresh([position.topic])
  if (!metadata?.partitions.length) return undefined
  const range = (await readableRanges(cluster, [position.topic])).ranges.find(
    (each) => each.partition === position.partition,
  )
  const [record] = range && position.offset < range.endOffset ? await recordsAt(cluster, [position]) : []
  return record && headerOf(record, jobHeaders.id)
}

async function withRows(search: Search, id: string, matches: JobSearch['jobs']): Promise<FoundJob[]> {
  const { cluster, queue, context } = search
  const names = matches.flatMap(({ state, name }) => (state === 'failed' && name) || [])
  const failedJobs = await namedRows(search, names)
  const jobs: FoundJob[] = []
  for (const match of matches) {
    const { name, state, result, error } = match
    const failed = state === 'failed' ? failedJobs.find((job) => job.name === name) : undefined
    const listed = [...queue.waitingJobs, ...queue.scheduledJobs].find((job) => job.name === name)
    const open =
      state === 'scheduled'
        ? (listed ?? (await delayedJob(cluster, match, id)))
        : state === 'waiting'
          ? listed
          : undefined
    const records = new StateRecords(cluster, match.topic, { creates: false })
    const kept = state === 'waiting' && match.attempt !== null ? await findKeptJob(records, id) : undefined
    const texts = {
      token: kept?.queued?.token,
      result: result && cut(result, 4000),
      error: failed?.error ?? (error && cut(error)),
    }
    jobs.push({
      ...match,
      ...texts,
      id,
      name: name ?? open?.name ?? null,
      open: open && shownJob(open, context),
      failed,
    })
  }
  return jobs
}

/** The failed jobs that have these names. */
async function namedRows(
  { cluster, stats, queue: { groupId, topics }, context }: Search,
  names: readonly string[],
): Promise<FailedRow[]> {
  if (names.length === 0 || !topics.some(({ failed }) => failed)) return []
  const list = await stats.failedList(groupId)
  return await failedRows(
    cluster,
    names.flatMap((name) => list.named(groupId, name) ?? []),
    context,
  )
}

/** A delayed job that is due too late to be in the list. */
async function delayedJob(
  cluster: Cluster,
  { topic, dueTimestamp }: JobSearch['jobs'][number],
  id: string,
): Promise<OpenJob | undefined> {
  const records = new StateRecords(cluster, topic, { creates: false })
  const offset = (await records.lookUp(id, [])).pending.find(({ isImmediate }) => !isImmediate)?.offset ?? -1
  const [record] = offset < 0 ? [] : await recordsAt(cluster, [{ topic: records.topic, partition: 0, offset }])
  if (record === undefined) return undefined
  const [repeat = null, zone = null] = [scheduleHeaders.repeat, scheduleHeaders.zone].map((name) =>
    headerOf(record, name),
  )
  const name = `${partitionName(record)}@${offset}`
  return { name, topic, id, dueTimestamp, attempts: 0, repeat, zone, preview: previewOf(record) }
}

async function byName(search: Search, name: string): Promise<FoundJob[]> {
  const { queue, context } = search
  if (positionOf(name.replace(/~\w+$/, '')) === undefined) return []
  const open = (['waiting', 'running', 'scheduled'] as const).flatMap((state) =>
    queue[`${state}Jobs`]
      .filter((job) => job.name === name)
      .map((job) => ({
        ...unknown,
        topic: job.topic,
        name,
        id: job.id,
        state,
        dueTimestamp: job.dueTimestamp,
        open: shownJob(job, context),
      })),
  )
  const failed = (await namedRows(search, [name])).map((job) => ({
    ...unknown,
    topic: job.topic,
    name,
    state: 'failed' as const,
    id: job.id,
    error: job.error,
    failed: job,
  }))
  return [...open, ...failed]
}
