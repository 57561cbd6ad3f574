import { ownCopy } from '../../foundation/base/index.ts'
import { type LogStartState, RemoteStorageError } from '../log/index.ts'
import type { Download } from './download-cache.ts'
import type { CachedTable, TieredEnvironment } from './environment.ts'
import { damageError, storeError } from './errors.ts'
import type { PartitionKeys, SliceObject, StateObject } from './keys.ts'
import { type Block, checkedBlock, decodeTable, tablePositionOf } from './slice-file.ts'
import { decodeState } from './state-file.ts'

/** The first download of a slice. It holds the table unless a hundred transactions were aborted. */
const tailBytes = 4 * 1024

interface DownloadListener {
  onDownloaded(): void
  /** `isStale`: the object is missing or differs from its listing. */
  onDownloadFailed(error: RemoteStorageError, isStale: boolean): void
}

/** Downloads and checks the objects of one partition. */
export class Downloads {
  readonly #environment: TieredEnvironment
  readonly #keys: PartitionKeys
  readonly #topic: string
  readonly #listener: DownloadListener

  constructor(environment: TieredEnvironment, keys: PartitionKeys, topic: string, listener: DownloadListener) {
    this.#environment = environment
    this.#keys = keys
    this.#topic = topic
    this.#listener = listener
  }

  table(slice: SliceObject): Download<CachedTable> {
    const key = this.#keys.keyOf(slice)
    const end = slice.sizeBytes
    const load = async (): Promise<CachedTable> => {
      if (end === 0) throw damageError(key, 'it is empty')
      const start = Math.max(0, end - tailBytes)
      const tail = await this.#get(key, { start, end })
      const position = tablePositionOf(key, slice, tail)
      const bytes = position >= start ? tail.subarray(position - start) : await this.#get(key, { start: position, end })
      const content = start === 0 ? ownCopy(tail) : undefined
      return { ...decodeTable(key, slice, bytes), content, byteLength: bytes.length + (content?.length ?? 0) }
    }
    const inTurn = () => this.#environment.tableDownloads.run(() => this.#reported(key, load))
    return { key, owner: this, sizeBytes: Math.min(end, tailBytes), load: inTurn }
  }

  block(slice: SliceObject, { content }: CachedTable, block: Block): Download<Buffer> {
    const key = this.#keys.keyOf(slice)
    const { position: start, sizeBytes } = block
    const end = start + sizeBytes
    const load = async () =>
      checkedBlock(key, block, content?.subarray(start, end) ?? (await this.#get(key, { start, end })))
    return { key: `${key}@${start}-${end}`, owner: this, sizeBytes, load: () => this.#reported(key, load) }
  }

  /** Undefined if the object is gone or damaged: an older state serves as well. */
  async state(object: StateObject): Promise<LogStartState | undefined> {
    const key = this.#keys.keyOf(object)
    try {
      return await this.#reported(key, async () => {
        const state = decodeState(key, await this.#get(key))
        if (state.offset !== object.offset) throw damageError(key, 'it holds another offset than its name says')
        return state
      })
    } catch (error) {
      if (isStale(error)) return undefined
      throw error
    }
  }

  async #get(key: string, range?: { readonly start: number; readonly end: number }): Promise<Buffer> {
    const { store, fetchThrottle, metrics } = this.#environment
    if (range !== undefined) await fetchThrottle.take(range.end - range.start)
    const bytes = await store.get(key, range)
    if (bytes === undefined) throw new MissingObjectError(`${key} is missing from ${store.url}`, { isDamage: false })
    metrics.onFetch(this.#topic, bytes.length)
    return bytes
  }

  async #reported<T>(key: string, load: () => Promise<T>): Promise<T> {
    try {
      const value = await load()
      this.#listener.onDownloaded()
      return value
    } catch (cause) {
      const error = cause instanceof RemoteStorageError ? cause : storeError(`${key} cannot be read: ${cause}`)
      if (error.isDamage) this.#environment.tables.forget(key)
      this.#environment.metrics.onFetchError(this.#topic)
      this.#listener.onDownloadFailed(error, isStale(error))
      throw error
    }
  }
}

class MissingObjectError extends RemoteStorageError {}

function isStale(error: unknown): boolean {
  return error instanceof MissingObjectError || (error instanceof RemoteStorageError && error.isDamage)
}
