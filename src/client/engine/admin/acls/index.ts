/** Lists, creates and deletes ACLs. */
import { type Acl, aclCodes, apis, decodeAcl, encodeAcl } from '../../../../foundation/protocol/index.ts'
import type { Cluster } from '../../cluster.ts'
import { expectNoError } from '../../errors.ts'

/** A field that is left out matches every ACL. */
export type AclFilter = { readonly [Field in keyof Acl]?: Acl[Field] | undefined }

/** The ACLs that match any of the filters, sorted. Throws `RequestRefusedError`. */
export async function listAcls(cluster: Cluster, filters: readonly AclFilter[]): Promise<readonly Acl[]> {
  const found: Acl[] = []
  for (const filter of filters) {
    const answer = await (await cluster.any()).call(apis.DescribeAcls, encodeFilter(filter))
    expectNoError('ACLs', answer.errorCode, answer.errorMessage)
    for (const resource of answer.resources)
      for (const acl of resource.acls) found.push(decodeAcl({ ...resource, ...acl }))
  }
  return distinctSorted(found)
}

/** An ACL that exists already is no error. Throws `RequestRefusedError` for the first that is refused. */
export async function createAcls(cluster: Cluster, acls: readonly Acl[]): Promise<void> {
  const creations = acls.map(encodeAcl).map((acl) => ({ ...acl, resourcePatternType: acl.patternType }))
  await cluster.retrying(async () => {
    const { results } = await (await cluster.forChange()).call(apis.CreateAcls, { creations })
    for (const { errorCode, errorMessage } of results) expectNoError('ACLs', errorCode, errorMessage)
  })
}

/** Returns the ACLs that were deleted, sorted. Throws `RequestRefusedError`. */
export async function deleteAcls(cluster: Cluster, filters: readonly AclFilter[]): Promise<readonly Acl[]> {
  const { filterResults } = await (await cluster.forChange()).call(apis.DeleteAcls, {
    filters: filters.map(encodeFilter),
  })
  const deleted = filterResults.flatMap(({ matchingAcls }) => matchingAcls)
  for (const { errorCode, errorMessage } of [...filterResults, ...deleted])
    expectNoError('ACLs', errorCode, errorMessage)
  return distinctSorted(deleted.map(decodeAcl))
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

/** Finds equal ACLs by sorting, because a Map of very long texts takes quadratic time (see `maxHashedLength`). */
function distinctSorted(acls: readonly Acl[]): Acl[] {
  return acls
    .map((acl) => ({ acl, text: JSON.stringify(acl) }))
    .sort((a, b) => (a.text < b.text ? -1 : Number(a.text !== b.text)))
    .filter(({ text }, i, sorted) => text !== sorted[i - 1]?.text)
    .map(({ acl }) => acl)
}
