import { Budget, mergeReasons } from '../limits.ts'
import { shown } from '../refusal.ts'
import { type Case, Cases, highest, keyOf, lowest, numberRange } from './cases.ts'
import { Claims } from './claims.ts'
import { anything } from './compile.ts'
import { Equality } from './equality.ts'
import { childPath, isMultiple, locationOf, type SchemaNode, typesText } from './node.ts'
import { withAllOf } from './union.ts'
import { Validator } from './validate.ts'

type Reasons = readonly string[]

/**
 * The reasons why `reader` may refuse a value that `writer` allows. The comparison errs on one side only: without
 * reasons there is no such value, but a pair whose compatibility it cannot prove has reasons too. As in Confluent's
 * registry, the reader is taken to fill in a required property that has a default.
 */
export function jsonSchemaIncompatibilities(reader: SchemaNode, writer: SchemaNode): Reasons {
  return new Comparison(new Comparison()).compare(reader, [writer], '')
}

/**
 * Tries to prove that a reader's schema accepts every value of a writer's. It splits the writer into `Case`s, and compares
 * each with the reader, keyword by keyword. Say that the writer allows a string or null, and the reader only a string. The
 * case of the string passes, and that of null gives a reason.
 *
 * Schemas may refer to themselves, so `Claims` takes a pair for compatible while it is being compared. `Budget` ends a
 * comparison that takes too long.
 */
class Comparison {
  readonly #budget: Budget
  readonly #validator: Validator
  readonly #cases: Cases
  readonly #equality: Equality
  /** The comparison that ignores defaults. It decides which values a schema excludes, since no reader is involved there. */
  readonly #strict: Comparison
  readonly #claims = new Claims<Reasons>([], (reasons) => reasons.length === 0)

  /** Without `strict`, this is the strict comparison. */
  constructor(strict?: Comparison) {
    this.#strict = strict ?? this
    this.#budget = strict ? strict.#budget : new Budget('The schemas are too complex to compare')
    this.#validator = strict ? strict.#validator : new Validator(this.#budget)
    this.#cases = strict ? strict.#cases : new Cases(this.#budget, this.#validator)
    this.#equality = strict ? strict.#equality : new Equality(this.#budget)
  }

  /** The writer's values satisfy all of `writers`. `path` is their place in the data. */
  compare(reader: SchemaNode, allWriters: readonly SchemaNode[], path: string): Reasons {
    const writers = [...new Set(allWriters)]
    if ([anything, ...writers].some((writer) => this.#equality.holds(reader, writer))) return []
    return this.#claims.prove(`${reader.id}:${keyOf(writers)}`, () => {
      // Several choices multiply the cases, so they are split only if that is needed.
      const whole = this.#cases.of(writers, false)
      const choiceCount = whole[0]?.parts.filter((part) => part.anyOf ?? part.oneOf ?? part.condition).length ?? 0
      if (choiceCount === 0) return this.#compareCases(reader, whole, path)
      if (choiceCount > 1 && this.#compareCases(reader, whole, path).length === 0) return []
      return this.#compareCases(reader, this.#cases.of(writers), path)
    })
  }

  #compareCases(reader: SchemaNode, cases: readonly Case[], path: string): Reasons {
    return all(cases, (writer) => {
      const reasons = this.#compareCase(reader, writer, path)
      return reasons.length > 0 && this.#isExcluded(writer) ? [] : reasons
    })
  }

  /** True if one of the case's excluded schemas takes all its values. */
  #isExcluded(writer: Case): boolean {
    const whole = { ...writer, excluded: [] }
    return writer.excluded.some((schema) => this.#strict.#compareCase(schema, whole, '').length === 0)
  }

