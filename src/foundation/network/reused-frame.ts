import type { FrameMemory } from './frame-reader.ts'

/** The buffer is dropped after so many frames in a row that fill less than an eighth of it. */
const maxSmallFrames = 64

/**
 * One buffer for all responses of a connection that has one at a time, such as a follower's. A fresh buffer for each
 * would cost page faults, garbage collection, and copies while it grows.
 */
export class ReusedFrame implements FrameMemory {
  /** Undefined while it is in use. */
  #free: Buffer | undefined
  #smallFrameCount = 0

  take(sizeBytes: number): Buffer {
    const free = this.#free
    if (free === undefined || free.length < sizeBytes) {
      // The next response is often a little larger. Pages that are never touched cost nothing.
      return Buffer.allocUnsafeSlow(Math.ceil(sizeBytes * 1.25))
    }
    this.#free = undefined
    return free
  }

  giveBack(frame: Buffer): void {
    const { byteLength } = frame.buffer
    if (byteLength <= (this.#free?.length ?? 0)) return
    this.#smallFrameCount = frame.length < byteLength / 8 ? this.#smallFrameCount + 1 : 0
    if (this.#smallFrameCount < maxSmallFrames) this.#free = Buffer.from(frame.buffer)
  }
}
