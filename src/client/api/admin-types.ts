/** The calls of a client that read or change topics and groups. */
export interface Administering {
  /** Resolves with false if the topic exists. Its settings are then left as they are. */
  createTopic(topic: string, options?: TopicOptions): Promise<boolean>
  /** The topics that the user may see, sorted by name, without the internal ones. */
  listTopics(): Promise<TopicListing[]>
  /** Deletes a topic with its records. Resolves with false if there is no such topic. */
  deleteTopic(topic: string): Promise<boolean>
  /** The groups that the user may see, sorted by id. */
  listGroups(): Promise<GroupListing[]>
  /** One entry for each partition that the group has committed or is assigned, sorted. Empty for an unknown group. */
  groupOffsets(group: string): Promise<GroupOffset[]>
  /** Resolves with the new offsets. Rejects with `NON_EMPTY_GROUP` while the group has members. */
  resetOffsets(group: string, options: ResetOptions): Promise<PartitionOffset[]>
}

export interface TopicOptions {
  /** Default: the broker's `num.partitions`. */
  readonly partitions?: number | undefined
  /** Default: the broker's `default.replication.factor`. */
  readonly replicationFactor?: number | undefined
  /** Topic settings under Kafka's keys, such as `cleanup.policy`. */
  readonly config?: Readonly<Record<string, string | number | boolean>> | undefined
}

export interface TopicListing {
  readonly name: string
  /** The number of partitions. */
  readonly partitions: number
}

export interface GroupListing {
  readonly id: string
  /** Kafka's name, such as `Stable` or `Empty`. Null if the broker does not tell it. */
  readonly state: string | null
  /** `classic` or `consumer`, after the group's protocol, or `share` for a queue's workers. Kafka also has `streams`. */
  readonly type: string
}

export interface GroupOffset {
  readonly topic: string
  readonly partition: number
  /** The next offset that the group reads. Null if nothing is committed. */
  readonly offset: number | null
  /** The offset that the next record gets. Null while the partition's leader does not tell it. */
  readonly endOffset: number | null
  /** Null if one of the two is null. */
  readonly lag: number | null
  /** Set if the coordinator could not prove that it still leads, as on a cluster's last node. The offsets may be too low. */
  readonly unconfirmed?: boolean
}

export interface PartitionOffset {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

export type ResetOptions =
  | {
      readonly topics: string | readonly string[]
      /** A date means the first record at or after it, or else the end. */
      readonly to: 'earliest' | 'latest' | Date
    }
  | { readonly topics?: undefined; readonly to: readonly PartitionOffset[] }
