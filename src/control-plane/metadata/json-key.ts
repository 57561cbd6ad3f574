/** V8 hashes a longer string by its length alone, so a Map compares it with every other key of that length. */
const maxHashedLength = 16_383

/**
 * A key for a Map in memory, which is equal for values with equal JSON. The limit on long names in a request does not bound such
 * a key, because it joins several names, and an escape takes up to six characters. So a long key is replaced by its digest.
 */
export function jsonKeyOf(value: object): string {
  const json = JSON.stringify(value)
  // Loaded only here, because the import would cost every start 8 ms.
  return json.length <= maxHashedLength ? json : process.getBuiltinModule('node:crypto').hash('sha256', json)
}
