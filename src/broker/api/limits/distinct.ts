/**
 * Keeps the first element for each key. Otherwise a small request that names a large topic a million times would exhaust
 * memory. Clients index answers by name, so they miss nothing.
 */
export function distinct<T>(asked: readonly T[], keyOf: (each: T) => string): readonly T[] {
  const byKey = new Map<string, T>()
  for (const each of asked) {
    const key = keyOf(each)
    if (!byKey.has(key)) byKey.set(key, each)
  }
  return byKey.size === asked.length ? asked : [...byKey.values()]
}
