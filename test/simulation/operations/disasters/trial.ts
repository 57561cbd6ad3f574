import { type Offset, partitionName } from '../../../../src/foundation/base/index.ts'
import { ownSettingsOf } from '../../../../src/operations/copy/group-settings.ts'
import { PropertyViolation } from '../../simulator/checkers/checker.ts'
import { isThere, judgeCopy, type Promised, type Said } from '../../simulator/checkers/copy-judge.ts'
import type { Site } from '../../simulator/cluster/site.ts'
import type { Ended, Hardships, Stage } from './stage.ts'
import { isKeptRecord } from './tasks.ts'
import type { TimedWrite, Writer } from './writer.ts'

const [hourMs, dayMs] = [3_600_000, 86_400_000]

/** What the scripts of all tools share: the draw of hardships, and the call of the judge. */
export class Trial {
  readonly stage: Stage
  readonly writer: Writer
  readonly counts = { kept: 0, withdrawn: 0, interruptions: 0, wrongClocks: 0, badListings: 0, lostPartitions: 0 }
  readonly #delayMs: number
  readonly #maxPauseMs: number

  constructor(stage: Stage, writer: Writer) {
    this.stage = stage
    this.writer = writer
    // All partitions share each fetch, so more topics get a faster link and slower writers.
    this.#delayMs = stage.pick([0, 20, 60, 100]) / writer.topics.length
    this.#maxPauseMs = stage.pick([250, 500, 1000])
  }

  startWriting(): void {
    this.writer.start(this.#maxPauseMs)
  }

  /** For one run of a command. */
  drawHardships(): Hardships {
    const { stage, counts } = this
    const hardships = {
      delayMs: this.#delayMs,
      shiftMs: stage.chance(0.2) ? stage.pick([2 * hourMs, 30 * dayMs, -2 * hourMs]) : 0,
      killMs: stage.chance(0.3) ? stage.random.int(stage.pick([300, 3000, 8000])) : undefined,
      emptyListings: stage.chance(0.25) ? [1 + stage.random.int(8)] : [],
    }
    if (hardships.shiftMs !== 0) counts.wrongClocks++
    if (hardships.killMs !== undefined) counts.interruptions++
    counts.badListings += hardships.emptyListings.length
    return hardships
  }

  /** Runs a command under hardships, and again without them if it fails. The lines of both runs count. */
  async untilDone<T>(
    run: (hardships: Hardships) => Promise<Ended<T>>,
    hardships = this.drawHardships(),
  ): Promise<Ended<T>> {
    const first = await run(hardships)
    if (first.result !== undefined) return first
    const second = await run({})
    if (second.result === undefined) throw new PropertyViolation('a command ends', second.lines.join(' | '))
    return { ...second, lines: [...first.lines, ...second.lines] }
  }

  async judge(site: Site, promised: Omit<Promised<TimedWrite>, 'writes'>, said: Said): Promise<void> {
    const served = (await this.stage.read(site, this.writer.topicsToRead)).filter((each) => !isKeptRecord(each))
    const { kept, withdrawn } = judgeCopy(
      { ...promised, writes: this.writer.writes, nowMs: this.stage.nowMs },
      said,
      served,
    )
    this.counts.kept += kept
    this.counts.withdrawn += withdrawn
  }

  /** A restore to a time undoes what was written later. */
  async checkNothingAfter(site: Site, untilMs: number): Promise<void> {
    const served = new Set((await this.stage.read(site, this.writer.topicsToRead)).map(({ value }) => value))
    const later = this.writer.writes.find(
      ({ value, timeMs }) => timeMs > untilMs && value !== null && served.has(value),
    )
    if (later !== undefined)
      throw new PropertyViolation('a restore has no later record', `${partitionName(later)} has offset ${later.offset}`)
  }

  /** The limits of the queue's group are part of a backup and of a move. */
  async checkLimits(site: Site): Promise<void> {
    const settings = await ownSettingsOf(await this.stage.connect(this.stage.observer, site), 'workers')
    if (!Object.values(settings ?? {}).some((value) => /\b50\b/.test(value)))
      throw new PropertyViolation(isThere, `The group has no limit, but ${JSON.stringify(settings)}`)
  }
}

export function isExpired(write: TimedWrite, logStarts: ReadonlyMap<string, Offset>): boolean {
  return write.offset < (logStarts.get(partitionName(write)) ?? 0)
}

/** The manual lets a mirror lose a job that was delivered while its last records were copied. A delivery takes less than a second. */
export function wasDelivered({ dueMs }: TimedWrite, fromMs: number, toMs: number): boolean {
  return dueMs !== undefined && dueMs >= fromMs - 1000 && dueMs <= toMs
}
