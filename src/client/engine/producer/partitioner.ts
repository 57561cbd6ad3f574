import { partLength, setPart } from '../../../foundation/protocol/index.ts'

/** Holds the bytes of a text key while it is hashed. */
const scratch = Buffer.allocUnsafe(1024)

/**
 * Kafka's variant of MurmurHash2, 32 bits, as a signed number. Every client must agree on it: it decides in which partition
 * the records of a key are.
 */
export function murmur2(bytes: Uint8Array, length = bytes.length): number {
  const multiplier = 0x5bd1e995
  let hash = 0x9747b28c ^ length
  let position = 0
  for (; position + 4 <= length; position += 4) {
    let word =
      bytes[position]! | (bytes[position + 1]! << 8) | (bytes[position + 2]! << 16) | (bytes[position + 3]! << 24)
    word = Math.imul(word, multiplier)
    word ^= word >>> 24
    hash = Math.imul(hash, multiplier) ^ Math.imul(word, multiplier)
  }
  const left = length - position
  if (left === 3) hash ^= bytes[position + 2]! << 16
  if (left >= 2) hash ^= bytes[position + 1]! << 8
  if (left >= 1) hash = Math.imul(hash ^ bytes[position]!, multiplier)
  hash ^= hash >>> 13
  hash = Math.imul(hash, multiplier)
  return hash ^ (hash >>> 15)
}

/** The partition of a key, 0 to `partitionCount` - 1, as Kafka's own producers choose it. */
export function partitionOfKey(key: string | Uint8Array, partitionCount: number): number {
  return ((typeof key === 'string' ? hashOfText(key) : murmur2(key)) & 0x7fffffff) % partitionCount
}

function hashOfText(key: string): number {
  const length = partLength(key)
  if (length > scratch.length) return murmur2(Buffer.from(key))
  setPart(scratch, 0, key, length)
  return murmur2(scratch, length)
}