  #isDisjoint(writer: Case, node: SchemaNode): boolean {
    if (!node.types.includes(writer.type)) return true
    return this.#cases.within(writer, [node]).every((each) => this.#isExcluded(each))
  }

  #compareCase(reader: SchemaNode, writer: Case, path: string): Reasons {
    this.#budget.spend(5)
    const location = locationOf(path)
    if (writer.parts.some((part) => this.#equality.holds(reader, part))) return []
    if (reader.types.length === 0) return [`${location} is allowed by the writer, but not by the reader: keep it`]
    if (!reader.types.includes(writer.type)) {
      const type =
        writer.type === 'integer' && writer.parts.every(({ types }) => types.includes('fraction'))
          ? 'fraction'
          : writer.type
      return [
        `${location} may be ${typesText([type])} for the writer, but only ${typesText(reader.types)} for the reader: keep the type, or list both`,
      ]
    }
    if (writer.values !== undefined) {
      const refused = writer.values.filter((value) => this.#validator.accepts(reader, value) !== true)
      if (refused.length === 0) return []
      return [
        `${location} may be ${shown(refused).replace(/^\[|\]$/g, '')} for the writer, but not for the reader: keep allowing it`,
      ]
    }
    const narrowed = [...(reader.values === undefined ? [] : ['enum']), ...this.#narrowedKeywords(reader, writer)]
    const own = [
      ...narrowed.map(
        (keyword) =>
          `${location} has a stricter "${keyword}" for the reader than for the writer: keep the writer's, or remove it`,
      ),
      ...[...reader.opaque.keys()].map(
        (keyword) => `${location} uses ${keyword}, which cannot be compared here: leave this part unchanged`,
      ),
    ]
    const inner =
      writer.type === 'object' ? this.#compareObject(reader, writer, path) : this.#compareItems(reader, writer, path)
    return mergeReasons(mergeReasons(own, inner), this.#compareCombined(reader, writer, path))
  }

  #narrowedKeywords(reader: SchemaNode, writer: Case): string[] {
    const { type, parts } = writer
    const isNarrowed: Record<string, boolean> = {}
    if (type === 'string') {
      isNarrowed.minLength = reader.minLength > highest(writer, 'minLength')
      isNarrowed.maxLength = reader.maxLength < lowest(writer, 'maxLength')
      isNarrowed.pattern = reader.pattern !== undefined && parts.every(({ pattern }) => pattern !== reader.pattern)
    } else if (type === 'array') {
      isNarrowed.minItems = reader.minItems > highest(writer, 'minItems')
      isNarrowed.maxItems = reader.maxItems < maxItemsOf(writer)
      isNarrowed.uniqueItems = reader.uniqueItems && maxItemsOf(writer) > 1 && !parts.some((part) => part.uniqueItems)
      isNarrowed.contains = reader.contains !== undefined && !parts.some((part) => this.#containsAsMuch(reader, part))
    } else if (type === 'object') {
      isNarrowed.minProperties =
        reader.minProperties > Math.max(highest(writer, 'minProperties'), requiredOf(writer).size)
      isNarrowed.maxProperties =
        reader.maxProperties < Math.min(lowest(writer, 'maxProperties'), closedNames(writer)?.length ?? Infinity)
      isNarrowed.propertyNames = reader.propertyNames !== undefined && !this.#allowsNames(reader.propertyNames, writer)
    } else {
      const { lower, upper } = numberRange(writer)
      const { exclusiveMinimum: above, exclusiveMaximum: below, multipleOf } = reader
      const factors = [...parts.flatMap((part) => part.multipleOf ?? []), ...(type === 'integer' ? [1] : [])]
      isNarrowed.minimum = reader.minimum > lower.value
      isNarrowed.maximum = reader.maximum < upper.value
      isNarrowed.exclusiveMinimum = lower.isExclusive ? above > lower.value : above >= lower.value
      isNarrowed.exclusiveMaximum = upper.isExclusive ? below < upper.value : below <= upper.value
      isNarrowed.multipleOf = multipleOf !== undefined && !factors.some((factor) => isMultiple(factor, multipleOf))
    }
    return Object.keys(isNarrowed).filter((keyword) => isNarrowed[keyword])
  }

  #containsAsMuch(reader: SchemaNode, part: SchemaNode): boolean {
    if (part.contains === undefined || part.minContains < reader.minContains || part.maxContains > reader.maxContains)
      return false
    if (reader.maxContains < Infinity) return this.#equality.holds(reader.contains!, part.contains)
    return this.compare(reader.contains!, [part.contains], '').length === 0
  }

  #allowsNames(names: SchemaNode, writer: Case): boolean {
    if (closedNames(writer)?.every((name) => this.#validator.accepts(names, name))) return true
    const cases = this.#cases.of(writer.parts.flatMap((part) => part.propertyNames ?? []))
    return (
      this.#compareCases(
        names,
        cases.filter(({ type }) => type === 'string'),
        '',
      ).length === 0
    )
  }

  #compareItems(reader: SchemaNode, writer: Case, path: string): Reasons {
    if (writer.type !== 'array') return []
    const tupleLength = [reader, ...writer.parts].reduce((most, node) => Math.max(most, node.prefixItems.length), 0)
    // The last index stands for all items after the tuples.
    const indexes = Array.from({ length: Math.min(tupleLength + 1, maxItemsOf(writer)) }, (_, index) => index)
    return all(indexes, (index) => {
      const schemasOf = (node: SchemaNode) => node.prefixItems[index] ?? node.items ?? anything
      return this.compare(
        schemasOf(reader),
        writer.parts.map(schemasOf),
        `${path}[${index < tupleLength ? index : ''}]`,
      )
    })
  }

  #compareObject(reader: SchemaNode, writer: Case, path: string): Reasons {
    const required = requiredOf(writer)
    this.#budget.spend(required.size + reader.required.length)
    const missing = all(reader.required, (name) =>
      required.has(name) || this.#fillsIn(reader, name)
        ? []
        : [
            `Property ${childPath(path, name)} is required by the reader, but not by the writer: leave it optional, or give it a default`,
          ],
    )
    const names = new Set([reader, ...writer.parts].flatMap(({ properties }) => [...properties.keys()]))
    const named = all([...names], (name) => this.#compareProperty(reader, writer, name, childPath(path, name)))
    const dependent = all([...reader.dependents], ([name, schema]) => {
      if (this.#cases.isUnsatisfiable(this.#cases.propertySchemas(writer, name))) return []
      const known = writer.parts.flatMap(({ dependents }) => dependents.get(name) ?? [])
      return this.#compareCases(schema, this.#cases.within(writer, known), path)
    })
    return [named, this.#compareOtherProperties(reader, writer, path), dependent].reduce(mergeReasons, missing)
  }

  #fillsIn(reader: SchemaNode, name: string): boolean {
    if (this.#strict === this) return false
    const schemas = withAllOf([reader], this.#budget).flatMap(({ properties }) => properties.get(name) ?? [])
    return withAllOf(schemas, this.#budget).some(({ hasDefault }) => hasDefault)
  }

  #compareProperty(reader: SchemaNode, writer: Case, name: string, path: string): Reasons {
    const readers = this.#validator.propertySchemas(reader, name, true)
    const writers = this.#cases.propertySchemas(writer, name)
    const reasons = all(readers, (schema) => this.compare(schema, writers, path))
    if (reasons.length === 0) return reasons
    if (readers.some(({ types }) => types.length === 0)) {
      return [`Property ${path} of the writer is not allowed in the reader's closed object: keep the property`]
    }
    if (writers.some((schema) => schema !== anything) || writer.parts.some(({ properties }) => properties.has(name)))
      return reasons
    return [
      `Property ${path} is only in the reader's schema, and the writer's object is open, so it may hold any value under that name: close the object with "additionalProperties": false before you add properties`,
    ]
  }

  /** Properties that no schema names. One part of the writer that bounds them well enough is sufficient. */
  #compareOtherProperties(reader: SchemaNode, writer: Case, path: string): Reasons {
    const rules = [...reader.patternProperties, [undefined, reader.additionalProperties ?? anything] as const]
    return all(rules, ([pattern, schema]) => {
      const candidatesOf = ({ patternProperties, additionalProperties = anything }: SchemaNode) => {
        this.#budget.spend(patternProperties.size)
        if (pattern !== undefined && patternProperties.has(pattern)) return [patternProperties.get(pattern)!]
        const others = [...patternProperties].filter(
          ([each]) => pattern !== undefined || !reader.patternProperties.has(each),
        )
        return [...others.map(([, each]) => each), additionalProperties]
      }
      const isCovered = [anything, ...writer.parts].some((part) =>
        candidatesOf(part).every((candidate) => this.compare(schema, [candidate], childPath(path, '*')).length === 0),
      )
      const keyword = pattern === undefined ? '"additionalProperties"' : `"patternProperties" for ${shown(pattern)}`
      return isCovered
        ? []
        : [`${locationOf(path)} has a stricter ${keyword} for the reader than for the writer: keep the writer's`]
    })
  }

  #compareCombined(reader: SchemaNode, writer: Case, path: string): Reasons {
    const { allOf, anyOf, oneOf, not, condition } = reader
    const found = [all(allOf, (schema) => this.#compareCase(schema, writer, path))]
    if (anyOf) found.push(this.#findBranch(anyOf, false, writer, path))
    if (oneOf) found.push(this.#findBranch(oneOf, true, writer, path))
    if (not && !this.#isDisjoint(writer, not)) {
      found.push([
        `${locationOf(path)} has a stricter "not" for the reader than for the writer: keep the writer's, or remove it`,
      ])
    }
    if (condition) {
      const { test, ifValid, ifInvalid } = condition
      found.push(this.#compareCases(ifValid, this.#cases.within(writer, [test]), path))
      found.push(this.#compareCases(ifInvalid, [{ ...writer, excluded: [...writer.excluded, test] }], path))
    }
    return found.reduce(mergeReasons)
  }

  #findBranch(branches: readonly SchemaNode[], isExclusive: boolean, writer: Case, path: string): Reasons {
    let closest: Reasons | undefined
    const unchanged = writer.parts.map((part) => this.#equality.indexIn(branches, part)).find((index) => index >= 0)
    for (const index of unchanged === undefined
      ? this.#validator.unionOf(branches).covering(writer.parts)
      : [unchanged]) {
      const reasons = this.#compareCase(branches[index]!, writer, path)
      if (reasons.length === 0) {
        const overlap = isExclusive ? this.#findOverlap(branches, index, writer) : undefined
        if (overlap === undefined) return reasons
        return [
          `${locationOf(path)} may match both branch ${index} and branch ${overlap} of the reader's oneOf: use anyOf, or give each branch a required property with its own "const"`,
        ]
      }
      const isCloser = closest === undefined || reasons.length < closest.length
      if (isCloser && !this.#isDisjoint(writer, branches[index]!)) closest = reasons
    }
    const keyword = isExclusive ? 'oneOf' : 'anyOf'
    return (
      closest ?? [
        `${locationOf(path)} may be ${typesText([writer.type])} for the writer in a form that no branch of the reader's ${keyword} takes: keep the branch`,
      ]
    )
  }

  /** Another branch than `index` that may accept a value of the writer. */
  #findOverlap(branches: readonly SchemaNode[], index: number, writer: Case): number | undefined {
    const rivals = this.#validator.unionOf(branches).overlapping(writer.parts)
    this.#budget.spend((rivals.length + writer.excluded.length) >> 4)
    const excluded = new Set(writer.excluded.map((schema) => this.#equality.indexIn(branches, schema)))
    return rivals.find((at) => at !== index && !excluded.has(at) && !this.#isDisjoint(writer, branches[at]!))
  }
}

function all<T>(items: readonly T[], compare: (item: T) => Reasons): Reasons {
  return items.reduce<Reasons>((reasons, item) => mergeReasons(reasons, compare(item)), [])
}

function requiredOf({ parts }: Case): ReadonlySet<string> {
  return new Set(parts.flatMap(({ required }) => required))
}

/** All names that a closed object may have. */
function closedNames({ parts }: Case): string[] | undefined {
  const closed = parts.find(
    (part) => part.additionalProperties?.types.length === 0 && part.patternProperties.size === 0,
  )
  return closed && [...closed.properties.keys()]
}

function maxItemsOf(writer: Case): number {
  const closed = writer.parts.filter(({ items }) => items?.types.length === 0)
  return closed.reduce((most, { prefixItems }) => Math.min(most, prefixItems.length), lowest(writer, 'maxItems'))
}
