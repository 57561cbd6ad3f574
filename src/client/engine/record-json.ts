import { isUtf8 } from 'node:buffer'
import { isBase64, plainJsonValue, UsageError } from '../../foundation/base/index.ts'
import type { HeaderInput, RecordHeader, RecordHeaders } from '../../foundation/protocol/index.ts'
import type { FetchedRecord } from './consumer/batches.ts'

/** Bytes that are not UTF-8 are in `valueBase64`, and `value` is absent. */
interface ValueJson {
  readonly value?: string | null
  readonly valueBase64?: string
}

export interface RecordJson extends ValueJson {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly timestamp: number
  readonly key?: string | null
  readonly keyBase64?: string
  readonly headers?: readonly (ValueJson & { readonly key: string })[]
  /** The number of headers beyond `maxPrintedHeaders`. Absent if `headers` has them all. */
  readonly omittedHeaders?: number
}

/** A command prints this many headers of a record. An uncompressed batch of the default 1 MiB holds half as many. */
const maxPrintedHeaders = 1_000_000

/** The printed form of each header up to `maxPrintedHeaders`. */
function printedHeaders<Printed>(headers: RecordHeaders, print: (header: RecordHeader) => Printed): Printed[] {
  const printed: Printed[] = []
  for (const header of headers) if (printed.push(print(header)) === maxPrintedHeaders) break
  return printed
}

/** A text for each printed header, and a last one that counts the headers that are left out. */
export function headerTexts(headers: RecordHeaders, textOf: (header: RecordHeader) => string): string[] {
  const texts = printedHeaders(headers, textOf)
  if (texts.length < headers.length) texts.push(`(and ${headers.length - texts.length} more headers)`)
  return texts
}

export function recordJson({ topic, partition, offset, timestamp, key, value, headers }: FetchedRecord): RecordJson {
  return {
    topic,
    partition,
    offset,
    timestamp,
    ...shownBytes('key', key),
    ...shownBytes('value', value),
    ...(headers.length === 0
      ? {}
      : { headers: printedHeaders(headers, (each) => ({ key: each.key, ...shownBytes('value', each.value) })) }),
    ...(headers.length > maxPrintedHeaders && { omittedHeaders: headers.length - maxPrintedHeaders }),
  }
}

function shownBytes(name: string, bytes: Buffer | null): Record<string, string | null> {
  if (bytes === null) return { [name]: null }
  return isUtf8(bytes) ? { [name]: bytes.toString() } : { [`${name}Base64`]: bytes.toString('base64') }
}

interface RecordContent {
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: readonly HeaderInput[]
}

/** The reverse of `recordJson`; parse with `parseExactJson`. `location` names the record in errors. Throws `UsageError`. */
export function recordContentOf(fields: Record<string, unknown>, location: string): RecordContent {
  return {
    key: bytesOf(fields, 'key', location),
    value: bytesOf(fields, 'value', location),
    headers: headersOf(fields.headers, location),
  }
}

function bytesOf(fields: Record<string, unknown>, name: string, location: string): Buffer | null {
  const base64 = fields[`${name}Base64`]
  const value = fields[name]
  if (base64 !== undefined) {
    const isUsable = typeof base64 === 'string' && isBase64(base64) && value === undefined
    if (!isUsable) throw badField(location, `${name}Base64`, `base64, without ${name}`)
    return Buffer.from(base64, 'base64')
  }
  return textBytes(value)
}

function textBytes(value: unknown): Buffer | null {
  if (value === undefined || value === null) return null
  return Buffer.from(typeof value === 'string' ? value : JSON.stringify(value))
}

/** A list as `recordJson` writes it, or an object of names and texts. */
function headersOf(value: unknown, location: string): readonly HeaderInput[] {
  if (value === undefined || value === null) return []
  const allowed = 'an object of strings, or a list of {"key", "value"}'
  if (typeof plainJsonValue(value) !== 'object') throw badField(location, 'headers', allowed)
  if (!Array.isArray(value)) {
    return Object.entries(value).map(([key, each]) => ({ key, value: textBytes(each) }))
  }
  return value.map((header: unknown) => {
    const fields = (typeof header === 'object' && header !== null ? header : {}) as Record<string, unknown>
    if (typeof fields.key !== 'string') throw badField(location, 'headers', allowed)
    return { key: fields.key, value: bytesOf(fields, 'value', location) }
  })
}

export function badField(location: string, field: string, allowed: string): UsageError {
  return new UsageError(`${location}: ${field}: expected ${allowed}`)
}
