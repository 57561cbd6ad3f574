/** V8 hashes a longer string by its length alone, so a Map compares it with every other key of that length. */
export const maxHashedLength = 16_383

/**
 * A key for a Map in memory, which is equal for values with equal JSON. A long key is replaced by its digest.
 *
 * The limit on long names in a request is not enough for two kinds of Map. In one, a key joins several names, and an escape takes
 * up to six characters. The other holds stored names, which came in many requests.
 */
export function jsonKeyOf(value: object | string): string {
  const json = JSON.stringify(value)
  // Loaded only here, because the import would cost every start 8 ms.
  return json.length <= maxHashedLength ? json : process.getBuiltinModule('node:crypto').hash('sha256', json)
}
