/**
 * The tiers of the test suite. Each is a vitest project; CONTRIBUTING.md says what each needs.
 *
 * A test file belongs to the tier of its directory, unless another tier names it in `files`. `long` comes first.
 */
import { globSync, readFileSync } from 'node:fs'
import { join, sep } from 'node:path'

interface Tier {
  /** Directories under test/. */
  readonly directories: readonly string[]
  /** Files from the directories of other tiers: patterns under test/, without `.test.ts`. */
  readonly files: readonly string[]
}

export const tiers = {
  /** `npm test`. Needs only Node, starts no program and skips nothing. */
  quick: {
    directories: ['unit', 'raft-scripts', 'smoke'],
    files: ['interop/{kafkajs,platformatic,js-admins}', 'jepsen/judge/*'],
  },
  simulation: {
    directories: ['simulation'],
    files: [
      'smoke/simulated-features',
      'unit/log/{crash,*-crash,moves,move-faults,producer-histories}',
      'unit/controller/cluster-invariants',
      'unit/group/many-groups',
    ],
  },
  integration: {
    directories: ['integration', 'conformance'],
    files: [
      // These start programs or threads.
      'long/run',
      'unit/{docker,docs-examples,index}',
      'unit/**/{control-plane,control-thread}',
      'unit/platform/real/*',
      'unit/telemetry/logger',
      'unit/raft/storage/level',
      // These need openssl.
      'unit/{network,rpc}/tls*',
      'unit/security/certificate-watch',
      // This needs Linux's range of loopback addresses.
      'unit/support/links',
    ],
  },
  interop: {
    directories: ['interop', 'oracle', 'apps', 'prometheus'],
    files: ['conformance/{coordination,zookeeper}', 'integration/cluster/clients', 'unit/support/peers'],
  },
  system: {
    directories: ['jepsen'],
    files: ['integration/full-disk*', 'integration/power-loss'],
  },
  /** Only in `npm run test:long`, as are the tests with the tag `long` in the files of other tiers. */
  long: {
    directories: ['soak', 'deploy'],
    files: [
      '**/*.long',
      // Further cases of a feature or client that keeps a real case in the gate.
      'simulation/{worker,tiered-replicas}',
      'unit/log/move-faults',
      'jepsen/chaos',
      'prometheus/scrape',
      'oracle/moves',
      'interop/{cli,cluster-tools,compaction,dead-leader,java-consumers,kafka-tool-wrappers,keyed-crash}',
      'interop/{backup-s3,replica-moves,tiered-cluster,tls,verifiable-clients}',
      'integration/{backup-faults,hostile-requests,memory-cap,mirror-changes,missing-directory,open-files,runbooks}',
      'integration/cli/{faults,reassign,records}',
      'integration/cluster/{clients,hang,misfits,roles,tls,voters}',
      'integration/{readme-cluster,release}',
      'integration/console/browser',
      'integration/embedding/cluster',
      'integration/security/{secured-upgrade,security-matrix}',
    ],
  },
} as const satisfies Record<string, Tier>

const root = join(import.meta.dirname, '..')

/** Test files that match the patterns, as paths from the root of the repository. */
export function testFilesMatching(patterns: readonly string[]): string[] {
  const paths = globSync(
    patterns.map((pattern) => `test/${pattern}.test.ts`),
    { cwd: root },
  )
  return paths.map((path) => path.replaceAll(sep, '/')).sort()
}

const patternsOfDirectories = ({ directories }: Tier) => directories.map((directory) => `${directory}/**/*`)
const namedFiles = new Set(testFilesMatching(Object.values(tiers).flatMap(({ files }) => files)))
const longFiles = new Set(testFilesMatching(tiers.long.files))

export function testFilesOf(tier: Tier): string[] {
  const unnamed = testFilesMatching(patternsOfDirectories(tier)).filter((path) => !namedFiles.has(path))
  const named = testFilesMatching(tier.files).filter((path) => tier === tiers.long || !longFiles.has(path))
  return [...unnamed, ...named]
}

/** Mocks, spies, fake timers, and looks at the whole process: its memory, its modules, its environment. */
const touchesProcess =
  /\bvi\.(?!fn\b|waitFor\b|waitUntil\b)|\bprocess\.(?!roles\b|env\.ROOKERY_)|\bglobalThis\b|\.prototype\b|\bcreateRequire\b/

/**
 * True if a test file can share a process with others, which saves loading the sources again. Only unit tests do, and
 * only those that neither change nor measure the process. So their order doesn't matter.
 */
export function canShareProcess(path: string): boolean {
  return /^test\/(unit|jepsen\/judge)\//.test(path) && !touchesProcess.test(readFileSync(join(root, path), 'utf8'))
}
