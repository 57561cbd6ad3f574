/**
 * The size of libuv's thread pool. The pool reads `UV_THREADPOOL_SIZE` at its first use, which is the first asynchronous
 * file operation or name look-up. Loading `metadata/` is such a use, because msgpackr closes a file asynchronously.
 */

/** A pool of 4 would let slow disk syncs hold up every other file operation. */
const minPoolThreads = 16
const poolThreadsPerLoop = 8

const isSetByUser = process.env.UV_THREADPOOL_SIZE !== undefined

export function poolThreadsFor(loopCount: number): number {
  return Math.max(minPoolThreads, poolThreadsPerLoop * loopCount)
}

/** Sizes the pool for this many event loops, unless the user has sized it. Call it before the pool's first use. */
export function sizeThreadPool(loopCount: number): void {
  if (!isSetByUser) process.env.UV_THREADPOOL_SIZE = String(poolThreadsFor(loopCount))
}

/** At least 2: one thread syncs, one does everything else. */
export function threadPoolSize(): number {
  const threads = Number.parseInt(process.env.UV_THREADPOOL_SIZE ?? '', 10)
  return Number.isNaN(threads) ? 4 : Math.min(Math.max(threads, 2), 1024)
}
