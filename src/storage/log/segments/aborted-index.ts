import type { Offset, ProducerId } from '../../../foundation/base/index.ts'
import { int64At, setInt64 } from '../../../foundation/protocol/index.ts'
import type { AbortedTransaction } from '../types.ts'

export const abortedEntryBytes = 34
const producerIdAt = 2
const firstOffsetAt = 10
const lastOffsetAt = 18
const lastStableOffsetAt = 26
const noEntries = Buffer.alloc(0)

/**
 * The aborted transactions whose markers are in one segment, in the order of the markers. Kept in memory in the format of
 * Kafka's `.txnindex`: int16 version 0, then producer id, first offset, last offset and last stable offset as int64.
 */
export class AbortedIndex {
  #buffer: Buffer
  #count: number

  /** Ignores a partial entry at the end of `bytes`. */
  constructor(bytes: Buffer = noEntries) {
    this.#count = Math.floor(bytes.length / abortedEntryBytes)
    this.#buffer = bytes
  }

  get count(): number {
    return this.#count
  }

  get capacityBytes(): number {
    return this.#buffer.length
  }

  /** The file's contents. Later appends don't change these bytes. */
  get bytes(): Buffer {
    return this.#count === 0 ? noEntries : this.#buffer.subarray(0, this.#count * abortedEntryBytes)
  }

  append(entry: AbortedTransaction): void {
    const at = this.#count++ * abortedEntryBytes
    if (at + abortedEntryBytes > this.#buffer.length) {
      const grown = Buffer.alloc(2 * at + abortedEntryBytes)
      this.#buffer.copy(grown, 0, 0, at)
      this.#buffer = grown
    }
    setInt64(this.#buffer, at + producerIdAt, entry.producerId)
    setInt64(this.#buffer, at + firstOffsetAt, entry.firstOffset)
    setInt64(this.#buffer, at + lastOffsetAt, entry.lastOffset)
    setInt64(this.#buffer, at + lastStableOffsetAt, entry.lastStableOffset)
  }

  at(index: number): AbortedTransaction {
    const at = index * abortedEntryBytes
    return {
      producerId: int64At(this.#buffer, at + producerIdAt) as ProducerId,
      firstOffset: int64At(this.#buffer, at + firstOffsetAt),
      lastOffset: int64At(this.#buffer, at + lastOffsetAt),
      lastStableOffset: int64At(this.#buffer, at + lastStableOffsetAt),
    }
  }

  /** Number of entries whose marker is below `offset`. */
  countBelow(offset: Offset): number {
    let low = 0
    let high = this.#count
    while (low < high) {
      const middle = (low + high) >>> 1
      if (int64At(this.#buffer, middle * abortedEntryBytes + lastOffsetAt) < offset) low = middle + 1
      else high = middle
    }
    return low
  }

  /** A new index of the entries whose marker is below `offset`. */
  below(offset: Offset): AbortedIndex {
    return new AbortedIndex(this.#buffer.subarray(0, this.countBelow(offset) * abortedEntryBytes))
  }

  /** For a loaded file: the byte position of the first impossible or partial entry; undefined if there is none. */
  findDamage(baseOffset: Offset): number | undefined {
    let previous = baseOffset - 1
    for (let index = 0; index < this.#count; index++) {
      const { producerId, firstOffset, lastOffset, lastStableOffset } = this.at(index)
      const at = index * abortedEntryBytes
      const isOrdered = previous < lastOffset && firstOffset < lastOffset && lastStableOffset <= lastOffset + 1
      if (this.#buffer.readInt16BE(at) !== 0 || producerId < 0 || firstOffset < 0 || !isOrdered) return at
      previous = lastOffset
    }
    return this.bytes.length < this.#buffer.length ? this.bytes.length : undefined
  }
}
