import { excessMs, maxTimerMs, type RateCounters, type RateWindows } from '../../foundation/base/index.ts'
import type { Counter, Metrics } from '../../foundation/telemetry/index.ts'
import type { MetadataImage } from '../metadata/index.ts'
import { hasLimits, type Limit, limitOf } from './quota-limits.ts'

const metricTypes = { produce: 'Produce', fetch: 'Fetch', request: 'Request' } as const
type RateKind = keyof typeof metricTypes

/** The quotas of one kind on this broker. `produce` and `fetch` count bytes, and `request` counts milliseconds. */
export class ClientQuotas {
  readonly #kind: RateKind
  readonly #windows: RateWindows
  readonly #counters: Readonly<Record<Limit['sharedBy'], RateCounters>>
  readonly #throttledMs: Counter

  constructor(kind: RateKind, windows: RateWindows, createCounters: (name: string) => RateCounters, metrics: Metrics) {
    this.#kind = kind
    this.#windows = windows
    this.#counters = { user: createCounters(`${kind} by user`), client: createCounters(`${kind} by client`) }
    this.#throttledMs = metrics.counter(`throttle-time-total,type=${metricTypes[kind]}`)
  }

  /** True if any client has a quota of this kind. */
  isInUse(image: MetadataImage): boolean {
    return hasLimits(image, this.#kind)
  }

  /** The most specific quota that applies to a client, if any. */
  of(image: MetadataImage, user: string, clientId: string): Quota | undefined {
    const limit = limitOf(image, this.#kind, user, clientId)
    return limit && this.#quota(limit)
  }

  #quota({ value, sharedBy, usageKey }: Limit): Quota {
    const { count, sizeMs } = this.#windows
    const counters = this.#counters[sharedBy]
    const isTime = this.#kind === 'request'
    // One percent is 10 ms of each second. As in Kafka, one slow request pauses its client for one window at most.
    const perSecond = isTime ? value * 10 : value
    const maxThrottleMs = isTime ? sizeMs : maxTimerMs
    return {
      burstBytes: (perSecond * Math.max(1, count - 1) * sizeMs) / 1000,
      charge: (amount, nowMs) => {
        const usage = counters.usage(usageKey, nowMs)
        const throttleMs = Math.min(excessMs(usage, amount, perSecond), maxThrottleMs)
        // Without earlier usage, waiting makes no room: a batch above the burst would never be sent.
        const isWithheld = this.#kind === 'fetch' && throttleMs > 0 && usage.amount > 0
        if (!isWithheld && amount > 0) counters.add(usageKey, amount, nowMs)
        this.#throttledMs.value += throttleMs
        return { throttleMs, isWithheld }
      },
      count: (amount, nowMs) => counters.add(usageKey, amount, nowMs),
    }
  }
}

export interface Quota {
  /** The bytes that a client may move at once after a quiet time. */
  readonly burstBytes: number
  /** Counts usage, and returns the client's pause. Fetched bytes that are withheld do not count, and must not be sent. */
  charge(amount: number, nowMs: number): { readonly throttleMs: number; readonly isWithheld: boolean }
  /** Counts usage that only later requests pause for. */
  count(amount: number, nowMs: number): void
}
