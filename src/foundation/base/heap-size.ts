// Sizes in V8 on a 64-bit system without pointer compression, as Node builds it.
const objectBytes = 24
const arrayBytes = 48
const slotBytes = 8
const boxedNumberBytes = 16
/** The `Buffer`, its `ArrayBuffer`, and the allocator's header. */
const bufferBytes = 200

/** A `Map` or `Set` with up to four entries. */
export const emptyMapBytes = 184
/** On average, because a `Map` doubles. */
export const mapEntryBytes = 40

/** A string with any character beyond Latin-1 takes two bytes for each. */
export function stringBytes(text: string): number {
  if (text.length === 0) return 0
  return 20 + (/[\u0100-\uffff]/.test(text) ? 2 * text.length : text.length)
}

/** Estimates the memory of plain data: objects, arrays, strings, numbers and buffers. Shared parts count each time. */
export function dataBytes(value: unknown): number {
  if (typeof value === 'string') return stringBytes(value)
  if (typeof value === 'number') return (value | 0) === value ? 0 : boxedNumberBytes
  if (typeof value !== 'object' || value === null) return 0
  if (ArrayBuffer.isView(value)) return bufferBytes + value.byteLength
  const isArray = Array.isArray(value)
  let bytes = isArray ? arrayBytes : objectBytes
  for (const each of isArray ? value : Object.values(value)) bytes += slotBytes + dataBytes(each)
  return bytes
}
