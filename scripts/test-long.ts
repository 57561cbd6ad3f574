// `npm run test:long`: the tests that the gate leaves out, then simulations with new seeds until the time is up.
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { runLong } from '../test/support/long-run/run.ts'
import { explorations, requiredSteps } from '../test/support/long-run/steps.ts'

const usage = `npm run test:long -- [--minutes N] [--once] [--resume] [--jobs N] [--directory DIR]

Runs every test that the gate leaves out, and every simulation once. Then it runs simulations until the time is up.
All seeds are new. scripts/install-peers.sh --long installs the programs that it needs.

  --minutes N      starts no step after this time (default 60, or no limit with --once)
  --once           ends when every step has run once
  --resume         continues the last run: skips the steps that passed, and repeats failed ones with their seeds
  --jobs N         steps at a time (default: one for each core, at most 4)
  --directory DIR  for the state and the output of failed steps (default long-run/)

Exit code: 0 if all passed, 1 after a failure, 2 for wrong usage, 3 if required steps are left.`

const options = {
  minutes: { type: 'string' },
  once: { type: 'boolean', default: false },
  resume: { type: 'boolean', default: false },
  jobs: { type: 'string', default: String(Math.min(availableParallelism(), 4)) },
  directory: { type: 'string', default: join(import.meta.dirname, '../long-run') },
  help: { type: 'boolean', default: false },
} as const

// Debian keeps ip, nft and mkfs there.
process.env.PATH += ':/usr/sbin:/sbin'

const { minutes, once, resume, jobs, directory } = readArguments()
const interrupted = new AbortController()
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => interrupted.abort())
const { failed, left } = await runLong({
  required: requiredSteps(),
  explorations: explorations(),
  isOnce: once,
  budgetMs: minutes * 60_000,
  resume,
  jobs,
  directory,
  signal: interrupted.signal,
  print: console.log,
})
if (failed > 0) process.exitCode = 1
else if (left > 0) process.exitCode = 3

function readArguments(): { minutes: number; once: boolean; resume: boolean; jobs: number; directory: string } {
  try {
    const { values } = parseArgs({ options })
    if (values.help) {
      console.log(usage)
      process.exit(0)
    }
    const minutes = Number(values.minutes ?? (values.once ? Number.POSITIVE_INFINITY : 60))
    if (!(minutes > 0)) throw new Error(`--minutes ${values.minutes}: expected a number above 0`)
    if (!/^[1-9]\d*$/.test(values.jobs)) throw new Error(`--jobs ${values.jobs}: expected a whole number from 1`)
    return { ...values, minutes, jobs: Number(values.jobs) }
  } catch (error) {
    console.error(`${(error as Error).message}\n\n${usage}`)
    process.exit(2)
  }
}
