import type { BrokerId, Uuid } from '../../foundation/base/index.ts'
import type { MetadataImage, TopicImage } from './image.ts'
import type { ConfigResourceType, MetadataRecord } from './records.ts'

/** The changes from `base` to the image that follows it, for publishers that react in proportion to the change. */
export interface MetadataDelta {
  readonly base: MetadataImage
  /** True when the new image came from a snapshot: anything may differ from `base`. */
  readonly isSnapshot: boolean
  /** The records of the change, if they were kept. Another thread replays them on its own image. */
  readonly records?: readonly MetadataRecord[]
  /** New topics, and topics any of whose partitions changed, with their new state. */
  readonly changedTopics: ReadonlyMap<Uuid, ChangedTopic>
  readonly deletedTopics: ReadonlyMap<Uuid, TopicImage>
  readonly changedBrokers: ReadonlySet<BrokerId>
  /** Names of the topics and groups, and ids of the brokers ('' for the cluster's default), whose configs changed. */
  readonly changedConfigs: Readonly<Record<`${ConfigResourceType}s`, ReadonlySet<string>>>
}

export interface ChangedTopic {
  readonly topic: TopicImage
  /** Indexes of the partitions that are new or changed. */
  readonly partitions: ReadonlySet<number>
}

export function noChangedConfigs(): Record<`${ConfigResourceType}s`, Set<string>> {
  return { topics: new Set(), brokers: new Set(), groups: new Set() }
}
