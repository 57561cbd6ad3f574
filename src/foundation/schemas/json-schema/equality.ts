import type { Budget } from '../limits.ts'
import { Claims } from './claims.ts'
import type { SchemaNode } from './node.ts'

/** Finds subschemas that are written alike, apart from annotations and the order of keys. */
export class Equality {
  readonly #budget: Budget
  readonly #claims = new Claims<boolean>(true, Boolean)
  readonly #indexes = new Map<readonly SchemaNode[], BranchIndex>()
  readonly #shapes = new Map<string, number>()
  /** By node id and depth. */
  readonly #fingerprints = new Map<string, number>()

  constructor(budget: Budget) {
    this.#budget = budget
  }

  holds(left: SchemaNode, right: SchemaNode): boolean {
    this.#budget.spend()
    if (left === right) return true
    const { text, children } = outlineOf(left)
    const other = outlineOf(right)
    if (text !== other.text) return false
    return this.#claims.prove(`${left.id}=${right.id}`, () =>
      children.every((child, index) => this.holds(child, other.children[index]!)),
    )
  }

  /** Equal nodes have equal fingerprints. It covers only `depth` levels, because a schema may be recursive. */
  #fingerprint(node: SchemaNode, depth = 6): number {
    const key = `${node.id}:${depth}`
    const known = this.#fingerprints.get(key)
    if (known !== undefined) return known
    const { text, children } = outlineOf(node)
    this.#budget.spend(1 + (children.length >> 2))
    const shape = depth === 0 ? text : text + children.map((child) => this.#fingerprint(child, depth - 1)).join()
    const fingerprint = this.#shapes.get(shape) ?? this.#shapes.size
    this.#shapes.set(shape, fingerprint)
    this.#fingerprints.set(key, fingerprint)
    return fingerprint
  }

  /** The position of the first of `branches` that equals `node`, or -1. */
  indexIn(branches: readonly SchemaNode[], node: SchemaNode): number {
    const index = this.#indexes.get(branches) ?? {
      byFingerprint: Map.groupBy(branches.keys(), (at) => this.#fingerprint(branches[at]!)),
      found: new Map<SchemaNode, number>(),
    }
    this.#indexes.set(branches, index)
    const found =
      index.found.get(node) ??
      index.byFingerprint.get(this.#fingerprint(node))?.find((at) => this.holds(branches[at]!, node)) ??
      -1
    index.found.set(node, found)
    return found
  }
}

interface BranchIndex {
  readonly byFingerprint: ReadonlyMap<number, readonly number[]>
  readonly found: Map<SchemaNode, number>
}

/** A node's own keywords as text, with 0 in the place of each child. */
interface Outline {
  readonly text: string
  readonly children: readonly SchemaNode[]
}

const outlines = new WeakMap<SchemaNode, Outline>()

function outlineOf(node: SchemaNode): Outline {
  const known = outlines.get(node)
  if (known !== undefined) return known
  const children: SchemaNode[] = []
  const text = JSON.stringify({ ...node, id: undefined, hasDefault: undefined }, (_key, value) => {
    if (value instanceof Set) return [...value].sort()
    if (value instanceof Map) return [...value].sort(([left], [right]) => (left < right ? -1 : 1))
    if (typeof value === 'number') return String(value) // Keeps the sign of Infinity.
    if (value?.id === undefined) return value
    children.push(value)
    return 0
  })
  outlines.set(node, { text, children })
  return { text, children }
}
