import { join } from 'node:path'
import { Coalesced, Deque } from '../../../foundation/base/index.ts'
import { isDiskFull, type Timer } from '../../../foundation/platform/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'
import { leaderEpochFile } from '../directory/checkpoint-files.ts'
import type { LogEnvironment } from '../environment.ts'
import { EpochMismatchError, type StorageError, soundEndOf, unlessRemoved } from '../errors.ts'
import { cutPartition } from '../integrity/cut-records.ts'
import { deletedNameOf, removeOwnDirectory, removeOwnFile, renameOwn } from '../own-files.ts'
import { hasRecords, PartitionFiles, segmentFileName } from '../segments/partition-files.ts'

/** Limit on concurrent removals. Deleting thousands of partitions makes as many directories due a minute later. */
const maxConcurrent = 4

interface Directory {
  readonly path: string
  readonly isFull: boolean
  readonly checkpoints: { saveBounds(): Promise<unknown> }
}

/**
 * Removes and cuts the partitions' directories of one log directory, once `admit` has allowed it. Files that are out of use go
 * after a delay, a few at a time. The next start removes any leftovers.
 */
export class DirectoryRemover {
  readonly #environment: LogEnvironment
  readonly #logger: Logger
  readonly #directory: Directory
  /** Makes the renames of deleted directories durable and drops them from the checkpoints. Concurrent deletions share a run. */
  readonly #deletions: Coalesced
  readonly #timers = new Map<Timer, () => Promise<void>>()
  readonly #due = new Deque<() => Promise<void>>()
  #running = 0

  constructor(environment: LogEnvironment, logger: Logger, directory: Directory) {
    this.#environment = environment
    this.#logger = logger
    this.#directory = directory
    this.#deletions = new Coalesced(async () => {
      await environment.platform.files.syncDirectory(directory.path)
      await directory.checkpoints.saveBounds()
    })
  }

  /** Renames the directory at `path`, durably, and removes it after `delayMs`. */
  async removeDirectory(path: string, name: string, delayMs: number): Promise<void> {
    const renamed = await this.#renameToDeleted(path, name).catch(unlessRemoved)
    if (renamed === undefined) return await this.#deletions.run()
    try {
      await this.#deletions.run()
      this.#later(delayMs, () => this.finishDeletion(renamed))
    } catch (error) {
      if (!this.#directory.isFull) throw error
      // The checkpoints need the space of the files.
      await this.#environment.platform.files.syncDirectory(this.#directory.path)
      await this.finishDeletion(renamed)
      await this.#deletions.run()
    }
  }

  async #renameToDeleted(path: string, name: string): Promise<string> {
    const { platform, handles } = this.#environment
    const renamed = join(this.#directory.path, deletedNameOf(name, platform.random.uuid()))
    await handles.whenClosedIn(path)
    await renameOwn(platform.files, path, renamed)
    return renamed
  }

  finishDeletion(renamed: string): Promise<void> {
    return removeOwnDirectory(this.#environment, renamed)
  }

  /** Removes a directory without acknowledged records, or one of a deleted partition, at once. Foreign entries move aside with it, so that the name is free. */
  async removeAtOnce(name: string): Promise<void> {
    const { files } = this.#environment.platform
    const { path } = this.#directory
    if ((await files.kindOf(join(path, name))) !== 'directory') return
    const renamed = await this.#renameToDeleted(join(path, name), name)
    await files.syncDirectory(path)
    await this.finishDeletion(renamed)
  }

  /**
   * Moves a directory without a topic id to `cut-records/`, or removes it if it has no records. A power loss may have taken or
   * torn `partition.metadata` before the first sync, or somebody has removed or emptied it together with the checkpoints.
   */
  async keepUnidentified(name: string): Promise<void> {
    const path = join(this.#directory.path, name)
    const { files } = this.#environment.platform
    const { segments } = await PartitionFiles.list(files, path)
    if (!(await hasRecords(files, path, segments))) return await this.removeAtOnce(name)
    await this.#environment.handles.whenClosedIn(path)
    const keptIn = await cutPartition(this.#environment, path, undefined, 'truncated')
    this.#logger.warn({ partition: name, keptIn }, 'log without a topic id moved away')
  }

  /** Cuts a damaged log after its last sound batch, and keeps the rest in `cut-records/`. False if that doesn't fit. */
  async cutDamaged(name: string, error: StorageError): Promise<boolean> {
    const path = join(this.#directory.path, name)
    const end = soundEndOf(error)
    await this.#environment.handles.whenClosedIn(path)
    const { files } = this.#environment.platform
    // A copy that fills the disk would fail the appends of all other logs, even if it is removed at once.
    const segment = end && (await files.stat(join(path, segmentFileName(end.segment, 'log'))))
    const copyBytes = (segment?.sizeBytes ?? 0) - (end?.position ?? 0)
    if (copyBytes > 0 && (await files.space(path)).freeBytes < copyBytes) return false
    const keptIn = await cutPartition(this.#environment, path, end, 'damaged').catch((cause: unknown) => {
      if (!isDiskFull(cause)) throw cause
    })
    if (keptIn === undefined) return false
    // The load rebuilds the file from the batches.
    if (error instanceof EpochMismatchError) await removeOwnFile(this.#environment, join(path, leaderEpochFile))
    const fields = { partition: name, logEndOffset: end?.endOffset ?? 0, keptIn, error: error.message }
    this.#environment.logger.warn(fields, 'damaged log truncated, to be copied from its leader')
    return true
  }

  removeLater(paths: readonly string[], delayMs: number): void {
    for (const path of paths) this.#later(delayMs, () => removeOwnFile(this.#environment, path))
  }

  /** Ends all delays. Resolves when no removal is left to begin. */
  async removeNow(): Promise<void> {
    for (const [timer, remove] of this.#timers) {
      timer.cancel()
      this.#due.pushBack(remove)
    }
    this.#timers.clear()
    await this.#run()
  }

  /** Cancels the removals that have not begun. */
  cancel(): void {
    for (const timer of this.#timers.keys()) timer.cancel()
    this.#timers.clear()
    this.#due.clear()
  }

  #later(delayMs: number, remove: () => Promise<void>): void {
    const timer = this.#environment.platform.timers.set(Math.min(delayMs, 2 ** 31 - 1), () => {
      this.#timers.delete(timer)
      this.#due.pushBack(remove)
      if (this.#running < maxConcurrent) void this.#run()
    })
    this.#timers.set(timer, remove)
  }

  async #run(): Promise<void> {
    this.#running++
    for (let remove = this.#due.popFront(); remove !== undefined; remove = this.#due.popFront()) {
      await remove().catch((error: unknown) => this.#logger.warn({ error }, 'deleted files cannot be removed'))
    }
    this.#running--
  }
}
