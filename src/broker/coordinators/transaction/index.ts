/**
 * transaction: the transaction coordinator (KIP-98, KIP-360, KIP-890).
 *
 *   transaction.ts              the state of one transactional id
 *   records.ts                  that state in Kafka's record format
 *   transaction-machine.ts      the rules; pure, one machine for each partition of `__transaction_state`
 *   transaction-coordinator.ts  runs the machines for `api/`, and completes prepared transactions
 *   marker-sender.ts            sends markers until each partition has one
 *   membership.ts               asks a coordinator, here or on another broker, whether a partition is in a transaction
 *
 * Invariants:
 * - Markers are sent only after the Prepare record is committed. Complete is written after all markers are committed.
 * - The state changes only by replaying records, so a refused append leaves nothing to undo.
 * - The producer id and epoch that a client was given never go back.
 * - An open transaction always has a timer. A prepared one always has a task, also after a failover.
 *
 * The machine asserts each change of state and epoch before it is written. A failed assertion stores nothing. It fails the request
 * that met it, and in a timeout or a completion it ends the process.
 *
 * docs/internals/transactions.md follows a transaction through all layers.
 */
export { MarkerSender } from './marker-sender.ts'
export { Membership } from './membership.ts'
export type { Brokers } from './ports.ts'
export { type TransactionRecord, transactionRecordCodec } from './records.ts'
export { hasPartition, producerOf, transactionStates } from './transaction.ts'
export { TransactionCoordinator } from './transaction-coordinator.ts'
