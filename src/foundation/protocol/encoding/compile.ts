import { assert } from '../../base/index.ts'
import { UnsupportedFieldError } from '../encoding-errors.ts'
import {
  type FixedField,
  type FixedType,
  fixedFieldHelpers,
  fixedTypes,
  readRunSource,
  writeRunSource,
} from './fixed-fields.ts'
import { cutToFit } from './long-strings.ts'
import type { Reader } from './reader.ts'
import type { Field, Fields } from './schema.ts'
import { inRange } from './versions.ts'
import type { Writer } from './writer.ts'

/**
 * Turns a declaration into one reading and one writing function for one version, as JavaScript source. Generated code
 * reads a struct into local variables and makes the object in one literal, so all objects of a kind have one shape and
 * no field is looked up by name: several times faster than interpreting the declaration. The source holds names and
 * defaults from declarations, never anything from the wire. `fixed-fields.ts` writes the source for numbers and booleans.
 *
 * For `topics: array({ name: string(), index: int32(), errorCode: int16() })` in a flexible version it writes, in short:
 *
 *     function readArray$topics(r) {
 *       const n = r.compactArrayLength(8)
 *       const a = new Array(n)
 *       for (let i = 0; i < n; i++) a[i] = read$topics(r)
 *       return a
 *     }
 *     function read$topics(r) {
 *       const { view } = r
 *       let at
 *       const $name = r.compactString()
 *       at = r.takeRun(6, constant0)
 *       const $index = view.getInt32(at)
 *       const $errorCode = view.getInt16(at + 4)
 *       r.skipTags()
 *       return { name: $name, index: $index, errorCode: $errorCode }
 *     }
 *     function write$topics(w, v) {
 *       const { name: $name = '' } = v
 *       w.compactString($name)
 *       const { index: $index = 0 } = v
 *       const { errorCode: $errorCode = 0 } = v
 *       const at = w.room(7), view = w.view
 *       view.setInt32(at, $index)
 *       view.setInt16(at + 4, $errorCode)
 *       view.setInt8(at + 6, 0) // no tagged fields
 *     }
 */
export interface Codec {
  readonly read: (reader: Reader) => unknown
  readonly write: (writer: Writer, value: unknown) => void
}

export function compileCodec(name: string, fields: Fields, version: number, flexible: boolean): Codec {
  const source = new CodecSource(name, version, flexible)
  source.addReader('', fields)
  source.addWriter('', fields)
  const unsupported = (field: string): never => {
    throw new UnsupportedFieldError(field, version)
  }
  const helpers = { ...fixedFieldHelpers, unsupported, cutToFit, empty: Buffer.alloc(0) }
  return new Function(...Object.keys(helpers), source.text())(...Object.values(helpers)) as Codec
}

/** The source for writing a tagged field. */
interface TaggedField {
  readonly tag: number
  /** Undefined if the size varies. */
  readonly type: FixedType | undefined
  /** The variable that has the value. */
  readonly value: string
  /** The variable that tells whether the value differs from its default. */
  readonly isSet: string
  readonly differs: string
  readonly write: string
}

/**
 * Writes the JavaScript that reads and writes one version of one message, with a function for each structure. A field that
 * this version lacks is not read, and so no request pays for tests of its version.
 *
 * A `path` names a structure within the message, and becomes a part of its functions' names. A `run` collects adjacent
 * fields of a fixed size, until another kind of field ends it.
 *
 * In the generated source, `r` is the Reader, `w` the Writer and `v` the value to write. `view` is the DataView of the
 * memory, and `at` the position of a run in it.
 */
class CodecSource {
  readonly #name: string
  readonly #version: number
  readonly #flexible: boolean
  readonly #functions: string[] = []

  constructor(name: string, version: number, flexible: boolean) {
    this.#name = name
    this.#version = version
    this.#flexible = flexible
  }

  text(): string {
    return `'use strict'\n${this.#functions.join('\n')}\nreturn { read, write }`
  }

