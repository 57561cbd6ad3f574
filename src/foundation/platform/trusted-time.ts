import type { Clock, TimeUse } from './ports.ts'

/** Clocks within this distance agree, and a smaller step of one clock is no jump. */
export const clockToleranceMs = 60_000

/**
 * The wall time by which something may expire or become due. It is never later than `clock.now()`. It lags while the
 * clock may be wrong, and is 0 while nothing is known. Never store it: timestamps come from `now`.
 */
export function trustedNow(clock: Clock, use: TimeUse = 'expiry'): number {
  return clock.trusted?.(use) ?? clock.now()
}
