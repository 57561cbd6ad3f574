import { integerOf, isJsonObject, type JsonObject, numberOf, parseSchemaJson } from '../json-text.ts'
import { Budget, checkDepth } from '../limits.ts'
import { inReference, invalidSchema, shown } from '../refusal.ts'
import type { SchemaSource } from '../types.ts'
import {
  type AvroSchema,
  type AvroType,
  type Field,
  type Named,
  type NamedType,
  type PrimitiveKind,
  primitiveKinds,
  type RecordType,
  typeName,
} from './model.ts'

/** Parses a schema as Apache Avro's Java library does. Names and defaults are checked apart, by `avroFlaws`. */
export function parseAvro({ text, dependencies }: SchemaSource): AvroSchema {
  const names = new Map<string, NamedType>()
  const parse = (json: string): AvroSchema => {
    const parser = new Parser(names)
    return { root: parser.type(parseSchemaJson(json), '', 'The schema'), ownTypes: parser.ownTypes, names }
  }
  for (const dependency of dependencies) inReference(dependency.name, () => parse(dependency.text))
  return parse(text)
}

const namedKeys = ['type', 'name', 'namespace', 'doc', 'aliases']
const fieldKeys = ['name', 'type', 'doc', 'default', 'order', 'aliases']
const orders = ['ascending', 'descending', 'ignore']

/** Parses one text. In its methods, `location` begins the message of a refusal. */
class Parser {
  readonly ownTypes = new Set<NamedType>()
  readonly #names: Map<string, NamedType>

  constructor(names: Map<string, NamedType>) {
    this.#names = names
  }

  type(json: unknown, namespace: string, location: string): AvroType {
    if (typeof json === 'string') return this.#lookUp(json, namespace, location)
    if (Array.isArray(json)) return this.#union(json, namespace, location)
    if (!isJsonObject(json)) {
      throw invalidSchema(`${location} has the type ${shown(json)}: expected a name in quotes, an object or a list`)
    }
    const kind = json.type
    if (typeof kind !== 'string') {
      throw invalidSchema(`${location} needs "type" with a name such as "record" or "string", but has ${shown(kind)}`)
    }
    if (isPrimitive(kind)) return { kind, attributes: otherKeys(json, ['type', 'doc']) }
    switch (kind) {
      case 'record':
      case 'error':
        return this.#record(json, namedOf(json, namespace, location, ['fields']))
      case 'enum':
        return this.#enum(json, namedOf(json, namespace, location, ['symbols', 'default']))
      case 'fixed':
        return this.#fixed(json, namedOf(json, namespace, location, ['size']))
      case 'array': {
        const items = this.type(required(json, 'items', location), namespace, location)
        return { kind, items, attributes: otherKeys(json, ['type', 'doc', 'items']) }
      }
      case 'map': {
        const values = this.type(required(json, 'values', location), namespace, location)
        return { kind, values, attributes: otherKeys(json, ['type', 'doc', 'values']) }
      }
      default:
        return this.#lookUp(kind, namespace, location)
    }
  }

