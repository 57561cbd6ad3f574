import { channel } from 'node:diagnostics_channel'
import { partitionName, type TopicPartition } from '../../../foundation/base/index.ts'
import type { Timer } from '../../../foundation/platform/index.ts'
import {
  apis,
  type Codec,
  copyHeaders,
  EncodedHeaders,
  ErrorCode,
  headersSizeOf,
  type RecordPart,
} from '../../../foundation/protocol/index.ts'
import { ClientError, clientErrorOf } from '../client-error.ts'
import type { Cluster, TopicMetadata } from '../cluster.ts'
import type { BrokerConnection } from '../connection.ts'
import { expectNoError, RequestRefusedError, UnknownTopicError } from '../errors.ts'
import { BrokerLink, type TakenBatch } from './broker-link.ts'
import type { PartitionQueue, ProducerIdentity, Room } from './partition-queue.ts'
import { type OutgoingRecord, promiseBytes, type SentRecord, type Settle } from './pending-batch.ts'
import { SpareMemory } from './spare-memory.ts'
import {
  knownOrCreated,
  missingPartitionError,
  type Partitioner,
  TopicQueue,
  type TopicSettings,
  type WaitingCall,
} from './topic-queue.ts'

export interface ProducerOptions {
  /** Default: -1, all in-sync replicas. Only then is the producer idempotent, and retries a batch that may be stored. */
  readonly acks?: -1 | 0 | 1
  readonly codec?: Codec | undefined
  readonly partitioner?: Partitioner | undefined
  /** Limit for the unfinished batches. Default: none, for a caller that bounds them itself. */
  readonly maxBufferBytes?: number | undefined
  /** The topic's limit. Batches stay within it, and a single record that exceeds it is compressed until it fits. */
  readonly maxBatchBytes?: number | undefined
  /** Called before a topic's first record, and when the topic is gone. By default the broker may create the topic. */
  readonly findTopic?: (name: string) => Promise<TopicMetadata>
  /** A failed batch also fails all later records of its partition. By default a bad record fails alone. */
  readonly stopsAtFailure?: boolean
  /** Makes the error with which a record is rejected. Default: the error itself. */
  readonly errorOf?: (error: unknown, mayBeStored: boolean) => unknown
}

/** A transactional producer's view of its current transaction. */
export interface ProducerTransaction {
  readonly transactionalId: string
  readonly identity: ProducerIdentity
  readonly produceVersion: number
  /** False until the coordinator knows that the transaction writes to the partition. */
  includes(topicPartition: TopicPartition): boolean
  include(topicPartitions: readonly TopicPartition[]): Promise<void>
}

/** Below the 1 MiB that brokers accept by default. */
const defaultBatchBytes = 900 * 1024
/** The bytes of a request for one batch, apart from its records and its topic's name. */
const batchFrameBytes = 20
/**
 * By default a broker closes the connection for a request above 100 MiB. Retries of such a batch would hold up all other
 * records until the timeout. A larger `maxBufferBytes` raises this limit.
 */
const maxSentBatchBytes = 98 * 1024 * 1024
/** Calls that wait for room hold memory too. Beyond this, or `maxBufferBytes` if that is more, they fail at once. */
const maxWaitingBytes = 256 * 1024 * 1024
const metadataMaxAgeMs = 30_000
/** As `metadata.max.idle.ms` of Java's producer. */
const maxTopicIdleMs = 300_000
/** Half of all epochs. A partition needs the others for its own failures. */
const maxFirstEpoch = 2 ** 14
const maxSweepIntervalMs = 500
/** Version 12 differs only for transactions, and version 13 names topics by id. */
const plainProduceVersion = 11
const notIdempotent: ProducerIdentity = { producerId: -1, producerEpoch: -1 }

const retryChannel = channel('rookery.client.retry')

/** The executor of every record's promise. One shared function spares a closure for each record. */
let capturedSettle: Settle
function captureSettle(settle: Settle): void {
  capturedSettle = settle
}

