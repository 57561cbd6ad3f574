import { rosterWaitMs } from '../../../foundation/jobs/index.ts'
import { type Time, within } from '../../../foundation/platform/index.ts'

/** A worker that has lost a leader tries something new this often, so that it gets three tries while the next one waits. */
export const claimRetryMs = Math.floor(rosterWaitMs / 3)

/**
 * Settles as the first try does that settles. A try may hang for a whole timeout, at a broker's old address or on a connection
 * that a restart has left open, and a new leader does not wait that long for a claim. So while `isUrgent`, a further try begins
 * every `claimRetryMs`. The older ones go on, because they may only be slow.
 */
export async function firstOfTries<T>(
  timers: Time['timers'],
  begin: () => Promise<T>,
  isUrgent: () => boolean,
): Promise<T> {
  for (let first = begin(); ;) {
    const result = await within(timers, claimRetryMs, first)
    if (result !== 'overdue') return result
    if (isUrgent()) first = Promise.race([first, begin()])
  }
}
