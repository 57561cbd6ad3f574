import type { DescField, DescFile, DescMessage, JsonValue } from '@bufbuild/protobuf'
import { messageOf } from '../../base/index.ts'
import { integerOf, isJsonObject, numberOf, wholeNumberOf } from '../json-text.ts'
import { Budget, checkDataSize, checkDepth } from '../limits.ts'
import { invalidData, limitExceeded, RefusalError, shown } from '../refusal.ts'
import type { MessageChoice, SchemaExample } from '../types.ts'
import { fieldTypeNames, isMapEntry, runtime, wire } from './model.ts'

const jsonOptions = { useProtoFieldName: true, alwaysEmitImplicit: true }

/** A message in Protobuf's JSON mapping, with the field names of the schema and with fields that have their default. */
export function decodeProtobuf(
  file: DescFile,
  payload: Buffer,
): { readonly json: string; readonly message: DescMessage } {
  const { fromBinary, toJsonString } = runtime()
  let firstError: unknown
  for (const [message, bytes] of readings(file, payload)) {
    try {
      checkWireFormat(message, bytes, new Budget('The data has too many values'))
      const value = fromBinary(message, bytes, { readUnknownFields: false })
      const json = toJsonString(message, value, jsonOptions)
      checkDataSize(json.length)
      return { json, message }
    } catch (error) {
      if (error instanceof RefusalError && error.reason === 'limit-exceeded') throw error
      firstError ??= error
    }
  }
  throw invalidData(`The data does not fit its schema: ${firstError ? messageOf(firstError) : 'it has no message'}`)
}

/**
 * The messages that a payload may hold, the likeliest first. It begins with a count and that many indexes, which lead
 * from the file to the message. Some clients count the entry types of maps, and some write no indexes.
 */
function* readings(file: DescFile, payload: Buffer): Generator<[DescMessage, Buffer]> {
  const path = messageIndexes(payload)
  for (const countsEntries of path === undefined ? [] : [false, true]) {
    const [first = 0, ...rest] = path!.indexes
    const message = rest.reduce((outer: DescMessage | undefined, index) => {
      if (!countsEntries) return outer?.nestedMessages[index]
      const nested = outer?.proto.nestedType[index]
      return nested && !isMapEntry(nested) ? outer?.nestedMessages.find(({ proto }) => proto === nested) : undefined
    }, file.messages[first])
    if (message !== undefined) yield [message, payload.subarray(path!.size)]
  }
  if (file.messages[0] !== undefined) yield [file.messages[0], payload]
}

function messageIndexes(payload: Buffer): { readonly indexes: number[]; readonly size: number } | undefined {
  const reader = new (wire().BinaryReader)(payload)
  try {
    const count = reader.sint32()
    if (count < 0 || count > 100) return undefined
    return { indexes: Array.from({ length: count }, () => reader.sint32()), size: reader.pos }
  } catch {
    return undefined // The payload ended.
  }
}

const wireTypes = { varint: 0, fixed64: 1, sized: 2, startGroup: 3, endGroup: 4, fixed32: 5 }

function wireTypeOf(field: DescField): number {
  if (field.fieldKind === 'map') return wireTypes.sized
  if ('delimitedEncoding' in field && field.delimitedEncoding) return wireTypes.startGroup
  const name = fieldTypeNames.get(field.proto.type)!
  if (/double|fixed64/.test(name)) return wireTypes.fixed64
  if (/float|fixed32/.test(name)) return wireTypes.fixed32
  return /string|bytes|message/.test(name) ? wireTypes.sized : wireTypes.varint
}

interface Layout {
  readonly fields: ReadonlyMap<number, { readonly field: DescField; readonly wireType: number }>
  readonly byJsonKey: ReadonlyMap<string, DescField>
  /** The cost of an instance: every field takes memory and output, whether it is set or not. */
  readonly steps: number
}

const layouts = new WeakMap<DescMessage, Layout>()

function layoutOf(message: DescMessage): Layout {
  const layout = layouts.get(message) ?? {
    fields: new Map(message.fields.map((field) => [field.number, { field, wireType: wireTypeOf(field) }])),
    byJsonKey: new Map(
      message.fields.flatMap((field) => [field.name, field.jsonName].map((key) => [key, field] as const)),
    ),
    steps: message.fields.reduce((sum, { name }) => sum + 1 + (name.length >> 4), 4),
  }
  layouts.set(message, layout)
  return layout
}

