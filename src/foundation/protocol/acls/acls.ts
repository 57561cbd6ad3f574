/** The numbers of Kafka's protocol. In each of the four enumerations, 0 is unknown and 1 is a filter's "any". */
export const aclCodes = {
  any: 1,
  resource: { topic: 2, group: 3, cluster: 4, transactionalId: 5, delegationToken: 6, user: 7 },
  /** `match` is for filters: it finds every pattern that applies to a name. */
  pattern: { match: 2, literal: 3, prefixed: 4 },
  permission: { deny: 2, allow: 3 },
  operation: {
    all: 2,
    read: 3,
    write: 4,
    create: 5,
    delete: 6,
    alter: 7,
    describe: 8,
    clusterAction: 9,
    describeConfigs: 10,
    alterConfigs: 11,
    idempotentWrite: 12,
    createTokens: 13,
    describeTokens: 14,
    twoPhaseCommit: 15,
  },
} as const

/** The name of the only resource of type cluster. */
export const clusterResourceName = 'kafka-cluster'

/** One ACL. The numbers are those of `aclCodes`. */
export interface AclBinding {
  readonly resourceType: number
  /** The literal name `*` stands for all. */
  readonly resourceName: string
  readonly patternType: number
  /** `User:app`, or `User:*` for all. */
  readonly principal: string
  /** An IP address, a block of addresses, or `*`. */
  readonly host: string
  readonly operation: number
  readonly permissionType: number
}

/** Selects ACLs. Null and `aclCodes.any` match everything. */
export type AclFilter = {
  readonly [Field in keyof AclBinding]: AclBinding[Field] extends string ? string | null : number
}

export function matchesAclFilter(filter: AclFilter, acl: AclBinding): boolean {
  return (
    matchesCode(filter.resourceType, acl.resourceType) &&
    matchesCode(filter.operation, acl.operation) &&
    matchesCode(filter.permissionType, acl.permissionType) &&
    (filter.principal === null || filter.principal === acl.principal) &&
    (filter.host === null || filter.host === acl.host) &&
    matchesPattern(filter, acl)
  )
}

function matchesCode(wanted: number, code: number): boolean {
  return wanted === aclCodes.any || wanted === code
}

function matchesPattern({ patternType, resourceName: name }: AclFilter, acl: AclBinding): boolean {
  const isNamed = name === null || name === acl.resourceName
  if (patternType !== aclCodes.pattern.match) return isNamed && matchesCode(patternType, acl.patternType)
  return isNamed || appliesTo(acl, name)
}

/** True if the ACL's pattern includes the name. */
export function appliesTo({ patternType, resourceName }: AclBinding, name: string): boolean {
  if (patternType === aclCodes.pattern.prefixed) return name.startsWith(resourceName)
  return patternType === aclCodes.pattern.literal && (resourceName === name || resourceName === '*')
}
