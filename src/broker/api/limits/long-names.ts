/**
 * Bounds the number of very long names in a request.
 *
 * Handlers and coordinators keep names as the keys of Maps. V8 hashes a string of over 16,383 characters by its length alone, so
 * a Map compares such a key with every other key of that length. With 900 names that differ only at their ends, one request held
 * the event loop for 20 s, and the time grows with the square of their number.
 */
import { MalformedRequestError, type Reader } from '../../../foundation/protocol/index.ts'

/** The names of one element count together, because a key may join them. This is below V8's bound to leave room for a prefix. */
export const longNameLength = 16_000
/** The most costly request with this many takes over a second. Rookery's own commands name 200 groups or ids in a request. */
export const maxLongNames = 256

/** These fields never become keys, and an application may really have many long ones. */
const valueFields: ReadonlySet<string> = new Set(['value', 'committedMetadata', 'lastState', 'reason'])

/** Throws `MalformedRequestError` if the request that `reader` has read is beyond the limit. */
export function checkLongNames(request: object, { textBytes }: Pick<Reader, 'textBytes'>): void {
  if (textBytes <= maxLongNames * longNameLength || longNameCountOf(request) <= maxLongNames) return
  throw new MalformedRequestError(
    `Message holds more than ${maxLongNames} elements whose names have over ${longNameLength} characters`,
  )
}

function longNameCountOf(part: unknown): number {
  if (typeof part === 'string') return Number(part.length > longNameLength)
  if (typeof part !== 'object' || part === null || part instanceof Uint8Array) return 0
  let count = 0
  if (Array.isArray(part)) {
    for (const element of part) count += longNameCountOf(element)
    return count
  }
  let length = 0
  for (const field in part) {
    const value = (part as Record<string, unknown>)[field]
    if (typeof value !== 'string') count += longNameCountOf(value)
    else if (!valueFields.has(field)) length += value.length
  }
  return count + Number(length > longNameLength)
}
