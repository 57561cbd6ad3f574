import { cp, mkdir, writeFile } from 'node:fs/promises'
import { basename, delimiter, dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect } from 'vitest'
import { root } from '../support/manual/readme.ts'
import { runProgram } from '../support/processes/programs.ts'
import type { PackageManager } from './package-managers.ts'

export const installTimeoutMs = 400_000

/** Git is set to read URLs that begin with this from the local folder. */
const gitHost = 'https://localhost/team/'

/** Makes copies of project/ side by side in one folder, so that none sees the packages of another. */
export class Projects {
  readonly #folder: string
  readonly #registry: string
  #count = 0

  /** Installs the npm packages `tools` for all projects. */
  static async open(folder: string, tools: readonly string[]): Promise<Projects> {
    const { stdout } = await runProgram('npm', ['config', 'get', 'registry'], { cwd: folder })
    const projects = new Projects(folder, stdout.trim())
    await writeFiles(join(folder, 'tools'), { 'package.json': '{}' })
    await projects.run(join(folder, 'tools'), 'npm', ['install', '--ignore-scripts', '--no-bin-links', ...tools])
    return projects
  }

  constructor(folder: string, registry: string) {
    this.#folder = folder
    this.#registry = registry
  }

  tool(path: string): string {
    return join(this.#folder, 'tools/node_modules', path)
  }

  /** Returns the folder of a new project that has the package and kafkajs. */
  async install(manager: PackageManager, source: string, more: readonly string[] = []): Promise<string> {
    const folder = join(this.#folder, `${this.#count++}-${manager.name}`)
    await cp(join(import.meta.dirname, 'project'), folder, { recursive: true })
    const check = 'node import.mjs && node --no-experimental-require-module require.cjs && rookery --help'
    const manifest = { name: 'project', private: true, scripts: { check }, dependencies: { kafkajs: '2.2.4' } }
    await writeFiles(folder, { 'package.json': JSON.stringify(manifest), ...manager.files?.(source) })
    await this.manage(folder, manager, [...manager.add(source), ...more])
    if (manager.frozen !== undefined) await this.manage(folder, manager, manager.frozen)
    return folder
  }

  /** Commits the working tree to a new repository, so that uncommitted changes are tested too. */
  async gitUrl({ needsGitHost }: PackageManager): Promise<string> {
    const repository = join(this.#folder, `${this.#count++}-rookery.git`)
    await this.run(this.#folder, 'git', ['init', '--bare', repository])
    const directories = ['--git-dir', repository, '--work-tree', root]
    const author = ['-c', 'user.name=test', '-c', 'user.email=test@localhost']
    await this.run(root, 'git', [...directories, 'add', '--all'])
    await this.run(root, 'git', [...directories, ...author, 'commit', '--no-gpg-sign', '--message', 'test'])
    return `git+${needsGitHost === true ? gitHost + basename(repository) : pathToFileURL(repository).href}`
  }

  manage(cwd: string, { name, tool, env }: PackageManager, args: readonly string[]): Promise<string> {
    return this.run(cwd, tool === undefined ? name : this.tool(tool.program), args, env?.(this.#registry, cwd))
  }

  /** Returns the output of a program that must succeed. */
  async run(cwd: string, command: string, args: readonly string[], moreEnv = {}): Promise<string> {
    // The checkout's own tools and packages must not help.
    const path = (process.env.PATH ?? '').split(delimiter).filter((each) => !each.endsWith('.bin'))
    const env = {
      PATH: [dirname(process.execPath), ...path].join(delimiter),
      NODE_PATH: '',
      TMPDIR: this.#folder,
      GIT_CONFIG_COUNT: '1',
      GIT_CONFIG_KEY_0: `url.${pathToFileURL(this.#folder).href}/.insteadOf`,
      GIT_CONFIG_VALUE_0: gitHost,
      NO_COLOR: '1',
      npm_config_registry: this.#registry,
      npm_config_prefer_offline: 'true',
      npm_config_audit: 'false',
      ...moreEnv,
    }
    const { exitCode, output } = await runProgram(command, args, { cwd, env, timeoutMs: installTimeoutMs })
    expect(exitCode, output).toBe(0)
    return output
  }
}

export async function writeFiles(folder: string, files: Readonly<Record<string, string>>): Promise<void> {
  for (const [name, text] of Object.entries(files)) {
    await mkdir(dirname(join(folder, name)), { recursive: true })
    await writeFile(join(folder, name), text)
  }
}
