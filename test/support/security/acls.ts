import { type AclBinding, aclCodes, clusterResourceName } from '../../../src/foundation/protocol/index.ts'

export const standardAuthorizer = { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer' }

/** Reads `allow app read topic orders [host]`. A name such as `ord*` is a prefix. */
export function aclOf(text: string): AclBinding {
  const [permission, user, operation, type, name = clusterResourceName, host = '*'] = text.split(' ')
  const code = (codes: Readonly<Record<string, number>>, word = '') => {
    if (codes[word] === undefined) throw new Error(`Unknown word '${word}' in: ${text}`)
    return codes[word]
  }
  const isPrefix = /.\*$/.test(name)
  return {
    resourceType: code(aclCodes.resource, type),
    resourceName: isPrefix ? name.slice(0, -1) : name,
    patternType: isPrefix ? aclCodes.pattern.prefixed : aclCodes.pattern.literal,
    principal: `User:${user}`,
    host,
    operation: code(aclCodes.operation, operation),
    permissionType: code(aclCodes.permission, permission),
  }
}

/** An element of a CreateAcls request. */
export function creationOf(text: string) {
  const { patternType, ...acl } = aclOf(text)
  return { ...acl, resourcePatternType: patternType }
}

/** A filter of DescribeAcls and DeleteAcls. */
export const everyAcl = {
  resourceTypeFilter: aclCodes.any,
  resourceNameFilter: null,
  patternTypeFilter: aclCodes.any,
  principalFilter: null,
  hostFilter: null,
  operation: aclCodes.any,
  permissionType: aclCodes.any,
}

/** An element of an AlterClientQuotas request. A null name is the default, and a null value removes a quota. */
export function quotaEntry(
  names: Readonly<Record<string, string | null>>,
  values: Readonly<Record<string, number | null>>,
) {
  return {
    entity: Object.entries(names).map(([entityType, entityName]) => ({ entityType, entityName })),
    ops: Object.entries(values).map(([key, value]) => ({ key, value: value ?? 0, remove: value === null })),
  }
}
