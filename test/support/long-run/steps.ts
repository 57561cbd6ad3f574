/**
 * The steps of `npm run test:long`. It answers two questions. The check asks whether every known case still passes, and must
 * always say yes, so its seeds are fixed. The search asks whether a new seed can find something, and should sometimes say yes.
 */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { testFilesMatching, testFilesOf, tiers } from '../../tiers.ts'
import { filesThatLoad, longTag } from './imports.ts'
import type { Step } from './run.ts'

const root = join(import.meta.dirname, '../../..')
const simulateMain = 'test/simulation/main.ts'
/** For each preset of the simulation, in one step. */
const simulateSeconds = 20
/** The same for the check. A time would make the seeds depend on the machine. */
const simulateSeeds = 10
/** In place of the gate's two minutes: a long test may share two cores with three other steps. It is there to end a hang. */
const testTimeoutMs = 20 * 60_000

/** Each seed that the search has found, as the flags of `npm run simulate`. Add it in the commit that fixes its fault. */
const foundSeeds: readonly string[] = [
  '--failovers --from 13790086',
  '--failovers --from 17300112',
  '--failovers --threads --from 13791028',
  '--job-ids --from 16400108',
  '--job-ids --from 16400219',
  '--job-ids --from 16400248',
  '--job-ids --from 16400255',
  '--job-ids --from 16400276',
  '--job-ids --from 16400300',
  '--job-ids --from 17700156',
  '--jobs --from 17000058',
  '--swarm --from 13660301',
  '--swarm --from 13710150',
  '--swarm --from 13750113',
  '--swarm --from 13800088',
  '--swarm --from 13800352',
  '--swarm --from 13900128',
  '--swarm --from 13900475',
  '--swarm --from 13950419',
  '--swarm --from 13950468',
  '--swarm --from 13960048',
  '--swarm --from 16300471',
  '--procedures --from 13650120',
  '--procedures --from 16500014',
  '--disasters --from 13640040',
  '--disasters --from 13640297',
  '--disasters --from 13640389',
]

const allFiles = testFilesMatching(['**/*'])
const longFiles = testFilesOf(tiers.long)
const filesWith = (pattern: RegExp) => allFiles.filter((path) => pattern.test(readFileSync(join(root, path), 'utf8')))
const seededFiles = filesWith(/\/support\/seeds\.ts'/)
const fastCheckFiles = filesWith(/from 'fast-check'/)
const propertyFiles = fastCheckFiles.filter((path) => ![...seededFiles, ...longFiles].includes(path))

/** Files that show a feature on data threads. The gate runs a few others in this way. */
const threadedFiles = testFilesMatching([
  'smoke/{leader-failover,kafkajs,platformatic}',
  'interop/kcat',
  'integration/**/{data-threads,transactions,access,tls-listeners}',
])

/** These start first, so that no job is still busy with one of them when the others have ended. */
const slowestFile =
  /\/(?:careless-years|floods|cluster-bugs|node-bugs|storage-bugs|client-faults|chaos|deploy|comparison-guide)\.|\/upstream\//

/**
 * These search for something, so they run at night and don't stop a release. The planted bugs ask whether the seeds would still
 * find a fault, which says nothing about the product. The costly inputs are thousands of generated ones, and the gate has each
 * that ever found a fault. The benchmark of a cloud's disks judges figures.
 */
const sweepFile = /\/planted-bugs\/|\/limits\/(?:fixes|requests|http|batches-in-\w+)\.long\.|\/bench-cloud\.long\./

/** These judge how long a cluster pauses or recovers, and fail if the steps on the right take most of the processor. */
const avoidedBy: Readonly<Record<string, RegExp>> = {
  'test/system/client-faults.long.test.ts': /^test\/system\/deploy/,
  'test/system/deploy-changes.long.test.ts': /^test\/system\/deploy/,
  'test/jepsen/readme.long.test.ts': /^test\/(?:jepsen|system)\//,
}

/** The tests that the gate leaves out. */
export function requiredSteps(): Step[] {
  const whole = new Set([...longFiles, ...seededFiles])
  const tagged = filesThatLoad(root, allFiles, longTag).filter((path) => !whole.has(path))
  const slowestFirst = longFiles.toSorted((a, b) => Number(slowestFile.test(b)) - Number(slowestFile.test(a)))
  return [
    ...slowestFirst.map((path) => testStep(path, [path])),
    ...tagged.map((path) => testStep(path, [path, '--tags-filter=long'])),
    testStep('three data threads', ['ROOKERY_TEST_THREADS=3', ...threadedFiles]),
  ]
}

/** The steps that search for new bugs. */
export function explorations(): Step[] {
  return [...simulations(`--seeds 1000000 --seconds ${simulateSeconds}`), ...series()]
}

/** The long tests of known cases, and the first seeds of every simulation. */
export function checkSteps(): Step[] {
  const found = foundSeeds.map((flags) => simulateStep(flags, () => '--seeds 1'))
  const known = requiredSteps().filter(({ name }) => !sweepFile.test(name))
  return [...known, ...simulations(`--seeds ${simulateSeeds}`), ...found, ...series()]
}

/** The steps that the search runs once. */
export function sweepSteps(): Step[] {
  return requiredSteps().filter(({ name }) => sweepFile.test(name))
}

/** Every other step whose result depends on its seed. */
export function searchSteps(): Step[] {
  const hasSeeds = (path: string) => seededFiles.includes(path) || fastCheckFiles.includes(path)
  const seeded = longFiles.filter((path) => hasSeeds(path) && !sweepFile.test(path))
  return [...explorations(), ...seeded.map((path) => testStep(path, [path]))]
}

function simulations(length: string): Step[] {
  const presets = execFileSync(process.execPath, [simulateMain, '--list-presets'], { cwd: root, encoding: 'utf8' })
  return presets
    .trimEnd()
    .split('\n')
    .map((flags) => simulateStep(flags, (seed) => `--from ${seed} ${length}`))
}

function series(): Step[] {
  const steps = seededFiles.filter((path) => !longFiles.includes(path)).map((path) => testStep(path, [path]))
  return [...steps, testStep('fast-check', ['--tags-filter=!long', ...propertyFiles])]
}

function simulateStep(flags: string, seedFlags: (seed: number) => string): Step {
  return {
    name: `simulate ${flags}`,
    command: (seed) => [process.execPath, simulateMain, ...`${flags} ${seedFlags(seed)}`.split(' ')],
    replay: (seed, output) =>
      /^Replay it: (.*)$/m.exec(output)?.[1] ?? `npm run simulate -- ${flags} ${seedFlags(seed)}`,
  }
}

function testStep(name: string, args: readonly string[]): Step {
  const patience = `--testTimeout=${testTimeoutMs}`
  const withSeed = (seed: number) => ['ROOKERY_REQUIRE_PEERS=1', `ROOKERY_FIRST_SEED=${seed}`, patience, ...args]
  return {
    name,
    testFiles: args.filter((arg) => arg.endsWith('.test.ts')),
    avoids: avoidedBy[name],
    command: (seed) => [process.execPath, 'scripts/test.ts', '--maxWorkers=1', ...withSeed(seed)],
    replay: (seed) => `npm test -- ${withSeed(seed).join(' ')}`,
  }
}
