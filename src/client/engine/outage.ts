import { RookeryError } from '../../foundation/base/index.ts'
import type { Platform } from '../../foundation/platform/index.ts'
import { MissingCodecError } from '../../foundation/protocol/index.ts'
import { isPermissionError } from './errors.ts'

export interface OutageOptions {
  readonly platform: Pick<Platform, 'clock' | 'random'>
  /** Failures are retried for this long. May be Infinity. */
  readonly maxOutageMs: number
  /** Reports a problem that does not stop the consumer. */
  readonly onProblem: (error: RookeryError) => void
  /** Holds the outage from its first report until its end. The loops of one consumer share it, for its status. */
  readonly lasting?: Set<Outage> | undefined
}

/** A consumer whose heartbeat has had no response for this long counts as disconnected. */
export const maxSilenceMs = 10_000

const minDelayMs = 50
const maxDelayMs = 1000
/** Shorter outages, such as an election, are not reported. */
const reportAfterMs = 3000
const reportIntervalMs = 60_000

/** The failures of one loop since its last success. */
export class Outage {
  readonly #options: OutageOptions
  #current: { readonly startMs: number; reportAtMs: number; delayMs: number } | undefined

  constructor(options: OutageOptions) {
    this.#options = options
  }

  /** Returns the delay before the next try. Throws `error` if it is a bug, a missing permission or codec, or has lasted too long. */
  failed(error: unknown): number {
    if (!(error instanceof RookeryError) || isPermissionError(error) || error instanceof MissingCodecError) throw error
    const { platform, maxOutageMs, onProblem } = this.#options
    const nowMs = platform.clock.monotonic()
    this.#current ??= { startMs: nowMs, reportAtMs: nowMs + reportAfterMs, delayMs: minDelayMs }
    const current = this.#current
    if (nowMs - current.startMs >= maxOutageMs) throw error
    if (nowMs >= current.reportAtMs) {
      current.reportAtMs = nowMs + reportIntervalMs
      this.#options.lasting?.add(this)
      onProblem(error)
    }
    const { delayMs } = current
    current.delayMs = Math.min(maxDelayMs, delayMs * 2)
    // The jitter keeps the workers of a group from returning to a restarted broker together.
    return delayMs * (1 - platform.random.float() / 4)
  }

  clear(): void {
    if (this.#current !== undefined) this.#options.lasting?.delete(this)
    this.#current = undefined
  }
}
