import type { Clock, Time, Timer } from '../../foundation/platform/index.ts'

export interface SilenceOptions {
  /** A quota's throttle runs on this clock. */
  readonly clock: Clock
  /** The silence is measured in this time. */
  readonly time: Time
  readonly receivedBytes: () => number
  /** Called before each timer's callback. */
  readonly onSilent: ((silenceMs: number) => void) | undefined
}

/** A response that gains fewer bytes than this in a whole timeout does not count as arriving. */
const minProgressBytes = 1024

/**
 * The timeouts of one connection. A broker answers in order, so a request is not overdue while earlier ones are answered,
 * while a large response arrives over a slow link, or while a quota keeps the broker from reading (KIP-219).
 */
export class Silence {
  /** On the real clock. */
  throttledUntilMs = Number.NEGATIVE_INFINITY
  readonly #options: SilenceOptions
  #respondedAtMs: number
  #respondedBytes = 0

  constructor(options: SilenceOptions) {
    this.#options = options
    this.#respondedAtMs = options.time.clock.monotonic()
  }

  /** The time since the last response, or since the end of its throttle. Negative during the throttle. */
  get durationMs(): number {
    const { clock, time } = this.#options
    return Math.min(time.clock.monotonic() - this.#respondedAtMs, clock.monotonic() - this.throttledUntilMs)
  }

  onResponse({ throttleTimeMs = 0 }: { readonly throttleTimeMs?: number }): void {
    const { clock, time, receivedBytes } = this.#options
    this.#respondedAtMs = time.clock.monotonic()
    this.#respondedBytes = receivedBytes()
    if (throttleTimeMs > 0) this.throttledUntilMs = clock.monotonic() + throttleTimeMs
  }

  /** Runs `callback` once the connection has been silent for `silenceMs`, counted from now at the earliest. */
  set(silenceMs: number, callback: () => void): Timer {
    const { time, receivedBytes, onSilent } = this.#options
    let seenBytes = receivedBytes()
    const check = () => {
      const isArriving = receivedBytes() - Math.max(seenBytes, this.#respondedBytes) >= minProgressBytes
      const leftMs = Math.max(isArriving ? silenceMs : 0, silenceMs - this.durationMs)
      seenBytes = receivedBytes()
      if (leftMs >= 1) timer = time.timers.set(leftMs, check)
      else {
        onSilent?.(silenceMs)
        callback()
      }
    }
    let timer = time.timers.set(silenceMs, check)
    return { cancel: () => timer.cancel() }
  }
}
