/**
 * The headers of a record, at a cost in heap that does not grow with their number.
 *
 * An empty header takes 2 bytes in a batch, and about 150 bytes of heap as an object. A valid gzip batch of 8 kB can hold one
 * record with 4 million of them, so a list of its headers would take 600 MB. We cannot refuse such a record, because it may
 * be stored already, and we cannot drop headers, because a delivery or a copy must be whole.
 *
 * So `readHeaders` makes a list only of a few headers. More stay in their bytes, as `EncodedHeaders`. The functions of this
 * file look up, remove and add headers in both forms, and the batch builders take both. `Array.from` makes an object for each
 * header: use it only to hand them to an application that asks for them.
 */
import { type FieldReader, setVarint, VarintReader, varintSize } from '../encoding/varint.ts'
import { CorruptBatchError } from '../encoding-errors.ts'

export interface RecordHeader {
  readonly key: string
  readonly value: Buffer | null
}

export type RecordHeaders = readonly RecordHeader[] | EncodedHeaders

/** A header that is to be written. */
export interface HeaderInput {
  readonly key: string
  readonly value: Uint8Array | null
}

/** A record with more headers keeps them encoded. */
const maxListedHeaders = 32
const minHeaderBytes = 2
const noHeaders: readonly RecordHeader[] = []

/** Well-formed headers in the encoding of a record, without their count. Iterating makes one object at a time. */
export class EncodedHeaders implements Iterable<RecordHeader> {
  readonly length: number
  readonly bytes: Buffer
  /** The positions of the first and the last header of each name that was looked up. -1 if there is none. */
  #found: Map<string, readonly [first: number, last: number]> | undefined

  constructor(length: number, bytes: Buffer) {
    this.length = length
    this.bytes = bytes
  }

  *[Symbol.iterator](): Iterator<RecordHeader> {
    for (const reader = new VarintReader(this.bytes); reader.position < reader.end;) yield readHeader(reader)
  }

  /** The first and the last header of a name. They are one object if the name occurs once. */
  named(name: string): readonly [first: RecordHeader, last: RecordHeader] | undefined {
    this.#found ??= new Map()
    if (!this.#found.has(name)) this.#found.set(name, this.#positionsOf(Buffer.from(name)))
    const [first, last] = this.#found.get(name)!
    if (first < 0) return undefined
    const header = readHeader(new VarintReader(this.bytes, first))
    return [header, last === first ? header : readHeader(new VarintReader(this.bytes, last))]
  }

  #positionsOf(name: Buffer): [first: number, last: number] {
    // The runtime's search is many times faster than a walk, and usually rules out most of the bytes.
    const maxKeyStart = this.bytes.lastIndexOf(name)
    let [first, last] = [-1, -1]
    for (const cursor = new HeaderCursor(this.bytes); cursor.next() && cursor.keyStart <= maxKeyStart;) {
      if (!cursor.hasKey(name)) continue
      if (first < 0) first = cursor.start
      last = cursor.start
    }
    return [first, last]
  }
}

/** Walks well-formed headers without an object for any. */
class HeaderCursor {
  readonly #reader: VarintReader
  start = 0
  keyStart = 0
  keyBytes = 0
  /** -1: the value is null. */
  valueBytes = 0

  constructor(bytes: Buffer) {
    this.#reader = new VarintReader(bytes)
  }

  /** Exclusive. */
  get end(): number {
    return this.#reader.position
  }

  next(): boolean {
    const reader = this.#reader
    if (reader.position === reader.end) return false
    this.start = reader.position
    this.keyBytes = reader.varint()
    this.keyStart = reader.position
    reader.position += this.keyBytes
    this.valueBytes = reader.varint()
    if (this.valueBytes > 0) reader.position += this.valueBytes
    return true
  }

  hasKey(key: Buffer): boolean {
    return this.keyBytes === key.length && this.#holds(key, this.keyStart)
  }

  hasValue(value: Buffer): boolean {
    return this.valueBytes === value.length && this.#holds(value, this.end - value.length)
  }

  #holds(wanted: Buffer, start: number): boolean {
    const { bytes } = this.#reader
    for (let i = 0; i < wanted.length; i++) if (bytes[start + i] !== wanted[i]) return false
    return true
  }
}

export function firstHeader(headers: RecordHeaders, name: string): RecordHeader | undefined {
  return headers instanceof EncodedHeaders ? headers.named(name)?.[0] : headers.find(({ key }) => key === name)
}

export function lastHeader(headers: RecordHeaders, name: string): RecordHeader | undefined {
  return headers instanceof EncodedHeaders ? headers.named(name)?.[1] : headers.findLast(({ key }) => key === name)
}

export function isRepeatedHeader(headers: RecordHeaders, name: string): boolean {
  if (!(headers instanceof EncodedHeaders)) return firstHeader(headers, name) !== lastHeader(headers, name)
  const [first, last] = headers.named(name) ?? []
  return first !== last
}

