import type { TopicPartition } from '../../../foundation/base/index.ts'
import type { ProducerRef } from '../runtime/index.ts'

export interface TransactionConfig {
  /** `transaction.max.timeout.ms` */
  readonly maxTimeoutMs: number
  /** `transactional.id.expiration.ms` */
  readonly idExpirationMs: number
  /** `transaction.remove.expired.transaction.cleanup.interval.ms` */
  readonly idExpirationCheckIntervalMs: number
  /** The longest that a request waits for markers (`add.partitions.to.txn.retry.backoff.max.ms`). */
  readonly maxHoldMs: number
}

export interface InitRequest {
  readonly transactionalId: string
  readonly timeoutMs: number
  /** Given by a running producer that recovers from an error (KIP-360). A new producer has none, and fences all others. */
  readonly producer: ProducerRef | undefined
}

export interface ProducerRequest {
  readonly transactionalId: string
  readonly producer: ProducerRef
}

export interface AddRequest extends ProducerRequest {
  readonly partitions: readonly TopicPartition[]
  readonly version: 0 | 2
}

export interface EndRequest extends ProducerRequest {
  readonly result: 'commit' | 'abort'
  /** Version 2 raises the epoch. */
  readonly version: 0 | 2
}

export type TransactionRefusal =
  | 'not-coordinator'
  | 'coordinator-load-in-progress'
  | 'coordinator-not-available'
  | 'concurrent-transactions'
  | 'invalid-producer-id-mapping'
  | 'producer-fenced'
  | 'invalid-txn-state'
  | 'invalid-request'
  | 'unknown-server-error'

export type Result<T, Refusal = never> =
  { readonly ok: true; readonly value: T } | { readonly ok: false; readonly reason: TransactionRefusal | Refusal }
