import type { RecordCursor } from '../protocol/index.ts'

const bitCount = 2 ** 20

/**
 * The keys that have had a value since the start of a log, as one bit for each hash. Compaction leaves the tombstone of every
 * delivered record for `delete.retention.ms`. With this filter a load passes those without decoding them.
 */
export class SeenKeys {
  #bits: Uint8Array | undefined

  /** Call for each record, in order. False only for a tombstone that deletes nothing. */
  matters(record: RecordCursor): boolean {
    if (record.hasValue) this.#bits ??= new Uint8Array(bitCount / 8)
    if (this.#bits === undefined) return false
    const bit = hashOfKey(record) & (bitCount - 1)
    if (record.hasValue) this.#bits[bit >> 3]! |= 1 << (bit & 7)
    return (this.#bits[bit >> 3]! & (1 << (bit & 7))) !== 0
  }
}

/** FNV-1a. A collision costs only time. */
function hashOfKey({ bytes, keyStart, keyBytes }: RecordCursor): number {
  let hash = 0x811c9dc5
  for (let at = keyStart; at < keyStart + keyBytes; at++) hash = Math.imul(hash ^ bytes[at]!, 0x01000193)
  return hash ^ (hash >>> 15)
}