/**
 * A producer for many topics and concurrent callers. A record fails after the cluster's `timeoutMs` without progress. The
 * application's blocking, a quota's throttle and the wait behind records that are acknowledged do not count. The producer
 * holds no timer while it is idle, so it needs no closing.
 */
export class Producer {
  readonly #cluster: Cluster
  readonly #options: ProducerOptions
  readonly #transaction: ProducerTransaction | undefined
  readonly #settings: TopicSettings
  readonly #maxBufferBytes: number
  readonly #topics = new Map<string, TopicQueue>()
  /** Topics with waiting calls. */
  readonly #blocked = new Set<TopicQueue>()
  /** Partitions with unfinished batches. The one that was served last is at the end. */
  readonly #active = new Map<PartitionQueue, TopicQueue>()
  readonly #links = new Map<number, BrokerLink>()
  #waitingBytes = 0
  #ownIdentity: ProducerIdentity | undefined
  /** The cluster that has given out `#ownIdentity`. */
  #clusterId: string | null | undefined
  /** A producer id, or a partition's addition to the transaction, is being requested. */
  #isPreparing = false
  #isScheduled = false
  /** Open batches wait for a response, unless further records make them large enough. */
  #isHoldingBack = false
  #forgetAtMs = 0
  #sweepTimer: Timer | undefined
  #idle: PromiseWithResolvers<void> | undefined
  #abandoned: { readonly error: unknown } | undefined