  #lookUp(name: string, namespace: string, location: string): AvroType {
    if (isPrimitive(name)) return { kind: name, attributes: {} }
    const type = this.#names.get(fullNameOf(name, namespace)) ?? this.#names.get(name)
    if (type !== undefined) return type
    const wayOut = ['record', 'enum', 'fixed', 'array', 'map'].includes(name)
      ? `write it as an object, {"type": "${name}", ...}`
      : `define it before its first use, add a reference to it, or use one of ${primitiveKinds.join(', ')}`
    throw invalidSchema(`${location} has the unknown type ${shown(name)}: ${wayOut}`)
  }

  #union(json: readonly unknown[], namespace: string, location: string): AvroType {
    const branches = json.map((each) => this.type(each, namespace, location))
    if (branches.some(({ kind }) => kind === 'union')) {
      throw invalidSchema(`${location} has a union inside a union: list all types in one`)
    }
    const repeated = firstRepeated(branches.map(typeName))
    if (repeated !== undefined) throw invalidSchema(`${location} has ${repeated} twice in a union: remove one`)
    return { kind: 'union', branches }
  }

  #record(json: JsonObject, named: Named): RecordType {
    const location = `Record ${named.fullName}`
    if (!Array.isArray(json.fields)) throw invalidSchema(`${location} needs "fields" with a list`)
    const record = this.#define<RecordType>({
      ...named,
      kind: 'record',
      isError: json.type === 'error',
      fields: new Map(),
    })
    for (const each of json.fields) {
      if (!isJsonObject(each))
        throw invalidSchema(`${location} has the field ${shown(each)}: expected {"name", "type"}`)
      const field = this.#field(each, record)
      if (record.fields.has(field.name))
        throw invalidSchema(`${location} has two fields named ${field.name}: rename one`)
      record.fields.set(field.name, field)
    }
    return record
  }

  #field(json: JsonObject, record: RecordType): Field {
    const name = checkedName(json.name, `A field of ${record.fullName}`)
    const location = `Field ${record.fullName}.${name}`
    const order = typeof json.order === 'string' ? json.order.toLowerCase() : (json.order ?? 'ascending')
    if (typeof order !== 'string' || !orders.includes(order)) {
      throw invalidSchema(`${location} has the order ${shown(order)}: expected one of ${orders.join(', ')}`)
    }
    return {
      name,
      type: this.type(required(json, 'type', location), record.namespace, location),
      doc: typeof json.doc === 'string' ? json.doc : undefined,
      default: json.default,
      order,
      aliases: [...new Set(stringsOf(json.aliases ?? [], 'aliases', location))],
      attributes: otherKeys(json, fieldKeys),
    }
  }

  #enum(json: JsonObject, named: Named): AvroType {
    const location = `Enum ${named.fullName}`
    const symbols = stringsOf(json.symbols, 'symbols', location).map((each) =>
      checkedName(each, `A symbol of ${named.fullName}`),
    )
    const repeated = firstRepeated(symbols)
    if (repeated !== undefined) throw invalidSchema(`${location} has the symbol ${repeated} twice: remove one`)
    const fallback = typeof json.default === 'string' ? json.default : undefined
    // Before Avro 1.9 an enum's default was an attribute like any other.
    if (fallback !== undefined && !symbols.includes(fallback)) {
      const attributes = { ...named.attributes, default: fallback }
      return this.#define({ ...named, attributes, kind: 'enum', symbols, default: undefined })
    }
    return this.#define({ ...named, kind: 'enum', symbols, default: fallback })
  }

  #fixed(json: JsonObject, named: Named): AvroType {
    const size = integerOf(json.size)
    if (size === undefined || size < 0 || size >= 2 ** 31) {
      throw invalidSchema(`Fixed ${named.fullName} has the size ${shown(json.size)}: expected a number of bytes`)
    }
    return this.#define({ ...named, kind: 'fixed', size: Number(size) })
  }

  /** A type may replace one of a reference, because two references can bring the same type. */
  #define<Type extends NamedType>(type: Type): Type {
    const earlier = this.#names.get(type.fullName)
    if (earlier !== undefined && this.ownTypes.has(earlier)) {
      throw invalidSchema(`The type ${type.fullName} is defined twice: write only its name the second time`)
    }
    this.#names.set(type.fullName, type)
    this.ownTypes.add(type)
    return type
  }
}

function namedOf(json: JsonObject, enclosing: string, location: string, ownKeys: readonly string[]): Named {
  if (typeof json.name !== 'string')
    throw invalidSchema(`${location} has a type ${json.type} without "name": give it one`)
  const fullName = fullNameOf(json.name, typeof json.namespace === 'string' ? json.namespace : enclosing)
  const dot = fullName.lastIndexOf('.')
  const name = checkedName(fullName.slice(dot + 1), `A type ${json.type}`)
  const namespace = fullName.slice(0, Math.max(dot, 0))
  if (isPrimitive(fullName))
    throw invalidSchema(`${location} defines a type named ${fullName}, which Avro reserves: rename it`)
  const aliases = stringsOf(json.aliases ?? [], 'aliases', `The type ${fullName}`)
  return {
    name,
    namespace,
    fullName,
    aliases: [...new Set(aliases.map((alias) => fullNameOf(alias, namespace)))],
    doc: typeof json.doc === 'string' ? json.doc : undefined,
    attributes: otherKeys(json, [...namedKeys, ...ownKeys]),
  }
}

/** Every name inside a namespace repeats it, so a long one would multiply the size of the parsed schema. */
const maxNameLength = 1000

