import type { Coordination } from '../control-plane/coordination/index.ts'
import type { MetadataImage } from '../control-plane/metadata/index.ts'
import { chunksOf } from '../foundation/base/index.ts'

type Outcome = { readonly ok: true } | { readonly ok: false; readonly message: string }

/** So many ACLs stay within the limits of one change, even if their names are as long as possible. */
const aclsAtOnce = 500

/** Restores users, ACLs and quotas. Yields the outcomes of each request. */
export async function* restoreSecurity(
  { admin, image: { security: now } }: Coordination,
  wanted: MetadataImage['security'],
  limit: { readonly timeoutMs: number },
): AsyncGenerator<readonly Outcome[]> {
  const acls = difference(now.acls, wanted.acls)
  for (const some of chunksOf(acls.surplus, aclsAtOnce)) yield await admin.deleteAcls(some, limit)
  for (const some of chunksOf(acls.missing, aclsAtOnce)) yield await admin.createAcls(some, limit)

  // A request may name a user or an entity only once.
  const users = difference(now.credentials, wanted.credentials)
  for (const change of [
    ...users.surplus.map(({ name, mechanism }) => ({ name, mechanism, verifier: null })),
    ...users.missing.map(({ type: _, name, mechanism, ...verifier }) => ({ name, mechanism, verifier })),
  ]) {
    yield await admin.alterCredentials({ changes: [change], onlyAsFirst: false }, limit)
  }

  const quotas = difference(now.quotas, wanted.quotas)
  for (const { entity, key, value } of [
    ...quotas.surplus.map((each) => ({ ...each, value: null })),
    ...quotas.missing,
  ]) {
    yield await admin.alterClientQuotas([{ entity, changes: [{ key, value }] }], limit)
  }
}

/** Compares by content, because a restored ACL has a new id. */
function difference<T extends object>(now: { values(): Iterable<T> }, wanted: typeof now) {
  const contentOf = (record: T) => JSON.stringify({ ...record, id: null })
  const without = (left: typeof now, right: typeof now): T[] => {
    if (left === right) return []
    const contents = new Set(Array.from(right.values(), contentOf))
    return [...left.values()].filter((record) => !contents.has(contentOf(record)))
  }
  return { surplus: without(now, wanted), missing: without(wanted, now) }
}
