import type { SharedArena } from '../base/index.ts'

/**
 * Room beyond a power of two, so that a record batch of exactly that size fits with the request around it.
 */
const slackBytes = 4 * 1024

/** A smaller frame is mostly no Produce request, and is cheap to copy if it is. */
const minSharedBytes = 2048

/** Up to this size a frame would waste most of a buffer. Not `Buffer.poolSize`, which is 64 KiB in newer versions of Node. */
const maxUnpooledBytes = 8 * 1024

/** Sizes that are kept. */
const classes = [16, 64, 256, 1024].map((kibibytes) => kibibytes * 1024 + slackBytes)
/** For all sizes together, because a load mostly has one. */
const maxFreeBytes = 32 * 1024 * 1024

interface Pooled {
  readonly buffer: Buffer
  /** In `classes`. */
  readonly index: number
  isLent: boolean
}

/**
 * Buffers that frames are collected in, used again and again: a fresh megabyte costs ten times what copying into it
 * costs, in page faults and garbage collection (45 against 470 us, measured).
 */
export class FramePool {
  readonly #free: Pooled[][] = classes.map(() => [])
  readonly #byMemory = new WeakMap<ArrayBufferLike, Pooled>()
  readonly #maxLentBytes: number
  readonly #arena: SharedArena | undefined
  #lentBytes = 0
  #freeBytes = 0

  /**
   * With more than `maxLentBytes` in use, new buffers have the exact size: rounding up thousands of them wastes too
   * much. Frames lie in `arena` while it has room, so that other threads can read them.
   */
  constructor(maxLentBytes = Number.POSITIVE_INFINITY, arena?: SharedArena) {
    this.#arena = arena
    this.#maxLentBytes = maxLentBytes
  }

  /** Returns an uninitialized buffer of at least `sizeBytes`. */
  take(sizeBytes: number): Buffer {
    const shared = sizeBytes > minSharedBytes ? this.#arena?.take(sizeBytes) : undefined
    if (shared !== undefined) return shared
    const index = classOf(sizeBytes)
    if (index < 0) return Buffer.allocUnsafe(sizeBytes)
    if (this.#lentBytes > this.#maxLentBytes) return Buffer.allocUnsafeSlow(sizeBytes)
    const pooled = this.#takeFree(index) ?? this.#allocate(index)
    pooled.isLent = true
    this.#lentBytes += pooled.buffer.length
    return pooled.buffer
  }

  /** Returns a buffer from `take`, or a slice of it, to the pool. Ignores others. It must not be used afterwards. */
  giveBack(buffer: Buffer): void {
    if (this.#arena?.giveBack(buffer) === true) return
    const pooled = this.#byMemory.get(buffer.buffer)
    if (pooled?.isLent !== true) return
    pooled.isLent = false
    const { index } = pooled
    const sizeBytes = classes[index]!
    this.#lentBytes -= sizeBytes
    // Buffers of other sizes make room, or those of an earlier load would fill the pool forever.
    for (let other = 0; other < classes.length && this.#freeBytes + sizeBytes > maxFreeBytes;) {
      if (other === index || this.#takeFree(other) === undefined) other++
    }
    if (this.#freeBytes + sizeBytes > maxFreeBytes) return
    this.#freeBytes += sizeBytes
    this.#free[index]!.push(pooled)
  }

  #allocate(index: number): Pooled {
    const pooled = { buffer: Buffer.allocUnsafeSlow(classes[index]!), index, isLent: false }
    this.#byMemory.set(pooled.buffer.buffer, pooled)
    return pooled
  }

  #takeFree(index: number): Pooled | undefined {
    const pooled = this.#free[index]!.pop()
    this.#freeBytes -= pooled?.buffer.length ?? 0
    return pooled
  }
}

/** The index in `classes`, or -1 for a size that is not pooled. A loop for speed: `findIndex` needs a closure. */
function classOf(sizeBytes: number): number {
  if (sizeBytes <= maxUnpooledBytes) return -1
  for (let index = 0; index < classes.length; index++) if (sizeBytes <= classes[index]!) return index
  return -1
}