  /** `path`: where the struct is in the message, `$topics$partitions`; empty for the message itself. */
  addReader(path: string, fields: Fields): void {
    const lines: string[] = []
    const results: string[] = []
    const tagged: string[] = []
    const run: FixedField[] = []
    for (const [name, field] of Object.entries(fields)) {
      if (!this.#has(field)) {
        results.push(`${name}: ${this.#defaultOf(field)}`)
        continue
      }
      results.push(`${name}: $${name}`)
      const type = fixedTypes[field.kind]
      if (field.tag !== undefined) {
        lines.push(`let $${name} = ${this.#defaultOf(field)}`)
        tagged.push(`case ${field.tag}: $${name} = ${this.#readSource(`${path}$${name}`, field)}; break`)
      } else if (type !== undefined) run.push({ type, value: `$${name}` })
      else lines.push(this.#endReadRun(run), `const $${name} = ${this.#readSource(`${path}$${name}`, field)}`)
    }
    lines.push(this.#endReadRun(run))
    if (this.#flexible) {
      lines.push(
        tagged.length === 0
          ? 'r.skipTags()'
          : `for (let count = r.tagCount(); count > 0; count--) {
              const tag = r.uvarint(), size = r.tagSize(), end = r.position + size
              switch (tag) { ${tagged.join('\n')}\n default: r.take(size) }
              r.expectPosition(end)
            }`,
      )
    }
    lines.push(`return { ${results.join(', ')} }`)
    this.#functions.push(`function read${path}(r) {\nconst { view } = r\nlet at\n${lines.join('\n')}\n}`)
  }

  /** Returns the source that reads the fields of `run`, and empties it. */
  #endReadRun(run: FixedField[]): string {
    if (run.length === 0) return ''
    const sizes = this.#constant(`[${run.map(({ type }) => type.bytes).join(', ')}]`)
    return readRunSource(run.splice(0), sizes)
  }

  /** Returns the source that writes the fields of `run`, and empties it. */
  #endWriteRun(run: FixedField[]): string {
    return writeRunSource(run.splice(0))
  }

