import { ipRangeOf, jsonKeyOf, type Uuid } from '../../../foundation/base/index.ts'
import {
  type AclBinding,
  type AclFilter,
  aclCodes,
  clusterResourceName,
  matchesAclFilter,
  stringSizeProblem,
} from '../../../foundation/protocol/index.ts'
import type { AccessControlEntry, MetadataImage, MetadataRecord } from '../../metadata/index.ts'
import { type Decision, maxRecordsPerRequest } from '../decision.ts'
import { type AccessRefusal, invalidRequest, levelRefusal, tooManyChanges } from './access-refusals.ts'

export type CreateAclResult = { readonly ok: true } | AccessRefusal
export type DeleteAclsResult = { readonly ok: true; readonly deleted: readonly AclBinding[] } | AccessRefusal

/** Once a request has compared this many ACLs, its other filters are refused. That takes the controller about 50 ms. */
const maxComparedPerRequest = 500_000

/** Adds the valid ACLs. One that exists already counts as added. `ids` has a new id for each ACL. */
export function createAcls(
  image: MetadataImage,
  acls: readonly AclBinding[],
  ids: readonly Uuid[],
): Decision<CreateAclResult[]> {
  const refusal = acls.length > maxRecordsPerRequest ? tooManyChanges('ACLs') : levelRefusal(image)
  if (refusal !== undefined) return { records: [], response: acls.map(() => refusal) }
  const added = new Set<string>()
  const records: MetadataRecord[] = []
  const response = acls.map((acl, i): CreateAclResult => {
    const problem = problemOf(acl)
    if (problem !== undefined) return invalidRequest(problem)
    const key = keyOf(acl)
    if (added.has(key) || image.security.acls.has(acl)) return { ok: true }
    added.add(key)
    records.push({ type: 'AccessControlEntry', id: ids[i]!, ...bindingOf(acl) })
    return { ok: true }
  })
  return { records, response }
}

/** Removes the ACLs that any filter matches. Each filter lists its own matches. */
export function deleteAcls(image: MetadataImage, filters: readonly AclFilter[]): Decision<DeleteAclsResult[]> {
  if (filters.length > maxRecordsPerRequest) return { records: [], response: filters.map(() => tooManyChanges('ACLs')) }
  const { acls } = image.security
  let byHost: Map<string, AccessControlEntry[]> | undefined
  /** No index has the hosts, so one pass serves all filters of the request that name only a host. */
  const scan = ({ host }: AclFilter): Iterable<AccessControlEntry> => {
    if (host === null) return acls.values()
    byHost ??= Map.groupBy(acls.values(), (acl) => jsonKeyOf(acl.host))
    return byHost.get(jsonKeyOf(host)) ?? []
  }
  let comparedCount = 0
  const ids: Uuid[] = []
  const response = filters.map((filter): DeleteAclsResult => {
    const problem = codeProblem(filter, [aclCodes.any])
    if (problem !== undefined) return invalidRequest(problem)
    if (comparedCount > maxComparedPerRequest) {
      return invalidRequest('The filters are too broad for one request: name a resource or a principal, or send fewer')
    }
    const matches: AccessControlEntry[] = []
    for (const acl of acls.candidates(filter) ?? scan(filter)) {
      comparedCount++
      if (matchesAclFilter(filter, acl) && ids.length + matches.push(acl) > maxRecordsPerRequest)
        return tooManyChanges('ACLs')
    }
    for (const { id } of matches) ids.push(id)
    return { ok: true, deleted: matches.map(bindingOf) }
  })
  return { records: [...new Set(ids)].map((id) => ({ type: 'RemoveAccessControlEntry', id })), response }
}

function problemOf(acl: AclBinding): string | undefined {
  const { resourceType, resourceName, patternType, principal, host } = acl
  if (patternType === aclCodes.pattern.match)
    return 'The pattern type MATCH is for filters: expected LITERAL or PREFIXED'
  if (resourceName === '') return 'The resource name is empty'
  if (resourceType === aclCodes.resource.cluster && resourceName !== clusterResourceName) {
    return `The name of the cluster resource is ${clusterResourceName}`
  }
  if (!principal.includes(':')) return `Principal '${principal.slice(0, 100)}': expected type:name, such as User:app`
  if (host === '' || (host.includes('/') && ipRangeOf(host) === undefined)) {
    return `Host '${host.slice(0, 100)}': expected *, an IP address, or a block such as 10.0.0.0/8`
  }
  return (
    stringSizeProblem('The resource name', resourceName) ??
    stringSizeProblem('The principal', principal) ??
    stringSizeProblem('The host', host) ??
    codeProblem(acl, [])
  )
}

const enumerations = [
  ['resourceType', aclCodes.resource],
  ['patternType', aclCodes.pattern],
  ['operation', aclCodes.operation],
  ['permissionType', aclCodes.permission],
] as const

function codeProblem(acl: AclFilter, alsoAllowed: readonly number[]): string | undefined {
  for (const [field, codes] of enumerations) {
    const allowed = [...alsoAllowed, ...Object.values<number>(codes)]
    if (!allowed.includes(acl[field])) return `${field} ${acl[field]}: expected ${allowed[0]} to ${allowed.at(-1)}`
  }
  return undefined
}

function bindingOf(acl: AclBinding): AclBinding {
  const { resourceType, resourceName, patternType, principal, host, operation, permissionType } = acl
  return { resourceType, resourceName, patternType, principal, host, operation, permissionType }
}

function keyOf(acl: AclBinding): string {
  return jsonKeyOf(bindingOf(acl))
}