/** True if any header of this name has this value. */
export function hasHeaderValue(headers: RecordHeaders, name: string, value: Buffer): boolean {
  if (!(headers instanceof EncodedHeaders))
    return headers.some((each) => each.key === name && each.value?.equals(value))
  const key = Buffer.from(name)
  for (const cursor = new HeaderCursor(headers.bytes); cursor.next();) {
    if (cursor.hasKey(key) && cursor.hasValue(value)) return true
  }
  return false
}

/** At most `count` headers from the beginning, as a list. */
export function leadingHeaders(headers: RecordHeaders, count: number): RecordHeader[] {
  const list: RecordHeader[] = []
  for (const header of headers) {
    if (list.length >= count) break
    list.push(header)
  }
  return list
}

/** All headers as a list. The broker calls this only when it knows that they are few. */
export function headerList(headers: RecordHeaders): readonly RecordHeader[] {
  return headers instanceof EncodedHeaders ? Array.from(headers) : headers
}

/** Gives a public record its field `headers`. A long list is made only if the application reads the field. */
export function exposeHeaders(record: { headers: readonly RecordHeader[] }, headers: RecordHeaders): void {
  if (!(headers instanceof EncodedHeaders)) record.headers = headers
  else {
    let list: readonly RecordHeader[] | undefined
    Object.defineProperty(record, 'headers', {
      enumerable: true,
      get: () => (list ??= headerList(headers)),
      // A short list is a plain field, which JavaScript may assign. That must not fail once a record has more headers.
      set: (replacement: readonly RecordHeader[]) => {
        list = replacement
        exposed.delete(record)
      },
    })
    exposed.set(record, headers)
  }
}

const exposed = new WeakMap<object, EncodedHeaders>()

/** The headers that `exposeHeaders` got, without making a list of them. */
export function exposedHeadersOf(record: { readonly headers: RecordHeaders }): RecordHeaders {
  return exposed.get(record) ?? record.headers
}

/** The bytes of all names and values. For encoded headers it includes their lengths. */
export function headersSizeOf(headers: readonly { key: string; value: { length: number } | null }[] | EncodedHeaders) {
  if (headers instanceof EncodedHeaders) return headers.bytes.length
  let sizeBytes = 0
  for (const { key, value } of headers) sizeBytes += key.length + (value?.length ?? 0)
  return sizeBytes
}

export function withoutHeaders(headers: RecordHeaders, names: readonly string[]): RecordHeaders {
  if (!(headers instanceof EncodedHeaders)) return headers.filter(({ key }) => !names.includes(key))
  const keys = names.filter((name) => headers.named(name) !== undefined).map((name) => Buffer.from(name))
  if (keys.length === 0) return headers
  const minKeyBytes = Math.min(...keys.map(({ length }) => length))
  return filtered(headers, (cursor) => cursor.keyBytes < minKeyBytes || !keys.some((key) => cursor.hasKey(key)))
}

/** Makes a string of each name, which takes seconds for the largest record. On a broker, use `withoutHeaders`. */
export function filterHeaders<Header extends { readonly key: string }>(
  headers: readonly Header[] | EncodedHeaders,
  isKept: (name: string) => boolean,
): readonly Header[] | EncodedHeaders {
  if (!(headers instanceof EncodedHeaders)) return headers.filter(({ key }) => isKept(key))
  return filtered(headers, ({ keyStart, keyBytes }) =>
    isKept(headers.bytes.toString('utf8', keyStart, keyStart + keyBytes)),
  )
}

function filtered({ bytes }: EncodedHeaders, isKept: (cursor: HeaderCursor) => boolean): EncodedHeaders {
  const kept = Buffer.allocUnsafe(bytes.length)
  let [count, end, runStart] = [0, 0, 0]
  for (const cursor = new HeaderCursor(bytes); cursor.next();) {
    if (isKept(cursor)) count++
    else {
      end = copyBytes(bytes, runStart, cursor.start, kept, end)
      runStart = cursor.end
    }
  }
  return new EncodedHeaders(count, kept.subarray(0, copyBytes(bytes, runStart, bytes.length, kept, end)))
}

/** `headers`, followed by `added`. */
export function withHeaders(headers: RecordHeaders, added: readonly RecordHeader[]): RecordHeaders {
  if (!(headers instanceof EncodedHeaders)) return [...headers, ...added]
  const bytes = Buffer.allocUnsafe(headers.bytes.length + encodedSizeOf(added))
  setHeaders(bytes, headers.bytes.copy(bytes), added)
  return new EncodedHeaders(headers.length + added.length, bytes)
}

