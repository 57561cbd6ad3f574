/**
 * The tiers of the test suite. Each is one or more vitest projects; CONTRIBUTING.md says what each needs.
 *
 * A test file belongs to the tier of its directory, unless it is named `*.long.test.ts`.
 */
import { globSync, readFileSync } from 'node:fs'
import { join, sep } from 'node:path'

/** The directories under test/ of each tier. */
export const tiers = {
  /** `npm test`. Needs only Node, starts no program and skips nothing. */
  quick: ['unit', 'raft-scripts', 'smoke'],
  simulation: ['simulation'],
  integration: ['integration', 'conformance', 'docs', 'package', 'tooling'],
  interop: ['interop', 'oracle', 'apps', 'prometheus'],
  system: ['system', 'jepsen'],
  /** Only in `npm run test:long`, as are the tests with the tag `long` in the files of other tiers. */
  long: ['soak', 'platforms', 'upstream'],
} as const

type Tier = (typeof tiers)[keyof typeof tiers]

const root = join(import.meta.dirname, '..')

/** Test files that match the patterns, as paths from the root of the repository. */
export function testFilesMatching(patterns: readonly string[]): string[] {
  const paths = globSync(
    patterns.map((pattern) => `test/${pattern}.test.ts`),
    { cwd: root },
  )
  return paths.map((path) => path.replaceAll(sep, '/')).sort()
}

export function testFilesOf(tier: Tier): string[] {
  const files = testFilesMatching(tier.map((directory) => `${directory}/**/*`))
  const short = files.filter((path) => !path.endsWith('.long.test.ts'))
  return tier === tiers.long ? [...short, ...testFilesMatching(['**/*.long'])] : short
}

/** What changes or measures the whole process. Spies don't count, because vitest restores them after each file. */
const touchesProcess = [
  /\bvi\.(?!fn\b|spyOn\b|restoreAllMocks\b|waitFor\b|waitUntil\b)/,
  /(?<![\w.-])process\.(?!env\.ROOKERY_|(?:roles|hrtime|versions|execPath|platform|p?pid)\b|ts')/,
  /\bglobalThis\b|\.prototype\.\w+ = |\bcreateRequire\b/,
  // A hook also sees the timers and promises that an earlier file has left.
  /\bcreateHook\b/,
  // Most warnings are given once in a process.
  /\bemitWarning\b/,
  // V8 keeps slower code once a method of Map has been replaced.
  /\bMap\.prototype\b/,
]

/**
 * True if a test file can share a process with others, which saves loading and compiling the sources again.
 * Such files neither change nor measure the process, so their order doesn't matter.
 */
export function canShareProcess(path: string): boolean {
  const code = readFileSync(join(root, path), 'utf8')
  return !touchesProcess.some((pattern) => pattern.test(code))
}

/** True if a test file replaces a module, which only Vite's module runner can do cheaply. */
export function mocksModules(path: string): boolean {
  return /\bvi\.(?:mock|doMock|hoisted|resetModules)\b/.test(readFileSync(join(root, path), 'utf8'))
}
