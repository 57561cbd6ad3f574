/**
 * jobs: the formats in which clients and brokers describe a job.
 *
 *   schedule-format.ts  the headers of a scheduled record, and the forms of its times
 *   job-options.ts      the records that a schedule topic keeps for a job with an id
 *   job-changes.ts      the changes of such a job that the topic's leader decides
 *   retry-mark.ts       the header of a record that is retried for one group
 *   job-status.ts       the states that a program sees
 *   state-batches.ts    the stored state of a share group's offsets; share-state.ts joins a snapshot with its updates
 */

export { type ChangeKind, type ChangeOutcome, changeLimits, countingJob, isDue } from './job-changes.ts'
export {
  immediateKey,
  type JobOptions,
  jobIdOfKey,
  lookupLimits,
  maxJobIdBytes,
  ownKeyByte,
  parseJobOptions,
  parseQueuedJob,
  parseStateValue,
  type QueuedJob,
  type StateKind,
  severalPartitionsProblem,
  stateKey,
  stateName,
} from './job-options.ts'
export type { CancelOutcome, DiscardResult, JobStatus, RetryResult } from './job-status.ts'
export { type JobWithOptions, jobWithOptionsIn } from './job-with-options.ts'
export { type Change, type IdChange, type NamedJob, parseChange } from './parse-change.ts'
export { isForOtherGroup, parseRetryMark, type RetryMark, retryMarkLastByte } from './retry-mark.ts'
export { rosterWaitMs } from './roster-wait.ts'
export {
  formatTime,
  groupLimitKeys,
  jobHeaders,
  jobListLimits,
  minGroupRate,
  parseTime,
  scheduleHeaders,
  scheduleSuffix,
  statedDueTime,
  statedExpiry,
  stateHeaders,
} from './schedule-format.ts'
export { isUpdateOf, withUpdates } from './share-state.ts'
export {
  deliveryStates,
  isFinished,
  isSameRetry,
  mergeBatches,
  type Retry,
  type StateBatch,
  truncateBatches,
} from './state-batches.ts'
