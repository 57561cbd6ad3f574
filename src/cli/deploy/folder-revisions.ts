/** A pipeline's fresh checkout lacks the ids of its earlier deploys. Git can show that it descends from the deployed folder. */
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, realpathSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { sharedSettingsFile } from '../init/cluster-plan.ts'

const maxCommits = 10_000

/**
 * The folder's `<commit>:<path>:<digest>`, then the same for the earlier commits. Empty unless cluster.properties is as committed.
 * The machines' files hold secrets, and are rarely in Git. The digest stands for them.
 */
export function revisionsOf(directory: string): string[] {
  if (!isInRepository(realpathSync(directory))) return []
  const git = (...args: string[]) =>
    execFileSync('git', args, { cwd: directory, encoding: 'utf8', stdio: 'pipe', timeout: 10_000 }).trim()
  try {
    if (git('status', '--porcelain', '--', sharedSettingsFile) !== '') return []
    // Of a symbolic link, Git knows only the target's name.
    if (!git('ls-files', '--stage', sharedSettingsFile).startsWith('100')) return []
    const commits = git('rev-list', `--max-count=${maxCommits}`, 'HEAD', '--').split('\n')
    // A shallow clone lists no parents, but its commit still names them.
    const [header = ''] = git('cat-file', 'commit', 'HEAD').split('\n\n')
    const parents = header.match(/(?<=^parent )\w+/gm) ?? []
    const folder = `${git('rev-parse', '--show-prefix')}:${digestOfMachines(directory)}`
    return [...commits, ...parents].map((commit) => `${commit}:${folder}`)
  } catch {
    return [] // without Git, the ids alone decide
  }
}

function digestOfMachines(directory: string): string {
  const hash = createHash('sha256')
  for (const name of readdirSync(directory).sort()) {
    const paths = ['node.properties', 'ca.pem'].map((file) => join(directory, name, file))
    for (const path of paths.filter(existsSync)) hash.update(readFileSync(path))
  }
  return hash.digest('hex')
}

/** On macOS, a call of a missing `git` opens a dialog. */
function isInRepository(path: string): boolean {
  return existsSync(join(path, '.git')) || (dirname(path) !== path && isInRepository(dirname(path)))
}
