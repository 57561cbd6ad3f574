import type { Budget } from '../limits.ts'
import { Claims } from './claims.ts'
import { type SchemaNode, type ValueType, valueTypeOf, valueTypes } from './node.ts'
import type { Validator } from './validate.ts'

/** Values that satisfy the own keywords of all `parts`, and none of the schemas in `excluded`. */
interface Alternative {
  readonly parts: readonly SchemaNode[]
  readonly excluded: readonly SchemaNode[]
}

/** The values of an alternative that have one type. */
export interface Case extends Alternative {
  readonly type: ValueType
  /** All values, if an enum or the type lists them. */
  readonly values: readonly unknown[] | undefined
}

/** Splits schemas into cases. The cases may cover more values than the schemas allow, but never fewer. */
export class Cases {
  readonly #budget: Budget
  readonly #validator: Validator
  readonly #unsatisfiable = new Claims<boolean>(true, Boolean)

  constructor(budget: Budget, validator: Validator) {
    this.#budget = budget
    this.#validator = validator
  }

  /** Cases for the values that satisfy all `nodes`. Without `splitsChoices`, anyOf, oneOf and if are ignored. */
  of(nodes: readonly SchemaNode[], splitsChoices = true): Case[] {
    const alternatives = this.#addAll([{ parts: [], excluded: [] }], nodes, splitsChoices)
    return alternatives.flatMap((alternative) => this.#byType(alternative, valueTypes))
  }

  /** Cases for the values of `outer` that also satisfy all `nodes`. */
  within(outer: Case, nodes: readonly SchemaNode[]): Case[] {
    return this.#addAll([outer], nodes, true).flatMap((alternative) => this.#byType(alternative, [outer.type]))
  }

  /** True if no value satisfies all `nodes`. */
  isUnsatisfiable(nodes: readonly SchemaNode[]): boolean {
    return this.#unsatisfiable.prove(keyOf(nodes), () => this.of(nodes, false).length === 0)
  }

  /** The schemas that certainly apply to a property. */
  propertySchemas({ parts }: Alternative, name: string): SchemaNode[] {
    this.#budget.spend(parts.length)
    return parts.flatMap((part) => this.#validator.propertySchemas(part, name, false))
  }

  #addAll(alternatives: Alternative[], nodes: readonly SchemaNode[], splitsChoices: boolean): Alternative[] {
    return nodes.reduce((all, node) => all.flatMap((each) => this.#add(each, node, splitsChoices)), alternatives)
  }

  #add({ parts, excluded }: Alternative, node: SchemaNode, splitsChoices: boolean): Alternative[] {
    this.#budget.spend(1 + ((parts.length + excluded.length) >> 2))
    const add = (alternatives: Alternative[], ...nodes: SchemaNode[]) =>
      this.#addAll(alternatives, nodes, splitsChoices)
    const exclude = (alternatives: Alternative[], nodes: readonly SchemaNode[]) => {
      this.#budget.spend(alternatives.length * (1 + (nodes.length >> 3)))
      return alternatives.map((each) => ({ parts: each.parts, excluded: [...each.excluded, ...nodes] }))
    }
    const start = { parts: [...parts, node], excluded: node.not ? [...excluded, node.not] : excluded }
    let all = this.#addAll([start], node.allOf, splitsChoices)
    if (!splitsChoices) return all
    const { anyOf, oneOf, condition } = node
    if (anyOf) all = anyOf.flatMap((branch) => add(all, branch))
    if (oneOf) {
      const union = this.#validator.unionOf(oneOf)
      const rivalsOf = (each: Alternative, index: number) =>
        union
          .overlapping(each.parts)
          .filter((at) => at !== index)
          .map((at) => oneOf[at]!)
      all = oneOf.flatMap((branch, index) => add(all, branch).flatMap((each) => exclude([each], rivalsOf(each, index))))
    }
    if (!condition) return all
    return [...add(all, condition.test, condition.ifValid), ...exclude(add(all, condition.ifInvalid), [condition.test])]
  }

  #byType({ parts, excluded }: Alternative, types: readonly ValueType[]): Case[] {
    this.#budget.spend(2 + parts.length)
    const listed = parts.find(({ values }) => values !== undefined)?.values
    this.#budget.spend(listed?.size ?? 0)
    const allValues = listed && [...listed].map((text): unknown => JSON.parse(text))
    const isPossible = (value: unknown) =>
      parts.every((part) => this.#validator.accepts(part, value) !== false) &&
      excluded.every((schema) => this.#validator.accepts(schema, value) !== true)
    return types
      .filter((type) => parts.every((part) => part.types.includes(type)))
      .map((type) => {
        const values = allValues?.filter((value) => valueTypeOf(value) === type) ?? smallTypes[type]
        return { parts, excluded, type, values: values?.filter(isPossible) }
      })
      .filter((each) => !this.#isEmpty(each))
  }

  #isEmpty(each: Case): boolean {
    if (each.values !== undefined) return each.values.length === 0
    if (each.type === 'string') return highest(each, 'minLength') > lowest(each, 'maxLength')
    if (each.type === 'array') return highest(each, 'minItems') > lowest(each, 'maxItems')
    if (each.type === 'object') {
      return each.parts.some(({ required }) =>
        required.some((name) => this.isUnsatisfiable(this.propertySchemas(each, name))),
      )
    }
    const { lower, upper } = numberRange(each)
    return lower.value > upper.value || (lower.value === upper.value && (lower.isExclusive || upper.isExclusive))
  }
}

const smallTypes: Partial<Record<ValueType, readonly unknown[]>> = { null: [null], boolean: [false, true] }

type NumericKeyword = { [Key in keyof SchemaNode]-?: SchemaNode[Key] extends number ? Key : never }[keyof SchemaNode]

/** The strictest value of a lower limit, such as `minLength`. */
export function highest({ parts }: Alternative, keyword: NumericKeyword): number {
  return parts.reduce((limit, part) => Math.max(limit, part[keyword]), keyword.endsWith('inimum') ? -Infinity : 0)
}

/** The strictest value of an upper limit, such as `maxLength`. */
export function lowest({ parts }: Alternative, keyword: NumericKeyword): number {
  return parts.reduce((limit, part) => Math.min(limit, part[keyword]), Infinity)
}

interface Bound {
  readonly value: number
  readonly isExclusive: boolean
}

export function numberRange(each: Case): { readonly lower: Bound; readonly upper: Bound } {
  const [minimum, above] = [highest(each, 'minimum'), highest(each, 'exclusiveMinimum')]
  const [maximum, below] = [lowest(each, 'maximum'), lowest(each, 'exclusiveMaximum')]
  const lower = { value: Math.max(minimum, above), isExclusive: above >= minimum }
  const upper = { value: Math.min(maximum, below), isExclusive: below <= maximum }
  if (each.type !== 'integer') return { lower, upper }
  // Beyond 2^53 a double cannot name the next integer.
  const rounded = (bound: Bound, value: number) => (Number.isSafeInteger(value) ? { value, isExclusive: false } : bound)
  return {
    lower: rounded(lower, Math.max(Math.ceil(minimum), Math.floor(above) + 1)),
    upper: rounded(upper, Math.min(Math.floor(maximum), Math.ceil(below) - 1)),
  }
}

/** Equal for equal sets of nodes. */
export function keyOf(nodes: readonly SchemaNode[]): string {
  return [...new Set(nodes.map(({ id }) => id))].sort().join()
}
