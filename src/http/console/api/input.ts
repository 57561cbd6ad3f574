import { parseExactJson, plainJsonValue, UsageError } from '../../../foundation/base/index.ts'

/** The longest string of Kafka's protocol. */
const maxTextBytes = 32_767
const maxInt32 = 2 ** 31 - 1

/** The JSON object that a call was sent. Each method throws `UsageError` for a field of the wrong type. */
export class Input {
  readonly fields: Readonly<Record<string, unknown>>

  static parse(text: string): Input {
    try {
      return new Input(parseExactJson(text))
    } catch (cause) {
      throw new UsageError('The request is not a JSON object', { cause })
    }
  }

  private constructor(value: unknown) {
    if (typeof plainJsonValue(value) !== 'object' || value === null) throw new UsageError('Expected a JSON object')
    this.fields = value as Record<string, unknown>
  }

  has(name: string): boolean {
    return this.fields[name] !== undefined
  }

  flag(name: string): boolean {
    return this.fields[name] === true
  }

  text(name: string, fallback?: string): string {
    const value = this.fields[name] ?? fallback
    if (typeof value === 'string' && Buffer.byteLength(value) <= maxTextBytes) return value
    throw new UsageError(`${name}: expected text of up to ${maxTextBytes} bytes`)
  }

  number(name: string, max = maxInt32): number {
    const value = plainJsonValue(this.fields[name])
    if (typeof value === 'number' && Number.isInteger(value) && value >= 0 && value <= max) return value
    throw new UsageError(`${name}: expected a whole number from 0 to ${max}`)
  }

  oneOf<Name extends string>(name: string, allowed: readonly Name[], fallback?: Name): Name {
    const value = this.fields[name] ?? fallback
    if (allowed.includes(value as Name)) return value as Name
    throw new UsageError(`${name}: expected one of ${allowed.join(', ')}`)
  }

  offset(name: string): number {
    return this.number(name, Number.MAX_SAFE_INTEGER)
  }

  list(name: string): Input[] {
    const value = this.fields[name]
    if (Array.isArray(value)) return value.map((each) => new Input(each))
    throw new UsageError(`${name}: expected a list`)
  }
}
