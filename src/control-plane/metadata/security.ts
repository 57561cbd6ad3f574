import {
  dataBytes,
  jsonKeyOf,
  PersistentMap,
  type PersistentMapEdit,
  stringBytes,
  type Uuid,
  unreachable,
} from '../../foundation/base/index.ts'
import { type AccessControlEntry, AclTable, type AclTableEdit } from './acl-table.ts'
import { type QuotaEntity, quotaKeys, sortedPartsOf } from './quotas.ts'

/**
 * Users, ACLs and quotas. Enumerations have the numbers of Kafka's protocol. These records need `metadata.version` 3.
 */
export type SecurityRecord =
  | ScramCredential
  | { readonly type: 'RemoveUserScramCredential'; readonly name: string; readonly mechanism: number }
  | AccessControlEntry
  | { readonly type: 'RemoveAccessControlEntry'; readonly id: Uuid }
  | ClientQuota

/** The keys derived from a password (RFC 5802), in base64. Replaces the user's credential for the same mechanism. */
interface ScramCredential {
  readonly type: 'UserScramCredential'
  readonly name: string
  /** 1 is SCRAM-SHA-256, 2 is SCRAM-SHA-512. */
  readonly mechanism: number
  readonly salt: string
  readonly storedKey: string
  readonly serverKey: string
  readonly iterations: number
}

interface ClientQuota {
  readonly type: 'ClientQuota'
  /** A null name stands for the default of its type. The order has no meaning. */
  readonly entity: readonly { readonly entityType: string; readonly entityName: string | null }[]
  readonly key: string
  /** Null removes the quota. */
  readonly value: number | null
}

/** Each map keeps its identity until it changes, so a reader can cache an index of it. */
export interface SecurityImage {
  readonly credentials: PersistentMap<string, ScramCredential>
  /** Stays true after the last user is deleted, so that first users are created only once. */
  readonly hasHadUsers: boolean
  readonly acls: AclTable
  readonly quotas: PersistentMap<string, ClientQuota>
  /** The number of quotas with each key. */
  readonly quotaCounts: ReadonlyMap<string, number>
  /** The part of `quotas` that limits connections. */
  readonly connectionQuotas: PersistentMap<string, ClientQuota>
  /** The estimated memory of users and quotas. */
  readonly sizeBytes: number
}

export const emptySecurity: SecurityImage = {
  credentials: PersistentMap.empty(),
  hasHadUsers: false,
  acls: AclTable.empty,
  quotas: PersistentMap.empty(),
  quotaCounts: new Map(),
  connectionQuotas: PersistentMap.empty(),
  sizeBytes: 0,
}

/** Replays security records on an image. */
export class SecurityEdit {
  /** The estimated memory of users and quotas. */
  sizeBytes: number
  readonly #base: SecurityImage
  readonly #credentials: PersistentMapEdit<string, ScramCredential>
  readonly #quotas: PersistentMapEdit<string, ClientQuota>
  readonly #connectionQuotas: PersistentMapEdit<string, ClientQuota>
  readonly #quotaCounts: Map<string, number>
  /** While a snapshot replaces the base: the entries of the base that the snapshot has too. */
  readonly #kept: Set<SecurityRecord> | undefined
  #acls: AclTableEdit | undefined
  #hasHadUsers: boolean

  /**
   * With `isReplaced`, the records are a whole snapshot, and what they lack is removed. The result shares all that is
   * unchanged with the base, which is still in use: a second copy might not fit into the heap.
   */
  constructor(base: SecurityImage, isReplaced = false) {
    this.sizeBytes = base.sizeBytes
    this.#kept = isReplaced ? new Set() : undefined
    this.#base = base
    this.#credentials = base.credentials.edit()
    this.#quotas = base.quotas.edit()
    this.#connectionQuotas = base.connectionQuotas.edit()
    this.#quotaCounts = new Map(base.quotaCounts)
    this.#hasHadUsers = base.hasHadUsers && !isReplaced
  }

