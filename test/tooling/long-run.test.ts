import { execFileSync } from 'node:child_process'
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { type LongRunOptions, runLong, type Step } from '../support/long-run/run.ts'
import { readSources } from '../support/long-run/sources.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'

/** Steps that record their seeds. One whose name begins with `bad` fails until the directory has the file `mended`. */
function runsIn(directory: string) {
  const started: [name: string, seed: number][] = []
  const lines: string[] = []
  const step = (name: string): Step => ({
    name,
    command: (seed) => {
      started.push([name, seed])
      return ['sh', '-c', name.startsWith('bad') ? `echo broken; test -e '${directory}/mended'` : 'true']
    },
    replay: (seed, output) => `replay ${seed} ${output.trim()}`,
  })
  const run = (required: string[], explorations: string[], options: Partial<LongRunOptions> = {}) =>
    runLong({
      required: required.map(step),
      explorations: explorations.map(step),
      sources: () => () => 'first',
      stateFile: 'state.json',
      isOnce: false,
      budgetMs: 60_000,
      resume: false,
      jobs: 1,
      directory,
      signal: new AbortController().signal,
      print: (line) => lines.push(line),
      ...options,
    })
  return { started, lines, run }
}

test('a failed step keeps its output and prints its replay, and a resumed run repeats only it, with its seed', async () => {
  await using folder = await temporaryFolder()
  const { started, lines, run } = runsIn(folder.path)
  expect(await run(['good'], ['bad'])).toEqual({ failed: 1, left: 0 })
  const seed = started[1]![1]
  expect(lines).toContain(`FAILED: bad\n  replay ${seed} broken`)
  expect(lines.at(-1)).toBe('1 passed, 1 failed')
  expect((await readdir(folder.path)).sort()).toEqual([`bad-${seed}.log`, 'state.json'])
  expect(await readFile(join(folder.path, `bad-${seed}.log`), 'utf8')).toBe('broken\n')

  await writeFile(join(folder.path, 'mended'), '')
  expect(await run(['good', 'bad'], [], { resume: true })).toEqual({ failed: 0, left: 0 })
  expect(started.slice(2)).toEqual([['bad', seed]])
})

test('explorations repeat with later seeds until the run is interrupted', async () => {
  await using folder = await temporaryFolder()
  const { started, run } = runsIn(folder.path)
  const interrupted = new AbortController()
  const print = () => started.length === 5 && interrupted.abort()
  expect(await run(['once'], ['a', 'b'], { signal: interrupted.signal, print })).toEqual({ failed: 0, left: 0 })
  expect(started.map(([name]) => name)).toEqual(['once', 'a', 'b', 'a', 'b'])
  expect(started[3]![1]).toBeGreaterThan(started[1]![1])
})

test('a run with --once ends when every step has run', async () => {
  await using folder = await temporaryFolder()
  const { started, run } = runsIn(folder.path)
  expect(await run(['required'], ['a', 'b'], { isOnce: true })).toEqual({ failed: 0, left: 0 })
  expect(started.map(([name]) => name)).toEqual(['required', 'a', 'b'])
})

test('a resumed run whose steps have all passed goes on exploring', async () => {
  await using folder = await temporaryFolder()
  const { started, run } = runsIn(folder.path)
  for (const count of [2, 3]) {
    const interrupted = new AbortController()
    const print = () => started.length === count && interrupted.abort()
    await run(['once'], ['a'], { resume: true, signal: interrupted.signal, print })
  }
  expect(started.map(([name]) => name)).toEqual(['once', 'a', 'a'])
})

test('a run without time reports its steps as left', async () => {
  await using folder = await temporaryFolder()
  const { lines, run } = runsIn(folder.path)
  expect(await run(['a'], ['b'], { budgetMs: 0 })).toEqual({ failed: 0, left: 2 })
  expect(lines[0]).toContain('2 steps have not run')
})

test('a pass counts only for its sources, and a failure keeps its seed for the next ones', async () => {
  await using folder = await temporaryFolder()
  const { started, run } = runsIn(folder.path)
  await run(['good', 'bad'], [])
  await writeFile(join(folder.path, 'mended'), '')
  expect(await run(['good', 'bad'], [], { resume: true, sources: () => () => 'second' })).toEqual({
    failed: 0,
    left: 0,
  })
  expect(started.slice(2)).toEqual([['good', expect.any(Number)], started[1]])
})

test.for([
  ['test/a.test.ts', ['a']],
  ['test/support.ts', ['a', 'b', 'simulation']],
  ['src/main.ts', ['a', 'b', 'simulation']],
  ['vitest.config.ts', ['a', 'b', 'simulation']],
  ['README.md', []],
] as const)('after a change of %s, a resumed run repeats %j', async ([changed, expected]) => {
  await using folder = await temporaryFolder()
  const { lines, run } = runsIn(join(folder.path, 'results'))
  execFileSync('git', ['init', '--quiet', folder.path])
  for (const name of ['src', 'test']) await mkdir(join(folder.path, name))
  for (const path of ['test/a.test.ts', 'test/b.test.ts', changed]) await writeFile(join(folder.path, path), 'before')
  const step = (name: string, ...testFiles: string[]): Step => ({
    name,
    testFiles,
    command: () => ['true'],
    replay: () => '',
  })
  const required = [step('a', 'test/a.test.ts'), step('b', 'test/b.test.ts'), step('simulation')]
  const options = { required, resume: true, sources: () => readSources(folder.path) }
  await run([], [], options)

  lines.length = 0
  await writeFile(join(folder.path, changed), 'after')
  expect(await run([], [], options)).toEqual({ failed: 0, left: 0 })
  expect(lines.flatMap((line) => /^passed in \d+ s: (.*)/.exec(line)?.[1] ?? [])).toEqual(expected)
})

test('a step during which the sources have changed is still left', async () => {
  await using folder = await temporaryFolder()
  const { started, run } = runsIn(folder.path)
  const sources = () => () => (started.length === 0 ? 'first' : 'second')
  expect(await run(['a', 'b'], [], { sources })).toEqual({ failed: 0, left: 1 })
})

test('the jobs of a check have a fixed seed, and add up to one result', async () => {
  await using folder = await temporaryFolder()
  const { started, run } = runsIn(folder.path)
  for (const name of ['a', 'b']) await run([name], [], { seed: 1 })
  expect(await run(['a', 'b'], [], { seed: 1, resume: true })).toEqual({ failed: 0, left: 0 })
  expect(started).toEqual([
    ['a', 1],
    ['b', 1],
  ])
})

test('a step does not run beside one that it avoids', async () => {
  await using folder = await temporaryFolder()
  const { run } = runsIn(folder.path)
  const step = (name: string, script: string, avoids?: RegExp): Step => ({
    name,
    avoids,
    command: () => ['sh', '-c', `cd '${folder.path}'; ${script}`],
    replay: () => '',
  })
  // The first step ends only after the last, which can so begin only if the second is passed over.
  const required = [
    step('deploy', 'until [ -e other ]; do sleep 0.01; done; touch deployed'),
    step('faults', 'test -e deployed', /deploy/),
    step('other', 'touch other'),
  ]
  expect(await run([], [], { required, jobs: 2 })).toEqual({ failed: 0, left: 0 })
})
