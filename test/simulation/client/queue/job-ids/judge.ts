/**
 * Judges the guarantees of jobs that are addressed by their id. It sees what applications see: their calls with the results, the
 * runs of the handler, and the committed records of the queue. It does not read the schedule topic.
 *
 * A call that has failed may still take effect at any later time, so it has no end.
 */
import type { AddOptions, CancelOutcome, JobStatus } from '../../../../../src/client/queue/index.ts'

/** The times are by the wall clock, on which all hosts agree. */
export interface Call {
  readonly startMs: number
  endMs: number
}

/** What the handler does. `flaky` fails twice, `broken` always, and `endless` runs until its signal is aborted. */
export type Kind = 'quick' | 'slow' | 'flaky' | 'broken' | 'endless'

export interface AddedJob extends Call {
  /** The job's value and its result have this number. */
  readonly serial: number
  readonly kind: Kind
  readonly delayMs: number
  /** From this time on the job is known to have left the schedule topic. */
  leftMs: number
  /** Set if it is among the committed records of the queue. */
  queuedMs?: number
  readonly runs: (Call & { readonly attempt: number; readonly worker: { isKilled: boolean } })[]
}

/** All that has happened to one id. */
export interface IdHistory {
  readonly id: string
  readonly unique: (AddOptions['unique'] & { readonly for: number }) | undefined
  /** Undefined if the queue does not track. */
  readonly trackMs: number | undefined
  readonly jobs: AddedJob[]
  readonly forgets: Call[]
  readonly cancels: (Call & { outcome?: CancelOutcome })[]
  /** Only those that have succeeded. */
  readonly reads: (Call & { readonly status: JobStatus | undefined })[]
}

/** A round reads the clock when it begins, and may wait for its coordinator before it claims. */
const maxRoundMs = 25_000
/** The clock by which records expire is confirmed by other nodes, and lags meanwhile. */
const maxExpiryLagMs = 15_000
const isFinal = (status: JobStatus | undefined) => ['done', 'failed', 'cancelled'].includes(status?.state ?? '')

/** Throws the first violation. Its message begins with the guarantee. */
export function judge(history: IdHistory): void {
  const fail = (property: string, detail: string): never => {
    throw new Error(`${property}: ${history.id}: ${detail}\n${JSON.stringify(history)}`)
  }
  judgeDrops(history, fail)
  if (history.unique !== undefined) judgeDuplicates(history, fail)
  if (history.trackMs === undefined) return
  judgeCancels(history, fail)
  if (history.jobs.length === 1) judgeStates(history, fail)
}

type Fail = (property: string, detail: string) => never

function queuedOf({ jobs }: IdHistory): AddedJob[] {
  return jobs.filter(({ queuedMs }) => queuedMs !== undefined).sort((left, right) => left.queuedMs! - right.queuedMs!)
}

function overlaps(call: Call, fromMs: number, toMs: number): boolean {
  return call.startMs <= toMs && call.endMs >= fromMs
}

function judgeDrops(history: IdHistory, fail: Fail): void {
  for (const job of history.jobs) {
    if (isAccountedFor(history, job, [])) continue
    fail('no job is dropped unless its id was held', `job ${job.serial} was accepted, and never reached the queue`)
  }
}

/** `replaced` has the jobs that this one is taken to have replaced. Two concurrent jobs must not excuse each other. */
function isAccountedFor(history: IdHistory, job: AddedJob, replaced: readonly AddedJob[]): boolean {
  const { jobs, cancels, unique } = history
  if (job.queuedMs !== undefined || job.endMs === Number.POSITIVE_INFINITY) return true
  const dueMs = job.startMs + job.delayMs
  const mayHold = (holder: AddedJob) =>
    holder.queuedMs! <= job.leftMs &&
    holder.queuedMs! + unique!.for + maxRoundMs * Number(holder.leftMs > job.startMs) > dueMs &&
    freedMs(history, holder) > dueMs
  if (unique !== undefined && queuedOf(history).some(mayHold)) return true
  if (cancels.some((call) => overlaps(call, job.startMs, job.leftMs))) return true
  return jobs.some((other) => {
    if (other === job || replaced.includes(other) || !overlaps(other, job.startMs, job.leftMs)) return false
    // A unique job without a delay replaces a delayed one only if it is not dropped itself.
    const hasSameKey = other.delayMs > 0 === job.delayMs > 0
    return hasSameKey ? isAccountedFor(history, other, [...replaced, job]) : other.queuedMs !== undefined
  })
}

