/**
 * Retention for a tiered partition, on its leader. A *slice* is an object in the store that holds a range of the partition's
 * records.
 *
 * There are two steps. `applyRetention` raises the log start offset, by the age and size of the slices and the local segments
 * together. It deletes no object, so it also works while the store is down. `deleteExpired` then deletes the objects below the
 * log start.
 *
 * Deleting them at once would be simpler, but all replicas share them. Say that the leader raises its log start to 5,000, while
 * a follower that could be elected still has 0. If that follower took over, it would offer records whose slices are gone. So
 * objects are deleted only below the lowest log start of all replicas that may lead.
 *
 * A replica that was away for long may still come to lead, and find slices missing. It must not conclude that they have
 * expired: the store may be the wrong one, or the objects may come back. So before a deletion, the leader writes a `.start`
 * object that says "everything below this offset was deleted on purpose". Only a hole below such an object moves the log start.
 *
 * A check reads the disk and the store, which takes time. So its result is dropped if the topic's retention has changed
 * meanwhile, or has been paused.
 */
import { assert, forEachBounded, type Offset } from '../../foundation/base/index.ts'
import { trustedNow } from '../../foundation/platform/index.ts'
import { RemoteStorageError } from '../log/index.ts'
import { type Catalog, sizeOf } from './catalog.ts'
import type { TieredEnvironment } from './environment.ts'
import { type PartitionObject, type SliceObject, writtenMsOf } from './keys.ts'
import type { TieredReplica } from './service.ts'
import type { SliceTimes } from './slice-times.ts'

/** Uploads get their turn after this many deletions. */
const maxDeletionsInARow = 64
const maxConcurrentDeletions = 4
/** Locked objects must not keep the others, and a store that is down must not get a call for each. */
const maxFailuresInARow = 8

export class Expiry {
  readonly #environment: TieredEnvironment
  readonly #replica: TieredReplica
  readonly #catalog: Catalog
  readonly #times: SliceTimes
  /** The keys whose last deletion has failed, the latest last. They are tried after all others. */
  readonly #failed = new Set<string>()
  /** A log start below which the store still has slices, and the wall clock time at which that was first seen. */
  #lag: { readonly offset: Offset; readonly sinceMs: number } | undefined

  constructor(environment: TieredEnvironment, replica: TieredReplica, catalog: Catalog, times: SliceTimes) {
    this.#environment = environment
    this.#replica = replica
    this.#catalog = catalog
    this.#times = times
  }

  /** The time since which expired slices wait for their deletion. */
  get overdueSinceMs(): number | undefined {
    return this.#lag?.sinceMs
  }

