import { join } from 'node:path'
import { readmeExample } from '../support/manual/readme.ts'

/** A package manager, used as docs/reference/kafka-clients.md says. */
export interface PackageManager {
  readonly name: string
  /** The npm package that brings it, and the program inside node_modules. npm is the machine's own. */
  readonly tool?: { readonly spec: string; readonly program: string }
  readonly env?: (registry: string, folder: string) => Readonly<Record<string, string>>
  /** Settings files of the project, by name. */
  readonly files?: (source: string) => Readonly<Record<string, string>>
  /** It can't read git+file URLs. */
  readonly needsGitHost?: boolean
  readonly add: (source: string) => readonly string[]
  /** Installs again from the lockfile, as a CI job does. */
  readonly frozen?: readonly string[]
}

const isGit = (source: string) => source.startsWith('git+')

// The packages for one platform need no install script.
const pnpm = `@pnpm/exe.${process.platform}-${process.arch}`
const bun = `@oven/bun-${process.platform}-${process.arch === 'arm64' ? 'aarch64' : process.arch}`
export const bunProgram = join(bun, 'bin/bun')

export const npm: PackageManager = {
  name: 'npm',
  add: (source) => ['install', '--save-dev', source],
}

export const otherManagers: readonly PackageManager[] = [
  {
    name: 'pnpm',
    tool: { spec: `${pnpm}@12.30.1`, program: join(pnpm, 'pnpm') },
    env: (registry) => ({ pnpm_config_registry: registry }),
    files: (source) => ({
      'pnpm-workspace.yaml':
        readmeExample('file=pnpm-workspace.yaml', '') + (isGit(source) ? `  "rookery@${source}": true\n` : ''),
    }),
    add: (source) => ['add', '--prefer-offline', '--save-dev', source],
    frozen: ['install', '--frozen-lockfile'],
  },
  {
    name: 'yarn-1',
    tool: { spec: 'yarn@1.22.22', program: 'yarn/bin/yarn.js' },
    // Its shared cache would keep a copy of each local tarball.
    env: (registry, folder) => ({
      YARN_REGISTRY: registry,
      YARN_CACHE_FOLDER: join(folder, '.cache'),
      YARN_DISABLE_SELF_UPDATE_CHECK: 'true',
    }),
    add: (source) => ['add', '--dev', `rookery@${source}`],
  },
  {
    name: 'yarn-4',
    needsGitHost: true,
    tool: { spec: '@yarnpkg/cli-dist@4.18.1', program: '@yarnpkg/cli-dist/bin/yarn.js' },
    env: (registry) => ({
      YARN_NPM_REGISTRY_SERVER: registry,
      YARN_ENABLE_TELEMETRY: '0',
      // Yarn refuses versions of the last day. A published Rookery waits out that day too, and its dependencies are older.
      YARN_NPM_MINIMAL_AGE_GATE: '0',
    }),
    files: (source) => ({
      '.yarnrc.yml': isGit(source) ? `approvedGitRepositories: ["${source.slice('git+'.length)}"]\n` : '',
    }),
    add: (source) => ['add', '--dev', `rookery@${source}`],
  },
  {
    name: 'bun',
    tool: { spec: `${bun}@1.5.0`, program: bunProgram },
    env: () => ({ DO_NOT_TRACK: '1' }),
    add: (source) => ['add', '--dev', ...(isGit(source) ? ['--trust'] : []), source],
  },
]
