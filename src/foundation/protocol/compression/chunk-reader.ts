import { type FieldReader, VarintReader } from '../encoding/varint.ts'
import { CorruptBatchError } from '../encoding-errors.ts'

const maxVarintBytes = 10

/** Reads the fields of records from a series of chunks. It keeps one chunk, so a record may have any size. */
export class ChunkReader implements FieldReader {
  readonly end = Number.POSITIVE_INFINITY
  /** The current chunk. A caller may read from it directly, which is faster. */
  chunk: VarintReader
  readonly #chunks: Iterator<Buffer>
  /** Bytes in the earlier chunks. */
  #passedBytes = 0

  constructor(chunks: Iterator<Buffer>) {
    this.#chunks = chunks
    this.chunk = new VarintReader(chunks.next().value ?? Buffer.alloc(0))
  }

  get position(): number {
    return this.#passedBytes + this.chunk.position
  }

  /** Moves on to a chunk with unread bytes. False if there is none. */
  hasMore(): boolean {
    while (this.chunk.position === this.chunk.end) {
      const { done, value } = this.#chunks.next()
      if (done === true) return false
      this.#passedBytes += this.chunk.end
      this.chunk = new VarintReader(value)
    }
    return true
  }

  /** The next varint, which stays unread. Undefined near the end of a chunk. */
  peekVarint(): number | undefined {
    const { chunk } = this
    const { position } = chunk
    if (chunk.end - position < maxVarintBytes) return undefined
    const value = chunk.varint()
    chunk.position = position
    return value
  }

  varint(): number {
    return this.#readerOfVarint().varint()
  }

  varlong(): number {
    return this.#readerOfVarint().varlong()
  }

  skip(count: number): void {
    for (let left = count; left > 0;) {
      if (!this.hasMore()) throw new CorruptBatchError('Record ends in the middle of a value')
      const step = Math.min(left, this.chunk.end - this.chunk.position)
      this.chunk.position += step
      left -= step
    }
  }

  #readerOfVarint(): VarintReader {
    if (this.chunk.end - this.chunk.position >= maxVarintBytes) return this.chunk
    const bytes = Buffer.allocUnsafe(maxVarintBytes)
    let count = 0
    while (count < maxVarintBytes && (count === 0 || bytes[count - 1]! >= 0x80) && this.hasMore()) {
      bytes[count++] = this.chunk.int8()
    }
    return new VarintReader(bytes, 0, count)
  }
}
