import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import type { JsonTestResults } from 'vitest/node'

export interface Plan {
  /** In the order in which they run. */
  readonly files: readonly string[]
  /** If set, only these tests run, and the first failure ends the run. */
  readonly titles?: readonly string[]
}

export interface TestResult {
  readonly file: string
  readonly title: string
  readonly hasPassed: boolean
  readonly cpuMs: number
  readonly branches: readonly number[]
}

/** A copy of the project in `coverage/`, so that an interrupted run leaves no fault in the real sources. */
export class WorkingCopy implements Disposable {
  readonly #folder: string

  constructor(root: string) {
    // The path is the same in every run, because it is a key of Node's compile cache.
    this.#folder = join(root, 'coverage', 'copy')
    this[Symbol.dispose]()
    mkdirSync(join(this.#folder, 'tmp'), { recursive: true })
    for (const name of readdirSync(root)) {
      const [from, to] = [join(root, name), join(this.#folder, name)]
      if (['src', 'test', 'bench', 'scripts', 'vitest.config.ts'].includes(name)) cpSync(from, to, { recursive: true })
      else if (name !== 'coverage' && name !== 'tmp') symlinkSync(from, to)
    }
  }

  write(path: string, text: string): void {
    writeFileSync(join(this.#folder, path), text)
  }

  /** A run that crashes or exceeds `timeoutMs` has not passed, and has no tests. */
  async test(plan: Plan, timeoutMs?: number): Promise<{ hasPassed: boolean; tests: TestResult[] }> {
    const report = join(this.#folder, 'report.json')
    const workerPid = join(this.#folder, 'worker.pid')
    for (const path of [report, workerPid]) rmSync(path, { force: true })
    this.write('plan.json', JSON.stringify(plan))
    const options = [
      '--config=test/mutants/vitest.config.ts',
      '--configLoader=native',
      '--root=.',
      '--tags-filter=!long',
    ]
    const child = spawn(process.execPath, ['node_modules/vitest/vitest.mjs', 'run', ...options], {
      cwd: this.#folder,
      // A killed test leaves its temporary files behind.
      env: { ...process.env, TMPDIR: join(this.#folder, 'tmp'), NODE_COMPILE_CACHE: join(this.#folder, '../compiled') },
      stdio: 'ignore',
    })
    const kill = () => {
      child.kill('SIGKILL')
      try {
        // A worker in an endless loop would outlive vitest.
        const pid = Number(readFileSync(workerPid, 'utf8'))
        if (pid > 0) process.kill(pid, 'SIGKILL')
      } catch {
        // No worker is running.
      }
    }
    const timer = timeoutMs === undefined ? undefined : setTimeout(kill, timeoutMs)
    process.on('exit', kill)
    const [code] = await once(child, 'exit')
    process.off('exit', kill)
    clearTimeout(timer)
    if (!existsSync(report)) return { hasPassed: false, tests: [] }
    const { testResults }: JsonTestResults = JSON.parse(readFileSync(report, 'utf8'))
    const tests = testResults.flatMap(({ name, assertionResults }) =>
      assertionResults
        .filter(({ status }) => status === 'passed' || status === 'failed')
        .map(({ title, status, meta }) => {
          const file = relative(this.#folder, name)
          return { file, title, hasPassed: status === 'passed', cpuMs: 0, branches: [], ...meta }
        }),
    )
    return { hasPassed: code === 0, tests }
  }

  [Symbol.dispose](): void {
    rmSync(this.#folder, { recursive: true, force: true })
  }
}
