/**
 * int64 as a number. Everything from -(2^53) to 2^53 - 1 is exact; what lies beyond reads as `tooLowInt64` or
 * `tooHighInt64`, neither of which is a safe integer. So an offset out of all bounds reaches its handler, is greater
 * than any log's end there, and gets that field's error code.
 */
export const tooHighInt64 = 2 ** 53
export const tooLowInt64 = -(2 ** 53)

/** Joins the halves of an int64, both read as int32. */
export function joinInt64(high: number, low: number): number {
  // The value fits in an int32 if the high half only repeats the sign of the low one. That case is apart for speed:
  // V8 keeps a product with 2^32 in the heap, however small it is, and so all that is computed from it.
  if (high === low >> 31) return low
  if (high > 0x1fffff) return tooHighInt64
  if (high < -0x200000) return tooLowInt64
  return high * 0x1_0000_0000 + (low >>> 0)
}

/** `value` when it is exact, else the nearer of the two bounds. */
export function clampInt64(value: number): number {
  return Math.min(Math.max(value, tooLowInt64), tooHighInt64)
}

/** `int64At` for a caller that has a DataView. */
export function int64OfView(view: Pick<DataView, 'getInt32'>, position: number): number {
  return joinInt64(view.getInt32(position), view.getInt32(position + 4))
}

// Plain byte access: twice as fast as Buffer.readX, and no DataView has to be made for each buffer.

export function int16At(bytes: Uint8Array, position: number): number {
  return ((bytes[position]! << 24) | (bytes[position + 1]! << 16)) >> 16
}

export function int32At(bytes: Uint8Array, position: number): number {
  return (bytes[position]! << 24) | (bytes[position + 1]! << 16) | (bytes[position + 2]! << 8) | bytes[position + 3]!
}

export function int64At(bytes: Uint8Array, position: number): number {
  return joinInt64(int32At(bytes, position), int32At(bytes, position + 4))
}

export function setInt16(bytes: Uint8Array, position: number, value: number): void {
  bytes[position] = value >> 8
  bytes[position + 1] = value
}

export function setInt32(bytes: Uint8Array, position: number, value: number): void {
  bytes[position] = value >> 24
  bytes[position + 1] = value >> 16
  bytes[position + 2] = value >> 8
  bytes[position + 3] = value
}

/** `value`: a whole number from `tooLowInt64` to `tooHighInt64`. */
export function setInt64(bytes: Uint8Array, position: number, value: number): void {
  setInt32(bytes, position, highHalfOf(value))
  setInt32(bytes, position + 4, value | 0)
}

/** The upper 32 bits of an int64, signed. Most values fit in an int32, for which a shift is faster than the division. */
export function highHalfOf(value: number): number {
  return (value | 0) === value ? value >> 31 : Math.floor(value / 0x1_0000_0000)
}
