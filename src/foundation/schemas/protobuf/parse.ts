import type {
  DescriptorProto,
  EnumDescriptorProto,
  FieldDescriptorProto,
  ServiceDescriptorProto,
} from '@bufbuild/protobuf/wkt'
import { type Budget, checkDepth } from '../limits.ts'
import { shown } from '../refusal.ts'
import {
  defaultJsonName,
  editions,
  escapedBytes,
  fieldTypeNames,
  fieldTypes,
  labels,
  maxEnumNumber,
  maxFieldNumber,
  type OptionHolder,
  type ParsedFile,
  runtime,
  visibilities,
  wellKnown,
} from './model.ts'
import { parseOption } from './options.ts'
import { Tokens } from './tokens.ts'

/** Parses a `.proto` text into the descriptor that protoc makes of it. Type names stay as written, until `link`. */
export function parseProto(name: string, text: string, budget: Budget): ParsedFile {
  return new Parser(name, text, budget).parse()
}

const scalarTypes = new Map<string, number>(
  Object.entries(fieldTypes).filter(([name]) => !['group', 'message', 'enum'].includes(name)),
)

/** Building an element of the descriptor costs as much as this many tokens. */
const elementSteps = 15

/**
 * A recursive descent parser for one `.proto` file. Most methods read one statement of the grammar, and are named after it.
 * They also add what protoc derives: the field `map<string, int32> stock` gets a nested message `StockEntry`.
 *
 * The text comes from a client, so tokens and elements are charged to `budget`, and the depth of nesting is limited.
 */
class Parser {
  readonly #create = runtime().create
  readonly #schemas = wellKnown()
  readonly #budget: Budget
  readonly #tokens: Tokens
  readonly #file: ParsedFile
  #depth = 0

  constructor(name: string, text: string, budget: Budget) {
    this.#budget = budget
    this.#tokens = new Tokens(text, budget)
    const proto = this.#create(this.#schemas.FileDescriptorProtoSchema, { name })
    this.#file = { proto, customOptions: new Map(), writtenNames: new Map(), flaws: this.#tokens.flaws }
  }

