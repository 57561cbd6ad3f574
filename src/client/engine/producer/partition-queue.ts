/**
 * A producer's batches for one partition, in the order of the calls. It decides what is sent next, and does no I/O.
 *
 * Each record must be stored once and in order, though requests fail and several are in flight. Sending one batch at a time
 * would be simple, but would allow only one batch for each round trip. So batches carry sequence numbers (KIP-98), and up to
 * five are in flight. Say that A, B and C are sent, and A fails. The broker refuses B and C, because their sequences leave a
 * gap. The queue waits until nothing is in flight, and starts again at A.
 *
 * That works only while the broker knows the producer. Otherwise it accepts any sequence as the first, and B could overtake A.
 * So only one batch is in flight, except within a second after an acknowledgement.
 *
 * The central question after a failure is whether a batch `mayBeStored`. A batch without a response may be. A batch that was
 * refused as too large is not.
 *
 * - A batch that may be stored keeps its numbers for ever, so that the broker recognises a repeat. If it cannot be sent with
 *   them, it fails, and the error tells the caller that it may be stored.
 * - A batch that is certainly not stored may get new numbers. When a batch has failed for good and left a gap, the queue raises
 *   its epoch, and starts the later batches at sequence 0. A transactional producer cannot, because its coordinator owns the
 *   epoch.
 *
 * A batch that is too large is halved. A batch with a bad record is divided, so that only that record fails.
 */
import { assert, partitionName, type TopicPartition } from '../../../foundation/base/index.ts'
import type { Clock } from '../../../foundation/platform/index.ts'
import { ErrorCode, type RecordParts } from '../../../foundation/protocol/index.ts'
import { RequestRefusedError } from '../errors.ts'
import type { RetryState } from '../retry-state.ts'
import { type BufferUse, PendingBatch, type Settle } from './pending-batch.ts'

export interface ProducerIdentity {
  /** -1 if the producer is not idempotent. */
  readonly producerId: number
  readonly producerEpoch: number
}

/** The settings that all partitions of a producer share. */
export interface QueueSettings {
  readonly clock: Clock
  /** The clock of the time limits. */
  readonly awakeClock: Clock
  readonly buffer: BufferUse
  /** The epochs below these were used by queues that are forgotten. A broker would take their sequences for repeats. */
  readonly firstEpochs: WeakMap<ProducerIdentity, number>
  readonly maxBatchBytes: number
  /** The coordinator owns the epoch, so a gap in the sequence cannot be closed. */
  readonly isTransactional: boolean
  /** A failed batch also fails all later records of its partition. */
  readonly stopsAtFailure: boolean
  /** Makes the error with which a record is rejected. */
  errorOf(error: unknown, mayBeStored: boolean): unknown
}

/** The space that is left in a request. An empty request takes any batch, which is divided if that is possible. */
export interface Room {
  bytes: number
  isEmpty: boolean
}

/** A broker remembers this many batches of a producer (KIP-98). */
const maxWindow = 5
/** For this long after an acknowledgement, the leader is taken to know the producer. */
const trustMs = 1000
/** A producer's state expires by the timestamps of its records, so an older batch proves nothing. */
const maxTrustedAgeMs = 10_000
const maxEpoch = 2 ** 15 - 1
const minExpectedBytes = 512

