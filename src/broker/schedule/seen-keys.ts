import { hasOnlyTombstones, type RecordCursor } from '../../foundation/protocol/index.ts'

const bitCount = 2 ** 20

/**
 * The keys that have had a value since the start of a log, as one bit for each hash. Compaction leaves the tombstone of every
 * delivered record for `delete.retention.ms`. With this filter a load passes those without decoding them.
 */
export class SeenKeys {
  #bits: Uint8Array | undefined

  /** True if no record of a batch `matters`. That is the usual batch after compaction, and this is the cheaper test. */
  passesOver(recordBytes: Buffer): boolean {
    return hasOnlyTombstones(recordBytes, this.#isUnseen)
  }

  /** Call for each record of the other batches, in order. False only for a tombstone that deletes nothing. */
  matters({ hasValue, bytes, keyStart, keyBytes }: RecordCursor): boolean {
    if (!hasValue) return !this.#isUnseen(bytes, keyStart, keyBytes)
    const bit = bitOfKey(bytes, keyStart, keyBytes)
    this.#bits ??= new Uint8Array(bitCount / 8)
    this.#bits[bit >> 3]! |= 1 << (bit & 7)
    return true
  }

  readonly #isUnseen = (bytes: Buffer, keyStart: number, keyBytes: number): boolean => {
    if (this.#bits === undefined) return true
    const bit = bitOfKey(bytes, keyStart, keyBytes)
    return (this.#bits[bit >> 3]! & (1 << (bit & 7))) === 0
  }
}

/** FNV-1a. A collision costs only time. */
function bitOfKey(bytes: Buffer, keyStart: number, keyBytes: number): number {
  let hash = 0x811c9dc5 | 0
  for (let at = keyStart; at < keyStart + keyBytes; at++) hash = Math.imul(hash ^ bytes[at]!, 0x01000193)
  return (hash ^ (hash >>> 15)) & (bitCount - 1)
}
