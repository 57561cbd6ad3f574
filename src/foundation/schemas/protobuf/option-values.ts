/** The values of custom options in a descriptor, as the text of a `.proto` file. */
import type { DescExtension, DescField, DescMessage, Message, Registry } from '@bufbuild/protobuf'
import type { ReflectMessage } from '@bufbuild/protobuf/reflect'
import type { UninterpretedOption } from '@bufbuild/protobuf/wkt'
import { Budget, checkDepth } from '../limits.ts'
import { type CustomOption, escapedBytes, fieldTypes, quoted, reflection, runtime, wellKnown } from './model.ts'
import { Tokens } from './tokens.ts'

/** The known extensions that `message` has, by number. */
export function extensionsOf(message: Message, schema: DescMessage, registry: Registry): DescExtension[] {
  const numbers = [...new Set(message.$unknown?.map(({ no }) => no))].sort((left, right) => left - right)
  return numbers.flatMap((number) => registry.getExtensionFor(schema, number) ?? [])
}

/** One text for each value of an extension. Equal values have equal texts, which the library's printer does not ensure. */
export function extensionTexts(
  message: Message,
  extension: DescExtension,
  registry: Registry,
  depth: number,
): string[] {
  const { getExtension, isMessage, create } = runtime()
  const type = extension.message
  return [getExtension(message, extension)].flat().map((value: unknown) => {
    if (type === undefined) return scalarText(value, extension)
    // The library turns a wrapper such as StringValue into its value, and a Struct into JSON.
    const whole = isMessage(value)
      ? value
      : wellKnown().isWrapperDesc(type)
        ? create(type, { value })
        : runtime().fromJson(type, value as never)
    return messageText(reflection().reflect(type, whole), registry, depth + 1)
  })
}

function messageText(message: ReflectMessage, registry: Registry, depth: number): string {
  checkDepth(depth, 'An option')
  const fields = message.sortedFields
    .filter((field) => message.isSet(field))
    .map((field) => {
      const name = field.proto.type === fieldTypes.group ? field.message!.name : field.name
      return `${name}: ${fieldText(message, field, registry, depth)}`
    })
  const extensions = extensionsOf(message.message, message.desc, registry).flatMap((extension) =>
    extensionTexts(message.message, extension, registry, depth).map((text) => `[${extension.typeName}]: ${text}`),
  )
  return `{${[...fields, ...extensions].join(', ')}}`
}

function fieldText(message: ReflectMessage, field: DescField, registry: Registry, depth: number): string {
  const textOf = (value: unknown) =>
    field.message ? messageText(value as ReflectMessage, registry, depth + 1) : scalarText(value, field)
  if (field.fieldKind === 'list') return `[${[...message.get(field)].map(textOf).join(', ')}]`
  if (field.fieldKind !== 'map') return textOf(message.get(field))
  const entries = [...message.get(field)].map(([key, value]) => `{key: ${scalarText(key)}, value: ${textOf(value)}}`)
  return `[${entries.sort().join(', ')}]`
}

export function scalarText(value: unknown, field?: DescField | DescExtension): string {
  if (typeof value === 'string') return quoted(value)
  if (value instanceof Uint8Array) return `"${escapedBytes(Buffer.from(value))}"`
  return field?.enum?.value[value as number]?.name ?? String(value).replace('Infinity', 'inf').replace('NaN', 'nan')
}

export function toUninterpreted({ path, value }: CustomOption): UninterpretedOption {
  const name = path.map((part) => ({ namePart: part.replace(/[()]/g, ''), isExtension: part.startsWith('(') }))
  const option = runtime().create(wellKnown().UninterpretedOptionSchema, { name })
  if (value.startsWith('{')) option.aggregateValue = value.slice(1, -1)
  else if (/^["']/.test(value))
    option.stringValue = new Tokens(value, new Budget('An option is too long')).bytes('a value')
  else option.identifierValue = value // Also a number, whose type is unknown.
  return option
}

export function fromUninterpreted(option: UninterpretedOption): CustomOption {
  const path = option.name.map(({ namePart, isExtension }) => (isExtension ? `(${namePart})` : namePart))
  if (Object.hasOwn(option, 'aggregateValue')) return { path, value: `{${option.aggregateValue}}` }
  if (Object.hasOwn(option, 'stringValue')) return { path, value: scalarText(option.stringValue) }
  const number = option.positiveIntValue || option.negativeIntValue || option.doubleValue
  return { path, value: option.identifierValue || scalarText(number) }
}
