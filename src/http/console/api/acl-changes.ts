import { checkNewAcl, createAcls, deleteAcls, unknownUserText } from '../../../client/engine/admin/acls/index.ts'
import type { Cluster } from '../../../client/engine/index.ts'
import { anonymous } from '../../../control-plane/security/index.ts'
import { dashed, UsageError } from '../../../foundation/base/index.ts'
import { superUsersOf } from '../../../foundation/config/index.ts'
import { type Acl, aclOperations } from '../../../foundation/protocol/index.ts'
import type { CallContext } from './call.ts'
import { imageOf } from './image.ts'
import type { Input } from './input.ts'
import { requireAlterCluster, visitorOf } from './visitor.ts'

const maxAcls = 100
const resourceTypes = Object.keys(aclOperations) as Acl['resourceType'][]

/** Creates the ACLs of `add`, and then deletes those of `remove`. So an edit leaves no moment without either. */
export async function changeAcls(input: Input, context: CallContext): Promise<object> {
  const [added, listed] = [newAclsOf(input, context), aclsIn(input, 'remove')]
  const removed = listed.filter((acl) => !added.some((each) => JSON.stringify(each) === JSON.stringify(acl)))
  const principal = await visitorOf(input, context)
  if (context.node.clientChecks?.authorizer === undefined) {
    throw new UsageError('ACLs are off: authorizer.class.name turns them on')
  }
  requireAlterCluster(principal, context)
  const { audit, withClient } = context
  const user = principal === anonymous ? undefined : principal.name
  const change = async (cluster: Cluster) => {
    // Logged first, because one step may succeed although the other fails.
    audit('changing ACLs from the console', { resource: 'cluster', value: { added, removed } }, user)
    if (added.length > 0) await createAcls(cluster, added)
    if (removed.length > 0) await deleteAcls(cluster, removed)
  }
  await withClient(change, undefined, user)
  return {}
}

/** Says why `changeAcls` would refuse the ACLs of `add`, or that they name an unknown user. */
export async function previewAcls(
  input: Input,
  context: CallContext,
): Promise<{ readonly refusal: string | null; readonly warning?: string | undefined }> {
  try {
    const [acls, users] = [newAclsOf(input, context), knownUsers(context.node)]
    return { refusal: null, warning: users && acls.flatMap((acl) => unknownUserText(acl, users) ?? [])[0] }
  } catch (error) {
    if (!(error instanceof UsageError)) throw error
    return { refusal: error.message }
  }
}

function newAclsOf(input: Input, { node }: CallContext): Acl[] {
  const acls = aclsIn(input, 'add')
  const users = knownUsers(node)
  for (const acl of acls) checkNewAcl(acl, labelOf, superUsersOf(node.config.values), users)
  return acls
}

/** All who can log in to this node. Undefined without logins, and if tokens or certificates can bring any name. */
function knownUsers(node: CallContext['node']): ReadonlySet<string> | undefined {
  const { listeners, listenerTls } = node.config
  const mechanisms = [...(node.clientChecks?.authenticators.values() ?? [])].flatMap(({ config }) => [
    ...config.mechanisms.values(),
  ])
  const takesCertificates = listeners.some(
    ({ name, securityProtocol }) => securityProtocol === 'SSL' && listenerTls.get(name)?.config.clientAuth !== 'none',
  )
  if (mechanisms.length === 0 || takesCertificates || mechanisms.some(({ name }) => name === 'OAUTHBEARER'))
    return undefined
  return new Set([
    ...mechanisms.flatMap((mechanism) => (mechanism.name === 'PLAIN' ? [...mechanism.passwords.keys()] : [])),
    ...Array.from(imageOf(node).security.credentials.values(), ({ name }) => name),
  ])
}

function aclsIn(input: Input, name: string): Acl[] {
  const list = input.has(name) ? input.list(name) : []
  if (list.length > maxAcls) throw new UsageError(`${name}: expected at most ${maxAcls} ACLs, got ${list.length}`)
  return list.map(aclOf)
}

/** Every field is required. In a deletion, a missing one would match all ACLs. */
function aclOf(input: Input): Acl {
  return {
    principal: input.text('principal'),
    resourceType: input.oneOf('resourceType', resourceTypes),
    resourceName: input.text('resourceName'),
    patternType: input.oneOf('patternType', ['literal', 'prefixed']),
    permission: input.oneOf('permission', ['allow', 'deny']),
    operation: input.oneOf('operation', ['all', ...new Set(Object.values(aclOperations).flat())]),
    host: input.text('host'),
  }
}

/** `Transactional id` for `transactionalId` */
function labelOf(part: string): string {
  return part[0]!.toUpperCase() + dashed(part).slice(1).replace('-', ' ')
}