  /** Moves the log start up. It also works while the store fails. */
  async applyRetention(): Promise<void> {
    const replica = this.#replica
    const { log, leaderEpoch } = replica
    const expireBefore = async (wanted: Offset) => {
      const offset = Math.min(wanted, log.highWatermark)
      if (replica.isLeader && replica.leaderEpoch === leaderEpoch && offset > log.logStartOffset)
        await replica.expireBefore(offset)
    }
    const nowMs = trustedNow(this.#environment.platform.clock)
    const policy = replica.policy()
    const asking = log.retentionHolds()
    const holds = asking === undefined ? [] : await asking
    const unlessHeld = async (expiredOffsetAt: (nowMs: number) => Promise<Offset>) => {
      if (log.isRetentionPaused === true) return log.logStartOffset
      let freeOffset = await expiredOffsetAt(nowMs)
      for (const { offset, extensionMs } of holds) {
        if (freeOffset > offset)
          freeOffset = Math.min(freeOffset, Math.max(offset, await expiredOffsetAt(nowMs - extensionMs)))
      }
      return this.#isStillDue(policy) ? freeOffset : log.logStartOffset
    }
    if (this.#catalog.isListed)
      await expireBefore(Math.max(this.#deletedEndOffset(), await unlessHeld((atMs) => this.#expiredEndOffset(atMs))))
    // Records that were never uploaded expire too, when no older ones are left. Without a listing the log knows that by itself.
    const isDueOnDisk = () => log.logStartOffset === log.localStartOffset || !this.#catalog.isListed
    if (!isDueOnDisk()) return
    const expiredOffset = await unlessHeld((atMs) => log.tiering.expiredOffset(atMs))
    // Local retention may have removed uploaded segments meanwhile.
    if (isDueOnDisk()) await expireBefore(expiredOffset)
  }

  /** A check reads the disk and the store. Meanwhile the settings may have changed, or may be outdated by now. */
  #isStillDue(judged: ReturnType<TieredReplica['policy']>): boolean {
    const { retentionMs, retentionBytes } = this.#replica.policy()
    const areSame = retentionMs === judged.retentionMs && retentionBytes === judged.retentionBytes
    return areSame && this.#replica.log.isRetentionPaused !== true
  }

  /** Deletes some of the objects that no replica needs. True if more are left. */
  async deleteExpired(): Promise<boolean> {
    try {
      return await this.#deleteBelow(this.deletableOffset())
    } finally {
      this.#measureLag()
    }
  }

  async #deleteBelow(limit: Offset): Promise<boolean> {
    const { store, marker } = this.#environment
    const { log, lowWatermark } = this.#replica
    const catalog = this.#catalog
    if (!this.#replica.isLeader || limit <= 0) return false
    const slices = this.#slicesBelow(limit).sort((a, b) => a.endOffset - b.endOffset)
    const states = catalog.objects('state').filter((state) => state.offset < limit && this.#isOwn(state))
    const marks = catalog.objects('abandoned').filter(({ slice }) => slice.endOffset <= limit && !catalog.has(slice))
    const deletedEnd = slices.at(-1)?.endOffset ?? 0
    const markedOffset = this.#markedOffset()
    const starts = catalog.objects('start').filter(({ offset }) => offset < Math.max(markedOffset, deletedEnd))
    const expired: PartitionObject[] = [...states, ...slices, ...marks, ...starts]
    if (expired.length === 0) return false
    await marker.check()
    if (slices.length > 0 && !log.tiering.admitExpiry({ cause: 'store-expiry', offset: deletedEnd, lowWatermark }))
      return false
    if (deletedEnd > markedOffset) {
      const start = { kind: 'start', offset: deletedEnd } as const
      await this.#counted(() => store.put(catalog.keys.keyOf(start), []))
      catalog.add(start)
    }
    const next = expired.slice(0, maxDeletionsInARow + this.#failed.size + 1)
    const byKey = new Map(next.map((object) => [catalog.keys.keyOf(object), object]))
    for (const key of this.#failed) if (!byKey.has(key)) this.#failed.delete(key)
    const keys = [...[...byKey.keys()].filter((key) => !this.#failed.has(key)), ...this.#failed]
    const errors: unknown[] = []
    await forEachBounded(keys.slice(0, maxDeletionsInARow), maxConcurrentDeletions, async (key) => {
      if (errors.length >= maxFailuresInARow) return
      this.#failed.delete(key)
      const object = byKey.get(key)!
      assert(
        object.kind !== 'slice' || object.endOffset <= deletedEnd,
        'a slice is deleted only below the admitted offset',
      )
      try {
        await this.#counted(() => store.delete(key))
        catalog.remove(object)
      } catch (error) {
        errors.push(error)
        this.#failed.add(key)
      }
    })
    if (errors.length > 0) throw errors[0]
    return keys.length > maxDeletionsInARow
  }

  /** A later epoch may have other records at these offsets, if this leader was replaced in an unclean election. */
  #isOwn(object: { readonly leaderEpoch: number }): boolean {
    return object.leaderEpoch <= this.#replica.leaderEpoch
  }

  #slicesBelow(offset: Offset): SliceObject[] {
    return this.#catalog.objects('slice').filter((slice) => slice.endOffset <= offset && this.#isOwn(slice))
  }

  #measureLag(): void {
    if (this.#lag !== undefined && this.#slicesBelow(this.#lag.offset).length > 0) return
    const offset = this.#replica.log.logStartOffset
    const sinceMs = this.#environment.platform.clock.now()
    this.#lag = this.#slicesBelow(offset).length > 0 ? { offset, sinceMs } : undefined
  }

  /** For a replica that no longer leads. */
  rest(): void {
    this.#lag = undefined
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
      const { uploadedEndOffset } = this.#catalog
      // The records of slices behind a hole on the disk count as local bytes.
      let sizeBytes = 0
      for (const extent of this.#catalog.extentsFrom(log.logStartOffset)) {
        if (extent.startOffset < uploadedEndOffset) sizeBytes += sizeOf(extent)
      }
      const localBytes = uploadedEndOffset < log.logEndOffset ? await log.tiering.bytesFrom(uploadedEndOffset) : 0
      excessBytes = sizeBytes + localBytes - retentionBytes
    }
    const checkedEndOffset = Math.max(this.#catalog.checkedEndOffset, log.localStartOffset)
    let endOffset = log.logStartOffset
    for (const extent of this.#catalog.extentsFrom(endOffset)) {
      const isOld = isLimit(retentionMs) && (await this.#isOlderThan(extent.slice, nowMs - retentionMs))
      // The records in a hole on the disk may be newer than the slice behind it.
      const skipsLocalRecords = extent.startOffset > Math.max(endOffset, log.localStartOffset)
      if (skipsLocalRecords || extent.startOffset >= checkedEndOffset || (!isOld && excessBytes < sizeOf(extent))) break
      excessBytes -= sizeOf(extent)
      endOffset = extent.endOffset
    }
    return endOffset
  }

  async #isOlderThan(slice: SliceObject, limitMs: number): Promise<boolean> {
    // A slice that was uploaded before the limit has been kept long enough, whatever its records say.
    if (writtenMsOf(slice) < limitMs && slice.modifiedMs >= limitMs) {
      try {
        await this.#times.check(slice)
      } catch (error) {
        if (error instanceof RemoteStorageError) return false
        throw error
      }
    }
    return this.#times.ageStartOf(slice, this.#replica.log) < limitMs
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
    const { chores, metrics } = this.#environment
    try {
      await chores.run(call)
    } catch (error) {
      metrics.onDeleteError(this.#replica.log.topic)
      throw error
    }
    metrics.onDelete(this.#replica.log.topic)
  }
}

function isLimit(retention: number): boolean {
  return retention >= 0 && retention < Number.POSITIVE_INFINITY
}
