/**
 * queue: `rookery/queue`. `openQueue` adds jobs, and `work` runs a handler for each record of a share consumer
 * (`client/share`).
 *
 * The states of a job, for one group. The broker stores each state but running.
 *
 *   scheduled -> waiting    its time has come. A repeated job also stays scheduled
 *   waiting   -> running    a worker has locked it
 *   running   -> done       the handler returns
 *   running   -> scheduled  the handler throws, which uses an attempt; or `retryAfter`, which uses none
 *   running   -> waiting    a stop; or a crash or lost lock, which the group's delivery limit bounds
 *   running   -> failed     no attempt or delivery is left, or `reject`
 *   scheduled, waiting -> cancelled   by a user, by a job with the same id, or by a later occurrence
 *   running   -> cancelled  by a user, if the job is tracked
 *
 * Invariant: every job that was added ends as done, failed or cancelled, and each end can be seen. The two exceptions are
 * reported: a group that was lost says that it skips records, and the broker counts and logs those
 * that are deleted unfinished. A dead letter is written before its job ends, so a crash repeats the letter and loses nothing.
 *
 *   types.ts               the public types
 *   queue.ts               `openQueue`: sends jobs to their topic, or to its schedule topic
 *   queue-topic.ts         creates a queue's topic, and checks its partitions
 *   job-record.ts          turns the arguments of `add` into a record
 *   job-ids.ts             `get`, `wait`, `cancel` and `forget`
 *   job-lists.ts           `counts`, `list`, `find`, `retry`, `discard`, `clear` and `runNow`
 *   group-control.ts       `pause`, `resume` and `setLimits`
 *   worker.ts              `work`: starts, runs handlers and stops
 *   group-progress.ts      the lag in the worker's `status`
 *   job.ts                 a delivery as the handler sees it
 *   outcomes.ts            decides a job's next state; backoff.ts has the waits
 *   job-states.ts          frees the ids of unique jobs, and stores the states of tracked ones
 *   progress-writer.ts     `job.progress`
 *   intake.ts              limits the fetches: `rate` and `slowdown`
 *   quarantine.ts          runs a job alone if it may be killing its process
 *   unsaved-jobs.ts        jobs that were done when their locks were lost, and need not run again
 *   occurrences.ts         skips the occurrences of a repeated job that have piled up
 *   group-start.ts         where a new or lost group begins
 *   dead-letter-setup.ts   prepares the dead-letter topic and the group; dead-letter-writer.ts writes the letters
 *   permissions.ts         the error for a permission that a default needs
 *   group-settings.ts      the settings of the group that the worker acts on
 *   options.ts, connect.ts check the options, and turn them into the client's
 *   errors.ts              `QueueError`, with advice in terms of the options
 *
 * A retry is a release with a delay (`jobOutcomes` in `protocol/`). The record keeps its offset, so a retry needs no
 * permission to write, and no other group sees it. Kafka has no such release, so there the job waits under its lock.
 *
 * It imports no broker code, not even `config`: a worker's process should not pay for a broker.
 */
export type { ConsumerStatus, PartitionStatus } from '../../foundation/base/index.ts'
export type { CancelOutcome, JobStatus } from '../../foundation/jobs/index.ts'
export { QueueError } from './errors.ts'
export { openQueue } from './queue.ts'
export type {
  AddedJob,
  AddOptions,
  ClearOptions,
  ClearResult,
  DiscardResult,
  FoundJobs,
  Job,
  JobCounts,
  JobHandler,
  JobName,
  JobPage,
  Limits,
  ListedJob,
  ListOptions,
  Queue,
  QueueOptions,
  RetryJobsOptions,
  RetryResult,
  TrackedQueue,
  TrackedQueueOptions,
  WaitOptions,
  Worker,
  WorkOptions,
} from './types.ts'
export { work } from './worker.ts'
