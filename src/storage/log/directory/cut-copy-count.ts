import { basename } from 'node:path'
import { partitionName, type TopicPartition, type Uuid } from '../../../foundation/base/index.ts'
import type { LogEnvironment } from '../environment.ts'
import { hasBatch } from '../integrity/cut-records.ts'
import { type FoundEnd, lastBatchIn } from '../integrity/last-batch.ts'
import { ownsEntry } from '../log-share.ts'
import { type CutCopy, listCutCopies, parseCutPath } from '../removal/cut-copies.ts'
import type { PartitionLog } from '../types.ts'
import { readPartitionMetadata } from './checkpoint-files.ts'

interface LiveLogs {
  logOf(topicPartition: TopicPartition): PartitionLog | undefined
  /** True while a repair copies the replica again. It then removes its cut, or keeps it under another cause. */
  isBeingRepaired(name: string): boolean
}

interface Watched {
  readonly copy: CutCopy
  /** Read at the first count. */
  contents?: { readonly topicId: Uuid | undefined; readonly last: FoundEnd }
  isCounted: boolean
}

/**
 * Adds one thread's copies in `cut-records/` to the count of set-aside logs, which raises an alert. A copy counts while it may
 * have records that this broker's replica lacks.
 */
export class CutCopyCount {
  readonly #environment: LogEnvironment
  readonly #live: LiveLogs
  readonly #listed = new Set<string>()
  /** By path. */
  readonly #watched = new Map<string, Watched>()

  constructor(environment: LogEnvironment, live: LiveLogs) {
    this.#environment = environment
    this.#live = live
  }

  /** Call when a copy is complete. */
  onCut(path: string): void {
    const copy = parseCutPath(path)
    if (copy?.kind !== 'records' || this.#watched.has(path)) return
    if (ownsEntry(this.#environment.share, basename(path))) this.#watched.set(path, { copy, isCounted: false })
  }

  /** Never rejects: a fault of the disk is left to the next write. */
  async recount(logDirectories: readonly string[]): Promise<void> {
    const { platform, metrics } = this.#environment
    for (const directory of logDirectories.filter((each) => !this.#listed.has(each))) {
      const copies = await listCutCopies(platform.files, directory).catch(() => undefined)
      if (copies !== undefined) this.#listed.add(directory)
      for (const { path } of copies ?? []) this.onCut(path)
    }
    for (const [path, watched] of this.#watched) {
      const isThere = (await platform.files.kindOf(path).catch(() => 'unknown')) !== undefined
      const counts = isThere && (await this.#mayHoldMore(watched).catch(() => true))
      metrics.strayLogs.value += Number(counts) - Number(watched.isCounted)
      watched.isCounted = counts
      if (!isThere) this.#watched.delete(path)
    }
  }

  async #mayHoldMore(watched: Watched): Promise<boolean> {
    const { copy } = watched
    if (copy.cause === 'damaged' && this.#live.isBeingRepaired(partitionName(copy))) return false
    // A power loss has left it, and nothing shows that its records were acknowledged.
    if (copy.cause === 'torn') return false
    // Its records are below the log start, but nobody is known to have deleted them.
    if (copy.cause === 'tiering-off' || copy.cause === 'log-start') return true
    watched.contents ??= await this.#read(copy.path)
    const { topicId, last } = watched.contents
    if (last === 'none') return false
    const log = this.#live.logOf(copy)
    return log === undefined || (topicId ?? log.topicId) !== log.topicId || !hasBatch(log, last)
  }

  async #read(path: string): Promise<NonNullable<Watched['contents']>> {
    const { files } = this.#environment.platform
    const topicId = await readPartitionMetadata(files, path).catch(() => undefined)
    return { topicId, last: await lastBatchIn(this.#environment, path) }
  }
}
