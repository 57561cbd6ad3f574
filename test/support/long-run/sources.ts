import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

const tested = ['src', 'proto', 'test', 'package-lock.json']

/** A hash of the sources and the tests as they are on disk, committed or not. A commit that changes only the manual keeps it. */
export function sourcesHash(root: string): string {
  const args = ['ls-files', '-z', '--cached', '--others', '--exclude-standard', '--', ...tested]
  const paths = execFileSync('git', args, { cwd: root, encoding: 'utf8', maxBuffer: 1 << 26 }).split('\0')
  const hash = createHash('sha256')
  for (const path of paths.filter((each) => each !== '' && existsSync(join(root, each))).sort()) {
    const bytes = readFileSync(join(root, path))
    hash.update(`${path}\0${bytes.length}\0`).update(bytes)
  }
  return hash.digest('hex').slice(0, 12)
}
