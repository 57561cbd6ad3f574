import type { Offset } from '../base/index.ts'
import type { EpochEntry } from '../log/index.ts'
import type { PartitionKeys, PartitionObject, SliceObject } from './keys.ts'
import type { TieredLog } from './service.ts'
import type { TimedStore } from './timed-store.ts'

/** The offsets for which a replica uses a slice. */
export interface Extent {
  readonly slice: SliceObject
  readonly startOffset: Offset
  /** Exclusive. */
  readonly endOffset: Offset
}

/** A listing of new objects begins this many slices before the last, to see those of a second leader that overlap them. */
const relistedSlices = 4

/** The objects of one partition that this replica has listed or written, and the slices among them that count for its log. */
export class Catalog {
  readonly keys: PartitionKeys
  readonly #store: TimedStore
  readonly #log: TieredLog
  /** By file name. `seenAt` is a value of `#changeCount`. */
  readonly #objects = new Map<string, { readonly object: PartitionObject; readonly seenAt: number }>()
  #changeCount = 0
  #isListed = false
  /** Sorted and disjoint. Undefined when it must be computed again. */
  #extents: Extent[] | undefined
  /** The history that `#extents` fits. */
  #epochEnds = new Map<number, Offset>()
  /** The start of the hole that the last full listing could not close. */
  #confirmedHole: Offset = -1

  constructor(store: TimedStore, keys: PartitionKeys, log: TieredLog) {
    this.#store = store
    this.keys = keys
    this.#log = log
  }

  get isListed(): boolean {
    return this.#isListed
  }

