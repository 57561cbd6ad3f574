/** The elements of a request whose key another element has too. Each key is computed once, because it may be a digest. */
export function repeatedOf<Element>(
  elements: readonly Element[],
  keyOf: (element: Element) => string,
): ReadonlySet<Element> {
  return new Set([...Map.groupBy(elements, keyOf).values()].filter((same) => same.length > 1).flat())
}
