import { processorTicks } from '../../src/foundation/platform/index.ts'
import { cpuSeconds } from '../../test/support/processes/programs.ts'
import type { Figures } from '../report/rows.ts'
import { companyFigure, meterCompany } from '../rig/company.ts'
import { megabyte } from '../rig/machine.ts'
import { clockMs, sleep } from '../rig/waiting.ts'
import { describeCluster } from './admin.ts'
import type { DiskCounts } from './disk.ts'
import { mean } from './settling.ts'
import type { Layout, Testbed } from './testbed.ts'

const isrShrinks = 'kafka_server_replicamanager_isrshrinkspersec_total'
/** For the journal, the file system's own blocks and an application's records. */
const extraMegabytes = 200

export interface Run {
  readonly figures: Figures
  /** Figures over time. */
  readonly series?: Readonly<Record<string, readonly number[]>>
}

export interface Case {
  /** A few words for `--list`. */
  readonly about: string
  readonly layout: Layout
  readonly needsJava?: boolean
  /** Kafka never runs with three nodes, because three JVMs don't warm up on two cores. This excludes it with one. */
  readonly isRookeryOnly?: boolean
  /** Reports one run or more. It is called again with a new cluster while runs are missing. */
  measure(trial: Trial): Promise<void>
}

/** The use of the machine during one measurement. */
export interface Usage {
  readonly seconds: number
  /** The mean of the disks. */
  readonly disk: DiskCounts
  /** Reported with every run. */
  readonly figures: Figures
}

/** A case's view of one cluster, and of the runs that are still wanted. */
export class Trial {
  readonly bed: Testbed
  readonly #report: (run: Run) => void
  #missingRuns: number

  constructor(bed: Testbed, missingRuns: number, report: (run: Run) => void) {
    this.bed = bed
    this.#missingRuns = missingRuns
    this.#report = report
  }

  /** A size or a duration, under `--scale`. */
  scaled(value: number): number {
    return value * this.bed.job.options.scale
  }

  /** Waits for so many seconds, under `--scale`. */
  pause(seconds: number): Promise<void> {
    return sleep(this.scaled(seconds) * 1000)
  }

  /** Takes runs while they are wanted and the cluster has room. A run adds about `megabytes` to each disk. */
  async repeat(megabytes: number, measure: (index: number) => Promise<Run>): Promise<void> {
    for (let index = 0; this.#missingRuns > 0; index++) {
      if (index > 0 && !(await this.bed.hasRoomFor(megabytes))) return
      await Promise.all(this.bed.disks.map((disk) => disk.reserve(megabytes + extraMegabytes)))
      this.report(await measure(index))
    }
  }

  report(run: Run): void {
    this.bed.checkNodes()
    this.#missingRuns--
    this.#report(run)
  }

  /** Watches the machine and the cluster while `work` runs. A leadership that goes back to `returningId` is no move. */
  async watch<Result>(work: () => Promise<Result>, returningId?: number): Promise<[Result, Usage]> {
    const { bed } = this
    const isrChanges = bed.nodeIds.length > 1 ? await this.#watchPartitions(returningId) : undefined
    const [warnings, company, nodesBefore] = [bed.warningCount(), meterCompany(), await this.#nodeSeconds()]
    const [diskBefore, ticksBefore, startMs] = [this.#diskCounts(), processorTicks(), clockMs()]
    const result = await work()
    const [disk, ticks, seconds] = [this.#diskCounts(diskBefore), processorTicks(), (clockMs() - startMs) / 1000]
    const nodeSeconds = [...(await this.#nodeSeconds())].map(([pid, used]) => used - (nodesBefore.get(pid) ?? 0))
    const figures = {
      'MB/s written by a disk': disk.writtenBytes / megabyte / seconds,
      'writes/s': disk.writes / seconds,
      'MB/s read by a disk': disk.readBytes / megabyte / seconds,
      'reads/s': disk.reads / seconds,
      '% CPU busy': 100 * (1 - (ticks.idle - ticksBefore.idle) / (ticks.all - ticksBefore.all)),
      'cores of the busiest node': Math.max(...nodeSeconds) / seconds,
      [companyFigure]: 100 * (company() ?? 0),
      warnings: bed.warningCount() - warnings,
      ...(await isrChanges?.()),
    }
    return [result, { seconds, disk, figures }]
  }

  /** Counters and epochs also show a change that was undone, and need no polling during the measurement. */
  async #watchPartitions(returningId: number | undefined): Promise<() => Promise<Figures>> {
    const read = async () => {
      const { partitions } = await describeCluster()
      const states = new Map(partitions.map((state) => [`${state.topic}-${state.index}`, state]))
      return { states, shrinks: await this.bed.metric(isrShrinks) }
    }
    const before = await read()
    return async () => {
      const { states, shrinks } = await read()
      const moved = [...states].filter(
        ([name, { leaderId, leaderEpoch }]) =>
          leaderId !== returningId && leaderEpoch > (before.states.get(name)?.leaderEpoch ?? leaderEpoch),
      )
      return {
        'ISR shrinks': [...shrinks].reduce((sum, [id, count]) => sum + count - (before.shrinks.get(id) ?? 0), 0),
        'leader moves': moved.length,
      }
    }
  }

  async #nodeSeconds(): Promise<Map<number, number>> {
    this.bed.checkNodes()
    return new Map(await Promise.all(this.bed.pids.map(async (pid) => [pid, await cpuSeconds(pid)] as const)))
  }

  #diskCounts(since?: DiskCounts): DiskCounts {
    const counts = this.bed.disks.map((disk) => disk.counts())
    const of = (key: keyof DiskCounts) => mean(counts.map((each) => each[key])) - (since?.[key] ?? 0)
    return { reads: of('reads'), readBytes: of('readBytes'), writes: of('writes'), writtenBytes: of('writtenBytes') }
  }
}