  parse(): ParsedFile {
    const tokens = this.#tokens
    const { proto } = this.#file
    if (tokens.next === '') throw tokens.error('the schema has only comments: check that it has kept its line ends')
    this.#syntax()
    while (tokens.next !== '') {
      if (tokens.accept(';') || this.#option([proto, this.#schemas.FileOptionsSchema])) continue
      if (this.#type(proto.messageType, proto.enumType)) continue
      if (tokens.accept('service')) proto.service.push(this.#service())
      else if (tokens.accept('extend')) this.#extend(proto.extension, proto.messageType)
      else if (tokens.accept('import')) this.#import()
      else if (proto.package === '' && tokens.accept('package')) this.#package()
      else throw tokens.unexpected('message, enum, service, extend, import, option or one package')
    }
    return this.#file
  }

  #syntax(): void {
    const tokens = this.#tokens
    if (tokens.next !== 'syntax' && tokens.next !== 'edition') return
    const keyword = tokens.take()
    tokens.expect('=')
    const value = tokens.bytes(`the ${keyword}`).toString()
    const allowed = keyword === 'syntax' ? ['proto2', 'proto3'] : [...editions.keys()]
    if (!allowed.includes(value))
      throw tokens.error(`the ${keyword} is ${shown(value)}: expected ${allowed.join(' or ')}`)
    if (keyword === 'edition') Object.assign(this.#file.proto, { syntax: 'editions', edition: editions.get(value) })
    else if (value === 'proto3') this.#file.proto.syntax = value
    tokens.expect(';')
  }

  #package(): void {
    if (this.#tokens.next.startsWith('.')) throw this.#tokens.unexpected('the name of the package')
    this.#file.proto.package = this.#tokens.dottedName('the name of the package')
    this.#tokens.expect(';')
  }

  #import(): void {
    const { dependency, publicDependency, weakDependency, optionDependency } = this.#file.proto
    let names = dependency
    if (this.#tokens.accept('public')) publicDependency.push(dependency.length)
    else if (this.#tokens.accept('weak')) weakDependency.push(dependency.length)
    else if (this.#hasEdition2024() && this.#tokens.accept('option')) names = optionDependency
    names.push(this.#tokens.bytes('the name of a file').toString())
    this.#tokens.expect(';')
  }

  #hasEdition2024(): boolean {
    return this.#file.proto.edition >= editions.get('2024')!
  }

  /** Reads a message or an enum, if one is next. */
  #type(messages: DescriptorProto[], enums: EnumDescriptorProto[]): boolean {
    const tokens = this.#tokens
    const hasVisibility =
      this.#hasEdition2024() && visibilities.includes(tokens.next) && ['message', 'enum'].includes(tokens.second)
    const modifiers = hasVisibility ? { visibility: visibilities.indexOf(tokens.take()) } : {}
    if (tokens.accept('enum')) enums.push(Object.assign(this.#enum(), modifiers))
    else if (!tokens.accept('message')) return false
    else messages.push(Object.assign(this.#message(tokens.name('the name of the message')), modifiers))
    return true
  }

  /** Reads `{ ... }`, and calls `statement` for each statement that is not an option. */
  #block(holder: OptionHolder | undefined, statement: () => void): void {
    checkDepth(++this.#depth, 'The schema')
    this.#budget.spend(elementSteps)
    this.#tokens.expect('{')
    while (!this.#tokens.accept('}')) {
      if (this.#tokens.next === '') throw this.#tokens.unexpected('"}"')
      if (!this.#tokens.accept(';') && !(holder && this.#option(holder))) statement()
    }
    this.#depth--
  }

  #option(holder: OptionHolder): boolean {
    if (!this.#tokens.accept('option')) return false
    parseOption(this.#tokens, holder, this.#file)
    this.#tokens.expect(';')
    return true
  }

  /** Reads `[a = 1, b = 2]`, if it is there. `special` may take an entry that is not an option. */
  #optionList(holder: OptionHolder, special = () => false): void {
    if (!this.#tokens.accept('[')) return
    do {
      if (!special()) parseOption(this.#tokens, holder, this.#file)
    } while (this.#tokens.accept(','))
    this.#tokens.expect(']')
  }

  #message(name: string): DescriptorProto {
    const tokens = this.#tokens
    const message = this.#create(this.#schemas.DescriptorProtoSchema, { name })
    this.#block([message, this.#schemas.MessageOptionsSchema], () => {
      if (this.#type(message.nestedType, message.enumType)) return
      if (tokens.accept('extend')) this.#extend(message.extension, message.nestedType)
      else if (tokens.accept('oneof')) this.#oneof(message)
      else if (tokens.accept('extensions')) this.#extensionRanges(message)
      else if (tokens.accept('reserved')) this.#reservedFields(message)
      else message.field.push(this.#field(message.nestedType, false))
    })
    // In a descriptor, each optional field of proto3 is alone in a oneof.
    const taken = new Set([...message.field, ...message.oneofDecl].map((each) => each.name))
    for (const field of message.field.filter((each) => each.proto3Optional)) {
      let oneofName = field.name.startsWith('_') ? field.name : `_${field.name}`
      for (; taken.has(oneofName); oneofName = `X${oneofName}`) this.#budget.spend(oneofName.length)
      taken.add(oneofName)
      field.oneofIndex =
        message.oneofDecl.push(this.#create(this.#schemas.OneofDescriptorProtoSchema, { name: oneofName })) - 1
    }
    return message
  }

  #oneof(message: DescriptorProto): void {
    const name = this.#tokens.name('the name of the oneof')
    const oneof = this.#create(this.#schemas.OneofDescriptorProtoSchema, { name })
    const oneofIndex = message.oneofDecl.push(oneof) - 1
    const fieldCount = message.field.length
    this.#block([oneof, this.#schemas.OneofOptionsSchema], () => {
      message.field.push(Object.assign(this.#field(message.nestedType, true), { oneofIndex }))
    })
    if (message.field.length === fieldCount) throw this.#tokens.error(`oneof ${name} is empty: give it a field`)
  }

  #extend(extensions: FieldDescriptorProto[], siblings: DescriptorProto[]): void {
    const extendee = this.#tokens.dottedName('the name of a message')
    this.#block(undefined, () => {
      if (this.#isAtMap()) throw this.#tokens.error('an extension cannot be a map: put the map in a message')
      extensions.push(Object.assign(this.#field(siblings, false), { extendee }))
    })
  }

  #isAtMap(): boolean {
    return this.#tokens.next === 'map' && this.#tokens.second === '<'
  }

  /** The message of a map's entries or of a group is added to `siblings`. */
  #field(siblings: DescriptorProto[], isInOneof: boolean): FieldDescriptorProto {
    const tokens = this.#tokens
    const { syntax } = this.#file.proto
    const label = Object.hasOwn(labels, tokens.next) ? (tokens.take() as keyof typeof labels) : undefined
    const isMap = this.#isAtMap()
    const problem = labelProblem(label, syntax, isMap, isInOneof)
    if (problem !== undefined) throw tokens.error(problem)
    const isGroup = syntax === '' && tokens.second !== '.' && tokens.accept('group')
    const entry = isMap ? this.#mapTypes() : undefined
    const written = isMap || isGroup ? '' : tokens.dottedName('the type of a field')
    const name = tokens.name('the name of the field')
    tokens.expect('=')
    const number = Number(tokens.integer(`the number of field ${name}`, 1, maxFieldNumber))
    const ownType = isMap ? `${defaultJsonName(`_${name}`)}Entry` : name
    const field = this.#newField(isGroup ? name.toLowerCase() : name, number, written || ownType)
    field.label = labels[isMap ? 'repeated' : (label ?? 'optional')]
    if (syntax === 'proto3' && label === 'optional') field.proto3Optional = true
    this.#optionList([field, this.#schemas.FieldOptionsSchema], () => this.#fieldAttribute(field))
    if (isGroup) {
      field.type = fieldTypes.group
      siblings.push(this.#message(name))
      return field
    }
    if (entry !== undefined) {
      siblings.push(
        this.#create(this.#schemas.DescriptorProtoSchema, { name: ownType, field: entry, options: { mapEntry: true } }),
      )
    }
    tokens.expect(';')
    return field
  }

  #newField(name: string, number: number, typeName: string): FieldDescriptorProto {
    this.#budget.spend(elementSteps)
    const type = scalarTypes.get(typeName)
    return this.#create(this.#schemas.FieldDescriptorProtoSchema, {
      name,
      number,
      label: labels.optional,
      jsonName: defaultJsonName(name),
      ...(type === undefined ? { typeName } : { type }),
    })
  }

  #mapTypes(): FieldDescriptorProto[] {
    const tokens = this.#tokens
    tokens.expect('map')
    tokens.expect('<')
    if (!/^(?:string|bool|[us]?int(?:32|64)|s?fixed(?:32|64))$/.test(tokens.next)) {
      throw tokens.unexpected('string, bool or an integer type as the key of the map')
    }
    const key = this.#newField('key', 1, tokens.take())
    tokens.expect(',')
    const value = this.#newField('value', 2, tokens.dottedName('the type of the values'))
    tokens.expect('>')
    return [key, value]
  }

  /** `json_name` and `default` are written like options, but belong to the field itself. */
  #fieldAttribute(field: FieldDescriptorProto): boolean {
    const tokens = this.#tokens
    if (tokens.next !== 'json_name' && tokens.next !== 'default') return false
    const isDefault = tokens.take() === 'default'
    tokens.expect('=')
    if (!isDefault) field.jsonName = tokens.bytes('the JSON name').toString()
    else {
      if (this.#file.proto.syntax === 'proto3' || field.label === labels.repeated)
        tokens.flaws.push(
          `The field ${field.name} cannot have a default, because it is repeated or in proto3: remove it`,
        )
      field.defaultValue = this.#default(field)
    }
    return true
  }

  #default(field: FieldDescriptorProto): string {
    const tokens = this.#tokens
    const noun = `the default of field ${field.name}`
    if (field.typeName !== '') return tokens.name(noun)
    const type = fieldTypeNames.get(field.type)!
    if (type === 'string') return tokens.bytes(noun).toString()
    if (type === 'bytes') return escapedBytes(tokens.bytes(noun))
    if (type === 'bool') {
      if (tokens.next !== 'true' && tokens.next !== 'false') throw tokens.unexpected(`true or false as ${noun}`)
      return tokens.take()
    }
    if (type === 'float' || type === 'double') {
      const sign = tokens.accept('-') ? '-' : ''
      if (tokens.next === 'inf' || tokens.next === 'nan') return sign + tokens.take()
      // Digits with a leading zero are octal.
      const value = Number(tokens.next.replace(/^0(?=[0-7]+$)/, '0o'))
      if (!/^\.?\d/.test(tokens.next) || Number.isNaN(value)) throw tokens.unexpected(`a number as ${noun}`)
      tokens.take()
      return sign + String(value).replace('Infinity', 'inf')
    }
    const count = 2n ** (type.endsWith('64') ? 64n : 32n)
    const least = /^(?:u|fixed)/.test(type) ? 0n : -count / 2n
    return String(tokens.integer(noun, least, least + count - 1n))
  }

  /** Reads `1, 5 to 9, 100 to max`. Both ends are included. */
  #ranges(least: number, most: number): { start: number; end: number }[] {
    const tokens = this.#tokens
    const ranges = []
    do {
      this.#budget.spend(elementSteps)
      const start = Number(tokens.integer('a number', least, most))
      if (!tokens.accept('to')) ranges.push({ start, end: start })
      else
        ranges.push({
          start,
          end: tokens.accept('max') ? most : Number(tokens.integer('the end of the range', start, most)),
        })
    } while (tokens.accept(','))
    return ranges
  }

  #extensionRanges(message: DescriptorProto): void {
    const ranges = this.#ranges(1, maxFieldNumber).map(({ start, end }) =>
      this.#create(this.#schemas.DescriptorProto_ExtensionRangeSchema, { start, end: end + 1 }),
    )
    this.#optionList([ranges[0]!, this.#schemas.ExtensionRangeOptionsSchema])
    for (const range of ranges) message.extensionRange.push(range)
    this.#tokens.expect(';')
  }

  #reservedFields(message: DescriptorProto): void {
    for (const { start, end } of this.#reserved(message.reservedName, 1, maxFieldNumber)) {
      message.reservedRange.push(
        this.#create(this.#schemas.DescriptorProto_ReservedRangeSchema, { start, end: end + 1 }),
      )
    }
  }

  /** Adds reserved names to `names`, or returns reserved numbers. */
  #reserved(names: string[], least: number, most: number): { start: number; end: number }[] {
    const tokens = this.#tokens
    const hasNames = tokens.isAtString || tokens.isAtName
    const ranges = hasNames ? [] : this.#ranges(least, most)
    for (let isMore = hasNames; isMore; isMore = tokens.accept(',')) {
      names.push(this.#file.proto.syntax === 'editions' ? tokens.name('a name') : tokens.bytes('a name').toString())
    }
    tokens.expect(';')
    return ranges
  }

  #enum(): EnumDescriptorProto {
    const tokens = this.#tokens
    const schemas = this.#schemas
    const result = this.#create(schemas.EnumDescriptorProtoSchema, { name: tokens.name('the name of the enum') })
    this.#block([result, schemas.EnumOptionsSchema], () => {
      if (tokens.accept('reserved')) {
        for (const range of this.#reserved(result.reservedName, -maxEnumNumber - 1, maxEnumNumber)) {
          result.reservedRange.push(this.#create(schemas.EnumDescriptorProto_EnumReservedRangeSchema, range))
        }
        return
      }
      this.#budget.spend(elementSteps)
      const name = tokens.name('the name of a value')
      tokens.expect('=')
      const number = Number(tokens.integer(`the number of ${name}`, -maxEnumNumber - 1, maxEnumNumber))
      const value = this.#create(schemas.EnumValueDescriptorProtoSchema, { name, number })
      this.#optionList([value, schemas.EnumValueOptionsSchema])
      result.value.push(value)
      tokens.expect(';')
    })
    if (result.value.length === 0) throw tokens.error(`enum ${result.name} is empty: give it a value`)
    return result
  }

