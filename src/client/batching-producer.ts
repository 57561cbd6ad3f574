import { Deque } from '../base/index.ts'
import { nextTurn } from '../platform/index.ts'
import { ErrorCode, type RecordInput } from '../protocol/index.ts'
import type { Cluster, TopicMetadata } from './cluster.ts'
import { RequestRefusedError, UnknownTopicError } from './errors.ts'
import { partitionOfKey } from './partitioner.ts'
import { maxBatchBytes, Producer, recordSizeOf } from './producer.ts'

/** A record that waits for its batch. */
interface Entry {
  readonly record: RecordInput
  readonly sinceMs: number
  readonly resolve: () => void
  readonly reject: (error: unknown) => void
}

/** The records of one partition. A lane has its own producer id, so that its failure does not concern the others. */
interface Lane {
  readonly partition: number
  readonly waiting: Deque<Entry>
  producer: Producer | undefined
  hasFailed: boolean
  sending: Promise<void> | undefined
}

const metadataMaxAgeMs = 30_000

/** The broker has stored nothing of the batch, because of one record in it or its size. */
const badRecordCodes: ReadonlySet<number> = new Set([
  ErrorCode.MESSAGE_TOO_LARGE,
  ErrorCode.RECORD_LIST_TOO_LARGE,
  ErrorCode.INVALID_RECORD,
  // A full schedule topic refuses new ids, but takes a cancellation.
  ErrorCode.POLICY_VIOLATION,
])
/** The broker has stored nothing, because it has forgotten the producer: it was idle, or the topic was made again. */
const forgottenCodes: ReadonlySet<number> = new Set([
  ErrorCode.UNKNOWN_PRODUCER_ID,
  ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
])

/**
 * An idempotent producer for many concurrent callers, and for the life of a process. Each record has its own result.
 * Records that arrive while a batch is under way form the next one, so nothing lingers.
 */
export class BatchingProducer {
  readonly #cluster: Cluster
  readonly #topic: string
  readonly #prepare: () => Promise<unknown>
  readonly #lanes = new Map<number, Lane>()
  #partitions: TopicMetadata['partitions'] | undefined
  #opening: Promise<void> | undefined
  #refreshAtMs = 0
  #nextKeyless: number

  /** `prepare` checks or creates the topic. It is called before the first record, and again after a failure. */
  constructor(cluster: Cluster, topic: string, prepare: () => Promise<unknown>) {
    this.#cluster = cluster
    this.#topic = topic
    this.#prepare = prepare
    this.#nextKeyless = cluster.platform.random.int(2 ** 16)
  }

  /** Prepares the topic and reads its partitions. `send` does that too, if it is needed. */
  open(): Promise<void> {
    this.#opening ??= this.#open()
    return this.#opening
  }

