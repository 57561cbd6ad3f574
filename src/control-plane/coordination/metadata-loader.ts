import { HeapBudget, type MemoryLimits } from '../../foundation/platform/index.ts'
import {
  emptyImage,
  type MetadataDelta,
  MetadataDeltaBuilder,
  MetadataFormatError,
  type MetadataImage,
  type MetadataRecord,
  metadataVersion,
  snapshotDelta,
} from '../metadata/index.ts'
import { CoordinationError } from './coordination-error.ts'

const recordsPerCheck = 4096

/**
 * Turns committed records into images, and hands each step on. Throws for another cluster, a newer format, or an image that
 * is too large for the heap.
 */
export class MetadataLoader {
  readonly #clusterId: string | undefined
  readonly #onStep: (delta: MetadataDelta, image: MetadataImage) => void
  readonly #memory: MemoryLimits | undefined
  #image: MetadataImage = emptyImage

  /** `clusterId`: the one that this node belongs to, if it knows. A loader that repeats the steps of another needs no `memory`. */
  constructor(
    clusterId: string | undefined,
    onStep: (delta: MetadataDelta, image: MetadataImage) => void,
    memory?: MemoryLimits,
  ) {
    this.#memory = memory
    this.#clusterId = clusterId
    this.#onStep = onStep
  }

  get image(): MetadataImage {
    return this.#image
  }

  /**
   * Applies the records that follow the current image, as one step. `index` and `term` are those of their last entry.
   */
  onRecords(records: Iterable<MetadataRecord>, index: number, term: number): void {
    const kept = [...records]
    const { delta, image } = this.#replay(new MetadataDeltaBuilder(this.#image), kept).finish(index, term)
    this.#apply({ ...delta, records: kept }, image)
  }

  /** Replaces the whole image. */
  onSnapshot(records: Iterable<MetadataRecord>, index: number, term: number): void {
    const { image } = this.#replay(new MetadataDeltaBuilder(emptyImage, this.#image), records).finish(index, term)
    this.#apply(snapshotDelta(this.#image, image), image)
  }

  #replay(builder: MetadataDeltaBuilder, records: Iterable<MetadataRecord>): MetadataDeltaBuilder {
    let count = 0
    for (const record of records) {
      builder.replay(record)
      if (++count % recordsPerCheck === 0) this.#checkFit(builder)
    }
    this.#checkFit(builder)
    return builder
  }

  /** This may run on the control thread, whose heap holds nothing else. So the image is checked by itself. */
  #checkFit({ size }: MetadataDeltaBuilder): void {
    if (this.#memory === undefined || size.aclBytes + size.otherBytes < this.#memory.threadBytes / 2) return
    const budget = new HeapBudget({ memory: this.#memory, clock: { monotonic: () => 0 } })
    budget.open('acls').set(size.aclBytes)
    budget.open('metadata').set(size.otherBytes)
    budget.checkFit()
  }

  #apply(delta: MetadataDelta, image: MetadataImage): void {
    this.#check(image)
    this.#image = image
    this.#onStep(delta, image)
  }

  #check({ clusterId, features }: MetadataImage): void {
    if (clusterId !== '' && clusterId !== (this.#clusterId ?? clusterId)) {
      throw new CoordinationError(
        'wrong-cluster',
        `The metadata log belongs to cluster ${clusterId}, but this node belongs to cluster ${this.#clusterId}`,
      )
    }
    const level = features.get(metadataVersion.feature) ?? 0
    if (level > metadataVersion.latest) {
      throw new MetadataFormatError(
        `${metadataVersion.feature} ${level} is newer than this release supports; expected at most ${metadataVersion.latest}`,
      )
    }
  }
}
