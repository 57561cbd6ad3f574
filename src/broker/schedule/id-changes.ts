/**
 * Decides the changes of one id: `foundation/jobs/job-changes.ts` lists them. Pure: it gets the id's records, and returns those to
 * append. Several changes of one request may have the same id, so each also updates what the next one sees.
 *
 * Say that the id "a" has the tracked job A in the queue, which holds the id, and the delayed job B. A caller has seen both, and
 * cancels them. B is removed by its tombstone, A gets the record `cancel:A`, and `hold:a` is deleted. The outcomes are "cancelled"
 * for both, or "running" for A if it has `run:A`. The table in `test/unit/broker/schedule/id-changes.test.ts` has all such cases.
 *
 * A cancellation needs no lock. A worker writes `run` and then looks for `cancel`. Both records are in one log, so either the
 * cancellation finds that the job runs, or the worker finds the cancellation.
 */
import { maxDelayMs, type Offset, unreachable } from '../../foundation/base/index.ts'
import {
  type ChangeOutcome,
  countingJob,
  type IdChange,
  type JobOptions,
  type NamedJob,
  type QueuedJob,
  type StateKind,
  scheduleHeaders,
} from '../../foundation/jobs/index.ts'
import { type RecordContent, type RecordInput, withHeaders, withoutHeaders } from '../../foundation/protocol/index.ts'
import { withdrawal } from './cancellations.ts'
import { keyOf, stateRecordOf, stateRecordsOf } from './holds.ts'

type ChangeOf<Kind> = Extract<IdChange, { kind: Kind }>

interface PendingJob {
  readonly offset: Offset
  /** -1 if the record has no valid time. */
  readonly dueMs: number
  readonly isOnItsWay: boolean
  readonly isRepeated: boolean
  readonly jobOptions: JobOptions | undefined
  readonly content: RecordContent & { readonly key: Buffer }
}

/** The record `hold:ID` or `job:ID`. */
interface KeptJob extends QueuedJob {
  readonly offset: Offset
  readonly untilMs: number
}

/** The records with one token in their key. */
interface TokenState {
  readonly isRunning: boolean
  readonly isDone: boolean
  readonly isCancelled: boolean
  /** Set if the job has failed. */
  readonly failedOffset: Offset | undefined
}

export interface IdRecords {
  readonly id: Buffer
  /** The oldest first. */
  pending: readonly PendingJob[]
  queued: KeptJob | undefined
  /** Undefined if it has expired, or was freed. */
  hold: KeptJob | undefined
  /** For each token that the changes name. */
  readonly states: Map<string, TokenState>
}

export interface Decision {
  readonly outcomes: readonly ChangeOutcome[]
  readonly heldUntilMs: number
  /** They belong in one batch, so that a failover keeps all or none. */
  readonly records: readonly RecordInput[]
}

/** The offset of a record that this request writes. It lies below all that a caller may name. */
const unwritten = -2
const noState: TokenState = { isRunning: false, isDone: false, isCancelled: false, failedOffset: undefined }

/** Undefined if the change must wait for the scheduler. */
export function decide(change: IdChange, records: IdRecords, nowMs: number): Decision | undefined {
  const step = new Step(records, nowMs)
  const outcomes = step.run(change)
  return outcomes && { outcomes, heldUntilMs: Math.floor(records.hold?.untilMs ?? -1), records: step.written }
}

class Step {
  readonly written: RecordInput[] = []
  readonly #records: IdRecords
  readonly #nowMs: number
  /** The pending job that counted for the id is removed. */
  #hasWithdrawn = false

  constructor(records: IdRecords, nowMs: number) {
    this.#records = records
    this.#nowMs = nowMs
  }

