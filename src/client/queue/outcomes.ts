import { messageOf } from '../../foundation/base/index.ts'
import { type Platform, pause } from '../../foundation/platform/index.ts'
import type { Failure } from '../engine/index.ts'
import type { Delivery, ShareConsumer } from '../engine/share/index.ts'
import { jobBackoffMs, retryOptionsOf } from './backoff.ts'
import type { DeadLetterWriter } from './dead-letter-writer.ts'
import { QueueError, queueErrorOf } from './errors.ts'
import type { GroupSettings } from './group-settings.ts'
import type { Intake } from './intake.ts'
import { type JobEnd, jobName } from './job.ts'
import type { DeliveryState } from './job-states.ts'
import type { Job, RetryOptions } from './types.ts'

interface OutcomeParts {
  readonly platform: Pick<Platform, 'clock' | 'random' | 'timers'>
  readonly options: RetryOptions
  readonly consumer: Pick<ShareConsumer, 'setExtraCapacity'>
  readonly intake: Intake
  readonly settings: GroupSettings
  readonly report: (error: QueueError, job: Job) => void
}

/** Locked jobs that wait for a retry outside `concurrency`. It is half of a partition's default limit of locks. */
const maxWaitingJobs = 1000
const letterRetryMs = 1000

/** Turns the end of a handler into the job's next state. */
export class Outcomes {
  deadLetters: DeadLetterWriter | undefined
  readonly #parts: OutcomeParts
  /** For each locked job that waits for its retry, the function that ends the wait. */
  readonly #waiting = new Set<() => void>()
  #isStopping = false

  constructor(parts: OutcomeParts) {
    this.#parts = parts
  }

