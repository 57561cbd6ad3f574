/**
 * Concatenates into unpooled memory, for small long-lived buffers. `Buffer.from` and `Buffer.concat` would keep a whole
 * 64 KiB slab alive, so a thousand tiny copies could retain 64 MiB.
 */
export function ownCopy(...parts: readonly Uint8Array[]): Buffer {
  const copy = Buffer.allocUnsafeSlow(parts.reduce((sum, { length }) => sum + length, 0))
  let at = 0
  for (const part of parts) {
    copy.set(part, at)
    at += part.length
  }
  return copy
}

/** A `Buffer` over the same memory. A cloned `Buffer` arrives in another thread as a plain `Uint8Array`. */
export function asBuffer({ buffer, byteOffset, length }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, length)
}
