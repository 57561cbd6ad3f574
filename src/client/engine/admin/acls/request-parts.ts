/**
 * Divides a change of ACLs that is too large for one request, such as the restore of a large cluster's backup.
 *
 * The requests take effect one by one, and any of them may fail. So their order must never allow what is denied at the end, and
 * must not take away the caller's own permission to go on, which an ACL on the cluster decides.
 */
import type { Acl } from '../../../../foundation/protocol/index.ts'

/** Rookery and Kafka refuse a request that changes more. */
const maxCount = 10_000
/** Keeps a request below a node's limits on all its strings, and on the number of very long names. */
const maxTextLength = 3_000_000

/** A field that is left out matches every ACL. */
export type AclFilter = { readonly [Field in keyof Acl]?: Acl[Field] | undefined }

/** A change that fits into one request stays in one, and in its order. */
export function requestPartsOf<Item extends AclFilter>(items: readonly Item[], change: 'create' | 'delete'): Item[][] {
  const parts = split(items)
  if (parts.length <= 1) return parts
  const byKind = Object.groupBy(items, ({ resourceType, permission }) =>
    resourceType === 'cluster' ? 'cluster' : (permission ?? 'deny'),
  )
  const { allow = [], deny = [], cluster = [] } = byKind
  return (change === 'create' ? [deny, allow, cluster] : [allow, deny, cluster]).flatMap(split)
}

function split<Item extends AclFilter>(items: readonly Item[]): Item[][] {
  const parts: Item[][] = []
  let textLength = 0
  for (const item of items) {
    const length = (item.resourceName?.length ?? 0) + (item.principal?.length ?? 0) + (item.host?.length ?? 0)
    if (parts.length === 0 || parts.at(-1)!.length === maxCount || textLength + length > maxTextLength) {
      parts.push([])
      textLength = 0
    }
    parts.at(-1)!.push(item)
    textLength += length
  }
  return parts
}
