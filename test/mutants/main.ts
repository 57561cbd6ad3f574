// `npm run test:coverage` and `npm run test:mutants`: measure how much of the safety core the tests check.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Command, InvalidArgumentError } from 'commander'
import { createRealPlatform } from '../../src/foundation/platform/index.ts'
import { Coverage, testFiles } from './coverage.ts'
import { describeMutant, mutantsOf, sampleOf } from './mutants.ts'
import { readSafetyCore } from './safety-core.ts'
import { tryMutant, type Verdict } from './trial.ts'
import { WorkingCopy } from './working-copy.ts'

const root = join(import.meta.dirname, '../..')
const sources = readSafetyCore(root)
const coverage = new Coverage(root, sources)
const program: Command = new Command()

program
  .command('coverage')
  .description('List the branches of the safety core that the quick tier and the simulations never run')
  .argument('[paths...]', 'measure only these test files again, and keep the results of the others')
  .option('--resume', 'measure only test files that are new or changed')
  .action(reportCoverage)

program
  .command('mutants')
  .description('Put one-line faults into the safety core, and list those that no test notices')
  .argument('[ids...]', 'try these mutants instead of a sample')
  .option('--seed <number>', 'chooses the sample', wholeNumber, 1)
  .option('--count <number>', 'size of the sample', wholeNumber, 40)
  .option('--seconds <number>', "processor time for each mutant's tests", wholeNumber, 60)
  .option('--resume', 'keep the verdicts of earlier runs')
  .action(reportMutants)

// Two runs would share the working copy, and test each other's faults.
mkdirSync(join(root, 'coverage'), { recursive: true })
const lock = await createRealPlatform().files.lockDirectory(join(root, 'coverage'))
await program.parseAsync().finally(() => lock.release())

async function reportCoverage(paths: string[], { resume }: { resume?: true }): Promise<void> {
  const named = testFiles.filter((file) => paths.length === 0 || paths.some((path) => file.includes(path)))
  if (named.length === 0) program.error(`No test file of the quick tier or the simulations matches ${paths.join(', ')}`)
  const files = named.filter((file) => !resume || !coverage.hasMeasured(file))
  console.error(`Measuring ${files.length} test files`)
  const failures = files.length > 0 ? await coverage.measure(files) : []
  console.log(coverage.report().join('\n'))
  if (failures.length > 0) program.error(failures.join('\n'))
}

async function reportMutants(
  ids: string[],
  options: { seed: number; count: number; seconds: number; resume?: true },
): Promise<void> {
  const all = sources.flatMap(mutantsOf)
  const named = ids.map((id) => all.find((each) => each.id === id) ?? program.error(`No mutant has the id ${id}`))
  const mutants = named.length > 0 ? named : sampleOf(all, options.seed, options.count)
  const unmeasured = testFiles.filter((file) => !coverage.hasMeasured(file))
  if (unmeasured.length === testFiles.length)
    program.error('Run `npm run test:coverage` first: it finds the tests of each line')
  if (unmeasured.length > 0) {
    console.error(
      `${unmeasured.length} test files are new or changed. \`npm run test:coverage -- --resume\` adds their tests`,
    )
  }
  const path = join(root, 'coverage', 'mutants.json')
  const verdicts: Record<string, Verdict> = existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')) : {}
  await using copy = await WorkingCopy.open(root, { bail: 1 })
  for (const mutant of mutants) {
    if (!options.resume || verdicts[mutant.id] === undefined) {
      verdicts[mutant.id] = await tryMutant(copy, mutant, coverage.testsOf(mutant.branch), options.seconds * 1000)
      writeFileSync(path, JSON.stringify(verdicts))
    }
    const { outcome, detail } = verdicts[mutant.id]!
    console.log(`${outcome.padEnd(8)} ${describeMutant(mutant)}\n         ${detail}`)
  }
  const caught = mutants.filter(({ id }) => verdicts[id]!.outcome === 'caught')
  console.log(`${caught.length} of ${mutants.length} mutants were caught. The safety core has ${all.length} in all`)
}

function wholeNumber(text: string): number {
  if (!/^[1-9]\d{0,5}$/.test(text)) throw new InvalidArgumentError('Expected a whole number from 1 to 999999.')
  return Number(text)
}
