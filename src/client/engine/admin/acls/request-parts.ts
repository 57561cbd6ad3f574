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

/**
 * Kafka's controller compares each filter of a deletion with every ACL, and does nothing else meanwhile. With 10,000 filters,
 * its brokers' heartbeats time out. Rookery's controller refuses the rest of a request that needs too many comparisons.
 */
const filtersPerRequest = 100

/** A change that is not divided keeps its order. */
export function requestPartsOf<Item extends AclFilter>(items: readonly Item[], change: 'create' | 'delete'): Item[][] {
  // A filter for any resource type or permission may match denials, or the caller's own ACLs on the cluster.
  // No order of requests is safe then, so such filters stay together as far as a broker allows.
  const canOrder = items.every(({ resourceType, permission }) => resourceType !== undefined && permission !== undefined)
  const maxCount = change === 'delete' && canOrder ? filtersPerRequest : maxChangesPerRequest
  const parts = split(items, maxCount)
  if (parts.length <= 1) return parts
  const byKind = Object.groupBy(items, ({ resourceType, permission }) =>
    resourceType === 'cluster' ? 'cluster' : (permission ?? 'deny'),
  )
  const { allow = [], deny = [], cluster = [] } = byKind
  const others = (change === 'create' ? [deny, allow] : [allow, deny]).flatMap((kind) => split(kind, maxCount))
  return [...others, ...split(cluster, maxChangesPerRequest)]
}

function split<Item extends AclFilter>(items: readonly Item[], maxCount: number): Item[][] {
  return chunksWithin<Item>(items, [
    { max: maxCount, sizeOf: () => 1 },
    { max: maxTextPerRequest, sizeOf: textLengthOf },
  ])
}

function textLengthOf({ resourceName = '', principal = '', host = '' }: AclFilter): number {
  return resourceName.length + principal.length + host.length
}
