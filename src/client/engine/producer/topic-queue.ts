import { Deque, isTrue } from '../../../foundation/base/index.ts'
import { ErrorCode } from '../../../foundation/protocol/index.ts'
import { describeConfigs } from '../admin/configs.ts'
import type { Cluster, TopicMetadata } from '../cluster.ts'
import { RequestRefusedError, UnknownTopicError } from '../errors.ts'
import { PartitionQueue, type ProducerIdentity, type QueueSettings } from './partition-queue.ts'
import { partitionOfKey } from './partitioner.ts'
import type { OutgoingRecord, Settle } from './pending-batch.ts'

/** Returns the partition of a record, or undefined for the default. */
export type Partitioner = (record: OutgoingRecord, topic: TopicMetadata) => number | undefined

export interface TopicSettings extends QueueSettings {
  readonly partitioner: Partitioner | undefined
  findTopic(name: string): Promise<TopicMetadata>
  /** A topic has been re-created, or may have been. */
  onReplaced(): void
}

/** A call that waits for its serializer, for the topic's metadata or for room, or behind such a call. */
export interface WaitingCall {
  /** Undefined until an asynchronous serializer has returned. */
  record: OutgoingRecord | undefined
  readonly timestamp: number
  /** The monotonic time of the call, and its awake time. */
  readonly calledAtMs: number
  readonly sinceMs: number
  /** Undefined once the call has failed or has entered a batch. */
  settle: Settle | undefined
  sizeBytes: number
}

/** Records without a key move on to the next partition when the batch has this size, as in Java's producer. */
const stickyBytes = 16 * 1024

/** A producer's state for one topic. */
export class TopicQueue {
  readonly name: string
  /** In the order of the calls. */
  readonly waiting = new Deque<WaitingCall>()
  metadata: TopicMetadata | undefined
  /** Monotonic start of the last `load` that has ended. */
  loadedAtMs = Number.NEGATIVE_INFINITY
  /** The same, without a first `load` that the cluster's cache has served. */
  askedAtMs = Number.NEGATIVE_INFINITY
  /** The producer never forgets this topic. */
  isPinned = false
  readonly #cluster: Cluster
  readonly #settings: TopicSettings
  readonly #queues: PartitionQueue[] = []
  #loading: Promise<void> | undefined
  #stickyPartition: number
  #wasMissing = false
  #seenResponses = 0

  constructor(cluster: Cluster, name: string, settings: TopicSettings) {
    this.#cluster = cluster
    this.name = name
    this.#settings = settings
    this.#stickyPartition = cluster.platform.random.int(2 ** 16)
  }

  get isLoading(): boolean {
    return this.#loading !== undefined
  }

  /** A topic in use loads its metadata twice a minute. */
  isIdleSince(timeMs: number): boolean {
    const isBusy = this.isPinned || this.isLoading || this.waiting.length > 0
    return this.loadedAtMs < timeMs && !isBusy && this.#queues.every(({ isDisposable }) => isDisposable)
  }

  /** The highest epoch that a partition has used with `identity`, or -1. */
  epochWith(identity: ProducerIdentity | undefined): number {
    return this.#queues.reduce((highest, queue) => Math.max(highest, queue.epochWith(identity)), -1)
  }

  /** -1 if the partition has no leader, and undefined if the topic has no such partition. */
  leaderOf(partition: number): number | undefined {
    return this.metadata?.partitions[partition]?.leaderId
  }

