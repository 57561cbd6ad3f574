import { nameKeyOf } from '../../../foundation/base/index.ts'

/**
 * Keeps the first element for each key. Otherwise a small request that names a large topic a million times would exhaust
 * memory. Clients index responses by name, so they miss nothing.
 */
export function distinct<T>(asked: readonly T[], keyOf: (each: T) => string): readonly T[] {
  const byKey = new Map<string, T>()
  for (const each of asked) byKey.getOrInsert(nameKeyOf(keyOf(each)), each)
  return byKey.size === asked.length ? asked : [...byKey.values()]
}
