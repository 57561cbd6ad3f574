import { AssertionError, keepHiddenClass, type Uuid, uuidFromBytes, zeroUuid } from '../../base/index.ts'
import { MalformedRequestError } from '../encoding-errors.ts'
import { textAt } from './recent-texts.ts'

/** Strings are at most this many bytes on the wire, in either encoding. */
export const maxStringBytes = 32767

/** The length of a frame is an int32. */
export const maxFrameBytes = 0x7fff_ffff

/** Object budget of a message: a fixed allowance, plus one object per `bytesPerObject` bytes. */
const freeObjects = 65_536
const bytesPerObject = 8

/**
 * Limit on the total array elements in one message, above any legitimate request. A message is read, answered and
 * written in a turn of the event loop, and its response may take many times its memory; 100 MB of partition numbers would
 * be 25 million responses.
 */
export const maxElements = 250_000

/**
 * Reads Kafka's primitive types from one buffer, front to back. Nothing is read past the end and nothing is allocated
 * for a claimed length before that many bytes are known to be there: every error is a `MalformedRequestError`.
 *
 * `bytes` come out as slices of the buffer: they live as long as it does, and pin it.
 */
export class Reader {
  /** The whole buffer, for the positions that `take` returns. */
  readonly view: DataView
  readonly #buffer: Buffer
  readonly #end: number
  #position: number
  #objectsLeft: number
  #elementCount = 0
  /** A message with more is malformed. */
  maxElements = maxElements
  /** The bytes of all strings so far. A string with a character outside ASCII counts twice, as it may in the heap. */
  textBytes = 0
  /** A message with more is malformed. */
  maxTextBytes = maxFrameBytes

  /** Reads `buffer` from `position` up to `end`, exclusive. */
  constructor(buffer: Buffer, position = 0, end = buffer.length) {
    this.view = new DataView(buffer.buffer, buffer.byteOffset, buffer.length)
    this.#buffer = buffer
    this.#position = position
    this.#end = end
    this.#objectsLeft = freeObjects + Math.floor((end - position) / bytesPerObject)
  }

  /** Buffer position of the next byte to read. */
  get position(): number {
    return this.#position
  }

  /** The elements of all arrays so far. */
  get elementCount(): number {
    return this.#elementCount
  }

  get remaining(): number {
    return this.#end - this.#position
  }

  int8(): number {
    return this.view.getInt8(this.take(1))
  }

  int16(): number {
    return this.view.getInt16(this.take(2))
  }

  int32(): number {
    return this.view.getInt32(this.take(4))
  }