  /**
   * Resolves when all in-sync replicas have the record. After a timeout it may still have been stored. Without
   * `partition` the key decides, and records without a key take turns. `partition` is taken modulo the count.
   */
  send(record: RecordInput, partition?: number): Promise<void> {
    const sinceMs = this.#cluster.platform.clock.monotonic()
    // Every record takes this step, so that none overtakes those that wait for `open`.
    return this.open().then(() => {
      if (sinceMs >= this.#refreshAtMs) void this.#refresh()
      const lane = this.#laneOf(this.#choose(record.key ?? null, partition))
      return new Promise((resolve, reject) => {
        lane.waiting.pushBack({ record, sinceMs, resolve, reject })
        lane.sending ??= this.#drain(lane)
      })
    })
  }

  /** Resolves when every record has its result. */
  async idle(): Promise<void> {
    await this.#opening?.catch(() => undefined)
    await nextTurn(this.#cluster.platform.timers)
    await Promise.all([...this.#lanes.values()].map(({ sending }) => sending))
  }

  async #open(): Promise<void> {
    try {
      await this.#cluster.retrying(this.#prepare)
      this.#partitions = (await this.#cluster.topic(this.#topic)).partitions
      this.#refreshAtMs = this.#cluster.platform.clock.monotonic() + metadataMaxAgeMs
    } catch (error) {
      this.#opening = undefined
      throw error
    }
  }

  /** Learns of new partitions and lost leaders. A failure here shows in the batches too. */
  async #refresh(): Promise<void> {
    this.#refreshAtMs = this.#cluster.platform.clock.monotonic() + metadataMaxAgeMs
    const reading = this.#cluster.refresh([this.#topic]).then(() => this.#cluster.topic(this.#topic))
    this.#partitions = (await reading.catch(() => undefined))?.partitions ?? this.#partitions
  }

  #choose(key: Uint8Array | null, wanted: number | undefined): number {
    const partitions = this.#partitions!
    if (wanted !== undefined) return wanted % partitions.length
    if (key !== null) return partitionOfKey(key, partitions.length)
    for (let tries = 1; ; tries++) {
      const { partition, leaderId } = partitions[this.#nextKeyless++ % partitions.length]!
      if (leaderId >= 0 || tries > partitions.length) return partition
    }
  }

  #laneOf(partition: number): Lane {
    const lane = this.#lanes.get(partition) ?? {
      partition,
      waiting: new Deque<Entry>(),
      producer: undefined,
      hasFailed: false,
      sending: undefined,
    }
    this.#lanes.set(partition, lane)
    return lane
  }

  async #drain(lane: Lane): Promise<void> {
    const { waiting } = lane
    do {
      // The callers of the last batch add their next records in this turn.
      await nextTurn(this.#cluster.platform.timers)
      const batch: Entry[] = []
      for (let sizeBytes = 0; waiting.length > 0; batch.push(waiting.popFront()!)) {
        sizeBytes += recordSizeOf(waiting.front()!.record)
        if (sizeBytes > maxBatchBytes && batch.length > 0) break
      }
      await this.#write(lane, batch, true)
    } while (waiting.length > 0)
    lane.sending = undefined
  }

  /** Gives each entry its result. */
  async #write(lane: Lane, batch: readonly Entry[], mayRepeat: boolean): Promise<void> {
    try {
      lane.producer ??= await this.#openProducer(lane)
      for (const { record } of batch) lane.producer.add(record, lane.partition)
      await lane.producer.flush()
      for (const { resolve } of batch) resolve()
    } catch (error) {
      const errorCode = error instanceof RequestRefusedError ? error.errorCode : ErrorCode.NONE
      if (badRecordCodes.has(errorCode)) {
        if (batch.length === 1) return batch[0]!.reject(error)
        await this.#write(lane, batch.slice(0, batch.length >> 1), mayRepeat)
        return await this.#write(lane, batch.slice(batch.length >> 1), mayRepeat)
      }
      // The batch may be stored. The broker would drop the next one with the same sequence numbers as its duplicate.
      lane.producer = undefined
      lane.hasFailed = true
      this.#refreshAtMs = 0
      if (mayRepeat && (error instanceof UnknownTopicError || forgottenCodes.has(errorCode))) {
        return await this.#write(lane, batch, false)
      }
      for (const { reject } of batch) reject(error)
      // Without this, each further batch would wait for a timeout of its own.
      const oldestMs = this.#cluster.platform.clock.monotonic() - this.#cluster.timeoutMs
      while ((lane.waiting.front()?.sinceMs ?? oldestMs) < oldestMs) lane.waiting.popFront()!.reject(error)
    }
  }

  async #openProducer({ hasFailed }: Lane): Promise<Producer> {
    if (hasFailed) await this.#cluster.retrying(this.#prepare)
    // This throws for a missing topic, which `Producer.open` would create with default settings.
    await this.#cluster.topic(this.#topic)
    return await Producer.open(this.#cluster, { topic: this.#topic, acks: -1, codec: 'none' })
  }
}
