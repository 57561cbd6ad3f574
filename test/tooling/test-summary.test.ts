import { symlink } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { writeFiles } from '../package/projects.ts'
import { root } from '../support/manual/readme.ts'
import { runProgram } from '../support/processes/programs.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'

test('the CI summary gives the reason of a failure, and counts skipped tests, broken files and missing reports as failed', async () => {
  await using directory = await temporaryFolder()
  await symlink(join(root, 'node_modules'), join(directory.path, 'node_modules'))
  const reporter = JSON.stringify(join(root, 'test/support/vitest/skipped-tests.ts'))
  await writeFiles(directory.path, {
    'vitest.config.mjs': `import { SkippedTests } from ${reporter}
      const reporters = [new SkippedTests(), ['json', { outputFile: 'report.json' }]]
      export default { cacheDir: 'cache', test: { globals: true, reporters, tags: [{ name: 'long' }] } }`,
    'a.test.mjs': "test('passes', () => {}); test('needs kcat', ({ skip }) => skip('no kcat'))",
    'long.test.mjs': `test('takes an hour', { tags: ['long'] }, () => {})`,
    'b.test.mjs': "throw new Error('broken import')",
    'c.test.mjs': "test('adds', () => expect(1 + 1).toBe(3))",
    'd.test.mjs': `test('runs', () => { throw new Error(['a command', ...Array(100).fill('output'), 'denied'].join('\\n\\n')) })`,
  })
  const node = (program: string, ...args: string[]) =>
    runProgram(process.execPath, [join(root, program), ...args], {
      cwd: directory.path,
      env: { VITEST: '', VITEST_WORKER_ID: '', VITEST_POOL_ID: '' },
    })
  const run = await node('node_modules/vitest/vitest.mjs', 'run', '--tags-filter=!long')
  expect(run.stdout, run.output).toContain('Skipped:\n  a.test.mjs > needs kcat: no kcat\n\n')

  const { exitCode, stdout, stderr } = await node('scripts/test-summary.cjs', 'report.json', 'missing.json')
  expect(exitCode).toBe(1)
  expect(stdout).toMatch(/^Slowest files:\n( +\d+ s {2}\w+\.test\.mjs\n){5}1 passed, 5 failed\n$/)
  expect(stderr).toContain('SKIPPED: a.test.mjs > needs kcat')
  expect(stderr).toContain('FAILED: b.test.mjs: broken import')
  expect(stderr).toMatch(/FAILED: c\.test\.mjs > adds\n +AssertionError: expected 2 to be 3.*\n +at .*c\.test\.mjs:1/)
  expect(stderr).toMatch(/Error: a command\n( +output\n){3} +\(78 more lines\)\n( +output\n){19} +denied\n/)
})
