/**
 * coordinator-runtime: one partition of an internal topic as a replicated state machine. It knows no coordinator's
 * rules: it owns the partitions that this broker leads, and carries a pure machine's decisions out.
 *
 * `StateMachine` is what a coordinator implements, `Outcome` what its decisions return; `CoordinatorRuntime` runs them;
 * `PartitionStore` is the port to the log that `node/` fills in.
 *
 * The contract of a decision, all in one turn of the loop:
 *
 *     decide   the machine reads its newest state, and may change what isn't stored
 *     append   its records, as one batch unless they are divisible; refused: `onRefused` puts back what was changed
 *     replay   the same records into the state, so that the next decision sees them
 *     timers   set and cancelled
 *     respond  later: when the high watermark has passed the records
 *     tasks    handed to the host at that time too, even if the responses have timed out
 *
 * Invariants:
 * - No response reveals a record that may yet be lost. A decision without records that may have seen uncommitted ones about the
 *   same key is answered after them. (The newest state is read, and the response waits; no second, committed copy of the
 *   state is kept. Kafka keeps one, and its reads don't wait.)
 * - No response comes from a replaced leader. Committed records prove the leadership, and any other response waits for the store's
 *   proof. A caller must ask for an exception, with a rule of `staleness.ts`.
 * - State never diverges from the log: a write that fails after its append drops the state and loads it anew. A write
 *   that only takes long is answered 'coordinator-not-available' and stays, as its records are still in the log.
 * - Load and unload are fenced by leader epoch: late news of an older epoch changes nothing, and a store call names the
 *   epoch it is for.
 * - Records in a producer's transaction are pending until its marker. The runtime writes that marker itself.
 * - Loading holds the event loop for a few milliseconds a turn, however many partitions load at once. It skips records that
 *   a later one replaces, and fails before the heap is full.
 *
 * All of it runs on the event loop. A machine's assertion that fails is a bug and is not caught here.
 */

export {
  type IdKey,
  idBytes,
  type KeptText,
  keepText,
  keyOfId,
  outsideTextBytes,
  textBytes,
  textOf,
} from './kept-text.ts'
export { partitionHolding } from './partition-holding.ts'
export type { PartitionStore, ProducerRefusal, StoreAppendResult, StoreBounds, StoreFailure } from './ports.ts'
export { CoordinatorRuntime } from './runtime.ts'
export type { Leadership, RuntimeFailure, RuntimeResult } from './shard.ts'
export { alwaysMayBeStale, heartbeatMayBeStale, type MayBeStale } from './staleness.ts'
export {
  type News,
  type Now,
  type Outcome,
  type ProducerRef,
  type RecordCodec,
  respond,
  type StateMachine,
  type Ticket,
  type TicketResponse,
  type TimerChange,
  type TransactionalState,
  tombstoneBatchBytes,
} from './state-machine.ts'
