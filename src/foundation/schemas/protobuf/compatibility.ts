import type { DescField, DescFile, DescMessage } from '@bufbuild/protobuf'
import { listText } from '../../base/index.ts'
import { mergeReasons } from '../limits.ts'
import { fieldTypeNames, wellKnown } from './model.ts'

/** The reasons why code built from `reader` cannot read all messages of `writer`. Fields match by number. */
export function protobufIncompatibilities(reader: DescFile, writer: DescFile): readonly string[] {
  if (reader.proto.package !== writer.proto.package) {
    return [
      `The package is "${reader.proto.package}" for the reader and "${writer.proto.package}" for the writer: keep the package`,
    ]
  }
  let reasons: readonly string[] = []
  const report = (reason: string) => {
    reasons = mergeReasons(reasons, [reason])
  }
  // The writer's messages with the reader's of the same name. Messages of imports join when a field uses them.
  const pairs = new Map<DescMessage, DescMessage>()
  const addPairs = (readers: readonly DescMessage[], writers: readonly DescMessage[]) => {
    const byName = new Map(readers.map((message) => [message.name, message]))
    for (const message of writers) {
      const match = byName.get(message.name)
      if (match === undefined)
        report(`Message ${message.typeName} of the writer is missing for the reader: keep the message`)
      else addPairs(match.nestedMessages, message.nestedMessages)
      if (match !== undefined) pairs.set(message, match)
    }
  }
  addPairs(reader.messages, writer.messages)
  for (const [written, read] of pairs) {
    const readFields = byNumber(read)
    for (const reason of [...fieldReasons(read, written), ...oneofReasons(read, written)]) report(reason)
    for (const { number, message } of written.fields) {
      const match = readFields.get(number)?.message
      if (message !== undefined && match?.typeName === message.typeName) pairs.set(message, match)
    }
  }
  return reasons
}

function* fieldReasons(reader: DescMessage, writer: DescMessage): Generator<string> {
  const readFields = byNumber(reader)
  const writtenFields = byNumber(writer)
  for (const read of reader.fields) {
    const written = writtenFields.get(read.number)
    if (isRequired(read) && !(written && isRequired(written))) {
      yield `${locationOf(read)} is required by the reader, but not by the writer: make it optional`
    }
    if (written === undefined) continue
    if (typeText(read, encodingOf) !== typeText(written, encodingOf)) {
      yield `${locationOf(read)} is ${typeText(read)} for the reader and ${typeText(written)} for the writer: keep the type, or use a new number`
    } else if (written.fieldKind === 'list' && written.packed && read.fieldKind !== 'list') {
      yield `${locationOf(read)} is a packed list for the writer and a single value for the reader: keep it repeated, or use a new number`
    }
  }
  for (const written of writer.fields) {
    if (isRequired(written) && !readFields.has(written.number)) {
      yield `${locationOf(written)} is required by the writer, and the reader lacks it: keep the field`
    }
  }
}

function* oneofReasons(reader: DescMessage, writer: DescMessage): Generator<string> {
  const readFields = byNumber(reader)
  const writtenFields = byNumber(writer)
  const readOneofs = new Map(reader.oneofs.map((oneof) => [oneof.name, oneof]))
  for (const { name, fields } of writer.oneofs) {
    // A oneof may be renamed, since its name is not in the data.
    const kept = fields.map(({ number }) => readFields.get(number)?.oneof).find(Boolean) ?? readOneofs.get(name)
    for (const field of kept === undefined ? [] : fields) {
      // A field that has only moved is still read.
      if (readFields.has(field.number)) continue
      yield `${locationOf(field)} is in oneof ${name} for the writer, and the reader lacks it: keep the field`
    }
  }
  for (const { name, fields } of reader.oneofs) {
    const written = fields.flatMap(({ number }) => writtenFields.get(number) ?? [])
    if (new Set(written.map((field) => field.oneof ?? field)).size < 2) continue
    const names = listText(written.slice(0, 10).map((field) => field.name))
    yield `Fields ${names} of ${reader.typeName} can be set together by the writer, but share oneof ${name} for the reader: move at most one existing field into a oneof`
  }
}

/** Types with the same encoding can replace each other. */
function encodingOf(type: string): string {
  if (/^(?:u?int(?:32|64)|bool|enum)$/.test(type)) return 'varint'
  return type
    .replace(/^sint\d+/, 'sint')
    .replace('sfixed', 'fixed')
    .replace('bytes', 'string')
}

function typeText(field: DescField, scalarText = (type: string) => type): string {
  const nameOf = (type: number) => scalarText(fieldTypeNames.get(type)!)
  const isGroup = 'delimitedEncoding' in field && field.delimitedEncoding
  let value = field.enum ? scalarText('enum') : `${isGroup ? 'group' : 'message'} ${field.message?.typeName}`
  if (field.scalar !== undefined) value = nameOf(field.scalar)
  return field.fieldKind === 'map' ? `map<${nameOf(field.mapKey)}, ${value}>` : value
}

function isRequired(field: DescField): boolean {
  return field.presence === wellKnown().FeatureSet_FieldPresence.LEGACY_REQUIRED
}

function byNumber({ fields }: DescMessage): ReadonlyMap<number, DescField> {
  return new Map(fields.map((field) => [field.number, field]))
}

function locationOf({ parent, name, number }: DescField): string {
  return `Field ${parent.typeName}.${name} (number ${number})`
}
