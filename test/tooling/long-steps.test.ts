import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { createVitest } from 'vitest/node'
import { filesThatLoad, longTag } from '../support/long-run/imports.ts'
import { jobNames, jobOf } from '../support/long-run/jobs.ts'
import { checkSteps, requiredSteps, sweepSteps } from '../support/long-run/steps.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'

test('the long run finds the same tagged files as vitest, also where an imported suite has the tag', async () => {
  await using folder = await temporaryFolder()
  // A variable, so that this file is not taken for one with long tests.
  const tag = 'long'
  const files = {
    'suite.ts': `export const suite = () => test('slow', { tags: ['${tag}'] }, () => {})`,
    'suites.ts': `export {\n  suite,\n} from './suite.ts'`,
    'imported.test.ts': `import { suite } from './suites.ts'\nsuite()`,
    'own.test.ts': `test('slow', { tags: '${tag}' }, () => {})`,
    'some.test.ts': `const tags = false ? [] : ['${tag}']\ntest('slow', { tags }, () => {})`,
    'short.test.ts': `test('${tag}', () => {})`,
  }
  mkdirSync(join(folder.path, 'test'))
  for (const [name, code] of Object.entries(files)) writeFileSync(join(folder.path, 'test', name), code)
  const options = { config: false as const, root: folder.path, watch: false, globals: true, tags: [{ name: tag }] }
  const vitest = await createVitest('test', { ...options, maxWorkers: 1, isolate: false })
  onTestFinished(() => vitest.close())
  const { testModules } = await vitest.collect([], { staticParse: false })
  const tagged = testModules.filter(({ children }) => [...children.allTests()].some(({ tags }) => tags.includes(tag)))

  const all = testModules.map(({ relativeModuleId }) => relativeModuleId).sort()
  expect(filesThatLoad(folder.path, all, longTag)).toEqual(
    tagged.map(({ relativeModuleId }) => relativeModuleId).sort(),
  )
  expect(tagged).toHaveLength(3)
})

test('the long run has the install matrix', () => {
  expect(requiredSteps().map(({ name }) => name)).toContain('test/package/package.test.ts')
})

test('every job of the check has steps, and no step has a limit of time that would choose its seeds', () => {
  const steps = checkSteps()
  expect(new Set(steps.map(jobOf))).toEqual(new Set(jobNames))
  expect(new Set(steps.map(({ name }) => name)).size).toBe(steps.length)
  expect(steps.flatMap((step) => step.command(1))).not.toContain('--seconds')
})

test('each long test is either in the check or in the search', () => {
  const names = [...checkSteps(), ...sweepSteps()].map(({ name }) => name)
  expect(new Set(names).size).toBe(names.length)
  expect(names).toEqual(expect.arrayContaining(requiredSteps().map(({ name }) => name)))
})