  get aclBytes(): number {
    return (this.#acls ?? this.#base.acls).sizeBytes
  }

  replay(record: SecurityRecord): void {
    const old = this.#kept && this.#inBase(record)
    if (old !== undefined) this.#kept?.add(old)
    if (old !== undefined && isSame(old, record)) this.#hasHadUsers ||= record.type === 'UserScramCredential'
    else this.#apply(record)
  }

  #apply(record: SecurityRecord): void {
    switch (record.type) {
      case 'UserScramCredential':
      case 'RemoveUserScramCredential':
        this.#hasHadUsers = true
        this.#put(this.#credentials, credentialKey(record), record.type === 'UserScramCredential' ? record : undefined)
        break
      case 'AccessControlEntry':
        this.#acls ??= this.#base.acls.edit()
        this.#acls.add(record)
        break
      case 'RemoveAccessControlEntry':
        this.#acls ??= this.#base.acls.edit()
        this.#acls.remove(record.id)
        break
      case 'ClientQuota':
        this.#replayQuota(record)
        break
      default:
        unreachable(record)
    }
  }

  finish(): SecurityImage {
    if (this.#kept !== undefined) this.#removeOthers(this.#kept)
    return {
      sizeBytes: this.sizeBytes,
      credentials: this.#credentials.finish(),
      hasHadUsers: this.#hasHadUsers,
      acls: this.#acls?.finish() ?? this.#base.acls,
      quotas: this.#quotas.finish(),
      quotaCounts: this.#quotaCounts,
      connectionQuotas: this.#connectionQuotas.finish(),
    }
  }

  #inBase(record: SecurityRecord): SecurityRecord | undefined {
    const { acls, credentials, quotas } = this.#base
    if (record.type === 'AccessControlEntry') return acls.get(record.id)
    if (record.type === 'UserScramCredential') return credentials.get(credentialKey(record))
    return record.type === 'ClientQuota' ? quotas.get(quotaKey(record.entity, record.key)) : undefined
  }

  #removeOthers(kept: ReadonlySet<SecurityRecord>): void {
    const { acls, credentials, quotas } = this.#base
    for (const acl of acls.values()) if (!kept.has(acl)) this.#apply({ type: 'RemoveAccessControlEntry', id: acl.id })
    for (const [key, each] of credentials.entries()) if (!kept.has(each)) this.#put(this.#credentials, key, undefined)
    for (const quota of quotas.values()) if (!kept.has(quota)) this.#replayQuota({ ...quota, value: null })
  }

  #replayQuota(record: ClientQuota): void {
    const { entity, key, value } = record
    const name = quotaKey(entity, key)
    const quota = value === null ? undefined : record
    const count =
      (this.#quotaCounts.get(key) ?? 0) + Number(value !== null) - Number(this.#quotas.get(name) !== undefined)
    if (count === 0) this.#quotaCounts.delete(key)
    else this.#quotaCounts.set(key, count)
    this.#put(this.#quotas, name, quota)
    if (key === quotaKeys.connect) this.#put(this.#connectionQuotas, name, quota)
  }

  #put<T>(map: PersistentMapEdit<string, T>, key: string, record: T | undefined): void {
    const bytesOf = (each: T | undefined) => (each === undefined ? 0 : 220 + stringBytes(key) + dataBytes(each))
    this.sizeBytes += bytesOf(record) - bytesOf(map.get(key))
    if (record === undefined) map.delete(key)
    else map.set(key, record)
  }
}

/** For two records with the same key. A quota's entity is a part of its key. */
function isSame(one: SecurityRecord, other: SecurityRecord): boolean {
  return Object.entries(one).every(
    ([field, value]) => field === 'entity' || value === other[field as keyof SecurityRecord],
  )
}

export function findQuota(image: SecurityImage, entity: QuotaEntity, key: string): number | undefined {
  return image.quotas.get(quotaKey(entity, key))?.value ?? undefined
}

export function findCredential(image: SecurityImage, name: string, mechanism: number): ScramCredential | undefined {
  return image.credentials.get(credentialKey({ name, mechanism }))
}

function credentialKey({ mechanism, name }: Pick<ScramCredential, 'mechanism' | 'name'>): string {
  return `${mechanism}:${name}`
}

function quotaKey(entity: QuotaEntity, key: string): string {
  return jsonKeyOf([key, ...sortedPartsOf(entity)])
}
