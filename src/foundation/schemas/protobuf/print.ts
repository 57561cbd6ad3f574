import type {
  DescriptorProto,
  EnumDescriptorProto,
  FieldDescriptorProto,
  ServiceDescriptorProto,
} from '@bufbuild/protobuf/wkt'
import {
  defaultJsonName,
  editions,
  fieldTypeNames,
  fieldTypes,
  isMapEntry,
  labels,
  maxEnumNumber,
  maxFieldNumber,
  type OptionHolder,
  type ProtoFile,
  qualified,
  quoted,
  visibilities,
  wellKnown,
} from './model.ts'
import { optionTexts } from './options.ts'

interface PrintOptions {
  /** Prints full type names in place of the written ones. */
  readonly qualifies: boolean
  /** Sorts fields, imports and custom options. Messages keep their order, because records name them by index. */
  readonly sorts: boolean
}

/** The text of a file. Parsing it gives the same descriptor, unless it is sorted. */
export function printProto(file: ProtoFile, options: PrintOptions): string {
  return new Printer(file, options).print()
}

/** The messages of a file or message. A map or a group declares its message as part of its field. */
interface Scope {
  /** By full name with a leading dot. */
  readonly implied: ReadonlyMap<string, DescriptorProto>
  /** Prints the other messages that come before the field's own, or all that are left. */
  printMessages(beforeField?: FieldDescriptorProto): void
}

/**
 * Turns a descriptor back into the lines of a `.proto` file. A descriptor has more than its text said: a map field also has
 * a nested message for its entries. The printer leaves such implied messages out, and keeps the order of the others, because
 * records name their message by its index.
 */
class Printer {
  readonly #schemas = wellKnown()
  readonly #file: ProtoFile
  readonly #options: PrintOptions
  readonly #lines: string[] = []
  #indent = ''

  constructor(file: ProtoFile, options: PrintOptions) {
    this.#file = file
    this.#options = options
  }

  print(): string {
    const { proto } = this.#file
    const edition = [...editions].find(([, number]) => number === proto.edition)?.[0] ?? proto.edition
    this.#line(
      proto.syntax === 'editions' ? `edition = "${edition}";` : `syntax = ${quoted(proto.syntax || 'proto2')};`,
    )
    if (proto.package !== '') this.#line(`package ${proto.package};`)
    this.#gap()
    const modifiers = new Map([
      ...proto.weakDependency.map((index) => [index, 'weak '] as const),
      ...proto.publicDependency.map((index) => [index, 'public '] as const),
    ])
    const imports = proto.dependency.map((name, index) => `import ${modifiers.get(index) ?? ''}${quoted(name)};`)
    for (const line of this.#sorted(imports)) this.#line(line)
    for (const name of this.#sorted(proto.optionDependency)) this.#line(`import option ${quoted(name)};`)
    this.#gap()
    this.#optionLines([proto, this.#schemas.FileOptionsSchema])
    this.#gap()
    const scope = this.#scope(proto.package, proto.messageType, proto.extension)
    this.#declarations(scope, proto.enumType, proto.extension)
    for (const service of proto.service) this.#service(service)
    return `${this.#lines.join('\n').trimEnd()}\n`
  }

  #scope(name: string, messages: readonly DescriptorProto[], fields: readonly FieldDescriptorProto[]): Scope {
    const fullNameOf = (message: DescriptorProto) => `.${qualified(name, message.name)}`
    const indexes = new Map(messages.map((message, index) => [fullNameOf(message), index]))
    const implied = new Map<string, DescriptorProto>()
    for (const { type, typeName, label } of fields) {
      const message = messages[indexes.get(typeName) ?? -1]
      if (message && (type === fieldTypes.group || (isMapEntry(message) && label === labels.repeated)))
        implied.set(typeName, message)
    }
    let next = 0
    const printMessages = (beforeField?: FieldDescriptorProto) => {
      if (beforeField !== undefined && !implied.has(beforeField.typeName)) return
      for (
        const end = beforeField === undefined ? messages.length : indexes.get(beforeField.typeName)!;
        next < end;
        next++
      ) {
        const message = messages[next]!
        if (!implied.has(fullNameOf(message))) this.#message(headOf('message', message), message, fullNameOf(message))
      }
    }
    return { implied, printMessages }
  }

