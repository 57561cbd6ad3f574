/**
 * Keeps the cancellation of a job for as long as the queue may have that job.
 *
 * Say that a job is cancelled while its group is paused, and the pause lasts for a year. The job stays in its topic all that time,
 * so no expiry that `cancel` could choose is long enough. When that expiry has come, the scheduler therefore looks at the oldest
 * record of the target. Unless it is younger than the cancellation, it keeps that for another day. This is decided in memory only.
 */
import { stateKey, stateName } from '../../foundation/jobs/index.ts'
import type { ScheduleCall } from './ports.ts'

/** Also the margin for a producer whose clock was ahead, so that the oldest record seems younger than the jobs behind it. */
export const cancellationStepMs = 86_400_000
const cancelPrefix = stateKey(stateName('cancel', ''))

export function isCancellation(key: Buffer): boolean {
  return cancelPrefix.equals(key.subarray(0, cancelPrefix.length))
}

/** The value of the cancellation of a job that has never reached the queue. */
export const withdrawal = { isWithdrawn: true }
const withdrawalBytes = Buffer.from(JSON.stringify(withdrawal))

/** True for a cancellation that a worker may still have to find. */
export function guardsQueuedJob(key: Buffer, value: Buffer): boolean {
  return isCancellation(key) && !withdrawalBytes.equals(value)
}

export class Cancellations {
  readonly #call: ScheduleCall
  /** The target has no job that was cancelled before this time. */
  #neededFromMs = Number.NEGATIVE_INFINITY
  #askedAtMs = Number.NEGATIVE_INFINITY

  constructor(call: ScheduleCall) {
    this.#call = call
  }

  /** Call before `isNeeded`. If a leader of the target does not answer, the cancellations stay. */
  async update(topic: string, nowMs: number): Promise<void> {
    if (Math.abs(nowMs - this.#askedAtMs) < cancellationStepMs / 2) return
    this.#askedAtMs = nowMs
    const outcome = await this.#call({ kind: 'oldest-time', topic }).catch(() => undefined)
    if (outcome?.ok) this.#neededFromMs = Math.min(outcome.oldestMs ?? nowMs, nowMs) - cancellationStepMs
  }

  isNeeded(cancelledAtMs: number): boolean {
    return cancelledAtMs >= this.#neededFromMs
  }
}