  constructor(cluster: Cluster, options: ProducerOptions = {}, transaction?: ProducerTransaction) {
    this.#cluster = cluster
    this.#options = options
    this.#transaction = transaction
    this.#maxBufferBytes = options.maxBufferBytes ?? Number.POSITIVE_INFINITY
    this.#ownIdentity = (options.acks ?? -1) === -1 ? undefined : notIdempotent
    this.#settings = {
      clock: cluster.platform.clock,
      awakeClock: cluster.awake.clock,
      buffer: { bytes: 0, spare: new SpareMemory() },
      firstEpochs: new WeakMap(),
      maxBatchBytes: Math.min(defaultBatchBytes, options.maxBatchBytes ?? defaultBatchBytes),
      isTransactional: transaction !== undefined,
      stopsAtFailure: transaction !== undefined || options.stopsAtFailure === true,
      errorOf: options.errorOf ?? ((error) => error),
      partitioner: options.partitioner,
      findTopic: options.findTopic ?? (async (name) => (await knownOrCreated(cluster, name)).topic),
      onReplaced: () => this.#dropIdentity(),
    }
  }

  /** Reads a topic's metadata, and keeps the topic also while it is idle. `send` needs no such call. */
  async open(topic: string): Promise<void> {
    this.#topicOf(topic).isPinned = true
    await this.#topicOf(topic).load()
  }

  /**
   * Resolves when the record is acknowledged. The caller may change the record's bytes as soon as this returns. A promise
   * of a record keeps its place in the order of its topic.
   */
  send(topicName: string, record: OutgoingRecord | Promise<OutgoingRecord>): Promise<SentRecord> {
    const result = new Promise<SentRecord>(captureSettle)
    const settle = capturedSettle
    const topic = this.#topicOf(topicName)
    topic.followCache()
    if (record instanceof Promise || topic.waiting.length > 0 || !this.#mayAdd(topic, record)) {
      this.#addWaiting(topic, record, settle)
    } else {
      this.#add(topic, record, record.timestamp ?? this.#settings.clock.now(), settle)
    }
    return result
  }

  /** Resolves when every record has its result. */
  idle(): Promise<void> {
    this.#idle ??= Promise.withResolvers()
    this.#schedule()
    return this.#idle.promise
  }

  /** Fails every unfinished record with `error`, and all later ones. */
  abandon(error: unknown): void {
    this.#abandoned ??= { error }
    for (const topic of this.#blocked) this.#failWaiting(topic, () => ({ error }))
    for (const queue of this.#active.keys()) queue.failUpTo(Number.POSITIVE_INFINITY, error)
    this.#schedule()
  }

  #topicOf(name: string): TopicQueue {
    let topic = this.#topics.get(name)
    if (topic === undefined) {
      // The first load takes the cache's entry for fresh, and keys would go by an old number of partitions.
      this.#cluster.expireTopic(name, metadataMaxAgeMs)
      topic = new TopicQueue(this.#cluster, name, this.#settings)
      this.#topics.set(name, topic)
    }
    return topic
  }

  #mayAdd({ metadata }: TopicQueue, { partition = 0 }: OutgoingRecord): boolean {
    return metadata !== undefined && partition < metadata.partitions.length && this.#hasRoom()
  }

  #hasRoom(): boolean {
    return this.#settings.buffer.bytes < this.#maxBufferBytes
  }

  #add(topic: TopicQueue, record: OutgoingRecord, timestamp: number, settle: Settle): void {
    try {
      if (this.#abandoned !== undefined) throw this.#abandoned.error
      const queue = topic.queueFor(record)
      if (queue.add(record, timestamp, settle)) this.#active.set(queue, topic)
      else if (!this.#isHoldingBack) return
      this.#schedule()
    } catch (error) {
      settle(Promise.reject(this.#settings.errorOf(error, false)))
    }
  }

  #addWaiting(topic: TopicQueue, given: OutgoingRecord | Promise<OutgoingRecord>, settle: Settle): void {
    const { clock, awakeClock } = this.#settings
    const call: WaitingCall = {
      record: undefined,
      timestamp: clock.now(),
      calledAtMs: clock.monotonic(),
      sinceMs: awakeClock.monotonic(),
      settle,
      sizeBytes: 0,
    }
    const keep = (record: OutgoingRecord) => {
      if (call.settle === undefined) return
      if (this.#waitingBytes > Math.max(maxWaitingBytes, this.#maxBufferBytes)) {
        return this.#endWaiting(call, { error: this.#bufferFullError('and too many calls wait for room') })
      }
      call.record = copyOf(record)
      call.sizeBytes = heldBytesOf(record)
      this.#waitingBytes += call.sizeBytes
    }
    if (given instanceof Promise) {
      void given.then(keep, (error: unknown) => this.#endWaiting(call, { error })).then(() => this.#schedule())
    } else keep(given)
    if (this.#abandoned !== undefined) this.#endWaiting(call, this.#abandoned)
    if (call.settle === undefined) return
    topic.waiting.pushBack(call)
    this.#blocked.add(topic)
    this.#schedule()
  }

  #endWaiting(call: WaitingCall, failure?: { readonly error: unknown }): void {
    if (failure !== undefined) call.settle?.(Promise.reject(this.#settings.errorOf(failure.error, false)))
    call.settle = undefined
    this.#waitingBytes -= call.sizeBytes
    call.sizeBytes = 0
  }

  /** Fails the oldest calls, up to the first for which `failureOf` has no failure. */
  #failWaiting({ waiting }: TopicQueue, failureOf: (call: WaitingCall) => { error: unknown } | undefined): void {
    while (waiting.length > 0) {
      const failure = failureOf(waiting.front()!)
      if (failure === undefined) return
      this.#endWaiting(waiting.popFront()!, failure)
    }
  }

  #schedule(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    this.#cluster.platform.timers.defer(this.#run)
  }

  /**
   * Does all that can be done without waiting. It runs once after each turn of the event loop with a change.
   * A field for speed: as a method it would need a new closure for each run.
   */
  readonly #run = (): void => {
    if (this.#blocked.size > 0) for (const topic of [...this.#blocked]) this.#admit(topic)
    this.#isScheduled = false
    this.#isHoldingBack = false
    const nowMs = this.#settings.clock.monotonic()
    if (nowMs >= this.#forgetAtMs) this.#forgetIdleTopics(nowMs)
    for (const [nodeId, queues] of this.#queuesByLeader(nowMs)) this.#sendTo(nodeId, queues)
    if (this.#active.size > 0 || this.#blocked.size > 0) {
      this.#sweepTimer ??= this.#cluster.awake.timers.set(this.#sweepIntervalMs, () => this.#sweep(), {
        keepsAlive: true,
      })
      return
    }
    this.#sweepTimer?.cancel()
    this.#sweepTimer = undefined
    this.#settings.buffer.spare.clear()
    this.#idle?.resolve()
    this.#idle = undefined
  }

  /** A service may have a topic for each tenant or reply, and never hears that one was deleted. */
  #forgetIdleTopics(nowMs: number): void {
    const { firstEpochs } = this.#settings
    this.#forgetAtMs = nowMs + maxTopicIdleMs
    const identity = this.#identity
    for (const topic of this.#topics.values()) {
      if (!topic.isIdleSince(nowMs - maxTopicIdleMs)) continue
      const epoch = topic.epochWith(identity)
      // The coordinator owns a transaction's epoch, so those sequences must go on.
      if (epoch >= 0 && this.#transaction !== undefined) continue
      if (epoch >= maxFirstEpoch) this.#dropIdentity()
      else if (epoch >= 0) firstEpochs.set(identity!, Math.max(epoch + 1, firstEpochs.get(identity!) ?? 0))
      this.#topics.delete(topic.name)
    }
    // Without the id of any topic, `#checkCluster` could not tell a new cluster from the one that gave the producer id.
    if ([...this.#topics.values()].every(({ metadata }) => metadata === undefined)) this.#dropIdentity()
  }

  /** Moves the waiting calls of a topic into batches, in their order. */
  #admit(topic: TopicQueue): void {
    topic.followCache()
    for (let call = topic.waiting.front(); call !== undefined; call = topic.waiting.front()) {
      const { record, settle } = call
      if (settle !== undefined) {
        if (record === undefined || (topic.metadata !== undefined && !this.#hasRoom())) return
        // A partition that the metadata lacks may be new.
        const mayBeNew = topic.askedAtMs < call.calledAtMs && !this.#mayAdd(topic, record)
        if (topic.metadata === undefined || mayBeNew) {
          this.#loadForWaiting(topic)
          return
        }
        this.#endWaiting(call)
        this.#add(topic, record, record.timestamp ?? call.timestamp, settle)
        // The topic that has filled the buffer is the last to get room again.
        if (!this.#hasRoom() && this.#blocked.delete(topic)) this.#blocked.add(topic)
      }
      topic.waiting.popFront()
    }
    this.#blocked.delete(topic)
    if (topic.metadata === undefined && !topic.isLoading) this.#topics.delete(topic.name)
  }

  #loadForWaiting(topic: TopicQueue): void {
    const onFailure = (error: unknown) => {
      if (topic.metadata !== undefined) return
      // The topic may have been created between the question and a later call, which therefore asks again.
      const untilMs = error instanceof UnknownTopicError ? topic.loadedAtMs : Number.POSITIVE_INFINITY
      this.#failWaiting(topic, (call) => (call.calledAtMs <= untilMs ? { error } : undefined))
    }
    void topic
      .load()
      .catch(onFailure)
      .then(() => this.#schedule())
  }

  /** The partitions that may send. For the others, starts whatever they wait for. */
  #queuesByLeader(nowMs: number): Map<number, PartitionQueue[]> {
    const byLeader = new Map<number, PartitionQueue[]>()
    const unprepared: PartitionQueue[] = []
    // For speed: `for...of` would allocate a pair for each entry.
    this.#active.forEach((topic, queue) => {
      const { isEmpty } = queue
      if (isEmpty) this.#active.delete(queue)
      if (isEmpty || queue.isPaused) return
      if (nowMs - topic.loadedAtMs > metadataMaxAgeMs) this.#refresh(topic)
      if (this.#ownIdentity !== undefined && queue.needsOtherIdThan(this.#ownIdentity)) this.#ownIdentity = undefined
      const leaderId = topic.leaderOf(queue.partition) ?? -1
      if (leaderId < 0) void this.#recover(queue, leaderId, leaderlessError(topic, queue))
      else if (this.#identity === undefined || this.#transaction?.includes(queue) === false) unprepared.push(queue)
      else if (!byLeader.has(leaderId)) byLeader.set(leaderId, [queue])
      // The time of a retry is running, so it does not wait for its turn.
      else if (queue.isFailing) byLeader.get(leaderId)!.unshift(queue)
      else byLeader.get(leaderId)!.push(queue)
    })
    if (unprepared.length > 0) void this.#prepare(unprepared)
    return byLeader
  }

  get #identity(): ProducerIdentity | undefined {
    return this.#transaction?.identity ?? this.#ownIdentity
  }

  async #prepare(queues: readonly PartitionQueue[]): Promise<void> {
    if (this.#isPreparing) return
    this.#isPreparing = true
    const startMs = this.#settings.awakeClock.monotonic()
    this.#clusterId ??= this.#cluster.clusterId
    try {
      if (this.#transaction === undefined) this.#ownIdentity = await requestIdentity(this.#cluster)
      else await this.#transaction.include(queues)
    } catch (error) {
      for (const queue of queues) queue.failUpTo(startMs, error)
    }
    this.#isPreparing = false
    this.#schedule()
  }

  /** A new cluster gives out the same producer ids again, and would take another producer's batch for a repeat of ours. */
  #dropIdentity(): void {
    if (this.#ownIdentity !== notIdempotent) this.#ownIdentity = undefined
  }

  /** A new connection may lead to a new cluster. Images and scripts often fix the cluster id, so the topics' ids count too. */
  async #checkCluster(connection: BrokerConnection): Promise<void> {
    // A coordinator refuses the id of another cluster.
    if (this.#transaction !== undefined || this.#ownIdentity === notIdempotent) return
    const known = [...this.#topics.values()].filter(({ metadata }) => metadata !== undefined)
    const { clusterId, topics } = await this.#cluster.refreshAt(
      connection,
      known.map(({ name }) => name),
    )
    const isOtherCluster = (this.#clusterId ?? clusterId) !== clusterId
    this.#clusterId = clusterId
    for (const topic of known) {
      if (isOtherCluster) topic.onReplaced()
      topic.adoptCached()
    }
    for (const { name, errorCode } of topics) {
      if (errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) this.#topics.get(name!)?.onMissing()
    }
  }

  #sendTo(nodeId: number, queues: readonly PartitionQueue[]): void {
    const link = this.#links.get(nodeId) ?? this.#addLink(nodeId)
    if (!link.isConnected) return void link.connect(queues)
    const nowMs = this.#settings.clock.monotonic()
    while (link.hasRoom(nowMs)) {
      if (link.holdsBack(queues, nowMs)) {
        this.#isHoldingBack = true
        return
      }
      const taken = this.#takeBatches(nodeId, queues, nowMs, { bytes: link.requestBytes, isEmpty: true })
      if (taken.length === 0) return
      void link.send(taken, {
        acks: this.#options.acks ?? -1,
        transactionalId: this.#transaction?.transactionalId ?? null,
        newestVersion: this.#transaction?.produceVersion ?? plainProduceVersion,
      })
    }
  }

  #takeBatches(nodeId: number, queues: readonly PartitionQueue[], nowMs: number, room: Room): TakenBatch[] {
    const identity = this.#identity
    const stamps = { codec: this.#options.codec ?? 'none', transactional: this.#transaction !== undefined }
    const taken: TakenBatch[] = []
    if (identity === undefined) return taken
    for (const queue of queues) {
      const batch = queue.take(nodeId, identity, nowMs, room)
      if (batch === undefined) continue
      if (batch === 'no room') {
        // The partitions that were left out are first next time.
        for (const each of taken) this.#moveToEnd(each.queue)
        break
      }
      try {
        const bytes = batch.seal(stamps, this.#options.maxBatchBytes ?? Number.POSITIVE_INFINITY)
        this.#checkSize(queue, bytes.length)
        taken.push({ topic: queue.topic, partition: queue.partition, queue, batch, bytes })
        room.bytes -= bytes.length + queue.topic.length + batchFrameBytes
        room.isEmpty = false
      } catch (error) {
        queue.onUnsendable(batch, error) // it is too large, or the runtime lacks the codec
        this.#schedule()
      }
    }
    return taken
  }

  #checkSize(queue: PartitionQueue, sizeBytes: number): void {
    const maxBytes = Math.max(maxSentBatchBytes, this.#maxBufferBytes)
    if (sizeBytes <= maxBytes) return
    const message = `A record of ${sizeBytes} bytes exceeds the client's limit of ${maxBytes}. To send it, raise maxBufferBytes and the broker's socket.request.max.bytes`
    throw new RequestRefusedError(`Records to ${partitionName(queue)}`, ErrorCode.MESSAGE_TOO_LARGE, message)
  }

  #moveToEnd(queue: PartitionQueue): void {
    const topic = this.#active.get(queue)!
    this.#active.delete(queue)
    this.#active.set(queue, topic)
  }

  #addLink(nodeId: number): BrokerLink {
    const link = new BrokerLink(this.#cluster, nodeId, {
      check: (connection) => this.#checkCluster(connection),
      onRetry: (queue, failedId, error) => void this.#recover(queue, failedId, error),
      onChange: () => this.#schedule(),
    })
    this.#links.set(nodeId, link)
    return link
  }

  /** Pauses a partition after a failure at broker `nodeId`, until it has another leader or the next try is due. */
  async #recover(queue: PartitionQueue, nodeId: number, error: unknown): Promise<void> {
    const topic = this.#active.get(queue)
    if (topic === undefined || queue.isEmpty || queue.isPaused) return
    if (retryChannel.hasSubscribers) {
      retryChannel.publish({ topic: queue.topic, partition: queue.partition, error: clientErrorOf(error) })
    }
    const isRepeated = queue.outage !== undefined
    const sinceMs = this.#settings.awakeClock.monotonic()
    // The sweep spares a partition whose leader serves others. Its own failures end that.
    const expiredMs = sinceMs - this.#cluster.timeoutMs
    if (isRepeated && queue.stalledSinceMs <= expiredMs) queue.failUpTo(expiredMs, error)
    if (queue.isEmpty) return this.#schedule()
    queue.outage ??= { sinceMs, retryState: this.#cluster.retryState({ topicsWereThere: true }), error }
    const { outage } = queue
    const hasMoved = () => ![nodeId, -1, undefined].includes(topic.leaderOf(queue.partition))
    outage.error = error
    queue.isPaused = true
    try {
      topic.adoptCached()
      if (isRepeated && !topic.isLoading) this.#cluster.distrustSourceOf(queue)
      if (!hasMoved()) {
        await topic.load().catch((loadError: unknown) => {
          outage.error = loadError
        })
      }
      // A new leader may learn of its partition later than the broker that has named it.
      const topicExists = this.#cluster.isService && outage.error === error && nodeId >= 0
      if (!hasMoved()) await outage.retryState.wait(outage.error, { topicExists })
    } catch (finalError) {
      queue.failUpTo(outage.sinceMs, finalError)
      queue.endOutage()
    }
    queue.isPaused = false
    this.#schedule()
  }

  /** Learns of new partitions and leaders. A failure here shows in the batches too. */
  #refresh(topic: TopicQueue): void {
    if (!topic.isLoading) this.#loadForWaiting(topic)
  }

  get #sweepIntervalMs(): number {
    return Math.min(maxSweepIntervalMs, this.#cluster.timeoutMs / 10)
  }

  /** Fails the calls and batches whose time is up. */
  #sweep(): void {
    const { timeoutMs } = this.#cluster
    const nowMs = this.#settings.awakeClock.monotonic()
    const expiredMs = nowMs - timeoutMs
    const progress = new Map([...this.#links].map(([nodeId, link]) => [nodeId, link.progressAtMs()]))
    const isDraining = Math.max(...progress.values()) > expiredMs
    this.#sweepTimer = undefined
    for (const topic of this.#blocked) {
      const waitsForRoom = topic.metadata !== undefined && topic.waiting.front()?.record !== undefined
      if (waitsForRoom && isDraining) continue
      this.#failWaiting(topic, (call) =>
        call.sinceMs <= expiredMs ? { error: this.#expiryOf(topic, call) } : undefined,
      )
    }
    for (const [queue, topic] of this.#active) {
      queue.closeOpenBatch(nowMs - timeoutMs / 30)
      const leaderProgressMs = progress.get(topic.leaderOf(queue.partition) ?? -1) ?? Number.NEGATIVE_INFINITY
      queue.onLeaderProgress(leaderProgressMs)
      if (queue.stalledSinceMs <= expiredMs && (leaderProgressMs <= expiredMs || queue.isPaused)) {
        const error =
          queue.outage?.error ?? timeoutError(`Records to ${partitionName(queue)}`, 'acknowledgement', timeoutMs)
        queue.failUpTo(expiredMs, error)
      } else if (queue.stalledSinceMs <= nowMs - maxSweepIntervalMs && !queue.hasInFlight && !queue.isPaused) {
        // It waits behind other partitions' requests to a broker that may no longer be its leader.
        this.#refresh(topic)
      }
    }
    this.#schedule()
  }

  #expiryOf(topic: TopicQueue, call: WaitingCall): unknown {
    const { timeoutMs } = this.#cluster
    if (call.record === undefined)
      return new ClientError('SERIALIZE_FAILED', `serialize has not returned within ${timeoutMs} ms`)
    if (!this.#hasRoom()) return this.#bufferFullError(`and nothing was acknowledged for ${timeoutMs} ms`)
    return timeoutError(`Topic ${topic.name}`, topic.metadata === undefined ? 'metadata' : 'progress', timeoutMs)
  }

  #bufferFullError(detail: string): ClientError {
    return new ClientError('BUFFER_FULL', `The buffer of maxBufferBytes=${this.#maxBufferBytes} is full, ${detail}`)
  }
}

async function requestIdentity(cluster: Cluster): Promise<ProducerIdentity> {
  const request = { transactionalId: null, transactionTimeoutMs: 60_000 }
  return await cluster.retrying(async () => {
    const response = await cluster.askWilling(async (connection) =>
      connection.serves(apis.InitProducerId) ? await connection.call(apis.InitProducerId, request) : undefined,
    )
    if (response === undefined) return notIdempotent
    expectNoError('Producer id', response.errorCode)
    return { producerId: response.producerId, producerEpoch: response.producerEpoch }
  })
}

function leaderlessError({ metadata }: TopicQueue, queue: PartitionQueue): RequestRefusedError {
  const count = metadata!.partitions.length
  if (queue.partition >= count) return missingPartitionError(queue.topic, queue.partition, count)
  return new RequestRefusedError(`Partition ${partitionName(queue)}`, ErrorCode.LEADER_NOT_AVAILABLE)
}

function timeoutError(subject: string, awaited: string, timeoutMs: number): RequestRefusedError {
  return new RequestRefusedError(subject, ErrorCode.REQUEST_TIMED_OUT, `No ${awaited} within ${timeoutMs} ms`)
}

/** A record that no longer shares bytes with the caller. */
export function copyOf({ key, value, headers, partition, timestamp }: OutgoingRecord): OutgoingRecord {
  const own = (part: RecordPart = null) => (part === null || typeof part === 'string' ? part : Buffer.from(part))
  const ownHeaders =
    headers instanceof EncodedHeaders
      ? copyHeaders(headers)
      : headers?.map((header) => ({ key: header.key, value: own(header.value) }))
  return { key: own(key), value: own(value), headers: ownHeaders, partition, timestamp }
}

/** The memory that a record takes until it is acknowledged, roughly. */
export function heldBytesOf({ key, value, headers = [] }: OutgoingRecord): number {
  return promiseBytes + (key?.length ?? 0) + (value?.length ?? 0) + headersSizeOf(headers)
}