  #declarations(
    scope: Scope,
    enums: readonly EnumDescriptorProto[],
    extensions: readonly FieldDescriptorProto[],
  ): void {
    for (const field of extensions) {
      scope.printMessages(field)
      this.#block(`extend ${this.#typeName(field, field.extendee)}`, undefined, () => this.#field(field, scope))
    }
    scope.printMessages()
    for (const each of enums) this.#enum(each)
  }

  #message(head: string, message: DescriptorProto, fullName: string): void {
    this.#block(head, [message, this.#schemas.MessageOptionsSchema], () => {
      const scope = this.#scope(fullName.slice(1), message.nestedType, [...message.field, ...message.extension])
      const fields = this.#options.sorts
        ? message.field.toSorted((left, right) => left.number - right.number)
        : message.field
      for (const [key, members] of Map.groupBy(fields, (field) => (isInOneof(field) ? field.oneofIndex : field))) {
        for (const field of members) scope.printMessages(field)
        const oneof = typeof key === 'number' ? message.oneofDecl[key] : undefined
        const printMembers = () => {
          for (const field of members) this.#field(field, scope)
        }
        if (oneof === undefined) printMembers()
        else this.#block(`oneof ${oneof.name}`, [oneof, this.#schemas.OneofOptionsSchema], printMembers)
      }
      for (const range of message.extensionRange) {
        const options = optionList(this.#optionTexts([range, this.#schemas.ExtensionRangeOptionsSchema]))
        this.#line(`extensions ${rangeText(range.start, range.end - 1, maxFieldNumber)}${options};`)
      }
      this.#reserved(
        message.reservedRange.map(({ start, end }) => rangeText(start, end - 1, maxFieldNumber)),
        message.reservedName,
      )
      this.#gap()
      this.#declarations(scope, message.enumType, message.extension)
    })
  }

  #field(field: FieldDescriptorProto, { implied }: Scope): void {
    const hasJsonName = Object.hasOwn(field, 'jsonName') && field.jsonName !== defaultJsonName(field.name)
    const options = optionList([
      ...(Object.hasOwn(field, 'defaultValue') ? [`default = ${defaultText(field)}`] : []),
      ...(hasJsonName ? [`json_name = ${quoted(field.jsonName)}`] : []),
      ...this.#optionTexts([field, this.#schemas.FieldOptionsSchema]),
    ])
    const own = implied.get(field.typeName)
    const tail = `= ${field.number}${options}`
    if (own !== undefined && field.type === fieldTypes.group) {
      this.#message(`${this.#label(field)}group ${own.name} ${tail}`, own, field.typeName)
    } else if (own !== undefined && isMapEntry(own) && field.label === labels.repeated) {
      this.#line(`map<${own.field.map((each) => this.#fieldType(each)).join(', ')}> ${field.name} ${tail};`)
    } else {
      this.#line(`${this.#label(field)}${this.#fieldType(field)} ${field.name} ${tail};`)
    }
  }

  #label(field: FieldDescriptorProto): string {
    if (field.label === labels.repeated) return 'repeated '
    if (field.label === labels.required) return 'required '
    const isProto2 = (this.#file.proto.syntax || 'proto2') === 'proto2'
    return field.proto3Optional || (isProto2 && !isInOneof(field)) ? 'optional ' : ''
  }

  #fieldType(field: FieldDescriptorProto): string {
    return field.typeName === '' ? String(fieldTypeNames.get(field.type)) : this.#typeName(field, field.typeName)
  }

  #typeName(element: object, fullName: string): string {
    return this.#options.qualifies ? fullName : (this.#file.writtenNames.get(element)?.get(fullName) ?? fullName)
  }

  #enum(each: EnumDescriptorProto): void {
    this.#block(headOf('enum', each), [each, this.#schemas.EnumOptionsSchema], () => {
      for (const value of each.value) {
        this.#line(
          `${value.name} = ${value.number}${optionList(this.#optionTexts([value, this.#schemas.EnumValueOptionsSchema]))};`,
        )
      }
      this.#reserved(
        each.reservedRange.map(({ start, end }) => rangeText(start, end, maxEnumNumber)),
        each.reservedName,
      )
    })
  }

  #reserved(ranges: readonly string[], names: readonly string[]): void {
    const literals = this.#file.proto.syntax === 'editions' ? names : names.map(quoted)
    for (const list of [ranges, literals]) if (list.length > 0) this.#line(`reserved ${list.join(', ')};`)
  }

  #service(service: ServiceDescriptorProto): void {
    this.#block(`service ${service.name}`, [service, this.#schemas.ServiceOptionsSchema], () => {
      for (const method of service.method) {
        const argument = (isStream: boolean, type: string) =>
          `(${isStream ? 'stream ' : ''}${this.#typeName(method, type)})`
        const head = `rpc ${method.name} ${argument(method.clientStreaming, method.inputType)} returns ${argument(method.serverStreaming, method.outputType)}`
        const holder: OptionHolder = [method, this.#schemas.MethodOptionsSchema]
        if (this.#optionTexts(holder).length === 0) this.#line(`${head};`)
        else this.#block(head, holder, () => {})
      }
    })
  }

  #block(head: string, holder: OptionHolder | undefined, printBody: () => void): void {
    const outer = this.#indent
    this.#line(`${head} {`)
    // The indentation is bounded, so that deep nesting does not multiply the size of the text.
    this.#indent = `${outer}  `.slice(0, 32)
    if (holder !== undefined) this.#optionLines(holder)
    printBody()
    if (this.#lines.at(-1) === '') this.#lines.pop()
    this.#indent = outer
    this.#line('}')
  }

  #optionLines(holder: OptionHolder): void {
    for (const text of this.#optionTexts(holder)) this.#line(`option ${text};`)
  }

  #optionTexts([element, schema]: OptionHolder): string[] {
    const custom = this.#file.customOptions.get(element)?.map(({ path, value }) => `${path.join('.')} = ${value}`)
    return [...optionTexts(element.options, schema), ...this.#sorted(custom ?? [])]
  }

  /** Repeated options keep their order, which has a meaning. */
  #sorted(texts: readonly string[]): readonly string[] {
    const key = (text: string) => text.split(' = ', 1)[0]!
    return this.#options.sorts
      ? texts.toSorted((left, right) => Number(key(left) > key(right)) - Number(key(left) < key(right)))
      : texts
  }

  #line(text: string): void {
    this.#lines.push(this.#indent + text)
  }

  #gap(): void {
    const last = this.#lines.at(-1)!
    if (last !== '' && !last.endsWith('{')) this.#lines.push('')
  }
}

function headOf(keyword: string, { name, visibility }: DescriptorProto | EnumDescriptorProto): string {
  return `${visibilities[visibility]} ${keyword} ${name}`.trimStart()
}

function isInOneof(field: FieldDescriptorProto): boolean {
  return Object.hasOwn(field, 'oneofIndex') && !field.proto3Optional
}

function defaultText({ type, defaultValue }: FieldDescriptorProto): string {
  if (type === fieldTypes.string) return quoted(defaultValue)
  return type === fieldTypes.bytes ? `"${defaultValue}"` : defaultValue
}

function optionList(texts: readonly string[]): string {
  return texts.length === 0 ? '' : ` [${texts.join(', ')}]`
}

function rangeText(first: number, last: number, max: number): string {
  return first === last ? String(first) : `${first} to ${last === max ? 'max' : last}`
}
