/** The project's configuration, narrowed to the plan that `WorkingCopy.test` has written. */
import { readFileSync } from 'node:fs'
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config'
import { BaseSequencer, type TestSpecification } from 'vitest/node'
import base from '../../vitest.config.ts'
import type { Plan } from './working-copy.ts'

const { files, titles }: Plan = JSON.parse(readFileSync('plan.json', 'utf8'))
const names = ['quick', 'simulation', 'quick-isolated']

class AsPlanned extends BaseSequencer {
  override async sort(specifications: TestSpecification[]): Promise<TestSpecification[]> {
    const rankOf = ({ moduleId }: TestSpecification) => files.findIndex((file) => moduleId.endsWith(file))
    return specifications.toSorted((a, b) => rankOf(a) - rankOf(b))
  }
}

const projects = names.map((name, groupOrder) => {
  const { test } = (base.test!.projects as TestProjectInlineConfiguration[]).find((each) => each.test?.name === name)!
  const include = test!.include!.filter((file) => files.includes(file))
  const setupFiles = [...test!.setupFiles!, 'test/mutants/note-branches.ts']
  return { test: { ...test, include, setupFiles, testTimeout: 3_600_000, sequence: { groupOrder } } }
})
const pattern = titles?.map((title) => title.replace(/[^\w ]/g, '\\$&')).join('|')

export default defineConfig({
  test: {
    projects,
    maxWorkers: 1,
    sequence: { sequencer: AsPlanned },
    reporters: [['json', { outputFile: 'report.json' }]],
    ...(pattern !== undefined && { testNamePattern: new RegExp(`(?:${pattern})$`), bail: 1 }),
  },
})
