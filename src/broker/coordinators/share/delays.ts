import { maxTimerMs } from '../../../foundation/base/index.ts'
import type { Time, Timer } from '../../../foundation/platform/index.ts'
import type { DelayClocks } from './share-partition.ts'

/** The timers that end the delays of one share partition: one for each of the `DelayClocks`. */
export class Delays {
  readonly #ruleTime: Time
  readonly #realTime: Time
  readonly #onDue: () => void
  #timers: Timer[] = []

  constructor(ruleTime: Time, realTime: Time, onDue: () => void) {
    this.#ruleTime = ruleTime
    this.#realTime = realTime
    this.#onDue = onDue
  }

  get now(): DelayClocks {
    return clocksOf(this.#ruleTime, this.#realTime)
  }

  /** Replaces the timers. */
  wakeAt({ wallMs, monotonicMs }: DelayClocks): void {
    this.cancel()
    if (wallMs === Number.POSITIVE_INFINITY) return
    const { now } = this
    const set = ({ timers }: Time, delayMs: number) =>
      timers.set(Math.min(Math.max(1, Math.ceil(delayMs)), maxTimerMs), this.#onDue)
    this.#timers = [set(this.#ruleTime, wallMs - now.wallMs), set(this.#realTime, monotonicMs - now.monotonicMs)]
  }

  cancel(): void {
    for (const timer of this.#timers.splice(0)) timer.cancel()
  }
}

export function clocksOf(ruleTime: Time, realTime: Time): DelayClocks {
  return { wallMs: ruleTime.clock.now(), monotonicMs: realTime.clock.monotonic() }
}
