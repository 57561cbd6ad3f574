import { excessMs, ipAddressOf, maxTimerMs, type RateCounters, type RateWindows } from '../base/index.ts'
import { type MetadataImage, type QuotaEntity, quotaKeys } from '../metadata/index.ts'
import type { Counter, Metrics } from '../telemetry/index.ts'

/** A part of an entity: a name, null for the default, or undefined if the entity lacks the part. */
type Part = string | null | undefined
/** Bytes a second, by user and then by client id. */
type Limits = Map<Part, Map<Part, number>>

interface QuotaIndex {
  readonly produce: Limits
  readonly fetch: Limits
  /** Connections a second, by address; null is the default. */
  readonly connect: Map<bigint | null | undefined, number>
}

/** Client ids that agree this far share their usage. It bounds the memory of a key. */
const maxClientIdLength = 256

/** One direction's byte quotas on this broker. */
export class ClientQuotas {
  readonly #kind: 'produce' | 'fetch'
  readonly #windows: RateWindows
  /** Kept apart, so that made-up client ids cannot push out a user's usage. */
  readonly #ofUsers: RateCounters
  readonly #ofClients: RateCounters
  readonly #throttledMs: Counter

  constructor(
    kind: 'produce' | 'fetch',
    windows: RateWindows,
    createCounters: (name: string) => RateCounters,
    metrics: Metrics,
  ) {
    this.#kind = kind
    this.#windows = windows
    this.#ofUsers = createCounters(`${kind} by user`)
    this.#ofClients = createCounters(`${kind} by client`)
    this.#throttledMs = metrics.counter(`throttle-time-total,type=${kind === 'fetch' ? 'Fetch' : 'Produce'}`)
  }

  /** The most specific quota that applies to a client, if any. */
  of(image: MetadataImage, user: string, clientId: string): Quota | undefined {
    if (image.security.quotas.size === 0) return undefined
    const limits = indexOf(image)[this.#kind]
    for (const userPart of [user, null, undefined]) {
      for (const clientPart of [clientId, null, undefined]) {
        const perSecond = limits.get(userPart)?.get(clientPart)
        if (perSecond === undefined) continue
        if (clientPart === undefined) return this.#quota(this.#ofUsers, user, perSecond)
        const key = JSON.stringify([userPart === undefined ? null : user, clientId.slice(0, maxClientIdLength)])
        return this.#quota(this.#ofClients, key, perSecond)
      }
    }
    return undefined
  }

  #quota(counters: RateCounters, key: string, perSecond: number): Quota {
    const { count, sizeMs } = this.#windows
    return {
      burstBytes: (perSecond * Math.max(1, count - 1) * sizeMs) / 1000,
      charge: (bytes, nowMs) => {
        const usage = counters.usage(key, nowMs)
        const throttleMs = Math.min(excessMs(usage, bytes, perSecond), maxTimerMs)
        // Without earlier usage, waiting makes no room: a batch above the burst would never be sent.
        const isWithheld = this.#kind === 'fetch' && throttleMs > 0 && usage.amount > 0
        if (!isWithheld && bytes > 0) counters.add(key, bytes, nowMs)
        this.#throttledMs.value += throttleMs
        return { throttleMs, isWithheld }
      },
    }
  }
}

export interface Quota {
  /** The bytes that a client may move at once after a quiet time. */
  readonly burstBytes: number
  /** Counts bytes, and returns the client's pause. Fetched bytes that are withheld do not count, and must not be sent. */
  charge(bytes: number, nowMs: number): { readonly throttleMs: number; readonly isWithheld: boolean }
}

/** The `connection_creation_rate` of an address; undefined without one. */
export function connectionRateOf(image: MetadataImage, address: string): number | undefined {
  const { connect } = indexOf(image)
  return connect.size === 0 ? undefined : (connect.get(ipAddressOf(address)) ?? connect.get(null))
}

const indexes = new WeakMap<object, QuotaIndex>()

function indexOf({ security: { quotas } }: MetadataImage): QuotaIndex {
  const known = indexes.get(quotas)
  if (known !== undefined) return known
  const index: QuotaIndex = { produce: new Map(), fetch: new Map(), connect: new Map() }
  for (const { entity, key, value } of quotas.values()) {
    if (key === quotaKeys.connect) {
      const address = partOf(entity, 'ip')
      index.connect.set(address ? ipAddressOf(address) : null, value!)
    } else if (key === quotaKeys.produce || key === quotaKeys.fetch) {
      const limits = key === quotaKeys.produce ? index.produce : index.fetch
      const user = partOf(entity, 'user')
      limits.set(user, (limits.get(user) ?? new Map()).set(partOf(entity, 'client-id'), value!))
    }
  }
  indexes.set(quotas, index)
  return index
}

function partOf(entity: QuotaEntity, type: string): Part {
  return entity.find(({ entityType }) => entityType === type)?.entityName
}
