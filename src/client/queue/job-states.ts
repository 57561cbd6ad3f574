/**
 * The worker's side of unique and tracked jobs: it frees their ids, stores their states, and looks for their cancellation.
 * `foundation/jobs/job-options.ts` lists the state records.
 *
 * A job's end is stored before the job is acknowledged. If the worker dies in between, the job is delivered again, and the next
 * worker finds that it is done. The other order could leave a finished job as running for ever.
 */
import { types } from 'node:util'
import { messageOf } from '../../foundation/base/index.ts'
import {
  type JobOptions,
  jobHeaders,
  parseJobOptions,
  parseRetryMark,
  parseStateValue,
  type StateKind,
  stateKey,
  stateName,
} from '../../foundation/jobs/index.ts'
import { pause, type Timer } from '../../foundation/platform/index.ts'
import { backoffMs, type Cluster, type Failure, type OutgoingRecord } from '../engine/index.ts'
import type { Delivery } from '../engine/share/index.ts'
import { freeRecord, StateRecords, stateRecord } from '../jobs/index.ts'
import { QueueError, queueErrorOf } from './errors.ts'
import { jobName, type RunningJob } from './job.ts'
import { ProgressWriter } from './progress-writer.ts'
import type { Job } from './types.ts'

const maxResultBytes = 16 * 1024
const maxErrorLength = 2000
/** A running job's cancellation is looked for this often. */
const cancelCheckMs = 2000
/** After a failed write, a job keeps its slot for up to this time. A refusal is instant, and would race through a backlog. */
const maxPauseMs = 1000

/** What the jobs of one worker share. */
interface Shared {
  readonly cluster: Cluster
  readonly report: (error: QueueError, job: Job) => void
  /** Writes and lookups that have failed in a row. */
  failures: number
  isStopping: boolean
}

/** The schedule topic of one queue. */
interface Store {
  readonly records: StateRecords
  /** A write has succeeded. */
  isWritable: boolean
}

export class JobStates {
  readonly #shared: Shared
  readonly #groupId: string
  /** By the queue's topic. */
  readonly #stores = new Map<string, Store>()

  constructor(cluster: Cluster, groupId: string, report: Shared['report']) {
    this.#shared = { cluster, report, failures: 0, isStopping: false }
    this.#groupId = groupId
  }

  /** Undefined for a job that needs nothing from this worker. */
  of(delivery: Delivery, running: RunningJob): DeliveryState | undefined {
    const { job } = running
    const text = job.header(jobHeaders.jobOptions)
    // A job that was copied to Kafka has no schedule topic there.
    const jobOptions = text === undefined || delivery.facts === undefined ? undefined : parseJobOptions(text)
    if (jobOptions?.topic !== job.topic) return undefined
    const track = jobOptions.track?.group === this.#groupId ? jobOptions.track : undefined
    if (track === undefined && jobOptions.unique?.until === undefined) return undefined
    const store = this.#stores.get(job.topic) ?? {
      records: new StateRecords(this.#shared.cluster, job.topic, { creates: true }),
      isWritable: false,
    }
    this.#stores.set(job.topic, store)
    return new DeliveryState(this.#shared, store, { ...jobOptions, track }, delivery, running)
  }

  /** From now on, an end that cannot be stored gives its job back. */
  stop(): void {
    this.#shared.isStopping = true
  }
}

/** One delivery of a unique or tracked job. A method that resolves with false has settled the delivery itself. */
export class DeliveryState {
  /** The job was cancelled while its handler ran. */
  isCancelled = false
  readonly #shared: Shared
  readonly #store: Store
  #jobOptions: JobOptions
  readonly #delivery: Delivery
  readonly #running: RunningJob
  readonly #queuedAtMs: number
  /** Set while the handler runs. */
  #cancelTimer: Timer | undefined
  #progress: ProgressWriter | undefined

  constructor(shared: Shared, store: Store, jobOptions: JobOptions, delivery: Delivery, running: RunningJob) {
    this.#shared = shared
    this.#store = store
    this.#jobOptions = jobOptions
    this.#delivery = delivery
    this.#running = running
    const text = running.job.header(jobHeaders.queuedAt) ?? ''
    // The broker leaves the header out if the record would be too large with it.
    this.#queuedAtMs = /^\d{1,14}$/.test(text) ? Number(text) : running.job.timestamp
  }

  get isTracked(): boolean {
    return this.#jobOptions.track !== undefined
  }

