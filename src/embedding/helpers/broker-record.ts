import { isUtf8 } from 'node:buffer'
import { inspect } from 'node:util'
import type { AnyJson } from '../../foundation/base/index.ts'
import {
  exposedHeadersOf,
  exposeHeaders,
  type KafkaRecord,
  lastHeader,
  type RecordHeader,
} from '../../foundation/protocol/index.ts'
import { parseValue } from './json-values.ts'

/** A record that is in a topic and committed: a consumer would see it. `Value` is the type of `valueJson` and `valueDecoded`. */
export class BrokerRecord<Value = AnyJson> {
  // Users compare records with toEqual, so further members must be getters or methods.
  readonly topic: string
  readonly partition: number
  readonly offset: number
  /** Milliseconds since 1970; -1 when the producer gave none. */
  readonly timestamp: number
  readonly key: Buffer | null
  /** Null is a tombstone. */
  readonly value: Buffer | null
  readonly headers: readonly RecordHeader[] = []

  constructor(topic: string, partition: number, { offset, timestamp, key, value, headers }: KafkaRecord) {
    this.topic = topic
    this.partition = partition
    this.offset = offset
    this.timestamp = timestamp
    this.key = key
    this.value = value
    exposeHeaders(this, headers)
    originals.add(this)
  }

  /** The key as UTF-8. */
  get keyText(): string | null {
    return this.key?.toString() ?? null
  }

  /** The value as UTF-8. */
  get valueText(): string | null {
    return this.value?.toString() ?? null
  }

  /**
   * The value as JSON; null for a tombstone. No number is rounded: an integer beyond `Number.MAX_SAFE_INTEGER` is a
   * bigint, and a decimal that a double cannot hold is a string. Undefined if the value is not JSON.
   */
  get valueJson(): Value {
    try {
      return parseValue(this.valueText ?? 'null') as Value
    } catch {
      return undefined as Value // not an exception: Jest 29 reads every getter when it reports a failure
    }
  }

  /** The key, decoded with the schema that it names. Otherwise like `valueDecoded`. */
  get keyDecoded(): AnyJson {
    return decodedPart(this, 'key')
  }

  /**
   * The value, decoded with the Avro, JSON or Protobuf schema that it names; null for a tombstone. Numbers are as in
   * `valueJson`. Undefined if the topic `_schemas` lacks the schema, or if the value names none or does not fit it.
   */
  get valueDecoded(): Value {
    return decodedPart(this, 'value') as Value
  }

  /** The last header of that name as UTF-8; undefined when there is none or it has no value. */
  header(name: string): string | undefined {
    return lastHeader(exposedHeadersOf(this), name)?.value?.toString()
  }
}

const originals = new WeakSet<BrokerRecord>()

/** The JSON texts of the parts that were decoded. */
export type DecodedTexts = Readonly<Record<'key' | 'value', string | undefined>>

const decodedTexts = new WeakMap<BrokerRecord, DecodedTexts>()

export function setDecoded(record: BrokerRecord, texts: DecodedTexts): void {
  decodedTexts.set(record, texts)
}

export function decodedTextsOf(record: BrokerRecord): DecodedTexts | undefined {
  return decodedTexts.get(record)
}

function decodedPart(record: BrokerRecord, part: 'key' | 'value'): unknown {
  const text = record[part] === null ? 'null' : decodedTexts.get(record)?.[part]
  return text === undefined ? undefined : parseValue(text)
}

Object.defineProperties(BrokerRecord.prototype, {
  [inspect.custom]: {
    value(this: BrokerRecord) {
      return `BrokerRecord ${inspect(readable(this))}`
    },
  },
  // Limits Jest's copy to the fields, so that the copy inherits `toJSON`.
  [Symbol.for('@jest/serializableProperties')]: {
    value: ['topic', 'partition', 'offset', 'timestamp', 'key', 'value', 'headers'],
  },
  // vitest and Jest print a Buffer as one line for each byte, unless the object has `toJSON`. They print a copy in a diff,
  // and the original in a snapshot. Only copies get the method, so stored snapshots and JSON.stringify are unaffected.
  toJSON: {
    get(this: BrokerRecord) {
      return originals.has(this) || !Array.isArray(this.headers) ? undefined : () => readable(this)
    },
  },
})

/** One line for a message: `orders-0@7 'anna': 'two lattes'`. */
export function recordLine(record: BrokerRecord): string {
  const { topic, partition, offset, key } = record
  const shown = (part: 'key' | 'value') =>
    inspect(decodedTexts.get(record)?.[part] ?? textOf(record[part]), { maxStringLength: 120, breakLength: Infinity })
  return `${topic}-${partition}@${offset} ${key === null ? '' : `${shown('key')}: `}${shown('value')}`
}

function readable(record: BrokerRecord): object {
  const headers = record.headers.map(({ key, value }) => ({ key, value: textOf(value) }))
  const decoded = decodedTexts.get(record)
  return {
    ...record,
    key: textOf(record.key),
    value: textOf(record.value),
    headers,
    ...(decoded?.key && { keyDecoded: record.keyDecoded }),
    ...(decoded?.value && { valueDecoded: record.valueDecoded }),
  }
}

/** Text as it is, other bytes in hexadecimal. A runner's copy of a Buffer need not be a Buffer. */
function textOf(bytes: unknown): unknown {
  if (!ArrayBuffer.isView(bytes)) return bytes
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const isText = isUtf8(buffer) && !/[^\P{Cc}\t\n\r]/u.test(buffer.toString())
  return isText ? buffer.toString() : `0x${buffer.toString('hex')}`
}
