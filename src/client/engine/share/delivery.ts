import { partitionName, RookeryError, type TopicPartition, type Uuid } from '../../../foundation/base/index.ts'
import { type JobOutcome, maxWaitingRetries } from '../../../foundation/protocol/index.ts'
import type { FetchedRecord } from '../consumer/batches.ts'

/** A job outcome needs a broker that knows it. Others take it for an acceptance or a release. */
export type Outcome = 'accept' | 'release' | 'reject' | Exclude<JobOutcome, 'cancel' | 'resume'>

/** The result of a renewal that was asked for. The broker also rejects one if the group forbids renewals. */
export type Renewal = 'renewed' | 'rejected' | 'lost'

/** The lock of a delivery, in its partition. */
interface DeliveryLock {
  settle(outcome: Outcome, delayMs: number): void
  renew(): Promise<Renewal>
  expiresAtMs(): number
}

/** The facts about a job that only Rookery tells. */
export interface JobFacts {
  /** The attempts that have failed. */
  readonly attempts: number
  /** The deliveries in a row that ended without an outcome, as they do when a worker dies. */
  readonly crashCount: number
  /** The group's `share.delivery.count.limit`. */
  readonly deliveryLimit: number
  /** The broker's time at the fetch. */
  readonly nowMs: number
}

/** The broker no longer holds a record for this consumer. */
export class LockLostError extends RookeryError {
  override readonly code = 'LOCK_LOST'
  /** The lock ran out while this process sent nothing. */
  readonly wasLate: boolean

  constructor({ topic, partition, offset }: FetchedRecord, cause: unknown, reason: string, wasLate = false) {
    super(`The lock on ${topic}-${partition}@${offset} is lost, so the record may be delivered again: ${reason}`, {
      cause,
    })
    this.wasLate = wasLate
  }
}

/** The broker delivers no new jobs of a partition. */
export class QueueStalledError extends RookeryError {
  override readonly code = 'QUEUE_STALLED'

  constructor(groupId: string, partition: TopicPartition) {
    super(
      `New jobs of ${partitionName(partition)} do not run, because ${maxWaitingRetries} jobs of group ${groupId} wait for a retry there. Mend what makes those fail, or move them to a queue of their own. To wait longer without this limit, add a job again with a delay`,
    )
  }
}

/** One acquired record. Its lock is renewed, and its slot taken, until `settle` is called. */
export class Delivery {
  readonly record: FetchedRecord
  readonly topicId: Uuid
  /** 1 for the first delivery of the record. */
  readonly deliveryCount: number
  /** Undefined if the broker does not know job outcomes. */
  readonly facts: JobFacts | undefined
  /** Called at most once, before or after `settle`. The outcome has no effect then. */
  onLost: ((error: LockLostError) => void) | undefined
  /** True from the moment at which `onLost` is due. */
  isLost = false
  readonly #lock: DeliveryLock
  #isSettled = false

  constructor(
    record: FetchedRecord,
    topicId: Uuid,
    deliveryCount: number,
    facts: JobFacts | undefined,
    lock: DeliveryLock,
  ) {
    this.facts = facts
    this.record = record
    this.topicId = topicId
    this.deliveryCount = deliveryCount
    this.#lock = lock
  }

  /** By this process's clock. The broker may still hold the lock, as after an outage. */
  hasExpired(nowMs: number): boolean {
    return this.#lock.expiresAtMs() <= nowMs
  }

  /** Renews the lock with a request that is sent after this call. This process may have been paused since the last one. */
  async renew(): Promise<Renewal> {
    return this.isLost ? 'lost' : await this.#lock.renew()
  }

  /** Only the first call counts. */
  settle(outcome: Outcome, delayMs = 0): void {
    if (this.#isSettled) return
    this.#isSettled = true
    this.#lock.settle(outcome, Math.ceil(delayMs))
  }
}
