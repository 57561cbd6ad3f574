import type { WorkOptions } from './types.ts'

const defaultInitialMs = 200
const defaultMaxMs = 60_000
/** The default waits add up to 3 s at most, whatever the delivery limit. A test's `waitForQueue` gives up after 4 s. */
const defaultWaitCount = 4
/** A wait is shortened by up to this part, so that jobs that failed together do not return together. */
const jitter = 0.2

/** The wait after a failed delivery. `random` is from 0 to 1. */
export function backoffMs(backoff: WorkOptions['backoff'], deliveryCount: number, random: number): number {
  if (backoff === false || (backoff === undefined && deliveryCount > defaultWaitCount)) return 0
  const { initialMs = defaultInitialMs, maxMs = Math.max(initialMs, defaultMaxMs) } = backoff ?? {}
  return Math.min(maxMs, initialMs * 2 ** (deliveryCount - 1)) * (1 - jitter * random)
}
