/**
 * A producer's requests to one broker. The producers of a `Cluster` share the connection.
 *
 * Kafka's clients leave the size and the timing of requests to settings such as `linger.ms`, and no single value suits both a
 * loopback and a mobile link. This class measures instead.
 *
 * Size: a request must be answered within its attempt. Over a link of 60 kB/s, a request of 1 MB would time out at every
 * attempt, though the broker is healthy. So requests start at 64 KiB, and grow to what the link carries in a fifth of an
 * attempt, up to 1 MB. After a request without a response they start small again.
 *
 * Timing: each request costs the broker a sync and a round of replication. Say that 100 callers each wait for one small record.
 * Every response frees a few of them, whose next records would leave at once in a tiny request. So while a response of a near
 * broker is due, small batches wait for it, and then leave together (`link-delay.ts`). They wait at most 50 ms, because that
 * response may hang on a failed follower which their own partitions do not have. A record on an idle link never waits, and a
 * distant broker gets up to eight requests at a time.
 */
import { partitionName, type TopicPartition } from '../../../foundation/base/index.ts'
import type { Timer } from '../../../foundation/platform/index.ts'
import { apis, ErrorCode, type ProduceResponse } from '../../../foundation/protocol/index.ts'
import { groupByTopic } from '../by-topic.ts'
import type { Cluster } from '../cluster.ts'
import type { BrokerConnection } from '../connection.ts'
import { RequestRefusedError } from '../errors.ts'
import { LinkDelay } from './link-delay.ts'
import type { PartitionQueue } from './partition-queue.ts'
import type { PendingBatch } from './pending-batch.ts'
import { startWatch, watchCall } from './watched-call.ts'

export interface TakenBatch extends TopicPartition {
  readonly queue: PartitionQueue
  readonly batch: PendingBatch
  readonly bytes: Buffer
}

export interface RequestSettings {
  readonly acks: -1 | 0 | 1
  readonly transactionalId: string | null
  readonly newestVersion: number
}

export interface LinkHandlers {
  /** Runs before the first request on a connection. */
  check(connection: BrokerConnection): Promise<void>
  /** The partition's batches are to be sent again, once the cause has passed. */
  onRetry(queue: PartitionQueue, nodeId: number, error: unknown): void
  /** Batches have their results, or the link can take another request. */
  onChange(): void
}

/** A request that waits for its response. */
interface SentRequest {
  readonly connection: BrokerConnection
  readonly taken: readonly TakenBatch[]
  readonly timeoutMs: number
}

type PartitionResponse = ProduceResponse['responses'][number]['partitionResponses'][number]

const maxRequestsInFlight = 8
/** Event Hubs closes the connection for a request above 1,046,528 bytes. Only a single record can exceed this limit. */
const maxRequestBytes = 1_000_000
/** A link starts with requests of this size, and a slow one stays there, so that each is answered within its attempt. */
const minRequestBytes = 64 * 1024
/** A response that takes longer may wait for a failed follower, which the held records' partitions need not have. */
const maxHoldMs = 50

export class BrokerLink {
  /** The size of the next request. It follows the speed of the link. */
  requestBytes = minRequestBytes
  readonly #cluster: Cluster
  readonly #nodeId: number
  readonly #handlers: LinkHandlers
  #connection: BrokerConnection | undefined
  #isConnecting = false
  /** Oldest first. */
  readonly #inFlight: SentRequest[] = []
  /** The watch of the oldest request. */
  #watch: Timer | undefined
  #holdsUntilMs = 0
  #holdTimer: Timer | undefined
  #delay = new LinkDelay()
  /** Requests have overlapped, so it matters where the delay is. */
  #hasOverlapped = false
  /** The broker reads nothing until then, because of a quota (KIP-219). */
  #throttledUntilMs = 0
  #progressAtMs = Number.NEGATIVE_INFINITY
  #respondedBytes = 0

  constructor(cluster: Cluster, nodeId: number, handlers: LinkHandlers) {
    this.#cluster = cluster
    this.#nodeId = nodeId
    this.#handlers = handlers
  }

  get isConnected(): boolean {
    return this.#connection?.isOpen === true
  }