const sizeCodes: ReadonlySet<number> = new Set([ErrorCode.MESSAGE_TOO_LARGE, ErrorCode.RECORD_LIST_TOO_LARGE])
/** Some record of the batch is at fault. */
const recordCodes: ReadonlySet<number> = new Set([
  ErrorCode.INVALID_RECORD,
  ErrorCode.INVALID_TIMESTAMP,
  // A full schedule topic refuses new ids, but takes a cancellation.
  ErrorCode.POLICY_VIOLATION,
])
/** The batch does not continue the producer's sequence as the broker knows it. */
const sequenceCodes: ReadonlySet<number> = new Set([
  ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
  ErrorCode.UNKNOWN_PRODUCER_ID,
  ErrorCode.INVALID_PRODUCER_EPOCH,
])
/** A broker answers with these only before it appends. */
const notStoredCodes: ReadonlySet<number> = new Set([
  ...sizeCodes,
  ...recordCodes,
  ...sequenceCodes,
  ErrorCode.INVALID_PRODUCER_ID_MAPPING,
  ErrorCode.CORRUPT_MESSAGE,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.INVALID_TOPIC_EXCEPTION,
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
  ErrorCode.UNSUPPORTED_COMPRESSION_TYPE,
  ErrorCode.UNSUPPORTED_FOR_MESSAGE_FORMAT,
])

export class PartitionQueue implements TopicPartition {
  readonly topic: string
  readonly partition: number
  /** Set while the producer waits before a retry. */
  isPaused = false
  /** An attempt has failed since the last acknowledgement. */
  isFailing = false
  /** The current run of failures. It begins at an awake time. */
  outage: { readonly sinceMs: number; readonly retryState: RetryState; error: unknown } | undefined
  readonly #settings: QueueSettings
  /** The first is unfinished. A finished one stays until those before it are finished. */
  readonly #batches: PendingBatch[] = []
  #open: PendingBatch | undefined
  #maxBatchBytes: number
  #expectedBytes = minExpectedBytes
  #inFlightCount = 0
  #inFlightNodeId = -1
  /** An attempt has failed. Sending starts again at the first batch, when none is in flight. */
  #mustRewind = false
  /** The broker may lack a sequence below `#nextSequence`. */
  #hasGap = false
  /** The batches that may be stored were sent to a topic or cluster that is gone. */
  #isOrphaned = false
  #identity: ProducerIdentity | undefined
  /** The broker takes no more batches of this producer id, under any epoch. */
  #refusedIdentity: ProducerIdentity | undefined
  /** Each partition raises its own epoch. A broker keeps a producer's state for each partition. */
  #epoch = 0
  #nextSequence = 0
  #trustedUntilMs = 0
  #progressAtMs = 0
  #stop: { readonly error: unknown } | undefined

  constructor({ topic, partition }: TopicPartition, settings: QueueSettings) {
    this.topic = topic
    this.partition = partition
    this.#settings = settings
    this.#maxBatchBytes = settings.maxBatchBytes
  }

  get isEmpty(): boolean {
    return this.#batches.length === 0
  }

  get hasInFlight(): boolean {
    return this.#inFlightCount > 0
  }

  /** The size of the batch that the next record would join. */
  get openBytes(): number {
    return this.#open?.isOpen === true ? this.#open.sizeBytes : 0
  }

  /** The size of the next batch to send. Infinity if waiting cannot make it larger. */
  get unsentBytes(): number {
    const next = this.#batches.find(isUnsent)
    if (next === undefined) return 0
    return next.isOpen ? next.sizeBytes : Number.POSITIVE_INFINITY
  }

  /** False if the producer must keep this queue: it has batches, or a failure that also stops later records. */
  get isDisposable(): boolean {
    return this.isEmpty && !this.hasInFlight && !this.isPaused && this.#stop === undefined
  }

  /** The last epoch that the partition has used with `identity`, or -1. */
  epochWith(identity: ProducerIdentity | undefined): number {
    return identity !== undefined && identity === this.#identity ? this.#epoch : -1
  }

