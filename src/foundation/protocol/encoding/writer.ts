import { asBuffer, assert, byteLengthOf, isUuid, keepHiddenClass, type Uuid, zeroUuid } from '../../base/index.ts'
import { MessageTooLargeError } from '../encoding-errors.ts'
import { outOfRange } from './fixed-fields.ts'
import { bytesOfOvergrown } from './long-strings.ts'
import { maxFrameBytes, maxStringBytes } from './reader.ts'
import type { EncodedArray } from './schema.ts'
import { giveBackSlab, type Slab, takeSlab } from './slab.ts'

/** Longest string that is tried as ASCII, byte by byte, before Buffer's own encoder is asked. */
const shortString = 48
/** Record data up to this size is copied. A chunk of its own, and one more for the bytes before it, would cost more. */
const maxCopiedBytes = 512
/** An offset commit writes one topic id for each partition, and decoding its text costs more than the rest of a record. */
const lastUuid = { text: zeroUuid, bytes: Buffer.alloc(16) }

/**
 * Writes Kafka's primitive types. Small values are copied into a slab. Larger record data is put between them as the
 * slices it came in, so the result is a list of chunks. A number out of its type's range is a bug and throws.
 */
export class Writer {
  #slab: Slab
  /** The message lies in the slab from `#start` to `#position`, and may grow to `#end` there. */
  #start: number
  #position: number
  #end: number
  #isFinished = false
  /** Record data to splice in, each behind so many of the message's other bytes. */
  #inserted: { readonly chunk: Buffer; readonly bytesBefore: number }[] | undefined
  #insertedBytes = 0

  readonly #maxBytes: number

  /** Both count the bytes without record data. A write beyond `maxBytes` throws `MessageTooLargeError`. */
  constructor(sizeHint = 256, maxBytes = maxFrameBytes) {
    const slab = takeSlab(sizeHint)
    this.#maxBytes = maxBytes
    this.#slab = slab
    this.#start = this.#position = slab.usedBytes
    this.#end = Math.min(slab.bytes.length, slab.usedBytes + maxBytes)
  }

  /** Bytes written so far, record data included. */
  get size(): number {
    return this.#position - this.#start + this.#insertedBytes
  }

