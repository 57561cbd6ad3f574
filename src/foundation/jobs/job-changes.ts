/**
 * The changes of a job that the leader of a schedule topic decides, shared by the broker and the client.
 *
 * | Kind      | The leader                                                                                              |
 * |-----------|---------------------------------------------------------------------------------------------------------|
 * | `cancel`  | removes pending jobs, stores the cancellation of tracked ones in the queue, and frees their id          |
 * | `clear`   | does the same for a job that is leaving the queue or the failed jobs. It frees a hold newer than `seenMs`, unless the job is done |
 * | `forget`  | waits until the jobs are no longer on their way to the queue, and frees the id if one of them holds it  |
 * | `resume`  | makes a pending job due now, unless it would be dropped                                                 |
 * | `revive`  | gives a failed job its hold and a new state, unless a record of its id is newer than `seenOffset`       |
 * | `due`, `delayed` | lists some of the pending jobs below `seenOffset` that don't repeat, by their state at `seenMs`  |
 *
 * A change names its jobs by offset or token, so a request that arrives twice never touches a later job with the same id.
 */

import type { JobOptions } from './job-options.ts'
import type { CancelOutcome } from './job-status.ts'

/** These are sent as text. `revive` belongs to the retry of a failed job. */
export const changeKinds = ['cancel', 'clear', 'forget', 'resume', 'revive', 'due', 'delayed'] as const
export type ChangeKind = (typeof changeKinds)[number]

/**
 * Beside the outcomes of `queue.cancel`: `changed` is a success, and `held` says that another job holds the id. `gone` is a job
 * that is no longer as the caller has seen it. `was-cancelled` is one that an earlier change has cancelled.
 */
export type ChangeOutcome = CancelOutcome | 'changed' | 'held' | 'gone' | 'was-cancelled'

/** The most that one request may have. An id has at most two pending jobs, the latest other one, and the one before that. */
export const changeLimits = { changes: 1000, jobsPerChange: 4, clearedRanges: 10_000 } as const

interface PendingJob {
  /** -1 if the record has no valid time. */
  readonly dueMs: number
  readonly isOnItsWay: boolean
  readonly jobOptions: JobOptions | undefined
}

export function isDue({ dueMs, isOnItsWay }: PendingJob, nowMs: number): boolean {
  return isOnItsWay || (dueMs >= 0 && dueMs <= nowMs)
}

/** The pending job that counts for an id: the latest, unless it is a duplicate that the id's hold is going to drop. */
export function countingJob<Job extends PendingJob>(
  oldestFirst: readonly Job[],
  hold: { readonly untilMs: number } | undefined,
  nowMs: number,
): Job | undefined {
  return oldestFirst.findLast((job) => {
    const { unique } = job.jobOptions ?? {}
    // A hold with `until` may well end before a delayed job is due.
    return !(hold && unique && hold.untilMs > job.dueMs && (unique.until === undefined || isDue(job, nowMs)))
  })
}
