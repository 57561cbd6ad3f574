import { dashed, hasStrayBlank, ipRangeOf, UsageError } from '../../../../foundation/base/index.ts'
import { type Acl, aclOperations, clusterResourceName } from '../../../../foundation/protocol/index.ts'

/** Gives the name of an option or a field, for `user`, `host` or a type of resource. */
type LabelOf = (part: string) => string

const notList = 'one name. A list would apply to none of its names, so add an ACL for each'

/** Throws `UsageError` for an ACL that brokers would store, but that would never apply. */
export function checkNewAcl(acl: Acl, labelOf: LabelOf, superUsers: readonly string[] = []): void {
  const { principal, resourceType, resourceName, patternType, operation, host } = acl
  const refuse = (part: string, text: string, expected: string) => {
    throw new UsageError(`${labelOf(part)} ${text === '' ? 'is empty' : text}: expected ${expected}`)
  }
  const user = principal.replace(/^User:/, '')
  if (user === principal) refuse('user', principal, 'User:NAME, or User:*')
  if (user === '' || hasStrayBlank(user)) refuse('user', user, "a name without blanks around it, or '*'")
  const expected = userFault(user)
  if (expected !== undefined) refuse('user', user, expected)
  if (acl.permission === 'deny' && superUsers.includes(principal)) {
    refuse('user', user, 'a user who is not in super.users. No ACL applies to a super user, so this would block nobody')
  }
  checkAclOperation(resourceType, operation, labelOf)
  // Brokers never look names up.
  if (host !== '*' && ipRangeOf(host) === undefined) {
    refuse('host', host, "an IP address, a block such as 10.0.0.0/8, or '*'")
  }
  const isName =
    resourceType === 'topic' ? /^[\w.-]+$/.test(resourceName) : resourceName !== '' && !hasStrayBlank(resourceName)
  if (!isName && !(resourceName === '*' && patternType === 'literal')) {
    refuse(resourceType, resourceName, "one name without blanks around it, a prefix such as 'orders-*', or '*'")
  }
  if (/[,;]/.test(resourceName)) refuse(resourceType, resourceName, notList)
  if (/\*./.test(resourceName)) refuse(resourceType, resourceName, 'a star only at the end. It would match only itself')
  if (resourceType === 'cluster' && resourceName !== clusterResourceName)
    refuse('cluster', resourceName, clusterResourceName)
}

/** Brokers take a list, a pattern or a group for the name of one user. Returns what was expected in its place. */
function userFault(user: string): string | undefined {
  // The name in a certificate has commas and stars of its own: `CN=*.shop,O=Tea\, Inc.`
  const isDistinguished = /^[\w.]+=/.test(user)
  if (/^group:/i.test(user)) return 'a user. Brokers know no groups of users, so it would apply to nobody'
  if ((isDistinguished ? /[,;]\s*user:/i : /[,;]/).test(user)) return notList
  const isPattern = user !== '*' && (isDistinguished ? user.endsWith('*') : user.includes('*'))
  return isPattern ? "a whole name, or '*' alone. Users have no patterns, so it would apply to nobody" : undefined
}

/** Throws `UsageError` unless that type of resource has the operation. */
export function checkAclOperation(type: Acl['resourceType'], operation: Acl['operation'], labelOf: LabelOf): void {
  const allowed = [...aclOperations[type], 'all']
  if (allowed.includes(operation)) return
  throw new UsageError(
    `${labelOf(type)} has no operation ${dashed(operation)}: expected ${allowed.map(dashed).join(', ')}`,
  )
}
