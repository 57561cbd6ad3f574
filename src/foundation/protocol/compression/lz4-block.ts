/**
 * Decompresses LZ4 blocks into one reused buffer. A library would allocate its output for each block, and would not report
 * flaws. A block is a series of sequences, of which the last has literals only:
 *
 *     token: 4 bits of literal length, 4 bits of match length | more length | literals | uint16 distance | more length
 */
import { CorruptBatchError } from '../encoding-errors.ts'
import { type Kernels, kernels } from '../kernels/kernels.ts'
import { flaws, type OnFlaw } from './flaws.ts'

/** How far back a match may reach. */
const windowBytes = 64 * 1024
const maxBlockBytes = 4 * 1024 * 1024
/** The kernel's copies may pass their ends by this much. */
const spareBytes = 64
/** After a match, a block must end with this many literals. The match must begin at least `minTailBytes` before the end. */
const minLastLiterals = 5
const minTailBytes = 12
const invalid = -1
const tooLarge = -2

type Engine = Pick<Kernels, 'memory' | 'results' | 'lz4At' | 'decodeLz4'>

let reference: Engine | undefined

/** Decodes the blocks of one frame. The decoders of a thread share their memory, so their frames must not overlap. */
export class Lz4BlockDecoder {
  readonly #engine = kernels() ?? referenceEngine()
  /** The memory has the window, the output and the input, in this order. */
  readonly #outputAt = this.#engine.lz4At + windowBytes

  /** Adds the content of a block to the window, to which the matches of later blocks may refer. */
  link(chunk: Buffer): void {
    const { memory, lz4At } = this.#engine
    const kept = chunk.subarray(-windowBytes)
    memory.copyWithin(lz4At, lz4At + kept.length, this.#outputAt)
    memory.set(kept, this.#outputAt - kept.length)
  }

  /**
   * `linkedBytes` counts the bytes of this frame that were linked. The result is valid until the next call, and undefined
   * if it would be larger than `maxBytes`. Throws `CorruptBatchError`.
   */
  decode(block: Buffer, linkedBytes: number, maxBytes: number, onFlaw?: OnFlaw): Buffer | undefined {
    const { memory, results, decodeLz4 } = this.#engine
    const outputAt = this.#outputAt
    const limit = outputAt + Math.min(maxBytes, maxBlockBytes)
    const from = outputAt + maxBlockBytes + spareBytes
    memory.set(block, from)
    // A length that is cut short ends at these zeros.
    memory.writeInt32LE(0, from + block.length)
    const end = decodeLz4(from, from + block.length, outputAt, limit, outputAt - Math.min(linkedBytes, windowBytes))
    if (end === invalid) throw new CorruptBatchError('LZ4 block has an invalid sequence')
    if (end === tooLarge) return undefined
    const lastMatchAt = results.getInt32(0, true)
    if (lastMatchAt > 0 && (results.getInt32(4, true) < minLastLiterals || end - lastMatchAt < minTailBytes)) {
      onFlaw?.(flaws.lz4LateMatch)
    }
    return memory.subarray(outputAt, end)
  }
}

function referenceEngine(): Engine {
  if (reference !== undefined) return reference
  // Pages that stay untouched take no memory.
  const memory = Buffer.allocUnsafeSlow(windowBytes + 2 * (maxBlockBytes + spareBytes))
  const results = new DataView(new ArrayBuffer(8))

  /** A match may overlap its own output, and then repeats it. */
  function copy(from: number, to: number, length: number): void {
    if (length > 16 && Math.abs(to - from) >= length) memory.copyWithin(to, from, from + length)
    else for (let i = 0; i < length; i++) memory[to + i] = memory[from + i]!
  }

  /**
   * Decodes the input from `from` to `end`, and writes from `to` up to `limit`. No match may begin before `windowStart`. Returns
   * the end of the output, `invalid` or `tooLarge`. The results are the position of the last match, and the count of last literals.
   */
  function decodeLz4(from: number, end: number, to: number, limit: number, windowStart: number): number {
    const lengthOf = (nibble: number): number => {
      let length = nibble
      for (let hasMore = nibble === 15; hasMore; hasMore = memory[from++] === 255) length += memory[from]!
      return length
    }
    let lastMatchAt = 0
    while (from < end) {
      const token = memory[from++]!
      const literals = lengthOf(token >> 4)
      if (from + literals > end) return invalid
      if (to + literals > limit) return tooLarge
      copy(from, to, literals)
      from += literals
      to += literals
      if (from === end) {
        results.setInt32(0, lastMatchAt, true)
        results.setInt32(4, literals, true)
        return to
      }
      lastMatchAt = to
      const distance = memory[from++]! | (memory[from++]! << 8)
      const length = lengthOf(token & 15) + 4
      if (distance === 0 || to - distance < windowStart) return invalid
      if (to + length > limit) return tooLarge
      copy(to - distance, to, length)
      to += length
    }
    return invalid
  }

  reference = { memory, results, lz4At: 0, decodeLz4 }
  return reference
}
