/**
 * Decompresses LZ4 blocks into one reused buffer. The library allocates its output for each block, and takes half as
 * long again. A block is a series of sequences, of which the last has literals only:
 *
 *     token: 4 bits of literal length, 4 bits of match length | more length | literals | uint16 distance | more length
 */
import { CorruptBatchError } from './faults.ts'
import { flaws, type OnFlaw } from './flaws.ts'

/** How far back a match may reach. */
const windowBytes = 64 * 1024
const maxBlockBytes = 4 * 1024 * 1024
/** A copy moves this many bytes at a time, so it may pass its end. */
const stepBytes = 16
/** From this length on, a native call is faster. */
const longBytes = 256
/** After a match, a block must end with this many literals. The match must begin at least `minTailBytes` before the end. */
const minLastLiterals = 5
const minTailBytes = 12
const inputStart = windowBytes + maxBlockBytes + stepBytes

interface Lz4BlockDecoder {
  /** Adds the content of a block to the window, to which the matches of later blocks may refer. */
  link(chunk: Buffer): void
  /**
   * `linkedBytes` counts the bytes of this frame that were linked. The result is valid until the next call, and undefined
   * if it would be larger than `maxBytes`. Throws `CorruptBatchError`.
   */
  decode(block: Buffer, linkedBytes: number, maxBytes: number, onFlaw?: OnFlaw): Buffer | undefined
}

let decoder: Lz4BlockDecoder | undefined

/** The decoder of this thread, for one frame at a time. */
export function lz4BlockDecoder(): Lz4BlockDecoder {
  decoder ??= createDecoder()
  return decoder
}

/** V8 treats the memory of a single closure as a constant, which makes it faster than a class. */
function createDecoder(): Lz4BlockDecoder {
  // The window, the output and the input. Pages that stay untouched take no memory.
  const memory = Buffer.allocUnsafeSlow(inputStart + maxBlockBytes + stepBytes)
  const words = new DataView(memory.buffer)

  const copyWords = (from: number, to: number, length: number): void => {
    let i = 0
    do {
      words.setBigInt64((to + i) | 0, words.getBigInt64((from + i) | 0, true), true)
      words.setBigInt64((to + i + 8) | 0, words.getBigInt64((from + i + 8) | 0, true), true)
      i = (i + stepBytes) | 0
    } while (i < length)
  }

  const link = (chunk: Buffer): void => {
    const kept = chunk.subarray(-windowBytes)
    memory.copyWithin(0, kept.length, windowBytes)
    memory.set(kept, windowBytes - kept.length)
  }

  const decode = (block: Buffer, linkedBytes: number, maxBytes: number, onFlaw?: OnFlaw): Buffer | undefined => {
    const end = (inputStart + block.length) | 0
    const limit = (windowBytes + Math.min(maxBytes, maxBlockBytes)) | 0
    const windowStart = Math.max(0, windowBytes - linkedBytes) | 0
    memory.set(block, inputStart)
    // A length that is cut short ends at these zeros.
    words.setInt32(end, 0)
    let from = inputStart
    let to = windowBytes
    let lastMatchAt = 0
    // No length exceeds 255 times the block, so sums fit into 31 bits. `| 0` spares V8 its checks for overflow.
    while (from < end) {
      const token = memory[from]!
      from = (from + 1) | 0
      let length = token >> 4
      if (length === 15)
        do length += memory[from]!
        while (memory[from++] === 255)
      if (((from + length) | 0) > end) break
      if (((to + length) | 0) > limit) return undefined
      if (length < longBytes) copyWords(from, to, length)
      else memory.copyWithin(to, from, from + length)
      from = (from + length) | 0
      to = (to + length) | 0
      if (from === end) {
        if (lastMatchAt > 0 && (length < minLastLiterals || to - lastMatchAt < minTailBytes))
          onFlaw?.(flaws.lz4LateMatch)
        return memory.subarray(windowBytes, to)
      }

      lastMatchAt = to
      const distance = words.getUint16(from, true)
      from = (from + 2) | 0
      length = (token & 15) + 4
      if (length === 19)
        do length += memory[from]!
        while (memory[from++] === 255)
      const match = (to - distance) | 0
      if (distance === 0 || match < windowStart) break
      if (((to + length) | 0) > limit) return undefined
      // A match may overlap its own output, and then repeats it.
      if (length >= longBytes) memory.fill(memory.subarray(match, to), to, to + length)
      else if (distance >= 8) copyWords(match, to, length)
      else for (let i = 0; i < length; i++) memory[to + i] = memory[match + i]!
      to = (to + length) | 0
    }
    throw new CorruptBatchError('LZ4 block has an invalid sequence')
  }

  return { link, decode }
}
