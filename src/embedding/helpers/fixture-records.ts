import { isDate } from 'node:util/types'
import { messageOf } from '../../foundation/base/index.ts'
import type { RecordHeader } from '../../foundation/protocol/index.ts'
import { checkInteger, invalid } from './arguments.ts'
import { ObservationError } from './errors.ts'
import { stringifyValue } from './json-values.ts'
import type { ProduceOptions, RecordToProduce } from './types.ts'

/** A validated `RecordToProduce`, with its content as bytes. */
export interface FixtureRecord {
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: readonly RecordHeader[]
  readonly partition: number | undefined
  readonly timestamp: number | undefined
}

const fieldNames = ['key', 'value', 'headers', 'partition', 'timestamp']

/** A key or value that will be written with a schema becomes JSON, also if it is a string. Throws `ObservationError`. */
export function fixtureRecords(
  records: RecordToProduce | readonly RecordToProduce[],
  { keySchema, valueSchema }: ProduceOptions = {},
): FixtureRecord[] {
  return [records].flat().map((record) => {
    if (typeof record !== 'object' || record === null || Object.keys(record).some((key) => !fieldNames.includes(key))) {
      throw invalid('A record', `an object with the fields ${fieldNames.join(', ')}`, record)
    }
    const { key = null, value, headers = {}, partition } = record
    const timestamp = isDate(record.timestamp) ? record.timestamp.getTime() : record.timestamp
    if (partition !== undefined) checkInteger('partition', partition, 0)
    if (timestamp !== undefined) checkInteger('timestamp', timestamp, 0)
    if (typeof headers !== 'object' || headers === null || Symbol.iterator in headers) {
      throw invalid('headers', 'an object with a field for each header', headers)
    }
    return {
      key: bytesOf('key', key, keySchema !== undefined),
      value: bytesOf('value', value, valueSchema !== undefined),
      headers: Object.entries(headers).flatMap(([name, values]) =>
        [values].flat().map((each) => ({ key: name, value: bytesOf(`header ${name}`, each) })),
      ),
      partition,
      timestamp,
    }
  })
}

function bytesOf(name: string, content: unknown, isJson = false): Buffer | null {
  if (content === null) return null
  if (ArrayBuffer.isView(content)) {
    if (isJson) throw invalid(`With a schema, ${name}`, 'a JSON value or null', content)
    return Buffer.from(new Uint8Array(content.buffer, content.byteOffset, content.byteLength))
  }
  let text: string | undefined
  try {
    text = typeof content === 'string' && !isJson ? content : stringifyValue(content, isJson)
  } catch (cause) {
    throw new ObservationError('INVALID_ARGUMENT', `${name} cannot be written as JSON: ${messageOf(cause)}`, { cause })
  }
  // A Map, an ArrayBuffer or a forgotten await would be written as {}.
  const losesContent =
    text === '{}' && text !== content && Object.prototype.toString.call(content) !== '[object Object]'
  if (text === undefined || losesContent) throw invalid(name, 'a string, bytes, a JSON value or null', content)
  return Buffer.from(text)
}
