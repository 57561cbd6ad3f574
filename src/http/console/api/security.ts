import { listAcls } from '../../../client/engine/admin/acls/index.ts'
import { type Cluster, listUsers, RequestRefusedError } from '../../../client/engine/index.ts'
import { jsonKeyOf } from '../../../foundation/base/index.ts'
import { superUsersOf } from '../../../foundation/config/index.ts'
import { type Acl, aclOperations, ErrorCode } from '../../../foundation/protocol/index.ts'
import type { CallContext } from './call.ts'
import type { Input } from './input.ts'

interface User {
  /** `User:anna` */
  readonly principal: string
  /** Empty for a user without a SCRAM password. */
  readonly mechanisms: readonly string[]
  readonly isSuperUser: boolean
  readonly aclCount: number
}

/** The users with a SCRAM password, and those that `super.users` or an ACL names. Credentials are never read. */
export function users(input: Input, { node, withClient, summaries }: CallContext): Promise<readonly User[]> {
  const summarize = async (cluster: Cluster) => {
    const withPassword = (await listUsers(cluster)).map((user) => ({ ...user, principal: `User:${user.name}` }))
    const scram = new Map(withPassword.map(({ principal, credentials }) => [jsonKeyOf(principal), credentials]))
    const byPrincipal = Map.groupBy((await allAcls(cluster)) ?? [], ({ principal }) => jsonKeyOf(principal))
    const superUsers = superUsersOf(node.config.values)
    const withAcls = Array.from(byPrincipal.values(), (acls) => acls[0]!.principal)
    const named = new Set([...withPassword.map(({ principal }) => principal), ...superUsers])
    const others = [...named].filter((each) => !byPrincipal.has(jsonKeyOf(each)))
    return [...withAcls, ...others].sort().map((principal) => ({
      principal,
      mechanisms: scram.get(jsonKeyOf(principal))?.map(({ mechanism }) => mechanism) ?? [],
      isSuperUser: superUsers.includes(principal),
      aclCount: byPrincipal.get(jsonKeyOf(principal))?.length ?? 0,
    }))
  }
  return summaries.take(
    'users',
    input,
    () => withClient(summarize),
    (rows) => rows.reduce((sum, row) => sum + 1 + row.aclCount, 0),
  )
}

interface Acls {
  /** Null if the node has no authorizer. */
  readonly rows: readonly Acl[] | null
  /** `allow.everyone.if.no.acl.found` */
  readonly allowsByDefault: boolean
  readonly operations: typeof aclOperations
}

export async function acls(input: Input, { node, withClient, summaries }: CallContext): Promise<Acls> {
  const rows = await summaries.take(
    'acls',
    input,
    () => withClient(allAcls),
    (found) => found?.length ?? 0,
  )
  return { rows, allowsByDefault: node.config.values.allowEveryoneIfNoAclFound, operations: aclOperations }
}

async function allAcls(cluster: Cluster): Promise<readonly Acl[] | null> {
  try {
    return await listAcls(cluster, [{}])
  } catch (error) {
    if (error instanceof RequestRefusedError && error.errorCode === ErrorCode.SECURITY_DISABLED) return null
    throw error
  }
}
