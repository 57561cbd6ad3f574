import type { ProducerEpoch, ProducerId } from '../../../foundation/base/index.ts'
import type { ProducerRefusal, StoreFailure } from './ports.ts'

/**
 * The pure part of a coordinator: the state of one partition of its internal topic. It reads no clock, holds no promise and
 * sets no timer; its effects are in the outcome that it returns. `R` is a record, `E` a timer's event, `K` a task.
 */
export interface StateMachine<R, E, K = never> {
  /**
   * Applies a record to the state: right after its append, or in log order during a load. Must be idempotent, because a
   * decision may have applied the change in advance.
   */
  replay(record: R): void
  /** The group or transactional id of a record. A response about it is held back until the record is committed. */
  keyOf(record: R): string
  /** Called after the replay, before the first request. */
  onLoaded(now: Now): Outcome<R, E, K>
  /** A timer that an outcome had set. */
  onTimer(event: E, now: Now): Outcome<R, E, K>
  /** Left out by a machine that writes nothing in transactions. A load then skips transactional batches. */
  readonly transactional?: TransactionalState<R>
  /** The estimated memory of the state. It is read after every decision, so it must not walk the state. */
  readonly sizeBytes?: number
  /** The part of `sizeBytes` that lies in buffers outside the heap. */
  readonly outsideBytes?: number
  /** Another part of `sizeBytes`: idle state, for whose takeover the brokers of a cluster keep room. */
  readonly idleBytes?: number
}

export interface ProducerRef {
  readonly producerId: ProducerId
  readonly producerEpoch: ProducerEpoch
}

/** The records that a machine has written in open transactions. */
export interface TransactionalState<R> {
  replay(record: R, producerId: ProducerId): void
  /** Applies or drops the producer's pending records. Returns their keys. */
  end(producerId: ProducerId, result: 'commit' | 'abort'): Iterable<string>
}

/** Encodes and decodes the records of the log. */
export interface RecordCodec<R> {
  /** `value` null is a tombstone. */
  encode(record: R): { readonly key: Buffer; readonly value: Buffer | null }
  /** Undefined for a kind of record that this coordinator doesn't know and may pass over. Throws on one it should know. */
  decode(key: Buffer, value: Buffer | null): R | undefined
  /** True if a record whose key begins with this int16 is replaced as a whole by the next one with the same key. */
  readonly isReplacedByKey?: (recordType: number) => boolean
}

/** The time of one decision. */
export interface Now {
  /** Milliseconds since 1970; for what is stored. */
  readonly wallMs: number
  /** The wall time by which stored state expires. See `trustedNow`. */
  readonly expiryMs: number
  /** Milliseconds since some moment; for deadlines. */
  readonly monotonicMs: number
}

/** The effects of a decision. */
export interface Outcome<R, E, K = never> {
  /** Appended as one batch: all of them or none. */
  readonly records?: readonly R[]
  /** True if `records` may be split into several batches when one is too small. A failover may keep only the first ones. */
  readonly isDivisible?: boolean
  /** Given once `records`, and all that was written before about the same key, is committed. */
  readonly responses?: readonly TicketResponse[]
  /** Handed to the host just before `responses`. Tasks are not stored: `onLoaded` must return the unfinished ones again. */
  readonly tasks?: readonly K[]
  /** Applied in order, also when the append is refused. */
  readonly timers?: readonly TimerChange<E>[]
  /** For the log and the metrics: what the decision began or ended. */
  readonly news?: readonly News[]
  /**
   * The append was refused and `responses` were answered with a failure: puts back what the decision had changed in advance.
   * Its outcome has no records. Left out when the decision changed nothing.
   */
  readonly onRefused?: (reason: StoreFailure | ProducerRefusal, now: Now) => Outcome<R, E, K>
}

/** A coordinator's event for logs and metrics: a fixed message, with the data as fields. */
export interface News {
  readonly message: string
  readonly fields: Readonly<Record<string, unknown>>
}

/** Setting a key that is set replaces it. `delayMs`: 0 or more. */
export type TimerChange<E> =
  | { readonly key: string; readonly delayMs: number; readonly event: E }
  | { readonly key: string; readonly delayMs?: undefined }

/** Stands for one caller who waits for a T. Numbers are never reused. */
export type Ticket<T> = number & { readonly __response?: (response: T) => void }

export interface TicketResponse {
  readonly ticket: Ticket<unknown>
  readonly response: unknown
}

/** The one way to make a `TicketResponse`: the response is what the ticket's holder waits for. */
export function respond<T>(ticket: Ticket<T>, response: T): TicketResponse {
  return { ticket: ticket as number, response }
}

/** Approximate size limit of one turn's tombstones. They must be divisible, because `max.message.bytes` may be lower. */
export const tombstoneBatchBytes = 128 << 10
