import { type JsonObject, numberOf } from '../json-text.ts'

export const primitiveKinds = ['null', 'boolean', 'int', 'long', 'float', 'double', 'bytes', 'string'] as const
export type PrimitiveKind = (typeof primitiveKinds)[number]

interface Annotated {
  /** Attributes without a meaning for the encoding, such as `logicalType`. */
  readonly attributes: JsonObject
}

export interface Named extends Annotated {
  readonly name: string
  /** Empty if the type has none. */
  readonly namespace: string
  readonly fullName: string
  /** Full names. */
  readonly aliases: readonly string[]
  readonly doc: string | undefined
}

export interface RecordType extends Named {
  readonly kind: 'record'
  readonly isError: boolean
  /** By name, in the order of the encoding. */
  readonly fields: Map<string, Field>
}

export interface Field extends Annotated {
  readonly name: string
  readonly type: AvroType
  readonly doc: string | undefined
  /** Undefined if the field has no default. */
  readonly default: unknown
  readonly order: string
  readonly aliases: readonly string[]
}

export interface EnumType extends Named {
  readonly kind: 'enum'
  readonly symbols: readonly string[]
  readonly default: string | undefined
}

interface FixedType extends Named {
  readonly kind: 'fixed'
  readonly size: number
}

export interface UnionType {
  readonly kind: 'union'
  readonly branches: readonly AvroType[]
}

export type NamedType = RecordType | EnumType | FixedType

/** A recursive schema is a cyclic graph: a name stands for the same object as its definition. */
export type AvroType =
  | NamedType
  | UnionType
  | (Annotated & { readonly kind: PrimitiveKind })
  | (Annotated & { readonly kind: 'array'; readonly items: AvroType })
  | (Annotated & { readonly kind: 'map'; readonly values: AvroType })

export interface AvroSchema {
  readonly root: AvroType
  /** The types that the text itself defines. The others come from references. */
  readonly ownTypes: ReadonlySet<NamedType>
  /** All types, by full name. */
  readonly names: ReadonlyMap<string, NamedType>
}

/** The name of a type in a union and in messages. */
export function typeName(type: AvroType): string {
  return 'fullName' in type ? type.fullName : type.kind
}

/** The digits after the decimal point, if the type is a decimal. An invalid logical type is ignored, as Avro demands. */
export function decimalScale(type: AvroType): number | undefined {
  if ((type.kind !== 'bytes' && type.kind !== 'fixed') || type.attributes.logicalType !== 'decimal') return undefined
  const scale = numberOf(type.attributes.scale ?? 0) ?? -1
  const precision = numberOf(type.attributes.precision) ?? 0
  return Number.isInteger(scale) && scale >= 0 && scale <= Math.min(precision, 1000) ? scale : undefined
}

/** The bytes of zero, if the type is a logical type that packs several numbers. Real values of these are never text. */
export function packedZero(type: AvroType): string | undefined {
  if (type.kind === 'fixed' && type.size === 12 && type.attributes.logicalType === 'duration') return '\0'.repeat(12)
  return type.kind === 'bytes' && type.attributes.logicalType === 'big-decimal' ? '\x02\0\0' : undefined
}
