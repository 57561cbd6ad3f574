import { PersistentMap, type PersistentMapEdit, stringBytes, type Uuid } from '../../foundation/base/index.ts'
import { type AclBinding, type AclFilter, aclCodes, appliesTo } from '../../foundation/protocol/index.ts'

export interface AccessControlEntry extends AclBinding {
  readonly type: 'AccessControlEntry'
  readonly id: Uuid
}

type Entries = readonly AccessControlEntry[]
/** The ACLs of one resource or of one principal. A long list is divided by the other of the two. Never empty. */
type Bucket = Entries | PersistentMap<string, Entries>
type Buckets = PersistentMap<string, Bucket>

interface Parts {
  readonly byId: PersistentMap<string, AccessControlEntry>
  /** By `kindOf`, then by resource name. */
  readonly byResource: ReadonlyMap<number, Buckets>
  readonly byPrincipal: Buckets
  /** How many prefixed patterns have a name of each length. */
  readonly prefixCounts: ReadonlyMap<number, number>
  readonly sizeBytes: number
}

const maxListLength = 32
const none: Entries = []
const { literal, prefixed, match } = aclCodes.pattern

/** All ACLs, with indexes by resource and by principal. Immutable: a change costs as much as the ACLs that it touches. */
export class AclTable {
  static readonly empty: AclTable = new AclTable({
    byId: PersistentMap.empty(),
    byResource: new Map(),
    byPrincipal: PersistentMap.empty(),
    prefixCounts: new Map(),
    sizeBytes: 0,
  })
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
  }

  get sizeBytes(): number {
    return this.#parts.sizeBytes
  }

  values(): Generator<AccessControlEntry> {
    return this.#parts.byId.values()
  }

  get(id: Uuid): AccessControlEntry | undefined {
    return this.#parts.byId.get(id)
  }

  edit(): AclTableEdit {
    return new AclTableEdit(this.#parts)
  }

  /**
   * Calls `visit` at least once with each ACL of a principal that applies to a resource. Most principals have a short
   * list, which is quicker to read than one look-up for each prefix length.
   */
  visitApplying(principal: string, resourceType: number, name: string, visit: (acl: AclBinding) => void): void {
    const visitAll = (acls: Entries = none): void => {
      for (const acl of acls) if (acl.resourceType === resourceType && appliesTo(acl, name)) visit(acl)
    }
    const own = this.#parts.byPrincipal.get(principal)
    if (own instanceof PersistentMap) {
      visitAll(own.get(name))
      visitAll(own.get('*'))
      if (!this.#parts.byResource.has(kindOf(resourceType, prefixed))) return
      for (const length of this.#parts.prefixCounts.keys())
        if (length < name.length) visitAll(own.get(name.slice(0, length)))
    } else visitAll(own)
  }

  /** True if an ACL of any principal applies to a resource. */
  protects(resourceType: number, name: string): boolean {
    let isFound = false
    this.#visitPatterns(resourceType, name, () => {
      isFound = true
    })
    return isFound
  }

  /** Calls `visit` with the ACLs of each pattern that applies to a name. That takes one look-up for each prefix length. */
  #visitPatterns(resourceType: number, name: string, visit: (acls: Bucket) => void): void {
    const { byResource, prefixCounts } = this.#parts
    const visitIfAny = (bucket: Bucket | undefined) => bucket !== undefined && visit(bucket)
    const literals = byResource.get(kindOf(resourceType, literal))
    visitIfAny(literals?.get(name))
    if (name !== '*') visitIfAny(literals?.get('*'))
    const prefixes = byResource.get(kindOf(resourceType, prefixed))
    if (prefixes === undefined) return
    for (const length of prefixCounts.keys()) if (length <= name.length) visitIfAny(prefixes.get(name.slice(0, length)))
  }

  ofPrincipal(principal: string): Iterable<AccessControlEntry> {
    return entriesOf([this.#parts.byPrincipal.get(principal)])
  }

  has(acl: AclBinding): boolean {
    const bucket = this.#parts.byResource.get(kindOf(acl.resourceType, acl.patternType))?.get(acl.resourceName)
    return narrowed(bucket, acl.principal).some(
      ({ principal, host, operation, permissionType }) =>
        principal === acl.principal &&
        host === acl.host &&
        operation === acl.operation &&
        permissionType === acl.permissionType,
    )
  }

  /** A superset of the filter's matches, or undefined if it names neither a resource nor a principal. */
  candidates({ resourceName, patternType, principal }: AclFilter): Iterable<AccessControlEntry> | undefined {
    if (resourceName === null) return principal === null ? undefined : this.ofPrincipal(principal)
    const buckets: (Bucket | undefined)[] = []
    if (patternType === match) {
      for (const type of Object.values(aclCodes.resource))
        this.#visitPatterns(type, resourceName, (each) => buckets.push(each))
    } else {
      for (const byName of this.#parts.byResource.values()) buckets.push(byName.get(resourceName))
    }
    return entriesOf(principal === null ? buckets : buckets.map((each) => narrowed(each, principal)))
  }
}

/** A short list that includes the ACLs of a resource for a principal. It may have those of other principals too. */
function narrowed(bucket: Bucket | undefined, principal: string): Entries {
  return (bucket instanceof PersistentMap ? bucket.get(principal) : bucket) ?? none
}

/** A series of changes to a table. */
export class AclTableEdit {
  sizeBytes: number
  readonly #base: Parts
  readonly #byId: PersistentMapEdit<string, AccessControlEntry>
  readonly #byResource = new Map<number, PersistentMapEdit<string, Bucket>>()
  readonly #byPrincipal: PersistentMapEdit<string, Bucket>
  readonly #prefixCounts: Map<number, number>

  constructor(base: Parts) {
    this.#base = base
    this.#byId = base.byId.edit()
    this.#byPrincipal = base.byPrincipal.edit()
    this.#prefixCounts = new Map(base.prefixCounts)
    this.sizeBytes = base.sizeBytes
  }

  add(acl: AccessControlEntry): void {
    const { id, resourceType, patternType, host, operation, permissionType } = acl
    this.remove(id)
    // The ACLs of one resource or principal share its name.
    const resourceName = firstOf(this.#resourcesOf(acl).get(acl.resourceName))?.resourceName ?? acl.resourceName
    const principal = firstOf(this.#byPrincipal.get(acl.principal))?.principal ?? acl.principal
    const type = 'AccessControlEntry'
    const entry = {
      type,
      id,
      resourceType,
      resourceName,
      patternType,
      principal,
      host,
      operation,
      permissionType,
    } as const
    this.#byId.set(id, entry)
    this.#index(entry, 1)
  }

  remove(id: Uuid): void {
    const entry = this.#byId.get(id)
    if (entry === undefined) return
    this.#byId.delete(id)
    this.#index(entry, -1)
  }

  finish(): AclTable {
    const byResource = new Map(this.#base.byResource)
    for (const [kind, edit] of this.#byResource) byResource.set(kind, edit.finish())
    return new AclTable({
      byId: this.#byId.finish(),
      byResource,
      byPrincipal: this.#byPrincipal.finish(),
      prefixCounts: this.#prefixCounts,
      sizeBytes: this.sizeBytes,
    })
  }

  #index(entry: AccessControlEntry, change: 1 | -1): void {
    const { resourceName, patternType, principal, host } = entry
    this.sizeBytes += change * (aclBytes + (host === '*' ? 0 : stringBytes(host)))
    this.#changeBucket(this.#resourcesOf(entry), resourceName, 'principal', entry, change)
    this.#changeBucket(this.#byPrincipal, principal, 'resourceName', entry, change)
    if (patternType !== prefixed) return
    const count = (this.#prefixCounts.get(resourceName.length) ?? 0) + change
    if (count === 0) this.#prefixCounts.delete(resourceName.length)
    else this.#prefixCounts.set(resourceName.length, count)
  }

  #changeBucket(
    buckets: PersistentMapEdit<string, Bucket>,
    name: string,
    divider: 'principal' | 'resourceName',
    entry: AccessControlEntry,
    change: 1 | -1,
  ): void {
    const before = buckets.get(name)
    const list = narrowed(before, entry[divider])
    const changed = change === 1 ? list.concat(entry) : list.toSpliced(list.indexOf(entry), 1)
    let after: Bucket = changed
    if (before instanceof PersistentMap) {
      after = changed.length === 0 ? before.delete(entry[divider]) : before.set(entry[divider], changed)
    } else if (changed.length > maxListLength) {
      const divided = PersistentMap.empty<string, Entries>().edit()
      for (const each of changed) divided.set(each[divider], (divided.get(each[divider]) ?? none).concat(each))
      after = divided.finish()
    }
    if (lengthOf(after) === 0) buckets.delete(name)
    else buckets.set(name, after)
    this.sizeBytes += bucketBytes(name, after) - bucketBytes(name, before ?? none)
  }

  #resourcesOf({ resourceType, patternType }: AclBinding): PersistentMapEdit<string, Bucket> {
    const kind = kindOf(resourceType, patternType)
    const edit =
      this.#byResource.get(kind) ?? (this.#base.byResource.get(kind) ?? PersistentMap.empty<string, Bucket>()).edit()
    this.#byResource.set(kind, edit)
    return edit
  }
}

/** An entry with its id, and its places in the indexes. */
const aclBytes = 340
/** A list with its place in a `PersistentMap`. */
const listBytes = 150

function bucketBytes(name: string, bucket: Bucket): number {
  if (lengthOf(bucket) === 0) return 0
  return stringBytes(name) + listBytes * (bucket instanceof PersistentMap ? 2 + bucket.size : 1)
}

function kindOf(resourceType: number, patternType: number): number {
  return 256 * resourceType + patternType
}

function lengthOf(bucket: Bucket): number {
  return bucket instanceof PersistentMap ? bucket.size : bucket.length
}

function* entriesOf(buckets: readonly (Bucket | undefined)[]): Generator<AccessControlEntry> {
  for (const bucket of buckets) {
    for (const list of bucket instanceof PersistentMap ? bucket.values() : [bucket ?? none]) yield* list
  }
}

function firstOf(bucket: Bucket | undefined): AccessControlEntry | undefined {
  return (bucket instanceof PersistentMap ? (bucket.values().next().value as Entries) : bucket)?.[0]
}
