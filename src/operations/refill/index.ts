/**
 * refill: fills topics from partition directories that were set aside or copied, with the same offsets.
 *
 *   found-logs.ts      the directories, on the brokers or on this machine; uploaded-copy.ts has a tiered log's objects
 *   batch-cursor.ts    reads the sound batches of one copy
 *   best-replica.ts    chooses a partition's history among its copies, and reads it from whichever has each batch
 *   plan.ts            compares each topic with the cluster's; changes nothing
 *   refill.ts          writes, as a restore does; coordinator-state.ts reads groups and transactions from the internal topics
 *   skip-notes.ts      lets a later run name the offsets that an interrupted one has passed over
 *   cut-copies.ts      the rules for copies in `cut-records/`, which are only the end of a log
 *   discard.ts         chooses the logs that may be deleted; presence.ts compares one log with the cluster
 *
 * Invariants:
 * - A partition gets one history. A copy of another history adds nothing to it.
 * - A log is discarded unasked only if each of its records was read from the cluster, or compaction has superseded it.
 * - Records are only appended, and only to a log that ends with the same batch as the copies have there.
 * - A topic takes no other writes until it is complete. Offsets that no copy has keep it closed, unless the caller gives them up.
 * - A refilled topic has no retention until somebody sets one.
 * - Whatever stays behind is named.
 */
export { groupIdsOf } from './coordinator-state.ts'
export { planDiscard } from './discard.ts'
export { type FoundLog, logsAtBrokers, logsInDirectories } from './found-logs.ts'
export { planRefill, type RefillPlan } from './plan.ts'
export { type Refill, refill } from './refill.ts'
