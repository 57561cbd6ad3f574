import { setVarint, varintSize } from '../encoding/varint.ts'
import { type BatchStamps, sealBatch } from './batch-builder.ts'
import { BatchView, batchHeaderBytes } from './batch-view.ts'
import { EncodedHeaders } from './record-headers.ts'
import { type KafkaRecord, readRecords } from './records.ts'

/** A string is written as UTF-8. */
export type RecordPart = string | Uint8Array | null

export interface RecordParts {
  readonly key?: RecordPart | undefined
  readonly value?: RecordPart | undefined
  readonly headers?: readonly { readonly key: string; readonly value: RecordPart }[] | EncodedHeaders | undefined
}

/** Up to this length a loop in JavaScript is faster than a call into the runtime. */
const shortPartLength = 32

/** A producer's batch. Each record is encoded when it is added, so the batch keeps no object for it. */
export class GrowingBatch {
  #bytes: Buffer
  #sizeBytes = batchHeaderBytes
  #recordCount = 0
  #baseTimestamp = 0
  #maxTimestamp = 0
  #isSealed = false

  /** The batch is written into `memory` until it outgrows it. `memory` must hold a batch header. */
  constructor(memory: Buffer) {
    this.#bytes = memory
  }

  /** The memory that the batch is written into. The result of `seal` may be a view of it. */
  get memory(): Buffer {
    return this.#bytes
  }

  /** Uncompressed, with the header. */
  get sizeBytes(): number {
    return this.#sizeBytes
  }

  get maxTimestamp(): number {
    return this.#maxTimestamp
  }

  /** Returns false if the batch would exceed `maxBytes`. The first record is always added. */
  add({ key = null, value = null, headers }: RecordParts, timestamp: number, maxBytes: number): boolean {
    const index = this.#recordCount
    if (index === 0) this.#baseTimestamp = this.#maxTimestamp = timestamp
    const timestampDelta = timestamp - this.#baseTimestamp
    const keyLength = partLength(key)
    const valueLength = partLength(value)
    let size = 1 + varintSize(timestampDelta) + varintSize(index) + fieldSize(keyLength) + fieldSize(valueLength)
    size += headers === undefined ? 1 : headersSize(headers)
    const end = this.#sizeBytes + varintSize(size) + size
    if (end > maxBytes && index > 0) return false
    if (end > this.#bytes.length) this.#grow(Math.max(end, Math.min(maxBytes, this.#bytes.length * 4)))
    const bytes = this.#bytes
    let position = setVarint(bytes, this.#sizeBytes, size)
    bytes[position++] = 0
    position = setVarint(bytes, position, timestampDelta)
    position = setVarint(bytes, position, index)
    position = setField(bytes, position, key, keyLength)
    position = setField(bytes, position, value, valueLength)
    if (headers === undefined) bytes[position] = 0
    else setHeaders(bytes, position, headers)
    this.#sizeBytes = end
    this.#recordCount++
    if (timestamp > this.#maxTimestamp) this.#maxTimestamp = timestamp
    return true
  }

  /** The batch as it is sent. A second call leaves the first result unchanged, because a socket may still hold it. */
  seal(stamps: BatchStamps): Buffer {
    if (this.#isSealed) this.#grow(this.#sizeBytes)
    this.#isSealed = true
    const content = {
      recordCount: this.#recordCount,
      baseTimestamp: this.#baseTimestamp,
      maxTimestamp: this.#maxTimestamp,
    }
    return sealBatch(this.#bytes.subarray(0, this.#sizeBytes), content, stamps)
  }

  /** Decodes the records again. */
  records(): KafkaRecord[] {
    const batch = this.seal({})
    return [...readRecords(new BatchView(batch), batch.subarray(batchHeaderBytes))]
  }

  #grow(capacity: number): void {
    const larger = Buffer.allocUnsafe(capacity)
    this.#bytes.copy(larger, 0, 0, this.#sizeBytes)
    this.#bytes = larger
  }
}

/** In bytes; -1 for null. */
export function partLength(part: RecordPart): number {
  if (part === null) return -1
  if (typeof part !== 'string') return part.length
  if (part.length > shortPartLength) return Buffer.byteLength(part)
  let bits = 0
  for (let i = 0; i < part.length; i++) bits |= part.charCodeAt(i)
  return bits < 0x80 ? part.length : Buffer.byteLength(part)
}

/** Writes the bytes of a part. `length` is its `partLength`. */
export function setPart(bytes: Buffer, position: number, part: string | Uint8Array, length: number): void {
  if (typeof part !== 'string') bytes.set(part, position)
  else if (length > shortPartLength || length !== part.length) bytes.write(part, position, length)
  else for (let i = 0; i < length; i++) bytes[position + i] = part.charCodeAt(i)
}

function fieldSize(length: number): number {
  return length < 0 ? 1 : varintSize(length) + length
}

function setField(bytes: Buffer, position: number, part: RecordPart, length: number): number {
  const start = setVarint(bytes, position, length)
  if (part === null) return start
  setPart(bytes, start, part, length)
  return start + length
}

function headersSize(headers: NonNullable<RecordParts['headers']>): number {
  let size = varintSize(headers.length)
  if (headers instanceof EncodedHeaders) return size + headers.bytes.length
  for (const { key, value } of headers) size += fieldSize(partLength(key)) + fieldSize(partLength(value))
  return size
}

function setHeaders(bytes: Buffer, start: number, headers: NonNullable<RecordParts['headers']>): void {
  let position = setVarint(bytes, start, headers.length)
  if (headers instanceof EncodedHeaders) {
    headers.bytes.copy(bytes, position)
    return
  }
  for (const { key, value } of headers) {
    position = setField(bytes, position, key, partLength(key))
    position = setField(bytes, position, value, partLength(value))
  }
}
