import { totalmem } from 'node:os'
import { getHeapSpaceStatistics, getHeapStatistics } from 'node:v8'
import { memoryLimitsFor } from '../memory-limits.ts'
import type { MemoryLimits } from '../ports.ts'
import { isNode } from './runtime.ts'

const mebibyte = 1024 * 1024
/**
 * V8's limit includes the young generation, which holds no state. That has two semi-spaces, and a third of the same size for
 * large objects. By default each has this share of the memory, up to this size.
 */
const semiSpaceCount = 3
const semiSpaceShare = 1 / 128
const maxSemiSpaceMb = 32
/** V8 splits a `--max-heap-size` in another way, which gives the young generation at most this size and share of it. */
const maxYoungBytes = 192 * mebibyte
const maxYoungShare = 0.086

/** V8 derives the heap's limit from the container's, unless an option gives it. */
export function realMemoryLimits(): MemoryLimits {
  return memoryLimitsOf(processFacts())
}

/** Only the old generation can run out. Bun and Deno have other heaps, for which this is 0. */
export function heapUse(): number {
  if (!isNode) return 0
  const old = getHeapSpaceStatistics().filter(({ space_name: name }) => !name.startsWith('new_'))
  return old.reduce((sum, space) => sum + space.space_used_size, 0) / oldGenerationBytes(processFacts())
}

/** The size of this thread's old generation. The control thread and the data threads get that of the main thread. */
export function oldGenerationMb(): number {
  return oldGenerationBytes(processFacts()) / mebibyte
}

function processFacts(): ProcessFacts {
  const { resourceLimits } = process.getBuiltinModule('node:worker_threads')
  return {
    options: [process.env.NODE_OPTIONS ?? '', ...process.execArgv].join(' '),
    heapLimitBytes: getHeapStatistics().heap_size_limit,
    memoryBytes: Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY),
    workerOldMb: resourceLimits?.maxOldGenerationSizeMb,
    workerYoungMb: resourceLimits?.maxYoungGenerationSizeMb,
  }
}

interface ProcessFacts {
  /** Node's options. The last one of a name counts. */
  readonly options: string
  readonly heapLimitBytes: number
  /** The memory of the machine or container. */
  readonly memoryBytes: number
  /** The limits of a worker thread. Node's options override them, also if the worker's `execArgv` lacks those. */
  readonly workerOldMb?: number | undefined
  readonly workerYoungMb?: number | undefined
}

export function memoryLimitsOf(facts: ProcessFacts): MemoryLimits {
  return memoryLimitsFor(oldGenerationBytes(facts), facts.memoryBytes)
}

/** V8 reports only the sum of both generations, so the split has to be derived from the options. */
function oldGenerationBytes(facts: ProcessFacts): number {
  const { options, heapLimitBytes, memoryBytes, workerOldMb, workerYoungMb = 0 } = facts
  const given = (name: string) => {
    const pattern = new RegExp(`--${name.replaceAll('-', '[-_]')}[= ]+"?([\\d.]+)`, 'g')
    return Number([...options.matchAll(pattern)].at(-1)?.[1] ?? 0)
  }
  // The percentage wins over a size, in whatever order they are given.
  const givenBytes =
    (given('max-old-space-size-percentage') / 100) * memoryBytes || given('max-old-space-size') * mebibyte
  const semiSpaceMb = given('max-semi-space-size')
  const givenYoungBytes = semiSpaceMb > 0 ? youngBytesOf(semiSpaceMb) : 0
  if (givenBytes > 0) return Math.min(givenBytes, heapLimitBytes - givenYoungBytes)
  const usualYoungBytes =
    given('max-heap-size') > 0
      ? Math.min(maxYoungBytes, maxYoungShare * heapLimitBytes)
      : workerYoungMb * mebibyte || youngBytesOf(Math.min(maxSemiSpaceMb, (semiSpaceShare * memoryBytes) / mebibyte))
  const oldBytes = heapLimitBytes - (givenYoungBytes || usualYoungBytes)
  return Math.min(oldBytes, (workerOldMb || Number.POSITIVE_INFINITY) * mebibyte)
}

/** V8 rounds a semi-space up to a power of two. */
function youngBytesOf(semiSpaceMb: number): number {
  return semiSpaceCount * 2 ** Math.ceil(Math.log2(semiSpaceMb)) * mebibyte
}
