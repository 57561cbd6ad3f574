/**
 * Asks Git whether a cluster's directory is older or newer than the deployed one, in the two cases where `deploys.txt` is wrong.
 * A pipeline's fresh checkout lacks that file, although it is current. And after `git checkout HEAD~1` the file still lists the
 * last deploy, although the settings have gone back.
 */
import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, readdirSync, readFileSync, realpathSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { sharedSettingsFile } from '../init/cluster-plan.ts'
import type { DeployNote } from './model.ts'

const maxCommits = 10_000
/** Of the changes of cluster.properties on other branches, the newest are searched. Each costs a run of Git. */
const maxLaterCommits = 200

/**
 * The directory's `<commit>:<path>:<digest>`, then the same for the earlier commits. Empty unless cluster.properties is as committed.
 * The machines' files hold secrets, and are rarely in Git. The digest stands for them.
 */
export function revisionsOf(directory: string): string[] {
  if (!isInRepository(realpathSync(directory))) return []
  const git = gitIn(directory)
  try {
    if (git('status', '--porcelain', '--', sharedSettingsFile) !== '') return []
    // Of a symbolic link, Git knows only the target's name.
    if (!git('ls-files', '--stage', sharedSettingsFile).startsWith('100')) return []
    const commits = git('rev-list', `--max-count=${maxCommits}`, 'HEAD', '--').split('\n')
    // A shallow clone lists no parents, but its commit still names them.
    const [header = ''] = git('cat-file', 'commit', 'HEAD').split('\n\n')
    const parents = header.match(/(?<=^parent )\w+/gm) ?? []
    const path = `${git('rev-parse', '--show-prefix')}:${digestOfMachines(directory)}`
    return [...commits, ...parents].map((commit) => `${commit}:${path}`)
  } catch {
    return [] // without Git, the ids alone decide
  }
}

/** Git's id of cluster.properties as the file is now, committed or not. */
export function settingsIdOf(directory: string): string | undefined {
  if (!isInRepository(realpathSync(directory))) return undefined
  return unlessFailing(() => gitIn(directory)('hash-object', '--', sharedSettingsFile))
}

/**
 * True if the checkout lacks the settings of the deployed commit, because it is an ancestor of that commit, or is on a branch
 * that has only earlier settings. A branch that has changed cluster.properties itself does not count, since a rebase or a
 * squash looks like that.
 */
export function isCheckoutBefore(directory: string, note: Pick<DeployNote, 'revision' | 'settingsId'>): boolean {
  if (!isInRepository(realpathSync(directory))) return false
  const git = gitIn(directory)
  const settingsAt = (commit: string) => unlessFailing(() => git('rev-parse', `${commit}:./${sharedSettingsFile}`))
  const isBefore = (deployed: string): boolean => {
    const base = git('merge-base', 'HEAD', deployed)
    if (base === deployed) return false
    // The repository may hold an application too, whose commits say nothing about this directory.
    if (base === git('rev-parse', 'HEAD'))
      return git('diff', '--name-only', base, deployed, '--', '*.properties', '*.pem') !== ''
    return settingsAt('HEAD') === settingsAt(base) && settingsAt(deployed) !== settingsAt(base)
  }
  const deployedCommits = (): string[] => {
    if (note.revision !== undefined) return note.revision.match(/^[\da-f]{40,64}(?=:)/) ?? []
    // The deploy came before its commit. An edited file may be the next change on top of the deployed one.
    const present = settingsIdOf(directory)
    if (!/^[\da-f]{40,64}$/.test(note.settingsId ?? '') || present === note.settingsId) return []
    if (present !== settingsAt('HEAD')) return []
    const others = git('log', '--all', '--reflog', '^HEAD', '--format=%H', '--full-history', '--', sharedSettingsFile)
    return others.split('\n', maxLaterCommits).filter((commit) => commit && settingsAt(commit) === note.settingsId)
  }
  return unlessFailing(deployedCommits)?.some((commit) => unlessFailing(() => isBefore(commit))) ?? false
}

function gitIn(directory: string): (...args: string[]) => string {
  return (...args) =>
    execFileSync('git', args, { cwd: directory, encoding: 'utf8', stdio: 'pipe', timeout: 10_000 }).trim()
}

/** Git may be missing, and a clone may lack the commit that it is asked about. */
function unlessFailing<T>(ask: () => T): T | undefined {
  try {
    return ask()
  } catch {
    return undefined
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
