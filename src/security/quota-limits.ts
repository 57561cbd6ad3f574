import { ipAddressOf } from '../base/index.ts'
import { type MetadataImage, type QuotaEntity, quotaKeys } from '../metadata/index.ts'

export type QuotaKind = Exclude<keyof typeof quotaKeys, 'connect'>

/** A part of an entity: a name, null for the default, or undefined if the entity lacks the part. */
type Part = string | null | undefined
/** By user and then by client id. */
type Limits = Map<Part, Map<Part, number>>

interface QuotaIndex {
  /** By the quota's key. */
  readonly ofClients: Map<string, Limits>
  /** Connections a second, by address; null is the default. */
  readonly connect: Map<bigint | null | undefined, number>
}

/** Client ids that agree this far share their usage. It bounds the memory of a key. */
const maxClientIdLength = 256

export interface Limit {
  readonly value: number
  /** Usage by user is kept apart, so that made-up client ids cannot push it out. */
  readonly sharedBy: 'user' | 'client'
  /** Clients with the same key share their usage. */
  readonly usageKey: string
}

export function hasLimits(image: MetadataImage, kind: QuotaKind): boolean {
  return image.security.quotas.size > 0 && indexOf(image).ofClients.has(quotaKeys[kind])
}

/** The most specific quota that applies to a client, if any. */
export function limitOf(image: MetadataImage, kind: QuotaKind, user: string, clientId: string): Limit | undefined {
  if (!hasLimits(image, kind)) return undefined
  const limits = indexOf(image).ofClients.get(quotaKeys[kind])!
  for (const userPart of [user, null, undefined]) {
    for (const clientPart of [clientId, null, undefined]) {
      const value = limits.get(userPart)?.get(clientPart)
      if (value === undefined) continue
      if (clientPart === undefined) return { value, sharedBy: 'user', usageKey: user }
      const usageKey = JSON.stringify([userPart === undefined ? null : user, clientId.slice(0, maxClientIdLength)])
      return { value, sharedBy: 'client', usageKey }
    }
  }
  return undefined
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
  const index: QuotaIndex = { ofClients: new Map(), connect: new Map() }
  for (const { entity, key, value } of quotas.values()) {
    if (key === quotaKeys.connect) {
      const address = partOf(entity, 'ip')
      index.connect.set(address ? ipAddressOf(address) : null, value!)
    } else {
      const limits: Limits = index.ofClients.get(key) ?? new Map()
      const user = partOf(entity, 'user')
      limits.set(user, (limits.get(user) ?? new Map()).set(partOf(entity, 'client-id'), value!))
      index.ofClients.set(key, limits)
    }
  }
  indexes.set(quotas, index)
  return index
}

function partOf(entity: QuotaEntity, type: string): Part {
  return entity.find(({ entityType }) => entityType === type)?.entityName
}
