import { inspect } from 'node:util'
import type { TopicPartition } from '../../../foundation/base/index.ts'
import {
  EncodedHeaders,
  headerList,
  headersAt,
  lastHeader,
  type RecordCursor,
  type RecordHeader,
  type RecordHeaders,
} from '../../../foundation/protocol/index.ts'

/** A consumed record. Key, value and headers stay in their batch until they are read, because a `Buffer` costs more than the rest. */
export class LazyRecord {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly timestamp: number
  /** Set by a deserializer. */
  declare valueDecoded: unknown
  readonly #bytes: Buffer
  readonly #keyStart: number
  /** -1 for null, as is `#valueBytes`. */
  readonly #keyBytes: number
  readonly #valueStart: number
  readonly #valueBytes: number
  readonly #hasLogAppendTime: boolean
  #key: Buffer | undefined
  #value: Buffer | undefined
  #headers: readonly RecordHeader[] | undefined

  constructor({ topic, partition }: TopicPartition, cursor: RecordCursor) {
    this.topic = topic
    this.partition = partition
    this.offset = cursor.offset
    this.timestamp = cursor.timestamp
    this.#bytes = cursor.bytes
    this.#keyStart = cursor.keyStart
    this.#keyBytes = cursor.keyBytes
    this.#valueStart = cursor.valueStart
    this.#valueBytes = cursor.valueBytes
    this.#hasLogAppendTime = cursor.hasLogAppendTime
  }

  /** A string that is equal for equal keys. Undefined without a key. */
  static keyIdOf(record: LazyRecord): string | undefined {
    if (record.#keyBytes < 0) return undefined
    return record.#bytes.toString('latin1', record.#keyStart, record.#keyStart + record.#keyBytes)
  }

  /** The headers without an object for each, if they are many and the application has not asked for them. */
  static headersOf(record: LazyRecord): RecordHeaders {
    return record.#headers ?? headersAt(record.#bytes, record.#valueStart + Math.max(0, record.#valueBytes))
  }

  get key(): Buffer | null {
    if (this.#keyBytes < 0) return null
    this.#key ??= this.#bytes.subarray(this.#keyStart, this.#keyStart + this.#keyBytes)
    return this.#key
  }

  get value(): Buffer | null {
    if (this.#valueBytes < 0) return null
    this.#value ??= this.#bytes.subarray(this.#valueStart, this.#valueStart + this.#valueBytes)
    return this.#value
  }

  get headers(): readonly RecordHeader[] {
    this.#headers ??= headerList(LazyRecord.headersOf(this))
    return this.#headers
  }

  get hasLogAppendTime(): boolean {
    return this.#hasLogAppendTime
  }

  get keyText(): string | null {
    return this.#keyBytes < 0 ? null : this.#bytes.toString('utf8', this.#keyStart, this.#keyStart + this.#keyBytes)
  }

  get valueText(): string | null {
    if (this.#valueBytes < 0) return null
    return this.#bytes.toString('utf8', this.#valueStart, this.#valueStart + this.#valueBytes)
  }

  // Getters of closures, so that a handler can destructure its record.

  get json(): () => unknown {
    return () => JSON.parse(this.valueText ?? 'null')
  }

  get header(): (name: string) => string | undefined {
    return (name) => {
      const headers = LazyRecord.headersOf(this)
      if (!(headers instanceof EncodedHeaders)) this.#headers = headers
      return lastHeader(headers, name)?.value?.toString()
    }
  }

  toJSON(): object {
    const { key, value, headers } = this
    return { ...this, key, value, headers }
  }

  [inspect.custom](): object {
    return this.toJSON()
  }
}
