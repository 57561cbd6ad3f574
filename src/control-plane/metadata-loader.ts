import {
  emptyImage,
  imageOfSnapshot,
  type MetadataDelta,
  MetadataDeltaBuilder,
  MetadataFormatError,
  type MetadataImage,
  type MetadataRecord,
  metadataVersion,
  snapshotDelta,
} from '../metadata/index.ts'
import { CoordinationError } from './coordination-error.ts'

/** Turns committed records into images, and hands each step on. Throws for another cluster or a newer format. */
export class MetadataLoader {
  readonly #clusterId: string
  readonly #onStep: (delta: MetadataDelta, image: MetadataImage) => void
  #image: MetadataImage = emptyImage

  /** `clusterId`: the one that this node belongs to. */
  constructor(clusterId: string, onStep: (delta: MetadataDelta, image: MetadataImage) => void) {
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
    const builder = new MetadataDeltaBuilder(this.#image)
    const kept = [...records]
    for (const record of kept) builder.replay(record)
    const { delta, image } = builder.finish(index, term)
    this.#apply({ ...delta, records: kept }, image)
  }

  /** Replaces the whole image. */
  onSnapshot(records: Iterable<MetadataRecord>, index: number, term: number): void {
    const image = imageOfSnapshot(records, index, term)
    this.#apply(snapshotDelta(this.#image, image), image)
  }

  #apply(delta: MetadataDelta, image: MetadataImage): void {
    this.#check(image)
    this.#image = image
    this.#onStep(delta, image)
  }

  #check({ clusterId, features }: MetadataImage): void {
    if (clusterId !== '' && clusterId !== this.#clusterId) {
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
