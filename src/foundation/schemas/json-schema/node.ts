import { isJsonObject, numberOf } from '../json-text.ts'

/** JSON's types, with numbers split so that no two overlap. A `fraction` is a number that is not an integer. */
export const valueTypes = ['null', 'boolean', 'integer', 'fraction', 'string', 'array', 'object'] as const
export type ValueType = (typeof valueTypes)[number]

/** The keywords of a schema that hold no other schema. An absent keyword has the value that allows everything. */
export interface Constraints {
  readonly types: readonly ValueType[]
  /** `enum` and `const`, each value as its `canonicalJson`. */
  readonly values: ReadonlySet<string> | undefined
  readonly minimum: number
  readonly exclusiveMinimum: number
  readonly maximum: number
  readonly exclusiveMaximum: number
  readonly multipleOf: number | undefined
  readonly minLength: number
  readonly maxLength: number
  readonly pattern: string | undefined
  readonly minItems: number
  readonly maxItems: number
  readonly uniqueItems: boolean
  readonly minContains: number
  readonly maxContains: number
  readonly minProperties: number
  readonly maxProperties: number
  readonly required: readonly string[]
}

/** A schema or subschema in one form for all drafts, without annotations. A recursive schema is a cyclic graph. */
export interface SchemaNode extends Constraints {
  /** Unique within the thread. */
  readonly id: number
  /** A reader fills in a missing property that has a default. It has no effect on validation. */
  readonly hasDefault: boolean
  /** Also holds the target of `$ref`. */
  readonly allOf: SchemaNode[]
  anyOf?: SchemaNode[]
  oneOf?: SchemaNode[]
  not?: SchemaNode
  condition?: { readonly test: SchemaNode; readonly ifValid: SchemaNode; readonly ifInvalid: SchemaNode }
  readonly properties: Map<string, SchemaNode>
  readonly patternProperties: Map<string, SchemaNode>
  additionalProperties?: SchemaNode
  propertyNames?: SchemaNode
  /** Schemas for the whole object that apply if it has the property. Also holds `dependentRequired`. */
  readonly dependents: Map<string, SchemaNode>
  readonly prefixItems: SchemaNode[]
  /** Applies to the items after `prefixItems`. */
  items?: SchemaNode
  contains?: SchemaNode
  /** Keywords whose effect is unknown, by name. Validation skips them, and a comparison demands that they stay. */
  readonly opaque: Map<string, SchemaNode>
}

/** The subschemas that apply to the same value as `node`. */
export function inPlaceChildren(node: SchemaNode): SchemaNode[] {
  const { allOf, anyOf = [], oneOf = [], not, condition = {}, dependents } = node
  return [
    ...allOf,
    ...anyOf,
    ...oneOf,
    ...(not ? [not] : []),
    ...Object.values<SchemaNode>(condition),
    ...dependents.values(),
  ]
}

export function valueTypeOf(value: unknown): ValueType {
  const number = numberOf(value)
  if (number !== undefined) return Number.isInteger(number) ? 'integer' : 'fraction'
  if (value === null) return 'null'
  return Array.isArray(value) ? 'array' : (typeof value as ValueType)
}

/** Equal values have equal texts. */
export function canonicalJson(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(canonicalJson).join(',')}]`
  if (!isJsonObject(value)) return JSON.stringify(numberOf(value) ?? value)
  const keys = Object.keys(value).sort()
  return `{${keys.map((key) => `${JSON.stringify(key)}:${canonicalJson(value[key])}`).join(',')}}`
}

/** `integer or string` */
export function typesText(types: readonly ValueType[]): string {
  const shown = types.filter((type) => type !== 'integer' || !types.includes('fraction'))
  return shown.map((type) => (type === 'fraction' ? 'number' : type)).join(' or ')
}

/** Allows for the rounding of doubles: 0.3 is a multiple of 0.1. */
export function isMultiple(value: number, factor: number): boolean {
  if (Number.isInteger(value) && Number.isInteger(factor)) return value % factor === 0
  const quotient = value / factor
  return Math.abs(quotient - Math.round(quotient)) <= Math.abs(quotient) * 4 * Number.EPSILON
}

/** The path of a property in the data. */
export function childPath(path: string, name: string): string {
  return path === '' ? name : `${path}.${name}`
}

/** The subject of a message about the value at `path`. */
export function locationOf(path: string): string {
  return path === '' ? 'The value' : `Property ${path}`
}
