/**
 * Refuses very long names in a request.
 *
 * Handlers and coordinators use names as the keys of Maps. V8 hashes a string of over 16,383 characters by its length alone, and
 * each lookup leaves it in V8's own table of strings until the next full collection. So each such lookup slows the later ones: one
 * request with 500 names held the event loop for 7 s, and many small requests add up in the same way.
 */
import { maxNameLength } from '../../../foundation/base/index.ts'
import { apis, MalformedRequestError, type Reader } from '../../../foundation/protocol/index.ts'

/** These fields never become keys, or have a limit of their own. An application may really have long ones. */
const valueFields = [
  'value',
  'committedMetadata',
  'lastState',
  'reason',
  'subscribedTopicRegex',
  'transactionalIdPattern',
]

/**
 * A cluster may have stored longer names, and Kafka's tools name all groups in one request, whoever has created them. So the fields
 * that only read or delete have no limit. Their handlers must not use a name as a key: see `nameKeyOf` and `keyOfId`.
 */
const storedNameFields: ReadonlyMap<number, readonly string[]> = new Map([
  [apis.FindCoordinator.key, ['key', 'coordinatorKeys']],
  [apis.DescribeGroups.key, ['groups']],
  [apis.ConsumerGroupDescribe.key, ['groupIds']],
  [apis.ShareGroupDescribe.key, ['groupIds']],
  [apis.OffsetFetch.key, ['groupId']],
  [apis.DescribeShareGroupOffsets.key, ['groupId']],
  [apis.DeleteGroups.key, ['groupsNames']],
  [apis.DescribeTransactions.key, ['transactionalIds']],
  [apis.DescribeConfigs.key, ['resourceName']],
  [apis.DescribeAcls.key, ['resourceNameFilter', 'principalFilter', 'hostFilter']],
  [apis.DeleteAcls.key, ['filters']],
  [apis.DescribeClientQuotas.key, ['match']],
  [apis.AlterClientQuotas.key, ['entityName']],
])

/** Throws `MalformedRequestError` if the request that `reader` has read has too long a name. */
export function checkLongNames(apiKey: number, request: object, { textBytes }: Pick<Reader, 'textBytes'>): void {
  if (textBytes > maxNameLength) checkPart(request, new Set([...valueFields, ...(storedNameFields.get(apiKey) ?? [])]))
}

/** Throws `MalformedRequestError`. */
export function checkNameLength(length: number): void {
  if (length > maxNameLength)
    throw new MalformedRequestError(`Message holds a name of ${length} characters, and the limit is ${maxNameLength}`)
}

/** The names of one element count together, because a key may join them. */
function checkPart(part: unknown, exempt: ReadonlySet<string>): void {
  if (typeof part === 'string') checkNameLength(part.length)
  if (typeof part !== 'object' || part === null || part instanceof Uint8Array) return
  if (Array.isArray(part)) {
    for (const element of part) checkPart(element, exempt)
    return
  }
  let length = 0
  for (const field in part) {
    if (exempt.has(field)) continue
    const value = (part as Record<string, unknown>)[field]
    if (typeof value === 'string') length += value.length
    else checkPart(value, exempt)
  }
  checkNameLength(length)
}
