import { basename, dirname, join } from 'node:path'
import { isStrayName } from '../own-files.ts'
import { discardCutCopy, hasCutCopy, listCutCopies } from '../removal/cut-copies.ts'
import { discardStrayLog, listStrayLogs } from '../removal/stray-logs.ts'
import { parseSegmentFileName } from '../segments/partition-files.ts'
import { openCutCopy, openStrayLog, readFilePart, type StoredLog } from './stored-log.ts'

type Environment = Parameters<typeof discardStrayLog>[0]
type Directories = () => readonly { readonly path: string; readonly error: Error | undefined }[]

/** The set-aside logs of a running broker, for requests. A path in a request reaches nothing else. */
export class StrayLogAccess {
  readonly #environment: Environment
  readonly #directories: Directories

  constructor(environment: Environment, directories: Directories) {
    this.#environment = environment
    this.#directories = directories
  }

  /** Counts the logs and the cut records that wait for an operator. */
  async countIn(directory: string): Promise<number> {
    const { files } = this.#environment.platform
    const strays = ((await files.list(directory)) ?? []).filter(
      ({ name, kind }) => kind === 'directory' && isStrayName(name),
    )
    // A repair that is under way removes its own copy. A torn tail is no reason for a warning.
    const cuts = (await listCutCopies(files, directory)).filter(
      ({ kind, cause }) => kind === 'records' && cause !== 'damaged' && cause !== 'torn',
    )
    return strays.length + cuts.length
  }

  async list(): Promise<{ logs: StoredLog[]; offlineDirectories: string[] }> {
    const { files } = this.#environment.platform
    const [logs, offlineDirectories] = [[] as StoredLog[], [] as string[]]
    for (const { path, error } of this.#directories()) {
      try {
        for (const stray of await listStrayLogs(files, path)) logs.push(await openStrayLog(files, stray))
        for (const copy of await listCutCopies(files, path)) logs.push(await openCutCopy(files, copy))
      } catch (failure) {
        // A directory that is offline because it is full can still be read.
        if (error === undefined) throw failure
        offlineDirectories.push(path)
      }
    }
    return { logs, offlineDirectories }
  }

  /** Undefined unless `path` is a set-aside log, and `fileName` that of a segment. */
  async read(path: string, fileName: string, position: number, maxBytes: number): Promise<Buffer | undefined> {
    const isSegment = ['log', 'log.swap'].includes(parseSegmentFileName(fileName)?.extension ?? '')
    if (!isSegment || !(await this.#has(path))) return undefined
    return await readFilePart(this.#environment.platform.files, join(path, fileName), position, maxBytes)
  }

  /** False unless `path` is a set-aside log. */
  async discard(path: string): Promise<boolean> {
    if (!(await this.#has(path))) return false
    await discardSetAside(this.#environment, path)
    return true
  }

  async #has(path: string): Promise<boolean> {
    const { files } = this.#environment.platform
    const directories = this.#directories().map((directory) => directory.path)
    if (!isStrayName(basename(path))) return await hasCutCopy(files, directories, path)
    return directories.includes(dirname(path)) && (await files.kindOf(path)) !== undefined
  }
}

/** Deletes a whole log that was set aside, or a copy in `cut-records/`. */
export function discardSetAside(environment: Environment, path: string): Promise<void> {
  return isStrayName(basename(path)) ? discardStrayLog(environment, path) : discardCutCopy(environment, path)
}
