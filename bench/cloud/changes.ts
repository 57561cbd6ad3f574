import type { Figures } from '../report/rows.ts'
import { sleep } from '../rig/waiting.ts'
import { type Application, withApplication } from './latencies.ts'
import { type Load, rateSampler } from './rates.ts'
import { levelOf, levelSamples, secondsToSettle } from './settling.ts'
import type { Layout, Testbed } from './testbed.ts'
import { Producers } from './traffic.ts'
import type { Case, Run, Trial } from './trial.ts'

/** The cases in which the disk or the network changes under load, and changes back. */

export interface Change {
  readonly layout: Layout
  apply(bed: Testbed): void
  undo(bed: Testbed): void
}

const warmUpSeconds = 10
/** A minute to settle, and then the samples of the level. */
const phaseSeconds = 60 + levelSamples
/** The load writes more than the machine's memory holds, so retention keeps 1 to 2 GB. */
const retainedBytes = 1e9
const quickRetention = ['log.retention.check.interval.ms=1000', 'log.segment.delete.delay.ms=0']

export function rateAcrossChange(about: string, load: Load, change: Change): Case {
  return {
    about,
    layout: { ...change.layout, gibibytes: 5, settings: quickRetention },
    // Kafka's page cache would hide the change.
    isRookeryOnly: true,
    async measure(trial) {
      const bytes = Math.round(retainedBytes / load.partitions)
      await trial.bed.createTopic('live', load.partitions, { 'segment.bytes': bytes, 'retention.bytes': bytes })
      await using producers = new Producers('live', load).start()
      await trial.pause(warmUpSeconds)
      await trial.repeat(0, () => {
        const errors = producers.errors
        return follow(trial, change, 'MB/s', rateSampler([producers]), () => ({ errors: producers.errors - errors }))
      })
    },
  }
}

export function latencyAcrossChange(about: string, load: Application, change: Change): Case {
  const measure = (trial: Trial) =>
    withApplication(trial, load, (application) =>
      trial.repeat(0, async () => {
        await application.begin()
        return follow(trial, change, 'ms p50', async () => {
          await sleep(1000)
          return (await application.lap()).p50Ms
        })
      }),
    )
  return { about, layout: change.layout, needsJava: true, measure }
}

/**
 * Nobody knows the level after the change, so that phase always has its full length. The phase after the change back ends
 * as soon as the first level is reached again. `sample` takes a second.
 */
async function follow(
  trial: Trial,
  change: Change,
  unit: 'MB/s' | 'ms p50',
  sample: () => Promise<number>,
  moreFigures: () => Figures = () => ({}),
): Promise<Run> {
  const phase = async (seconds: number, hasEnded = (_: number[]) => false) => {
    const samples: number[] = []
    const count = Math.max(levelSamples, trial.scaled(seconds))
    while (samples.length < count && !hasEnded(samples)) samples.push(await sample())
    return samples
  }
  // Nodes and clients still get faster as their code is compiled, so the first level may be beaten.
  const secondsToReturn = (samples: readonly number[], before: readonly number[]) =>
    secondsToSettle(samples, levelOf(before), unit === 'MB/s' ? 'higher' : 'lower')
  const [{ before, changed, back }, { figures }] = await trial.watch(async () => {
    const before = await phase(levelSamples)
    change.apply(trial.bed)
    const changed = await phase(phaseSeconds)
    change.undo(trial.bed)
    const back = await phase(phaseSeconds, (samples) => Number.isFinite(secondsToReturn(samples, before)))
    return { before, changed, back }
  })
  return {
    figures: {
      [`${unit} before`]: levelOf(before),
      [`${unit} changed`]: levelOf(changed),
      [`${unit} back`]: levelOf(back),
      's to settle': secondsToSettle(changed, levelOf(changed)),
      's to settle back': secondsToReturn(back, before),
      ...moreFigures(),
      ...figures,
    },
    series: { [`${unit} before`]: before, [`${unit} changed`]: changed, [`${unit} back`]: back },
  }
}
