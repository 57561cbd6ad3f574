import { isJsonObject } from '../json-text.ts'
import type { Budget } from '../limits.ts'
import { canonicalJson, type SchemaNode } from './node.ts'

/** The part whose `const` or `enum` tells the branches apart: a property's name, or null for the value itself. */
type Tag = string | null

/**
 * The branches of an anyOf or oneOf, indexed by their tag. Without the index, comparing two unions takes quadratic work.
 * The methods return positions of branches, in order.
 */
export class Union {
  readonly #budget: Budget
  readonly #all: readonly number[]
  readonly #tag: Tag = null
  readonly #byValue: ReadonlyMap<string, readonly number[]> = new Map()
  /** The branches that list no values for the tag. */
  readonly #untagged: readonly number[]

  constructor(branches: readonly SchemaNode[], budget: Budget) {
    this.#budget = budget
    this.#all = [...branches.keys()]
    const entries = branches.flatMap((branch, position) => {
      const parts = withAllOf([branch], budget)
      const tags = new Set([null, ...parts.flatMap(({ properties }) => [...properties.keys()])])
      return [...tags].map((tag) => ({ tag, position, values: this.#valuesAt(parts, tag) }))
    })
    let tagged = new Set<number>()
    let bestCount = 0
    for (const [tag, listed] of Map.groupBy(
      entries.filter(({ values }) => values),
      ({ tag }) => tag,
    )) {
      // The first values show how well a tag divides. A long enum that all branches share is not read.
      const count = new Set(listed.map(({ values }) => values!.values().next().value)).size
      if (count <= Math.max(1, bestCount)) continue
      for (const { values } of listed) budget.spend(values!.size >> 2)
      const pairs = listed.flatMap(({ position, values }) => [...values!].map((value) => ({ position, value })))
      const groups = [...Map.groupBy(pairs, ({ value }) => value)]
      this.#byValue = new Map(groups.map(([value, group]) => [value, group.map(({ position }) => position)]))
      this.#tag = tag
      tagged = new Set(listed.map(({ position }) => position))
      bestCount = count
    }
    this.#untagged = this.#all.filter((position) => !tagged.has(position))
  }

  /** The branches that may accept `value`. */
  accepting(value: unknown): readonly number[] {
    const tag = this.#tag
    const tagValue = tag === null ? value : isJsonObject(value) && Object.hasOwn(value, tag) ? value[tag] : undefined
    if (tagValue === undefined || this.#byValue.size === 0) return this.#all
    const text = canonicalJson(tagValue)
    this.#budget.spend(text.length >> 4)
    return this.#withAny(new Set([text]))
  }

  /** The branches that may accept a value that satisfies all `parts`. */
  overlapping(parts: readonly SchemaNode[]): readonly number[] {
    const tag = this.#tag
    const isAlwaysTagged = tag === null || parts.some(({ required }) => required.includes(tag))
    return isAlwaysTagged ? this.covering(parts) : this.#all
  }

  /** The branches that may accept every value that satisfies all `parts`. */
  covering(parts: readonly SchemaNode[]): readonly number[] {
    const mayHaveTag = this.#tag === null || parts.some(({ types }) => types.every((type) => type === 'object'))
    const values = mayHaveTag ? this.#valuesAt(parts, this.#tag) : undefined
    return values === undefined || this.#byValue.size === 0 ? this.#all : this.#withAny(values)
  }

  #withAny(values: ReadonlySet<string>): number[] {
    const positions = [...this.#untagged, ...[...values].flatMap((value) => this.#byValue.get(value) ?? [])]
    this.#budget.spend((values.size + positions.length) >> 3)
    return [...new Set(positions)].sort((left, right) => left - right)
  }

  /** The shortest list wins, since a branch may narrow the enum of a shared base to one value. */
  #valuesAt(parts: readonly SchemaNode[], tag: Tag): ReadonlySet<string> | undefined {
    this.#budget.spend(parts.length >> 3)
    const schemas =
      tag === null
        ? parts
        : withAllOf(
            parts.flatMap(({ properties }) => properties.get(tag) ?? []),
            this.#budget,
          )
    return schemas.flatMap(({ values }) => values ?? []).sort((left, right) => left.size - right.size)[0]
  }
}

/** `nodes`, and the schemas that they include by allOf or `$ref`. */
export function withAllOf(nodes: readonly SchemaNode[], budget: Budget): SchemaNode[] {
  const found = new Set(nodes)
  for (const { allOf } of found) {
    budget.spend(1 + (allOf.length >> 3))
    for (const node of allOf) found.add(node)
  }
  return [...found]
}
