import {
  type Cluster,
  discardJobs,
  type FailedJob,
  lagProblemsOf,
  listGroupLags,
  listGroups,
  previewOf,
  type QueueDescription,
  QueueSurvey,
  recordJson,
  retryJobs,
  wholeTopicScan,
} from '../../client/engine/index.ts'
import { counted, nameText } from '../../foundation/base/index.ts'
import { retryRiskOf } from '../../operations/writers/index.ts'
import { type ClusterCommandOptions, withCluster } from '../connection/connect.ts'
import { exitCodes } from '../exit.ts'
import { agreed, note, show, table, timeText } from '../terminal/output.ts'
import { printable } from '../terminal/table.ts'

export interface ListJobsOptions extends ClusterCommandOptions {
  readonly max: number
}

export interface RetryOptions extends ClusterCommandOptions {
  readonly execute?: boolean
  readonly yes?: boolean
  readonly trustLetters?: boolean
}

const previewedJobs = 20
const maxCellLength = 60

export function list(options: ClusterCommandOptions): Promise<void> {
  return withSurvey(options, async (survey, cluster) => {
    const queues: QueueDescription[] = []
    for (const { groupId, type } of await listGroups(cluster)) {
      if (type === 'share') queues.push(await survey.describe(groupId))
    }
    await show(options, queues.map(summaryOf), () => (queues.length === 0 ? 'No queues\n' : countsTable(queues)))
    noteProblems(queues)
  })
}

export function describe(groupId: string, options: ListJobsOptions): Promise<void> {
  return withSurvey(
    options,
    async (survey) => {
      const queue = await survey.describe(groupId)
      const scheduledJobs = queue.scheduledJobs
      await show(options, { ...summaryOf(queue), scheduledJobs }, () => {
        const head = `${countsTable([queue])}\nDead-letter topic: ${printable(queue.deadLetterTopic ?? 'none')}\n`
        if (scheduledJobs.length === 0) return head
        const jobs = table(
          [
            { title: 'DUE', value: ({ dueTimestamp }) => timeText(dueTimestamp ?? -1) },
            { title: 'TOPIC', value: ({ topic }) => topic },
            { title: 'ID', value: ({ id }) => id },
            { title: 'REPEAT', value: ({ repeat, zone }) => (zone === null ? repeat : `${repeat} (${zone})`) },
            { title: 'VALUE', value: ({ preview }) => shortened(preview) },
          ],
          scheduledJobs,
        )
        return `${head}\n${jobs}`
      })
      noteOmitted(
        queue.topics.reduce((sum, { scheduled }) => sum + (scheduled ?? 0), 0),
        options.max,
        'later',
      )
      noteProblems([queue])
    },
    options.max,
  )
}

export function failed(groupId: string, options: ListJobsOptions): Promise<void> {
  return withSurvey(options, async (survey) => {
    const all = await survey.failedJobs(groupId)
    const jobs = all.slice(-options.max)
    const rows = jobs.map(({ letter, ...job }) => ({ ...job, letter: recordJson(letter) }))
    await show(options, rows, () => failedTable(jobs))
    noteOmitted(all.length, options.max, 'older')
  })
}

export function retry(groupId: string, names: readonly string[], options: RetryOptions): Promise<void> {
  return withSurvey(options, async (survey, cluster) => {
    const jobs = await survey.failedJobs(groupId, names)
    const topics = new Set(jobs.map(({ topic }) => topic))
    const groups = await listGroupLags(cluster)
    for (const problem of lagProblemsOf(groups)) note(`Warning: ${problem}`)
    const otherGroups = groups
      .filter((group) => group.groupId !== groupId && group.topics.some((topic) => topics.has(topic)))
      .map((group) => group.groupId)
    const { check, warning, unchecked } = await retryRiskOf(cluster, jobs)
    for (const text of [warning, unchecked]) if (text !== undefined) note(`Warning: ${text}`)
    const isExecuted =
      options.execute === true && (warning === undefined || options.yes === true || (await agreed('Retry the jobs?')))
    const result = isExecuted
      ? await retryJobs(cluster, groupId, jobs, options.trustLetters ? 'none' : check)
      : { retried: [], failures: [] }
    await show(
      options,
      { groupId, isExecuted, jobs: jobs.map(({ name }) => name), topics: [...topics], otherGroups, ...result },
      () =>
        isExecuted ? `Retried ${counted(result.retried.length, 'job')}\n` : failedTable(jobs.slice(-previewedJobs)),
    )
    if (otherGroups.length > 0)
      note(`These groups read the topic too, and get the jobs again: ${otherGroups.join(', ')}`)
    if (!options.execute && jobs.length > 0)
      note(
        `Nothing was changed. --execute retries ${counted(jobs.length, 'job')} in ${nameText([...topics].join(', '))}`,
      )
    for (const { name, error } of result.failures) note(`rookery: ${name} was not retried: ${error}`)
    if (result.failures.length > 0) process.exitCode = exitCodes.fault
  })
}