  /** `kept` is set for a unique or tracked job. */
  async settle(delivery: Delivery, job: Job, end: JobEnd, state?: DeliveryState): Promise<void> {
    const { intake, options, platform, report } = this.#parts
    if (state?.isCancelled) return await state.endCancelled()
    if (end.outcome !== 'release') {
      // A rejection shows a working handler too.
      intake.onSuccess()
      if (end.outcome === 'reject') return await this.#fail(delivery, job, end.failure, 'reject', state)
      // A handler that was paused beyond its lock may succeed after another has failed.
      if (mayHaveLetter(delivery) || delivery.hasExpired(platform.clock.monotonic())) await this.#withdrawLetter(job)
      if (state === undefined || (await state.storeDone(end.result))) delivery.settle('done')
      return
    }
    const retry = retryOptionsOf(job, options, (problem) =>
      report(new QueueError('HEADER_INVALID', `Job ${jobName(job)} has the header ${problem}`), job),
    )
    const waitMs = end.waitMs ?? jobBackoffMs(retry, job.attempt, platform.random.float())
    const outageWaitMs = end.waitMs === undefined ? intake.onFailure(job.deliveryCount === 1) : undefined
    const { facts } = delivery
    if (facts === undefined)
      return await this.#retryLocked(delivery, job, end.failure, retry, Math.max(waitMs, outageWaitMs ?? 0))
    const usesAttempt = end.waitMs === undefined && outageWaitMs === undefined
    if (usesAttempt && job.attempt >= (retry.attempts ?? facts.deliveryLimit)) {
      return await this.#fail(delivery, job, end.failure, 'exhausted', state)
    }
    if (state?.isTracked || mayHaveLetter(delivery)) {
      if (!(await this.#holdsLock(delivery))) return delivery.settle('release')
      if (mayHaveLetter(delivery)) await this.#withdrawLetter(job)
      await state?.storeRetry(end.waitMs === undefined ? end.failure : undefined)
    }
    delivery.settle(usesAttempt ? 'retry' : 'postpone', Math.max(waitMs, outageWaitMs ?? 0))
  }

  /** Releases the locked jobs that wait for a retry. */
  stop(): void {
    this.#isStopping = true
    for (const endWait of this.#waiting) endWait()
  }

  /** Kafka has no delayed release. So the job stays locked, its slot is lent to another, and each delivery is an attempt. */
  async #retryLocked(
    delivery: Delivery,
    job: Job,
    failure: Failure,
    retry: RetryOptions,
    waitMs: number,
  ): Promise<void> {
    const { settings, consumer, platform, report } = this.#parts
    const { attempts = Number.POSITIVE_INFINITY } = retry
    // The limit may have been raised. Only the decision to give up is worth waiting for the response.
    const refreshing = settings.refresh()
    if (job.attempt >= settings.deliveryLimit) await refreshing
    if (job.attempt >= settings.deliveryLimit) {
      if (job.attempt < (retry.attempts ?? 0)) {
        const message = `Job ${jobName(job)} has failed after ${job.attempt} of ${attempts} attempts. This broker stores no retries, so share.delivery.count.limit ends them`
        report(new QueueError('ATTEMPTS_LIMITED', message), job)
      }
      return await this.#fail(delivery, job, failure, 'exhausted')
    }
    if (job.attempt >= attempts) return await this.#fail(delivery, job, failure, 'reject')
    if (waitMs > 0 && !this.#isStopping && !delivery.isLost) {
      const { promise, resolve } = Promise.withResolvers<void>()
      const timer = platform.timers.set(waitMs, resolve)
      // The job only comes back sooner, so this is not reported.
      delivery.onLost = () => resolve()
      this.#waiting.add(resolve)
      consumer.setExtraCapacity(Math.min(this.#waiting.size, maxWaitingJobs))
      await promise
      timer.cancel()
      this.#waiting.delete(resolve)
      consumer.setExtraCapacity(Math.min(this.#waiting.size, maxWaitingJobs))
    }
    delivery.settle('release')
  }

  /**
   * The broker checks the lock only for an acknowledgement. Before the worker stores a failure by itself, it must know that no
   * other worker has got the job, and may have finished it. A success is true whoever has the lock.
   */
  async #holdsLock(delivery: Delivery): Promise<boolean> {
    const renewal = await delivery.renew()
    if (renewal !== 'rejected') return renewal === 'renewed'
    const { settings } = this.#parts
    await settings.refresh()
    // Without renewals, this process's clock is all that there is to go by.
    return !settings.allowsRenewals && !delivery.isLost
  }

  async #withdrawLetter(job: Job): Promise<void> {
    await this.deadLetters?.withdraw(job).catch((cause: unknown) => {
      const text = `Job ${jobName(job)} has run twice, and may still be listed as failed: ${messageOf(queueErrorOf(cause))}`
      this.#parts.report(new QueueError('DEAD_LETTER_FAILED', text, { cause }), job)
    })
  }

  /** `otherwise` leaves the dead letter to the broker, if the group has a topic for it. */
  async #fail(
    delivery: Delivery,
    job: Job,
    failure: Failure,
    otherwise: 'reject' | 'exhausted',
    state?: DeliveryState,
  ): Promise<void> {
    const storesFailure = state !== undefined || this.deadLetters !== undefined
    if (storesFailure && !(await this.#holdsLock(delivery))) return delivery.settle('release')
    if (state !== undefined && !(await state.storeFailed(failure))) return
    if (this.deadLetters === undefined) return delivery.settle(otherwise)
    // That write may have waited through an outage.
    if (state !== undefined && !(await this.#holdsLock(delivery))) return delivery.settle('release')
    try {
      const isWhole = await this.deadLetters.write(job, failure)
      delivery.settle('failed')
      if (isWhole) return
      const text = `The dead letter of ${jobName(job)} has no copy of the job, which is too large for its topic`
      this.#parts.report(new QueueError('DEAD_LETTER_FAILED', text), job)
    } catch (cause) {
      const { hasBrokerLetters } = this.deadLetters
      const effect = hasBrokerLetters ? "is left to the broker, without the error's text" : 'cannot be written yet'
      const text = `The dead letter of ${jobName(job)} ${effect}: ${messageOf(queueErrorOf(cause))}`
      this.#parts.report(new QueueError('DEAD_LETTER_FAILED', text, { cause }), job)
      if (hasBrokerLetters) return delivery.settle('reject')
      // Nobody else would write the letter, so the job keeps its lock and its slot.
      await pause(this.#parts.platform.timers, letterRetryMs)
      if (this.#isStopping || delivery.isLost) delivery.settle('release')
      else await this.#fail(delivery, job, failure, otherwise)
    }
  }
}

/** The job's last worker may have died between its letter and its acknowledgement. */
function mayHaveLetter({ facts }: Delivery): boolean {
  return facts !== undefined && facts.crashCount > 0
}
