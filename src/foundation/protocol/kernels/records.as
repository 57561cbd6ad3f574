/** Passes over well-framed records. It stops at any other, and `walkRecord` in records.ts then says what is wrong with it. */
import { resultAt } from './layout'

/** The position after the last varint that a slow path has read. */
let after: usize = 0
/** No length or count has this value, since it is odd and too large for any batch. */
const malformed: u32 = 0xffffffff

/**
 * Walks the records `index` to `count` - 1 that end by `end`, and returns the position after them. The results are the next
 * index, the first index without a key or -1, and the least and the greatest timestamp delta. It may read 64 bytes past `end`.
 */
export function walkRecords(at: usize, end: usize, index: i32, count: i32, maxRecordBytes: u32, checksOffsets: bool): usize {
  let firstKeyless = -1
  let minDelta = i64.MAX_VALUE
  let maxDelta = i64.MIN_VALUE
  for (; index < count && at < end; index++) {
    // Varints are zigzag: an odd value is negative. Each field is read in place, with a call only beyond two bytes.
    let p = at
    let value: u32 = load<u8>(p++)
    if (value > 127) {
      value = (value & 127) | (u32(load<u8>(p++)) << 7)
      if (value > 16383) { value = longVarint(p - 2); p = after }
    }
    if (value & 1 || value >> 1 > maxRecordBytes || p + (value >> 1) > end) break
    const recordEnd = p + (value >> 1)

    let timestamp: u64 = load<u8>(p, 1)
    p += 2
    if (timestamp > 127) {
      timestamp = (timestamp & 127) | (u64(load<u8>(p++)) << 7)
      if (timestamp > 16383) { timestamp = longVarlong(p - 2); p = after }
      if (p > recordEnd) break
    }

    value = load<u8>(p++)
    if (value > 127) {
      value = (value & 127) | (u32(load<u8>(p++)) << 7)
      if (value > 16383) { value = longVarint(p - 2); p = after }
      if (value == malformed) break
    }
    if (checksOffsets && value != u32(index) << 1) break

    const isKeyless = load<u8>(p) & 1
    p = skipBytes(p, recordEnd)
    if (p > recordEnd) break
    p = skipBytes(p, recordEnd)
    if (p >= recordEnd) break
    if (load<u8>(p) == 0) p++
    else p = skipHeaders(p, recordEnd)
    if (p != recordEnd) break

    if (isKeyless && firstKeyless < 0) firstKeyless = index
    const delta = i64(timestamp >> 1) ^ -i64(timestamp & 1)
    minDelta = min(minDelta, delta)
    maxDelta = max(maxDelta, delta)
    at = recordEnd
  }
  store<i32>(resultAt, index)
  store<i32>(resultAt, firstKeyless, 4)
  store<i64>(resultAt, minDelta, 8)
  store<i64>(resultAt, maxDelta, 16)
  return at
}

/** Passes over a length and its bytes. A position beyond `recordEnd` means failure. */
@inline function skipBytes(p: usize, recordEnd: usize): usize {
  let length: u32 = load<u8>(p++)
  if (length > 127) {
    length = (length & 127) | (u32(load<u8>(p++)) << 7)
    if (length > 16383) { length = longVarint(p - 2); p = length == malformed ? recordEnd + 1 : after }
  }
  return length & 1 ? p : p + (length >> 1)
}

function skipHeaders(p: usize, recordEnd: usize): usize {
  const count = longVarint(p)
  if (count & 1) return 0
  p = after
  for (let left = count >> 1; left > 0; left--) {
    // A header's key is never null.
    if (p >= recordEnd || load<u8>(p) & 1) return 0
    p = skipBytes(p, recordEnd)
    if (p >= recordEnd) return 0
    p = skipBytes(p, recordEnd)
  }
  return p
}

function longVarint(p: usize): u32 {
  const value = longVarlong(p)
  return after - p > 5 || value > u64(u32.MAX_VALUE) ? malformed : u32(value)
}

/** After more than ten bytes, `after` is beyond any record. */
function longVarlong(p: usize): u64 {
  let value: u64 = 0
  for (let shift: u64 = 0; shift < 70; shift += 7) {
    const byte: u64 = load<u8>(p++)
    value |= (byte & 127) << shift
    after = p
    if (byte < 128) return value
  }
  after = 1 << 30
  return 0
}
