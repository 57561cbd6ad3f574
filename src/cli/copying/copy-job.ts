/** The surroundings of a mirror or a backup while it runs: its progress line, its signals and its metrics. */
import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Address } from '../../client/engine/index.ts'
import { addressText, counted, messageOf, partitionName, type TopicPartition } from '../../foundation/base/index.ts'
import { contentType, labelText } from '../../http/metrics/index.ts'
import type { Follower } from '../../operations/mirror/index.ts'
import { endSignals, UsageError } from '../exit.ts'
import { note, Progress, sizeText } from '../terminal/output.ts'

export interface CopyJob {
  /** The second word of its metrics' names. */
  readonly kind: 'mirror' | 'backup'
  readonly follower: Follower
  readonly metrics?: Address | undefined
  /** The numbers of problems that need an operator, by kind. */
  readonly problems: () => Readonly<Record<string, number>>
  /** For a mirror: partitions that cannot be copied, and that the follower doesn't have. */
  readonly blocked?: () => readonly TopicPartition[]
  /** For a backup: the time of its newest snapshot. */
  readonly snapshotTimeMs?: () => number | undefined
}

const progressIntervalMs = 250

export async function runCopyJob<T>(job: CopyJob, work: () => Promise<T>): Promise<T> {
  const { follower } = job
  const server = job.metrics && (await serveMetrics(job, job.metrics))
  const progress = new Progress()
  let greatestLag = 0
  const timer = setInterval(() => {
    const { lag, copiedBytes } = progressOf(follower)
    greatestLag = lag === 0 ? 0 : Math.max(greatestLag, lag)
    progress.show(() => `${sizeText(copiedBytes)} copied, ${counted(lag, 'record')} behind`, 1 - lag / greatestLag)
  }, progressIntervalMs)
  const stop = () => follower.stop()
  // A second signal meets no handler and ends the process.
  for (const signal of endSignals) process.once(signal, stop)
  try {
    return await work()
  } finally {
    for (const signal of endSignals) process.off(signal, stop)
    clearInterval(timer)
    progress.clear()
    server?.close().closeAllConnections()
  }
}

type Partition = Follower['partitions'][number]

const lagOf = (partitions: readonly Partition[]): number =>
  partitions.reduce((sum, each) => sum + Math.max(0, (each.sourceEndOffset ?? 0) - (each.copiedOffset ?? 0)), 0)
const stoppedOf = (partitions: readonly Partition[]) => partitions.filter(({ stop }) => stop !== undefined)

export function progressOf(
  { partitions, copiedBytes }: Follower,
  blocked: readonly TopicPartition[] = [],
): {
  lag: number
  copiedBytes: number
  stoppedPartitions: string[]
} {
  return {
    lag: lagOf(partitions),
    copiedBytes,
    stoppedPartitions: [...stoppedOf(partitions), ...blocked].map(partitionName),
  }
}

async function serveMetrics(job: CopyJob, address: Address): Promise<Server> {
  const startedMs = Date.now()
  const server = createServer(({ url }, response) => {
    if (url?.split('?')[0] === '/metrics')
      response.setHeader('content-type', contentType).end(metricsText(job, startedMs))
    else response.writeHead(404).end('Only /metrics is served\n')
  })
  try {
    await once(server.listen(address), 'listening')
  } catch (error) {
    throw new UsageError(`--metrics ${addressText(address)}: ${messageOf(error)}`)
  }
  note(`Metrics are at http://${addressText({ ...address, port: (server.address() as AddressInfo).port })}/metrics`)
  return server
}

/** An age counts from the start at most, so that an alert neither fires at once nor stays silent before the first success. */
function metricsText({ kind, follower, problems, blocked, snapshotTimeMs }: CopyJob, startedMs: number): string {
  const secondsSince = (ms: number) => Math.max(0, Date.now() - ms) / 1000
  const family = (name: string, meaning: string, series: readonly (readonly [labels: string, value: number])[]) => {
    const full = `rookery_${kind}_${name}`
    const head = `# HELP ${full} ${meaning}\n# TYPE ${full} ${name.endsWith('_total') ? 'counter' : 'gauge'}\n`
    return head + series.map(([labels, value]) => `${full}${labels}${value}\n`).join('')
  }
  const byTopic = (measure: (partitions: readonly Partition[]) => number) =>
    [...Map.groupBy(follower.partitions, ({ topic }) => topic)].map(
      ([topic, own]) => [labelText({ topic }), measure(own)] as const,
    )
  const behindSeconds = (partitions: readonly Partition[]) =>
    partitions.reduce((most, { caughtUpMs }) => Math.max(most, secondsSince(Math.max(caughtUpMs, startedMs))), 0)
  const stopped = new Map(follower.partitions.map(({ topic }) => [topic, 0]))
  for (const { topic } of [...stoppedOf(follower.partitions), ...(blocked?.() ?? [])])
    stopped.set(topic, (stopped.get(topic) ?? 0) + 1)
  const families = [
    family('copied_bytes_total', 'Bytes of batches that were copied.', [[' ', follower.copiedBytes]]),
    family('lag_records', 'Offsets of the source that are not copied yet.', byTopic(lagOf)),
    family('lag_seconds', 'Time since the copy was last known to be complete.', byTopic(behindSeconds)),
    family(
      'stopped_partitions',
      'Partitions that need an operator.',
      [...stopped].map(([topic, count]) => [labelText({ topic }), count]),
    ),
    family(
      'problems',
      "Problems that need an operator, by kind. The job's output names them.",
      Object.entries(problems()).map(([name, count]) => [labelText({ kind: name }), count]),
    ),
  ]
  if (snapshotTimeMs !== undefined) {
    families.push(
      family('age_seconds', 'Age of the newest snapshot that saved all selected topics.', [
        [' ', secondsSince(snapshotTimeMs() ?? startedMs)],
      ]),
    )
  }
  return families.join('')
}
