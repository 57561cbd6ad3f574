import { execFileSync } from 'node:child_process'
import { hash } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

const tested = ['src', 'proto', 'test', 'vitest.config.ts', 'package-lock.json']

/** Gives a hash of what a step runs: its own test files, and everything that is not a test file. */
export type Sources = (step: { readonly testFiles?: readonly string[] }) => string

/**
 * Reads the sources and the tests as they are on disk, committed or not. A commit that changes only the manual keeps
 * every hash. No test file imports another, so mending one doesn't cost the hours of all other steps.
 */
export function readSources(root: string): Sources {
  const args = ['ls-files', '-z', '--cached', '--others', '--exclude-standard', '--', ...tested]
  const listed = execFileSync('git', args, { cwd: root, encoding: 'utf8', maxBuffer: 1 << 26 }).split('\0')
  const paths = listed.filter((path) => path !== '' && existsSync(join(root, path))).sort()
  const hashes = new Map(paths.map((path) => [path, hash('sha256', readFileSync(join(root, path)))]))
  const hashOf = (some: readonly string[]) => hash('sha256', some.map((path) => `${path} ${hashes.get(path)}`).join())
  const shared = hashOf(paths.filter((path) => !path.endsWith('.test.ts')))
  return ({ testFiles = [] }) => hash('sha256', shared + hashOf(testFiles)).slice(0, 12)
}
