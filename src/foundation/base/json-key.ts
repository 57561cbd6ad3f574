/**
 * V8 hashes a longer string by its length alone, so a Map compares it with every other key of that length. A mere lookup makes
 * the string such a key, in V8's own table of strings, even if the Map is empty.
 */
export const maxHashedLength = 16_383

/**
 * A key for a Map in memory, which is equal for values with equal JSON. A long key is replaced by its digest.
 *
 * Use it where the limit on long names in one request is not enough: where a key joins several names, or where the names are
 * stored and so came in many requests.
 */
export function jsonKeyOf(value: object | string): string {
  const json = JSON.stringify(value)
  // Loaded only here, because the import would cost every start 8 ms.
  return json.length <= maxHashedLength ? json : process.getBuiltinModule('node:crypto').hash('sha256', json)
}
