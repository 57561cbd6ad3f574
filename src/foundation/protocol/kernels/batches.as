/**
 * Checks a run of record batches with one CRC.
 *
 * The checked bytes of a sound batch, followed by its CRC, are a multiple of the CRC's polynomial. So is any series of such
 * batches with zeros between them. Damage in one batch changes the remainder of the series exactly if it changes that batch's
 * CRC. Damage in several batches is missed as rarely as a CRC misses it, once in 2^32.
 */
import { remainderOf } from './crc32c'
import { resultAt } from './layout'

const headerBytes: usize = 61
const crcFrom: usize = 21

/**
 * Takes whole batches of format 2 whose offsets rise from `nextOffset` and stay below `endOffset`. Returns their size, or -1 if
 * one of them is damaged. The results are the position of the last batch, and the offset after the batch before that one.
 * `start` is `inputAt`. Destroys the input.
 */
export function checkBatches(start: usize, end: usize, nextOffset: f64, endOffset: f64): i32 {
  let next = i64(nextOffset)
  const limit = i64(endOffset)
  let beforeLast = next
  let lastAt = start
  let at = start
  /** The CRC of the previous batch, which takes the place of this batch's first bytes. */
  let carried: u32 = 0
  while (at + headerBytes <= end) {
    const length = bswap(load<u32>(at, 8))
    if (load<u8>(at, 16) != 2 || length < headerBytes - 12 || length > end - at - 12) break
    const baseOffset = bswap(load<i64>(at))
    const lastDelta = bswap(load<i32>(at, 23))
    if (baseOffset < next || lastDelta < 0 || baseOffset >= limit - lastDelta) break
    const crc = bswap(load<u32>(at, 17))
    v128.store(at, i32x4(carried, 0, 0, 0))
    store<u64>(at, 0, 13)
    store<u32>(at, ~load<u32>(at, crcFrom), crcFrom)
    carried = ~crc
    beforeLast = next
    next = baseOffset + lastDelta + 1
    lastAt = at
    at += 12 + length
  }
  store<u32>(at, carried)
  if (remainderOf(start, at + 4 - start) != 0) return -1
  store<i32>(resultAt, lastAt - start)
  store<f64>(resultAt, f64(beforeLast), 8)
  return at - start
}
