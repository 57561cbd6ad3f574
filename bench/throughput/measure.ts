import type { BenchOptions } from '../benchmark.ts'
import { figure } from '../report/numbers.ts'
import { figuresText, type MeasuredRow } from '../report/results.ts'
import { type Figures, mediansOf } from '../report/rows.ts'
import { CompanyError, withoutCompany } from '../rig/company.ts'
import { compilerSeconds, favourCompiler } from '../rig/jit-compiler.ts'
import { inTurn } from '../rig/side-by-side.ts'
import { isCompiled, isWarm, type Window } from '../rig/warm-up.ts'
import type { Case } from './cases.ts'
import type { Side } from './side.ts'

type Runs = Omit<MeasuredRow, 'case' | 'system'>

interface MeasureOptions {
  readonly runs: number
  readonly runSeconds: number
  /** For each side. */
  readonly maxWarmUpSeconds: number
  /** Repeats a run during which other programs used the processor, and throws `CompanyError` if that goes on. */
  readonly needsQuiet: boolean
}

const defaultWarmUpSeconds = 120
const longWarmUpSeconds = 900
const maxWindowSeconds = 2

/** Measures one case. A case that is to be stored needs a quiet machine: without one, this sets the exit code and returns no runs. */
export async function measureCase(
  row: Case,
  sides: readonly Side[],
  { runs, seconds, warmUp: warmUpSeconds, save }: BenchOptions,
): Promise<Map<Side, Runs>> {
  const runSeconds = seconds ?? row.runSeconds
  const maxWarmUpSeconds = warmUpSeconds ?? (row.runsAlone ? longWarmUpSeconds : defaultWarmUpSeconds)
  try {
    return await runSides(row, sides, { runs, runSeconds, maxWarmUpSeconds, needsQuiet: save !== undefined })
  } catch (error) {
    if (!(error instanceof CompanyError)) throw error
    console.error(`=> ${row.name}: not stored: ${error.message}`)
    process.exitCode = 1
    return new Map()
  }
}

/** Warms each side up, then runs the sides in turn. Prints a line for each warm-up, and the medians of each side. */
async function runSides(row: Case, sides: readonly Side[], options: MeasureOptions): Promise<Map<Side, Runs>> {
  const warmUps = new Map<Side, WarmUp>()
  for (const side of sides) {
    const knowsLoad = [...warmUps].some(([other, done]) => other.broker === side.broker && done.isWarm)
    warmUps.set(side, await warmUp(row, side, options, knowsLoad ? isCompiled : isWarm))
  }
  const measured = new Map(sides.map((side): [Side, Figures[]] => [side, []]))
  for (let run = 0; run < options.runs; run++) {
    for (const side of inTurn(sides, run)) measured.get(side)!.push(await runOnce(row, side, options))
  }
  const results = new Map<Side, Runs>()
  for (const [side, samples] of measured) {
    const { seconds, isWarm } = warmUps.get(side)!
    results.set(side, { runSeconds: options.runSeconds, warmUpSeconds: Math.round(seconds), isSteady: isWarm, samples })
    print(side, figuresText(mediansOf({ samples })))
  }
  return results
}

interface WarmUp {
  readonly seconds: number
  readonly isWarm: boolean
}

async function warmUp(
  row: Case,
  side: Side,
  { maxWarmUpSeconds }: MeasureOptions,
  isDone: typeof isWarm,
): Promise<WarmUp> {
  print(side, `warming up, for at most ${maxWarmUpSeconds} s`)
  const pids = side.broker.nodes.map(({ pid }) => pid)
  const compilerTime = () => pids.reduce((sum, pid) => sum + compilerSeconds(pid), 0)
  // V8 compiles within a second or two.
  const windowSeconds = Math.min(row.runSeconds, maxWindowSeconds) / (side.name === 'Kafka' ? 1 : 2)
  const windows: Window[] = []
  const startMs = performance.now()
  const elapsedSeconds = () => (performance.now() - startMs) / 1000
  do {
    await side.trim()
    for (const pid of pids) favourCompiler(pid)
    const [compilerBefore, secondsBefore] = [compilerTime(), elapsedSeconds()]
    const figures = await row.workload(side, windowSeconds)
    const compilerShare = (compilerTime() - compilerBefore) / (elapsedSeconds() - secondsBefore)
    windows.push({ cost: figures[row.cost]!, compilerShare })
  } while (!isDone(windows) && elapsedSeconds() < maxWarmUpSeconds)
  const seconds = elapsedSeconds()
  const costs = `${figure(windows[0]!.cost)} to ${figure(windows.at(-1)!.cost)} ${row.cost}`
  const compiler =
    side.name === 'Kafka' ? `, compiler at ${Math.round(windows.at(-1)!.compilerShare * 100)} % of a core` : ''
  print(side, `${isDone(windows) ? 'warm' : 'STILL NOT WARM'} after ${Math.round(seconds)} s, from ${costs}${compiler}`)
  await side.settle()
  return { seconds, isWarm: isDone(windows) }
}

function runOnce(row: Case, side: Side, options: MeasureOptions): Promise<Figures> {
  const run = () => row.workload(side, options.runSeconds)
  return withoutCompany(run, options.needsQuiet, () => side.settle())
}

function print({ name, mode, brokers: { dataThreads } }: Side, text: string): void {
  const threads = name === 'Rookery' && dataThreads !== undefined ? ` x${dataThreads}` : ''
  console.log(`  ${`${name}${threads}, ${mode}:`.padEnd(17)} ${text}`)
}