  uuid(): Uuid {
    const position = this.take(16)
    const { view } = this
    if (view.getInt32(position) === 0 && view.getInt32(position + 4) === 0) {
      if (view.getInt32(position + 8) === 0 && view.getInt32(position + 12) === 0) return zeroUuid
    }
    return uuidFromBytes(this.#buffer, position)
  }

  /** A varint without sign, 0 to 2^32 - 1. */
  uvarint(): number {
    const first = this.#buffer[this.take(1)]!
    if (first < 0x80) return first
    let value = first & 0x7f
    for (let shift = 7; shift < 28; shift += 7) {
      const byte = this.#buffer[this.take(1)]!
      value |= (byte & 0x7f) << shift
      if (byte < 0x80) return value
    }
    const last = this.#buffer[this.take(1)]!
    if (last > 0x0f) throw new MalformedRequestError('Varint has more than 32 bits')
    return (value | (last << 28)) >>> 0
  }

  string(): string {
    return this.#text(this.int16()) ?? this.#unexpectedNull('string')
  }

  nullableString(): string | null {
    return this.#text(this.int16())
  }

  compactString(): string {
    return this.#text(this.uvarint() - 1) ?? this.#unexpectedNull('string')
  }

  compactNullableString(): string | null {
    return this.#text(this.uvarint() - 1)
  }

  bytes(): Buffer {
    return this.#slice(this.int32()) ?? this.#unexpectedNull('bytes')
  }

  nullableBytes(): Buffer | null {
    return this.#slice(this.int32())
  }

  compactBytes(): Buffer {
    return this.#slice(this.uvarint() - 1) ?? this.#unexpectedNull('bytes')
  }

  compactNullableBytes(): Buffer | null {
    return this.#slice(this.uvarint() - 1)
  }

  /** Elements of the array that follows; -1 for null. `minElementBytes`, 1 or more: the least one element takes. */
  arrayLength(minElementBytes: number): number {
    return this.#elements(this.int32(), minElementBytes)
  }

  compactArrayLength(minElementBytes: number): number {
    return this.#elements(this.uvarint() - 1, minElementBytes)
  }

  /**
   * Charges `count` objects or strings that are about to be made. A request of two-byte elements would otherwise take
   * fifty times its size in memory; numbers are not charged, they take about what they took on the wire.
   */
  chargeObjects(count: number): void {
    this.#objectsLeft -= count
    if (this.#objectsLeft < 0) throw new MalformedRequestError('Message holds more elements than its size allows')
  }

  /** Whether a nullable struct follows. */
  structPresent(): boolean {
    return this.int8() >= 0
  }

  /** Tagged fields that follow, each at least a tag and a size. */
  tagCount(): number {
    const count = this.uvarint()
    // Nearly every struct has none, and skipping the check saves a call.
    return count === 0 ? 0 : this.#count(count, 2)
  }

  /** Size of one tagged field's value, checked to be there. */
  tagSize(): number {
    return this.#count(this.uvarint(), 1)
  }

  /** After a tagged field was read: it must end where its size said. */
  expectPosition(position: number): void {
    if (this.#position !== position) throw new MalformedRequestError('Tagged field is not as long as it claims')
  }

  /** Passes over tagged fields of which none is known. */
  skipTags(): void {
    for (let count = this.tagCount(); count > 0; count--) {
      this.uvarint()
      this.take(this.tagSize())
    }
  }

  unexpectedNullArray(): never {
    return this.#unexpectedNull('array')
  }

  /** `take` for fields in a row, whose `sizes` add up to `bytes`. */
  takeRun(bytes: number, sizes: readonly number[]): number {
    const position = this.#position
    if (bytes > this.#end - position) this.#throwCutOff(sizes)
    this.#position = position + bytes
    return position
  }

  /** Passes over `bytes`, and returns the position of the first. */
  take(bytes: number): number {
    const position = this.#position
    if (bytes > this.#end - position) {
      throw new MalformedRequestError(`Message ends ${this.remaining} bytes into a value of ${bytes} bytes`)
    }
    this.#position = position + bytes
    return position
  }

  /** Takes the fields one by one, so that the error gives the size of the one that is cut off. */
  #throwCutOff(sizes: readonly number[]): never {
    for (const size of sizes) this.take(size)
    throw new AssertionError('the sizes of a run add up to its bytes')
  }

  #text(length: number): string | null {
    if (length < 0) return length === -1 ? null : this.#badLength('String', length)
    if (length === 0) return ''
    if (length > maxStringBytes) this.#badLength('String', length)
    const position = this.take(length)
    const text = textAt(this.#buffer, position, length)
    // A byte that is not UTF-8 becomes one U+FFFD.
    const isAscii = text.length === length && !text.includes('\ufffd')
    this.textBytes += isAscii ? length : 2 * length
    if (this.textBytes > this.maxTextBytes) {
      throw new MalformedRequestError(
        `Message holds more than ${this.maxTextBytes} bytes of strings, an eighth of the heap`,
      )
    }
    return text
  }

  #slice(length: number): Buffer | null {
    if (length < 0) return length === -1 ? null : this.#badLength('Byte string', length)
    const position = this.take(length)
    return this.#buffer.subarray(position, position + length)
  }

  #elements(count: number, minElementBytes: number): number {
    // An empty or null array has no elements to check or to count.
    if (count === 0 || count === -1) return count
    this.#elementCount += this.#count(count, minElementBytes)
    if (this.#elementCount <= this.maxElements) return count
    throw new MalformedRequestError(`Message holds more than ${this.maxElements} elements`)
  }

  #count(count: number, minElementBytes: number): number {
    if (count >= -1 && count * minElementBytes <= this.#end - this.#position) return count
    throw new MalformedRequestError(`Array claims ${count} elements with ${this.remaining} bytes left`)
  }

  #badLength(what: string, length: number): never {
    throw new MalformedRequestError(`${what} claims ${length} bytes`)
  }

  #unexpectedNull(what: string): never {
    throw new MalformedRequestError(`Null where a ${what} is required`)
  }
}

keepHiddenClass(new Reader(Buffer.alloc(0)))
