/** DescribeAcls, CreateAcls and DeleteAcls, 1 to 3. Without an authorizer they answer SECURITY_DISABLED. */

import { jsonKeyOf } from '../../../foundation/base/index.ts'
import {
  type AclBinding,
  type AclFilter,
  aclResourceFields,
  apis,
  ErrorCode,
  encodeArray,
  type MessageType,
  matchesAclFilter,
} from '../../../foundation/protocol/index.ts'
import { defineApi } from '../api.ts'
import { errorFieldsOf, outcomeFieldsOf } from '../errors.ts'
import { heapClientOf } from '../limits/heap-client.ts'

const versions = { min: 1, max: 3 }
/** Kafka's own words: tools look for them. */
const disabled = { errorCode: ErrorCode.SECURITY_DISABLED, errorMessage: 'No Authorizer is configured on the broker' }
const aclsPerTurn = 2000
/** An ACL with its indexes, beside the texts of the request. */
const newAclBytes = 400
const created = { errorCode: ErrorCode.NONE, errorMessage: '' }

export const describeAcls = defineApi({
  api: apis.DescribeAcls,
  versions,
  access: { cluster: 'describe' },
  async handle(request, { apiVersion, connection, services }) {
    if (services.authorizer === undefined) return { body: { ...disabled, resources: [] } }
    const filter = filterOf(request)
    const table = services.coordination.image.security.acls
    const byPattern = new Map<string, AclBinding[]>()
    let count = 0
    for (const acl of table.candidates(filter) ?? table.values()) {
      if (++count % aclsPerTurn === 0) await connection.loop.nextReadTurn()
      if (!matchesAclFilter(filter, acl)) continue
      const pattern = jsonKeyOf([acl.resourceType, acl.patternType, acl.resourceName])
      if (byPattern.get(pattern)?.push(acl) === undefined) byPattern.set(pattern, [acl])
    }
    const resources = await encodeArray(
      aclResourceFields,
      byPattern.values(),
      (acls) => {
        const { resourceType, resourceName, patternType } = acls[0]!
        return { resourceType, resourceName, patternType, acls }
      },
      () => connection.loop.nextReadTurn(),
      { version: apiVersion, isFlexible: apis.DescribeAcls.response.isFlexible(apiVersion) },
    )
    return { body: { errorCode: ErrorCode.NONE, errorMessage: '', resources } }
  },
  errorResponse: (_request, errorCode) => ({ ...errorFieldsOf(errorCode), resources: [] }),
})

export const createAcls = defineApi({
  api: apis.CreateAcls,
  versions,
  access: { cluster: 'alter' },
  async handle({ creations }, context) {
    const { authorizer, coordination, config, heap } = context.services
    if (authorizer === undefined) return { body: { results: creations.map(() => disabled) } }
    const acls = creations.map(({ resourcePatternType, ...acl }) => ({ ...acl, patternType: resourcePatternType }))
    const newCount = acls.filter((acl) => !coordination.image.security.acls.has(acl)).length
    const bytes = newCount * newAclBytes + context.requestBytes
    const errorMessage = newCount === 0 ? undefined : heap?.refusalOf('acls', bytes, heapClientOf(context))
    if (errorMessage !== undefined) {
      return { body: { results: acls.map(() => ({ errorCode: ErrorCode.POLICY_VIOLATION, errorMessage })) } }
    }
    const { signal } = context.connection
    const results = await coordination.admin.createAcls(acls, { timeoutMs: config.values.requestTimeoutMs, signal })
    return { body: { results: results.map((result) => (result.ok ? created : outcomeFieldsOf(result))) } }
  },
  errorResponse: ({ creations }, errorCode) => ({ results: creations.map(() => errorFieldsOf(errorCode)) }),
})

export const deleteAcls = defineApi({
  api: apis.DeleteAcls,
  versions,
  access: { cluster: 'alter' },
  async handle({ filters }, { services: { authorizer, coordination, config }, connection }) {
    if (authorizer === undefined)
      return { body: { filterResults: filters.map(() => ({ ...disabled, matchingAcls: [] })) } }
    const results = await coordination.admin.deleteAcls(filters.map(filterOf), {
      timeoutMs: config.values.requestTimeoutMs,
      signal: connection.signal,
    })
    const filterResults = results.map((result) => ({
      ...outcomeFieldsOf(result),
      matchingAcls: result.ok ? result.deleted.map((acl) => ({ ...acl, ...errorFieldsOf(ErrorCode.NONE) })) : [],
    }))
    return { body: { filterResults } }
  },
  errorResponse: ({ filters }, errorCode) => ({
    filterResults: filters.map(() => ({ ...errorFieldsOf(errorCode), matchingAcls: [] })),
  }),
})

function filterOf(asked: MessageType<typeof apis.DescribeAcls.request>): AclFilter {
  return {
    resourceType: asked.resourceTypeFilter,
    resourceName: asked.resourceNameFilter,
    patternType: asked.patternTypeFilter,
    principal: asked.principalFilter,
    host: asked.hostFilter,
    operation: asked.operation,
    permissionType: asked.permissionType,
  }
}
