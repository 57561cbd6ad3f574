/**
 * retention: the one owner of the question whether a topic's settings may remove records now. `log/` and `tiered/` find the
 * records that have expired, and ask here just before they remove any.
 *
 * `keep-reasons.ts` has the table of the reasons to keep records, and answers for one thread. `queue-holds.ts` finds the open
 * jobs. `pause-watch.ts` runs on the first thread, and tells every thread how old the metadata is and whether a disk is nearly
 * full. `agreed-defaults.ts` keeps one broker's settings file from shortening the retention of the cluster.
 *
 * Invariants:
 * - Every rule here only keeps records for longer. None removes a record that the topic's settings keep.
 * - A hold also applies on a full disk. A pause doesn't, except to a follower, which asks its leader to resume retention instead
 *   of moving its own log start.
 * - DeleteRecords, the deletion of a topic and a follower's move to its leader's log start do not ask: those were decided elsewhere.
 */

export { RetentionNotes, withAgreedRetention } from './agreed-defaults.ts'
export { type BrokerFacts, KeepReasons } from './keep-reasons.ts'
export { PauseWatch } from './pause-watch.ts'
export { heldRetention } from './queue-holds.ts'
