import { inspect } from 'node:util'
import { messageOf } from '../base/index.ts'
import type { Cluster } from '../client/index.ts'
import { type Delivery, ShareConsumer } from '../client/share/index.ts'
import { createRealPlatform, type Platform, type Timer } from '../platform/index.ts'
import { backoffMs } from './backoff.ts'
import { checkNodeVersion, connect } from './connect.ts'
import { DeadLetterWriter } from './dead-letter-writer.ts'
import { QueueError, queueErrorOf } from './errors.ts'
import { GroupSettings } from './group-settings.ts'
import { Intake } from './intake.ts'
import { jobName, RunningJob } from './job.ts'
import { checkOptions, checkStopTimeout, defaultTimeoutMs } from './options.ts'
import type { Job, JobHandler, Worker, WorkOptions } from './types.ts'

/** Jobs that wait for a retry outside `concurrency`. It is half of a partition's default limit of locks. */
const maxWaitingJobs = 1000

/**
 * Starts a worker that calls `handler` for each job. Resolves when the worker has joined its group, and will get every
 * job that is added from then on. Rejects with a `QueueError` if it cannot join; later it reconnects for as long as it takes.
 */
// biome-ignore lint/suspicious/noExplicitAny: the type of JSON.parse
export async function work<Value = any>(options: WorkOptions, handler: JobHandler<Value>): Promise<Worker> {
  checkNodeVersion()
  return await workOn(createRealPlatform(), options, handler)
}

/** `work` on any platform. */
export async function workOn(platform: Platform, options: WorkOptions, handler: JobHandler): Promise<Worker> {
  checkOptions(options, handler)
  return await connect(platform, options, (cluster) => new JobRunner(cluster, options, handler).start())
}

class JobRunner {
  readonly #cluster: Cluster
  readonly #options: WorkOptions
  readonly #topics: readonly string[]
  readonly #handler: JobHandler
  readonly #consumer: ShareConsumer
  readonly #intake: Intake
  readonly #settings: GroupSettings
  #deadLetters: DeadLetterWriter | undefined
  /** Acquired jobs that have not begun. Only the start can acquire more jobs than may run. */
  readonly #ready: Delivery[] = []
  /** Handlers that may begin now. None begins before `work` has resolved. */
  #freeHandlers = 0
  /** Each job from its beginning to its outcome. */
  readonly #running = new Set<Promise<void>>()
  /** For each job that waits for its retry, the function that ends the wait. */
  readonly #waiting = new Set<() => void>()
  readonly #stopTimers: Timer[] = []
  readonly #stopTimedOut = Promise.withResolvers<void>()
  #isStopping = false
  #isDone = false

