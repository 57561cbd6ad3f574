/** Several runs of a backup, and then restores: of the newest snapshot, to a time, and of records that the source has lost. */
import type { Offset } from '../../../../src/foundation/base/index.ts'
import type { BackupResult } from '../../../../src/operations/backup/index.ts'
import { PropertyViolation } from '../../simulator/checkers/checker.ts'
import type { Hardships } from './stage.ts'
import { isExpired, type Trial } from './trial.ts'
import type { TimedWrite } from './writer.ts'

/** A snapshot that was reported. It began after `fromMs` and ended by `toMs`, by the right clock. */
interface Report {
  readonly fromMs: number
  readonly toMs: number
  readonly result: BackupResult
  readonly logStarts: Promise<ReadonlyMap<string, Offset>>
}

export async function backUpAndRestore(trial: Trial): Promise<void> {
  const { stage, writer } = trial
  stage.storeKind = stage.pick(['bucket', 'directory'])
  const reports: Report[] = []
  const backUp = async (hardships: Hardships, follows: boolean) => {
    let fromMs = stage.nowMs
    const note = (result: BackupResult) => {
      reports.push({ fromMs, toMs: stage.nowMs, result, logStarts: writer.logStarts() })
      fromMs = stage.nowMs
      const wrong = result.lostPartitions.find(({ name }) => name !== 'plain-0' || trial.counts.lostPartitions === 0)
      if (wrong !== undefined) throw new PropertyViolation('a backup reports only real losses', wrong.name)
    }
    const killMs = hardships.killMs ?? (follows ? 3000 + stage.random.int(5000) : undefined)
    const { result } = await stage.backUp({ ...hardships, killMs }, {}, follows ? note : undefined)
    if (result !== undefined) note(result)
  }
  let lost: TimedWrite[] = []
  let wrongShiftMs = 0
  for (let runs = 1 + stage.random.int(3); runs > 0; runs--) {
    const hardships = trial.drawHardships()
    // Two runs with the same wrong clock are a month without backups, for all that they can tell.
    const shiftMs: number = wrongShiftMs === 0 ? (hardships.shiftMs ?? 0) : 0
    wrongShiftMs ||= shiftMs
    await backUp({ ...hardships, shiftMs }, stage.chance(0.3))
    await stage.pass(stage.random.int(2000))
    if (runs > 1 && lost.length === 0 && writer.topics.includes('plain') && stage.chance(0.5))
      lost = await losePartition(trial, reports)
  }
  await writer.stop()
  if (reports.length === 0) await backUp({}, false)
  const logStarts = await writer.logStarts()
  const [first, last] = [reports[0]!, reports.at(-1)!]

  const restore = async (untilMs: number | undefined) => {
    const site = await stage.startTarget()
    const { emptyListings, killMs } = trial.drawHardships()
    return {
      site,
      said: await trial.untilDone((each) => stage.restore(site, each, { untilMs }), { emptyListings, killMs }),
    }
  }
  const newest = await restore(undefined)
  await trial.judge(
    newest.site,
    {
      isPromised: ({ ackMs }) => ackMs < last.fromMs,
      mayBeGone: (write) => isExpired(write, logStarts),
    },
    newest.said,
  )
  if (last.result.topics.includes('tasks.scheduled')) await trial.checkLimits(newest.site)
  newest.site.servers[0]!.end(false)

  const [, time] = /plain-0 lacks records .* --until (\S+) has them/.exec(newest.said.lines.join('\n')) ?? []
  if (time !== undefined) {
    const { site } = await restore(Date.parse(time))
    await trial.judge(site, { isPromised: (write) => lost.includes(write) }, { exitCode: 0, lines: [] })
  } else if (last.fromMs > first.toMs && trial.counts.lostPartitions === 0) {
    const untilMs = first.toMs + stage.random.int(last.fromMs - first.toMs)
    const { site, said } = await restore(untilMs)
    const isLaterState = wrongShiftMs < 0 && said.lines.some((line) => line.includes("the backup's was behind"))
    const starts = isLaterState ? logStarts : await reports.find(({ fromMs }) => fromMs >= untilMs)!.logStarts
    const mayBeGone = (write: TimedWrite) => isExpired(write, starts)
    await trial.judge(site, { isPromised: ({ ackMs }) => ackMs < untilMs, mayBeGone }, said)
    if (wrongShiftMs === 0) await trial.checkNothingAfter(site, untilMs)
  }
}

/** Returns the partition's records that a snapshot has. Nobody has promised the others. */
async function losePartition(trial: Trial, reports: readonly Report[]): Promise<TimedWrite[]> {
  const { stage, writer } = trial
  await writer.stop()
  await Promise.all(reports.map(({ logStarts }) => logStarts))
  await stage.losePartition('plain-0')
  trial.counts.lostPartitions++
  const savedMs = reports.findLast(({ result }) => result.topics.includes('plain'))?.fromMs ?? 0
  const own = writer.writes.filter(({ topic, partition }) => topic === 'plain' && partition === 0)
  for (const write of own.filter(({ ackMs }) => ackMs >= savedMs)) write.outcome = 'unknown'
  if (stage.chance(0.7)) trial.startWriting()
  return own
}
