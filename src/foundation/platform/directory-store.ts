import { dirname, join } from 'node:path'
import { messageOf } from '../base/index.ts'
import { FileError, isDiskFull } from './errors.ts'
import { type ListOptions, type ObjectStore, ObjectStoreError, type StoredObject } from './object-store.ts'
import type { Files, Random } from './ports.ts'

/** A network file system recovers from these. */
const passingCodes = ['EIO', 'ESTALE', 'ETIMEDOUT', 'EAGAIN', 'EBUSY', 'EMFILE', 'ENFILE']
const pageSize = 1000
/** A listing that continues another reads all names of a directory again. So it returns up to this many times its limit. */
const limitFactor = 10
/** A network file system takes a round trip for each directory. So several are read at once, while their siblings were small. */
const readAhead = { directories: 8, maxKeys: 10_000 }

/** Objects as files. A crash may leave a `.tmp` file, which no listing shows. Links are never followed in a listing. */
export class DirectoryStore implements ObjectStore {
  readonly url: string
  readonly #files: Files
  readonly #random: Random
  /** Directories whose names are durable. */
  readonly #made = new Map<string, Promise<void>>()

  /** `path` is absolute. It is created by the first `put`. */
  constructor(files: Files, random: Random, path: string) {
    this.#files = files
    this.#random = random
    this.url = path
  }

  put(key: string, chunks: readonly Uint8Array[]): Promise<void> {
    const path = join(this.url, key)
    // Two writers may write the same object at once.
    const temporary = `${path}.${this.#random.int(2 ** 32).toString(16)}.tmp`
    return this.#attempt(async () => {
      try {
        await this.#make(dirname(path))
        const file = await this.#files.open(temporary, 'create')
        try {
          await file.write(chunks, 0)
          await file.sync()
        } finally {
          await file.close()
        }
        await this.#files.rename(temporary, path)
        await this.#files.syncDirectory(dirname(path))
      } catch (error) {
        this.#made.clear()
        await this.#files.remove(temporary).catch(() => undefined)
        throw error
      }
    })
  }

  get(key: string, range?: { readonly start: number; readonly end: number }): Promise<Buffer | undefined> {
    const path = join(this.url, key)
    return this.#attempt(async () => {
      const stat = await this.#files.stat(path)
      if (stat === undefined) return undefined
      const { start, end } = range ?? { start: 0, end: stat.sizeBytes }
      const file = await this.#files.open(path, 'read')
      try {
        const bytes = Buffer.allocUnsafeSlow(end - start)
        return bytes.subarray(0, await file.read(bytes, start))
      } finally {
        await file.close()
      }
    })
  }

  list(prefix: string, options: ListOptions = {}): Promise<readonly StoredObject[]> {
    const { after = '', limit = Number.POSITIVE_INFINITY, onPage } = options
    const maxCount = limit * limitFactor
    return this.#attempt(async () => {
      const found: StoredObject[] = []
      const take = onPage ?? ((objects: readonly StoredObject[]) => found.push(...objects))
      const keys: string[] = []
      for await (const key of this.#keysBelow(prefix, after, !Number.isFinite(limit))) {
        if (keys.push(key) >= Math.min(pageSize, maxCount)) take(await this.#describe(keys.splice(0)))
        if (found.length >= maxCount) break
      }
      take(await this.#describe(keys))
      return found
    })
  }

  listTop(prefix = ''): Promise<readonly string[]> {
    return this.#attempt(async () => {
      const entries = (await this.#files.list(join(this.url, prefix))) ?? []
      return entries.filter(({ kind }) => kind === 'directory').map(({ name }) => name)
    })
  }

  delete(key: string): Promise<void> {
    return this.#attempt(() => this.#files.remove(join(this.url, key)))
  }

  close(): void {}

  /** The keys after `after`, sorted. Only the names of a few directories are in memory. */
  async *#keysBelow(prefix: string, after: string, readsAhead: boolean): AsyncGenerator<string> {
    const names = ((await this.#files.list(join(this.url, prefix))) ?? [])
      .filter(({ name, isLink }) => isLink !== true && !name.endsWith('.tmp'))
      .map(({ name, kind }) => (kind === 'directory' ? `${name}/` : name))
      // Keys are made of ids and numbers. Any other directory, such as lost+found or .snapshot, may be unreadable.
      .filter((name) => !name.endsWith('/') || /^[\w-]+\/$/.test(name))
      .filter((name) => prefix + name > after || (name.endsWith('/') && after.startsWith(prefix + name)))
      .sort()
    const unread = names.filter((name) => name.endsWith('/')).reverse()
    const begun: { readonly first: Promise<IteratorResult<string>>; readonly rest: AsyncGenerator<string> }[] = []
    let mostKeys = 0
    for (const name of names) {
      if (!name.endsWith('/')) {
        yield prefix + name
        continue
      }
      const width = readsAhead && mostKeys > 0 && mostKeys <= readAhead.maxKeys ? readAhead.directories : 1
      while (begun.length < width && unread.length > 0) {
        const rest = this.#keysBelow(prefix + unread.pop(), after, readsAhead)
        const first = rest.next()
        first.catch(() => undefined) // it is thrown in that directory's turn
        begun.push({ first, rest })
      }
      const { first, rest } = begun.shift()!
      try {
        for (let [next, count] = [await first, 1]; next.done !== true; next = await rest.next()) {
          mostKeys = Math.max(mostKeys, count++)
          yield next.value
        }
      } catch (error) {
        throwUnlessForeign(prefix + name.slice(0, -1), error)
      }
    }
  }

  async #describe(keys: readonly string[]): Promise<StoredObject[]> {
    const describing = keys.map(async (key) => {
      const stat = await this.#files
        .stat(join(this.url, key))
        .catch((error: unknown) => throwUnlessForeign(dirname(key), error))
      return stat === undefined ? [] : { key, sizeBytes: stat.sizeBytes, modifiedMs: stat.modifiedMs }
    })
    return (await Promise.all(describing)).flat()
  }

  #make(directory: string): Promise<void> {
    let made = this.#made.get(directory)
    if (made === undefined) {
      made = this.#makeDurably(directory)
      this.#made.set(directory, made)
    }
    return made
  }

  async #makeDurably(directory: string): Promise<void> {
    if ((await this.#files.stat(directory))?.kind === 'directory') return
    // A missing drive is its own parent.
    if (dirname(directory) !== directory) await this.#make(dirname(directory))
    await this.#files.makeDirectory(directory)
    await this.#files.syncDirectory(dirname(directory))
  }

  async #attempt<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await work()
    } catch (error) {
      const retriable = isDiskFull(error) || (error instanceof FileError && passingCodes.includes(error.systemCode))
      throw new ObjectStoreError(`Directory ${this.url}: ${messageOf(error)}`, { retriable })
    }
  }
}

function throwUnlessForeign(directory: string, error: unknown): undefined {
  const mayBeOurs = /\/(?:cluster|[\w-]{22}(?:\/\d+){0,2})$/.test(directory)
  if (mayBeOurs || !(error instanceof FileError && error.systemCode === 'EACCES')) throw error
}