  /** The queue for a record. Requires `metadata`. Throws if the partition does not exist. */
  queueFor(record: OutgoingRecord): PartitionQueue {
    const metadata = this.metadata!
    const { length } = metadata.partitions
    const { key = null } = record
    const partition =
      this.#settings.partitioner?.(record, metadata) ??
      record.partition ??
      (key === null ? this.#nextSticky(length) : partitionOfKey(key, length))
    if (partition >= length) throw missingPartitionError(this.name, partition, length)
    this.#queues[partition] ??= new PartitionQueue({ topic: this.name, partition }, this.#settings)
    return this.#queues[partition]
  }

  /** Reads the metadata. Concurrent callers share one request. */
  load(): Promise<void> {
    this.#loading ??= this.#load()
    return this.#loading
  }

  /** Takes over what other calls have learned. */
  adoptCached(): void {
    const cached = this.#cluster.cachedTopic(this.name)
    if (cached !== undefined && this.metadata !== undefined) this.#adopt(cached)
  }

  /** Takes over a newer response, because another call may have recreated the topic. Cheap enough for every record. */
  followCache(): void {
    const { metadataResponses } = this.#cluster
    if (metadataResponses === this.#seenResponses) return
    this.#seenResponses = metadataResponses
    // A retry of any call empties the cache, but its last entry is still newer than this one.
    const last = this.#cluster.lastKnownTopic(this.name)
    if (last !== undefined && this.metadata !== undefined && last !== this.metadata) this.#adopt(last)
  }

  onReplaced(): void {
    for (const queue of this.#queues) queue?.onTopicReplaced()
    this.#settings.onReplaced()
  }

  /** A broker lacks the topic. It may only be behind, or belong to a new cluster under the old cluster id. */
  onMissing(): void {
    if (!this.#wasMissing) this.#settings.onReplaced()
    this.#wasMissing = true
  }

  async #load(): Promise<void> {
    const startMs = this.#settings.clock.monotonic()
    const isKnown = this.metadata !== undefined
    const asks = isKnown || this.#cluster.cachedTopic(this.name) === undefined
    try {
      if (isKnown) await this.#cluster.refresh([this.name])
      const refreshed = isKnown ? this.#cluster.cachedTopic(this.name) : undefined
      this.#adopt(refreshed ?? (await this.#settings.findTopic(this.name)))
    } finally {
      this.loadedAtMs = startMs
      if (asks) this.askedAtMs = startMs
      this.#loading = undefined
    }
  }

  #adopt(metadata: TopicMetadata): void {
    if (this.metadata !== undefined && metadata.topicId !== this.metadata.topicId) this.onReplaced()
    this.#wasMissing = false
    this.metadata = metadata
  }

  /** Passes over partitions that cannot be written at the moment. */
  #nextSticky(count: number): number {
    const current = this.#stickyPartition % count
    const openBytes = this.#queues[current]?.openBytes ?? 0
    if (openBytes > 0 && openBytes < stickyBytes && this.#isWritable(current)) return current
    let next = (current + 1) % count
    for (let tries = 0; tries < count && !this.#isWritable(next); tries++) next = (next + 1) % count
    this.#stickyPartition = next
    return next
  }

  #isWritable(partition: number): boolean {
    return this.leaderOf(partition)! >= 0 && this.#queues[partition]?.outage === undefined
  }
}

/** A partitioner that takes a record's partition modulo the count, for copies of records from another topic. */
export const wrappedPartition: Partitioner = ({ partition }, { partitions }) =>
  partition === undefined ? undefined : partition % partitions.length

export function missingPartitionError(topic: string, partition: number, count: number): RequestRefusedError {
  const message = `The topic has partitions 0 to ${count - 1}`
  return new RequestRefusedError(`Partition ${partition} of ${topic}`, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, message)
}

/** Asks without auto-creation first, to learn whether the topic existed. */
export async function knownOrCreated(
  cluster: Cluster,
  name: string,
): Promise<{ topic: TopicMetadata; isCreated: boolean }> {
  try {
    return { topic: await cluster.topic(name), isCreated: false }
  } catch (unknown) {
    if (!(unknown instanceof UnknownTopicError)) throw unknown
    const endMs = cluster.awake.clock.monotonic() + cluster.timeoutMs
    for (let isCreating = false; ;) {
      try {
        return { topic: await cluster.topic(name, { create: true }), isCreated: true }
      } catch (error) {
        const isStillUnknown =
          error instanceof RequestRefusedError && error.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        if (!isStillUnknown) throw error
      }
      if (!cluster.isService || cluster.awake.clock.monotonic() >= endMs) throw unknown
      isCreating ||= await createsTopics(cluster)
      if (!isCreating) throw unknown
    }
  }
}

/** A busy broker answers like one that creates no topics. False also if the user may not read the broker's settings. */
async function createsTopics(cluster: Cluster): Promise<boolean> {
  const [nodeId] = cluster.addresses.keys()
  const settings = await describeConfigs(cluster, { kind: 'broker', name: `${nodeId}` }).catch(() => [])
  return settings.some(({ key, value }) => key === 'auto.create.topics.enable' && isTrue(value))
}
