import { BatchView, batchHeaderBytes, codecById, VarintReader } from '../../../foundation/protocol/index.ts'
import type { RecordCodec } from './state-machine.ts'

/** True for a batch whose records `findSuperseded` numbers. */
export function isPlain(batch: BatchView): boolean {
  return !batch.isControl && !batch.isTransactional && codecById(batch.codecId) === 'none'
}

/**
 * Finds the records of a chunk that a load may skip, because a later record of the chunk replaces them. A busy group
 * repeats the same few keys, and comparing a key is many times faster than decoding a record.
 *
 * Returns a byte for each record of the plain batches, in order: 1 if it is superseded. Tombstones never are, because
 * they also remove offsets in open transactions.
 */
export function findSuperseded(
  chunk: Buffer,
  { isReplacedByKey }: Pick<RecordCodec<never>, 'isReplacedByKey'>,
): Uint8Array {
  const batch = new BatchView(chunk)
  let count = 0
  for (let at = 0; at < chunk.length; at += batch.sizeBytes) {
    batch.moveTo(chunk, at)
    if (isPlain(batch)) count += recordCountOf(batch)
  }
  const superseded = new Uint8Array(count)
  if (isReplacedByKey === undefined) return superseded
  const keys = new LatestKeys(chunk, count)
  const reader = new VarintReader(chunk)
  let index = 0
  for (let at = 0; at < chunk.length; at += batch.sizeBytes) {
    batch.moveTo(chunk, at)
    if (!isPlain(batch)) continue
    reader.position = at + batchHeaderBytes
    for (const endIndex = index + recordCountOf(batch); index < endIndex; index++) {
      const end = reader.varint() + reader.position
      reader.skip(1) // attributes
      reader.varlong() // timestamp delta
      reader.varint() // offset delta
      const keyLength = reader.varint()
      const keyAt = reader.position
      if (keyLength >= 2) reader.skip(keyLength)
      if (keyLength >= 2 && isReplacedByKey((chunk[keyAt]! << 8) | chunk[keyAt + 1]!) && reader.varint() >= 0) {
        const earlier = keys.replace(index, keyAt, keyLength)
        if (earlier >= 0) superseded[earlier] = 1
      }
      reader.position = end
    }
  }
  return superseded
}

/** A damaged count must not decide an allocation. Reading the batch reports the damage. */
function recordCountOf({ recordCount, sizeBytes }: BatchView): number {
  return Math.max(0, Math.min(recordCount, sizeBytes))
}

/** The latest record of each key, in a hash table with open addressing. The keys stay in the chunk. */
class LatestKeys {
  readonly #view: DataView
  /** A record's index plus 1, or 0 for a free slot. */
  readonly #slots: Int32Array
  /** By record: the position and the length of its key. */
  readonly #cells: Int32Array

  constructor(chunk: Buffer, count: number) {
    this.#view = new DataView(chunk.buffer, chunk.byteOffset, chunk.length)
    this.#slots = new Int32Array(2 ** Math.ceil(Math.log2(2 * count + 1)))
    this.#cells = new Int32Array(2 * count)
  }

  /** Returns the index of the previous record with this key, or -1. */
  replace(index: number, at: number, length: number): number {
    const slots = this.#slots
    const cells = this.#cells
    cells[2 * index] = at
    cells[2 * index + 1] = length
    for (let slot = this.#hash(at, length); ; slot++) {
      slot &= slots.length - 1
      const other = slots[slot]! - 1
      if (other >= 0 && (cells[2 * other + 1] !== length || !this.#isSame(at, cells[2 * other]!, length))) continue
      slots[slot] = index + 1
      return other
    }
  }

  #hash(at: number, length: number): number {
    const view = this.#view
    let hash = length
    let i = 0
    for (; i + 4 <= length; i += 4) hash = Math.imul(hash ^ (hash >>> 15) ^ view.getInt32(at + i), 0x9e3779b1)
    for (; i < length; i++) hash = Math.imul(hash ^ (hash >>> 15) ^ view.getUint8(at + i), 0x9e3779b1)
    return hash ^ (hash >>> 15)
  }

  #isSame(one: number, other: number, length: number): boolean {
    const view = this.#view
    let i = 0
    for (; i + 4 <= length; i += 4) if (view.getInt32(one + i, true) !== view.getInt32(other + i, true)) return false
    for (; i < length; i++) if (view.getUint8(one + i) !== view.getUint8(other + i)) return false
    return true
  }
}
