/** Decodes an LZ4 block. `decodeLz4` in lz4-block.ts has the format, the contract and the reference. */
import { resultAt } from './layout'

const invalid: i32 = -1
const tooLarge: i32 = -2

/** Copies may pass their ends, so input and output need 64 spare bytes. A zero must follow the input. */
export function decodeLz4(from: usize, end: usize, to: usize, limit: usize, windowStart: usize): i32 {
  let lastMatchAt: usize = 0
  while (from < end) {
    const token: usize = load<u8>(from)
    let length = token >> 4
    from++
    if (length < 15) v128.store(to, v128.load(from))
    else {
      let byte: usize
      do {
        byte = load<u8>(from++)
        length += byte
      } while (byte == 255)
      if (from + length > end) return invalid
      if (to + length > limit) return tooLarge
      copy(from, to, length)
    }
    from += length
    to += length
    if (from >= end) {
      if (from > end) return invalid
      store<i32>(resultAt, lastMatchAt)
      store<i32>(resultAt, length, 4)
      return to > limit ? tooLarge : to
    }

    lastMatchAt = to
    const distance: usize = load<u16>(from)
    from += 2
    length = (token & 15) + 4
    if (length == 19) {
      let byte: usize
      do {
        byte = load<u8>(from++)
        length += byte
      } while (byte == 255)
    }
    // A distance of 0 wraps around. The literals may have passed the limit already, which the reference reports first.
    if (distance - 1 >= to - windowStart) return to > limit ? tooLarge : invalid
    if (to + length > limit) return tooLarge
    if (distance >= 16) copy(to - distance, to, length)
    else repeat(to, distance, length)
    to += length
  }
  return invalid
}

@inline function copy(from: usize, to: usize, length: usize): void {
  const end = to + length
  do {
    v128.store(to, v128.load(from))
    v128.store(to, v128.load(from, 16), 16)
    from += 32
    to += 32
  } while (to < end)
}

/** A match that overlaps its own output repeats its first `distance` bytes. */
@inline function repeat(to: usize, distance: usize, length: usize): void {
  const head: usize = min<usize>(length, 32)
  for (let i: usize = 0; i < head; i++) store<u8>(to + i, load<u8>(to - distance + i))
  // The largest multiple of the distance in the head is the same pattern, and far enough away for vectors.
  if (length > head) copy(to + (head % distance), to + head, length - head)
}
