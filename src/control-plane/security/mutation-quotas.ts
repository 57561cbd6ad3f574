import { maxTimerMs, type RateWindows } from '../../foundation/base/index.ts'
import type { Counter, Metrics } from '../../foundation/telemetry/index.ts'
import type { MetadataImage } from '../metadata/index.ts'
import { type Limit, limitOf } from './quota-limits.ts'

/** For users, and as many for client ids. The least recently used bucket is forgotten. */
const maxBuckets = 20_000

interface Bucket {
  /** Negative after a change that was larger than the balance. */
  readonly tokens: number
  readonly atMs: number
}

/** A client's balance of partitions that it may create or delete. */
export interface MutationQuota {
  /** True while the client is in debt. One change may be of any size, or a large topic could never be created. */
  isExceeded(nowMs: number): boolean
  /** A negative count gives tokens back. */
  spend(partitionCount: number, nowMs: number): void
  /** Returns the time until the debt is paid, and counts it as a pause. */
  throttleMs(nowMs: number): number
}

/** The quota `controller_mutation_rate` on this broker: a token bucket, as in KIP-599. */
export class MutationQuotas {
  readonly #burstSeconds: number
  readonly #buckets: Readonly<Record<Limit['sharedBy'], Map<string, Bucket>>> = { user: new Map(), client: new Map() }
  readonly #throttledMs: Counter

  constructor({ count, sizeMs }: RateWindows, metrics: Metrics) {
    this.#burstSeconds = (count * sizeMs) / 1000
    this.#throttledMs = metrics.counter('throttle-time-total,type=ControllerMutation')
  }

  of(image: MetadataImage, user: string, clientId: string): MutationQuota | undefined {
    const limit = limitOf(image, 'mutation', user, clientId)
    if (limit === undefined) return undefined
    const { value: perSecond, sharedBy, usageKey } = limit
    const buckets = this.#buckets[sharedBy]
    const burst = perSecond * this.#burstSeconds
    const tokensAt = (nowMs: number): number => {
      const { tokens, atMs } = buckets.get(usageKey) ?? { tokens: burst, atMs: nowMs }
      return Math.min(burst, tokens + (perSecond * (nowMs - atMs)) / 1000)
    }
    return {
      isExceeded: (nowMs) => tokensAt(nowMs) < 0,
      spend: (partitionCount, nowMs) => {
        const tokens = tokensAt(nowMs) - partitionCount
        buckets.delete(usageKey)
        buckets.set(usageKey, { tokens, atMs: nowMs })
        if (buckets.size > maxBuckets) buckets.delete(buckets.keys().next().value!)
      },
      throttleMs: (nowMs) => {
        const throttleMs = Math.min(maxTimerMs, Math.max(0, Math.ceil((-1000 * tokensAt(nowMs)) / perSecond)))
        this.#throttledMs.value += throttleMs
        return throttleMs
      },
    }
  }
}
