import { isUtf8 } from 'node:buffer'
import { badField, type FetchedRecord, headerTexts, recordContentOf, recordJson } from '../../client/engine/index.ts'
import { messageOf, parseExactJson, plainJsonValue } from '../../foundation/base/index.ts'
import type { RecordInput } from '../../foundation/protocol/index.ts'
import type { DecodedParts, RecordPart } from '../../foundation/schemas/index.ts'
import { UsageError } from '../exit.ts'
import { timeText } from '../terminal/output.ts'
import { printable, printableJson, printableLines } from '../terminal/table.ts'
import { type DataFormat, formatData, jsonOf, parseData } from './data-format.ts'

export interface PrintedRecord extends FetchedRecord {
  /** Set for the format `schema`. */
  readonly decoded?: DecodedParts
}

/** The record of an input line, with its partition if the line names one. */
export interface LineRecord {
  readonly record: RecordInput
  readonly partition: number | undefined
}

export interface LineFormat {
  /** The text between key and value; undefined: a line is a value. */
  readonly keySeparator: string | undefined
  /** The key of every record that has none of its own. */
  readonly key: Buffer | null
  readonly keyFormat: DataFormat
  readonly valueFormat: DataFormat
  /** A key or value equal to this text is null. Undefined disables that. */
  readonly nullText: string | undefined
  /** Headers added to every record, before those of its line. */
  readonly headers: NonNullable<RecordInput['headers']>
  /** For lines that say no time of their own; milliseconds since 1970. */
  readonly now: () => number
}

/** A line is a value, or a key and a value. `location` names the line in errors. Throws `UsageError`. */
export function parseTextLine(line: Buffer, location: string, format: LineFormat): LineRecord {
  const { keySeparator, headers } = format
  const timestamp = format.now()
  const parsed = (part: Buffer, as: DataFormat, what: string) => {
    if (format.nullText !== undefined && part.equals(Buffer.from(format.nullText))) return null
    return parseData(part, as, `${what} of ${location}`)
  }
  if (keySeparator === undefined) {
    const value = parsed(line, format.valueFormat, 'The value')
    return { record: { timestamp, key: format.key, value, headers }, partition: undefined }
  }
  const at = line.indexOf(keySeparator)
  if (at < 0) throw new UsageError(`${location} has no ${JSON.stringify(keySeparator)} between a key and a value`)
  const [keyBytes, valueBytes] = [line.subarray(0, at), line.subarray(at + Buffer.byteLength(keySeparator))]
  if (csvSeparators.has(keySeparator) && (isOpenQuote(keyBytes) || isOpenQuote(valueBytes))) {
    throw new UsageError(
      `${location} has a quoted CSV cell with a separator or a line break in it. --key-separator does not read quotes: convert the file to JSON lines, and use --json`,
    )
  }
  const key = parsed(keyBytes, format.keyFormat, 'The key')
  const value = parsed(valueBytes, format.valueFormat, 'The value')
  return { record: { timestamp, key, value, headers }, partition: undefined }
}

const csvSeparators: ReadonlySet<string> = new Set([',', ';', '\t'])

/** True if the part begins with a quote that it never closes. CSV doubles a quote inside a cell, and JSON escapes it. */
function isOpenQuote(part: Buffer): boolean {
  if (part[0] !== 0x22) return false
  const rest = part.toString('latin1', 1)
  return !rest.replaceAll('""', '').includes('"') && !rest.endsWith('\\""')
}

/**
 * A line is a JSON object as `formatJson` writes it: `value` or `valueBase64`, and where wanted `key` or `keyBase64`, `headers`,
 * `partition` and `timestamp`. A value that is no text is taken as its JSON text; null, or none, is a tombstone. Other
 * fields (`topic`, `offset`) are ignored, so that consumed records can be produced again. Throws `UsageError`.
 */
