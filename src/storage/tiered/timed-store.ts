import { messageOf, unlessAborted } from '../../foundation/base/index.ts'
import { type ObjectStore, type StoredObject, type Timers, within } from '../../foundation/platform/index.ts'
import { storeError } from './errors.ts'

const baseTimeoutMs = 20_000
/** About 1 Mbit/s. */
const minBytesPerMs = 128
const pageSize = 1000

/** An object store whose calls all end, and reject only with `RemoteStorageError`. Its callers retry. */
export class TimedStore {
  readonly #store: ObjectStore
  readonly #timers: Timers
  readonly #running = new Set<AbortController>()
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
    for (let after = firstAfter; ;) {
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
    for (const aborter of this.#running) aborter.abort()
    this.#store.close()
  }

  async #call<T>(verb: string, sizeBytes: number, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const failure = (reason: string) => storeError(`Cannot ${verb} ${this.url}: ${reason}`)
    if (this.#isClosed) throw failure('The broker is stopping')
    const aborter = new AbortController()
    const timeoutMs = baseTimeoutMs + sizeBytes / minBytesPerMs
    this.#running.add(aborter)
    const result = await within(this.#timers, timeoutMs, unlessAborted(work(aborter.signal), aborter.signal))
      .catch((error: unknown) => {
        throw aborter.signal.aborted ? failure('The broker is stopping') : storeError(messageOf(error))
      })
      .finally(() => this.#running.delete(aborter))
    if (result !== 'overdue') return result
    aborter.abort()
    throw failure(`There was no response within ${Math.round(timeoutMs / 1000)} s`)
  }
}
