import { types } from 'node:util'
import { isObject, isTimeInSeconds, messageOf } from '../../foundation/base/index.ts'
import { ClientError, check, integerProblems, problemsText, unknownNames } from '../engine/index.ts'
import { copyOf, type OutgoingRecord } from '../engine/producer/index.ts'
import { topicProblems } from './options.ts'
import type { HeaderList, NewRecord } from './record-types.ts'
import type { ClientOptions } from './types.ts'

type Serialize = ClientOptions['serialize']

const fieldNames = ['key', 'value', 'headers', 'partition', 'timestamp'] satisfies (keyof NewRecord)[]
const maxPartition = 2 ** 31 - 1
/** Later times cannot be written as a difference to another record's time. */
const maxTimestamp = 2 ** 52

/** The last topic name that was found valid. A program sends to the same topic again and again. */
let validTopic: string | undefined
/** Only the first strings that look like JSON are parsed, because a failed parse is slow. */
let jsonChecksLeft = 100
let lastAsyncResult: Uint8Array | undefined
let hasWarnedOfReuse = false

/**
 * Checks a record of the application and encodes its value. The result shares the record's bytes, and is a promise only
 * if `serialize` returns one. Throws, or rejects with, a `ClientError`.
 */
export function outgoingOf(
  topic: string,
  record: NewRecord,
  serialize: Serialize,
): OutgoingRecord | Promise<OutgoingRecord> {
  if (topic !== validTopic || topic === undefined || !isPlainlyValid(record)) checkRecord(topic, record)
  const { key, value, partition, timestamp } = record
  const headers = record.headers && headerListOf(record.headers)
  const timeMs = typeof timestamp === 'object' ? timestamp.getTime() : timestamp
  const encoded =
    value === null ? null : serialize === undefined ? defaultEncoding(value) : serialized(serialize, value, topic)
  if (!(encoded instanceof Promise)) return { key, value: encoded, headers, partition, timestamp: timeMs }
  const kept = copyOf({ key, headers, partition, timestamp: timeMs })
  return encoded.then((bytes) => ({ ...kept, value: bytes }))
}

/** `outgoingOf` for a record that is sent later. The application may change its bytes meanwhile. */
export function copiedRecordOf(
  topic: string,
  record: NewRecord,
  serialize: Serialize,
): OutgoingRecord | Promise<OutgoingRecord> {
  const outgoing = outgoingOf(topic, record, serialize)
  return outgoing instanceof Promise ? outgoing.then(copyOf) : copyOf(outgoing)
}

/** The same rules as `checkRecord`, without its allocations. */
function isPlainlyValid(record: NewRecord): boolean {
  if (typeof record !== 'object' || record === null) return false
  for (const name in record) {
    if (name !== 'key' && name !== 'value' && !(fieldNames as string[]).includes(name)) return false
  }
  const { key, value, headers, partition, timestamp } = record
  return (
    value !== undefined &&
    (key === undefined || isPart(key)) &&
    (headers === undefined ||
      (isHeaderObject(headers) ? Object.values(headers).every(isPart) : isHeaderList(headers))) &&
    (partition === undefined || isInRange(partition, maxPartition)) &&
    (timestamp === undefined || (isTime(timestamp) && !isInSeconds(timestamp)))
  )
}

function checkRecord(topic: string, record: unknown): void {
  const problems = [...topicProblems(topic), ...recordProblems(record)]
  if (problems.length > 0) throw new ClientError('CONFIG_INVALID', problemsText(problems), { mayBeStored: false })
  validTopic = topic
}

function recordProblems(record: unknown): string[] {
  if (!isObject(record) || types.isUint8Array(record))
    return check('The record', record, false, 'an object with a value')
  const { key = null, value, headers = {}, partition, timestamp = 0 } = record
  const expectedPart = 'a string, a Buffer or null'
  return [
    ...unknownNames(record, fieldNames, 'a record'),
    ...check('value', value, value !== undefined, 'a JSON value, a Buffer, or null for a tombstone'),
    ...check('key', key, isPart(key), expectedPart),
    ...(isHeaderObject(headers)
      ? Object.entries(headers).flatMap(([name, part]) => check(`headers.${name}`, part, isPart(part), expectedPart))
      : check('headers', headers, isHeaderList(headers), 'an object of strings, or a list of { key, value }')),
    ...integerProblems('partition', partition, 0, maxPartition),
    ...check('timestamp', timestamp, isTime(timestamp), 'a Date, or whole milliseconds since 1970'),
    ...check(
      'timestamp',
      timestamp,
      !isInSeconds(timestamp),
      'milliseconds, not seconds. For a time in 1970, pass a Date',
    ),
  ]
}

