import { RookeryError } from '../../base/index.ts'
import type { FetchedRecord } from '../fetcher.ts'

export type Outcome = 'accept' | 'release' | 'reject'

/** The broker no longer holds a record for this consumer. */
export class LockLostError extends RookeryError {
  override readonly code = 'LOCK_LOST'

  constructor({ topic, partition, offset }: FetchedRecord, cause: unknown, reason: string) {
    super(`The lock on ${topic}-${partition}@${offset} is lost, so the record may be delivered again: ${reason}`, {
      cause,
    })
  }
}

/** One acquired record. Its lock is renewed, and its slot taken, until `settle` is called. */
export class Delivery {
  readonly record: FetchedRecord
  /** 1 for the first delivery of the record. */
  readonly deliveryCount: number
  /** Called at most once, before or after `settle`. The outcome has no effect then. */
  onLost: ((error: LockLostError) => void) | undefined
  /** True from the moment at which `onLost` is due. */
  isLost = false
  readonly #onSettled: (outcome: Outcome) => void
  #isSettled = false

  constructor(record: FetchedRecord, deliveryCount: number, onSettled: (outcome: Outcome) => void) {
    this.record = record
    this.deliveryCount = deliveryCount
    this.#onSettled = onSettled
  }

  /** Only the first call counts. */
  settle(outcome: Outcome): void {
    if (this.#isSettled) return
    this.#isSettled = true
    this.#onSettled(outcome)
  }
}
