import { forEachBounded, type Offset } from '../base/index.ts'
import { trustedNow } from '../platform/index.ts'
import { type Catalog, sizeOf } from './catalog.ts'
import type { TieredEnvironment } from './environment.ts'
import type { PartitionObject } from './keys.ts'
import type { TieredReplica } from './service.ts'

/** Uploads get their turn after this many deletions. */
const maxDeletionsInARow = 64
const maxConcurrentDeletions = 4

/** A leader's retention over its slices and its disk together, and the deletion of the objects below the log start. */
export class Expiry {
  readonly #environment: TieredEnvironment
  readonly #replica: TieredReplica
  readonly #catalog: Catalog

  constructor(environment: TieredEnvironment, replica: TieredReplica, catalog: Catalog) {
    this.#environment = environment
    this.#replica = replica
    this.#catalog = catalog
  }

  /** Moves the log start up. It does not call the store. */
  async applyRetention(): Promise<void> {
    const replica = this.#replica
    const { log, leaderEpoch } = replica
    const expireBefore = async (wanted: Offset) => {
      const offset = Math.min(wanted, log.highWatermark)
      if (replica.isLeader && replica.leaderEpoch === leaderEpoch && offset > log.logStartOffset)
        await replica.expireBefore(offset)
    }
    const nowMs = trustedNow(this.#environment.platform.clock)
    if (this.#catalog.isListed)
      await expireBefore(Math.max(this.#deletedEndOffset(), await this.#expiredEndOffset(nowMs)))
    // Records that were never uploaded expire too, when no older ones are left.
    const isAllLocal = () => log.logStartOffset === log.localStartOffset
    if (!isAllLocal()) return
    const expiredOffset = await log.tiering.expiredOffset(nowMs)
    // Local retention may have removed uploaded segments meanwhile.
    if (isAllLocal()) await expireBefore(expiredOffset)
  }

  /** Deletes some of the objects that no replica needs. True if more are left. */
  async deleteExpired(): Promise<boolean> {
    const catalog = this.#catalog
    const { leaderEpoch } = this.#replica
    const limit = this.deletableOffset()
    if (!this.#replica.isLeader || limit <= 0) return false
    // A later epoch may have other records at these offsets, if this leader was replaced in an unclean election.
    const isOwn = (object: { readonly leaderEpoch: number }) => object.leaderEpoch <= leaderEpoch
    const slices = catalog.objects('slice').filter((slice) => slice.endOffset <= limit && isOwn(slice))
    const states = catalog.objects('state').filter((state) => state.offset < limit && isOwn(state))
    const deletedEnd = slices.reduce((end, { endOffset }) => Math.max(end, endOffset), 0)
    if (deletedEnd > this.#markedOffset()) {
      const start = { kind: 'start', offset: deletedEnd } as const
      await this.#counted(() => this.#environment.store.put(catalog.keys.keyOf(start), []))
      catalog.add(start)
    }
    const markedOffset = this.#markedOffset()
    const starts = catalog.objects('start').filter(({ offset }) => offset < markedOffset)
    const expired: PartitionObject[] = [...states, ...slices.sort((a, b) => a.endOffset - b.endOffset), ...starts]
    await forEachBounded(expired.slice(0, maxDeletionsInARow), maxConcurrentDeletions, async (object) => {
      await this.#counted(() => this.#environment.store.delete(catalog.keys.keyOf(object)))
      catalog.remove(object)
    })
    return expired.length > maxDeletionsInARow
  }

  /** No replica that may lead needs the records below this offset. */
  deletableOffset(): Offset {
    return Math.min(this.#replica.lowWatermark, this.#replica.log.logStartOffset)
  }

  async #expiredEndOffset(nowMs: number): Promise<Offset> {
    const { log } = this.#replica
    const { retentionMs, retentionBytes } = this.#replica.policy()
    let excessBytes = -1
    if (isLimit(retentionBytes)) {
      const { uploadedEndOffset, sizeBytes } = this.#catalog
      const localBytes = uploadedEndOffset < log.logEndOffset ? await log.tiering.bytesFrom(uploadedEndOffset) : 0
      excessBytes = sizeBytes + localBytes - retentionBytes
    }
    let endOffset = log.logStartOffset
    for (const extent of this.#catalog.extentsFrom(endOffset)) {
      const { maxTimestamp, modifiedMs } = extent.slice
      const isOld = isLimit(retentionMs) && nowMs - (maxTimestamp < 0 ? modifiedMs : maxTimestamp) > retentionMs
      // The records in a hole on the disk may be newer than the slice behind it.
      const skipsLocalRecords = extent.startOffset > Math.max(endOffset, log.localStartOffset)
      if (skipsLocalRecords || (!isOld && excessBytes < sizeOf(extent))) break
      excessBytes -= sizeOf(extent)
      endOffset = extent.endOffset
    }
    return endOffset
  }

  /**
   * The end of the records that an earlier leader has deleted; -1 without any. This replica was away when the log start moved.
   * A hole without a `.start` object above it stays: the store may be the wrong one, or the slices may come back.
   */
  #deletedEndOffset(): Offset {
    const holes = this.#catalog.holes()
    const markedOffset = holes.length === 0 ? -1 : this.#markedOffset()
    const hole = holes.findLast(({ startOffset }) => startOffset < markedOffset)
    return hole === undefined ? -1 : Math.min(hole.endOffset, markedOffset)
  }

  #markedOffset(): Offset {
    return this.#catalog.objects('start').reduce((largest, { offset }) => Math.max(largest, offset), 0)
  }

  async #counted(call: () => Promise<void>): Promise<void> {
    const { chores, probe } = this.#environment
    try {
      await chores.run(call)
    } catch (error) {
      probe.onDeleteError(this.#replica.log.topic)
      throw error
    }
    probe.onDelete(this.#replica.log.topic)
  }
}

function isLimit(retention: number): boolean {
  return retention >= 0 && retention < Number.POSITIVE_INFINITY
}
