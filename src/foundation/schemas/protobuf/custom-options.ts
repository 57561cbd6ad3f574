import type { DescExtension, DescMessage, Message, Registry } from '@bufbuild/protobuf'
import type { DescriptorProto, FileDescriptorProto, FileOptions } from '@bufbuild/protobuf/wkt'
import { messageOf } from '../../base/index.ts'
import { Budget, checkDepth } from '../limits.ts'
import { RefusalError } from '../refusal.ts'
import {
  type CustomOption,
  type OptionHolder,
  type ProtoFile,
  parentOf,
  qualified,
  runtime,
  textFormat,
  wellKnown,
} from './model.ts'
import { extensionsOf, extensionTexts, fromUninterpreted, toUninterpreted } from './option-values.ts'

/** A file that has each custom option twice: encoded in its descriptor, and as text in one spelling. */
export interface DescribedFile extends ProtoFile {
  /** The options that do not fit their definitions. */
  readonly problems: readonly string[]
}

/** The fields that the options of all elements have. */
type Options = Message & Pick<FileOptions, 'features' | 'uninterpretedOption'>

/** Lower numbers belong to standard options. */
const firstCustomNumber = 1000

/**
 * Converts the custom options of one file. A text has them by name, and a descriptor as extensions of an element's
 * options. An option without a definition goes into `uninterpreted_option`, where protoc's parser puts it too.
 */
export class CustomOptions {
  readonly #budget = new Budget('The custom options of the schema are too complex')
  readonly #loadRegistry: () => Registry
  #loaded: Registry | undefined
  #widestMessage: number | undefined
  readonly #problems: string[] = []

  /** `loadRegistry` is called only if the file has a custom option. */
  constructor(loadRegistry: () => Registry) {
    this.#loadRegistry = loadRegistry
  }

  /** From text to a copy of the descriptor. */
  describe(file: ProtoFile): DescribedFile {
    if (file.customOptions.size === 0) return { ...file, problems: [] }
    const proto = runtime().clone(wellKnown().FileDescriptorProtoSchema, file.proto)
    const written = [...holdersOf(file.proto)].map(([element]) => file.customOptions.get(element) ?? [])
    for (const [index, [element, schema, scope]] of [...holdersOf(proto)].entries()) {
      const options = written[index]!.filter(({ path }) => path.some((part) => part.startsWith('(')))
      if (options.length === 0) continue
      element.options ??= runtime().create(schema)
      this.#encode(options, element.options as Options, schema, scope)
    }
    return this.name(proto)
  }

  /** From a descriptor to text. */
  name(proto: FileDescriptorProto): DescribedFile {
    const customOptions = new Map<object, CustomOption[]>()
    for (const [element, schema, scope] of holdersOf(proto)) {
      const options = element.options as Options | undefined
      if (options === undefined) continue
      const named = [
        ...this.#decode(options, schema, scope, []),
        ...this.#decode(options.features, wellKnown().FeatureSetSchema, scope, ['features']),
        ...options.uninterpretedOption.map(fromUninterpreted),
      ]
      if (named.length > 0) customOptions.set(element, named)
    }
    return { proto, customOptions, writtenNames: new Map(), problems: this.#problems }
  }

  get #registry(): Registry {
    this.#loaded ??= this.#loadRegistry()
    return this.#loaded
  }

  #encode(options: readonly CustomOption[], target: Options, schema: DescMessage, scope: string): void {
    // The text format names an extension in brackets, by its full name.
    const keyOf = (part: string) => {
      if (!part.startsWith('(')) return part
      const extension = this.#resolve(part.slice(1, -1), scope)
      return extension && `[${extension.typeName}]`
    }
    const headOf = ({ path }: CustomOption) => (path.every(keyOf) ? keyOf(path[0]!) : undefined)
    for (const [head, group] of Map.groupBy(options, headOf)) {
      const merge = () => {
        const text = messageText(
          group.map(({ path, value }) => ({ path: path.map((part) => keyOf(part)!), value })),
          0,
        )
        // The library encodes an extension again for each further value.
        this.#spend(text.length * (1 + (text.split(/\][: ]/).length >> 4)) + options.length)
        return textFormat().mergeFromText(schema, target, text, { registry: this.#registry })
      }
      if (head !== undefined && this.#attempt(group[0]!.path[0]!, scope, merge)) continue
      for (const option of group) target.uninterpretedOption.push(toUninterpreted(option))
    }
  }

  #decode(options: Message | undefined, schema: DescMessage, scope: string, prefix: readonly string[]): CustomOption[] {
    if (options?.$unknown === undefined) return []
    for (const { no, data } of options.$unknown) {
      this.#spend(data.length + options.$unknown.length)
      if (no < firstCustomNumber || this.#registry.getExtensionFor(schema, no) !== undefined) continue
      this.#problems.push(
        `The option with the number ${no} ${locationOf(scope)} is unknown: add a reference to the file that defines it`,
      )
    }
    return extensionsOf(options, schema, this.#registry).flatMap((extension) => {
      const isHidden = this.#resolve(extension.typeName, scope) !== extension
      const name = `(${isHidden ? '.' : ''}${extension.typeName})`
      const values = this.#attempt(name, scope, () => extensionTexts(options, extension, this.#registry, 0))
      return values?.map((value) => ({ path: [...prefix, name], value })) ?? []
    })
  }

