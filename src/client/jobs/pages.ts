/** Orders the jobs of a list. Its text is the `next` of a page, so a page stays right while earlier jobs leave the list. */
type SortKey = readonly [timeMs: number, partition: number, offset: number]

export interface PageRange {
  readonly limit: number
  /** The `next` of the page before. */
  readonly after?: string | undefined
}

/** Collects the first `limit` items behind `after`. It holds only two pages at a time. */
export class Pager<T> {
  readonly #limit: number
  readonly #start: SortKey | undefined
  readonly #first: { item: T; key: SortKey }[] = []
  /** No item behind this key is wanted any more. */
  #last: SortKey | undefined

  constructor({ limit, after }: PageRange) {
    this.#limit = limit
    this.#start = after?.split(':').map(Number) as SortKey | undefined
  }

  wants(timeMs: number, partition: number, offset: number): boolean {
    if (this.#last !== undefined && compare(this.#last, timeMs, partition, offset) < 0) return false
    return this.#start === undefined || compare(this.#start, timeMs, partition, offset) < 0
  }

  add(item: T, key: SortKey): void {
    if (this.wants(...key) && this.#first.push({ item, key }) > 2 * this.#limit + 1) this.#trim()
  }

  end(): { readonly page: T[]; readonly next: string | undefined } {
    this.#trim()
    const page = this.#first.slice(0, this.#limit)
    return { page: page.map(({ item }) => item), next: this.#last && page.at(-1)!.key.join(':') }
  }

  #trim(): void {
    this.#first.sort((left, right) => compare(left.key, ...right.key)).splice(this.#limit + 1)
    this.#last = this.#first[this.#limit]?.key
  }
}

function compare(key: SortKey, timeMs: number, partition: number, offset: number): number {
  return key[0] - timeMs || key[1] - partition || key[2] - offset
}