/** A copy that does not keep the record's batch alive. */
export function copyHeaders(headers: readonly HeaderInput[] | EncodedHeaders): RecordHeaders {
  if (headers instanceof EncodedHeaders) return new EncodedHeaders(headers.length, Buffer.from(headers.bytes))
  return headers.map(({ key, value }) => ({ key, value: value && Buffer.from(value) }))
}

/** The headers as a record has them, without their count. */
export function encodeHeaders(headers: RecordHeaders): Buffer {
  if (headers instanceof EncodedHeaders) return headers.bytes
  const bytes = Buffer.allocUnsafe(encodedSizeOf(headers))
  setHeaders(bytes, 0, headers)
  return bytes
}

/** The size of the headers in a record, without their count. */
export function encodedSizeOf(headers: readonly HeaderInput[] | EncodedHeaders): number {
  if (headers instanceof EncodedHeaders) return headers.bytes.length
  let sizeBytes = 0
  for (const { key, value } of headers) {
    const keyBytes = Buffer.byteLength(key)
    sizeBytes += varintSize(keyBytes) + keyBytes + varintSize(value?.length ?? -1) + (value?.length ?? 0)
  }
  return sizeBytes
}

/** Writes the headers without their count, and returns the end position. */
export function setHeaders(bytes: Buffer, start: number, headers: readonly HeaderInput[] | EncodedHeaders): number {
  if (headers instanceof EncodedHeaders) return start + headers.bytes.copy(bytes, start)
  let position = start
  for (const { key, value } of headers) {
    position = setVarint(bytes, position, Buffer.byteLength(key))
    position += bytes.write(key, position, 'utf8')
    position = setVarint(bytes, position, value?.length ?? -1)
    if (value === null) continue
    bytes.set(value, position)
    position += value.length
  }
  return position
}

/** Returns the end position in `target`. A batch can have millions of tiny parts, for which a native call is too slow. */
export function copyBytes(source: Buffer, start: number, end: number, target: Buffer, at: number): number {
  if (end - start > 32) source.copy(target, at, start, end)
  else for (let i = start; i < end; i++) target[at + i - start] = source[i]!
  return at + end - start
}

/** The headers of a record whose value ends at `position`. */
export function headersAt(recordBytes: Buffer, position: number): RecordHeaders {
  return readHeaders(new VarintReader(recordBytes, position), recordBytes.length)
}

/** Reads the count and the headers of a record that ends at `end`. Throws `CorruptBatchError`. */
export function readHeaders(reader: VarintReader, end: number): RecordHeaders {
  const count = headerCount(reader, end)
  if (count === 0) return noHeaders
  if (count > maxListedHeaders) {
    const start = reader.position
    skipMany(reader, count)
    return new EncodedHeaders(count, reader.bytes.subarray(start, reader.position))
  }
  const headers: RecordHeader[] = []
  for (let i = 0; i < count; i++) headers.push(readHeader(reader))
  return headers
}

/** As `readHeaders`, but only checks them. */
export function skipHeaders(reader: FieldReader, end: number): void {
  let count = headerCount(reader, end)
  if (count > maxListedHeaders && reader instanceof VarintReader) skipMany(reader, count)
  else for (; count > 0; count--) skipHeader(reader)
}

/** Only short headers can be many, and both their lengths have one byte. Those are passed over without a call. */
function skipMany(reader: VarintReader, count: number): void {
  const { bytes, end } = reader
  let { position } = reader
  for (let left = count; left > 0; left--) {
    // A length is a zigzag varint: 0x80 marks a further byte, and 1 is null.
    const key = position < end ? bytes[position]! : 0x80
    const valueAt = position + 1 + (key >>> 1)
    const value = (key & 0x81) === 0 && valueAt < end ? bytes[valueAt]! : 0x80
    const next = valueAt + 1 + (value >>> 1)
    if (((value & 0x81) === 0 || value === 1) && next <= end) position = next
    else {
      reader.position = position
      skipHeader(reader)
      position = reader.position
    }
  }
  reader.position = position
}

function headerCount(reader: FieldReader, end: number): number {
  const count = reader.varint()
  if (count < 0 || count * minHeaderBytes > end - reader.position) {
    throw new CorruptBatchError(`Record claims ${count} headers with ${end - reader.position} bytes left`)
  }
  return count
}

function readHeader(reader: VarintReader): RecordHeader {
  const length = headerKeyLength(reader)
  const start = reader.position
  reader.skip(length)
  return { key: reader.bytes.toString('utf8', start, start + length), value: reader.nullableBytes() }
}

function skipHeader(reader: FieldReader): void {
  reader.skip(headerKeyLength(reader))
  const valueLength = reader.varint()
  if (valueLength > 0) reader.skip(valueLength)
}

function headerKeyLength(reader: FieldReader): number {
  const length = reader.varint()
  if (length < 0) throw new CorruptBatchError('Header has no key')
  return length
}
