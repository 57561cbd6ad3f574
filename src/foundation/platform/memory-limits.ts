/** The memory that is left for a node's state. */
import type { MemoryLimits } from './ports.ts'

/** The heap of an empty node: its code and fixed structures. */
const emptyNodeBytes = 28 * 1024 * 1024

/** `heapBytes` is the old generation of one thread, and `memoryBytes` the memory of the machine or container. */
export function memoryLimitsFor(heapBytes: number, memoryBytes: number): MemoryLimits {
  const threadBytes = Math.floor(Math.max(heapBytes - emptyNodeBytes, heapBytes / 2))
  // Each thread has a heap of the full size. Buffers and the page cache need the other half of the memory.
  const processBytes = Math.max(threadBytes, Math.floor(memoryBytes / 2) - emptyNodeBytes)
  return { threadBytes, processBytes, totalBytes: Math.max(processBytes, memoryBytes - emptyNodeBytes) }
}

/** Lowers `actual` to the limits of a container with `memoryBytes`, whose heap is half of that. It never raises one. */
export function lowerMemoryLimits(actual: MemoryLimits, memoryBytes: number): MemoryLimits {
  const given = memoryLimitsFor(memoryBytes / 2, memoryBytes)
  return {
    threadBytes: Math.min(actual.threadBytes, given.threadBytes),
    processBytes: Math.min(actual.processBytes, given.processBytes),
    totalBytes: Math.min(actual.totalBytes, given.totalBytes),
    actual,
  }
}
