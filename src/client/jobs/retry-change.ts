/**
 * Keeps the hold and the state of a unique or tracked job right when it leaves the list of failed jobs.
 *
 * A retried job keeps its token, and goes straight to its topic. The scheduler would drop a duplicate without a word, and the job
 * would then have left the list. So the leader first gives it the hold, unless another job has it.
 *
 * The hold and the job are in two topics, so a caller may die between them. The job is then still listed. A second retry goes on
 * from its hold, and a discard frees it.
 */
import { RookeryError, UsageError } from '../../foundation/base/index.ts'
import { type JobWithOptions, jobWithOptionsIn, stateName } from '../../foundation/jobs/index.ts'
import type { FetchedRecord } from '../engine/index.ts'
import type { FailedJob } from './failed-jobs.ts'
import type { JobChange } from './leader-changes.ts'
import { headerOf } from './queue-records.ts'
import { freeRecord, hasNoStateRecords, type StateRecords, stateRecord } from './state-records.ts'

export function jobWithOptionsOf(
  record: FetchedRecord,
  topic: string,
  groupId: string | null,
): JobWithOptions | undefined {
  return jobWithOptionsIn((name) => headerOf(record, name), topic, groupId)
}

/** Each try after the first needs another change of the id in between. */
const maxRetryChanges = 10

/**
 * Resolves with the broker's time, from which the job's hold and state now count, or with the reason why the job must stay on
 * the list. Undefined if it is to be retried as a plain job.
 */
export async function beginRetry(
  records: StateRecords,
  { id, jobOptions }: JobWithOptions,
): Promise<number | RookeryError | undefined> {
  const change = {
    kind: 'revive',
    id,
    jobs: [{ token: jobOptions.token }],
    jobOptions: JSON.stringify(jobOptions),
  } as const
  try {
    // The first request learns the end of the log, unless the id has no records.
    let changed = await records.changes.ask(change)
    for (let tries = 1; changed.outcomes[0] === 'gone' && tries < maxRetryChanges; tries++)
      changed = await records.changes.ask({ ...change, seenOffset: changed.endOffset })
    const [outcome] = changed.outcomes
    if (outcome === 'gone') return new UsageError(`Other calls keep changing the id ${id}. Retry this job again later`)
    if (outcome === 'was-cancelled') return new UsageError('It was cancelled. Add it again, or discard it')
    if (outcome !== 'held') return outcome === 'changed' ? changed.nowMs : undefined
    return new UsageError(`Another unique job holds the id ${id}. Retry this one once that id is free, or discard it`)
  } catch (error) {
    if (!(error instanceof RookeryError)) throw error
    return hasNoStateRecords(error) ? undefined : error
  }
}

/** Stores the failure again, as a worker would, for a job that could not be added after all. If this fails, it reads as waiting. */
export async function undoRetry(
  records: StateRecords,
  job: FailedJob,
  { id, jobOptions, queuedAtMs }: JobWithOptions,
): Promise<void> {
  const { token, unique, track } = jobOptions
  const failure = { attempt: job.deliveryCount, error: job.error }
  const written = [
    ...(unique?.until ? [freeRecord(id, token, queuedAtMs + unique.forMs)] : []),
    ...(track ? [stateRecord(stateName('failed', token), failure, { untilMs: queuedAtMs + track.forMs })] : []),
  ]
  if (written.length > 0) await records.write(written).catch(() => undefined)
}

/**
 * Cancels a job that is leaving its queue or the failed jobs, unless it has ended, and frees its id. `how` may name the other
 * change, or a `seenMs`. Resolves with the outcome, or with undefined if the queue has no state records.
 */
export function releaseJob(
  records: StateRecords,
  { id, jobOptions }: JobWithOptions,
  how: Partial<Pick<JobChange, 'kind' | 'seenMs'>> = {},
) {
  return releaseToken(records, { id, token: jobOptions.token, isTracked: jobOptions.track !== undefined }, how)
}

/** `releaseJob` for a job whose record the caller has not read. */
export async function releaseToken(
  records: StateRecords,
  { id, token, isTracked }: { readonly id: string; readonly token: string; readonly isTracked: boolean },
  how: Partial<Pick<JobChange, 'kind' | 'seenMs'>> = {},
) {
  const jobs = [{ token, isTracked }]
  try {
    return (await records.changes.ask({ kind: 'clear', id, jobs, ...how })).outcomes[0]
  } catch (error) {
    if (error instanceof RookeryError && hasNoStateRecords(error)) return undefined
    throw error
  }
}