export function parseJsonLine(line: Buffer, location: string, format: LineFormat): LineRecord {
  const fields = parseObject(line, location)
  // A value under another name would become a null, which deletes its key.
  const other = Object.keys(fields).find((name) => !jsonFields.has(name))
  if (other !== undefined) throw badField(location, other, `only ${[...jsonFields].join(', ')}`)
  const partition = plainJsonValue(fields.partition)
  const timestamp = plainJsonValue(fields.timestamp)
  if (partition !== undefined && !isNaturalNumber(partition)) throw badField(location, 'partition', 'a number from 0')
  if (timestamp !== undefined && timestamp !== -1 && !isNaturalNumber(timestamp)) {
    throw badField(location, 'timestamp', 'milliseconds since 1970, or -1 for none')
  }
  const content = recordContentOf(fields, location)
  const partOf = (part: RecordPart) => {
    const [plain, base64, decoded] = [fields[part], fields[`${part}Base64`], fields[`${part}Decoded`]]
    if (format[`${part}Format`] !== 'schema') {
      if (decoded === undefined || plain !== undefined || base64 !== undefined) return content[part]
      throw new UsageError(`${location}: ${part}Decoded needs --${part}-format schema`)
    }
    if (decoded !== undefined) return Buffer.from(JSON.stringify(decoded))
    if (base64 !== undefined)
      throw badField(location, `${part}Base64`, `${part} or ${part}Decoded with the format schema`)
    return plain === undefined || plain === null ? null : Buffer.from(JSON.stringify(plain))
  }
  const hasKey = [fields.key, fields.keyBase64, fields.keyDecoded].some((field) => field !== undefined)
  return {
    record: {
      timestamp: timestamp ?? format.now(),
      key: hasKey ? partOf('key') : format.key,
      value: partOf('value'),
      headers: [...format.headers, ...content.headers],
    },
    partition,
  }
}

/** The fields that `formatJson` writes. Topic and offset are ignored on input. */
const jsonFields: ReadonlySet<string> = new Set([
  'key',
  'keyBase64',
  'keyDecoded',
  'value',
  'valueBase64',
  'valueDecoded',
  'headers',
  'timestamp',
  'partition',
  'topic',
  'offset',
])

/** `name=value` of a command line. Throws `UsageError`. */
export function parseHeader(text: string): { readonly key: string; readonly value: Buffer } {
  const equals = text.indexOf('=')
  if (equals < 1) throw new UsageError(`--header ${text}: expected name=value`)
  return { key: text.slice(0, equals), value: Buffer.from(text.slice(equals + 1)) }
}

/**
 * The record as one JSON line. Bytes that are no UTF-8 are there as `keyBase64`, `valueBase64`. With `valueFormat` json a value
 * that is a JSON object, array, number or boolean is there as such, and not as text. Decoded parts are added as
 * `keyDecoded` and `valueDecoded`.
 */
export function formatJson(record: PrintedRecord, valueFormat: DataFormat = 'text'): string {
  const text = printableJson({
    ...recordJson(record),
    ...(valueFormat === 'json' ? embedded(record.value) : {}),
    ...(record.decoded && { keyDecoded: decodedValue(record, 'key'), valueDecoded: decodedValue(record, 'value') }),
  })
  return `${text}\n`
}

export interface TextFormat {
  /** Prints the key too, this between it and the value. */
  readonly keySeparator: string | undefined
  readonly keyFormat: DataFormat
  readonly valueFormat: DataFormat
  /** The text that stands for null. */
  readonly nullText: string
  /** Prints partition, offset, time and headers before each record. */
  readonly details: boolean
  /** For a terminal: control characters but tabs and line feeds are replaced. */
  readonly printableOnly: boolean
}

/** The record's value and a line feed. */
export function formatText(record: PrintedRecord, format: TextFormat): Buffer {
  const parts: Buffer[] = []
  if (format.details) {
    parts.push(Buffer.from(detailsOf(record)))
    const isKeyShown = format.keySeparator === undefined && record.key !== null
    if (isKeyShown) parts.push(Buffer.from('key='), shown(record, 'key', format), blank)
    if (record.headers.length > 0) parts.push(Buffer.from(headerPairs(record).join(' ')), blank)
  }
  if (format.keySeparator !== undefined) {
    parts.push(shown(record, 'key', format), Buffer.from(format.keySeparator))
  }
  parts.push(shown(record, 'value', format), newline)
  return Buffer.concat(parts)
}