  run(change: IdChange): ChangeOutcome[] | undefined {
    switch (change.kind) {
      case 'cancel':
      case 'clear':
        return this.#cancel(change)
      case 'forget':
        return this.#forget(change.jobs)
      case 'resume':
        return change.jobs.map((job) => this.#resume(job))
      case 'revive':
        return [this.#retry(change)]
      default:
        return unreachable(change)
    }
  }

  #cancel(change: ChangeOf<'cancel' | 'clear'>): ChangeOutcome[] {
    const { jobs, keptForMs } = change
    const { hold } = this.#records
    const outcomes = jobs.map((job) =>
      job.offset < 0 ? this.#cancelQueued(job, keptForMs) : this.#cancelPending(job, keptForMs),
    )
    const ofHolder = outcomes[jobs.findIndex(({ token }) => token === hold?.token)]
    if (hold === undefined || ofHolder === undefined || ofHolder === 'gone') return outcomes
    const isFreed =
      change.kind === 'clear'
        ? hold.queuedAtMs > change.seenMs && !this.#stateOf(hold.token).isDone
        : // A job that has ended keeps its id, unless the job after it was cancelled.
          (ofHolder !== 'ended' && ofHolder !== 'unknown') || this.#hasWithdrawn
    if (isFreed) this.#free()
    return outcomes
  }

  #cancelPending(job: NamedJob, keptForMs: number): ChangeOutcome {
    const records = this.#records
    const pending = this.#pendingOf(job)
    if (pending === undefined) return records.queued?.token === job.token ? this.#cancelQueued(job, keptForMs) : 'gone'
    const counts = countingJob(records.pending, records.hold, this.#nowMs) === pending
    records.pending = records.pending.filter((each) => each !== pending)
    this.#write(pending.content.key, null)
    // It stops repeating, but an occurrence may wait in the queue, or for a retry.
    if (pending.isRepeated) return 'unknown'
    this.#hasWithdrawn ||= counts
    const { token, track } = pending.jobOptions ?? {}
    if (!counts || token === undefined || track === undefined) return 'cancelled'
    // It becomes the latest job with its id. A wait for the job before it lasts only as long as `job:ID` does.
    const untilMs = Math.max(this.#nowMs + track.forMs, records.queued?.untilMs ?? 0)
    const before = records.queued
    const earlier = before && (before.earlier ?? { token: before.token, untilMs: before.untilMs })
    const queued = { token, queuedAtMs: this.#nowMs, group: track.group, earlier }
    this.#keep('cancel', token, withdrawal, untilMs)
    this.#keep('job', records.id, queued, untilMs)
    records.queued = { ...queued, untilMs, offset: unwritten }
    records.states.set(token, { ...noState, isCancelled: true })
    return 'cancelled'
  }

  #cancelQueued({ token, isTracked }: NamedJob, keptForMs: number): ChangeOutcome {
    const { queued, states } = this.#records
    if (!isTracked || token === null || queued === undefined) return 'unknown'
    const state = this.#stateOf(token)
    if (state.isDone || state.failedOffset !== undefined) return 'ended'
    if (!state.isCancelled) {
      const keptUntilMs = this.#nowMs + Math.min(keptForMs, maxDelayMs)
      this.#keep('cancel', token, {}, Math.max(queued.untilMs, keptUntilMs))
      states.set(token, { ...state, isCancelled: true })
    }
    return state.isRunning ? 'running' : state.isCancelled ? 'was-cancelled' : 'cancelled'
  }

  #forget(jobs: readonly NamedJob[]): ChangeOutcome[] | undefined {
    // A job that was added just before this change would take the id just after it.
    if (jobs.some((job) => this.#pendingOf(job)?.isOnItsWay)) return undefined
    if (jobs.some(({ token }) => token === this.#records.hold?.token)) this.#free()
    return jobs.map(() => 'changed')
  }

  #resume(job: NamedJob): ChangeOutcome {
    const records = this.#records
    const pending = this.#pendingOf(job)
    if (pending === undefined) return 'gone'
    if (pending.jobOptions?.unique !== undefined && records.hold !== undefined) return 'held'
    const { key, value, headers } = pending.content
    const { at, after } = scheduleHeaders
    const delay = { key: after, value: Buffer.from('0') }
    this.#write(key, value, withHeaders(withoutHeaders(headers, [at, after]), [delay]))
    const due = { ...pending, offset: unwritten, dueMs: this.#nowMs }
    records.pending = [...records.pending.filter((each) => each !== pending), due]
    return 'changed'
  }

  #retry({ jobOptions, seenOffset }: ChangeOf<'revive'>): ChangeOutcome {
    const records = this.#records
    const { id, queued, hold, states } = records
    const { token, unique, track } = jobOptions
    const { isDone, isCancelled, failedOffset } = this.#stateOf(token)
    if (isDone) return 'ended'
    if (isCancelled) return 'was-cancelled'
    if (unique !== undefined && hold !== undefined && hold.token !== token) return 'held'
    const offsets = [queued?.offset, hold?.offset, failedOffset]
    if (offsets.some((offset = unwritten) => offset >= seenOffset)) return 'gone'
    const retried = { token, queuedAtMs: this.#nowMs, offset: unwritten }
    if (unique !== undefined) {
      this.#write(keyOf('free', token), null)
      records.hold = { ...retried, untilMs: this.#nowMs + unique.forMs }
    }
    if (track !== undefined) {
      for (const key of [keyOf('withdrawn', id), keyOf('run', token), keyOf('failed', token)]) this.#write(key, null)
      records.queued = { ...retried, untilMs: this.#nowMs + track.forMs }
      states.set(token, noState)
    }
    this.written.push(...stateRecordsOf(id, jobOptions, this.#nowMs))
    return 'changed'
  }

  /** A job that was made due has another offset, and still its token. */
  #pendingOf({ offset, token }: NamedJob): PendingJob | undefined {
    return this.#records.pending.find(
      (each) => (offset >= 0 && each.offset === offset) || each.jobOptions?.token === token,
    )
  }

  #stateOf(token: string): TokenState {
    return this.#records.states.get(token) ?? noState
  }

  #free(): void {
    this.#write(keyOf('hold', this.#records.id), null)
    this.#records.hold = undefined
  }

  #keep(kind: StateKind, subject: string | Buffer, value: object, untilMs: number): void {
    this.written.push(stateRecordOf(keyOf(kind, subject), value, untilMs, this.#nowMs))
  }

  #write(key: Buffer, value: Buffer | null, headers: RecordInput['headers'] = []): void {
    this.written.push({ timestamp: this.#nowMs, key, value, headers })
  }
}
