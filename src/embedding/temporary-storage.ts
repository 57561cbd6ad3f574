import { dirname, join } from 'node:path'
import type { Files } from '../foundation/platform/index.ts'

export interface TemporaryStorage {
  /** An empty directory. */
  readonly path: string
  remove(): Promise<void>
}

const prefix = 'rookery-temporary-'
/** Created only after the lock is taken. So a directory that has it and is not locked has lost its owner. */
const dataName = 'data'

/**
 * Makes the directory of `storage: 'temporary'`. A process that exits or is killed cannot remove its own, so this also
 * removes those of dead processes. The lock tells them from those of running tests, also in other containers.
 */
export async function makeTemporaryStorage(files: Files): Promise<TemporaryStorage> {
  const root = await files.makeTemporaryDirectory(prefix)
  const lock = await files.lockDirectory(root)
  const path = join(root, dataName)
  await files.makeDirectory(path)
  await removeAbandoned(files, dirname(root))
  return { path, remove: () => removeLocked(files, root, lock) }
}

async function removeAbandoned(files: Files, parent: string): Promise<void> {
  const entries = await files.list(parent).catch(() => undefined)
  for (const { name, isLink } of entries ?? []) {
    if (!name.startsWith(prefix) || isLink) continue
    const root = join(parent, name)
    try {
      if ((await files.kindOf(join(root, dataName))) === 'directory') {
        await removeLocked(files, root, await files.lockDirectory(root))
      }
    } catch {
      // The directory is in use, or belongs to another user.
    }
  }
}

async function removeLocked(files: Files, root: string, lock: { release(): Promise<void> }): Promise<void> {
  // The data goes first, so that no other process finds the directory abandoned between the release and the removal.
  await files.removeTree(join(root, dataName)).finally(() => lock.release())
  await files.removeTree(root)
}