/**
 * Compiles a pattern of a line: `%t` topic, `%p` partition, `%o` offset, `%T` milliseconds since 1970, `%d` the same as a date,
 * `%k` key, `%v` value, `%h` headers, `%%` a percent sign; `\t`, `\n` and `\\`. Throws `UsageError` for any other sign.
 */
export function compilePattern(pattern: string, format: TextFormat): (record: PrintedRecord) => Buffer {
  const pieces = [...pattern.matchAll(/%(.?)|\\(.?)|[^%\\]+/gsu)].map(([text, sign, escaped]): Piece => {
    if (escaped !== undefined) {
      const character = escapes[escaped]
      if (character !== undefined) return () => character
      throw new UsageError(`--format: \\${escaped} is unknown: expected \\t, \\n and \\\\`)
    }
    if (sign === undefined) return () => text
    const piece = signs[sign]
    if (piece !== undefined) return piece
    throw new UsageError(`--format: %${sign} is unknown: expected %t %p %o %T %d %k %v %h %%`)
  })
  return (record) => {
    const parts = pieces.map((piece) => piece(record, format))
    return Buffer.concat([...parts.map((part) => (typeof part === 'string' ? Buffer.from(part) : part)), newline])
  }
}

type Piece = (record: PrintedRecord, format: TextFormat) => string | Buffer

const escapes: Readonly<Record<string, string>> = { t: '\t', n: '\n', '\\': '\\' }

const signs: Readonly<Record<string, Piece>> = {
  t: ({ topic }) => topic,
  p: ({ partition }) => String(partition),
  o: ({ offset }) => String(offset),
  T: ({ timestamp }) => String(timestamp),
  d: ({ timestamp }) => timeText(timestamp),
  k: (record, format) => shown(record, 'key', format),
  v: (record, format) => shown(record, 'value', format),
  h: (record) => headerPairs(record).join(','),
  '%': () => '%',
}

const newline = Buffer.from('\n')
const blank = Buffer.from(' ')

function detailsOf({ topic, partition, offset, timestamp }: FetchedRecord): string {
  return `${topic}-${partition}@${offset} ${timeText(timestamp)} `
}

function headerPairs({ headers }: FetchedRecord): string[] {
  return headerTexts(headers, ({ key, value }) => printable(`${key}=${value === null ? 'null' : value.toString()}`))
}

function decodedValue({ decoded }: PrintedRecord, part: RecordPart): unknown {
  const json = decoded?.[part]?.json
  return json === undefined ? undefined : parseExactJson(json)
}

function shown(record: PrintedRecord, part: RecordPart, format: TextFormat): Buffer {
  const bytes = record[part]
  if (bytes === null) return Buffer.from(format.nullText)
  const json = record.decoded?.[part]?.json
  const text =
    json === undefined ? formatData(bytes, part === 'key' ? format.keyFormat : format.valueFormat) : Buffer.from(json)
  return format.printableOnly ? Buffer.from(printableLines(text.toString())) : text
}

/** Embeds JSON as `{"value": {...}}`, unless it would be read back as a string or as null. */
function embedded(bytes: Buffer | null): Record<string, unknown> {
  const json = bytes === null ? undefined : jsonOf(bytes)
  const isText = json === undefined || json.value === null || typeof json.value === 'string'
  return isText ? {} : { value: json.value }
}

function parseObject(line: Buffer, location: string): Record<string, unknown> {
  if (!isUtf8(line)) throw new UsageError(`${location} is not UTF-8: save JSON as UTF-8`)
  let value: unknown
  try {
    value = plainJsonValue(parseExactJson(line.toString('utf8')))
  } catch (error) {
    throw new UsageError(`${location} is not JSON: ${messageOf(error)}`, { cause: error })
  }
  if (typeof value !== 'object' || value === null || Array.isArray(value)) {
    throw new UsageError(`${location}: expected a JSON object such as {"key":"k","value":"v"}`)
  }
  return value as Record<string, unknown>
}

function isNaturalNumber(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0
}
