/**
 * Divides a change of ACLs that is too large for one request, such as the restore of a large cluster's backup.
 *
 * The requests take effect one by one, and any of them may fail. So denials are created first and deleted last, and a failure
 * allows nothing that is denied at the end. ACLs on the cluster decide whether the caller may go on, so they all come at the end.
 * They are one request, unless they alone exceed its limits.
 */

import { chunksWithin } from '../../../../foundation/base/index.ts'
import type { Acl } from '../../../../foundation/protocol/index.ts'
import { maxChangesPerRequest, maxTextPerRequest } from '../../request-limits.ts'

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
  return chunksWithin<Item>(items, [
    { max: maxChangesPerRequest, sizeOf: () => 1 },
    { max: maxTextPerRequest, sizeOf: textLengthOf },
  ])
}

function textLengthOf({ resourceName = '', principal = '', host = '' }: AclFilter): number {
  return resourceName.length + principal.length + host.length
}
