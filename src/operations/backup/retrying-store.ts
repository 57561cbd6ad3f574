import {
  type ListOptions,
  type ObjectStore,
  ObjectStoreError,
  pause,
  type StoredObject,
  type Timers,
  within,
} from '../../foundation/platform/index.ts'

const retryDelaysMs = [100, 400, 1500, 4000]
/** Above the S3 store's own limit. A directory has none, and a network file system can hang. */
const timeoutMs = 150_000
/** A listing takes one request for each thousand objects. One that has passed on a page in this time gets it again. */
const listTimeoutMs = 30 * 60_000

export interface RetryingStore extends ObjectStore {
  /** True while a call runs that has missed its deadline. It may still read the chunks that it was given. */
  readonly hasAbandonedCalls: boolean
}

interface Attempt {
  hasProgressed: boolean
  readonly isAbandoned: boolean
}

type Call<T> = (attempt: Attempt) => Promise<T>

/** The same store, with a deadline for each call, and retries of failures that may pass. */
export function retryingStore(store: ObjectStore, timers: Pick<Timers, 'set'>): RetryingStore {
  let isClosed = false
  const abandoned = new Set<object>()
  const once = async <T>(call: Call<T>, limitMs: number): Promise<T> => {
    const attempt = { hasProgressed: false, isAbandoned: false }
    const work = call(attempt)
    do {
      attempt.hasProgressed = false
      const result = await within(timers, limitMs, work)
      if (result !== 'overdue') return result
    } while (attempt.hasProgressed)
    attempt.isAbandoned = true
    const forget = () => abandoned.delete(work)
    abandoned.add(work)
    work.then(forget, forget)
    throw new ObjectStoreError(`${store.url} did not respond within ${limitMs / 1000} s`, { retriable: true })
  }
  const retried = async <T>(call: Call<T>, limitMs = timeoutMs): Promise<T> => {
    for (const delayMs of retryDelaysMs) {
      try {
        return await once(call, limitMs)
      } catch (error) {
        if (!(error instanceof ObjectStoreError && error.retriable) || isClosed) throw error
      }
      await pause(timers, delayMs, { keepsAlive: true })
    }
    return await once(call, limitMs)
  }
  const list = (attempt: Attempt, prefix: string, options: ListOptions = {}) => {
    const onPage = (objects: readonly StoredObject[]) => {
      // The caller may have deleted these objects since.
      if (attempt.isAbandoned) throw new ObjectStoreError('The listing was abandoned', { retriable: false })
      attempt.hasProgressed = true
      options.onPage?.(objects)
    }
    return store.list(prefix, { ...options, ...(options.onPage && { onPage }), retrying: retried })
  }
  return {
    url: store.url,
    get hasAbandonedCalls() {
      return abandoned.size > 0
    },
    put: (key, chunks) => retried(() => store.put(key, chunks)),
    get: (key, range) => retried(() => store.get(key, range)),
    list: (prefix, options) => retried((attempt) => list(attempt, prefix, options), listTimeoutMs),
    listTop: (prefix) => retried(() => store.listTop(prefix), listTimeoutMs),
    delete: (key) => retried(() => store.delete(key)),
    close: () => {
      isClosed = true
    },
  }
}
