/**
 * CRC-32C without the processor's instruction for it, which WebAssembly lacks.
 *
 * x^209 + x^144 + x^54 + x^39 + x^14 + 1 is a multiple of the CRC's polynomial, and stays one if a step is any power of
 * two of bits. Dividing by it takes five exclusive-ors for 16 bytes, and keeps the CRC. Only the remainder needs tables.
 */
import { firstRestAt, lastRestAt, tablesAt } from './layout'

const polynomial: u32 = 0x82f63b78
const degree: usize = 209

export function makeTables(): void {
  for (let byte: u32 = 0; byte < 256; byte++) {
    let crc = byte
    for (let bit = 0; bit < 8; bit++) crc = (crc >> 1) ^ (crc & 1 ? polynomial : 0)
    store<u32>(byte << 2, crc, tablesAt)
  }
  // Table k has the CRC of a byte that k zero bytes follow.
  for (let at: usize = 1024; at < 16 * 1024; at += 4) {
    const shorter = load<u32>(at - 1024, tablesAt)
    store<u32>(at, load<u32>((shorter & 255) << 2, tablesAt) ^ (shorter >> 8), tablesAt)
  }
}

/** `start` is `inputAt`, and `length` at least 4. Destroys the input. */
export function crc32c(start: usize, length: usize, previous: u32): u32 {
  store<u32>(start, load<u32>(start) ^ ~previous)
  return ~remainderOf(start, length)
}

/** The CRC without its two inversions. It is 0 for a multiple of the polynomial. Destroys the input. */
export function remainderOf(start: usize, length: usize): u32 {
  // Steps of 16 bytes load only aligned vectors, which is twice as fast, but they leave a long remainder.
  if (length >= 3 * 16 * degree) {
    length = divide(start, length, 16, firstRestAt)
    start = firstRestAt
  }
  if (length >= degree + 96) {
    length = divide(start, length, 1, lastRestAt)
    start = lastRestAt
  }
  return byTables(start, start + length)
}

/** Replaces the input with the quotient, writes the remainder to `restAt`, and returns its size. Zeros must precede the input. */
@inline function divide(start: usize, length: usize, step: usize, restAt: usize): usize {
  const back = degree * step
  const restBytes = back + ((length - back) & 15)
  const end = start + length - restBytes
  let at = start - back
  for (const last = end - back; at < last; at += 16) v128.store(at + back, v128.xor(v128.load(at + back), earlierTerms(at, step)))
  // The remainder adds nothing to the quotient.
  memory.copy(restAt, end, restBytes)
  memory.fill(end, 0, restBytes + 16)
  for (let to = restAt; to < restAt + restBytes; to += 16, at += 16) v128.store(to, v128.xor(v128.load(to), earlierTerms(at, step)))
  return restBytes
}

@inline function earlierTerms(at: usize, step: usize): v128 {
  const far = v128.xor(v128.load(at), v128.load(at + 14 * step))
  const near = v128.xor(v128.load(at + 39 * step), v128.load(at + 54 * step))
  return v128.xor(v128.xor(far, near), v128.load(at + 144 * step))
}

function byTables(at: usize, end: usize): u32 {
  let crc: u32 = 0
  for (; at + 16 <= end; at += 16) {
    const rest = ofWord(load<u32>(at, 4), 8) ^ ofWord(load<u32>(at, 8), 4) ^ ofWord(load<u32>(at, 12), 0)
    crc = rest ^ ofWord(crc ^ load<u32>(at), 12)
  }
  for (; at + 4 <= end; at += 4) crc = ofWord(crc ^ load<u32>(at), 0)
  for (; at < end; at++) crc = load<u32>(((crc ^ load<u8>(at)) & 255) << 2, tablesAt) ^ (crc >> 8)
  return crc
}

/** The CRC of four bytes that `zeros` zero bytes follow. */
@inline function ofWord(word: u32, zeros: usize): u32 {
  const table = tablesAt + zeros * 1024
  return (
    load<u32>(table + ((word << 2) & 1020), 3072) ^
    load<u32>(table + ((word >> 6) & 1020), 2048) ^
    load<u32>(table + ((word >> 14) & 1020), 1024) ^
    load<u32>(table + ((word >> 22) & 1020))
  )
}
