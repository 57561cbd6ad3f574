import { type Platform, pause } from '../../../foundation/platform/index.ts'
import { ErrorCode } from '../../../foundation/protocol/index.ts'
import { ClientError, refusalOf } from '../client-error.ts'
import { Outage } from '../outage.ts'
import type { RetryState } from '../retry-state.ts'

/** The retries of one loop. `wait` resolves when the next try is due, and throws its argument if there is none. */
export type Retries = Pick<RetryState, 'wait' | 'reset'>

/** For this many tries the delay stays short, so that a failover is followed at once. */
const quickTryCount = 25
const quickDelayMs = 200

/** The protocol calls these final. But they are no fault of a consumer that has worked, and they can end without it. */
const passingCodes: readonly number[] = [
  ErrorCode.UNKNOWN_SERVER_ERROR,
  ErrorCode.BROKER_NOT_AVAILABLE,
  ErrorCode.GROUP_MAX_SIZE_REACHED,
]

/** Retries without a time limit, for a consumer that must outlast an outage. `onProblem` hears of a long one. */
export function endlessRetries(
  platform: Pick<Platform, 'clock' | 'random' | 'timers'>,
  onProblem: (error: unknown) => void,
  lasting?: Set<Outage>,
): Retries {
  const outage = new Outage({ platform, maxOutageMs: Number.POSITIVE_INFINITY, onProblem, lasting })
  let tryCount = 0
  return {
    async wait(error) {
      if (isFinal(error)) throw error
      const delayMs = outage.failed(error)
      const waitMs = ++tryCount <= quickTryCount ? Math.min(delayMs, quickDelayMs) : delayMs
      await pause(platform.timers, waitMs, { keepsAlive: true })
    },
    reset() {
      tryCount = 0
      outage.clear()
    },
  }
}

function isFinal(error: unknown): boolean {
  const refusal = refusalOf(error)
  if (refusal !== undefined) return !refusal.retriable && !passingCodes.includes(refusal.errorCode)
  return error instanceof ClientError && error.code === 'PARTITIONER_FAILED'
}
