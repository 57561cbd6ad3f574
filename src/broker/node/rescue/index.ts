/**
 * node/rescue: continues a cluster from one stopped node after a majority of its voters is lost. A running node loads none of it.
 *
 *     rescue-quorum.ts     the rescue, the rejoin of the other survivors, and the reasons to refuse either
 *     stopped-node.ts      locks the node, and reads its metadata log
 *     node-summary.ts      asks the other nodes
 *     stored-records.ts    compares the node's partitions with the bucket, for the plan
 *
 * `controller/recovery/rescue.ts` makes the new metadata. `metadata/rescue-note.ts` tells the running cluster what is left to do.
 *
 * Invariants:
 * - A metadata log is copied to `cut-records/` before it is replaced. A crash leaves the old log or the new one.
 * - No partition is changed.
 */
export { type RescueResult, rejoinQuorum, rescueQuorum } from './rescue-quorum.ts'
