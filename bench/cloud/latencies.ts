import type { Figures } from '../report/rows.ts'
import { clockMs, sleep } from '../rig/waiting.ts'
import { alterTopic } from './admin.ts'
import { JavaClients, type Lap } from './java-clients.ts'
import { type Backlog, largeBatches, readBacklog, writeBacklog } from './rates.ts'
import type { Layout } from './testbed.ts'
import { Producers, recordBytes } from './traffic.ts'
import type { Case, Run, Trial } from './trial.ts'

/** The cases that measure the latency of an application, alone or beside other work. */

export interface Application {
  readonly recordsPerSecond: number
  readonly warmUpSeconds: number
}

export const usualApplication: Application = { recordsPerSecond: 500, warmUpSeconds: 12 }
const aloneSeconds = 10
/** Under `--scale`, a shorter time may pass without a record. */
const minAloneSeconds = 5
/** Lets the disks and the application recover from the preparation of a run. */
const restSeconds = 2

/** Runs `use` beside a warm application with 30 partitions. Fails if the application lost a record. */
export async function withApplication(
  trial: Trial,
  { recordsPerSecond, warmUpSeconds }: Application,
  use: (application: JavaClients) => Promise<void>,
): Promise<void> {
  await using application = new JavaClients(trial.bed.job, 'quick')
  await trial.bed.createTopic('application', 30)
  await application.startApplication('application', recordsPerSecond)
  await trial.bed.waitFor('the first record', 60, async () => (await application.lap()).records > 0)
  await trial.pause(warmUpSeconds)
  await use(application)
  await application.stopApplication()
}

export function latency(about: string, load: Application, seconds: number, layout: Layout): Case {
  const measure = (trial: Trial) =>
    withApplication(trial, load, (application) =>
      trial.repeat(0, async () => {
        const [lap, { figures }] = await trial.watch(() => lapOf(application, () => trial.pause(seconds)))
        const { betweenMs = 1 } = layout
        const distance = betweenMs > 1 && { 'round trips at p50': lap.p50Ms / betweenMs }
        return { figures: { ...latencyFigures(lap), ...distance, ...figures } }
      }),
    )
  return { about, layout, needsJava: true, measure }
}

export function besideReaders(about: string, backlog: Backlog, layout: Layout): Case {
  return besideCase(about, layout, async (trial) => {
    await writeBacklog(trial, backlog)
    await withApplication(trial, usualApplication, (application) =>
      trial.repeat(0, async () => {
        await trial.bed.evict('old')
        return beside(trial, application, await alone(trial, application), () => readBacklog(trial, backlog))
      }),
    )
  })
}

/** The cleaner rewrites one segment of 1 GB, of which a tenth is outdated. */
export function besideCompaction(about: string): Case {
  return besideCase(about, { nodes: 1, settings: ['log.cleaner.backoff.ms=500'] }, async (trial) => {
    const { bed } = trial
    const megabytes = trial.scaled(1000)
    const keyCount = Math.round((megabytes * 0.88e6) / recordBytes)
    const configs = {
      'cleanup.policy': 'compact',
      'segment.bytes': Math.round(megabytes * 1e6),
      'min.compaction.lag.ms': 86_400_000,
    }
    const compact = async (topic: string) => {
      const startMs = clockMs()
      await alterTopic(topic, 'min.compaction.lag.ms', '0')
      const hasEnded = await bed.becomes(300, async () => {
        const size = await bed.megabytesOf(`${topic}-0/${'0'.repeat(20)}.log`)
        return size > 0 && size < megabytes * 0.95
      })
      return { 's of work': secondsSince(startMs, hasEnded) }
    }
    await withApplication(trial, usualApplication, (application) =>
      trial.repeat(megabytes * 2, async (index) => {
        const topic = `kept${index}`
        await bed.createTopic(topic, 1, configs)
        const shape = { batchBytes: 500_000, batchesPerRequest: 1, connections: 1, keyCount }
        await new Producers(topic, shape).start(megabytes).ended()
        await bed.sync()
        await bed.evict(topic)
        return beside(trial, application, await alone(trial, application), () => compact(topic))
      }),
    )
  })
}

export function besideReturningNode(about: string, megabytes: number, layout: Layout): Case {
  return besideCase(about, layout, async (trial) => {
    await trial.bed.createTopic('old', 12)
    await withApplication(trial, usualApplication, (application) =>
      trial.repeat(trial.scaled(megabytes), async () => {
        const aloneLap = await alone(trial, application)
        await missRecords(trial, new Producers('old', { ...largeBatches, connections: 2 }), 'old', megabytes)
        await trial.pause(restSeconds)
        const work = async () => ({ 's of work': await bringBack(trial, 200) })
        return beside(trial, application, aloneLap, work, returningId)
      }),
    )
  })
}

export const returningId = 3

/** Stops a node, and writes records without it. The other nodes will have to read them from their disks. */
export async function missRecords(trial: Trial, producers: Producers, topic: string, megabytes: number): Promise<void> {
  await trial.bed.stop(returningId)
  await producers.start(trial.scaled(megabytes)).ended()
  await trial.bed.sync()
  await trial.bed.evict(topic)
}

/** Starts the stopped node. Resolves with the seconds until all its replicas are in sync. */
export async function bringBack({ bed }: Trial, maxSeconds: number): Promise<number> {
  const startMs = clockMs()
  bed.start(returningId)
  return secondsSince(startMs, await bed.becomes(maxSeconds, () => bed.isInSync()))
}

function secondsSince(startMs: number, hasEnded: boolean): number {
  return hasEnded ? (clockMs() - startMs) / 1000 : Number.POSITIVE_INFINITY
}

function besideCase(about: string, layout: Layout, measure: Case['measure']): Case {
  return { about, layout, needsJava: true, measure }
}

async function alone(trial: Trial, application: JavaClients): Promise<Lap> {
  await trial.pause(restSeconds)
  const lap = await lapOf(application, () => sleep(Math.max(minAloneSeconds, trial.scaled(aloneSeconds)) * 1000))
  if (lap.records === 0) throw new Error('The application read no record while it was alone')
  return lap
}

async function beside(
  trial: Trial,
  application: JavaClients,
  aloneLap: Lap,
  work: () => Promise<Figures>,
  returning?: number,
): Promise<Run> {
  const [[done, lap], { figures }] = await trial.watch(async () => {
    await application.begin()
    return [await work(), await application.lap()] as const
  }, returning)
  return {
    figures: {
      ...latencyFigures(lap),
      'ms p50 alone': aloneLap.p50Ms,
      'ms p99 alone': aloneLap.p99Ms,
      'times p50 alone': lap.p50Ms / aloneLap.p50Ms,
      'times p99 alone': lap.p99Ms / aloneLap.p99Ms,
      ...done,
      ...figures,
    },
  }
}

async function lapOf(application: JavaClients, wait: () => Promise<void>): Promise<Lap> {
  await application.begin()
  await wait()
  return application.lap()
}

function latencyFigures({ records, seconds, p50Ms, p99Ms, maxMs }: Lap): Figures {
  return { 'records/s': records / seconds, 'ms p50': p50Ms, 'ms p99': p99Ms, 'ms max': maxMs }
}
