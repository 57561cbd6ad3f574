import { messageOf } from '../base/index.ts'
import type { ObjectStore, StoredObject, Timers } from '../platform/index.ts'
import { storeError } from './errors.ts'

const baseTimeoutMs = 20_000
/** About 1 Mbit/s. */
const minBytesPerMs = 128
const pageSize = 1000

/** An object store whose calls all end, and reject only with `RemoteStorageError`. Its callers retry. */
export class TimedStore {
  readonly #store: ObjectStore
  readonly #timers: Timers
  /** Each function ends one call that is under way. */
  readonly #running = new Set<(reason: string) => void>()
  #isClosed = false

  constructor(store: ObjectStore, timers: Timers) {
    this.#store = store
    this.#timers = timers
  }

  get url(): string {
    return this.#store.url
  }

  get keepsDeleted(): boolean {
    return this.#store.keepsDeleted === true
  }

  put(key: string, chunks: readonly Buffer[]): Promise<void> {
    const sizeBytes = chunks.reduce((sum, { length }) => sum + length, 0)
    return this.#call('write to', sizeBytes, (signal) => this.#store.put(key, chunks, signal))
  }

  get(key: string, range?: { readonly start: number; readonly end: number }): Promise<Buffer | undefined> {
    return this.#call('read', range ? range.end - range.start : 0, (signal) => this.#store.get(key, range, signal))
  }

  /** Each page has its own timeout, so a listing may be of any length. */
  async *pages(prefix: string, firstAfter?: string): AsyncIterable<readonly StoredObject[]> {
    for (let after = firstAfter; ; ) {
      const page = await this.#call('list', 0, (signal) => this.#store.list(prefix, { after, limit: pageSize }, signal))
      yield page
      if (page.length < pageSize) return
      const { key } = page.at(-1)!
      if (after !== undefined && key <= after)
        throw storeError(`Cannot list ${this.url}: The store ignores start-after`)
      after = key
    }
  }

  async hasObjects(prefix: string): Promise<boolean> {
    return (await this.#call('list', 0, (signal) => this.#store.list(prefix, { limit: 1 }, signal))).length > 0
  }

  directories(prefix: string): Promise<readonly string[]> {
    return this.#call('list', 0, (signal) => this.#store.listTop(prefix, signal))
  }

  delete(key: string): Promise<void> {
    return this.#call('delete from', 0, (signal) => this.#store.delete(key, signal))
  }

  close(): void {
    this.#isClosed = true
    for (const end of this.#running) end('The broker is stopping')
    this.#store.close()
  }

  #call<T>(verb: string, sizeBytes: number, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    const aborter = new AbortController()
    const timeoutMs = baseTimeoutMs + sizeBytes / minBytesPerMs
    const timer = this.#timers.set(timeoutMs, () =>
      end(`There was no response within ${Math.round(timeoutMs / 1000)} s`),
    )
    const forget = () => {
      timer.cancel()
      this.#running.delete(end)
    }
    const end = (reason: string) => {
      forget()
      reject(storeError(`Cannot ${verb} ${this.url}: ${reason}`))
      aborter.abort()
    }
    this.#running.add(end)
    if (this.#isClosed) end('The broker is stopping')
    else {
      work(aborter.signal)
        .finally(forget)
        .then(resolve, (error) => reject(storeError(messageOf(error))))
    }
    return promise
  }
}
