/** The steps of `npm run test:long`. */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { testFilesMatching, testFilesOf, tiers } from '../../tiers.ts'
import { filesThatLoad, longTag } from './imports.ts'
import type { Step } from './run.ts'

const root = join(import.meta.dirname, '../../..')
/** For each preset of the simulation, in one step. */
const simulateSeconds = 20

const allFiles = testFilesMatching(['**/*'])
const longFiles = testFilesOf(tiers.long)
const filesWith = (pattern: RegExp) => allFiles.filter((path) => pattern.test(readFileSync(join(root, path), 'utf8')))
const seededFiles = filesWith(/\/support\/seeds\.ts'/)
const propertyFiles = filesWith(/from 'fast-check'/).filter((path) => ![...seededFiles, ...longFiles].includes(path))

/** Files that show a feature on data threads. The gate runs a few others in this way. */
const threadedFiles = testFilesMatching([
  'smoke/{leader-failover,kafkajs,platformatic}',
  'interop/kcat',
  'integration/**/{data-threads,transactions,access,tls-listeners}',
])

/** These start first, so that no job is still busy with one of them when the others have ended. */
const slowestFile =
  /\/(?:floods|windows|cluster-bugs|node-bugs|storage-bugs|client-faults|chaos|deploy|comparison-guide)\.|\/upstream\//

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
  const main = 'test/simulation/main.ts'
  const presets = execFileSync(process.execPath, [main, '--list-presets'], { cwd: root, encoding: 'utf8' })
  const simulations = presets
    .replace(/\n$/, '')
    .split('\n')
    .map((flags) => ({
      name: `simulate ${flags}`.trim(),
      command: (seed: number) => {
        const series = `--from ${seed} --seeds 1000000 --seconds ${simulateSeconds}`
        return [process.execPath, main, ...`${flags} ${series}`.trim().split(' ')]
      },
      replay: (seed: number, output: string) =>
        /^Replay it: (.*)$/m.exec(output)?.[1] ?? `npm run simulate -- ${flags} --from ${seed}`,
    }))
  const series = seededFiles.filter((path) => !longFiles.includes(path)).map((path) => testStep(path, [path]))
  return [...simulations, ...series, testStep('fast-check', ['--tags-filter=!long', ...propertyFiles])]
}

function testStep(name: string, args: readonly string[]): Step {
  const withSeed = (seed: number) => ['ROOKERY_REQUIRE_PEERS=1', `ROOKERY_FIRST_SEED=${seed}`, ...args]
  return {
    name,
    command: (seed) => [process.execPath, 'scripts/test.ts', '--maxWorkers=1', ...withSeed(seed)],
    replay: (seed) => `npm test -- ${withSeed(seed).join(' ')}`,
  }
}
