import { integerOf, isJsonObject, numberOf, wholeNumberOf } from '../json-text.ts'
import { Budget, checkDataSize, checkDepth } from '../limits.ts'
import { invalidData, RefusalError, shown } from '../refusal.ts'
import { isAmbiguous, isNonFinite, isWrappedNonFinite, jsonTypeOf } from './decode.ts'
import {
  type AvroType,
  decimalScale,
  type Field,
  packedZero,
  type RecordType,
  typeName,
  type UnionType,
} from './model.ts'

/** The reverse of `decodeAvro`. It also takes the unions of Avro's JSON encoding, and fills in defaults. */
export function encodeAvro(type: AvroType, value: unknown): Buffer {
  const encoder = new Encoder()
  encoder.value(type, value, '', 0)
  return Buffer.concat(encoder.parts)
}

/** An attempt that fails builds an error, which costs as much as this many values. */
const failedAttemptSteps = 50

class Encoder {
  readonly parts: Buffer[] = []
  readonly #budget = new Budget('The data has too many values')
  #size = 0
  /** Set inside a field's default. A schema writes a decimal as a string of bytes, and never wraps a union's value. */
  #isInDefault = false

  value(type: AvroType, value: unknown, path: string, depth: number): void {
    this.#budget.spend()
    checkDepth(depth, 'The data')
    if (type.kind === 'union') {
      this.#union(type, value, path, depth)
    } else if (type.kind === 'record') {
      this.#record(type, value, path, depth)
    } else if (type.kind === 'array') {
      if (!Array.isArray(value)) throw mismatch(path, value, 'a list')
      if (value.length > 0) this.#long(value.length)
      for (const [index, item] of value.entries()) this.value(type.items, item, `${path}[${index}]`, depth + 1)
      this.#long(0)
    } else if (type.kind === 'map') {
      if (!isJsonObject(value)) throw mismatch(path, value, 'an object')
      const entries = Object.entries(value)
      this.#budget.spend(entries.length)
      if (entries.length > 0) this.#long(entries.length)
      for (const [key, item] of entries) {
        this.#string(key, childPath(path, key))
        this.value(type.values, item, childPath(path, key), depth + 1)
      }
      this.#long(0)
    } else {
      this.#scalar(type, value, path)
    }
  }

  #record(type: RecordType, value: unknown, path: string, depth: number): void {
    if (!isJsonObject(value)) throw mismatch(path, value, `an object with the fields of ${type.fullName}`)
    const keys = Object.keys(value)
    this.#budget.spend(keys.length)
    const unknown = keys.find((key) => !type.fields.has(key))
    if (unknown !== undefined) {
      throw invalidData(
        `Field ${childPath(path, unknown)} is not in the schema: expected ${shown([...type.fields.keys()])}`,
      )
    }
    for (const field of type.fields.values()) {
      const fieldPath = childPath(path, field.name)
      if (Object.hasOwn(value, field.name)) this.value(field.type, value[field.name], fieldPath, depth + 1)
      else this.#default(field, fieldPath, depth + 1)
    }
  }

  #default(field: Field, path: string, depth: number): void {
    if (field.default === undefined) throw invalidData(`Field ${path} is missing, and has no default`)
    const wasInDefault = this.#isInDefault
    this.#isInDefault = true
    try {
      this.value(field.type, field.default, path, depth)
    } finally {
      this.#isInDefault = wasInDefault
    }
  }

  /** Takes the first reading of the value that fits: plain, or wrapped in the name of a branch. */
  #union(type: UnionType, value: unknown, path: string, depth: number): void {
    this.#budget.spend(type.branches.length >> 2)
    const entries = isJsonObject(value) ? Object.entries(value) : []
    const [name, inner] = entries.length === 1 ? entries[0]! : []
    // `1200.0` fits a long too, but its spelling chooses a double if there is one.
    const comesLast = ({ kind }: AvroType) =>
      Number((kind === 'int' || kind === 'long') && integerOf(value) === undefined)
    const plain = type.branches
      .filter((branch) => mayHold(branch, value))
      .sort((left, right) => comesLast(left) - comesLast(right))
      .map((branch) => ({ branch, value }))
    const wrapped = type.branches
      .filter((branch) => typeName(branch) === name)
      .map((branch) => ({ branch, value: inner }))
    const partCount = this.parts.length
    const size = this.#size
    let firstError: unknown
    const prefersWrapped = !this.#isInDefault && (isAmbiguous(type) || isWrappedNonFinite(type, value))
    for (const attempt of prefersWrapped ? [...wrapped, ...plain] : [...plain, ...wrapped]) {
      try {
        this.#long(type.branches.indexOf(attempt.branch))
        this.value(attempt.branch, attempt.value, path, depth)
        return
      } catch (error) {
        if (!(error instanceof RefusalError) || error.reason !== 'invalid-data') throw error
        this.#budget.spend(failedAttemptSteps)
        firstError ??= error
        this.parts.length = partCount
        this.#size = size
      }
    }
    throw firstError ?? mismatch(path, value, type.branches.map(typeName).join(' or '))
  }

  #scalar(type: AvroType, value: unknown, path: string): void {
    switch (type.kind) {
      case 'boolean':
        if (typeof value !== 'boolean') throw mismatch(path, value, 'true or false')
        this.#write(Buffer.of(Number(value)))
        break
      case 'int':
      case 'long': {
        const bits = type.kind === 'int' ? 32 : 64
        const integer = wholeNumberOf(value)
        if (integer === undefined || BigInt.asIntN(bits, integer) !== integer) {
          throw mismatch(path, value, `a whole number of ${bits} bits`)
        }
        this.#long(integer)
        break
      }
      case 'float':
      case 'double': {
        const isQuoted = isNonFinite(value) || (this.#isInDefault && typeof value === 'string')
        const number = isQuoted ? Number(value) : numberOf(value)
        if (number === undefined) throw mismatch(path, value, 'a number')
        if (!isNonFinite(value) && !Number.isFinite(type.kind === 'float' ? Math.fround(number) : number)) {
          throw mismatch(path, value, `a number in the range of a ${type.kind}`)
        }
        const bytes = Buffer.allocUnsafe(type.kind === 'float' ? 4 : 8)
        if (type.kind === 'float') bytes.writeFloatLE(number)
        else bytes.writeDoubleLE(number)
        this.#write(bytes)
        break
      }
      case 'string':
        if (typeof value !== 'string') throw mismatch(path, value, 'a string')
        this.#string(value, path)
        break
      case 'enum': {
        this.#budget.spend(type.symbols.length >> 6)
        const index = type.symbols.indexOf(value as string)
        if (index < 0) throw mismatch(path, value, `one of ${shown(type.symbols)}`)
        this.#long(index)
        break
      }
      case 'bytes':
        this.#sized(bytesOf(type, value, path, this.#isInDefault))
        break
      case 'fixed': {
        checkDataSize(type.size)
        const bytes = bytesOf(type, value, path, this.#isInDefault)
        if (bytes.length !== type.size) throw mismatch(path, value, `${type.size} bytes`)
        this.#write(bytes)
        break
      }
      default:
        if (value !== null) throw mismatch(path, value, 'null')
    }
  }

  #string(text: string, path: string): void {
    if (!text.isWellFormed()) throw mismatch(path, text, 'a string without half of a surrogate pair')
    this.#sized(Buffer.from(text))
  }

  #sized(bytes: Buffer): void {
    this.#long(bytes.length)
    this.#write(bytes)
  }

  #long(value: number | bigint): void {
    const bytes: number[] = []
    let rest = (BigInt(value) << 1n) ^ (BigInt(value) >> 63n)
    for (; rest >= 0x80n; rest >>= 7n) bytes.push(Number(rest & 0x7fn) | 0x80)
    this.#write(Buffer.from([...bytes, Number(rest)]))
  }

  #write(bytes: Buffer): void {
    this.#budget.spend(bytes.length >> 10)
    this.#size += bytes.length
    checkDataSize(this.#size)
    this.parts.push(bytes)
  }
}

