import { copyBytes } from '../base/index.ts'
import { FrameError } from './errors.ts'

/** Least memory taken for a frame that doesn't lie in one chunk; a socket itself costs more. */
const minCollectBytes = 16 * 1024

/** A source of buffers that are used again. */
export interface FrameMemory {
  /** Returns an uninitialized buffer of at least `sizeBytes`. */
  take(sizeBytes: number): Buffer
  /** Takes back a buffer from `take`, or a slice of it. It must not be used afterwards. */
  giveBack(buffer: Buffer): void
}

/**
 * Cuts a connection's bytes into frames: an int32 length, then that many bytes.
 *
 * Chunks are only lent by the socket, so each frame is copied, once, into memory of its own. One that doesn't lie in
 * one chunk is collected in a buffer that grows with what arrives (to four times as much at most), so that a peer that
 * claims a gigabyte and sends ten bytes costs ten bytes; a third of its bytes are copied twice.
 */
export class FrameReader {
  /** A change applies from the next length on. */
  maxFrameBytes: number
  /** A frame up to this size gets all of its memory at once. For a peer whose lengths can be believed. */
  trustedBytes = 0
  readonly #pool: FrameMemory | undefined
  /** Chunks not cut yet, oldest first; the first one from `#position` on. */
  readonly #chunks: Buffer[] = []
  #position = 0
  /** This many chunks at the front are copies from `#take`. */
  #keptCount = 0
  /** Bytes of the length that were read so far, 0 to 3, and their value. */
  #lengthBytes = 0
  #lengthValue = 0
  /** Length of the frame that is being collected; -1 between frames. */
  #expectedBytes = -1
  #collected: Buffer | undefined
  #collectedBytes = 0

  /** With a pool, the caller must return each frame to it after use. */
  constructor(maxFrameBytes: number, pool?: FrameMemory) {
    this.maxFrameBytes = maxFrameBytes
    this.#pool = pool
  }

  /** Takes `chunk`, which must stay as it is until `keep`, or until `next` has returned undefined. */
  push(chunk: Buffer): void {
    if (chunk.length > 0) this.#chunks.push(chunk)
  }

