import { pause, type Time, within } from '../../foundation/platform/index.ts'
import { ClusterUnreachableError, RequestRefusedError } from './errors.ts'

/** Leaving only saves the others the wait for the session's end, so a stop does not wait long for it. */
export const maxLeaveMs = 10_000
/** A leave that has no response after this time is sent again. The time then doubles. */
const firstSilenceMs = 1000
const retryMs = 100

/** Runs `attempt` until the coordinator has confirmed a leave, for at most `limitMs`. An attempt must not wait behind an earlier one. */
export async function leaveGroup(
  { clock, timers }: Time,
  limitMs: number,
  attempt: () => Promise<void>,
): Promise<void> {
  const endMs = clock.monotonic() + limitMs
  for (let silenceMs = firstSilenceMs, leftMs = limitMs; leftMs > 0; leftMs = endMs - clock.monotonic()) {
    try {
      if ((await within(timers, Math.min(silenceMs, leftMs), attempt())) !== 'overdue') return
      silenceMs *= 2
    } catch (error) {
      // A cluster that refuses every connection must not hold up the exit.
      if (error instanceof ClusterUnreachableError || (error instanceof RequestRefusedError && !error.retriable)) return
      await pause(timers, retryMs, { keepsAlive: true })
    }
  }
}