function mayHold(branch: AvroType, value: unknown): boolean {
  if (value === null) return branch.kind === 'null'
  if (Array.isArray(value)) return branch.kind === 'array'
  if (numberOf(value) !== undefined) return jsonTypeOf(branch) === 'number'
  if (branch.kind === 'float' || branch.kind === 'double') return isNonFinite(value)
  return jsonTypeOf(branch) === typeof value || (typeof value === 'string' && decimalScale(branch) !== undefined)
}

function bytesOf(type: AvroType, value: unknown, path: string, isDefault: boolean): Buffer {
  const scale = decimalScale(type)
  if (scale !== undefined && typeof value !== 'string') return decimalBytes(type, scale, value, path)
  // Avro's JSON has a decimal as a string of bytes, so "12" could mean 12 or 0x3132. A default always means bytes, but
  // one such as "0.00" is a common mistake.
  if (scale !== undefined && (!isDefault || /^-?\d+\.\d+$/.test(value as string))) {
    throw mismatch(path, value, 'a number without quotes')
  }
  const zero = packedZero(type)
  if (zero !== undefined && !isDefault && typeof value === 'string' && /^[ -~]*$/.test(value)) {
    throw mismatch(path, value, `the bytes of its logical type instead of text, such as ${shown(zero)} for zero`)
  }
  if (typeof value === 'string' && !/[\u0100-\uffff]/.test(value)) return Buffer.from(value, 'latin1')
  throw mismatch(path, value, 'a string with one character up to \\u00ff for each byte')
}

/** The unscaled number in two's complement, with the most significant byte first. */
function decimalBytes(type: AvroType, scale: number, value: unknown, path: string): Buffer {
  const precision = ('attributes' in type && numberOf(type.attributes.precision)) || 0
  const unscaled = unscaledOf(value, scale)
  if (unscaled === undefined || String(unscaled).replace('-', '').length > precision) {
    throw mismatch(path, value, `a number of up to ${precision} digits, ${scale} of them after the point`)
  }
  const neededSize = ((unscaled < 0n ? ~unscaled : unscaled).toString(2).length >> 3) + 1
  const size = Math.max(neededSize, type.kind === 'fixed' ? type.size : 0)
  return Buffer.from(
    BigInt.asUintN(size * 8, unscaled)
      .toString(16)
      .padStart(size * 2, '0'),
    'hex',
  )
}

/** The number times ten to the power of `scale`, if that is a whole number. */
function unscaledOf(value: unknown, scale: number): bigint | undefined {
  const parts = /^(-?\d{1,1000})(?:\.(\d{1,1000}))?(?:e([+-]?\d{1,3}))?$/i.exec(JSON.stringify(value))
  if (parts === null) return undefined
  const [, whole, fraction = '', exponent = '0'] = parts
  const digits = BigInt(whole + fraction)
  const shift = scale + Number(exponent) - fraction.length
  const factor = 10n ** BigInt(Math.abs(shift))
  if (shift >= 0) return digits * factor
  return digits % factor === 0n ? digits / factor : undefined
}

function childPath(path: string, name: string): string {
  return path === '' ? name : `${path}.${name}`
}

function mismatch(path: string, value: unknown, expected: string): RefusalError {
  const given = isJsonObject(value) ? 'an object' : Array.isArray(value) ? 'a list' : shown(value)
  return invalidData(`${path === '' ? 'The data' : `Field ${path}`} is ${given}: expected ${expected}`)
}
