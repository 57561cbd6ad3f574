/** Runs the tests that could notice one mutant. */
import { basename } from 'node:path'
import { type Mutant, mutatedText } from './mutants.ts'
import type { Plan, TestResult, WorkingCopy } from './working-copy.ts'

export interface Verdict {
  /** 'unclear' if the tests also fail without the fault. */
  readonly outcome: 'caught' | 'survived' | 'unclear'
  readonly detail: string
}

/** Estimated processor time for loading a test file. */
const loadMs = 150
/** Most mutants fail an early test. A short first round keeps the timeout short for those that hang instead. */
const firstRoundMs = 1000

/** `covering` are the tests that run the mutant's branch. Only those that fit into `budgetMs` of processor time run. */
export async function tryMutant(
  copy: WorkingCopy,
  mutant: Mutant,
  covering: readonly TestResult[],
  budgetMs: number,
): Promise<Verdict> {
  const { path, text } = mutant.source
  const waiting = likeliestFirst(covering, path)
  for (const roundMs of [firstRoundMs, budgetMs - firstRoundMs]) {
    const tests = takeTests(waiting, roundMs)
    if (tests.length === 0) continue
    const timeoutMs = 20_000 + 15 * roundMs
    copy.write(path, mutatedText(mutant))
    const run = await copy.test(planOf(tests), timeoutMs)
    copy.write(path, text)
    if (run.hasPassed) continue
    // A test can also fail because the machine is busy, or because it needs a test that was left out.
    const failed = run.tests.find(({ hasPassed }) => !hasPassed)
    const control = await copy.test(planOf(failed === undefined ? tests : [failed]), timeoutMs * 0.7)
    const detail = failed === undefined ? 'the tests hang or crash' : `${failed.file} > ${failed.title}`
    return { outcome: control.hasPassed ? 'caught' : 'unclear', detail }
  }
  return { outcome: 'survived', detail: `${covering.length - waiting.length} of ${covering.length} covering tests ran` }
}

/** Cheap tests come first. A test counts as cheaper for each word of the source's path in its own path. */
function likeliestFirst(tests: readonly TestResult[], path: string): TestResult[] {
  const words = [...path.split('/').slice(1, -1), basename(path, '.ts')]
  const rankOf = ({ file, cpuMs }: TestResult) => (cpuMs + 20) / 8 ** words.filter((word) => file.includes(word)).length
  return tests.toSorted((a, b) => rankOf(a) - rankOf(b))
}

function takeTests(waiting: TestResult[], maxMs: number): TestResult[] {
  const files = new Set<string>()
  let totalMs = 0
  const end = waiting.findIndex(({ file, cpuMs }) => {
    totalMs += cpuMs
    return totalMs + files.add(file).size * loadMs > maxMs
  })
  return waiting.splice(0, end < 0 ? waiting.length : end)
}

function planOf(tests: readonly TestResult[]): Plan {
  return { files: [...new Set(tests.map(({ file }) => file))], titles: tests.map(({ title }) => title) }
}