  /**
   * Copies the unread part of the last chunk, before the socket reuses its memory. Under load that is most of every read,
   * and fresh buffers for it would set off full garbage collections.
   */
  keep(): void {
    const last = this.#chunks.length - 1
    if (last < this.#keptCount) return
    this.#chunks[last] = this.#copyOf(this.#chunks[last]!, last === 0 ? this.#position : 0)
    this.#keptCount = last + 1
    if (last === 0) this.#position = 0
  }

  /** True when a frame has begun that isn't whole. Meaningful after `next` returned undefined. */
  get isInsideFrame(): boolean {
    return this.#expectedBytes >= 0 || this.#lengthBytes > 0
  }

  /** Length of the frame being received; -1 between frames and before its length is known. */
  get expectedBytes(): number {
    return this.#expectedBytes
  }

  /** Bytes that the frame being received still lacks; 0 between frames and before its length is known. */
  get missingBytes(): number {
    return this.#expectedBytes < 0 ? 0 : this.#expectedBytes - this.#collectedBytes
  }

  /** First two bytes of the frame being received, in a request its API key; undefined until they have arrived. */
  get leadingInt16(): number | undefined {
    return this.#collectedBytes < 2 ? undefined : this.#collected?.readInt16BE(0)
  }

  /** Allocated for the frame being received and not filled yet. The smallest buffer does not count. */
  get spareBytes(): number {
    return this.#collected === undefined || this.#collectedBytes <= minCollectBytes
      ? 0
      : this.#collected.length - this.#collectedBytes
  }

  /** Ends reading, and returns the buffers of unread bytes to the pool. */
  stop(): void {
    if (this.#collected !== undefined) this.#pool?.giveBack(this.#collected)
    this.#collected = undefined
    for (const chunk of this.#chunks.slice(0, this.#keptCount)) this.#pool?.giveBack(chunk)
    this.#chunks.length = 0
    this.#keptCount = 0
  }

  /**
   * The next whole frame without its length; undefined when more bytes are needed.
   * Throws `FrameError` when a length is negative or above the limit; nothing can be read after that.
   */
  next(): Buffer | undefined {
    if (this.#expectedBytes < 0) {
      if (!this.#readLength()) return undefined
      const chunk = this.#chunks[0]
      const end = this.#position + this.#expectedBytes
      if (chunk !== undefined && end <= chunk.length) {
        const frame = this.#copyOf(chunk, this.#position, end)
        this.#expectedBytes = -1
        this.#consume(chunk, end)
        return frame
      }
      if (this.#expectedBytes === 0) {
        this.#expectedBytes = -1
        return Buffer.alloc(0)
      }
    }
    return this.#collect()
  }

  /** Reads the int32 that begins a frame into `#expectedBytes`; false when it isn't all there. */
  #readLength(): boolean {
    let chunk = this.#chunks[0]
    while (chunk !== undefined) {
      let position = this.#position
      while (this.#lengthBytes < 4 && position < chunk.length) {
        this.#lengthValue = (this.#lengthValue << 8) | chunk[position++]!
        this.#lengthBytes++
      }
      this.#consume(chunk, position)
      if (this.#lengthBytes === 4) {
        const length = this.#lengthValue
        this.#lengthBytes = 0
        this.#lengthValue = 0
        if (length < 0 || length > this.maxFrameBytes) throw new FrameError(length, this.maxFrameBytes)
        this.#expectedBytes = length
        this.#collectedBytes = 0
        return true
      }
      chunk = this.#chunks[0]
    }
    return false
  }

  /** Moves bytes from the chunks into `#collected` until the frame is whole or there are no more. */
  #collect(): Buffer | undefined {
    let chunk = this.#chunks[0]
    while (chunk !== undefined) {
      const taken = Math.min(this.#expectedBytes - this.#collectedBytes, chunk.length - this.#position)
      const target = this.#roomFor(this.#collectedBytes + taken)
      copyBytes(chunk, this.#position, this.#position + taken, target, this.#collectedBytes)
      this.#collectedBytes += taken
      this.#consume(chunk, this.#position + taken)
      if (this.#collectedBytes === this.#expectedBytes) {
        this.#collected = undefined
        this.#expectedBytes = -1
        return target.length === this.#collectedBytes ? target : target.subarray(0, this.#collectedBytes)
      }
      chunk = this.#chunks[0]
    }
    return undefined
  }

  #roomFor(sizeBytes: number): Buffer {
    const current = this.#collected
    if (current !== undefined && current.length >= sizeBytes) return current
    // A pool rounds sizes up, so it needs less headroom until the last step.
    const growth = this.#pool !== undefined && 4 * sizeBytes < this.#expectedBytes ? 2 : 4
    const leastBytes = this.#expectedBytes <= this.trustedBytes ? this.#expectedBytes : minCollectBytes
    const wantedBytes = Math.min(this.#expectedBytes, Math.max(leastBytes, growth * sizeBytes))
    const grown = this.#take(wantedBytes)
    if (current !== undefined) {
      copyBytes(current, 0, this.#collectedBytes, grown, 0)
      this.#pool?.giveBack(current)
    }
    this.#collected = grown
    return grown
  }

  #copyOf(chunk: Buffer, start: number, end = chunk.length): Buffer {
    const room = this.#take(end - start)
    const copy = room.length === end - start ? room : room.subarray(0, end - start)
    copyBytes(chunk, start, end, copy, 0)
    return copy
  }

  #take(sizeBytes: number): Buffer {
    return this.#pool?.take(sizeBytes) ?? Buffer.allocUnsafe(sizeBytes)
  }

  #consume(chunk: Buffer, position: number): void {
    if (position === chunk.length) {
      this.#chunks.shift()
      this.#position = 0
      if (this.#keptCount === 0) return
      this.#keptCount--
      this.#pool?.giveBack(chunk)
    } else {
      this.#position = position
    }
  }
}