  /** Looks from the innermost scope outwards. */
  #resolve(name: string, scope: string): DescExtension | undefined {
    this.#budget.spend()
    if (name.startsWith('.')) return this.#registry.getExtension(name.slice(1))
    const found = this.#registry.getExtension(qualified(scope, name))
    return found !== undefined || scope === '' ? found : this.#resolve(name, parentOf(scope))
  }

  /** A stored schema must stay usable, so an invalid option is only noted. */
  #attempt<T>(name: string, scope: string, convert: () => T): T | undefined {
    try {
      return convert()
    } catch (error) {
      if (error instanceof RefusalError) throw error
      this.#problems.push(
        `The option ${name} ${locationOf(scope)} does not fit its definition: ${messageOf(error).slice(0, 300)}`,
      )
      return undefined
    }
  }

  /** Every few bytes of an option can be a message, whose cost grows with its fields. */
  #spend(size: number): void {
    this.#widestMessage ??= widestOptionMessage(this.#registry)
    this.#budget.spend(Math.ceil((size * (32 + this.#widestMessage)) / 256))
  }
}

/** Each element that can have options, with the full name of the scope in which their names are looked up. */
function* holdersOf(proto: FileDescriptorProto): Generator<readonly [...OptionHolder, scope: string]> {
  const schemas = wellKnown()
  type Declarations = Pick<DescriptorProto, 'nestedType' | 'enumType' | 'extension'>
  function* declared({ nestedType, enumType, extension }: Declarations, scope: string): ReturnType<typeof holdersOf> {
    for (const field of extension) yield [field, schemas.FieldOptionsSchema, scope]
    for (const each of enumType) {
      yield [each, schemas.EnumOptionsSchema, scope]
      for (const value of each.value) yield [value, schemas.EnumValueOptionsSchema, scope]
    }
    for (const message of nestedType) {
      const inner = qualified(scope, message.name)
      yield [message, schemas.MessageOptionsSchema, scope]
      for (const field of message.field) yield [field, schemas.FieldOptionsSchema, inner]
      for (const oneof of message.oneofDecl) yield [oneof, schemas.OneofOptionsSchema, inner]
      for (const range of message.extensionRange) yield [range, schemas.ExtensionRangeOptionsSchema, scope]
      yield* declared(message, inner)
    }
  }
  yield [proto, schemas.FileOptionsSchema, proto.package]
  yield* declared({ ...proto, nestedType: proto.messageType }, proto.package)
  for (const service of proto.service) {
    yield [service, schemas.ServiceOptionsSchema, proto.package]
    for (const method of service.method) yield [method, schemas.MethodOptionsSchema, proto.package]
  }
}

/** Options as the body of one message in the text format: `a.b = 1` and `a.c = 2` become `a {b: 1 c: 2}`. */
function messageText(options: readonly CustomOption[], depth: number): string {
  checkDepth(depth, 'An option')
  const fields = [...Map.groupBy(options, ({ path }) => path[depth])].flatMap(([key, group]) => {
    if (key === undefined) return group.map(({ value }) => value.replace(/^\{|\}$/g, ''))
    if (group.some(({ path }) => path.length > depth + 1)) return `${key} {${messageText(group, depth + 1)}}`
    return group.map(({ value }) => `${key}: ${value}`)
  })
  return fields.join(' ')
}

/** The most fields of a message that an option can hold. */
function widestOptionMessage(registry: Registry): number {
  const messages = new Set([...registry].flatMap((each) => (each.kind === 'extension' && each.message) || []))
  for (const { fields } of messages) for (const { message } of fields) if (message) messages.add(message)
  return [...messages].reduce((most, { fields }) => Math.max(most, fields.length), 0)
}

function locationOf(scope: string): string {
  return `in ${scope || 'the file'}`
}
