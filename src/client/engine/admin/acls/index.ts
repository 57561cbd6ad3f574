/** Lists, creates and deletes ACLs. */
import { type Acl, aclCodes, apis, decodeAcl, ErrorCode, encodeAcl } from '../../../../foundation/protocol/index.ts'
import type { Cluster } from '../../cluster.ts'
import { expectNoError } from '../../errors.ts'
import { type AclFilter, requestPartsOf } from './request-parts.ts'

export { checkAclOperation, checkNewAcl, unknownUserText } from './new-acl-check.ts'
export type { AclFilter }

/** The ACLs that match any of the filters, sorted. Throws `RequestRefusedError`. */
export async function listAcls(cluster: Cluster, filters: readonly AclFilter[]): Promise<readonly Acl[]> {
  const found: Acl[] = []
  for (const filter of filters) {
    const response = await (await cluster.any()).call(apis.DescribeAcls, encodeFilter(filter))
    expectNoError('ACLs', response.errorCode, response.errorMessage)
    for (const resource of response.resources)
      for (const acl of resource.acls) found.push(decodeAcl({ ...resource, ...acl }))
  }
  return distinctSorted(found)
}

/** An ACL that exists already is no error. Throws `RequestRefusedError` for the first that is refused. */
export async function createAcls(cluster: Cluster, acls: readonly Acl[]): Promise<void> {
  for (const part of requestPartsOf(acls, 'create')) {
    const creations = part.map(encodeAcl).map((acl) => ({ ...acl, resourcePatternType: acl.patternType }))
    await cluster.retrying(async () => {
      const { results } = await (await cluster.forChange()).call(apis.CreateAcls, { creations })
      for (const { errorCode, errorMessage } of results) expectNoError('ACLs', errorCode, errorMessage)
    })
  }
}

/**
 * Returns the ACLs that were deleted, sorted. Throws `RequestRefusedError`.
 * After each request, `onProgress` gets the number of ACLs that have been deleted so far.
 */
export async function deleteAcls(
  cluster: Cluster,
  filters: readonly AclFilter[],
  onProgress?: (deletedCount: number) => void,
): Promise<readonly Acl[]> {
  const all: Acl[] = []
  for (const part of requestPartsOf(filters, 'delete')) {
    const request = { filters: part.map(encodeFilter) }
    const { filterResults } = await (await cluster.forChange()).call(apis.DeleteAcls, request)
    const deleted = filterResults.flatMap(({ matchingAcls }) => matchingAcls)
    // A broker may refuse some filters of a request, and carry out the others.
    for (const acl of deleted) if (acl.errorCode === ErrorCode.NONE) all.push(decodeAcl(acl))
    onProgress?.(all.length)
    for (const { errorCode, errorMessage } of [...filterResults, ...deleted])
      expectNoError('ACLs', errorCode, errorMessage)
  }
  return distinctSorted(all)
}

function encodeFilter({ resourceType, resourceName, patternType, principal, host, operation, permission }: AclFilter) {
  return {
    resourceTypeFilter: resourceType ? aclCodes.resource[resourceType] : aclCodes.any,
    resourceNameFilter: resourceName ?? null,
    patternTypeFilter: patternType ? aclCodes.pattern[patternType] : aclCodes.any,
    principalFilter: principal ?? null,
    hostFilter: host ?? null,
    operation: operation ? aclCodes.operation[operation] : aclCodes.any,
    permissionType: permission ? aclCodes.permission[permission] : aclCodes.any,
  }
}

/** Finds equal ACLs by sorting, because a Map of very long texts takes quadratic time (see `foundation/base/json-key.ts`). */
function distinctSorted(acls: readonly Acl[]): Acl[] {
  return acls
    .map((acl) => ({ acl, text: JSON.stringify(acl) }))
    .sort((a, b) => (a.text < b.text ? -1 : Number(a.text !== b.text)))
    .filter(({ text }, i, sorted) => text !== sorted[i - 1]?.text)
    .map(({ acl }) => acl)
}