/** Applies the limits before the library builds anything, and compares wire types, which the library does not. */
export function checkWireFormat(root: DescMessage, bytes: Uint8Array, budget: Budget): void {
  const reader = new (wire().BinaryReader)(bytes)

  /** `message` is undefined for an unknown group. An entry of `map` has its value in field 2. */
  function scan(message: DescMessage | undefined, end: number, depth: number, map?: DescField): void {
    checkDepth(depth, 'The data')
    const layout = message && layoutOf(message)
    budget.spend(layout?.steps ?? (map?.message ? layoutOf(map.message).steps : 1))
    while (reader.pos < end) {
      budget.spend()
      const [number, wireType] = reader.tag()
      if (wireType === wireTypes.endGroup) return
      const known = layout?.fields.get(number)
      const isPacked =
        wireType === wireTypes.sized && known?.field.fieldKind === 'list' && known.wireType !== wireTypes.startGroup
      if (known !== undefined && known.wireType !== wireType && !isPacked) {
        throw invalidData(
          `field ${message!.typeName}.${known.field.name} has the wire type ${wireType} instead of ${known.wireType}`,
        )
      }
      const inner = map !== undefined && number === 2 ? map.message : known?.field.message
      if (wireType === wireTypes.startGroup) scan(inner, end, depth + 1)
      else if (wireType !== wireTypes.sized) reader.skip(wireType)
      else {
        const innerEnd = reader.uint32() + reader.pos
        if (innerEnd > end) throw invalidData(`field ${known?.field.name ?? number} ends after its message`)
        if (known?.field.fieldKind === 'map') scan(undefined, innerEnd, depth, known.field)
        else if (inner !== undefined) scan(inner, innerEnd, depth + 1)
        else if (known !== undefined && known.wireType !== wireType) budget.spend((innerEnd - reader.pos) >> 1)
        if (inner !== undefined && reader.pos !== innerEnd)
          throw invalidData(`field ${known?.field.name ?? number} is cut short`)
        reader.pos = innerEnd
      }
    }
  }

  scan(root, bytes.length, 0)
  if (reader.pos !== bytes.length) throw invalidData('it does not end with its message')
}

/** The message indexes and the message. `messageName` is a full name, or one without the package. */
export function encodeProtobuf(file: DescFile, value: unknown, messageName: string | undefined): Uint8Array {
  const { fromJson, toBinary } = runtime()
  const all = [...messagesOf(file.messages, [])]
  const isNamed = ({ typeName }: DescMessage) =>
    typeName === messageName || typeName === `${file.proto.package}.${messageName}`
  const [message, indexes = []] = all.find(([each]) => messageName === undefined || isNamed(each)) ?? []
  if (message === undefined) {
    throw invalidData(
      `The schema has no message ${messageName ?? 'at all'}: it has ${shown(all.map(([{ typeName }]) => typeName))}`,
    )
  }
  const writer = new (wire().BinaryWriter)()
  // The first message has a short form: a count of 0.
  const written = indexes.length === 1 && indexes[0] === 0 ? [] : indexes
  for (const number of [written.length, ...written]) writer.sint32(number)
  const widest = all.reduce((most, [each]) => Math.max(most, each.fields.length), 0)
  const json = plainJson(value, message, new Budget('The data has too many values'), 1 + (widest >> 2))
  try {
    return writer.raw(toBinary(message, fromJson(message, json))).finish()
  } catch (error) {
    const text = messageOf(error).slice(0, 300)
    if (/recursion depth/.test(text)) throw limitExceeded(`The data is nested too deeply: ${text}`)
    throw invalidData(text.replace(/^./, (letter) => letter.toUpperCase()))
  }
}

/** An empty message. Fields that have no default, such as messages, are null. */
export function protobufExample(file: DescFile, { messageName, payload }: MessageChoice): SchemaExample {
  const { fromBinary, toJsonString } = runtime()
  const all = [...messagesOf(file.messages, [])].map(([message]) => message)
  const message =
    all.find(({ typeName }) => typeName === messageName) ??
    (payload === undefined ? all[0] : decodeProtobuf(file, Buffer.from(payload)).message)
  if (message === undefined) throw invalidData('The schema has no message at all')
  const unset = message.fields.filter(({ oneof }) => oneof === undefined).map(({ name }) => [name, null])
  let defaults: object = {}
  try {
    defaults = JSON.parse(toJsonString(message, fromBinary(message, new Uint8Array()), jsonOptions))
  } catch {
    // A message with required fields cannot be empty.
  }
  const json = JSON.stringify({ ...Object.fromEntries(unset), ...defaults })
  return { json, messageName: message.typeName, messageNames: all.map(({ typeName }) => typeName) }
}

function* messagesOf(messages: readonly DescMessage[], path: readonly number[]): Generator<[DescMessage, number[]]> {
  for (const [index, message] of messages.entries()) {
    yield [message, [...path, index]]
    yield* messagesOf(message.nestedMessages, [...path, index])
  }
}

/** These hold any JSON, so a string stays a string in them. */
const anyJsonTypes = new Set(['google.protobuf.Struct', 'google.protobuf.Value', 'google.protobuf.ListValue'])

/** A message, or a map field. Undefined for a scalar. */
type JsonShape = DescMessage | DescField | undefined

/** A large integer becomes a string, which the JSON mapping takes for every numeric field. */
function plainJson(value: unknown, shape: JsonShape, budget: Budget, objectSteps: number): JsonValue {
  if (Array.isArray(value)) return value.map((item) => plainJson(item, shape, budget, objectSteps))
  const isAnyJson = shape?.kind === 'message' && anyJsonTypes.has(shape.typeName)
  if (isJsonObject(value)) {
    budget.spend(objectSteps)
    return Object.fromEntries(
      Object.entries(value).map(([key, item]) => [
        key,
        plainJson(item, isAnyJson ? shape : shapeAt(shape, key), budget, objectSteps),
      ]),
    )
  }
  const number = numberOf(value)
  if (number === undefined) return value as JsonValue
  // A double that prints as these digits loses none of them.
  const digits = (isAnyJson ? integerOf(value) : wholeNumberOf(value))?.toString()
  return Number.isSafeInteger(number) || (isAnyJson && String(number) === digits) ? number : (digits ?? number)
}

function shapeAt(shape: JsonShape, key: string): JsonShape {
  if (shape?.kind !== 'message') return shape?.message
  const field = layoutOf(shape).byJsonKey.get(key)
  return field?.fieldKind === 'map' ? field : field?.message
}
