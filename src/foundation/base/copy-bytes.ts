/**
 * Copies the bytes of `source` from `start` to `end` into `target`, either of which may be shared memory. V8 copies a whole
 * view of shared memory byte by byte, which is about 20 times slower, and `Buffer.copy` leaves whole buffers to V8.
 */
export function copyBytes(source: Buffer, start: number, end: number, target: Buffer, at: number): void {
  if (start > 0 || end < source.length || end === 0) source.copy(target, at, start, end)
  else {
    target[at] = source[0]!
    source.copy(target, at + 1, 1, end)
  }
}

/** Copies `chunks` into `target`, one after the other, from `at`. Returns the position after the last. */
export function copyChunks(chunks: readonly Buffer[], target: Buffer, at: number): number {
  let position = at
  for (const chunk of chunks) {
    copyBytes(chunk, 0, chunk.length, target, position)
    position += chunk.length
  }
  return position
}

/** The bytes of all `chunks` together. */
export function byteLengthOf(chunks: readonly Uint8Array[]): number {
  let bytes = 0
  for (let i = 0; i < chunks.length; i++) bytes += chunks[i]!.length
  return bytes
}
