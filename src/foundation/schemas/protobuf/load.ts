import type { DescFile, FileRegistry } from '@bufbuild/protobuf'
import type { FileDescriptorProto } from '@bufbuild/protobuf/wkt'
import { messageOf } from '../../base/index.ts'
import { Budget, checkDepth } from '../limits.ts'
import { inReference, invalidSchema, RefusalError, shown } from '../refusal.ts'
import type { SchemaSource } from '../types.ts'
import { builtInTexts, wellKnownFile } from './built-in.ts'
import { checkWireFormat } from './codec.ts'
import { CustomOptions, type DescribedFile } from './custom-options.ts'
import { link } from './link.ts'
import { type ParsedFile, type ProtoFile, runtime, wellKnown } from './model.ts'
import { parseProto } from './parse.ts'
import { printProto } from './print.ts'

export interface ProtobufSchema {
  readonly file: ProtoFile
  /** The same file, connected to its imports. */
  readonly desc: DescFile
  readonly isFromDescriptor: boolean
  /** Without those of the custom options. */
  readonly flaws: readonly string[]
  /** The file with its custom options inside the descriptor. Only the registry needs it, so it is made on demand. */
  describe(): DescribedFile
}

/** Parses a text or a descriptor, with all that it imports. */
export function loadProtobuf({ text, dependencies }: SchemaSource): ProtobufSchema {
  const descriptor = descriptorIn(text)
  const loader = new Loader(dependencies)
  // The registry knows no file names. This is the one that clients get from Confluent's too.
  let file = loader.parse('default', descriptor === undefined ? text : textOf(descriptor), 0)
  const files = [...loader.files, file.proto]
  const registry = registryOf(files, loader)
  // The JSON mapping of Any needs the packed type, which the schema mostly lacks. Under another name it is a plain message.
  Object.assign(registry.getMessage('google.protobuf.Any') ?? {}, { typeName: 'Any' })
  const options = () => new CustomOptions(() => registryOf([...new Set([...tagFiles(), ...files])], loader))
  // A descriptor has custom options by number. Their names are known only now, from the imports.
  const named = descriptor && options().name(descriptor)
  if (named !== undefined && named.customOptions.size > 0) {
    file = new Loader(dependencies).parse('default', textOf(named.proto, named.customOptions), 0)
  }
  let described: DescribedFile | undefined
  return {
    file,
    flaws: file.flaws,
    desc: registry.getFile('default')!,
    isFromDescriptor: descriptor !== undefined,
    describe() {
      described ??= options().describe(file)
      return { ...described, problems: [...(named?.problems ?? []), ...described.problems] }
    },
  }
}

function registryOf(files: FileDescriptorProto[], { hasFlaws }: Loader): FileRegistry {
  const { create, createFileRegistry } = runtime()
  try {
    return createFileRegistry(
      create(wellKnown().FileDescriptorSetSchema, { file: hasFlaws ? withoutHyphens(files) : files }),
    )
  } catch (error) {
    throw invalidSchema(`The schema is not valid: ${messageOf(error)}`)
  }
}

/** The library takes a hyphen only in a package. In these copies, and so in decoded records, other names have `_` for it. */
function withoutHyphens(files: readonly FileDescriptorProto[]): FileDescriptorProto[] {
  const ofPackages = new Set(files.flatMap((file) => file.package.split('.')))
  const rename = (element: object): void => {
    for (const [key, value] of Object.entries(element)) {
      if (Array.isArray(value)) for (const each of value.filter((item) => typeof item === 'object')) rename(each)
      else if (['name', 'typeName', 'extendee', 'inputType', 'outputType'].includes(key)) {
        const parts = String(value)
          .split('.')
          .map((part) => (key !== 'name' && ofPackages.has(part) ? part : part.replaceAll('-', '_')))
        Object.assign(element, { [key]: parts.join('.') })
      }
    }
  }
  return files.map((file) => {
    const copy = runtime().clone(wellKnown().FileDescriptorProtoSchema, file)
    for (const element of [...copy.messageType, ...copy.enumType, ...copy.extension, ...copy.service]) rename(element)
    return copy
  })
}

