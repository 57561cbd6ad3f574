/** Groups the partitions of a request by topic, in the order of first appearance. No group is empty. */
export function groupByTopic<Item extends { readonly topic: string }>(items: readonly Item[]): (readonly Item[])[] {
  if (items.length === 0) return []
  const { topic } = items[0]!
  if (items.every((each) => each.topic === topic)) return [items]
  return [...Map.groupBy(items, (each) => each.topic).values()]
}
