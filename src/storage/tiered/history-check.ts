import type { Offset } from '../../foundation/base/index.ts'
import { trustedNow } from '../../foundation/platform/index.ts'
import { BatchView } from '../../foundation/protocol/index.ts'
import type { Catalog } from './catalog.ts'
import type { TieredEnvironment } from './environment.ts'
import { storeError } from './errors.ts'
import type { SliceObject } from './keys.ts'
import type { TieredReplica } from './service.ts'

/** The header of a batch has its offset, its leader epoch and the CRC of its records. */
const headerBytes = 61
/** Uploads get their turn after this many comparisons. */
const maxChecksInARow = 64

/**
 * Finds the slices of an abandoned history. A cluster that was restored from a copy of its data directories uses leader epochs
 * a second time, so a slice's name does not show whose records it has.
 *
 * Only the slices of a replica's first listing can be that old. Each is compared with the log before a segment goes. The leader
 * marks one that differs, and then it counts for no replica. A follower keeps its segments until then.
 *
 * The leader also marks the slices of epochs that have not begun. An unclean election could later take them for lost records.
 */
export class HistoryCheck {
  readonly #environment: TieredEnvironment
  readonly #replica: TieredReplica
  readonly #catalog: Catalog

  constructor(environment: TieredEnvironment, replica: TieredReplica, catalog: Catalog) {
    this.#environment = environment
    this.#replica = replica
    this.#catalog = catalog
  }

  /**
   * Checks the slices that begin below `endOffset`, which is committed. A leader also checks all those of its own epoch. True
   * if more are left.
   */
  async run(endOffset: Offset): Promise<boolean> {
    const replica = this.#replica
    const { isLeader, leaderEpoch, log } = replica
    if (isLeader) for (const slice of this.#slicesOfLaterEpochs()) await this.#abandon(slice)
    const isOfOwnEpoch = (slice: SliceObject) => isLeader && slice.leaderEpoch === leaderEpoch
    const due = this.#catalog.uncheckedSlices().filter((slice) => slice.firstOffset < endOffset || isOfOwnEpoch(slice))
    for (const slice of due.slice(0, maxChecksInARow)) {
      const isOwn = isOfOwnEpoch(slice) && slice.endOffset > log.logEndOffset ? false : await this.#matchesLog(slice)
      if (isOwn === undefined || replica.isLeader !== isLeader || replica.leaderEpoch !== leaderEpoch) return false
      if (isOwn) this.#catalog.noteChecked(slice)
      else if (isLeader) await this.#abandon(slice)
      else return false
    }
    return due.length > maxChecksInARow
  }

  /** A leader may have been replaced without knowing it, but not by one that uploaded before this broker started. */
  #slicesOfLaterEpochs(): SliceObject[] {
    const { platform, startedMs } = this.#environment
    const { leaderEpoch } = this.#replica
    const startMs = trustedNow(platform.clock) - (platform.clock.monotonic() - startedMs)
    const later = this.#catalog.firstListedSlices().filter((slice) => slice.leaderEpoch > leaderEpoch)
    return later.filter((slice) => slice.modifiedMs < startMs && !this.#catalog.isAbandoned(slice))
  }

  /** Undefined if the log no longer has the batch to compare. */
  async #matchesLog(slice: SliceObject): Promise<boolean | undefined> {
    const { store } = this.#environment
    const { log } = this.#replica
    const key = this.#catalog.keys.keyOf(slice)
    const stored = await store.get(key, { start: 0, end: Math.max(1, Math.min(headerBytes, slice.sizeBytes)) })
    if (stored === undefined) throw storeError(`${key} is missing from ${store.url}`)
    if (stored.length < headerBytes) return false
    const fetchOffset = Math.max(slice.firstOffset, log.localStartOffset)
    const endOffset = log.logEndOffset
    if (!this.#catalog.isComparable(slice) || fetchOffset >= endOffset) return undefined
    const read = await log.read({ fetchOffset, endOffset, maxBytes: 1, minOneBatch: true, isLocalOnly: true })
    if (!('chunks' in read)) return undefined
    try {
      const own = read.chunks[0]?.subarray(0, headerBytes)
      return own && (own.equals(stored) || [own, stored].some((each) => mayBeCompacted(each, fetchOffset)))
    } finally {
      read.release()
    }
  }

  /** The slice stays until retention reaches it: it may have the only copy of its records. Its states go. */
  async #abandon(slice: SliceObject): Promise<void> {
    const { store, logger } = this.#environment
    const catalog = this.#catalog
    for (const state of catalog.objects('state')) {
      const isWithin = state.offset > slice.firstOffset && state.offset <= slice.endOffset
      if (!isWithin || state.leaderEpoch !== slice.leaderEpoch) continue
      await store.delete(catalog.keys.keyOf(state))
      catalog.remove(state)
    }
    const mark = { kind: 'abandoned', slice } as const
    await store.put(catalog.keys.keyOf(mark), [])
    catalog.add(mark)
    logger.warn({ key: catalog.keys.keyOf(slice) }, 'slice has other records than the log, and is marked as abandoned')
  }
}

/** The topic may have been compacted before it was tiered, and each replica compacts by itself. */
function mayBeCompacted(header: Buffer, offset: Offset): boolean {
  const batch = new BatchView(header)
  return batch.baseOffset > offset || batch.recordCount <= batch.lastOffsetDelta || batch.hasDeleteHorizon
}
