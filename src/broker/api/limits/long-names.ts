/**
 * Bounds the number of very long names in a request.
 *
 * Handlers and coordinators keep names as the keys of Maps. V8 hashes a string of over 16,383 characters by its length alone, so
 * a Map compares such a key with every other key of that length. With 900 names that differ only at their ends, one request held
 * the event loop for 20 s, and the time grows with the square of their number.
 *
 * A comparison ends at the first difference. So names that differ near their beginning cost far less, and have a higher limit.
 */
import { apis, MalformedRequestError, type Reader } from '../../../foundation/protocol/index.ts'

/** The names of one element count together, because a key may join them. This is below V8's bound to leave room for a prefix. */
export const longNameLength = 16_000
const maxLongNames = 2000
/** Two names begin alike if this many of their first characters are equal. */
export const alikeLength = 200
/** The most costly request with this many takes about a second. Rookery's own commands name fewer groups or ids in a request. */
export const maxAlikeNames = 256
/** Kafka's tools name all groups of a cluster in these requests, whoever has created them. With 500, a request takes over a second. */
const groupApis: ReadonlySet<number> = new Set(
  [
    apis.FindCoordinator,
    apis.DescribeGroups,
    apis.ConsumerGroupDescribe,
    apis.ShareGroupDescribe,
    apis.OffsetFetch,
    apis.DescribeShareGroupOffsets,
    apis.DeleteGroups,
  ].map(({ key }) => key),
)
const maxAlikeInGroupApis = 500

/** These fields never become keys, and an application may really have many long ones. */
const valueFields: ReadonlySet<string> = new Set(['value', 'committedMetadata', 'lastState', 'reason'])

/** Throws `MalformedRequestError` if the request that `reader` has read is beyond a limit. */
export function checkLongNames(apiKey: number, request: object, { textBytes }: Pick<Reader, 'textBytes'>): void {
  if (textBytes <= maxAlikeNames * longNameLength) return
  const elements: string[][] = []
  collectLongElements(request, elements)
  if (elements.length > maxLongNames) throw new MalformedRequestError(excessText(maxLongNames))
  const maxAlike = maxAlikeNamesOf(apiKey)
  if (elements.length > maxAlike && alikePairCountOf(elements.flat()) > pairCountOf(maxAlike))
    throw new MalformedRequestError(`${excessText(maxAlike)}, and too many share their first ${alikeLength} characters`)
}

export function maxAlikeNamesOf(apiKey: number): number {
  return groupApis.has(apiKey) ? maxAlikeInGroupApis : maxAlikeNames
}

function excessText(limit: number): string {
  return `Message holds more than ${limit} elements whose names have over ${longNameLength} characters`
}

/** Adds the names of each element to `found`, if they are together longer than `longNameLength`. */
function collectLongElements(part: unknown, found: string[][]): void {
  if (typeof part === 'string' && part.length > longNameLength) found.push([part])
  if (typeof part !== 'object' || part === null || part instanceof Uint8Array) return
  if (Array.isArray(part)) {
    for (const element of part) collectLongElements(element, found)
    return
  }
  const names: string[] = []
  for (const field in part) {
    const value = (part as Record<string, unknown>)[field]
    if (typeof value !== 'string') collectLongElements(value, found)
    else if (!valueFields.has(field)) names.push(value)
  }
  if (names.reduce((sum, { length }) => sum + length, 0) > longNameLength) found.push(names)
}

/** Counts pairs, because four sets of 128 names that begin alike take about as many comparisons as one set of 256. */
function alikePairCountOf(names: readonly string[]): number {
  const longer = names.filter(({ length }) => length > alikeLength)
  const sets = Map.groupBy(longer, (name) => name.slice(0, alikeLength))
  return [...sets.values()].reduce((sum, { length }) => sum + pairCountOf(length), 0)
}

function pairCountOf(nameCount: number): number {
  return (nameCount * (nameCount - 1)) / 2
}
