import { type Coordination, CoordinationError } from '../../../control-plane/coordination/index.ts'
import type { Timer, Timers } from '../../../foundation/platform/index.ts'

const checkIntervalMs = 20

/**
 * Waits for `work`, which needs the controller, but resolves with undefined as soon as there is an outage. The work goes on.
 * A request that waited for it would hold up the fetches behind it on its connection.
 */
export async function unlessOutage<T>(
  work: Promise<T>,
  coordination: Pick<Coordination, 'outage'>,
  timers: Pick<Timers, 'set'>,
): Promise<T | undefined> {
  let timer: Timer | undefined
  const outage = new Promise<undefined>((resolve) => {
    const checkLater = () => {
      timer = timers.set(checkIntervalMs, () => (coordination.outage === undefined ? checkLater() : resolve(undefined)))
    }
    checkLater()
  })
  try {
    return await Promise.race([work, outage])
  } catch (error) {
    // Without ZooKeeper the work is refused at once.
    if (error instanceof CoordinationError && coordination.outage?.reason !== undefined) return undefined
    throw error
  } finally {
    timer?.cancel()
  }
}

/** Copies a refusal, with `reason` in place of each standard error message. */
export function withReason<Body>(body: Body, reason: string): Body {
  if (Array.isArray(body)) return body.map((each) => withReason(each, reason)) as Body
  if (body?.constructor !== Object) return body
  const fields = Object.entries(body).map(([name, value]) => [
    name,
    name === 'errorMessage' && value ? reason : withReason(value, reason),
  ])
  return Object.fromEntries(fields) as Body
}
