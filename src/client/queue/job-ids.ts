import { maxTimerMs } from '../../foundation/base/index.ts'
import { type CancelOutcome, type JobStatus, severalPartitionsProblem } from '../../foundation/jobs/index.ts'
import { pause } from '../../foundation/platform/index.ts'
import {
  type Cluster,
  ClusterUnreachableError,
  ensureScheduleTopic,
  isConnectionError,
  RequestRefusedError,
} from '../engine/index.ts'
import {
  cancelJob,
  findJob,
  followJob,
  forgetId,
  hasJobIds,
  JobIdsOffError,
  StateRecords,
  type TrackedJob,
} from '../jobs/index.ts'
import { QueueError } from './errors.ts'
import type { WaitOptions } from './types.ts'

/** A wait looks again after a tenth of the time that it has lasted, within these bounds. */
const minPollMs = 2
const maxPollMs = 500

/** The calls of a queue that address a job by its id. */
export class JobIds {
  readonly #cluster: Cluster
  readonly #topic: string
  readonly #records: StateRecords
  /** Each ends one `wait` with an error. */
  readonly #waits = new Set<(error: unknown) => void>()
  #preparing: Promise<void> | undefined
  #isPrepared = false

  constructor(cluster: Cluster, topic: string) {
    this.#cluster = cluster
    this.#topic = topic
    this.#records = new StateRecords(cluster, topic, { creates: true })
  }

  /** Rejects unless the cluster honours the options of a job. Undefined once it has shown that. */
  prepare(): Promise<void> | undefined {
    if (this.#isPrepared) return undefined
    this.#preparing ??= this.#prepare().finally(() => {
      this.#preparing = undefined
    })
    return this.#preparing
  }

  async get(id: string): Promise<JobStatus | undefined> {
    const job = await findJob(this.#records, id)
    return job?.isTracked ? job.status : undefined
  }

  cancel(id: string): Promise<CancelOutcome> {
    return cancelJob(this.#records, id)
  }

  /** A queue without `track` can cancel with less: without READ, a feature level, or a single partition. `remove` does that. */
  async cancelUntracked(id: string, remove: () => Promise<unknown>): Promise<CancelOutcome> {
    try {
      return await this.cancel(id)
    } catch (error) {
      const isRefused = error instanceof RequestRefusedError && !error.retriable
      if (!isRefused && !(error instanceof JobIdsOffError)) throw error
      await remove()
      return 'unknown'
    }
  }

  async forget(id: string): Promise<void> {
    await this.prepare()
    await forgetId(this.#records, id)
  }

  /** `earlier` resolves when the calls before this one have ended. */
  async wait(id: string, { timeoutMs, signal }: WaitOptions, earlier: Promise<unknown>): Promise<unknown> {
    signal?.throwIfAborted()
    const { promise: ended, reject: end } = Promise.withResolvers<never>()
    const abort = () => end(signal!.reason)
    const timeOut = () =>
      end(new QueueError('WAIT_TIMEOUT', `Job ${id} has not ended within ${timeoutMs} ms. It is not cancelled`))
    const { timers } = this.#cluster.platform
    const timer = timeoutMs === undefined || timeoutMs > maxTimerMs ? undefined : timers.set(timeoutMs, timeOut)
    signal?.addEventListener('abort', abort)
    this.#waits.add(end)
    try {
      return await Promise.race([ended, earlier.then(() => this.#poll(id, () => this.#waits.has(end)))])
    } finally {
      this.#waits.delete(end)
      signal?.removeEventListener('abort', abort)
      timer?.cancel()
    }
  }

  /** Rejects the waits. A job may take days, so closing the queue cannot wait for them. */
  endWaits(error: QueueError): void {
    for (const end of this.#waits) end(error)
  }

  async #prepare(): Promise<void> {
    const cluster = this.#cluster
    const isRaised = await hasJobIds(cluster)
    const name = await cluster.retrying(() => ensureScheduleTopic(cluster, this.#topic))
    const problem = severalPartitionsProblem(name, (await cluster.topic(name)).partitions.length)
    if (problem !== undefined) throw new QueueError('CONFIG_INVALID', problem)
    // An older leader would take the job, and ignore its options. It refuses a state record.
    if (!isRaised) await this.#records.probe()
    this.#isPrepared = true
  }

  /** Once a job has reached the queue, the wait stays with it. With a busy id, the latest job might never have ended. */
  async #poll(id: string, isWanted: () => boolean): Promise<unknown> {
    const { clock, timers } = this.#cluster.platform
    const startMs = clock.monotonic()
    const look = async (queued?: TrackedJob) => {
      while (isWanted()) {
        try {
          return await (queued === undefined ? findJob(this.#records, id) : followJob(this.#records, id, queued))
        } catch (error) {
          // The job outlasts an outage, and the wait has a time limit of its own.
          if (!mayPass(error)) throw error
          await pause(timers, maxPollMs, { keepsAlive: isWanted() })
        }
      }
      return undefined
    }
    let job = await look()
    while (job?.isTracked) {
      const { state, result, error } = job.status
      if (state === 'done' && error !== undefined) throw new QueueError('RESULT_OMITTED', `Job ${id} is done. ${error}`)
      if (state === 'done') return result
      if (state === 'failed') throw new QueueError('JOB_FAILED', `Job ${id} has failed: ${error}`)
      if (state === 'cancelled') throw new QueueError('JOB_CANCELLED', `Job ${id} was cancelled`)
      const pauseMs = Math.min(maxPollMs, Math.max(minPollMs, (clock.monotonic() - startMs) / 10))
      await pause(timers, pauseMs, { keepsAlive: true })
      job = await look(job.queued)
    }
    const causes = 'It was never added, is not tracked, or reached the queue longer ago than track.for'
    throw new QueueError('JOB_UNKNOWN', `The queue ${this.#topic} has no state of a job ${id}. ${causes}`)
  }
}

function mayPass(error: unknown): boolean {
  return error instanceof RequestRefusedError || error instanceof ClusterUnreachableError
    ? error.retriable
    : isConnectionError(error)
}
