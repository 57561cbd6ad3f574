/** A smaller buffer is cut from Node's own pool, which is cheap. */
const minReusedBytes = 4096
const maxSpareBytes = 16 * 1024 * 1024

/**
 * The buffers of acknowledged batches, for later batches. Allocating and collecting a buffer for each batch takes about a
 * sixth of a busy producer's processor time.
 */
export class SpareMemory {
  /** The buffers at index n have at least 2^n bytes. */
  #bySize: Buffer[][] = []
  #spareBytes = 0

  /** A buffer of at least `sizeBytes`, with any content. */
  take(sizeBytes: number): Buffer {
    if (sizeBytes < minReusedBytes) return Buffer.allocUnsafe(sizeBytes)
    const index = 32 - Math.clz32(sizeBytes - 1)
    const spare = this.#bySize[index]?.pop()
    this.#spareBytes -= spare?.length ?? 0
    return spare ?? Buffer.allocUnsafe(2 ** index)
  }

  /** Nothing may read `memory` afterwards, not even a socket. */
  give(memory: Buffer): void {
    if (memory.length < minReusedBytes || this.#spareBytes + memory.length > maxSpareBytes) return
    const index = 31 - Math.clz32(memory.length)
    this.#bySize[index] ??= []
    this.#bySize[index].push(memory)
    this.#spareBytes += memory.length
  }

  clear(): void {
    this.#bySize = []
    this.#spareBytes = 0
  }
}
