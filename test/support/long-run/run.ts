/**
 * Runs the steps of `npm run test:long` within a time budget, and saves the result of each, so that a run can resume.
 * A pass counts only for the sources and tests that it ran on. A failure keeps its seed, so that a fix is tried with it.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Sources } from './sources.ts'

const root = join(import.meta.dirname, '../../..')
/** A step that takes longer hangs. The careless years take 45 minutes alone, and may get half a core. */
export const maxStepMs = 120 * 60_000

export interface Step {
  readonly name: string
  /** The test files that it runs, as paths from the root. A change of any other test file keeps its pass. */
  readonly testFiles?: readonly string[]
  /** The names of the steps that must not run at the same time, because they would leave this one too little processor time. */
  readonly avoids?: RegExp | undefined
  /** The program and its arguments. The step may use the seeds from `seed` on, at most one for each millisecond that it runs. */
  command(seed: number): readonly string[]
  /** The command line that repeats a failure. */
  replay(seed: number, output: string): string
}

export interface LongRunOptions {
  /** Each runs once. */
  readonly required: readonly Step[]
  /** Each runs once too, and then again and again until the time is up. */
  readonly explorations: readonly Step[]
  /** No step runs a second time, so the run may end before the time is up. */
  readonly isOnce: boolean
  /** The seed of every step. Without it, each gets one that no earlier run had. */
  readonly seed?: number | undefined
  /** Reads the present sources and tests. */
  readonly sources: () => Sources
  /** The name of the file with the results, in `directory`. */
  readonly stateFile: string
  readonly budgetMs: number
  readonly resume: boolean
  readonly jobs: number
  readonly directory: string
  /** Ends the running steps. They count as not run. */
  readonly signal: AbortSignal
  readonly print: (line: string) => void
}

/** The latest result of a step. */
interface Result {
  /** Null if the sources changed while it ran. */
  readonly sources: string | null
  readonly seed: number
  readonly seconds: number
  /** Present if the step failed. */
  readonly replay?: string
}

type Results = Record<string, Result>

/** The saved results, by the name of the step. */
export function readResults(statePath: string): Results {
  return existsSync(statePath) ? JSON.parse(readFileSync(statePath, 'utf8')) : {}
}

/** The step's failure, or its pass on these sources. */
export function resultOf(step: Step, results: Results, sources: Sources): Result | undefined {
  const result = results[step.name]
  return result?.replay !== undefined || result?.sources === sources(step) ? result : undefined
}

/** Returns the numbers of steps that failed, and that have not run. */
export async function runLong(options: LongRunOptions): Promise<{ failed: number; left: number }> {
  const { required, explorations, directory, signal, print } = options
  const statePath = join(directory, options.stateFile)
  const steps = [...required, ...explorations]
  // The results of other steps stay, because the jobs of the check run one by one.
  const results = readResults(statePath)
  if (!options.resume) for (const { name } of steps) delete results[name]
  const hasFailed = ({ name }: Step) => results[name]?.replay !== undefined
  const atStart = options.sources()
  const isDue = (step: Step) => resultOf(step, results, atStart) === undefined || hasFailed(step)
  const repeated = options.isOnce ? [] : explorations
  const queue = [...steps.filter(isDue), ...repeated.filter((step) => !isDue(step))]
  const endMs = performance.now() + options.budgetMs
  mkdirSync(directory, { recursive: true })

  const running = new Map<Step, Promise<boolean>>()
  const avoids = (step: Step, other: Step) => step.avoids?.test(other.name) === true
  const mayBegin = (step: Step) => running.keys().every((other) => !avoids(step, other) && !avoids(other, step))

  async function work(): Promise<void> {
    while (queue.length > 0) {
      const index = queue.findIndex(mayBegin)
      if (index < 0) {
        await Promise.race(running.values())
        continue
      }
      const step = queue.splice(index, 1)[0]!
      if (performance.now() >= endMs || signal.aborted) return
      // The clock gives seeds that no earlier run had, on any machine.
      const seed = options.seed ?? (hasFailed(step) ? results[step.name]!.seed : Date.now())
      const outputPath = join(directory, `${step.name.replace(/\W+/g, '-')}-${seed}.log`)
      const [startMs, before] = [performance.now(), options.sources()(step)]
      const run = execute(step.command(seed), outputPath, signal).finally(() => running.delete(step))
      running.set(step, run)
      const hasPassed = await run
      if (signal.aborted) return
      const seconds = Math.round((performance.now() - startMs) / 1000)
      const result = { sources: options.sources()(step) === before ? before : null, seed, seconds }
      print(`${hasPassed ? 'passed' : 'FAILED'} in ${seconds} s: ${step.name}`)
      if (hasPassed) {
        results[step.name] = result
        rmSync(outputPath)
        if (repeated.includes(step)) queue.push(step)
      } else {
        results[step.name] = { ...result, replay: step.replay(seed, readFileSync(outputPath, 'utf8')) }
        print(`  output: ${outputPath}\n  replay: ${results[step.name]!.replay}`)
      }
      writeFileSync(`${statePath}.tmp`, `${JSON.stringify(results, undefined, 2)}\n`)
      renameSync(`${statePath}.tmp`, statePath)
    }
  }
  await Promise.all(Array.from({ length: options.jobs }, work))

  const atEnd = options.sources()
  const done = steps.filter((step) => resultOf(step, results, atEnd) !== undefined)
  const failed = done.filter(hasFailed)
  const left = steps.length - done.length
  for (const { name } of failed) print(`FAILED: ${name}\n  ${results[name]!.replay}`)
  if (left > 0) print(`${left} steps have not run on these sources and tests: the same command with --resume continues`)
  print(`${done.length - failed.length} passed, ${failed.length} failed`)
  return { failed: failed.length, left }
}

async function execute(
  [program, ...args]: readonly string[],
  outputPath: string,
  signal: AbortSignal,
): Promise<boolean> {
  const output = openSync(outputPath, 'w')
  // A process group of its own lets one signal end the step's brokers too.
  const child = spawn(program!, args, { cwd: root, stdio: ['ignore', output, output], detached: true })
  const kill = () => process.kill(-child.pid!, 'SIGKILL')
  const timer = setTimeout(kill, maxStepMs)
  signal.addEventListener('abort', kill)
  try {
    return (await once(child, 'exit'))[0] === 0
  } finally {
    clearTimeout(timer)
    signal.removeEventListener('abort', kill)
    closeSync(output)
  }
}
