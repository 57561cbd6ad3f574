import {
  isHistoryResource,
  type MetadataDelta,
  type MetadataImage,
  type TopicImage,
} from '../../control-plane/metadata/index.ts'
import type { BrokerId, TopicPartition } from '../../foundation/base/index.ts'
import type { TopicConfig } from '../../foundation/config/index.ts'
import type { Partition } from './partition.ts'
import type { PartitionMap } from './partition-map.ts'
import type { Hosted, ReplicaManagerOptions } from './replica-manager-types.ts'

type ConfigStepOptions = Pick<ReplicaManagerOptions, 'topicConfig' | 'logs'>

/**
 * Gives the replicas the settings of one metadata step, in two parts around the step's changes of roles and ISRs.
 *
 * The high watermark must see the step's min.insync.replicas and its ISR together. Either one, with the old value of the other,
 * could commit records that an eligible replica lacks.
 */
export class ConfigStep {
  readonly #logs: ConfigStepOptions['logs']
  readonly #hosted: PartitionMap<Hosted>
  readonly #configs: readonly (readonly [TopicImage, TopicConfig])[]
  readonly #withNewMinimum = new Set<Hosted>()

  constructor(
    { topicConfig, logs }: ConfigStepOptions,
    hosted: PartitionMap<Hosted>,
    delta: MetadataDelta,
    image: MetadataImage,
  ) {
    this.#logs = logs
    this.#hosted = hosted
    this.#configs = concernedTopics(delta, image).map((topic) => [topic, topicConfig(topic.name, image)])
  }

  /** Call before the roles change. It commits nothing. */
  setMinimums(): void {
    for (const [hosted, { minInSyncReplicas }] of this.#replicas()) {
      if (hosted.config.minInSyncReplicas === minInSyncReplicas) continue
      hosted.config = { ...hosted.config, minInSyncReplicas }
      this.#withNewMinimum.add(hosted)
    }
  }

  /** Call after the roles have changed. `configure` gets each open partition, with its new settings in place. */
  finish(configure: (partition: Partition, hosted: Hosted) => void): void {
    if (this.#configs.length === 0) return
    const partitions: TopicPartition[] = []
    for (const [hosted, config] of this.#replicas()) {
      partitions.push({ topic: hosted.topic, partition: hosted.image.partition })
      hosted.config = config
      if (hosted.partition !== undefined) configure(hosted.partition, hosted)
      // A lower minimum may commit records, and followers report nothing about an idle partition.
      if (this.#withNewMinimum.has(hosted)) hosted.partition?.leadership?.maybeCommit()
    }
    this.#logs.updateTopicConfigs(new Map(this.#configs.map(([{ name }, config]) => [name, config])), partitions)
  }

  *#replicas(): Iterable<readonly [Hosted, TopicConfig]> {
    for (const [{ name, partitions }, config] of this.#configs) {
      for (const { partition } of partitions) {
        const hosted = this.#hosted.get(name, partition)
        if (hosted !== undefined) yield [hosted, config]
      }
    }
  }
}

/** The topics whose settings may have changed. Every registered broker has a vote on the default retention. */
function concernedTopics({ base, changedBrokers, changedConfigs }: MetadataDelta, image: MetadataImage): TopicImage[] {
  const joinsOrLeaves = (id: BrokerId) =>
    (base.cluster.broker(id) === undefined) !== (image.cluster.broker(id) === undefined)
  if (![...changedConfigs.brokers].every(isHistoryResource) || [...changedBrokers].some(joinsOrLeaves))
    return [...image.topics.all()]
  // The changes also name deleted topics.
  return [...changedConfigs.topics].flatMap((name) => image.topics.byName(name) ?? [])
}
