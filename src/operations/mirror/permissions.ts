/** ACLs, quotas and users of a source. Nothing is ever deleted in the target. */

import { createAcls, listAcls } from '../../client/admin/acls/index.ts'
import type { Cluster } from '../../client/index.ts'
import { alterQuotas, isPermissionFault, listQuotas, listUsers, RequestRefusedError } from '../../client/index.ts'
import { ErrorCode } from '../../protocol/index.ts'

/** Reads both clusters. The result makes the change, so a missing permission to read shows before anything is changed. */
export async function planAcls(source: Cluster, target: Cluster): Promise<() => Promise<void>> {
  const here = new Set((await listAcls(target, [{}])).map((acl) => JSON.stringify(acl)))
  const missing = (await listAcls(source, [{}])).filter((acl) => !here.has(JSON.stringify(acl)))
  return async () => {
    if (missing.length > 0) await createAcls(target, missing)
  }
}

/** Like `planAcls`. */
export async function planQuotas(source: Cluster, target: Cluster): Promise<() => Promise<void>> {
  const keyOf = (entity: object) => JSON.stringify(Object.entries(entity).sort())
  const here = new Map((await listQuotas(target, {}, { strict: false })).map((each) => [keyOf(each.entity), each]))
  const theirs = await listQuotas(source, {}, { strict: false })
  return async () => {
    for (const { entity, quotas } of theirs) {
      const differing = Object.entries(quotas).filter(([key, value]) => here.get(keyOf(entity))?.quotas[key] !== value)
      if (differing.length > 0) await alterQuotas(target, entity, new Map(differing))
    }
  }
}

/** The source's SCRAM users that the target lacks. A password cannot be read. Null if either cluster doesn't tell. */
export async function missingUsers(source: Cluster, target: Cluster): Promise<readonly string[] | null> {
  try {
    const here = new Set((await listUsers(target)).map(({ name }) => name))
    return (await listUsers(source)).map(({ name }) => name).filter((name) => !here.has(name))
  } catch (error) {
    const isUnsupported = error instanceof RequestRefusedError && error.errorCode === ErrorCode.UNSUPPORTED_VERSION
    if (isUnsupported || isPermissionFault(error)) return null
    throw error
  }
}