  /** Others depend on its end being stored. */
  get hasStoredEnd(): boolean {
    return this.isTracked || this.#jobOptions.unique?.until === 'finished'
  }

  /** The position of the job's first record. A retry after a failure adds another. */
  get #origin(): string {
    const { job } = this.#running
    return parseRetryMark(job.header(jobHeaders.retry), job.topic)?.origin ?? jobName(job)
  }

  /** Call before the handler. Resolves with false if the handler must not run. */
  async begin(): Promise<boolean> {
    let ended: 'done' | 'cancel' | undefined
    try {
      ended = await this.#announce()
    } catch (error) {
      const waitMs = await this.#onFailure('has not begun, because its state cannot be stored or read', error)
      this.#delivery.settle('unstarted', waitMs)
      return false
    }
    if (ended === 'done') this.#delivery.settle('done')
    else if (ended === 'cancel') await this.endCancelled(this.#running.job.attempt - 1)
    else if (this.isTracked) this.#watchForCancel()
    return ended === undefined
  }

  async setProgress(value: unknown): Promise<void> {
    if (this.#cancelTimer === undefined) return
    this.#progress ??= new ProgressWriter(this.#shared.cluster.platform.timers, async () => {
      // Another worker may have the job by now. A value that is not stored is replaced by the next, or goes with the job's end.
      if (!this.#delivery.isLost) await this.#write(this.#state('run', { state: 'running' })).catch(() => undefined)
    })
    await this.#progress.set(value)
  }

  /** Call when the handler has ended. */
  onHandled(): void {
    this.#progress?.close()
    this.#cancelTimer?.cancel()
    this.#cancelTimer = undefined
  }

  /** Call before the job is acknowledged. */
  storeDone(result: unknown): Promise<boolean> {
    return this.#storeEnd('done', this.isTracked ? { ...this.#fieldsOf(result), position: this.#origin } : {})
  }

  storeFailed({ message }: Failure): Promise<boolean> {
    return this.#storeEnd('failed', { error: message.slice(0, maxErrorLength) })
  }

  /** Call before the job is released for another attempt. If this write fails, the job only reads as running for longer. */
  async storeRetry(failure: Failure | undefined): Promise<void> {
    await this.#storePause({ state: 'scheduled', error: failure?.message.slice(0, maxErrorLength) })
  }

  /** Settles a job that was cancelled. `attempt` is the last that has begun. */
  async endCancelled(attempt = this.#running.job.attempt): Promise<void> {
    // A client of 0.14 frees the id in a second step, and may have died first. The cancellation now needs only the life of
    // the state: the scheduler extends it for as long as the queue has the record.
    await this.#storePause({ state: 'waiting', attempt }, [...this.#freeing('cancelled'), ...this.#state('cancel', {})])
    this.#delivery.settle('superseded')
  }

  /** Resolves with the record that says that the job must not run, if there is one. */
  async #announce(): Promise<'done' | 'cancel' | undefined> {
    const written = [...this.#freeing('started'), ...this.#state('run', { state: 'running' })]
    if (written.length === 0) {
      // A missing permission must show before the handler runs, or the job would run again and again.
      if (!this.#store.isWritable) await this.#store.records.probe()
      this.#store.isWritable = true
      return undefined
    }
    const offset = await this.#write(written)
    if (!this.isTracked) return undefined
    // The last worker may have died between storing a failure and its acknowledgement.
    const kinds: StateKind[] = this.#delivery.facts!.crashCount > 0 ? ['done', 'cancel', 'failed'] : ['done', 'cancel']
    const { stateRecords } = await this.#store.records.lookUp(
      null,
      kinds.map((kind) => this.#nameOf(kind)),
      offset,
    )
    const done = stateRecords.get(this.#nameOf('done'))
    if (done === undefined) {
      if (stateRecords.has(this.#nameOf('cancel'))) return 'cancel'
      // The job has not failed while it runs.
      if (stateRecords.has(this.#nameOf('failed')))
        await this.#write([{ key: stateKey(this.#nameOf('failed')), value: null }])
      return undefined
    }
    const { position } = parseStateValue(done.text)
    if (position === this.#origin || position === jobName(this.#running.job)) return 'done'
    // Another producer has copied the headers of a job that is done. This record is a job of its own, without a state.
    this.#jobOptions = { ...this.#jobOptions, track: undefined }
    return undefined
  }

  #watchForCancel(): void {
    const check = async () => {
      // The worker reports an outage itself, and the next check may succeed.
      const found = await this.#store.records.lookUp(null, [this.#nameOf('cancel')]).catch(() => undefined)
      if (this.#cancelTimer === undefined || this.#delivery.isLost) return
      if (!found?.stateRecords.size) return this.#watchForCancel()
      this.isCancelled = true
      this.#running.abort(new QueueError('JOB_CANCELLED', `Job ${this.#running.job.id} was cancelled`))
    }
    const { timers, clock } = this.#shared.cluster.platform
    // All jobs of a worker are checked at the same instants, and so share a request.
    const delayMs = cancelCheckMs - (clock.monotonic() % cancelCheckMs)
    this.#cancelTimer = timers.set(delayMs, () => void check())
  }

  /** Tries for as long as the worker has the lock. Giving the job back would run its handler again. */
  async #storeEnd(kind: 'done' | 'failed', fields: object): Promise<boolean> {
    const written = [...this.#freeing('finished'), ...this.#state(kind, fields)]
    if (this.isTracked) written.push({ key: stateKey(this.#nameOf('run')), value: null })
    while (written.length > 0) {
      try {
        await this.#write(written)
        break
      } catch (error) {
        const waitMs = await this.#onFailure('has ended, but that cannot be stored yet', error)
        if (!this.#delivery.isLost && !this.#shared.isStopping) continue
        this.#delivery.settle('unstarted', waitMs)
        return false
      }
    }
    return true
  }

  async #storePause(fields: object, before: readonly OutgoingRecord[] = []): Promise<void> {
    if (!this.isTracked) return
    await this.#write([...before, ...this.#state('run', fields)]).catch((error: unknown) =>
      this.#onFailure('no longer runs, but that cannot be stored', error),
    )
  }

  async #write(written: readonly OutgoingRecord[]): Promise<number> {
    const offset = await this.#store.records.write(written)
    this.#store.isWritable = true
    this.#shared.failures = 0
    return offset
  }

  /** Reports the failure, and pauses. Resolves with the backoff for the job. */
  async #onFailure(effect: string, cause: unknown): Promise<number> {
    const { cluster, report } = this.#shared
    const { job } = this.#running
    const message = `Job ${jobName(job)} ${effect}: ${messageOf(queueErrorOf(cause))}`
    report(new QueueError('JOB_STATE_FAILED', message, { cause }), job)
    const waitMs = backoffMs({}, ++this.#shared.failures, cluster.platform.random.float())
    await pause(cluster.platform.timers, Math.min(waitMs, maxPauseMs))
    return waitMs
  }

  #freeing(moment: 'started' | 'finished' | 'cancelled'): OutgoingRecord[] {
    const { unique, token } = this.#jobOptions
    if (unique === undefined || (moment !== 'cancelled' && unique.until !== moment)) return []
    return [freeRecord(this.#running.job.id, token, this.#queuedAtMs + unique.forMs)]
  }

  #state(kind: StateKind, fields: object): OutgoingRecord[] {
    const { track } = this.#jobOptions
    if (track === undefined) return []
    const value = { attempt: this.#running.job.attempt, progress: this.#progress?.value, ...fields }
    return [stateRecord(this.#nameOf(kind), value, { untilMs: this.#queuedAtMs + track.forMs })]
  }

  #nameOf(kind: StateKind): string {
    return stateName(kind, this.#jobOptions.token)
  }

  /** The work is done whatever the handler has returned. So a result that cannot be stored is left out, and reported. */
  #fieldsOf(result: unknown): object {
    let problem: string
    try {
      const isBytes = types.isUint8Array(result)
      const text = isBytes ? undefined : JSON.stringify(result)
      const sizeBytes = isBytes ? result.length : Buffer.byteLength(text ?? '')
      if (sizeBytes <= maxResultBytes) {
        return isBytes ? { bytes: Buffer.from(result).toString('base64') } : { result: text && JSON.parse(text) }
      }
      problem = `it has ${sizeBytes} bytes, and the limit is ${maxResultBytes}. Store it elsewhere, and return its address`
    } catch (error) {
      problem = `it cannot be written as JSON: ${messageOf(error).slice(0, maxErrorLength)}`
    }
    const { job } = this.#running
    this.#shared.report(
      new QueueError('RESULT_OMITTED', `Job ${jobName(job)} is done without its result: ${problem}`),
      job,
    )
    return { error: `The result was left out: ${problem}` }
  }
}
