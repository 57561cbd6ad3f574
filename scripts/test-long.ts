// `npm run test:long`: the tests that the gate leaves out, with fixed seeds or with new ones.
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { type JobName, jobNames, jobOf } from '../test/support/long-run/jobs.ts'
import { type LongRunOptions, readResults, resultOf, runLong } from '../test/support/long-run/run.ts'
import { readSources } from '../test/support/long-run/sources.ts'
import { checkSteps, explorations, requiredSteps, searchSteps, sweepSteps } from '../test/support/long-run/steps.ts'

const usage = `npm run test:long -- --check [JOB...] [--resume]
npm run test:long -- --status
npm run test:long -- [--search] [--minutes N] [--once] [--resume]

Runs the tests that the gate leaves out. scripts/install-peers.sh --long installs the programs that they need.

  --check          runs the named jobs, or all, with fixed seeds. A release needs this to pass
  --status         shows which jobs of the check have passed on the present sources and tests
  --search         searches for planted bugs and costly inputs, and then tries new seeds until the time is up
  (neither)        runs every test once and then searches, all with new seeds

  --minutes N      starts no step after this time (default 60, or no limit with --check or --once)
  --once           ends when every step has run once
  --resume         skips the steps that have passed on the present sources and tests, and repeats failed ones with their seeds
  --jobs N         steps at a time (default: one for each core, at most 4)
  --directory DIR  for the results and the output of failed steps (default long-run/)

Jobs: ${jobNames.join(', ')}
Exit code: 0 if all passed, 1 after a failure, 2 for wrong usage, 3 if steps are left.`

const root = join(import.meta.dirname, '..')
const checkFile = 'check.json'
const options = {
  check: { type: 'boolean', default: false },
  status: { type: 'boolean', default: false },
  search: { type: 'boolean', default: false },
  minutes: { type: 'string' },
  once: { type: 'boolean', default: false },
  resume: { type: 'boolean', default: false },
  jobs: { type: 'string', default: String(Math.min(availableParallelism(), 4)) },
  directory: { type: 'string', default: join(root, 'long-run') },
  help: { type: 'boolean', default: false },
} as const

// Debian keeps ip, nft and mkfs there.
process.env.PATH += ':/usr/sbin:/sbin'

const { check, status, search, names, minutes, once, resume, jobs, directory } = readArguments()
const { failed, left } = status ? printStatus() : await run()
if (failed > 0) process.exitCode = 1
else if (left > 0) process.exitCode = 3

function run(): ReturnType<typeof runLong> {
  const interrupted = new AbortController()
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => interrupted.abort())
  return runLong({
    ...plan(),
    sources: () => readSources(root),
    isOnce: once,
    budgetMs: minutes * 60_000,
    resume,
    jobs,
    directory,
    signal: interrupted.signal,
    print: console.log,
  })
}

function plan(): Pick<LongRunOptions, 'required' | 'explorations' | 'seed' | 'stateFile'> {
  if (search) return { required: sweepSteps(), explorations: searchSteps(), stateFile: 'search.json' }
  if (!check) return { required: requiredSteps(), explorations: explorations(), stateFile: 'state.json' }
  const required = checkSteps().filter((step) => names.length === 0 || names.includes(jobOf(step)))
  return { required, explorations: [], seed: 1, stateFile: checkFile }
}

/** A job's time is the sum of its steps, of which several run at once. */
function printStatus(): { failed: number; left: number } {
  const results = readResults(join(directory, checkFile))
  const sources = readSources(root)
  const byJob = Map.groupBy(checkSteps(), jobOf)
  const totals = { failed: 0, left: 0 }
  for (const name of jobNames) {
    const steps = byJob.get(name) ?? []
    const known = steps.flatMap((step) => resultOf(step, results, sources) ?? [])
    const failed = known.filter(({ replay }) => replay !== undefined).length
    const left = steps.length - known.length
    const seconds = known.reduce((sum, each) => sum + each.seconds, 0)
    console.log(`${name.padEnd(22)} ${known.length - failed} passed, ${failed} failed, ${left} left, ${seconds} s`)
    totals.failed += failed
    totals.left += left
  }
  return totals
}

function readArguments() {
  try {
    const { values, positionals } = parseArgs({ options, allowPositionals: true })
    if (values.help) {
      console.log(usage)
      process.exit(0)
    }
    if ([values.check, values.status, values.search].filter(Boolean).length > 1) {
      throw new Error('Choose one of --check, --status and --search')
    }
    const unknown = positionals.find((name) => !values.check || !jobNames.includes(name as JobName))
    if (unknown !== undefined) throw new Error(`${unknown}: expected the name of a job, after --check`)
    const minutes = Number(values.minutes ?? (values.once || values.check ? Number.POSITIVE_INFINITY : 60))
    if (!(minutes > 0)) throw new Error(`--minutes ${values.minutes}: expected a number above 0`)
    if (!/^[1-9]\d*$/.test(values.jobs)) throw new Error(`--jobs ${values.jobs}: expected a whole number from 1`)
    return { ...values, names: positionals, minutes, jobs: Number(values.jobs) }
  } catch (error) {
    console.error(`${(error as Error).message}\n\n${usage}`)
    process.exit(2)
  }
}
