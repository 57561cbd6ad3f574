import type { Offset } from '../../../foundation/base/index.ts'
import type { Platform } from '../../../foundation/platform/index.ts'

/** The page cache is taken to hold the last appends, up to this part of the memory and at most this many bytes. */
const memoryPart = 1 / 8
const maxTrustedBytes = 1024 * 1024 * 1024
/** Those bytes are counted in generations, so that a log needs only one note for each. */
const maxGenerations = 16
/** After a slow read, one more generation is trusted each time that so many have passed. */
const generationsPerRecovery = 4
/** A read from the page cache is faster than this, and a quarter of it more for each MiB. */
const slowReadMs = 0.5
/** The system doesn't count reads from a network file system. So a read that is this many times too slow is always a miss. */
const surelySlowFactor = 10
const mebibyte = 1024 * 1024

/**
 * A guess at the records in the system's page cache: those that were appended last, before much else was written or read.
 * Only they are read on the event loop. One slow read proves the guess wrong, and ends the trust in all appends so far.
 */
export class PageCache {
  readonly #files: Platform['files']
  #generation = 0
  readonly #generationBytes: number
  #passedBytes = 0
  /** Generations before the current one that are trusted. */
  #trustedCount = maxGenerations
  #firstTrusted = 0

  /** Each of `threadCount` threads counts its own bytes, and gets its share of the memory. */
  constructor({ files, memory }: Pick<Platform, 'files' | 'memory'>, threadCount: number) {
    this.#files = files
    this.#generationBytes = Math.min(maxTrustedBytes, memory.totalBytes * memoryPart) / threadCount / maxGenerations
  }

  /** Counts bytes that enter the page cache, and push older ones out. Returns their generation. */
  add(sizeBytes: number): number {
    this.#passedBytes += sizeBytes
    if (this.#passedBytes >= this.#generationBytes) {
      this.#passedBytes = 0
      const isRecovering = ++this.#generation % generationsPerRecovery === 0
      if (isRecovering && this.#trustedCount < maxGenerations) this.#trustedCount++
    }
    return this.#generation
  }

  has(generation: number): boolean {
    return generation >= this.#firstTrusted && generation >= this.#generation - this.#trustedCount
  }

  /** True if a read on the event loop that took this long has waited for the disk. */
  isMiss(sizeBytes: number, durationMs: number): boolean {
    const slowness = durationMs / (slowReadMs * (1 + sizeBytes / mebibyte / 4))
    return slowness > surelySlowFactor || (slowness > 1 && this.#files.hasReadFromDisk?.() !== false)
  }

  /** A read from `generation` went to the disk. The page cache may be small, so only younger bytes are trusted from now on. */
  onMiss(generation: number): void {
    this.#trustedCount = Math.min(this.#trustedCount, Math.floor((this.#generation - generation) / 2))
    this.#firstTrusted = ++this.#generation
    this.#passedBytes = 0
  }
}

/** The offsets at which one log's appends of the last generations begin. */
export class RecentAppends {
  readonly #cache: PageCache
  /** Oldest first. */
  #starts: { readonly generation: number; readonly offset: Offset }[] = []

  constructor(cache: PageCache) {
    this.#cache = cache
  }

  /** Call for the first append of each generation. */
  begin(generation: number, offset: Offset): void {
    this.#starts = [...this.#starts.filter((start) => this.#cache.has(start.generation)), { generation, offset }]
  }

  /** Undefined unless the page cache should have the log from `offset` on. */
  generationOf(offset: Offset): number | undefined {
    const generation = this.#starts.findLast((start) => start.offset <= offset)?.generation
    return generation !== undefined && this.#cache.has(generation) ? generation : undefined
  }
}