  /** The end of the slices that count, without a hole from the local start on. */
  get uploadedEndOffset(): Offset {
    let endOffset = this.#log.localStartOffset
    for (const extent of this.extentsFrom(endOffset)) {
      if (extent.startOffset > endOffset) break
      endOffset = extent.endOffset
    }
    return Math.min(endOffset, this.#log.logEndOffset)
  }

  /** The bytes of the slices that reach above the log start. */
  get sizeBytes(): number {
    let sum = 0
    for (const extent of this.extentsFrom(this.#log.logStartOffset)) sum += sizeOf(extent)
    return sum
  }

  /** In no order. It includes objects that do not count. */
  objects<Kind extends PartitionObject['kind']>(kind: Kind): Extract<PartitionObject, { kind: Kind }>[] {
    const found: PartitionObject[] = []
    for (const { object } of this.#objects.values()) if (object.kind === kind) found.push(object)
    return found as Extract<PartitionObject, { kind: Kind }>[]
  }

  /** The extents that end above `offset`. There may be holes between them. */
  *extentsFrom(offset: Offset): Generator<Extent> {
    const extents = this.#currentExtents()
    let [low, high] = [0, extents.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      if (extents[middle]!.endOffset <= offset) low = middle + 1
      else high = middle
    }
    for (; low < extents.length; low++) yield extents[low]!
  }

  extentAt(offset: Offset): Extent | undefined {
    const [extent] = this.extentsFrom(offset)
    return extent !== undefined && extent.startOffset <= offset ? extent : undefined
  }

  /** The ranges that are neither on the disk nor in a slice that counts, from the log start on. */
  holes(): { readonly startOffset: Offset; readonly endOffset: Offset }[] {
    const { logStartOffset, localStartOffset } = this.#log
    const holes = []
    let covered = logStartOffset
    for (const { startOffset, endOffset } of this.extentsFrom(covered)) {
      if (startOffset >= localStartOffset) break
      if (startOffset > covered) holes.push({ startOffset: covered, endOffset: startOffset })
      covered = endOffset
    }
    return covered < localStartOffset ? [...holes, { startOffset: covered, endOffset: localStartOffset }] : holes
  }

  /** The offset of the newest state that belongs to this log's history; -1 without one. */
  newestStateOffset(): Offset {
    this.#currentExtents()
    const own = this.objects('state').filter((state) => state.offset <= this.endOfEpoch(state.leaderEpoch))
    return own.reduce((newest, { offset }) => Math.max(newest, offset), -1)
  }

  /** The offset up to which objects of an epoch count; -1 if the log's history lacks the epoch. */
  endOfEpoch(leaderEpoch: number): Offset {
    return this.#epochEnds.get(leaderEpoch) ?? -1
  }

  /** Lists all objects, and forgets those that are gone. */
  async listAll(): Promise<void> {
    const startedAt = this.#changeCount
    await this.#list(undefined)
    for (const { object, seenAt } of this.#objects.values()) if (seenAt <= startedAt) this.remove(object)
    this.#isListed = true
    this.#confirmedHole = this.#holeAfterUploads()
  }

  /** Lists the newest objects, usually with one request. */
  async listNew(): Promise<void> {
    if (!this.#isListed) return await this.listAll()
    const { uploadedEndOffset } = this
    const known = this.#currentExtents().filter(({ startOffset }) => startOffset < uploadedEndOffset)
    await this.#list(this.keys.before(known.at(-relistedSlices)?.slice.firstOffset ?? 0))
    const hole = this.#holeAfterUploads()
    if (hole >= 0 && hole !== this.#confirmedHole) await this.listAll()
  }

  add(object: PartitionObject): void {
    const name = this.#nameOf(object)
    const known = this.#objects.get(name)?.object
    const isKnownSlice = known?.kind === 'slice' && object.kind === 'slice' && known.sizeBytes === object.sizeBytes
    this.#objects.set(name, { object: isKnownSlice ? known : object, seenAt: ++this.#changeCount })
    if (object.kind !== 'slice' || isKnownSlice || this.#extents === undefined) return
    if (object.firstOffset >= (this.#extents.at(-1)?.endOffset ?? 0)) this.#extend(this.#extents, object)
    else this.#extents = undefined
  }

  remove(object: PartitionObject): void {
    if (this.#objects.delete(this.#nameOf(object)) && object.kind === 'slice') this.#extents = undefined
  }

  /** For a follower, which deletes nothing. It lists all objects when it becomes the leader. */
  forgetBelow(offset: Offset): void {
    for (const { object } of this.#objects.values()) {
      if ((object.kind === 'slice' ? object.endOffset : object.offset) < offset) this.remove(object)
    }
  }

  async #list(after: string | undefined): Promise<void> {
    for await (const page of this.#store.pages(this.keys.prefix, after)) {
      for (const stored of page) {
        const object = this.keys.objectOf(stored)
        if (object !== undefined && this.keys.keyOf(object) === stored.key) this.add(object)
      }
    }
  }

  /** The uploaded end, if slices that count follow it after a hole; otherwise -1. */
  #holeAfterUploads(): Offset {
    const { uploadedEndOffset } = this
    const [next] = this.extentsFrom(uploadedEndOffset)
    return next !== undefined && next.startOffset > uploadedEndOffset ? uploadedEndOffset : -1
  }

  #nameOf(object: PartitionObject): string {
    if (object.kind === 'start') return `${object.offset}`
    if (object.kind === 'state') return `${object.offset}-${object.leaderEpoch}`
    return `${object.firstOffset}-${object.endOffset}-${object.leaderEpoch}-${object.maxTimestamp}`
  }

  /** It compares the history at each use, so that no truncation can leave a slice counted. */
  #currentExtents(): Extent[] {
    const epochs = this.#log.tiering.leaderEpochs()
    const isSameHistory =
      epochs.length === this.#epochEnds.size &&
      epochs.every(({ epoch }, index) => this.#epochEnds.get(epoch) === endOf(epochs, index))
    if (isSameHistory && this.#extents !== undefined) return this.#extents
    this.#epochEnds = new Map(epochs.map(({ epoch }, index) => [epoch, endOf(epochs, index)]))
    this.#extents = []
    const slices = this.objects('slice').sort((a, b) => a.firstOffset - b.firstOffset || b.endOffset - a.endOffset)
    for (const slice of slices) this.#extend(this.#extents, slice)
    return this.#extents
  }

  #extend(extents: Extent[], slice: SliceObject): void {
    const startOffset = Math.max(slice.firstOffset, extents.at(-1)?.endOffset ?? 0)
    const endOffset = Math.min(slice.endOffset, this.endOfEpoch(slice.leaderEpoch))
    if (startOffset < endOffset) extents.push({ slice, startOffset, endOffset })
  }
}

/** The last epoch is still open. Readers stop at the end of the log by themselves. */
function endOf(epochs: readonly EpochEntry[], index: number): Offset {
  return epochs[index + 1]?.startOffset ?? Number.POSITIVE_INFINITY
}

/** An estimate if only a part of the slice is used. */
export function sizeOf({ slice, startOffset, endOffset }: Extent): number {
  return Math.round((slice.sizeBytes * (endOffset - startOffset)) / (slice.endOffset - slice.firstOffset))
}
