/** Cuts `items` into lists of `size`. The last one may be shorter. */
export function chunksOf<Item>(items: readonly Item[], size: number): Item[][] {
  return Array.from({ length: Math.ceil(items.length / size) }, (_, i) => items.slice(i * size, (i + 1) * size))
}

/** A limit on the sum of `sizeOf` over the items of one list. */
export interface ChunkLimit<Item> {
  readonly max: number
  sizeOf(item: Item): number
}

/** Cuts `items` into lists that keep all `limits`, in their order. An item that exceeds a limit alone gets a list of its own. */
export function chunksWithin<Item>(items: Iterable<Item>, limits: readonly ChunkLimit<Item>[]): Item[][] {
  const chunks: Item[][] = []
  let sums = limits.map(() => 0)
  for (const item of items) {
    const sizes = limits.map((limit) => limit.sizeOf(item))
    sums = sums.map((sum, i) => sum + sizes[i]!)
    if (chunks.length === 0 || limits.some(({ max }, i) => sums[i]! > max)) {
      chunks.push([])
      sums = sizes
    }
    chunks.at(-1)!.push(item)
  }
  return chunks
}