  constructor(cluster: Cluster, options: WorkOptions, handler: JobHandler) {
    this.#cluster = cluster
    this.#options = { ...options }
    this.#topics = [...new Set([options.topic].flat())]
    this.#handler = handler
    this.#settings = new GroupSettings(cluster, options.group)
    this.#intake = new Intake(cluster.platform, options, () => this.#consumer.wake())
    this.#consumer = new ShareConsumer(cluster, {
      groupId: options.group,
      topics: this.#topics,
      from: options.from,
      capacity: options.concurrency ?? 1,
      gate: this.#intake,
      maxOutageMs: Number.POSITIVE_INFINITY,
      onProblem: (error) => this.#report(queueErrorOf(error), undefined),
      onDeliveries: (deliveries) => {
        for (const delivery of deliveries) this.#ready.push(delivery)
        this.#startJobs()
      },
    })
  }

  async start(): Promise<Worker> {
    const { group, from, deadLetters, concurrency = 1 } = this.#options
    await this.#consumer.prepare()
    if (deadLetters === true) this.#deadLetters = await DeadLetterWriter.open(this.#cluster, group)
    await this.#settings.refresh()
    const warning = await this.#settings.isolationWarning(this.#topics)
    if (warning !== undefined) this.#report(warning, undefined)
    await this.#consumer.join()
    const skipsNothing = from === undefined ? this.#settings.startsAtEarliest : from === 'earliest'
    const done = this.#run()
    if (!skipsNothing) await Promise.race([done, this.#fixStartOffsets()])
    // A handler may refer to the worker, which the caller does not have yet.
    this.#cluster.platform.timers.defer(() => {
      this.#freeHandlers = concurrency
      this.#startJobs()
    })
    const stop: Worker['stop'] = async (options) => {
      // `process.on('SIGTERM', worker.stop)` passes a string, which has no timeout either.
      this.#stop(options?.timeoutMs ?? defaultTimeoutMs)
      await done
    }
    return { done, stop, [Symbol.asyncDispose]: () => stop() }
  }

  async #fixStartOffsets(): Promise<void> {
    if ((await this.#consumer.fixStartOffsets()) || this.#isDone) return
    const message = `Group ${this.#options.group} has not begun to read all its partitions within ${this.#cluster.timeoutMs} ms. Until it has, new jobs in them may be skipped`
    this.#report(new QueueError('START_DELAYED', message), undefined)
  }

  async #run(): Promise<void> {
    try {
      await this.#consumer.run()
      // A handler whose lock was lost may still be running.
      await Promise.race([Promise.all(this.#running), this.#stopTimedOut.promise])
    } catch (error) {
      throw queueErrorOf(error)
    } finally {
      this.#isDone = true
      for (const timer of this.#stopTimers) timer.cancel()
      this.#intake.close()
      this.#cluster.close()
    }
  }

  #stop(timeoutMs: number): void {
    checkStopTimeout(timeoutMs)
    if (this.#isDone) return
    this.#isStopping = true
    this.#consumer.stop()
    for (const endWait of this.#waiting) endWait()
    if (timeoutMs === Number.POSITIVE_INFINITY) return
    const abort = () => {
      this.#consumer.abort(`The worker was stopped, and its timeout of ${timeoutMs} ms has passed`)
      this.#stopTimedOut.resolve()
    }
    this.#stopTimers.push(this.#cluster.platform.timers.set(timeoutMs, abort, { keepsAlive: true }))
  }

  #startJobs(): void {
    const deliveries = this.#ready.splice(0, this.#freeHandlers)
    this.#freeHandlers -= deliveries.length
    for (const delivery of deliveries) {
      const ended: Promise<void> = this.#runJob(delivery).then(() => void this.#running.delete(ended))
      this.#running.add(ended)
    }
  }

  async #runJob(delivery: Delivery): Promise<void> {
    const running = new RunningJob(delivery)
    delivery.onLost = (error) => {
      const reason = queueErrorOf(error)
      running.abort(reason)
      this.#report(reason, running.job)
    }
    let failure: { readonly error: unknown } | undefined
    try {
      await (delivery.isLost ? undefined : this.#callHandler(running))
    } catch (error) {
      failure = { error }
      // The loss of the lock is reported already, and the handler has probably thrown because of it.
      if (!delivery.isLost) this.#report(error, running.job)
    }
    const end = running.end(failure)
    this.#freeHandlers++
    if (this.#ready.length > 0) this.#startJobs()
    if (delivery.isLost) return delivery.settle('release')
    // A rejection shows a working handler too.
    if (end.outcome !== 'release') this.#intake.onSuccess()
    if (end.outcome === 'accept') return delivery.settle('accept')
    if (end.outcome === 'reject') return await this.#giveUp(delivery, running.job, end.message)
    const { backoff } = this.#options
    const { deliveryCount } = delivery
    if (deliveryCount === 1 && backoff !== false) this.#intake.onFirstFailure()
    const waitMs = end.waitMs ?? backoffMs(backoff, deliveryCount, this.#cluster.platform.random.float())
    // The limit may have been raised. Only the decision to give up is worth waiting for the answer.
    const refreshing = this.#settings.refresh()
    if (deliveryCount >= this.#settings.deliveryLimit) await refreshing
    if (deliveryCount < this.#settings.deliveryLimit) return await this.#retry(delivery, waitMs)
    if (this.#deadLetters === undefined) return delivery.settle('release')
    await this.#giveUp(delivery, running.job, end.message)
  }

  /** After `jobTimeoutMs` the handler is left behind. */
  #callHandler(running: RunningJob): unknown {
    const { jobTimeoutMs } = this.#options
    if (jobTimeoutMs === undefined) return this.#handler(running.job)
    const timeout = Promise.withResolvers<never>()
    const timer = this.#cluster.platform.timers.set(jobTimeoutMs, () => {
      const message = `Job ${jobName(running.job)} has not ended within jobTimeoutMs, which is ${jobTimeoutMs} ms`
      const error = new QueueError('JOB_TIMEOUT', message)
      timeout.reject(error)
      running.abort(error)
    })
    const call = async () => await this.#handler(running.job)
    return Promise.race([timeout.promise, call()]).finally(() => timer.cancel())
  }

  /** The protocol has no delayed release. So the job stays locked, and its slot is lent to another job. */
  async #retry(delivery: Delivery, waitMs: number): Promise<void> {
    if (waitMs > 0 && !this.#isStopping && !delivery.isLost) {
      const { promise, resolve } = Promise.withResolvers<void>()
      const timer = this.#cluster.platform.timers.set(waitMs, resolve)
      // The job only comes back sooner, so this is not reported.
      delivery.onLost = () => resolve()
      this.#waiting.add(resolve)
      this.#consumer.setExtraCapacity(Math.min(this.#waiting.size, maxWaitingJobs))
      await promise
      timer.cancel()
      this.#waiting.delete(resolve)
      this.#consumer.setExtraCapacity(Math.min(this.#waiting.size, maxWaitingJobs))
      this.#intake.onRetryDue()
    }
    delivery.settle('release')
  }

  /** If the worker's letter cannot be written, the rejection makes the broker write one. */
  async #giveUp(delivery: Delivery, job: Job, message: string): Promise<void> {
    if (this.#deadLetters === undefined) return delivery.settle('reject')
    try {
      await this.#deadLetters.write(job, message)
      delivery.settle('accept')
    } catch (cause) {
      const text = `The dead letter of ${jobName(job)} is left to the broker, without the error's text: ${messageOf(queueErrorOf(cause))}`
      this.#report(new QueueError('DEAD_LETTER_FAILED', text, { cause }), job)
      delivery.settle('reject')
    }
  }

  /** A failure of `onError` must not leave a job locked, or break a session. */
  #report(error: unknown, job: Job | undefined): void {
    const report = async () => (this.#options.onError ?? warn)(error, job)
    report().catch((failure: unknown) => {
      warn(error, job)
      warn(new QueueError('ON_ERROR_FAILED', `onError has thrown: ${messageOf(failure)}`), undefined)
    })
  }
}

function warn(error: unknown, job: Job | undefined): void {
  const type = 'RookeryQueueWarning'
  if (error instanceof QueueError || job === undefined) process.emitWarning(messageOf(error), { type })
  else
    process.emitWarning(`Job ${jobName(job)} failed in delivery ${job.deliveryCount}`, { type, detail: inspect(error) })
}