export function discard(groupId: string, names: readonly string[], options: RetryOptions): Promise<void> {
  return withSurvey(options, async (survey, cluster) => {
    const jobs = await survey.failedJobs(groupId, names)
    const isExecuted = options.execute === true
    if (isExecuted) await discardJobs(cluster, groupId, jobs)
    await show(options, { groupId, isExecuted, jobs: jobs.map(({ name }) => name) }, () =>
      isExecuted ? `Discarded ${counted(jobs.length, 'job')}\n` : failedTable(jobs.slice(-previewedJobs)),
    )
    if (!isExecuted && jobs.length > 0) note(`Nothing was changed. --execute discards ${counted(jobs.length, 'job')}`)
  })
}

function withSurvey(
  options: ClusterCommandOptions,
  work: (survey: QueueSurvey, cluster: Cluster) => Promise<void>,
  maxListed = 0,
): Promise<void> {
  return withCluster({ ...options, isolation: 'read_committed' }, (cluster) =>
    work(new QueueSurvey(cluster, wholeTopicScan(cluster), maxListed), cluster),
  )
}

function summaryOf({ groupId, workers, deadLetterTopic, topics, problems }: QueueDescription) {
  return {
    groupId,
    workers,
    deadLetterTopic,
    topics: topics.map(({ topic, waiting, running, scheduled, failed }) => ({
      topic,
      waiting,
      running,
      scheduled,
      failed,
    })),
    problems,
  }
}

function countsTable(queues: readonly QueueDescription[]): string {
  const rows = queues.flatMap((queue) =>
    (queue.topics.length > 0 ? queue.topics : [undefined]).map((counts) => ({ queue, counts })),
  )
  const counts = (['waiting', 'running', 'scheduled', 'failed'] as const).map((name) => ({
    title: name.toUpperCase(),
    value: (row: (typeof rows)[number]) => row.counts?.[name] ?? null,
  }))
  return table(
    [
      { title: 'GROUP', value: ({ queue }) => queue.groupId },
      { title: 'TOPIC', value: (row) => row.counts?.topic ?? null },
      { title: 'WORKERS', value: ({ queue }) => queue.workers },
      ...counts,
    ],
    rows,
  )
}

function failedTable(jobs: readonly FailedJob[]): string {
  if (jobs.length === 0) return 'No failed jobs\n'
  return table(
    [
      { title: 'JOB', value: ({ name }) => name },
      { title: 'ID', value: ({ id }) => id },
      { title: 'FAILED', value: ({ letter }) => timeText(letter.timestamp) },
      { title: 'DELIVERIES', value: ({ deliveryCount }) => deliveryCount },
      { title: 'ERROR', value: ({ error }) => shortened(error) },
      { title: 'VALUE', value: ({ letter }) => shortened(previewOf(letter)) },
    ],
    jobs,
  )
}

function shortened(text: string): string {
  const line = text.replaceAll(/\s+/g, ' ')
  return line.length <= maxCellLength ? line : `${line.slice(0, maxCellLength - 1)}…`.toWellFormed()
}

function noteOmitted(count: number, max: number, kind: string): void {
  if (count > max) note(`Not shown: ${counted(count - max, `${kind} job`)}. Raise --max to see more`)
}

function noteProblems(queues: readonly QueueDescription[]): void {
  for (const problem of new Set(queues.flatMap(({ problems }) => problems))) note(`rookery: ${problem}`)
}
