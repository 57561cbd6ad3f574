import type { ProducerEpoch, ProducerId } from '../../../foundation/base/index.ts'

/** Asks a transaction's coordinator whether a partition belongs to the transaction (KIP-890). */
export interface TransactionMembership {
  /** Never rejects, and settles within a bounded time. */
  confirm(request: MembershipRequest): Promise<MembershipOutcome>
}

export interface MembershipRequest {
  readonly transactionalId: string
  readonly producerId: ProducerId
  readonly producerEpoch: ProducerEpoch
  readonly topic: string
  readonly partition: number
  /** True: add the partition to the transaction (transaction version 2). False: only verify. */
  readonly add: boolean
}

export type MembershipOutcome = { readonly ok: true } | { readonly ok: false; readonly reason: MembershipRefusal }

/** The coordinator's errors, named as in AddPartitionsToTxn. Produce translates them for its version. */
export type MembershipRefusal =
  | 'not-coordinator'
  | 'coordinator-not-available'
  | 'coordinator-load-in-progress'
  | 'concurrent-transactions'
  | 'invalid-producer-id-mapping'
  | 'invalid-producer-epoch'
  | 'producer-fenced'
  | 'invalid-txn-state'
  | 'transaction-abortable'
  | 'transactional-id-authorization-failed'
  | 'invalid-request'
  | 'unknown-topic-or-partition'
  | 'unknown-server-error'