  /** The awake time of the last acknowledgement for any partition. During a quota's throttle it is the present. */
  progressAtMs(): number {
    const { platform, awake } = this.#cluster
    if (platform.clock.monotonic() < this.#throttleEndMs) this.#progressAtMs = awake.clock.monotonic()
    return this.#progressAtMs
  }

  /** Another producer of the client may have caused the throttle of the shared connection. */
  get #throttleEndMs(): number {
    return Math.max(this.#throttledUntilMs, this.#connection?.throttledUntilMs ?? 0)
  }

  hasRoom(nowMs: number): boolean {
    return this.isConnected && this.#inFlight.length < maxRequestsInFlight && nowMs >= this.#throttledUntilMs
  }

  /**
   * True if these partitions should wait for the response that is due. Each request costs the broker a sync and a round of
   * replication, so a near broker is faster with few. A lone record and a request of `minRequestBytes` never wait.
   */
  holdsBack(queues: readonly PartitionQueue[], nowMs: number): boolean {
    if (this.#inFlight.length === 0 || nowMs >= this.#holdsUntilMs) return false
    // A probe needs an idle connection, which a busy link would never have.
    if (!this.#delay.isBrokerBound && !(this.#hasOverlapped && this.#delay.isProbeDue(nowMs))) return false
    const bytes = queues.reduce((sum, { unsentBytes }) => sum + unsentBytes, 0)
    if (bytes === 0 || bytes >= minRequestBytes) return false
    this.#holdTimer ??= this.#cluster.platform.timers.set(Math.ceil(this.#holdsUntilMs - nowMs), this.#endHold)
    return true
  }

  /** A field for speed: as a method it would need a new closure for each timer. */
  readonly #endHold = (): void => {
    this.#holdTimer?.cancel()
    this.#holdTimer = undefined
    this.#handlers.onChange()
  }

  /** `queues` wait for the connection. */
  async connect(queues: readonly PartitionQueue[]): Promise<void> {
    if (this.#isConnecting) return
    this.#isConnecting = true
    try {
      const [cluster, nodeId, role] = [this.#cluster, this.#nodeId, { partitions: queues }]
      const connection = await cluster.unlessReplaced(nodeId, role, cluster.broker(nodeId, 'produce'))
      const checking = this.#handlers.check(connection)
      watchCall(cluster, checking, {
        connection,
        nodeId,
        role,
        subject: 'Metadata',
        timeoutMs: cluster.attemptMs,
      })
      await checking
      this.#connection = connection
      this.#delay = new LinkDelay()
    } catch (error) {
      for (const queue of queues) this.#handlers.onRetry(queue, this.#nodeId, error)
    }
    this.#isConnecting = false
    this.#handlers.onChange()
  }

  /** Sends one request, with at most one batch for each partition. Requires `hasRoom`. */
  async send(taken: readonly TakenBatch[], { acks, transactionalId, newestVersion }: RequestSettings): Promise<void> {
    const connection = this.#connection!
    const mayRetry = taken[0]!.batch.numbers !== undefined
    const attemptMs = mayRetry ? this.#cluster.attemptMs : this.#cluster.timeoutMs
    const topicData = groupByTopic(taken).map((own) => ({
      name: own[0]!.topic,
      partitionData: own.map(({ partition, bytes }) => ({ index: partition, records: bytes })),
    }))
    // The broker's wait ends first, so that a slow follower does not cost the connection.
    const request = { transactionalId, acks, timeoutMs: Math.ceil(attemptMs * 0.8), topicData }
    const start = { sentAtMs: this.#cluster.platform.clock.monotonic(), respondedBytes: this.#respondedBytes }
    const sizeBytes = taken.reduce((sum, { bytes }) => sum + bytes.length, 0)
    // A large record, or a batch that may be stored, cannot be divided to fit a slow link. It gets more time instead.
    const timeoutMs = sizeBytes > this.requestBytes ? Math.min(2 * attemptMs, this.#cluster.timeoutMs) : attemptMs
    const sent = { connection, taken, timeoutMs }
    let response: ProduceResponse | undefined
    if (this.#inFlight.length > 0) this.#hasOverlapped = true
    else if (this.#hasOverlapped && this.#delay.isProbeDue(start.sentAtMs)) this.#probe(connection)
    this.#holdsUntilMs = start.sentAtMs + maxHoldMs
    try {
      if (acks === 0) connection.send(apis.Produce, request)
      else {
        this.#addInFlight(sent)
        response = await connection.call(apis.Produce, request, { newestVersion, timeoutMs: Number.POSITIVE_INFINITY })
      }
    } catch (error) {
      this.requestBytes = minRequestBytes // the link may have become slow
      for (const { queue, batch } of taken) {
        queue.onNoResponse(batch, error)
        this.#handlers.onRetry(queue, this.#nodeId, error)
      }
      return
    } finally {
      this.#removeInFlight(sent)
      this.#endHold()
    }
    this.#resize(sizeBytes, start, attemptMs)
    if (response === undefined) for (const { queue, batch } of taken) queue.onAcknowledged(batch, -1)
    else this.#settle(taken, response, start.sentAtMs)
  }

  /** Goes ahead of a request on an idle connection. That request reports any failure. */
  #probe(connection: BrokerConnection): void {
    const { clock } = this.#cluster.platform
    const [delay, startMs] = [this.#delay, clock.monotonic()]
    delay.onProbe(startMs)
    connection
      .call(apis.Metadata, { topics: [], allowAutoTopicCreation: false }, { timeoutMs: Number.POSITIVE_INFINITY })
      .then(
        () => delay.noteRoundTrip(clock.monotonic() - startMs),
        () => undefined,
      )
  }

  /** A request should take a fifth of its attempt, at the rate at which bytes were answered while this one was under way. */
  #resize(sizeBytes: number, start: { sentAtMs: number; respondedBytes: number }, attemptMs: number): void {
    this.#respondedBytes += sizeBytes
    const elapsedShare = (this.#cluster.platform.clock.monotonic() - start.sentAtMs) / (attemptMs / 5)
    const fittingBytes = (this.#respondedBytes - start.respondedBytes) / elapsedShare
    // A small request with a quick response shows only that the link is at least so fast.
    const leastBytes = elapsedShare > 1 ? minRequestBytes : this.requestBytes
    this.requestBytes = Math.min(maxRequestBytes, Math.max(leastBytes, fittingBytes))
  }

  #addInFlight(request: SentRequest): void {
    this.#inFlight.push(request)
    if (this.#inFlight.length === 1) this.#watchOldest()
  }

  #removeInFlight(request: SentRequest): void {
    const index = this.#inFlight.indexOf(request)
    // With acks=0 no response is awaited, so the request was never added.
    if (index < 0) return
    this.#inFlight.splice(index, 1)
    if (index === 0) this.#watchOldest()
  }

  /** A broker answers in order. So only the oldest request is timed, and only for it are other brokers asked. */
  #watchOldest(): void {
    const oldest = this.#inFlight[0]
    this.#watch?.cancel()
    this.#watch = oldest && this.#startWatch(oldest)
  }

  #startWatch({ connection, taken, timeoutMs }: SentRequest): Timer {
    const expectedMs = Math.max(0, this.#throttleEndMs - this.#cluster.platform.clock.monotonic())
    const role = { partitions: taken }
    return startWatch(this.#cluster, {
      connection,
      nodeId: this.#nodeId,
      role,
      subject: 'Produce',
      timeoutMs,
      expectedMs,
    })
  }

  #settle(taken: readonly TakenBatch[], { responses, throttleTimeMs }: ProduceResponse, sentAtMs: number): void {
    const { clock, timers } = this.#cluster.platform
    // A refusal comes without a sync.
    if (responses[0]?.partitionResponses[0]?.errorCode === ErrorCode.NONE)
      this.#delay.noteProduced(clock.monotonic() - sentAtMs)
    if (throttleTimeMs > 0) {
      this.#throttledUntilMs = clock.monotonic() + throttleTimeMs
      timers.set(throttleTimeMs + 1, () => this.#handlers.onChange())
    }
    const nowMs = this.#cluster.awake.clock.monotonic()
    const results = responsesOf(responses)
    for (const { queue, batch } of taken) {
      const response = results.get(queue.topic)?.get(queue.partition)
      // As in Java's producer: an earlier attempt has stored the batch, at an offset that the broker no longer knows.
      if (response?.errorCode === ErrorCode.DUPLICATE_SEQUENCE_NUMBER && batch.mayBeStored) {
        queue.onAcknowledged(batch, -1)
        continue
      }
      if (response?.errorCode === ErrorCode.NONE) {
        this.#progressAtMs = nowMs
        queue.onAcknowledged(batch, response.baseOffset)
        continue
      }
      const errorCode = response?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
      const error = new RequestRefusedError(`Records to ${partitionName(queue)}`, errorCode, response?.errorMessage)
      const badIndexes = response?.recordErrors.map(({ batchIndex }) => batchIndex) ?? []
      if (queue.onRefused(batch, error, badIndexes)) this.#handlers.onRetry(queue, this.#nodeId, error)
    }
  }
}

/** By topic and partition. A broker may answer in any order. */
function responsesOf(responses: ProduceResponse['responses']): Map<string, Map<number, PartitionResponse>> {
  const results = new Map<string, Map<number, PartitionResponse>>()
  for (const { name, partitionResponses } of responses) {
    const byPartition = new Map<number, PartitionResponse>()
    for (const response of partitionResponses) byPartition.set(response.index, response)
    results.set(name, byPartition)
  }
  return results
}
