import { readdir, stat } from 'node:fs/promises'
import { homedir } from 'node:os'
import { dirname, isAbsolute } from 'node:path'
import { createRealPlatform, type ObjectStore, openObjectStore } from '../../foundation/platform/index.ts'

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

/**
 * True if the directory, or else its nearest existing ancestor, passes its group on, or is open to its group but not to others.
 * A home directory often has the latter mode by default.
 */
async function isPreparedForGroup(path: string): Promise<boolean> {
  const mode = (await stat(path).catch(() => undefined))?.mode
  if (mode === undefined) return dirname(path) !== path && (await isPreparedForGroup(dirname(path)))
  const setGroupId = 0o2000
  return (mode & setGroupId) !== 0 || ((mode & 0o044) === 0o040 && path !== homedir())
}