/** The files that define Confluent's tags. A tag must reach the serializers even if the schema lacks the import. */
function tagFiles(): Iterable<FileDescriptorProto> {
  const loader = new Loader([])
  loader.parse('default', 'import "confluent/meta.proto";', 0)
  return loader.files
}

const emptyFile = 'syntax = "proto3";'

class Loader {
  /** In any file that it has parsed. */
  hasFlaws = false
  readonly #budget = new Budget('The schema is too complex')
  readonly #texts: ReadonlyMap<string, string>
  /** Each file comes after its imports. */
  readonly #files = new Map<string, FileDescriptorProto>()
  readonly #started = new Set<string>()

  constructor(dependencies: SchemaSource['dependencies']) {
    this.#texts = new Map(dependencies.map(({ name, text }) => [name, text]))
  }

  get files(): Iterable<FileDescriptorProto> {
    return this.#files.values()
  }

  parse(name: string, text: string, depth: number): ParsedFile {
    checkDepth(depth, 'The chain of imports')
    this.#started.add(name)
    const file = parseProto(name, text, this.#budget)
    // A file that only defines options is not needed for the data.
    const unknown = file.proto.dependency
      .filter((each) => !this.#knows(each))
      .map((each) => `The import ${shown(each)} is unknown: register that file, and add a reference with this name`)
    for (const flaw of unknown) file.flaws.push(flaw)
    const visible = new Set(file.proto.dependency.map((each) => this.#import(each, depth + 1)))
    for (const { publicDependency, dependency } of visible) {
      this.#budget.spend(1 + publicDependency.length)
      for (const index of publicDependency) visible.add(this.#files.get(dependency[index]!)!)
    }
    // Generated code needs no file of an `import option`, so a serializer may not have registered it.
    for (const each of file.proto.optionDependency) {
      if (this.#knows(each)) this.#import(each, depth + 1)
    }
    try {
      link(file, [...visible], this.#budget)
    } catch (error) {
      throw unknown.length > 0 && error instanceof RefusalError ? invalidSchema(unknown[0]!) : error
    }
    this.hasFlaws ||= file.flaws.length > 0
    return file
  }

  #knows(name: string): boolean {
    return this.#texts.has(name) || builtInTexts.has(name) || wellKnownFile(name) !== undefined
  }

  #import(name: string, depth: number): FileDescriptorProto {
    const known = this.#files.get(name)
    if (known !== undefined) return known
    if (this.#started.has(name))
      throw invalidSchema(`The file ${shown(name)} imports itself: move the shared types into a third file`)
    let proto = wellKnownFile(name)
    for (const each of proto?.dependency ?? []) this.#import(each, depth + 1)
    if (proto === undefined) {
      const text = this.#texts.get(name) ?? builtInTexts.get(name) ?? emptyFile
      proto = inReference(name, () => {
        const descriptor = descriptorIn(text)
        return this.parse(name, descriptor === undefined ? text : textOf(descriptor), depth).proto
      })
    }
    this.#files.set(name, proto)
    return proto
  }
}

/** Undefined if `text` is a `.proto` file. */
function descriptorIn(text: string): FileDescriptorProto | undefined {
  const trimmed = text.trim()
  if (trimmed === '') throw invalidSchema('The schema is empty: expected the text of a .proto file')
  // Every statement has a semicolon or a brace.
  if (!/^[A-Za-z0-9+/\r\n]+={0,2}$/.test(trimmed)) return undefined
  const bytes = Buffer.from(trimmed, 'base64')
  const schema = wellKnown().FileDescriptorProtoSchema
  try {
    checkWireFormat(schema, bytes, new Budget('The descriptor is too complex'))
    return runtime().fromBinary(schema, bytes)
  } catch (error) {
    if (error instanceof RefusalError && error.reason === 'limit-exceeded') throw error
    throw invalidSchema('The schema is neither the text of a .proto file nor a FileDescriptorProto in base64')
  }
}

/** A descriptor is printed and parsed again, so that both forms pass the same checks. */
function textOf(proto: FileDescriptorProto, customOptions: ProtoFile['customOptions'] = new Map()): string {
  return printProto({ proto, customOptions, writtenNames: new Map() }, { qualifies: true, sorts: false })
}
