import { buildBatch, type Codec, ErrorCode, type RecordInput } from '../../../foundation/protocol/index.ts'
import { describeConfigs } from '../admin/configs.ts'
import type { Cluster } from '../cluster.ts'
import { RequestRefusedError } from '../errors.ts'
import { partitionOfKey } from './partitioner.ts'
import type { SentRecord } from './pending-batch.ts'
import { heldBytesOf, Producer, type ProducerOptions } from './producer.ts'
import { knownOrCreated, missingPartitionError } from './topic-queue.ts'

export interface TopicWriterOptions extends Pick<ProducerOptions, 'acks' | 'maxBatchBytes'> {
  readonly topic: string
  readonly codec?: Codec
}

interface ProducedRange {
  readonly partition: number
  /** Inclusive; -1 with acks=0, which tells no offsets. */
  readonly firstOffset: number
  /** Inclusive. */
  lastOffset: number
  records: number
}

/** Fills one topic for a tool. After a failure nothing more is written to that partition, so its records have no hole. */
export class TopicWriter {
  readonly partitionCount: number
  /** The topic wasn't there before. */
  readonly isTopicCreated: boolean
  readonly #cluster: Cluster
  readonly #options: TopicWriterOptions
  readonly #producer: Producer
  readonly #produced = new Map<number, ProducedRange>()
  #pendingBytes = 0
  #pending: Promise<void>[] = []
  #failure: { readonly error: unknown } | undefined
  /** Records without a key stay in one partition until the next flush, which gives larger batches. */
  #keylessPartition: number

  /** Creates the topic when the broker does so by itself. Throws `RequestRefusedError`, `UnknownTopicError`. */
  static async open(cluster: Cluster, options: TopicWriterOptions): Promise<TopicWriter> {
    const { topic, isCreated } = await knownOrCreated(cluster, options.topic)
    const writer = new TopicWriter(cluster, options, topic.partitions.length, isCreated)
    await writer.#producer.open(options.topic)
    return writer
  }

  private constructor(cluster: Cluster, options: TopicWriterOptions, partitionCount: number, isTopicCreated: boolean) {
    this.#cluster = cluster
    this.#options = options
    this.partitionCount = partitionCount
    this.isTopicCreated = isTopicCreated
    this.#keylessPartition = cluster.platform.random.int(partitionCount)
    this.#producer = new Producer(cluster, {
      ...options,
      stopsAtFailure: true,
      findTopic: (name) => cluster.topic(name),
    })
  }

  /** Size of the records that were added since the last `flush`. */
  get pendingBytes(): number {
    return this.#pendingBytes
  }

  /** Offset ranges acknowledged so far, by partition. */
  get produced(): readonly ProducedRange[] {
    return [...this.#produced.values()].sort((left, right) => left.partition - right.partition)
  }

  /** Throws `RequestRefusedError` if the topic has no such partition. */
  checkPartition(partition: number): void {
    if (partition >= this.partitionCount)
      throw missingPartitionError(this.#options.topic, partition, this.partitionCount)
  }

  /** Throws `RequestRefusedError` if the record alone exceeds the topic's limit. `location` names the record. */
  async checkSize(record: RecordInput, location: string): Promise<void> {
    const { topic, codec = 'none' } = this.#options
    // A user may be allowed to write to a topic but not to read its settings.
    const configs = await describeConfigs(this.#cluster, { kind: 'topic', name: topic }).catch(() => [])
    const limit = Number(configs.find(({ key }) => key === 'max.message.bytes')?.value ?? Number.POSITIVE_INFINITY)
    const { length } = buildBatch({ records: [record], codec })
    if (length <= limit) return
    const message = `The record has ${length} bytes, but ${topic} has max.message.bytes=${limit}`
    throw new RequestRefusedError(location, ErrorCode.MESSAGE_TOO_LARGE, message)
  }

  /** `partition` when it is given, else by the key's hash, else any. Throws `RequestRefusedError` for one that isn't there. */
  add({ timestamp, key = null, value, headers }: RecordInput, wanted?: number): void {
    const partition = wanted ?? (key === null ? this.#keylessPartition : partitionOfKey(key, this.partitionCount))
    this.checkPartition(partition)
    const record = { timestamp, key, value, headers, partition }
    this.#pendingBytes += heldBytesOf(record)
    this.#pending.push(this.#producer.send(this.#options.topic, record).then(this.#count, this.#noteFailure))
  }

  /** Resolves once everything that was added is acknowledged. Throws the first failure since the last flush. */
  async flush(): Promise<void> {
    const pending = this.#pending
    this.#pending = []
    this.#pendingBytes = 0
    this.#keylessPartition = (this.#keylessPartition + 1) % this.partitionCount
    await Promise.all(pending)
    const failure = this.#failure
    this.#failure = undefined
    if (failure !== undefined) throw failure.error
  }

  readonly #count = ({ partition, offset }: SentRecord): void => {
    const range = this.#produced.get(partition) ?? { partition, firstOffset: offset, lastOffset: offset, records: 0 }
    range.lastOffset = Math.max(range.lastOffset, offset)
    if (range.records++ === 0) this.#produced.set(partition, range)
  }

  readonly #noteFailure = (error: unknown): void => {
    this.#failure ??= { error }
  }
}