function fullNameOf(name: string, namespace: string): string {
  const fullName = name.includes('.') || namespace === '' ? name.replace(/^\./, '') : `${namespace}.${name}`
  if (fullName.length <= maxNameLength) return fullName
  throw invalidSchema(`The name ${shown(fullName)} is longer than ${maxNameLength} characters: shorten it`)
}

function checkedName(name: unknown, location: string): string {
  if (typeof name === 'string' && name !== '') return name
  throw invalidSchema(nameFlaws(name, location)[0]!)
}

function nameFlaws(name: unknown, location: string): string[] {
  if (typeof name === 'string' && /^[\p{L}_][\p{L}\p{Nd}_]*$/u.test(name)) return []
  return [`${location} has the name ${shown(name)}: use letters, digits and _, and do not begin with a digit`]
}

function isPrimitive(name: string): name is PrimitiveKind {
  return (primitiveKinds as readonly string[]).includes(name)
}

function required(json: JsonObject, key: string, location: string): unknown {
  if (json[key] === undefined) throw invalidSchema(`${location} needs "${key}"`)
  return json[key]
}

function stringsOf(value: unknown, key: string, location: string): string[] {
  if (Array.isArray(value) && value.every((each) => typeof each === 'string')) return value
  throw invalidSchema(`${location} needs "${key}" with a list of strings, but has ${shown(value)}`)
}

function otherKeys(json: JsonObject, known: readonly string[]): JsonObject {
  return Object.fromEntries(Object.entries(json).filter(([key]) => !known.includes(key)))
}

function firstRepeated(names: readonly string[]): string | undefined {
  const seen = new Set<string>()
  return names.find((name) => seen.size === seen.add(name).size)
}

/** Invalid names, and defaults that are no value of their type. The default of a union may fit any branch. */
export function* avroFlaws({ ownTypes }: AvroSchema): Iterable<string> {
  const budget = new Budget('The defaults of the schema are too complex')
  for (const type of ownTypes) {
    yield* nameFlaws(type.name, `A type ${type.kind}`)
    if (type.kind === 'enum') {
      for (const symbol of type.symbols) yield* nameFlaws(symbol, `A symbol of ${type.fullName}`)
      const fallback = type.attributes.default
      if (fallback !== undefined)
        yield `Enum ${type.fullName} has the default ${shown(fallback)}: expected one of its symbols`
    }
    if (type.kind !== 'record') continue
    for (const field of type.fields.values()) {
      yield* nameFlaws(field.name, `A field of ${type.fullName}`)
      if (field.default === undefined || isValueOf(field.type, field.default, budget, 0)) continue
      const expected =
        field.type.kind === 'union' ? field.type.branches.map(typeName).join(' or ') : typeName(field.type)
      const wayOut = field.default === null ? 'add "null" to a union of its types' : 'change the default'
      yield `Field ${type.fullName}.${field.name} has the default ${shown(field.default)}, which is not of type ${expected}: ${wayOut}`
    }
  }
}

function isValueOf(type: AvroType, value: unknown, budget: Budget, depth: number): boolean {
  budget.spend()
  checkDepth(depth, 'A default')
  const fits = (inner: AvroType, part: unknown) => isValueOf(inner, part, budget, depth + 1)
  switch (type.kind) {
    case 'null':
      return value === null
    case 'boolean':
      return typeof value === 'boolean'
    case 'int':
    case 'long': {
      const integer = integerOf(value)
      return integer !== undefined && BigInt.asIntN(type.kind === 'int' ? 32 : 64, integer) === integer
    }
    case 'float':
    case 'double':
      // JSON has no NaN or Infinity, so Java takes numbers in quotes here.
      if (typeof value === 'string') return value === 'NaN' || !Number.isNaN(Number(value || undefined))
      return numberOf(value) !== undefined
    case 'array':
      return Array.isArray(value) && value.every((item) => fits(type.items, item))
    case 'map':
      return isJsonObject(value) && Object.values(value).every((item) => fits(type.values, item))
    case 'union':
      return type.branches.some((branch) => fits(branch, value))
    case 'record':
      if (!isJsonObject(value)) return false
      for (const field of type.fields.values()) {
        if (!fits(field.type, Object.hasOwn(value, field.name) ? value[field.name] : field.default)) return false
      }
      return true
    default:
      return typeof value === 'string'
  }
}
