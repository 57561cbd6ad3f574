/**
 * The size of libuv's thread pool. The pool reads `UV_THREADPOOL_SIZE` at its first use, which is the first asynchronous
 * file operation or name look-up. Loading `metadata/` is such a use, because msgpackr closes a file asynchronously.
 */

/** A pool of 4 would let slow disk syncs hold up every other file operation. */
const minPoolThreads = 16
const poolThreadsPerLoop = 8

export const isPoolSizeGiven = process.env.UV_THREADPOOL_SIZE !== undefined

/**
 * The image and the systemd unit give this size, for a pool that a preloaded module starts. libuv reads it as 64. The zero
 * tells it from a user's choice, so that a node still sizes its pool by its data threads where it can.
 */
const fallbackSize = '064'
const isPoolSizedByUser = isPoolSizeGiven && process.env.UV_THREADPOOL_SIZE !== fallbackSize

function poolThreadsFor(loopCount: number): number {
  return Math.max(minPoolThreads, poolThreadsPerLoop * loopCount)
}

/** Sizes the pool for this many event loops, unless the user has sized it. Call it before the pool's first use. */
export function sizeThreadPool(loopCount: number): void {
  if (!isPoolSizedByUser) process.env.UV_THREADPOOL_SIZE = String(poolThreadsFor(loopCount))
}
