import type { Figures } from '../report/rows.ts'
import { disks } from './caps.ts'
import { bringBack, missRecords, returningId } from './latencies.ts'
import { type Backlog, type Load, rateSampler, readBacklog, writeBacklog } from './rates.ts'
import { mean } from './settling.ts'
import type { Layout } from './testbed.ts'
import { Producers } from './traffic.ts'
import type { Case, Run, Trial } from './trial.ts'

/** The cases in which producers alone could fill the disks of three nodes. They show whether other work starves. */

const layout: Layout = { nodes: 3, caps: disks.thirdOfGp3 }
const warmUpSeconds = 5
const aloneSeconds = 8
const checkpoints = 'rookery_log_journal_checkpoints_total'

/** Each run has a new cluster, because a node that did not catch up would spoil the next one. */
export function fullDisksReturn(about: string, load: Load, megabytes: number): Case {
  const measure: Case['measure'] = async (trial) => {
    await trial.bed.createTopic('live', load.partitions)
    const aloneRate = await rateAlone(trial, load)
    await missRecords(trial, new Producers('live', load), 'live', megabytes)
    await using producers = new Producers('live', load).start()
    const work = async () => ({ 's to catch up': await bringBack(trial, Math.max(20, trial.scaled(90))) })
    trial.report(await underLoad(trial, [producers], work, { aloneRate, returningId }))
  }
  return { about, layout, measure }
}

export function fullDisksJournal(about: string, load: Load): Case {
  const measure: Case['measure'] = async (trial) => {
    const { bed } = trial
    await bed.createTopic('live', load.partitions)
    await using producers = new Producers('live', load).start()
    await trial.pause(warmUpSeconds)
    await trial.repeat(trial.scaled(45) * bed.caps.megabytesPerSecond, async () => {
      const before = await bed.metric(checkpoints)
      const [ended, sizes]: [number[], number[]] = [[], []]
      const { figures, series } = await underLoad(trial, [producers], async () => {
        for (let i = 0; i < 15; i++) {
          await trial.pause(3)
          ended.push(Math.min(...[...(await bed.metric(checkpoints))].map(([id, count]) => count - before.get(id)!)))
          sizes.push(await bed.megabytesOf('journal-*.wal'))
        }
        return { 'checkpoints of the slowest node': ended.at(-1)!, 'MB of journal at most': Math.max(...sizes) }
      })
      return { figures, series: { ...series, 'checkpoints, every 3 s': ended, 'MB of journal, every 3 s': sizes } }
    })
  }
  return { about, layout, measure }
}

/** A further producer overwrites 20 MB of keys as fast as it can. The cleaner has to read from the disk. */
export function fullDisksCompaction(about: string, load: Load): Case {
  const keyed = { batchBytes: 256 * 1024, batchesPerRequest: 1, connections: 2, keyCount: 20_000 }
  const measure = async (trial: Trial) => {
    const { bed } = trial
    await bed.createTopic('live', load.partitions)
    await bed.createTopic('kept', 1, { 'cleanup.policy': 'compact', 'segment.bytes': 16 * 2 ** 20 })
    await using producers = new Producers('live', load).start()
    await trial.pause(warmUpSeconds)
    await using updates = new Producers('kept', keyed).start()
    const sizes: number[] = []
    const { figures, series } = await underLoad(trial, [producers, updates], async () => {
      for (let i = 0; i < 30; i++) {
        await trial.pause(2)
        await bed.evict('kept')
        sizes.push(await bed.megabytesOf('kept-0/*.log'))
      }
      return {
        'MB written to the topic': updates.megabytes,
        'MB at most in the first half': Math.max(...sizes.slice(0, 15)),
        'MB at most in the second half': Math.max(...sizes.slice(15)),
      }
    })
    trial.report({ figures, series: { ...series, 'MB of the topic, every 2 s': sizes } })
  }
  return { about, layout: { ...layout, settings: ['log.cleaner.backoff.ms=500'] }, measure }
}

export function fullDisksBacklog(about: string, load: Load, backlog: Backlog): Case {
  const maxSeconds = 20
  const measure: Case['measure'] = async (trial) => {
    const { bed } = trial
    await writeBacklog(trial, backlog)
    await bed.createTopic('live', load.partitions)
    const aloneRate = await rateAlone(trial, load)
    await using producers = new Producers('live', load).start()
    await trial.repeat(trial.scaled(maxSeconds) * bed.caps.megabytesPerSecond, async () => {
      await bed.evict('old')
      await trial.pause(2)
      return underLoad(trial, [producers], () => readBacklog(trial, backlog, trial.scaled(maxSeconds)), { aloneRate })
    })
  }
  return { about, layout, measure }
}

async function rateAlone(trial: Trial, load: Load): Promise<number> {
  await using producers = new Producers('live', load).start()
  await trial.pause(warmUpSeconds)
  const before = producers.megabytes
  await trial.pause(aloneSeconds)
  return (producers.megabytes - before) / trial.scaled(aloneSeconds)
}

/** Adds the producers' rate during `work` to its figures. */
async function underLoad(
  trial: Trial,
  producers: readonly Producers[],
  work: () => Promise<Figures>,
  { aloneRate, returningId }: { aloneRate?: number; returningId?: number } = {},
): Promise<Run> {
  const errorCount = () => producers.reduce((sum, { errors }) => sum + errors, 0)
  const errorsBefore = errorCount()
  const rates: number[] = []
  const [done, { figures }] = await trial.watch(async () => {
    let isWorking = true
    const sampleAll = async () => {
      for (const sample = rateSampler(producers); isWorking;) rates.push(await sample())
    }
    const working = work().finally(() => {
      isWorking = false
    })
    return (await Promise.all([working, sampleAll()]))[0]
  }, returningId)
  return {
    figures: {
      ...done,
      'MB/s produced': mean(rates),
      ...(aloneRate !== undefined && { 'MB/s produced alone': aloneRate }),
      'MB/s in the slowest second': Math.min(...rates),
      errors: errorCount() - errorsBefore,
      ...figures,
    },
    series: { 'MB/s produced': rates },
  }
}