  #service(): ServiceDescriptorProto {
    const tokens = this.#tokens
    const schemas = this.#schemas
    const service = this.#create(schemas.ServiceDescriptorProtoSchema, { name: tokens.name('the name of the service') })
    this.#block([service, schemas.ServiceOptionsSchema], () => {
      this.#budget.spend(elementSteps)
      tokens.expect('rpc')
      const method = this.#create(schemas.MethodDescriptorProtoSchema, { name: tokens.name('the name of the method') })
      const argument = (streaming: 'clientStreaming' | 'serverStreaming') => {
        tokens.expect('(')
        if (tokens.accept('stream')) method[streaming] = true
        const type = tokens.dottedName('the name of a message')
        tokens.expect(')')
        return type
      }
      method.inputType = argument('clientStreaming')
      tokens.expect('returns')
      method.outputType = argument('serverStreaming')
      if (!tokens.accept(';')) this.#block([method, schemas.MethodOptionsSchema], () => tokens.expect('option'))
      service.method.push(method)
    })
    return service
  }
}

/** `syntax` is that of a descriptor: empty for proto2. */
function labelProblem(
  label: string | undefined,
  syntax: string,
  isMap: boolean,
  isInOneof: boolean,
): string | undefined {
  if (isMap && isInOneof) return 'a oneof cannot hold a map: put the map in a message'
  if (isMap || isInOneof)
    return label && `${isMap ? 'a map' : 'a field of a oneof'} cannot be ${label}: remove the word`
  if (syntax === '') {
    return label
      ? undefined
      : 'a field of proto2 begins with optional, required or repeated: add one, or begin the file with syntax = "proto3";'
  }
  const isAllowed = label === undefined || label === 'repeated' || (label === 'optional' && syntax === 'proto3')
  return isAllowed ? undefined : `${syntax} has no ${label} fields: remove the word`
}