function isPart(part: unknown): boolean {
  return typeof part === 'string' || part === null || isBytes(part)
}

/** `instanceof` is faster, but fails for bytes from another realm, as in Jest. */
function isBytes(value: unknown): value is Uint8Array {
  return value instanceof Uint8Array || (ArrayBuffer.isView(value) && types.isUint8Array(value))
}

function isHeaderObject(headers: unknown): headers is Record<string, unknown> {
  return isObject(headers) && !(Symbol.iterator in headers)
}

function isHeaderList(headers: unknown): headers is HeaderList {
  if (!Array.isArray(headers)) return false
  for (const header of headers) if (typeof header?.key !== 'string' || !isPart(header.value)) return false
  return true
}

function headerListOf(headers: NonNullable<NewRecord['headers']>): HeaderList {
  return isHeaderList(headers) ? headers : Object.entries(headers).map(([key, value]) => ({ key, value }))
}

function isTime(time: unknown): boolean {
  return isInRange(typeof time === 'object' && types.isDate(time) ? time.getTime() : time, maxTimestamp)
}

/** Retention would delete such a record at once. */
function isInSeconds(time: unknown): boolean {
  return typeof time === 'number' && isTimeInSeconds(time)
}

function isInRange(value: unknown, max: number): boolean {
  return Number.isInteger(value) && (value as number) >= 0 && (value as number) <= max
}

function defaultEncoding(value: unknown): string | Uint8Array {
  if (isBytes(value)) return value
  if (typeof value === 'string' && jsonChecksLeft > 0) warnOfJsonText(value)
  let text: string | undefined
  try {
    text = JSON.stringify(value)
  } catch (error) {
    throw serializeError(`The value cannot be written as JSON: ${messageOf(error)}`, error)
  }
  if (text !== undefined && !(text === '{}' && hidesContent(value as object))) return text
  throw serializeError(check('value', value, false, 'a JSON value or a Buffer')[0]!)
}

/** `value: JSON.stringify(x)` is the habit of other clients. Here it stores a JSON string, which their consumers cannot use. */
function warnOfJsonText(text: string): void {
  if (text[0] !== '{' && text[0] !== '[') return
  jsonChecksLeft--
  try {
    JSON.parse(text)
  } catch {
    return
  }
  jsonChecksLeft = 0
  process.emitWarning(
    'A value is a string of JSON, and is sent encoded twice. Pass the object itself, or Buffer.from(text) to send the text as it is',
    { type: 'ProducerWarning', code: 'ROOKERY_JSON_TWICE' },
  )
}

/** True for a Map, a Blob, an Error and the like, which JSON turns into `{}` without a word. */
function hidesContent(value: object): boolean {
  return Symbol.iterator in value || Object.prototype.toString.call(value) !== '[object Object]'
}

function serialized(
  serialize: NonNullable<Serialize>,
  value: unknown,
  topic: string,
): Uint8Array | null | Promise<Uint8Array | null> {
  const fail = (error: unknown): never => {
    throw serializeError(`serialize has thrown: ${messageOf(error)}`, error)
  }
  let result: ReturnType<typeof serialize>
  try {
    result = serialize(value, topic)
  } catch (error) {
    return fail(error)
  }
  const isPending = typeof (result as Partial<Promise<unknown>> | null)?.then === 'function'
  if (!isPending) return checkSerialized(result)
  const earlier = lastAsyncResult
  return Promise.resolve(result).then((bytes) => noteAsyncResult(checkSerialized(bytes), earlier), fail)
}

/** A promise's bytes can be copied only after later calls have run. If those write to the same memory, they are gone. */
function noteAsyncResult(bytes: Uint8Array | null, lastAtCall: Uint8Array | undefined): Uint8Array | null {
  if (bytes === null || bytes.length === 0 || hasWarnedOfReuse) return bytes
  const last = lastAsyncResult
  lastAsyncResult = bytes
  if (last === lastAtCall || last === bytes || last?.buffer !== bytes.buffer || last.byteOffset !== bytes.byteOffset)
    return bytes
  hasWarnedOfReuse = true
  process.emitWarning(
    'serialize is asynchronous, and has returned the same memory for concurrent calls. A record may have the value of another. Return a copy',
    { type: 'ProducerWarning', code: 'ROOKERY_BUFFER_REUSED' },
  )
  return bytes
}

function checkSerialized(result: unknown): Uint8Array | null {
  if (result === null || isBytes(result)) return result
  throw serializeError(check('The result of serialize', result, false, 'a Buffer or null')[0]!)
}

function serializeError(message: string, cause?: unknown): ClientError {
  return new ClientError('SERIALIZE_FAILED', message, { ...(cause !== undefined && { cause }), mayBeStored: false })
}
