/**
 * share: the delivery of records to share groups (KIP-932), and dead letters (KIP-1191). Membership is in `group/`.
 *
 * On the leader of a topic partition:
 *   share-partition.ts    the state of each offset; pure. offset-window.ts holds its ranges
 *   record-selection.ts   picks records from a read, by the batch headers
 *   partition-leader.ts   runs one share partition: reads, lock timer, writes; partition-leaders.ts loads them
 *   roster.ts             the workers that a new leader must wait for
 *   share-consumers.ts    ShareFetch and ShareAcknowledge; share-sessions.ts; share-fetch.ts is the long poll
 *   dead-letters.ts       writes to a dead-letter topic
 *   delays.ts             the timers of jobs that wait for a retry
 *   group-limits.ts       the pause, the rate and the limit of running jobs of a whole group
 *   deletion-marks.ts     remembers how far deleted groups had got
 *   job-stats.ts          counts and lists the unfinished jobs, for the console and the commands
 *   cleared-jobs.ts       reads the ids of the jobs that `clear` has ended
 *   state-client.ts       calls the share coordinator, here or on another broker
 * On the leader of a partition of `__share_group_state`:
 *   state-machine.ts      the stored state and its fencing; pure.
 *   share-coordinator.ts  runs the machines
 * `ShareService` is the entry. It loads the rest at the first use.
 *
 * Invariants:
 * - Within a leader epoch a record has one holder at a time. Acquiring writes nothing, so a new leader has no locks.
 * - A worker gets a job only after a write with its name in the roster is stored. While one of those workers has not claimed
 *   its jobs, a new leader hands out none that may be running.
 * - An acknowledgement is answered after its write is committed, except for a few jobs of `rookery/queue` that are done.
 *   A new leader stores its epoch before it delivers, which
 *   fences the writes of earlier ones.
 * - The stored state of an offset only advances. So writes can be repeated or arrive late, and none is rolled back.
 *   The exception is a log that was cut. A new leader then cuts the state too, once, before it delivers.
 * - The id of a cleared job is freed between two stored states, cleared and finished. Neither is ever delivered.
 * - A dead letter is written between two stored states, 'archiving' and finished: at least once.
 *
 * docs/internals/share-groups.md has the reasons.
 */
export type { StatsBudget } from './job-stats.ts'
export type { ShareOptions } from './options.ts'
export type { ShareStateResult } from './ports.ts'
export type { AcknowledgeRequest, PartitionResponse } from './requests.ts'
export { ShareService } from './share-service.ts'
export { type StateCall, stateApis } from './state-calls.ts'
