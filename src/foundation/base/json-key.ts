/**
 * V8 hashes a longer string by its length alone, so a Map compares it with every other key of that length. A mere lookup makes
 * the string such a key, in V8's own table of strings, even if the Map is empty.
 */
export const maxHashedLength = 16_383

/** The limit of a name that a client sends. It leaves room for a prefix below `maxHashedLength`. */
export const maxNameLength = 16_000

/**
 * A key for a Map in memory, which is equal for values with equal JSON. A long key is replaced by its digest.
 *
 * Use it where a key joins several names.
 */
export function jsonKeyOf(value: object | string): string {
  const json = JSON.stringify(value)
  // Loaded only here, because the import would cost every start 8 ms.
  return json.length <= maxHashedLength ? json : process.getBuiltinModule('node:crypto').hash('sha256', json)
}

/** A key for a name that may be longer than `maxNameLength`, because an earlier release has stored it. */
export function nameKeyOf(name: string): string {
  return name.length <= maxHashedLength ? name : jsonKeyOf(name)
}
