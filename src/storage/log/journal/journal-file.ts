import { join } from 'node:path'
import type { FileHandle, Files, Platform } from '../../../foundation/platform/index.ts'
import { type Remover, removeOwnFile, renameOwn } from '../own-files.ts'

/** A journal file as its name describes it: `journal-<number>-<salt in hex>.wal`. */
export interface JournalFileName {
  readonly name: string
  /** 1 or more. A file with a higher number has the newer commits. */
  readonly number: number
  /** Random, so that neither old commits nor the bytes of a record can pass for a commit of this file. */
  readonly salt: number
}

/** The journal files of a log directory, oldest first. */
export async function listJournalFiles(files: Files, directory: string): Promise<JournalFileName[]> {
  const found: JournalFileName[] = []
  for (const { name, kind } of (await files.list(directory)) ?? []) {
    const match = kind === 'file' ? /^journal-([1-9]\d{0,9})-([0-9a-f]{8})\.wal$/.exec(name) : null
    if (match !== null) found.push({ name, number: Number(match[1]), salt: Number.parseInt(match[2]!, 16) })
  }
  return found.sort((a, b) => a.number - b.number)
}

/** Removes journal files, oldest first: an entry must never outlive the fence that cancels it. */
export async function removeJournalFiles(remover: Remover, directory: string, names: readonly string[]): Promise<void> {
  for (const name of names) {
    await removeOwnFile(remover, join(directory, name))
    await remover.platform.files.syncDirectory(directory)
  }
}

/** An open journal file, which is filled from its start. */
export class JournalFile implements JournalFileName {
  readonly name: string
  readonly number: number
  readonly salt: number
  /** Position of the next commit. */
  position = 0
  /** Disk space that the file takes, with what an earlier use left beyond `position`. */
  sizeBytes: number
  readonly #buffered: FileHandle
  readonly #direct: FileHandle
  #isClosed: boolean = false

  private constructor({ name, number, salt }: JournalFileName, buffered: FileHandle, direct: FileHandle) {
    this.name = name
    this.number = number
    this.salt = salt
    this.#buffered = buffered
    this.#direct = direct
    this.sizeBytes = buffered.sizeSync()
  }

  /**
   * Creates a file, or reuses the closed file `old`: a write into existing blocks syncs faster. The new name cancels all
   * commits of `old` at once, and is durable when this resolves.
   */
  static async open(platform: Platform, directory: string, number: number, old?: JournalFile): Promise<JournalFile> {
    const { files, random } = platform
    const salt = 1 + random.int(2 ** 32 - 1)
    const name = `journal-${number}-${salt.toString(16).padStart(8, '0')}.wal`
    const path = join(directory, name)
    if (old !== undefined) await renameOwn(files, join(directory, old.name), path)
    const buffered = await files.open(path, 'create')
    try {
      await files.syncDirectory(directory)
      return new JournalFile({ name, number, salt }, buffered, await files.open(path, 'direct'))
    } catch (error) {
      await buffered.close()
      throw error
    }
  }

  /** Adds a commit that survives the end of the process. */
  append(commit: Buffer): void {
    this.#buffered.writeSync([commit], this.#advance(commit))
  }

  /** Adds a commit that survives a power loss. */
  async appendDurably(commit: Buffer): Promise<void> {
    await this.#direct.write([commit], this.#advance(commit))
    await this.#direct.sync()
  }

  /** May be called again. */
  async close(): Promise<void> {
    if (this.#isClosed) return
    this.#isClosed = true
    // An error breaks no promise: every durable commit was synced before.
    await Promise.allSettled([this.#buffered.close(), this.#direct.close()])
  }

  #advance(commit: Buffer): number {
    const { position } = this
    this.position += commit.length
    this.sizeBytes = Math.max(this.sizeBytes, this.position)
    return position
  }
}
