import { readdir, stat } from 'node:fs/promises'
import { dirname, isAbsolute } from 'node:path'
import { createRealPlatform, type ObjectStore, openObjectStore } from '../platform/index.ts'

export interface StoreOptions {
  readonly s3Endpoint?: string
  readonly s3Region?: string
}

/** Runs `work` with a directory or a bucket, which is closed afterwards. */
export async function withStore<T>(
  location: string,
  options: StoreOptions,
  work: (store: ObjectStore) => Promise<T>,
): Promise<T> {
  const store = await openObjectStore(createRealPlatform(), location, {
    endpoint: options.s3Endpoint,
    region: options.s3Region,
  })
  try {
    return await work(store)
  } finally {
    store.close()
  }
}

/**
 * Like `withStore`, but other users cannot read what `work` puts into a new or empty directory. If the directory was prepared
 * for a group, the umask decides what that group may do.
 */
export function withPrivateStore<T>(
  location: string,
  options: StoreOptions,
  work: (store: ObjectStore) => Promise<T>,
): Promise<T> {
  return withStore(location, options, async (store) => {
    const isNew =
      isAbsolute(store.url) && (await readdir(store.url).catch(() => [])).every((name) => name === 'lost+found')
    const isShared = isNew && (await isPreparedForGroup(store.url))
    const umask = isNew ? process.umask(0o077) : undefined
    if (isShared) process.umask(umask! | 0o007)
    try {
      return await work(store)
    } finally {
      if (umask !== undefined) process.umask(umask)
    }
  })
}

/** The directory gives its group more than others, or it passes its group on. A missing one inherits the latter. */
async function isPreparedForGroup(path: string, isAncestor = false): Promise<boolean> {
  const mode = (await stat(path).catch(() => undefined))?.mode
  if (mode === undefined) return dirname(path) !== path && (await isPreparedForGroup(dirname(path), true))
  const setGroupId = 0o2000
  return (mode & setGroupId) !== 0 || (!isAncestor && ((mode >> 3) & ~mode & 0o7) !== 0)
}
