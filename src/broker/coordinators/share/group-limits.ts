import { maxTimerMs } from '../../../foundation/base/index.ts'
import type { GroupSettingsOf } from '../../../foundation/config/index.ts'
import type { Time, Timer } from '../../../foundation/platform/index.ts'

type Limits = Pick<ReturnType<GroupSettingsOf>, 'sharePaused' | 'sharePartitionMaxRate' | 'sharePartitionMaxRunning'>

/** The rate may be exceeded by the records of this time. Without that, a high rate would need a fetch for each record. */
const burstMs = 50

/**
 * The pause and the limits of one share partition. The rate is a token bucket.
 *
 * The bucket fills by the faster of two clocks. A test's manual clock stands still, and alone would leave it empty for ever. Real
 * time alone would not let that test skip the wait.
 */
export class GroupLimits {
  readonly #times: readonly Time[]
  readonly #onToken: () => void
  /** The tokens at `#countedAtMs`. */
  #tokens = 1
  /** By clock. */
  #countedAtMs: number[]
  /** Set while the bucket is empty. */
  #timers: Timer[] = []

  /** `onToken` is called when an empty bucket may have a token again. */
  constructor(ruleTime: Time, realTime: Time, onToken: () => void) {
    this.#times = ruleTime.clock === realTime.clock ? [ruleTime] : [ruleTime, realTime]
    this.#onToken = onToken
    this.#countedAtMs = this.#times.map(({ clock }) => clock.monotonic())
  }

  /** The number of records that may be handed out now. Infinity for a group without limits. */
  allowance(limits: Limits, locks: { readonly acquiredCount: number }): number {
    const { sharePaused, sharePartitionMaxRate: rate, sharePartitionMaxRunning: maxRunning } = limits
    if (sharePaused) return 0
    const room = maxRunning === Number.POSITIVE_INFINITY ? maxRunning : Math.max(0, maxRunning - locks.acquiredCount)
    if (rate === Number.POSITIVE_INFINITY) return room
    this.#refill(rate / 1000)
    if (this.#tokens < 1) this.#wakeAfter(((1 - this.#tokens) * 1000) / rate)
    return Math.min(room, Math.floor(this.#tokens))
  }

  /** Call in the same turn as `allowance`. */
  onAcquired({ sharePartitionMaxRate: rate }: Limits, count: number): void {
    if (rate !== Number.POSITIVE_INFINITY) this.#tokens -= count
  }

  /** Gives back the tokens of jobs that a worker has not run, such as cancelled ones. */
  onPassedOver({ sharePartitionMaxRate: rate }: Limits, count: number): void {
    if (rate === Number.POSITIVE_INFINITY) return
    this.#tokens += count
    this.#onToken()
  }

  /** Call when the rate may have changed, and at the end. */
  cancelTimers(): void {
    for (const timer of this.#timers.splice(0)) timer.cancel()
  }

  #refill(perMs: number): void {
    const nowMs = this.#times.map(({ clock }) => clock.monotonic())
    const passedMs = Math.max(...nowMs.map((ms, index) => ms - this.#countedAtMs[index]!))
    this.#tokens = Math.min(1 + burstMs * perMs, this.#tokens + passedMs * perMs)
    this.#countedAtMs = nowMs
  }

  #wakeAfter(waitMs: number): void {
    if (this.#timers.length > 0) return
    // A token that lacks only a rounding error is due now, but the clock must move for it to be whole.
    const delayMs = Math.min(Math.max(1, Math.ceil(waitMs)), maxTimerMs)
    const wake = () => {
      this.cancelTimers()
      this.#onToken()
    }
    this.#timers = this.#times.map(({ timers }) => timers.set(delayMs, wake))
  }
}
