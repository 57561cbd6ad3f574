/**
 * queue: `rookery/queue`. `openQueue` adds jobs, and `work` runs a handler for each record of a share consumer
 * (`client/share`).
 *
 *   types.ts               the public types
 *   queue.ts               `openQueue`: sends jobs to their topic, or to its schedule topic
 *   job-record.ts          turns the arguments of `add` into a record
 *   worker.ts              `work`: starts, runs handlers, decides each job's outcome and stops
 *   job.ts                 a delivery as the handler sees it
 *   backoff.ts             the wait before a retry
 *   intake.ts              limits the fetches: `rate`, and the slowdown while all jobs fail
 *   dead-letter-writer.ts  sets up the dead-letter topic, and writes letters with the error's text
 *   group-settings.ts      the settings of the group that the worker acts on
 *   options.ts, connect.ts check the options, and turn them into the client's
 *   errors.ts              `QueueError`, with advice in terms of the options
 *
 * A job that waits for its retry stays locked, because the protocol has no delayed release. A dead letter is written
 * before its job is accepted, so a crash between the two repeats the letter and loses nothing.
 *
 * It imports no broker code, not even `config`: a worker's process should not pay for a broker.
 */
export { QueueError } from './errors.ts'
export { openQueue } from './queue.ts'
export type { AddedJob, AddOptions, Job, JobHandler, Queue, QueueOptions, Worker, WorkOptions } from './types.ts'
export { work } from './worker.ts'
