/**
 * Notices when a path no longer leads to the directory that was locked there: a late volume was mounted over it, or it was
 * unmounted, renamed or removed. Open files still belong to the locked directory, but a call by path would reach another.
 * A file that is replaced there can destroy a node's real data.
 *
 * The check and the call are two steps, because Node and LevelDB have no calls relative to an open directory, such as `openat`.
 * So a call that waits in the thread pool during the mount still gets through. The steps after it are refused, so
 * `replaceFile` can leave its temporary file there, but cannot rename it.
 */
import { closeSync, fstatSync, openSync, type Stats, statSync } from 'node:fs'
import { stat } from 'node:fs/promises'
import { resolve, sep } from 'node:path'
import { FileError } from '../../errors.ts'

/** Plain data, so that a node's threads can have it too. */
export interface LockedPath {
  /** Ends with a separator. */
  readonly prefix: string
  /** The open directory. */
  readonly fd: number
  readonly dev: number
  readonly ino: number
}

const locked = new Set<LockedPath>()

/** Guards the paths below `directory`, and returns the function that ends this. */
export function guardPaths(directory: string): () => void {
  // Windows cannot open a directory, and does not let one with open files be replaced.
  if (process.platform === 'win32') return () => undefined
  const fd = openSync(directory, 'r')
  const { dev, ino } = fstatSync(fd)
  const path = { prefix: `${resolve(directory)}${sep}`, fd, dev, ino }
  locked.add(path)
  return () => {
    if (locked.delete(path)) closeSync(fd)
  }
}

export function lockedPaths(): LockedPath[] {
  return [...locked]
}

/** Guards the paths of the thread that started this one. */
export function inheritLockedPaths(paths: readonly LockedPath[]): void {
  for (const path of paths) locked.add(path)
}

/** Throws `FileError` if `path` is in a locked directory that another has replaced. */
export function checkLockedPath(operation: string, path: string): void {
  for (const each of locked) {
    if (`${path}${sep}`.startsWith(each.prefix) && isReplaced(each)) {
      const reason = `${each.prefix.slice(0, -1)} is no longer the directory that the node locked: a volume was mounted or unmounted there, or the directory was moved`
      throw new FileError(operation, path, 'ESTALE', { reason })
    }
  }
}

/** As `checkLockedPath`. It asks on the thread pool first, since a network mount that hangs must not stop the event loop. */
export async function watchLockedPath(path: string): Promise<void> {
  await stat(path).catch(() => undefined)
  checkLockedPath('use', path)
}

function isReplaced(path: LockedPath): boolean {
  const isSame = (a: Pick<Stats, 'dev' | 'ino'>, b: Pick<Stats, 'dev' | 'ino'>) => a.dev === b.dev && a.ino === b.ino
  try {
    const now = statSync(path.prefix, { throwIfNoEntry: false })
    // Some network file systems renumber a directory, but then also the open one.
    return now === undefined || !(isSame(now, path) || isSame(now, fstatSync(path.fd)))
  } catch {
    return false // The call that follows reports the disk's own error.
  }
}