  /** Messages are read-only, so all share one frozen object for a struct that is left out. */
  #defaultOf(field: Field): string {
    return field.kind === 'struct' ? this.#constant(frozenDefaultSource(field)) : defaultSource(field)
  }

  /** Declares a constant outside the functions, and returns its name. */
  #constant(value: string): string {
    const name = `constant${this.#functions.length}`
    this.#functions.push(`const ${name} = ${value}`)
    return name
  }

  addWriter(path: string, fields: Fields): void {
    const lines: string[] = []
    const tagged: TaggedField[] = []
    const run: FixedField[] = []
    for (const [name, field] of Object.entries(fields)) {
      const label = JSON.stringify(`${this.#name}${path.replaceAll('$', '.')}.${name}`)
      if (!this.#has(field)) {
        if (!field.ignorable) {
          const differs = this.#differsSource(`${path}$${name}`, field, `v.${name}`)
          lines.push(`if (v.${name} !== undefined && ${differs}) unsupported(${label})`)
        }
        continue
      }
      lines.push(`const { ${name}: $${name} = ${this.#defaultOf(field)} } = v`)
      const mayBeNull = inRange(field.nullable, this.#version)
      if (field.nullable !== undefined && !mayBeNull) lines.push(`if ($${name} === null) unsupported(${label})`)
      const write = this.#writeSource(`${path}$${name}`, field, `$${name}`)
      const type = fixedTypes[field.kind]
      if (field.tag !== undefined) {
        const differs = this.#differsSource(`${path}$${name}`, field, `$${name}`)
        tagged.push({ tag: field.tag, type, value: `$${name}`, isSet: `isSet$${name}`, differs, write })
      } else if (type !== undefined) run.push({ type, value: `$${name}` })
      else lines.push(this.#endWriteRun(run), write)
    }
    lines.push(this.#flexible ? writeTagsSource(run, tagged) : writeRunSource(run))
    this.#functions.push(`function write${path}(w, v) {\n${lines.join(';\n')}\n}`)
  }

  #has(field: Field): boolean {
    return inRange(field.versions, this.#version)
  }

  /** `uuid`, `compactNullableString`: the method of Reader or Writer for a field that is no number, struct or array. */
  #method(field: Field): string {
    const nullable = inRange(field.nullable, this.#version)
    if (field.kind !== 'string' && field.kind !== 'bytes') return field.kind
    const name = nullable ? `nullable${capitalized(field.kind)}` : field.kind
    return this.#flexible ? `compact${capitalized(name)}` : name
  }

  #readSource(path: string, field: Field): string {
    const type = fixedTypes[field.kind]
    if (type !== undefined) return type.read(`r.take(${type.bytes})`)
    switch (field.kind) {
      case 'struct': {
        this.addReader(path, field.fields)
        return inRange(field.nullable, this.#version) ? `(r.structPresent() ? read${path}(r) : null)` : `read${path}(r)`
      }
      case 'array':
        this.addReader(path, field.fields)
        this.#addArrayReader(path, field, `read${path}(r)`, this.#minBytesOf(field.fields), true)
        return `readArray${path}(r)`
      case 'arrayOf': {
        const element = elementOf(field)
        const charged = element.kind === 'string' || element.kind === 'bytes' || element.kind === 'uuid'
        this.#addArrayReader(path, field, this.#readSource(path, element), this.#minBytes(element), charged)
        return `readArray${path}(r)`
      }
      case 'records':
        return this.#flexible ? 'r.compactNullableBytes()' : 'r.nullableBytes()'
      default:
        return `r.${this.#method(field)}()`
    }
  }

  #addArrayReader(path: string, field: Field, element: string, minBytes: number, charged: boolean): void {
    const onNull = inRange(field.nullable, this.#version) ? 'return null' : 'r.unexpectedNullArray()'
    this.#functions.push(`function readArray${path}(r) {
      const n = r.${this.#flexible ? 'compactArrayLength' : 'arrayLength'}(${minBytes})
      if (n < 0) ${onNull}
      ${charged ? 'r.chargeObjects(n)' : ''}
      const a = new Array(n), { view } = r
      for (let i = 0; i < n; i++) a[i] = ${element}
      return a
    }`)
  }

  #writeSource(path: string, field: Field, value: string): string {
    const type = fixedTypes[field.kind]
    if (type !== undefined) return writeRunSource([{ type, value }])
    // An error message may quote a name that is as long as a string can be.
    if (/errorMessage$/i.test(path)) return `w.${this.#method(field)}(cutToFit(${value}))`
    switch (field.kind) {
      case 'struct': {
        this.addWriter(path, field.fields)
        const write = `write${path}(w, ${value})`
        if (!inRange(field.nullable, this.#version)) return write
        return `if (${value} === null) w.byte(-1); else { w.byte(1); ${write} }`
      }
      case 'array': {
        this.addWriter(path, field.fields)
        const copy = field.isCacheable ? `if (${value}[i].encoded !== undefined) w.raw(${value}[i].encoded); else ` : ''
        const write = this.#writeArraySource(value, `{ ${copy}write${path}(w, ${value}[i]) }`)
        if (!field.isLong) return write
        return `if (Array.isArray(${value})) { ${write} } else w.encodedArray(${value}, ${this.#flexible})`
      }
      case 'arrayOf':
        return this.#writeArraySource(value, this.#writeSource(path, elementOf(field), `${value}[i]`))
      case 'records':
        return `w.${this.#flexible ? 'compactRecords' : 'records'}(${value})`
      default:
        return `w.${this.#method(field)}(${value})`
    }
  }

  /** Null arrives here only where the version has it: `addWriter` refused it otherwise. */
  #writeArraySource(value: string, element: string): string {
    const count = this.#flexible
      ? `w.uvarint(${value} === null ? 0 : ${value}.length + 1)`
      : `w.int32(${value} === null ? -1 : ${value}.length)`
    return `${count}; if (${value} !== null) for (let i = 0; i < ${value}.length; i++) ${element}`
  }

  /** An expression: does `value` differ from the field's default? */
  #differsSource(path: string, field: Field, value: string): string {
    switch (field.kind) {
      case 'array':
      case 'arrayOf':
      case 'bytes':
        return field.default === null ? `${value} !== null` : `(${value} === null || ${value}.length !== 0)`
      case 'struct': {
        if (field.default === null) return `${value} !== null`
        const inner = Object.entries(field.fields).map(([name, f]) => {
          const differs = this.#differsSource(`${path}$${name}`, f, `x.${name}`)
          return `(x.${name} !== undefined && ${differs})`
        })
        this.#functions.push(`function differs${path}(x) { return ${inner.join(' || ')} }`)
        return `differs${path}(${value})`
      }
      case 'float64':
        // With !==, a tagged -0 would be left out and read back as 0.
        return `!Object.is(${value}, ${defaultSource(field)})`
      default:
        return `${value} !== ${defaultSource(field)}`
    }
  }

  #minBytesOf(fields: Fields): number {
    let bytes = this.#flexible ? 1 : 0
    for (const field of Object.values(fields)) {
      if (this.#has(field) && field.tag === undefined) bytes += this.#minBytes(field)
    }
    assert(bytes > 0, `an element of an array in ${this.#name} takes at least a byte`)
    return bytes
  }

  #minBytes(field: Field): number {
    switch (field.kind) {
      case 'uuid':
        return 16
      case 'string':
        return this.#flexible ? 1 : 2
      case 'bytes':
      case 'records':
      case 'array':
      case 'arrayOf':
        return this.#flexible ? 1 : 4
      case 'struct':
        return inRange(field.nullable, this.#version) ? 1 : this.#minBytesOf(field.fields)
      default:
        return fixedTypes[field.kind]!.bytes
    }
  }
}

/** The end of a struct in a flexible version: its last run, the number of tagged fields that are set, and those fields. */
function writeTagsSource(run: readonly FixedField[], tagged: readonly TaggedField[]): string {
  const sorted = tagged.toSorted((a, b) => a.tag - b.tag)
  assert(sorted.length < 0x80, 'the varint that counts the tags is one byte')
  const count = sorted.map(({ isSet }) => `(${isSet} ? 1 : 0)`).join(' + ') || 0
  return [
    ...sorted.map(({ isSet, differs }) => `const ${isSet} = ${differs}`),
    writeRunSource([...run, byteOf(`(${count})`)]),
    ...sorted.map((field) => `if (${field.isSet}) { ${writeTaggedSource(field)} }`),
  ].join('\n')
}

/** The tag, the size of the value, and the value. They are one run if the size is fixed and the tag's varint is one byte. */
function writeTaggedSource({ tag, type, value, write }: TaggedField): string {
  if (type === undefined || tag >= 0x80) return `const at = w.beginTag(${tag}); ${write}; w.endTag(at)`
  return writeRunSource([byteOf(tag), byteOf(type.bytes), { type, value }])
}

function byteOf(value: string | number): FixedField {
  return { type: fixedTypes.int8!, value: `${value}` }
}

function elementOf(field: Field): Field {
  assert(field.element !== undefined, 'an array of plain values has an element')
  return field.element
}

function defaultSource(field: Field, innerSource: (inner: Field) => string = defaultSource): string {
  const value = field.default
  if (value === null) return 'null'
  switch (field.kind) {
    case 'int64Wide':
      return `${String(value)}n`
    case 'bytes':
      return 'empty'
    case 'array':
    case 'arrayOf':
      return '[]'
    case 'struct': {
      const inner = Object.entries(field.fields).map(([name, f]) => `${name}: ${innerSource(f)}`)
      return `{ ${inner.join(', ')} }`
    }
    default:
      return JSON.stringify(value)
  }
}

/** Freezes the structs and arrays at every depth. */
function frozenDefaultSource(field: Field): string {
  const source = defaultSource(field, frozenDefaultSource)
  return ['struct', 'array', 'arrayOf'].includes(field.kind) ? `Object.freeze(${source})` : source
}

function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1)
}