/** From this time on, an application knows that the job no longer holds its id. */
function freedMs({ unique, forgets, cancels, reads, jobs }: IdHistory, holder: AddedJob): number {
  const isAfter = ({ startMs }: Call) => startMs >= holder.leftMs
  const isLatest = ({ endMs }: Call) =>
    jobs.every((other) => other === holder || other.leftMs < holder.startMs || other.startMs > endMs)
  const hasFreed = ({ outcome }: (typeof cancels)[number]) => outcome === 'cancelled' || outcome === 'running'
  const results = reads.filter(({ status }) => status?.result === holder.serial)
  return Math.min(
    ...forgets.filter(isAfter).map(({ endMs }) => endMs),
    ...cancels.filter((call) => isAfter(call) && isLatest(call) && hasFreed(call)).map(({ endMs }) => endMs),
    ...(unique?.until === 'started' ? holder.runs.map(({ startMs }) => startMs) : []),
    ...(unique?.until === 'finished' ? results.map(({ endMs }) => endMs) : []),
  )
}

function judgeDuplicates(history: IdHistory, fail: Fail): void {
  const { unique, forgets, cancels } = history
  // A worker frees such an id before its handler can say so.
  if (unique!.until === 'started') return
  const queued = queuedOf(history)
  for (const [index, job] of queued.entries()) {
    const holder = queued[index - 1]
    if (holder === undefined || job.queuedMs! >= holder.queuedMs! + unique!.for) continue
    const toMs = Math.min(job.leftMs, job.queuedMs! + maxRoundMs)
    const mayHaveFinished = unique!.until === 'finished' && holder.runs.some(({ endMs }) => endMs <= toMs)
    if (mayHaveFinished || [...forgets, ...cancels].some((call) => overlaps(call, holder.startMs, toMs))) continue
    fail('no duplicates', `job ${job.serial} reached the queue while job ${holder.serial} held the id`)
  }
}

function judgeCancels({ jobs, cancels }: IdHistory, fail: Fail): void {
  const [job] = jobs
  if (jobs.length !== 1) return
  for (const { outcome, endMs } of cancels) {
    if (outcome !== 'cancelled' && outcome !== 'running') continue
    for (const run of job!.runs.filter(({ startMs }) => startMs > endMs)) {
      // An attempt that had passed its check may begin later. `cancel` misses it only if another attempt has ended since.
      const others = job!.runs.filter((other) => other !== run && other.startMs <= run.startMs)
      const isRetry = others.some((other) => other.attempt < run.attempt && other.endMs > endMs)
      if (!isRetry && (outcome === 'running' || others.length > 0)) continue
      fail('a cancelled job does not begin', `attempt ${run.attempt} began after cancel had returned ${outcome}`)
    }
  }
}

/** The manual's one exception: a failed job runs again if its worker dies before the acknowledgement. */
function isRerun({ runs }: AddedJob, { status }: IdHistory['reads'][number]): boolean {
  const last = runs.filter(({ attempt }) => status?.state === 'failed' && attempt === status.attempt)
  return last.slice(0, -1).some(({ worker }) => worker.isKilled)
}

function judgeStates({ jobs, reads, cancels, trackMs }: IdHistory, fail: Fail): void {
  const job = jobs[0]!
  const expiryMs = (job.queuedMs ?? job.startMs) + trackMs!
  for (const read of reads) {
    const { status, startMs, endMs } = read
    const said = `get returned ${JSON.stringify(status)} at ${endMs}`
    if (status === undefined) {
      // A `cancel` that fails halfway may have removed a pending job, and nothing else.
      const isRemoved = cancels.some(({ outcome }) => outcome === undefined)
      if (startMs >= job.endMs && endMs < expiryMs && !isRemoved) fail('the last state is returned', said)
      continue
    }
    if (job.queuedMs !== undefined && cancels.length === 0 && startMs > expiryMs + maxExpiryLagMs)
      fail('states expire', said)
    const earlier = reads.find((other) => other.endMs <= startMs && isFinal(other.status) && !isRerun(job, other))
    if (earlier !== undefined && !isFinal(status))
      fail('a finished job stays finished', `${said}, after ${earlier.status!.state}`)
    if (status.attempt === 0 && !isFinal(status) && job.runs.some((run) => run.startMs < startMs)) {
      fail('the last state is returned', `${said}, after an attempt had begun`)
    }
    const isCancelled = cancels.some((call) => call.outcome === 'cancelled' && call.endMs <= startMs)
    if (isCancelled && !isFinal(status)) fail('the last state is returned', `${said}, after it was cancelled`)
    const hasEnded = job.runs.some((run) => run.endMs <= endMs)
    const isTrue = {
      done: hasEnded && job.kind !== 'broken' && status.result === job.serial,
      failed: hasEnded && job.kind === 'broken' && status.error === 'broken',
      cancelled: cancels.some((call) => call.startMs <= endMs),
    }[status.state as string]
    if (isTrue === false) fail('a state is true', said)
  }
  const last = reads.at(-1)
  const isAccepted = job.endMs < Number.POSITIVE_INFINITY
  if (isAccepted && last?.status !== undefined && !isFinal(last.status))
    fail('every job ends', 'it is unfinished in the end')
}
