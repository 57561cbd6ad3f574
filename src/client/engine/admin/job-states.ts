/**
 * Finds a job by its id, cancels it, or frees its id. `foundation/base/job-terms.ts` lists the kept records.
 *
 * An id can have two jobs at once: one that has reached the queue, and a later one that is still pending in the schedule topic.
 * The later one counts, unless it is a duplicate that is going to be dropped.
 *
 * A cancellation needs no lock. The worker writes `run` and then looks for `cancel`, and `cancelJob` writes `cancel` and then looks
 * for `run`. Both records are in one log, so at least one side sees the other.
 */
import {
  type JobTerms,
  type KeptKind,
  keptKey,
  keptName,
  maxDelayMs,
  maxJobIdBytes,
  parseJobTerms,
  parseKeptValue,
  parseQueuedJob,
} from '../../../foundation/base/index.ts'
import { pause } from '../../../foundation/platform/index.ts'
import { type Found, type KeptRecords, keptRecord } from './kept-records.ts'

/** The last state that was stored for a tracked job. */
export interface JobStatus<Result = unknown> {
  /** `scheduled` is a job that is delayed, or waits for a retry. The last three are final, but a failed job can be retried. */
  readonly state: 'scheduled' | 'waiting' | 'running' | 'done' | 'failed' | 'cancelled'
  /** The last attempt that has begun; 0 before the first. */
  readonly attempt: number
  /** The value that the handler has returned. */
  readonly result?: Result
  /** The error of the last attempt. For a job that is done, the reason why its result was left out. */
  readonly error?: string
}

/**
 * | Outcome     | The job                                                                  |
 * |-------------|--------------------------------------------------------------------------|
 * | `cancelled` | will not begin another attempt                                           |
 * | `running`   | will not either, and its `job.signal` is aborted. It may still finish first |
 * | `ended`     | is done or has failed                                                    |
 * | `unknown`   | was never added, is not tracked, or its state has expired                |
 */
export type CancelOutcome = 'cancelled' | 'running' | 'ended' | 'unknown'

/** A tracked job that has reached the queue. */
export interface TrackedJob {
  readonly token: string
  /** The expiry of its state. */
  readonly untilMs: number
  readonly group: string | undefined
}

/** The job that counts for an id. */
export interface FoundJob {
  readonly status: JobStatus
  /** False for a pending job whose state will not be kept, such as a repeated one. */
  readonly isTracked: boolean
  /** Set while it is pending with a valid time. */
  readonly dueMs?: number
  /** Set once it has reached the queue. */
  readonly queued?: TrackedJob
}

/** What the records with an id in their key say. */
interface IdRecords extends Pick<Found, 'nowMs' | 'maxJobAgeMs'> {
  readonly pending: (Omit<NonNullable<Found['pending']>, 'terms'> & { terms: JobTerms | undefined }) | undefined
  readonly queued: TrackedJob | undefined
  readonly counts: 'pending' | 'withdrawn' | 'queued'
}

const stateKinds = ['run', 'done', 'failed', 'cancel'] as const
const forgetPauseMs = 5
/** Added to the longest wait of a job, for the interval of retention, and a broker that was down. */
const cancelMarginMs = 7 * 86_400_000

/** Undefined if no job with this id is pending or has a state. */
export async function findJob(records: KeptRecords, id: string): Promise<FoundJob | undefined> {
  if (Buffer.byteLength(id) > maxJobIdBytes) return undefined
  const { counts, pending, queued, nowMs } = await readId(records, id)
  if (counts === 'withdrawn') return { status: { state: 'cancelled', attempt: 0 }, isTracked: true }
  if (counts === 'pending') {
    const { dueMs, isOnItsWay, terms } = pending!
    const state = isOnItsWay || (dueMs >= 0 && dueMs <= nowMs) ? 'waiting' : 'scheduled'
    return { status: { state, attempt: 0 }, isTracked: terms?.track !== undefined, ...(dueMs >= 0 && { dueMs }) }
  }
  return queued && (await followJob(records, id, queued))
}

/** The present state of a job that has reached the queue, even if a later one has its id. Undefined once that has expired. */
export async function followJob(records: KeptRecords, id: string, queued: TrackedJob): Promise<FoundJob | undefined> {
  const found = await records.lookUp(null, namesOfState(id, queued.token))
  if (found.nowMs >= queued.untilMs || !found.kept.has(keptName('job', id))) return undefined
  return { status: statusOf(found, queued.token), isTracked: true, queued }
}

