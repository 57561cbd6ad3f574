import { createRequire } from 'node:module'
import type { DescMessage, Message } from '@bufbuild/protobuf'
import type { DescriptorProto, FileDescriptorProto } from '@bufbuild/protobuf/wkt'

const load = createRequire(import.meta.url)

// The library is loaded at first use, so only in a thread that works on a Protobuf schema.

let loadedRuntime: typeof import('@bufbuild/protobuf') | undefined
let loadedWellKnown: typeof import('@bufbuild/protobuf/wkt') | undefined

export function runtime(): typeof import('@bufbuild/protobuf') {
  loadedRuntime ??= load('@bufbuild/protobuf') as typeof import('@bufbuild/protobuf')
  return loadedRuntime
}

/** The types of `google/protobuf/*.proto`, descriptors included. */
export function wellKnown(): typeof import('@bufbuild/protobuf/wkt') {
  loadedWellKnown ??= load('@bufbuild/protobuf/wkt') as typeof import('@bufbuild/protobuf/wkt')
  return loadedWellKnown
}

export function wire(): typeof import('@bufbuild/protobuf/wire') {
  return load('@bufbuild/protobuf/wire') as typeof import('@bufbuild/protobuf/wire')
}

export function reflection(): typeof import('@bufbuild/protobuf/reflect') {
  return load('@bufbuild/protobuf/reflect') as typeof import('@bufbuild/protobuf/reflect')
}

export function textFormat(): typeof import('@bufbuild/protobuf/txtpb') {
  return load('@bufbuild/protobuf/txtpb') as typeof import('@bufbuild/protobuf/txtpb')
}

/** An option such as `(acme.rules).min = 1`. */
export interface CustomOption {
  /** The parts of its name. An extension is in parentheses. */
  readonly path: readonly string[]
  /** In Protobuf's text format. */
  readonly value: string
}

/** A `.proto` file as a descriptor, with the parts of its text that a descriptor lacks. */
export interface ProtoFile {
  readonly proto: FileDescriptorProto
  /** Custom options, by the element that has them. */
  readonly customOptions: Map<object, CustomOption[]>
  /** Type names as they were written, by element and then by full name. `link` fills it. */
  readonly writtenNames: Map<object, Map<string, string>>
}

export interface ParsedFile extends ProtoFile {
  /** Problems for which protoc refuses the file, although its data can be read. */
  readonly flaws: string[]
}

/** An element that can have options, with the type of its options. */
export type OptionHolder = readonly [element: { options?: Message | undefined }, schema: DescMessage]

/** The numbers of `FieldDescriptorProto.Type`. */
export const fieldTypes = {
  double: 1,
  float: 2,
  int64: 3,
  uint64: 4,
  int32: 5,
  fixed64: 6,
  fixed32: 7,
  bool: 8,
  string: 9,
  group: 10,
  message: 11,
  bytes: 12,
  uint32: 13,
  enum: 14,
  sfixed32: 15,
  sfixed64: 16,
  sint32: 17,
  sint64: 18,
} as const

export const fieldTypeNames: ReadonlyMap<number, string> = new Map(
  Object.entries(fieldTypes).map(([name, type]) => [type, name]),
)

/** The numbers of `FieldDescriptorProto.Label`. */
export const labels = { optional: 1, required: 2, repeated: 3 } as const

/** The numbers of `Edition`. */
export const editions: ReadonlyMap<string, number> = new Map([
  ['2023', 1000],
  ['2024', 1001],
])

/** The keywords of `SymbolVisibility`, by number. */
export const visibilities: readonly string[] = ['', 'local', 'export']

export const maxFieldNumber = 2 ** 29 - 1
export const maxEnumNumber = 2 ** 31 - 1

/** The JSON name of a field that sets none. */
export function defaultJsonName(name: string): string {
  return name.replace(/_+(.?)/g, (_all, letter: string) => letter.toUpperCase())
}

export function isMapEntry(message: DescriptorProto): boolean {
  return message.options?.mapEntry === true
}

export function qualified(scope: string, name: string): string {
  return scope === '' ? name : `${scope}.${name}`
}

export function parentOf(name: string): string {
  return name.slice(0, Math.max(name.lastIndexOf('.'), 0))
}

const escapes: Readonly<Record<string, string>> = {
  '\n': '\\n',
  '\r': '\\r',
  '\t': '\\t',
  '"': '\\"',
  "'": "\\'",
  '\\': '\\\\',
}

/** Bytes with C's escapes, as a descriptor holds the default of a bytes field. */
export function escapedBytes(bytes: Buffer): string {
  return bytes.toString('latin1').replace(/[^ -~]|["'\\]/g, escaped)
}

/** A string literal. */
export function quoted(text: string): string {
  return `"${text.replace(/[^ -~\u0080-\uffff]|["\\]/g, escaped)}"`
}

function escaped(character: string): string {
  return escapes[character] ?? `\\${character.charCodeAt(0).toString(8).padStart(3, '0')}`
}
