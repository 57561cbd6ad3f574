/** `npm run simulate`: runs a simulation from seeds until one breaks a promise, or all are done. */
import { parseArgs } from 'node:util'
import { createLogger } from '../../src/foundation/telemetry/index.ts'
import { pairCoverage } from './operations/procedures/plan.ts'
import {
  commandOf,
  type Flag,
  presets,
  runSeed,
  runSeedTwice,
  type SeedOptions,
  simulationOf,
  simulations,
  variants,
} from './simulator/presets.ts'
import { addUp, progressLine, resumed, save, summary } from './simulator/progress.ts'
import { names } from './simulator/swarm/draw.ts'

const settings = {
  'seeds N': 'the number of seeds; 100 by default',
  'from SEED': 'the first seed; 1 by default',
  'seconds N': 'start no seed after this time',
  'state FILE': 'keep the progress there, so that the same command resumes',
  'with NAMES': 'features and faults that every seed of the swarm has, with commas between them',
  'without NAMES': 'those that no seed has',
  'only NAMES': 'those that every seed has, and no others',
  'keep-going': 'go on after a failure',
  twice: 'run each seed twice, and compare the traces',
  log: "print the nodes' logs, in virtual time",
  'list-presets': 'print the flags of each preset that the long run explores',
  help: 'print this text',
}

/** Between two progress lines, and between two writes of the state file. */
const reportMs = 20_000
const saveMs = 1000

const { values, flags, choice, first, count, seconds } = readCommandLine()
if (values.help) console.log(help())
else if (values['list-presets']) console.log(presets.join('\n'))
else await runSeries()

function readCommandLine() {
  const options = Object.keys({ ...simulations, ...variants, ...settings }).map((text) => {
    const [name, value] = text.split(' ')
    return [name!, { type: value === undefined ? 'boolean' : 'string' }] as const
  })
  try {
    const { values } = parseArgs({ options: Object.fromEntries(options) })
    const numberOf = (name: string, fallback: number) => {
      if (values[name] === undefined) return fallback
      if (/^\d+(\.\d+)?$/.test(String(values[name]))) return Number(values[name])
      throw new Error(`--${name} is ${values[name]}, but must be a number of 0 or more`)
    }
    const flags = (Object.keys({ ...simulations, ...variants }) as Flag[]).filter((flag) => values[flag])
    simulationOf(flags)
    const choice: Record<string, string[]> = {}
    for (const option of ['with', 'without', 'only'].filter((each) => each in values)) {
      if (!values.swarm) throw new Error(`--${option} needs --swarm`)
      choice[option] = String(values[option]).split(',')
      const unknown = choice[option].find((name) => !Object.values<string[]>(names).flat().includes(name))
      if (unknown !== undefined) throw new Error(`--${option} names ${unknown}, which is no feature and no fault`)
    }
    const seconds = numberOf('seconds', Number.POSITIVE_INFINITY)
    return { values, flags, choice, first: numberOf('from', 1), count: numberOf('seeds', 100), seconds }
  } catch (error) {
    console.error(`${(error as Error).message}\nSee npm run simulate -- --help`)
    process.exit(2)
  }
}

function help(): string {
  const section = ([title, lines]: [string, Record<string, string>]) =>
    [`${title}:`, ...Object.entries(lines).map(([flag, text]) => `  --${flag.padEnd(17)}${text}`)].join('\n')
  return [
    'Usage: npm run simulate -- [SIMULATION] [VARIANTS] [OPTIONS]',
    ...Object.entries({ Simulations: simulations, Variants: variants, Options: settings }).map(section),
    `Features of the swarm: ${names.features.join(', ')}`,
    `Faults of the swarm: ${names.faults.join(', ')}`,
    'A variant that one node cannot have implies --cluster. A failure prints the command that replays it, and gives exit code 1.',
  ].join('\n\n')
}

async function runSeries(): Promise<void> {
  const command = commandOf([...flags, ...(values.twice ? ['twice'] : [])], choice)
  const stateFile = values.state as string | undefined
  const progress = resumed(stateFile, command, first, count)
  const logging: Partial<SeedOptions> = {
    createLogger: (name, clock) =>
      createLogger({ level: 'info', destination: process.stdout, format: 'human', name, clock }).child({ node: name }),
  }
  let endMs = performance.now() + seconds * 1000
  process.once('SIGINT', () => {
    endMs = 0
  })
  let reportedMs = performance.now()
  let savedMs = 0
  process.on('uncaughtExceptionMonitor', () => {
    console.error(`Seed ${progress.next} crashed. Replay it: ${command} --seeds 1 --from ${progress.next} --log`)
  })
  while (progress.next < first + count && performance.now() < endMs) {
    const seed = progress.next
    const startedMs = performance.now()
    try {
      addUp(
        progress.totals,
        await (values.twice ? runSeedTwice : runSeed)(flags, { seed, ...choice, ...(values.log && logging) }),
      )
      progress.passed++
    } catch (error) {
      progress.failed.push(seed)
      console.error(`Seed ${seed} failed:`, error)
      console.error(`Replay it: ${command} --seeds 1 --from ${seed} --log\n`)
    }
    const nowMs = performance.now()
    progress.next = seed + 1
    progress.spentMs += nowMs - startedMs
    progress.slowestMs = Math.max(progress.slowestMs, nowMs - startedMs)
    if (nowMs - savedMs > saveMs) {
      save(stateFile, progress)
      savedMs = nowMs
    }
    if (nowMs - reportedMs > reportMs) {
      console.error(progressLine(progress))
      reportedMs = nowMs
    }
    if (progress.failed.length > 0 && !values['keep-going']) break
  }
  save(stateFile, progress)
  if (progress.failed.length > 0) process.exitCode = 1
  if (progress.next < first + count)
    console.log(`Not all was run: go on with --from ${progress.next}, or with the same --state`)
  console.log(summary(progress))
  if (flags.includes('procedures')) console.log(pairCoverage(progress.totals))
}