/** Removes the pending job with this id, and cancels the last one that has reached the queue, unless that has ended. */
export async function cancelJob(records: KeptRecords, id: string): Promise<CancelOutcome> {
  const removal = { key: Buffer.from(id), value: null }
  if (removal.key.length > maxJobIdBytes) return await records.write([removal]).then(() => 'unknown')
  const before = await readId(records, id)
  const { pending, queued, counts } = before
  // This comes first. A pending duplicate would run once the cancellation below has freed the id.
  const ofPending = pending && (await withdraw(records, id, before))
  const ofQueued = queued && (await cancelUnlessEnded(records, id, queued, before.maxJobAgeMs))
  if (counts === 'queued' || ofQueued === 'running') return ofQueued ?? 'unknown'
  return ofPending ?? 'cancelled'
}

/**
 * Stores that a job was cancelled in another way, as by its position. Otherwise it would read as waiting, and go on holding its
 * id. `wasPending`: it has not reached the queue.
 */
export async function noteCancelled(records: KeptRecords, id: string, terms: JobTerms, wasPending: boolean) {
  const { counts, queued } = await readId(records, id)
  const { token, track } = terms
  if (!wasPending) {
    // The group has finished the record, so no worker has to find this one.
    const state = queued?.token === token ? [keptRecord(keptName('cancel', token), {}, queued)] : []
    const holder = await holderOf(records, id)
    const written = [...state, ...(holder?.token === token ? [keptRecord(keptName('free', token), {}, holder)] : [])]
    if (written.length > 0) await records.write(written)
  } else if (track !== undefined && counts !== 'pending' && !(terms.unique && (await holderOf(records, id)))) {
    await records.write([withdrawal(id, queued, track.forMs)])
  }
}

/** Undefined unless a unique job holds the id. */
export async function heldUntilMs(records: KeptRecords, id: string): Promise<number | undefined> {
  return Buffer.byteLength(id) > maxJobIdBytes ? undefined : (await holderOf(records, id))?.untilMs
}

/** Ends the hold on an id. */
export async function forgetId(records: KeptRecords, id: string): Promise<void> {
  if (Buffer.byteLength(id) > maxJobIdBytes) return
  const { platform, awake, timeoutMs } = records.cluster
  const tokenOnItsWay = async () => {
    const { pending } = await records.lookUp(id, [])
    return pending?.isOnItsWay ? parseJobTerms(pending.terms ?? '')?.token : undefined
  }
  // A job that was added just before this call would take the id just after it.
  const token = await tokenOnItsWay()
  const deadlineMs = awake.clock.monotonic() + timeoutMs
  while (token !== undefined && awake.clock.monotonic() < deadlineMs && (await tokenOnItsWay()) === token) {
    await pause(platform.timers, forgetPauseMs, { keepsAlive: true })
  }
  await records.write([{ key: keptKey(keptName('hold', id)), value: null }])
}

async function readId(records: KeptRecords, id: string): Promise<IdRecords> {
  const names = (['job', 'withdrawn', 'hold'] as const).map((kind) => keptName(kind, id))
  const found = await records.lookUp(id, names)
  const pending =
    found.pending === null ? undefined : { ...found.pending, terms: parseJobTerms(found.pending.terms ?? '') }
  const queued = jobIn(found, 'job', id)
  const known = { nowMs: found.nowMs, maxJobAgeMs: found.maxJobAgeMs, pending, queued }
  if (pending !== undefined) {
    const holder = pending.terms?.unique && jobIn(found, 'hold', id)
    const isDuplicate = holder !== undefined && holder.untilMs > pending.dueMs && !(await isFreed(records, holder))
    if (!isDuplicate) return { ...known, counts: 'pending' }
  }
  const withdrawn = fieldsIn(found, 'withdrawn', id)
  const isLatest = withdrawn !== undefined && (queued === undefined || withdrawn.after === queued.token)
  return { ...known, counts: isLatest ? 'withdrawn' : 'queued' }
}