  /** The awake time at which the first batch's wait began. The wait begins again at each progress. */
  get stalledSinceMs(): number {
    return Math.max(this.#progressAtMs, this.#batches[0]?.sinceMs ?? Number.POSITIVE_INFINITY)
  }

  /** Returns true if the record begins a batch. */
  add(record: RecordParts, timestamp: number, settle: Settle): boolean {
    if (this.#open?.isOpen === true) {
      if (this.#open.add(record, timestamp, settle, this.#maxBatchBytes)) return false
      this.#close(this.#open)
    }
    if (this.#stop !== undefined) {
      settle(Promise.reject(this.#settings.errorOf(this.#stop.error, false)))
      return false
    }
    this.#open = new PendingBatch(this.#settings.buffer, this.#settings.awakeClock.monotonic(), this.#expectedBytes)
    this.#open.add(record, timestamp, settle, this.#maxBatchBytes)
    this.#batches.push(this.#open)
    return true
  }

  /** True if the broker refuses this producer id, or the partition has used up its epochs. */
  needsOtherIdThan(identity: ProducerIdentity): boolean {
    return (
      identity === this.#refusedIdentity || (this.#hasGap && this.#epoch === maxEpoch && identity === this.#identity)
    )
  }

  /** The leader has served other partitions. That is progress for a partition that only waits for its turn. */
  onLeaderProgress(atMs: number): void {
    if (this.isFailing || this.isPaused || atMs <= this.#progressAtMs) return
    this.#progressAtMs = atMs
    if (this.outage !== undefined && atMs > this.outage.sinceMs) this.endOutage()
  }

  /** The batch to send to broker `nodeId` now, if there is one. It is in flight afterwards. */
  take(nodeId: number, identity: ProducerIdentity, nowMs: number, room: Room): PendingBatch | 'no room' | undefined {
    const mustRestart = this.#hasGap || identity !== this.#identity
    if (this.#inFlightCount > 0 && (this.#mustRewind || mustRestart || nodeId !== this.#inFlightNodeId))
      return undefined
    if (this.#isOrphaned) this.#failOrphans()
    this.#mustRewind = false
    const index = this.#batches.findIndex(isUnsent)
    if (index < 0 || index >= (nowMs < this.#trustedUntilMs ? maxWindow : 1)) return undefined
    let batch = this.#batches[index]!
    if (batch.sizeBytes > room.bytes && !room.isEmpty) return 'no room'
    if (mustRestart && !batch.mayBeStored) this.#restartSequence(identity)
    this.#close(batch)
    while (batch.sizeBytes > room.bytes && batch.recordCount > 1 && batch.numbers === undefined) {
      this.#halve(batch)
      batch = this.#batches[index]!
    }
    if (batch.numbers === undefined && identity.producerId >= 0) {
      batch.numbers = { producerId: identity.producerId, producerEpoch: this.#epoch, baseSequence: this.#nextSequence }
      this.#nextSequence = sequenceAfter(batch)
    }
    assert(
      batch.numbers !== undefined || !batch.mayBeStored,
      'a batch that may be stored is sent only with its numbers',
    )
    assert(this.#inFlightCount < maxWindow, 'no more batches are in flight than a broker remembers')
    batch.isInFlight = true
    batch.isFirstInLine = index === 0
    this.#inFlightCount++
    this.#inFlightNodeId = nodeId
    return batch
  }

  onAcknowledged(batch: PendingBatch, baseOffset: number): void {
    const { clock, awakeClock } = this.#settings
    this.#land(batch)
    this.#progressAtMs = awakeClock.monotonic()
    this.isFailing = false
    const isKnown = batch.numbers?.producerEpoch === this.#epoch && clock.now() - batch.maxTimestamp < maxTrustedAgeMs
    this.#trustedUntilMs = isKnown && !this.#mustRewind && !this.#hasGap ? clock.monotonic() + trustMs : 0
    this.endOutage()
    if (!batch.isDone) batch.resolve(this.partition, baseOffset)
    this.#dropFinished()
  }

  /** The request got no response. */
  onNoResponse(batch: PendingBatch, error: unknown): void {
    this.#landFailed(batch, true)
    // Without a sequence, a retry could store the batch twice.
    if (!batch.isDone && batch.numbers === undefined) this.#fail(batch, error)
  }

  /** The batch could not be encoded. */
  onUnsendable(batch: PendingBatch, error: unknown): void {
    this.#landFailed(batch, false)
    this.#fail(batch, error)
  }

  /** `badIndexes`: the records that the broker names. Returns true if the batch is to be retried after a wait. */
  onRefused(batch: PendingBatch, error: RequestRefusedError, badIndexes: readonly number[]): boolean {
    const { errorCode } = error
    const { isTransactional, stopsAtFailure } = this.#settings
    this.#landFailed(batch, !notStoredCodes.has(errorCode))
    if (batch.isDone) return false
    if (sequenceCodes.has(errorCode) && !batch.isFirstInLine) return false
    if (!isTransactional && this.#refusesId(batch, errorCode)) {
      if (batch.numbers?.producerId === this.#identity?.producerId) this.#refusedIdentity = this.#identity
      if (!batch.isFirstInLine) return false
      // Under a new id, a batch that may be stored could be stored twice. A second new id would fare no better than the first.
      if (batch.mayBeStored || batch.wasIdRefused) this.#fail(batch, error)
      batch.wasIdRefused = true
    } else if (sequenceCodes.has(errorCode) && !isTransactional && this.#mayRenumber(batch)) {
      // The broker has forgotten the producer, or an earlier batch has failed.
      this.#hasGap = true
    } else if (sizeCodes.has(errorCode) && batch.recordCount > 1) {
      this.#maxBatchBytes = Math.min(this.#maxBatchBytes, Math.max(minExpectedBytes, batch.sizeBytes >> 1))
      this.#halve(batch)
    } else if (recordCodes.has(errorCode) && batch.recordCount > 1 && !stopsAtFailure) {
      this.#isolate(batch, error, new Set(badIndexes))
    } else if (error.retriable && (batch.numbers !== undefined || !batch.mayBeStored)) {
      return true
    } else {
      this.#fail(batch, error)
    }
    return false
  }

  /** The topic was re-created, perhaps in a new cluster, so its broker does not know the producer. */
  onTopicReplaced(): void {
    this.#hasGap ||= !this.#settings.isTransactional
    this.#isOrphaned = !this.#settings.isTransactional
    this.#trustedUntilMs = 0
  }

  /** Ends the open batch if it began by `sinceMs`. A new record would inherit the short rest of its time. */
  closeOpenBatch(sinceMs: number): void {
    if (this.#open !== undefined && this.#open.sinceMs <= sinceMs) this.#close(this.#open)
  }

  /** Fails the batches that began by `sinceMs`. */
  failUpTo(sinceMs: number, error: unknown): void {
    for (const batch of this.#batches.filter((each) => each.sinceMs <= sinceMs)) {
      if (!batch.isDone) this.#fail(batch, error)
    }
  }

  endOutage(): void {
    this.outage?.retryState.reset()
    this.outage = undefined
  }

  #close(batch: PendingBatch): void {
    if (batch !== this.#open) return
    batch.isOpen = false
    this.#open = undefined
    this.#expectedBytes = Math.min(this.#maxBatchBytes, Math.max(minExpectedBytes, batch.sizeBytes * 1.25)) | 0
  }

  /** Kafka takes a new epoch from a producer that it has forgotten. Other brokers, such as Event Hubs, demand a new id. */
  #refusesId(batch: PendingBatch, errorCode: number): boolean {
    if (batch.numbers === undefined) return false
    if (errorCode === ErrorCode.INVALID_PRODUCER_ID_MAPPING) return true
    const isAboutId = errorCode === ErrorCode.UNKNOWN_PRODUCER_ID || errorCode === ErrorCode.INVALID_PRODUCER_EPOCH
    return isAboutId && !batch.mayBeStored && !this.#mayRenumber(batch)
  }

  /** A refused sequence of 0 would be refused again under a new epoch. */
  #mayRenumber(batch: PendingBatch): boolean {
    return !batch.mayBeStored && (batch.numbers?.baseSequence !== 0 || batch.numbers.producerEpoch !== this.#epoch)
  }

  #restartSequence(identity: ProducerIdentity): void {
    assert(this.#inFlightCount === 0, 'sequences start again only while no batch is in flight')
    this.#epoch =
      identity === this.#identity
        ? this.#epoch + 1
        : (this.#settings.firstEpochs.get(identity) ?? identity.producerEpoch)
    this.#identity = identity
    this.#nextSequence = 0
    this.#hasGap = false
    this.#trustedUntilMs = 0
    for (const batch of this.#batches) if (!batch.mayBeStored) batch.numbers = undefined
  }

  /** In a new cluster their producer id may be another's, and under a new id they could be stored twice. */
  #failOrphans(): void {
    this.#isOrphaned = false
    for (const batch of this.#batches.filter(({ mayBeStored }) => mayBeStored)) {
      const reason = 'The topic or its cluster was replaced while they were under way'
      const error = new RequestRefusedError(`Records to ${partitionName(this)}`, ErrorCode.UNKNOWN_TOPIC_ID, reason)
      if (!batch.isDone) this.#fail(batch, error)
    }
  }

  #land(batch: PendingBatch): void {
    assert(batch.isInFlight, 'only a batch in flight gets a response')
    batch.isInFlight = false
    this.#inFlightCount--
  }

  #landFailed(batch: PendingBatch, mayBeStored: boolean): void {
    this.#land(batch)
    batch.mayBeStored ||= mayBeStored
    this.isFailing = true
    this.#mustRewind = true
    this.#trustedUntilMs = 0
  }

  /** The halves keep their sequences. If the whole batch is stored after all, the broker refuses them. */
  #halve(batch: PendingBatch): void {
    const { numbers, recordCount } = batch
    const [first, second] = batch.divide((index) => index < recordCount >> 1)
    first.numbers = numbers
    second.numbers = numbers && { ...numbers, baseSequence: sequenceAfter(first) }
    this.#batches.splice(this.#batches.indexOf(batch), 1, first, second)
  }

  /** Fails the bad records alone. If the broker has not named them, they are found by halving. */
  #isolate(batch: PendingBatch, error: unknown, badIndexes: ReadonlySet<number>): void {
    const isNamed = [...badIndexes].some((index) => index >= 0 && index < batch.recordCount)
    if (!isNamed || batch.mayBeStored) {
      this.#halve(batch)
      return
    }
    const [bad, good] = batch.divide((index) => badIndexes.has(index))
    this.#batches.splice(this.#batches.indexOf(batch), 1, ...(good.recordCount > 0 ? [bad, good] : [bad]))
    bad.numbers = batch.numbers
    this.#fail(bad, error)
  }

  #fail(failed: PendingBatch, error: unknown): void {
    const { stopsAtFailure, errorOf } = this.#settings
    if (stopsAtFailure) this.#stop ??= { error }
    for (const batch of stopsAtFailure ? this.#batches.slice(this.#batches.indexOf(failed)) : [failed]) {
      if (batch.isDone) continue
      this.#hasGap ||= batch.numbers !== undefined
      batch.reject(errorOf(error, batch.mayBeStored || batch.isInFlight))
    }
    this.#mustRewind = true
    this.#trustedUntilMs = 0
    this.#dropFinished()
  }

  #dropFinished(): void {
    while (this.#batches[0]?.isDone === true) this.#batches.shift()
    if (this.#open?.isDone === true) this.#open = undefined
    if (!this.isEmpty) return
    this.isFailing = false
    this.endOutage()
  }
}

/** Sequences wrap around at 2^31. */
function sequenceAfter({ numbers, recordCount }: PendingBatch): number {
  return ((numbers?.baseSequence ?? 0) + recordCount) % 2 ** 31
}

function isUnsent(batch: PendingBatch): boolean {
  return !batch.isDone && !batch.isInFlight
}
