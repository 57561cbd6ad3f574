import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config'
import { LongestFirst } from './test/support/longest-first.ts'
import { RunningTests } from './test/support/running-tests.ts'
import { SkippedTests } from './test/support/skipped-tests.ts'
import { canShareProcess, testFilesOf, tiers } from './test/tiers.ts'

/** Where `.ci/run` wants a report for programs, beside the one on the terminal. */
const report = process.env.ROOKERY_TEST_REPORT
const reporters = ['default', new SkippedTests()]
const setupFiles = process.env.ROOKERY_TEST_THREADS ? ['test/support/test-threads.ts'] : []

function project(name: string, include: string[], isolate = true): TestProjectInlineConfiguration {
  // What takes 3 s here takes ten times as long where four nodes share a processor that is busy already; only what hangs takes this long.
  return { test: { name, include, isolate, setupFiles, pool: 'forks', testTimeout: 120_000, hookTimeout: 120_000 } }
}

const { quick, ...slowTiers } = tiers
const quickFiles = testFilesOf(quick)

export default defineConfig({
  test: {
    projects: [
      // Isolation is a setting of a project, so the quick tier has two.
      project('quick', quickFiles.filter(canShareProcess), false),
      project(
        'quick-isolated',
        quickFiles.filter((path) => !canShareProcess(path)),
      ),
      ...Object.entries(slowTiers).map(([name, tier]) => project(name, testFilesOf(tier))),
    ],
    maxWorkers: 2,
    sequence: { sequencer: LongestFirst },
    reporters: report === undefined ? reporters : [...reporters, new RunningTests(), ['json', { outputFile: report }]],
  },
})
