import type { GroupState, GroupType } from '../../broker/coordinators/group/index.ts'
import type { AnyJson } from '../../foundation/base/index.ts'
import type { BrokerRecord } from './broker-record.ts'

/**
 * Writes, reads and waits for topics and groups, without a Kafka client. Logins, ACLs and injected faults do not apply.
 * Every method rejects with an `ObservationError`. After a timeout, its message describes the state that was found.
 */
export interface TestHelpers {
  /** The addresses for clients, separated by commas: `localhost:54321`. */
  readonly bootstrapServers: string
  /** The same addresses as a list: `new Kafka({ brokers: broker.brokers })`. */
  readonly brokers: string[]
  /**
   * Writes records as a producer with acks=all does, and returns them with their partitions and offsets. A missing topic
   * is created if `auto.create.topics.enable` allows it.
   */
  produce(
    topic: string,
    records: RecordToProduce | readonly RecordToProduce[],
    options?: ProduceOptions,
  ): Promise<BrokerRecord[]>
  /** All committed records of a topic, by partition and offset. `Value` is the type of their `valueJson` and `valueDecoded`. */
  records<Value = AnyJson>(topic: string, options?: RecordsOptions<Value>): Promise<BrokerRecord<Value>[]>
  /**
   * Waits until a topic has `count` records or more, and returns them. A function in place of `count` waits for one
   * record that satisfies it, and returns all that do.
   */
  waitForRecords<Value = AnyJson>(
    topic: string,
    count: number | RecordPredicate<Value>,
    options?: WaitForRecordsOptions<Value>,
  ): Promise<BrokerRecord<Value>[]>
  /** Waits until a group is in this state, and returns the group. */
  waitForGroup(groupId: string, state: GroupStateName, options?: WaitForGroupOptions): Promise<ObservedGroup>
  /** Waits until a group is Stable and has fetched every assigned partition. Its consumers get all later records. */
  waitForConsumers(groupId: string, options?: WaitForConsumersOptions): Promise<ObservedGroup>
  /** Waits until a group has committed past the last record of every partition of its topics. */
  waitForCatchUp(groupId: string, options?: WaitForCatchUpOptions): Promise<void>
  /** Counts the records of a topic by their state in a share group. */
  queue(groupId: string, topic: string, options?: WaitOptions): Promise<ObservedQueue>
  /** Waits until a share group has finished every record of a topic, and returns the counts. */
  waitForQueue(groupId: string, topic: string, options?: WaitOptions): Promise<ObservedQueue>
  /** Uploads all records of a tiered topic, and deletes its local segments. Consumers then read them from the store. */
  tier(topic: string, options?: WaitOptions): Promise<void>
}

export interface WaitOptions {
  /** Milliseconds of real time. The default, 4000, is below the test timeout of vitest and Jest. */
  readonly timeoutMs?: number
}

export interface ProduceOptions extends WaitOptions {
  /** Writes each key with a registered schema. Null stays null. */
  readonly keySchema?: SchemaChoice
  /** Writes each value with a registered schema. Null stays a tombstone. */
  readonly valueSchema?: SchemaChoice
  /** The message of a Protobuf schema. Defaults to its first. */
  readonly keyMessage?: string
  readonly valueMessage?: string
}

/** A subject, for its latest version, or an id. `true` is the topic's subject, such as `orders-value`. */
export type SchemaChoice = true | string | number

/** Text is written as UTF-8, and bytes as they are. An object, array, number or boolean is written as JSON. */
export type RecordContent = string | Uint8Array | object | number | bigint | boolean | null

export interface RecordToProduce {
  readonly key?: RecordContent | undefined
  /** Null is a tombstone. */
  readonly value: RecordContent
  /** A list repeats the header, as in kafkajs. */
  readonly headers?: Readonly<Record<string, RecordContent>> | undefined
  /** Defaults to the partition that Kafka's Java producer chooses for the key, and to 0 without a key. */
  readonly partition?: number | undefined
  /** A Date, or milliseconds since 1970. Defaults to the broker's time. */
  readonly timestamp?: Date | number | undefined
}

/** Called once for each record. An exception rejects the call that it was given to. */
export type RecordPredicate<Value = AnyJson> = (record: BrokerRecord<Value>) => unknown

/** A consumer's `isolation.level`. 'read_uncommitted' includes open and aborted transactions. */
export type IsolationLevel = 'read_committed' | 'read_uncommitted'

/** The timeout of `records` applies only while a partition has no leader. */
export interface RecordsOptions<Value = AnyJson> extends WaitOptions {
  /** Defaults to 'read_committed'. */
  readonly isolationLevel?: IsolationLevel
  /** Counts and returns only the records of this partition. */
  readonly partition?: number
  /** Counts and returns only the records that satisfy this function, which may be async. */
  readonly where?: RecordPredicate<Value>
}

export type WaitForRecordsOptions<Value = AnyJson> = RecordsOptions<Value>

export interface WaitForGroupOptions extends WaitOptions {
  /** The exact number of members to wait for. */
  readonly members?: number
  /** The type to wait for. 'consumer' is the protocol of KIP-848. */
  readonly type?: GroupType
}

export type WaitForConsumersOptions = Omit<WaitForGroupOptions, 'type'>

export interface WaitForCatchUpOptions extends WaitOptions {
  /** Defaults to the topics that the group is assigned or has committed offsets for. */
  readonly topics?: readonly string[]
  /** Defaults to 'read_committed'. */
  readonly isolationLevel?: IsolationLevel
}

/** The state of a group. Dead means that the group does not exist. */
export type GroupStateName = GroupState

/** A group of any type. */
export interface ObservedGroup {
  readonly groupId: string
  /** Null if there is no such group. */
  readonly type: GroupType | null
  /** Dead: there is no such group. Reconciling lasts until every member has its assignment. */
  readonly state: GroupState
  /** 'consumer' for consumers, 'share' for a share group; '' when there is no group, or it has only committed offsets. */
  readonly protocolType: string
  /** The assignor in use; '' unless the group is Stable. */
  readonly protocol: string
  readonly members: readonly ObservedMember[]
}

export interface ObservedMember {
  readonly memberId: string
  readonly groupInstanceId: string | null
  readonly clientId: string
  readonly clientHost: string
  /** Its latest assignment. Empty unless the protocol type is 'consumer' or 'share'. */
  readonly assignment: readonly { readonly topic: string; readonly partitions: readonly number[] }[]
}

/** Records by their state in a share group. */
export interface QueueCounts {
  /** The unfinished records: `available` plus `acquired`. A partition that the group has never read counts whole. */
  readonly lag: number
  readonly available: number
  /** Locked by a member. */
  readonly acquired: number
  /** Jobs that have succeeded. This and the following counts restart at 0 with a new leader, or a reset of offsets. */
  readonly done: number
  /** Jobs that have failed for good. */
  readonly failed: number
  /** Kafka's view, which includes cancelled jobs, and failed ones whose dead letter a worker wrote. */
  readonly accepted: number
  /** Rejected, or past the delivery limit. */
  readonly archived: number
  /** The archived records that the broker wrote to the dead-letter topic. */
  readonly deadLettered: number
}

export interface QueuePartition extends QueueCounts {
  readonly partition: number
  /** All records before it are finished. Null until the group has read the partition. */
  readonly startOffset: number | null
}

/** One topic as a share group reads it. The counts are sums over its partitions. */
export interface ObservedQueue extends QueueCounts {
  readonly groupId: string
  readonly topic: string
  readonly partitions: readonly QueuePartition[]
}
