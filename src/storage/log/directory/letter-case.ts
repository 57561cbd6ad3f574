import { join } from 'node:path'
import { FileError, type Files } from '../../../foundation/platform/index.ts'
import { StorageError } from '../errors.ts'
import type { LogDirectory } from './log-directory.ts'

/**
 * Keeps `orders-0` and `Orders-0` from sharing a directory on a disk that ignores case, as those of macOS and Windows do.
 * The disk itself can't tell that a name is taken, because a partition gets its directory with its first record.
 */
export class LetterCase {
  readonly #files: Files
  readonly #directories: readonly LogDirectory[]
  /** Partition names, by their lower case. */
  readonly #names = new Map<string, string>()
  /** By path: true if the log directory ignores case. */
  readonly #probed = new Map<string, boolean>()

  constructor(files: Files, directories: readonly LogDirectory[]) {
    this.#files = files
    this.#directories = directories
  }

  /** True if any log directory ignores case: a partition can move to each of them. */
  get isIgnored(): boolean {
    return this.#directories.some(({ path, isOnline }) => this.#probed.get(path) ?? (isOnline && this.#probe(path)))
  }

  add(name: string): void {
    this.#names.set(name.toLowerCase(), name)
  }

  /** Adds a new partition. Throws `StorageError` if it would get the directory of another. */
  claim(name: string): void {
    const twin = this.#names.get(name.toLowerCase()) ?? name
    const holder = twin !== name && this.#directories.find((each) => each.replicas.has(twin) || each.isReopening(twin))
    if (holder && this.isIgnored) {
      const path = join(holder.path, twin)
      const message =
        `Partition ${name} would share the directory ${path} with ${twin}, because the disk ignores case. ` +
        'Move the replica to another broker, or delete one of the two topics'
      throw new StorageError(message, path)
    }
    this.add(name)
  }

  delete(name: string): void {
    if (this.#names.get(name.toLowerCase()) === name) this.#names.delete(name.toLowerCase())
  }

  /** Every log directory has a `meta.properties`. A disk that fails to tell counts as ignoring case, until it tells. */
  #probe(path: string): boolean {
    try {
      this.#files.openSync(join(path, 'META.PROPERTIES'), 'read').closeSync()
      this.#probed.set(path, true)
    } catch (error) {
      if (!(error instanceof FileError)) throw error
      if (error.systemCode === 'ENOENT') this.#probed.set(path, false)
    }
    return this.#probed.get(path) ?? true
  }
}
