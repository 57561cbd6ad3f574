import type { MetadataDelta, MetadataImage, TopicImage } from '../../../control-plane/metadata/index.ts'
import type { BrokerId } from '../../../foundation/base/index.ts'
import type { HeapAccount, HeapBudget } from '../../../foundation/platform/index.ts'

/** A replica with one segment: its log, its replication state and its timers. */
const replicaBytes = 7000

/** Reports one copy of the metadata image to the memory budget. */
export class ImageAccount {
  readonly #acls: HeapAccount
  readonly #metadata: HeapAccount

  constructor(heap: HeapBudget) {
    this.#acls = heap.open('acls')
    this.#metadata = heap.open('metadata')
  }

  set({ security, sizeBytes }: MetadataImage): void {
    this.#acls.set(security.acls.sizeBytes)
    this.#metadata.set(sizeBytes + security.sizeBytes)
  }
}

/** Reports a thread's metadata image, and its share of the broker's replicas, to the memory budget. */
export class MetadataAccount {
  readonly #brokerId: BrokerId
  readonly #threadCount: number
  readonly #image: ImageAccount
  readonly #replicas: HeapAccount
  #replicaCount: number | undefined

  constructor(heap: HeapBudget, brokerId: BrokerId, threadCount: number) {
    this.#brokerId = brokerId
    this.#threadCount = threadCount
    this.#image = new ImageAccount(heap)
    this.#replicas = heap.open('metadata')
  }

  applyDelta({ base, changedTopics, deletedTopics }: MetadataDelta, image: MetadataImage): void {
    let count = this.#replicaCount ?? this.#replicasIn(base.topics.onBroker(this.#brokerId))
    count -= this.#replicasIn(deletedTopics.values())
    for (const [topicId, { topic, partitions }] of changedTopics) {
      const before = base.topics.byId(topicId)
      for (const index of partitions) count += this.#isHosted(topic, index) - this.#isHosted(before, index)
    }
    this.#replicaCount = count
    this.#image.set(image)
    this.#replicas.set(Math.ceil((count * replicaBytes) / this.#threadCount))
  }

  #replicasIn(topics: Iterable<TopicImage>): number {
    let count = 0
    for (const topic of topics) for (const index of topic.partitions.keys()) count += this.#isHosted(topic, index)
    return count
  }

  #isHosted(topic: TopicImage | undefined, index: number): number {
    return Number(topic?.partitions[index]?.replicas.includes(this.#brokerId) === true)
  }
}
