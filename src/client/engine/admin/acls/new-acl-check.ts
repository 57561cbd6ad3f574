import {
  dashed,
  hasStrayBlank,
  ipRangeOf,
  isEveryAddress,
  nearestOf,
  UsageError,
} from '../../../../foundation/base/index.ts'
import { type Acl, aclOperations, clusterResourceName } from '../../../../foundation/protocol/index.ts'

/** Gives the name of an option or a field, for `user`, `host` or a type of resource. */
type LabelOf = (part: string) => string

const notList = 'one name. A list would apply to none of its names, so add an ACL for each'

/** Throws `UsageError` for an ACL that brokers would store, but that would never apply. `users` has the known names, if the cluster lists them. */
export function checkNewAcl(
  acl: Acl,
  labelOf: LabelOf,
  superUsers: readonly string[] = [],
  users?: ReadonlySet<string>,
): void {
  const { principal, resourceType, resourceName, patternType, operation, host } = acl
  const refuse = (part: string, text: string, expected: string) => {
    throw new UsageError(`${labelOf(part)} ${text === '' ? 'is empty' : text}: expected ${expected}`)
  }
  const user = principal.replace(/^User:/, '')
  if (user === principal) refuse('user', principal, 'User:NAME, or User:*')
  if (user === '' || hasStrayBlank(user)) refuse('user', user, "a name without blanks around it, or '*'")
  const expected = userProblem(user, users)
  if (expected !== undefined) refuse('user', user, expected)
  if (acl.permission === 'deny' && superUsers.includes(principal)) {
    refuse('user', user, 'a user who is not in super.users. No ACL applies to a super user, so this would block nobody')
  }
  checkAclOperation(resourceType, operation, labelOf)
  // Brokers never look names up.
  if (host !== '' && isEveryAddress(host)) refuse('host', host, "'*' for every host. No client has that address")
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
function userProblem(user: string, users: ReadonlySet<string> | undefined): string | undefined {
  // The name in a certificate has commas and stars of its own: `CN=*.shop,O=Tea\, Inc.`
  const isDistinguished = /^[\w.]+=/.test(user)
  if (/^group:/i.test(user)) return 'a user. Brokers know no groups of users, so it would apply to nobody'
  if (/[,;\s]user:/i.test(user) || (!isDistinguished && /[,;]/.test(user))) return notList
  if (users?.has(user) && !user.includes('*')) return undefined
  if (/^["'“‘].*["'”’]$/.test(user)) return 'a name without quotes around it'
  // A name may have blanks, so only the users tell that this is a list.
  if (!isDistinguished && user.split(/\s+/).some((part) => users?.has(part))) return notList
  const isPattern = user !== '*' && (isDistinguished ? user.endsWith('*') : user.includes('*'))
  return isPattern ? "a whole name, or '*' alone. Users have no patterns, so it would apply to nobody" : undefined
}

/** A warning if the ACL names none of `users`. It is no error, because the user may be added later. */
export function unknownUserText({ principal }: Acl, users: ReadonlySet<string>): string | undefined {
  const user = principal.replace(/^User:/, '')
  if (user === '*' || user === 'ANONYMOUS' || users.has(user)) return undefined
  const nearest = nearestOf(user, users)
  const hint = nearest === undefined ? '' : `. Did you mean ${nearest}?`
  return `No user ${user} is known, so this applies to nobody until such a user logs in${hint}`
}

/** Throws `UsageError` unless that type of resource has the operation. */
export function checkAclOperation(type: Acl['resourceType'], operation: Acl['operation'], labelOf: LabelOf): void {
  const allowed = [...aclOperations[type], 'all']
  if (allowed.includes(operation)) return
  throw new UsageError(
    `${labelOf(type)} has no operation ${dashed(operation)}: expected ${allowed.map(dashed).join(', ')}`,
  )
}
