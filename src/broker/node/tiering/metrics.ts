import { emptyImage, type MetadataDelta, type MetadataImage } from '../../../control-plane/metadata/index.ts'
import { isTieredTopic } from '../../../foundation/config/index.ts'
import type { Metrics } from '../../../foundation/telemetry/index.ts'
import type { TieredMetrics } from '../../../storage/tiered/index.ts'
import type { TieredReplicaInfo } from '../../api/index.ts'

const counterNames = [
  'RemoteCopyBytesPerSec',
  'RemoteCopyRequestsPerSec',
  'RemoteCopyErrorsPerSec',
  'RemoteFetchBytesPerSec',
  'RemoteFetchRequestsPerSec',
  'RemoteFetchErrorsPerSec',
  'RemoteDeleteRequestsPerSec',
  'RemoteDeleteErrorsPerSec',
] as const

/** Each is computed from the partitions of a topic that this thread leads. */
const gauges: Readonly<Record<string, (led: readonly TieredReplicaInfo[]) => number>> = {
  RemoteLogSizeBytes: (led) => led.reduce((sum, { remoteSize }) => sum + remoteSize, 0),
  RemoteCopyLagBytes: (led) => led.reduce((sum, { copyLagBytes }) => sum + copyLagBytes, 0),
  RemoteCopyOverdueMs: (led) => led.reduce((max, { overdueMs }) => Math.max(max, overdueMs), 0),
  RemoteDeleteOverdueMs: (led) => led.reduce((max, { deleteOverdueMs }) => Math.max(max, deleteOverdueMs), 0),
}

/** The metrics of tiered topics, under Kafka's names. They exist while their topic is tiered. */
export class TieringMetrics implements TieredMetrics {
  readonly #metrics: Metrics
  readonly #infoOf: (topic: string, partition: number) => TieredReplicaInfo | undefined
  readonly #topics = new Set<string>()
  #image: MetadataImage = emptyImage

  constructor(metrics: Metrics, infoOf: (topic: string, partition: number) => TieredReplicaInfo | undefined) {
    this.#metrics = metrics
    this.#infoOf = infoOf
  }

  applyDelta({ changedConfigs, deletedTopics }: MetadataDelta, image: MetadataImage): void {
    this.#image = image
    for (const topic of [...changedConfigs.topics, ...[...deletedTopics.values()].map(({ name }) => name)]) {
      if (isTieredTopic(image.configs.of('topic', topic))) this.#addTopic(topic)
      else if (this.#topics.delete(topic)) {
        for (const name of [...counterNames, ...Object.keys(gauges)]) this.#metrics.remove(`${name},topic=${topic}`)
      }
    }
  }

  onCopy(topic: string, bytes: number): void {
    this.#count(topic, { RemoteCopyRequestsPerSec: 1, RemoteCopyBytesPerSec: bytes })
  }

  onCopyError(topic: string): void {
    this.#count(topic, { RemoteCopyRequestsPerSec: 1, RemoteCopyErrorsPerSec: 1 })
  }

  onFetch(topic: string, bytes: number): void {
    this.#count(topic, { RemoteFetchRequestsPerSec: 1, RemoteFetchBytesPerSec: bytes })
  }

  onFetchError(topic: string): void {
    this.#count(topic, { RemoteFetchRequestsPerSec: 1, RemoteFetchErrorsPerSec: 1 })
  }

  onDelete(topic: string): void {
    this.#count(topic, { RemoteDeleteRequestsPerSec: 1 })
  }

  onDeleteError(topic: string): void {
    this.#count(topic, { RemoteDeleteRequestsPerSec: 1, RemoteDeleteErrorsPerSec: 1 })
  }

  #addTopic(topic: string): void {
    this.#topics.add(topic)
    for (const name of counterNames) this.#metrics.counter(`${name},topic=${topic}`)
    const led = () =>
      (this.#image.topics.byName(topic)?.partitions ?? [])
        .flatMap(({ partition }) => this.#infoOf(topic, partition) ?? [])
        .filter(({ isLeader }) => isLeader)
    for (const [name, read] of Object.entries(gauges))
      this.#metrics.reading(`${name},topic=${topic}`, () => read(led()))
  }

  #count(topic: string, amounts: Partial<Record<(typeof counterNames)[number], number>>): void {
    // A call may end after its topic was deleted.
    if (!this.#topics.has(topic)) return
    for (const [name, amount] of Object.entries(amounts))
      this.#metrics.counter(`${name},topic=${topic}`).value += amount
  }
}
