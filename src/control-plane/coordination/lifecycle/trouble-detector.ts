import { failureLimits } from '../../../foundation/base/index.ts'
import type { BrokerHeartbeat, Trouble } from '../../controller/index.ts'
import { RecentMaximum } from '../recent-maximum.ts'

/** Measurements from which a broker tells whether it can serve as a leader. */
export interface Vitals {
  /** Duration of the longest sync that is running, or has finished since the last call. */
  takeLongestSyncMs(): number
  /**
   * True if the broker has in-sync followers, and the next fetch of each is overdue by `limitMs`. Also true if its own
   * requests have reached no other broker for that long.
   */
  isUnreachable(limitMs: number): boolean
  hasWrongClock?(): boolean
}

export type TroubleReport = Pick<BrokerHeartbeat, 'trouble' | 'nearTrouble'>

/** By precedence. */
const troubles = ['disk', 'unreachable'] as const
/** A sync or a fetch takes several turns of the event loop, and each of them may be as late as the worst. */
const turnsPerOperation = 8
const latenessMemoryMs = 10_000
/** A slow disk is still in trouble while its next sync is young. */
const syncMemoryMs = 2000
/** Longer than any trouble is remembered. Otherwise the last broker to recover from a shared cause would step back. */
const nearMemoryMs = 3500
/** Clocks that all jump at once seem wrong until each has been heard. */
const wrongClockMs = 2000

/** Compares vitals with their limits. A late event loop raises the limits, so that a busy broker doesn't seem sick. */
export class TroubleDetector {
  readonly #vitals: Vitals
  readonly #syncLimitMs: number
  readonly #fetchLimitMs: number
  readonly #lateness = new RecentMaximum()
  readonly #syncs = new RecentMaximum()
  readonly #nearUntilMs: Record<Trouble, number> = { disk: 0, unreachable: 0, clock: 0 }
  #rightClockAtMs: number | undefined

  constructor(vitals: Vitals, sessionTimeoutMs: number) {
    this.#vitals = vitals
    this.#syncLimitMs = failureLimits.sync(sessionTimeoutMs)
    this.#fetchLimitMs = failureLimits.fetch(sessionTimeoutMs)
  }

  /** `lateMs` is the delay with which this call runs. */
  judge(lateMs: number, nowMs: number): TroubleReport {
    this.#lateness.add(lateMs, nowMs + latenessMemoryMs)
    const busyMs = turnsPerOperation * this.#lateness.at(nowMs)
    const syncMs = this.#vitals.takeLongestSyncMs()
    this.#syncs.add(syncMs, nowMs + syncMemoryMs)
    const reaching = (part: number, longestSyncMs: number): Trouble | undefined => {
      if (longestSyncMs >= part * Math.max(this.#syncLimitMs, busyMs)) return 'disk'
      return this.#vitals.isUnreachable(part * Math.max(this.#fetchLimitMs, busyMs)) ? 'unreachable' : undefined
    }
    if (this.#rightClockAtMs === undefined || !this.#vitals.hasWrongClock?.()) this.#rightClockAtMs = nowMs
    const clockTrouble = nowMs - this.#rightClockAtMs >= wrongClockMs ? 'clock' : undefined
    const trouble = reaching(1, this.#syncs.at(nowMs)) ?? clockTrouble
    const near = reaching(0.5, syncMs)
    if (near !== undefined) this.#nearUntilMs[near] = nowMs + nearMemoryMs
    const nearTrouble = troubles.find((each) => nowMs < this.#nearUntilMs[each])
    return { ...(trouble && { trouble }), ...(nearTrouble && { nearTrouble }) }
  }
}
