import { readdir } from 'node:fs/promises'
import { isAbsolute } from 'node:path'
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

/** Like `withStore`, but only this user can read what `work` puts into a new or empty directory. */
export function withPrivateStore<T>(
  location: string,
  options: StoreOptions,
  work: (store: ObjectStore) => Promise<T>,
): Promise<T> {
  return withStore(location, options, async (store) => {
    const isNew =
      isAbsolute(store.url) && (await readdir(store.url).catch(() => [])).every((name) => name === 'lost+found')
    const umask = isNew ? process.umask(0o077) : undefined
    try {
      return await work(store)
    } finally {
      if (umask !== undefined) process.umask(umask)
    }
  })
}
