import type { Time, Timer } from '../platform/index.ts'
import type { Metrics } from './metrics.ts'

const intervalMs = 50

/**
 * Records the delay of this thread's event loop as 'loop-delay-us', until it is cancelled. Node's `monitorEventLoopDelay`
 * adds its own interval to each sample, and cannot report a sliding window.
 */
export function measureLoopDelay({ clock, timers }: Time, metrics: Metrics): Timer {
  const delayUs = metrics.histogram('loop-delay-us')
  const schedule = (): Timer => {
    const dueMs = clock.monotonic() + intervalMs
    return timers.set(intervalMs, () => {
      delayUs.record((clock.monotonic() - dueMs) * 1000)
      timer = schedule()
    })
  }
  let timer = schedule()
  return { cancel: () => timer.cancel() }
}
