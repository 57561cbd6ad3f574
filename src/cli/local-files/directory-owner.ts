/** Keeps a node's directories usable when root works in them, as under sudo. */
import { lchownSync, lstatSync, readdirSync, type Stats, statSync } from 'node:fs'
import { join } from 'node:path'
import { endSignals } from '../exit.ts'

/** File systems date a change by a coarse clock. */
const clockSlackMs = 2000

/**
 * Runs `work`, and then gives the files that it made as root to the owner of their directory, also if it fails. The process
 * cannot simply become that user, who may be unable to read this program's code.
 */
export async function keepingOwners<T>(directories: readonly string[], work: () => Promise<T>): Promise<T> {
  if (process.getuid?.() !== 0) return await work()
  const sinceMs = Date.now() - clockSlackMs
  const restore = () => {
    for (const directory of new Set(directories)) {
      const owner = statSync(directory, { throwIfNoEntry: false })
      if (owner !== undefined && owner.uid !== 0) giveNewFiles(directory, owner, sinceMs)
    }
  }
  const onSignal = (signal: NodeJS.Signals) => {
    restore()
    process.kill(process.pid, signal)
  }
  for (const signal of endSignals) process.once(signal, onSignal)
  try {
    return await work()
  } finally {
    restore()
    for (const signal of endSignals) process.off(signal, onSignal)
  }
}

/** Follows no link, and leaves a file with a second name alone: both may lead out of the directory. */
function giveNewFiles(directory: string, owner: Stats, sinceMs: number): void {
  for (const name of readdirSync(directory)) {
    const path = join(directory, name)
    const found = lstatSync(path, { throwIfNoEntry: false })
    if (found === undefined || name === 'lost+found') continue
    const isNew = found.uid === 0 && found.ctimeMs >= sinceMs
    if (isNew && (found.isDirectory() || found.nlink === 1)) lchownSync(path, owner.uid, owner.gid)
    if (found.isDirectory()) giveNewFiles(path, owner, sinceMs)
  }
}