  /**
   * Returns the written chunks, in order. The writer must not be used afterwards: the chunks are its memory. Other messages
   * lie in the same `ArrayBuffer`, so copy a chunk before transferring it to another thread, or they are all emptied.
   */
  finish(): Buffer[] {
    const slab = this.#slab
    const end = this.#position
    let from = this.#start
    assert(!this.#isFinished, 'a writer finishes once, because the next one takes over its slab')
    this.#isFinished = true
    // A later write then finds no room, and fails in `#move`.
    this.#end = end
    slab.usedBytes = end
    giveBackSlab(slab)
    if (this.#inserted === undefined) return end > from ? [slab.bytes.subarray(from, end)] : []
    const chunks: Buffer[] = []
    for (const { chunk, bytesBefore } of this.#inserted) {
      const to = this.#start + bytesBefore
      if (to > from) chunks.push(slab.bytes.subarray(from, to))
      chunks.push(chunk)
      from = to
    }
    if (end > from) chunks.push(slab.bytes.subarray(from, end))
    return chunks
  }

  /** Leaves room for the frame's length. First call on a writer, when `finishFrame` will be the last. */
  startFrame(): void {
    assert(this.size === 0, 'a frame begins with its length')
    this.int32(0)
  }

  /** `finish`, with the length of all that follows in the first four bytes. */
  finishFrame(): Buffer[] {
    this.#slab.view.setInt32(this.#start, this.size - 4)
    return this.finish()
  }

  /** The memory for the position that `room` has returned last. */
  get view(): DataView {
    return this.#slab.view
  }

  byte(value: number): void {
    const position = this.room(1)
    this.#slab.bytes[position] = value
  }

  int16(value: number): void {
    if ((value << 16) >> 16 !== value) outOfRange('int16', value)
    const position = this.room(2)
    this.#slab.view.setInt16(position, value)
  }

  int32(value: number): void {
    if ((value | 0) !== value) outOfRange('int32', value)
    const position = this.room(4)
    this.#slab.view.setInt32(position, value)
  }

  uuid(value: Uuid): void {
    const position = this.room(16)
    if (value === zeroUuid) {
      this.#slab.bytes.fill(0, position, position + 16)
      return
    }
    if (value !== lastUuid.text) {
      assert(isUuid(value), `'${value}' is no UUID`)
      lastUuid.bytes.write(value, 'base64url')
      lastUuid.text = value
    }
    this.#slab.bytes.set(lastUuid.bytes, position)
  }

  /** `value`: 0 to 2^32 - 1. */
  uvarint(value: number): void {
    for (; value > 0x7f; value >>>= 7) this.byte((value & 0x7f) | 0x80)
    this.byte(value)
  }

  string(value: string): void {
    this.room(2)
    const bytes = this.#text(value)
    this.#slab.view.setInt16(this.#position - bytes - 2, bytes)
  }

  nullableString(value: string | null): void {
    if (value === null) this.int16(-1)
    else this.string(value)
  }

  compactString(value: string): void {
    // Nearly every string is below 127 bytes: its length takes one byte, which is put in afterwards.
    if (value.length <= shortString / 3) {
      this.room(1)
      const bytes = this.#text(value)
      this.#slab.bytes[this.#position - bytes - 1] = bytes + 1
      return
    }
    const bytes = Buffer.byteLength(value)
    this.uvarint((bytes > maxStringBytes ? bytesOfOvergrown(value).length : bytes) + 1)
    this.#text(value)
  }

  compactNullableString(value: string | null): void {
    if (value === null) this.uvarint(0)
    else this.compactString(value)
  }

  /** Copies `value` without a length. */
  raw(value: Uint8Array): void {
    const position = this.room(value.length)
    this.#slab.bytes.set(value, position)
  }

  /** Copied. */
  bytes(value: Uint8Array): void {
    this.int32(value.length)
    this.raw(value)
  }

  nullableBytes(value: Uint8Array | null): void {
    if (value === null) this.int32(-1)
    else this.bytes(value)
  }

  compactBytes(value: Uint8Array): void {
    this.uvarint(value.length + 1)
    this.raw(value)
  }

  compactNullableBytes(value: Uint8Array | null): void {
    if (value === null) this.uvarint(0)
    else this.compactBytes(value)
  }

  /** Only small chunks are copied: the others must stay as they are until the message is on its way. */
  records(value: Buffer | readonly Buffer[] | null): void {
    if (value === null) this.int32(-1)
    else {
      this.int32(sizeOf(value))
      this.#insert(value)
    }
  }

  compactRecords(value: Buffer | readonly Buffer[] | null): void {
    if (value === null) this.uvarint(0)
    else {
      this.uvarint(sizeOf(value) + 1)
      this.#insert(value)
    }
  }

  /** Like record data, the chunks are referenced and not copied. */
  encodedArray({ count, chunks }: EncodedArray, isFlexible: boolean): void {
    if (isFlexible) this.uvarint(count + 1)
    else this.int32(count)
    this.#insert(chunks.map(asBuffer))
    if (this.size > this.#maxBytes) throw new MessageTooLargeError(this.#maxBytes)
  }

  /**
   * Begins a tagged field, in which record data has no place. The result goes to `endTag`. It counts from the message's start,
   * because the message may move to another slab.
   */
  beginTag(tag: number): number {
    this.uvarint(tag)
    return this.room(1) - this.#start
  }

  /** Ends a tagged field by writing its size in front of its value. */
  endTag(bytesBefore: number): void {
    const bytes = this.#position - this.#start - bytesBefore - 1
    if (bytes <= 0x7f) {
      this.#slab.bytes[this.#start + bytesBefore] = bytes
      return
    }
    const sizeBytes = bytes < 0x4000 ? 2 : bytes < 0x20_0000 ? 3 : bytes < 0x1000_0000 ? 4 : 5
    this.room(sizeBytes - 1)
    const at = this.#start + bytesBefore
    this.#slab.bytes.copyWithin(at + sizeBytes, at + 1, at + 1 + bytes)
    this.#position = at
    this.uvarint(bytes)
    this.#position += bytes
  }

  /**
   * Position of `bytes` free bytes, which count as written from here on. It may move the message to another slab, so earlier
   * positions are void, and it is called in a statement of its own: `this.#slab.bytes[this.room(1)] = x` writes to the old slab.
   */
  room(bytes: number): number {
    let position = this.#position
    if (position + bytes > this.#end) position = this.#move(bytes)
    this.#position = position + bytes
    return position
  }

  /** Copies the message to a slab with room for `moreBytes`, and returns the position behind it. */
  #move(moreBytes: number): number {
    assert(!this.#isFinished, 'a finished writer has given its slab back')
    const sizeBytes = this.#position - this.#start
    if (sizeBytes + moreBytes > this.#maxBytes) throw new MessageTooLargeError(this.#maxBytes)
    const larger = takeSlab(Math.min(this.#maxBytes, Math.max(sizeBytes + moreBytes, 2 * sizeBytes)))
    this.#slab.bytes.copy(larger.bytes, larger.usedBytes, this.#start, this.#position)
    giveBackSlab(this.#slab)
    this.#slab = larger
    this.#start = larger.usedBytes
    this.#end = Math.min(larger.bytes.length, this.#start + this.#maxBytes)
    return this.#start + sizeBytes
  }

  /** Appends `value` as UTF-8 and returns how many bytes that took. */
  #text(value: string): number {
    const length = value.length
    if (length <= shortString) {
      const start = this.room(length)
      const { bytes } = this.#slab
      let i = 0
      for (; i < length; i++) {
        const unit = value.charCodeAt(i)
        if (unit > 0x7f) break
        bytes[start + i] = unit
      }
      if (i === length) return length
      this.#position = start
    }
    const bytes = Buffer.byteLength(value)
    if (bytes > maxStringBytes) {
      const shrunk = bytesOfOvergrown(value)
      this.raw(shrunk)
      return shrunk.length
    }
    const position = this.room(bytes)
    this.#slab.bytes.write(value, position, 'utf8')
    return bytes
  }

  #insert(value: Buffer | readonly Buffer[]): void {
    if (Buffer.isBuffer(value)) this.#insertChunk(value)
    else for (let i = 0; i < value.length; i++) this.#insertChunk(value[i]!)
  }

  #insertChunk(chunk: Buffer): void {
    if (chunk.length <= maxCopiedBytes) {
      this.raw(chunk)
      return
    }
    this.#inserted ??= []
    this.#inserted.push({ chunk, bytesBefore: this.#position - this.#start })
    this.#insertedBytes += chunk.length
  }
}

function sizeOf(value: Buffer | readonly Buffer[]): number {
  return Buffer.isBuffer(value) ? value.length : byteLengthOf(value)
}

keepHiddenClass(new Writer(0))
