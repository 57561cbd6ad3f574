import { type JsonObject, respelledJson, withSortedKeys } from '../json-text.ts'
import type { AvroSchema, AvroType, Field, NamedType } from './model.ts'

interface PrintOptions {
  /** Sorts custom attributes, aliases and the keys in defaults. */
  readonly normalize: boolean
  /** Prints equal numbers alike, however the schema spells them. */
  readonly respellsNumbers: boolean
}

/** The compact text that Apache Avro's Java library prints, with its order of keys. Types of references appear by name. */
export function printAvro({ root, ownTypes, names }: AvroSchema, { normalize, respellsNumbers }: PrintOptions): string {
  const unprinted = new Set(ownTypes)
  const sorted = <T>(value: T) => (normalize ? (withSortedKeys(value) as T) : value)
  const aliasList = (aliases: readonly string[]) => {
    if (aliases.length === 0) return undefined
    return normalize ? aliases.toSorted() : aliases
  }

  function print(type: AvroType, namespace: string): unknown {
    switch (type.kind) {
      case 'union':
        return type.branches.map((branch) => print(branch, namespace))
      case 'array':
        return { type: 'array', items: print(type.items, namespace), ...sorted(type.attributes) }
      case 'map':
        return { type: 'map', values: print(type.values, namespace), ...sorted(type.attributes) }
      case 'record':
      case 'enum':
      case 'fixed':
        return unprinted.delete(type) ? definition(type, namespace) : reference(type, namespace)
      default:
        return Object.keys(type.attributes).length === 0 ? type.kind : { type: type.kind, ...sorted(type.attributes) }
    }
  }

  function reference(type: NamedType, namespace: string): string {
    if (type.namespace === namespace) return isTypeKeyword(type.name) ? type.fullName : type.name
    const isHidden = type.namespace === '' && names.has(`${namespace}.${type.name}`)
    return isHidden ? `.${type.name}` : type.fullName
  }

  function definition(type: NamedType, enclosing: string): JsonObject {
    return {
      type: type.kind === 'record' && type.isError ? 'error' : type.kind,
      name: type.name,
      namespace: type.namespace === enclosing ? undefined : type.namespace,
      doc: type.doc,
      ...(type.kind === 'record' && { fields: [...type.fields.values()].map((each) => field(each, type.namespace)) }),
      ...(type.kind === 'enum' && { symbols: type.symbols, default: type.default }),
      ...(type.kind === 'fixed' && { size: type.size }),
      ...sorted(type.attributes),
      aliases: aliasList(type.aliases.map((alias) => relativeAlias(alias, type.namespace))),
    }
  }

  function field(each: Field, namespace: string): JsonObject {
    return {
      name: each.name,
      type: print(each.type, namespace),
      doc: each.doc,
      default: sorted(respellsNumbers ? unquotedDefault(each) : each.default),
      order: each.order === 'ascending' ? undefined : each.order,
      aliases: aliasList(each.aliases),
      ...sorted(each.attributes),
    }
  }

  const json = print(root, '')
  return respellsNumbers ? respelledJson(json) : JSON.stringify(json)
}

/** Java's library reads "1.5" as the default of a float or double, and prints it without the quotes. */
function unquotedDefault({ type, default: value }: Field): unknown {
  const isQuoted = (type.kind === 'float' || type.kind === 'double') && typeof value === 'string' && value !== ''
  return isQuoted && Number.isFinite(Number(value)) ? Number(value) : value
}

function isTypeKeyword(name: string): boolean {
  return /^(?:null|boolean|int|long|float|double|bytes|string)$/.test(name)
}

function relativeAlias(alias: string, namespace: string): string {
  const dot = alias.lastIndexOf('.')
  if (dot < 0) return namespace === '' ? alias : `.${alias}`
  return alias.slice(0, dot) === namespace ? alias.slice(dot + 1) : alias
}
