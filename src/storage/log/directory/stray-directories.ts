import { join } from 'node:path'
import type { Logger } from '../../../foundation/telemetry/index.ts'
import type { LogEnvironment } from '../environment.ts'
import { renameOwn } from '../own-files.ts'
import { setAsideAdvice as advice, type StrayNote, writeStrayNote } from '../removal/stray-logs.ts'

/** Directories that a warning names. */
const maxNamed = 20

/** One thread's set-aside logs in a log directory, for the warnings and the metric. See `removal/stray-logs.ts`. */
export class StrayDirectories {
  readonly #environment: LogEnvironment
  readonly #logger: Logger
  readonly #directory: string
  readonly #names = new Set<string>()

  constructor(environment: LogEnvironment, logger: Logger, directory: string) {
    this.#environment = environment
    this.#logger = logger
    this.#directory = directory
  }

  onFound(names: readonly string[]): void {
    for (const name of names) this.#add(name)
    if (names.length === 0) return
    this.#logger.warn({ count: names.length, entries: names.slice(0, maxNamed), advice }, 'logs are set aside')
  }

  /** Sets the directory of a closed log aside. Durable when it resolves. */
  async setAside(name: string, note: StrayNote): Promise<void> {
    const { platform, handles } = this.#environment
    const { files } = platform
    const path = join(this.#directory, name)
    // An operator may have removed it, which is no fault of the disk.
    if ((await files.kindOf(path)) === undefined) return await files.syncDirectory(this.#directory)
    const suffix = `.${platform.random.bytes(16).toString('hex')}-stray`
    const strayName = `${name.slice(0, 255 - suffix.length)}${suffix}`
    const keptIn = join(this.#directory, strayName)
    await writeStrayNote(files, path, name, note)
    await handles.whenClosedIn(path)
    await renameOwn(files, path, keptIn)
    await files.syncDirectory(this.#directory)
    this.#add(strayName)
    this.#logger.warn({ partition: name, reason: note.reason, keptIn, advice }, 'log set aside')
  }

  /** Forgets those that an operator has removed. A fault of the disk is left to the next write. */
  async recount(): Promise<void> {
    if (this.#names.size === 0) return
    const names = [...this.#names]
    const entries = await this.#environment.platform.files.list(this.#directory).catch(() => undefined)
    if (entries === undefined) return
    const present = new Set(entries.map(({ name }) => name))
    for (const name of names)
      if (!present.has(name) && this.#names.delete(name)) this.#environment.metrics.strayLogs.value--
  }

  #add(name: string): void {
    if (!this.#names.has(name)) this.#environment.metrics.strayLogs.value++
    this.#names.add(name)
  }
}
