import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestProjectInlineConfiguration } from 'vitest/config'
import { BaseSequencer, createVitest, type TestSpecification, type Vitest } from 'vitest/node'
import base from '../../vitest.config.ts'

export interface Plan {
  /** In the order in which they run. */
  readonly files: readonly string[]
  /** If set, only these tests run. */
  readonly titles?: readonly string[]
}

export interface TestResult {
  readonly file: string
  readonly title: string
  readonly hasPassed: boolean
  readonly cpuMs: number
  readonly branches: readonly number[]
}

class AsPlanned extends BaseSequencer {
  override async sort(specifications: TestSpecification[]): Promise<TestSpecification[]> {
    return specifications
  }
}

/**
 * A copy of the project in `coverage/`, so that an interrupted run leaves no fault in the real sources. One vitest serves all
 * runs, because its start costs more than the tests of most mutants. Each run gets a new worker.
 */
export class WorkingCopy implements AsyncDisposable {
  readonly #folder: string
  readonly #vitest: Vitest

  /** With `bail: 1`, the first failure ends a run. */
  static async open(root: string, { bail }: { readonly bail: 0 | 1 }): Promise<WorkingCopy> {
    // The path is the same in every run, because it is a key of Node's compile cache.
    const folder = join(root, 'coverage', 'copy')
    rmSync(folder, { recursive: true, force: true })
    mkdirSync(join(folder, 'tmp'), { recursive: true })
    for (const name of readdirSync(root)) {
      const [from, to] = [join(root, name), join(folder, name)]
      if (['src', 'test', 'bench', 'scripts'].includes(name)) cpSync(from, to, { recursive: true })
      else if (name !== 'coverage' && name !== 'tmp') symlinkSync(from, to)
    }
    process.chdir(folder)
    // A killed test leaves its temporary files behind.
    Object.assign(process.env, { TMPDIR: join(folder, 'tmp'), NODE_COMPILE_CACHE: join(folder, '../compiled') })
    const projects = ['quick', 'simulation', 'quick-isolated', 'quick-mocking'].map((name, groupOrder) => {
      const { test } = (base.test!.projects as TestProjectInlineConfiguration[]).find(
        (each) => each.test?.name === name,
      )!
      const setupFiles = [...test!.setupFiles!, 'test/mutants/note-branches.ts']
      return { test: { ...test, setupFiles, testTimeout: 3_600_000, sequence: { groupOrder } } }
    })
    const test = { projects, maxWorkers: 1, sequence: { sequencer: AsPlanned }, reporters: [{}] }
    const options = { root: folder, config: false as const, watch: false, bail, tagsFilter: ['!long'] }
    return new WorkingCopy(folder, await createVitest('test', options, { test }))
  }

  private constructor(folder: string, vitest: Vitest) {
    this.#folder = folder
    this.#vitest = vitest
  }

  write(path: string, text: string): void {
    writeFileSync(join(this.#folder, path), text)
    this.#vitest.invalidateFile(join(this.#folder, path))
  }

  /** A run that crashes or exceeds `timeoutMs` has not passed, although no test may have failed. */
  async test({ files, titles }: Plan, timeoutMs?: number): Promise<{ hasPassed: boolean; tests: TestResult[] }> {
    const vitest = this.#vitest
    const pattern = titles?.map((title) => title.replace(/[^\w ]/g, '\\$&')).join('|')
    vitest.setGlobalTestNamePattern(new RegExp(`(?:${pattern ?? ''})$`))
    const specifications = files.map((file) =>
      vitest.projects
        .find(({ config }) => config.include.includes(file))!
        .createSpecification(join(this.#folder, file)),
    )
    vitest.state.filesMap.clear()
    for (const name of ['worker.pid', 'timed-out']) rmSync(join(this.#folder, name), { force: true })
    let isLate = false
    const giveUp = () => {
      isLate = true
      // vitest's own cancellation would wait for the worker, which may be in an endless loop.
      writeFileSync(join(this.#folder, 'timed-out'), '')
      this.#killWorker()
    }
    const timer = timeoutMs === undefined ? undefined : setTimeout(giveUp, timeoutMs)
    const { testModules, unhandledErrors } = await vitest.runTestSpecifications(specifications)
    clearTimeout(timer)
    // vitest sets it for a failed test, which is what a mutant should cause.
    process.exitCode = 0
    const tests = testModules.flatMap(({ children, relativeModuleId: file }) =>
      [...children.allTests('passed'), ...children.allTests('failed')].map((test) => ({
        file,
        title: test.name,
        hasPassed: test.ok(),
        cpuMs: 0,
        branches: [],
        ...test.meta(),
      })),
    )
    return { hasPassed: !isLate && unhandledErrors.length === 0 && testModules.every((each) => each.ok()), tests }
  }

  #killWorker(): void {
    try {
      const pid = Number(readFileSync(join(this.#folder, 'worker.pid'), 'utf8'))
      if (pid > 0) process.kill(pid, 'SIGKILL')
    } catch {
      // No worker is running.
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#vitest.close()
    process.chdir(join(this.#folder, '../..'))
    rmSync(this.#folder, { recursive: true, force: true })
  }
}