async function holderOf(records: KeptRecords, id: string): Promise<TrackedJob | undefined> {
  const holder = jobIn(await records.lookUp(null, [keptName('hold', id)]), 'hold', id)
  return holder && !(await isFreed(records, holder)) ? holder : undefined
}

/** Writing `job:ID` itself could hide a job that another caller adds meanwhile. This record counts only until `job:ID` changes. */
function withdrawal(id: string, queued: TrackedJob | undefined, forMs: number) {
  return keptRecord(keptName('withdrawn', id), { after: queued?.token ?? null }, { forMs })
}

async function isFreed(records: KeptRecords, { token }: TrackedJob): Promise<boolean> {
  return (await records.lookUp(null, [keptName('free', token)])).kept.size > 0
}

/** Removes the pending job. The scheduler may deliver it just before the tombstone arrives. */
async function withdraw(records: KeptRecords, id: string, before: IdRecords): Promise<CancelOutcome> {
  const { terms, dueMs } = before.pending!
  const forMs = terms?.track?.forMs
  const marks = forMs && before.counts === 'pending' ? [withdrawal(id, before.queued, forMs)] : []
  const offset = await records.write([{ key: Buffer.from(id), value: null }, ...marks])
  const found = await records.lookUp(null, [keptName('job', id)], offset)
  if (forMs === undefined) return dueMs < 0 || dueMs > found.nowMs ? 'cancelled' : 'unknown'
  const queued = jobIn(found, 'job', id)
  const isUnchanged = queued === undefined || queued.token === before.queued?.token
  if (isUnchanged && found.nowMs - before.nowMs < forMs) return 'cancelled'
  return await cancelQueued(records, id, terms!.token, found.maxJobAgeMs)
}

/** Most calls for a job that has ended write nothing. A cancellation is kept for weeks. */
async function cancelUnlessEnded(records: KeptRecords, id: string, queued: TrackedJob, maxJobAgeMs: number) {
  const state = (await followJob(records, id, queued))?.status.state
  if (state === undefined) return 'unknown'
  return state === 'done' || state === 'failed' ? 'ended' : await cancelQueued(records, id, queued.token, maxJobAgeMs)
}

async function cancelQueued(
  records: KeptRecords,
  id: string,
  token: string,
  maxJobAgeMs: number,
): Promise<CancelOutcome> {
  // The job may wait in the queue for much longer than its state is kept.
  const forMs = Math.min(maxJobAgeMs + cancelMarginMs, maxDelayMs)
  const offset = await records.write([keptRecord(keptName('cancel', token), {}, { forMs })])
  const found = await records.lookUp(null, [...namesOfState(id, token), keptName('hold', id)], offset)
  if (!found.kept.has(keptName('job', id))) return 'unknown'
  const { state } = statusOf(found, token)
  if (state === 'done' || state === 'failed') return 'ended'
  const holder = jobIn(found, 'hold', id)
  if (holder?.token === token) await records.write([keptRecord(keptName('free', token), {}, holder)])
  return fieldsIn(found, 'run', token)?.state === 'running' ? 'running' : 'cancelled'
}

function namesOfState(id: string, token: string): string[] {
  return [keptName('job', id), ...stateKinds.map((kind) => keptName(kind, token))]
}

function statusOf(found: Found, token: string): JobStatus {
  const [run, done, failed, cancel] = stateKinds.map((kind) => fieldsIn(found, kind, token))
  const { attempt, error, result, bytes } = done ?? failed ?? run ?? {}
  const unfinished = run?.state === 'running' || run?.state === 'scheduled' ? run.state : 'waiting'
  return {
    state: done ? 'done' : failed ? 'failed' : cancel ? 'cancelled' : unfinished,
    attempt: typeof attempt === 'number' ? attempt : 0,
    ...(result !== undefined && { result }),
    ...(typeof bytes === 'string' && { result: Buffer.from(bytes, 'base64') }),
    ...(typeof error === 'string' && { error }),
  }
}

function fieldsIn({ kept }: Found, kind: KeptKind, subject: string) {
  const record = kept.get(keptName(kind, subject))
  return record && parseKeptValue(record.text)
}

function jobIn({ kept }: Found, kind: 'job' | 'hold', id: string): TrackedJob | undefined {
  const record = kept.get(keptName(kind, id))
  const job = record && parseQueuedJob(record.text)
  return job && { token: job.token, untilMs: record.untilMs, group: job.group }
}
