import { assert, copyBytes, type Offset } from '../../../foundation/base/index.ts'
import { BatchView } from '../../../foundation/protocol/index.ts'
import type { SharedMemory } from '../segments/buffered-file.ts'

const defaultArenaBytes = 2 * 1024 * 1024
/** Limits the objects that describe an arena filled with tiny batches of many partitions. */
const maxRunsPerArena = 2048
/** Limits of a run. Finding a batch in it walks the headers before it, and its unused end is wasted. */
const maxRunBytes = 64 * 1024
const maxBatchesPerRun = 16
/** A log that grew by this much since its last read has no reader near its end. */
const maxUnreadBytes = 8 * 1024 * 1024

/**
 * The newest batches of all partitions in memory: a ring of arenas that are filled, read and used again. Readers and the
 * segments' writes behind use the same bytes.
 *
 * Fresh large buffers cost page faults and garbage collection (measured: twice the CPU per byte), and a small slice pins
 * the whole of its buffer. So memory is counted by arena, and arenas are recycled. An arena that is still held when its
 * turn comes leaves the ring, and a new one takes its place. Until it is released, readers get copies, so that slow
 * readers can hold no more than one ring. Appends that find no arena are not cached.
 */
export class TailCache {
  readonly maxArenas: number
  /** True if batches may lie in the memory of another thread. Asking each batch would cost more than its copy. */
  readonly mayGetSharedMemory: boolean
  /** Counts the arenas that were begun. */
  arenaNumber = 0
  onNewArena: (() => void) | undefined
  readonly #arenaBytes: number
  /** Arenas whose content may be read, oldest first; the last is being filled. */
  readonly #ring: Arena[] = []
  readonly #free: Arena[] = []
  #arenaCount = 0
  /** Arenas that have left the ring and are still held. */
  #heldCount = 0

  /** `budgetBytes`: the size of the ring, 0 for no cache. Slow readers may hold as much again. */
  constructor(options: {
    readonly budgetBytes: number
    readonly arenaBytes?: number
    readonly mayGetSharedMemory?: boolean
  }) {
    this.mayGetSharedMemory = options.mayGetSharedMemory === true
    this.#arenaBytes = Math.min(options.arenaBytes ?? defaultArenaBytes, Math.floor(options.budgetBytes / 4))
    this.maxArenas = this.#arenaBytes < 1024 ? 0 : Math.floor(options.budgetBytes / this.#arenaBytes)
  }

  /** Bytes allocated. */
  get allocatedBytes(): number {
    return this.#arenaCount * this.#arenaBytes
  }

  /** @internal True while readers get copies. */
  get isShort(): boolean {
    return this.#heldCount > 0
  }

  /** The view of one partition's newest batches. */
  openTail(): LogTail {
    return new LogTail(this)
  }

  /** @internal True if a run may still grow. Bytes added to an older arena could not be written before its turn comes. */
  isRecent(run: Run): boolean {
    return this.arenaNumber - run.arena.number <= this.maxArenas / 4
  }

  /** @internal An arena with space for `sizeBytes`; undefined when there is none to be had. */
  reserve(sizeBytes: number): Arena | undefined {
    if (sizeBytes > this.#arenaBytes) return undefined
    const filling = this.#ring.at(-1)
    if (
      filling !== undefined &&
      filling.runCount < maxRunsPerArena &&
      filling.filledBytes + sizeBytes <= this.#arenaBytes
    )
      return filling
    const next = this.#nextArena()
    if (next === undefined) return undefined
    next.number = ++this.arenaNumber
    this.#ring.push(next)
    this.onNewArena?.()
    return next
  }

  #nextArena(): Arena | undefined {
    for (;;) {
      const free = this.#free.pop()
      if (free !== undefined) return free
      if (this.#arenaCount < this.maxArenas + Math.min(this.#heldCount, this.maxArenas)) {
        this.#arenaCount++
        return new Arena(Buffer.allocUnsafeSlow(this.#arenaBytes), (arena) => this.#onFree(arena))
      }
      const oldest = this.#ring.shift()
      if (oldest === undefined) return undefined
      this.#heldCount++
      oldest.retire()
    }
  }

  #onFree(arena: Arena): void {
    this.#heldCount--
    if (this.#arenaCount - this.#heldCount > this.maxArenas) this.#arenaCount--
    else this.#free.push(arena)
  }
}

/** Memory that is filled once from the start, read by reference, and used again when nobody reads it. */
class Arena implements SharedMemory {
  readonly buffer: Buffer
  /** `TailCache.arenaNumber` when this filling began. */
  number = 0
  readonly #onFree: (arena: Arena) => void
  filledBytes = 0
  runCount = 0
  /** Tells runs of an earlier filling from this one's. */
  generation = 0
  #readers = 0
  #retired = false
  readonly #tails = new Set<LogTail>()

  constructor(buffer: Buffer, onFree: (arena: Arena) => void) {
    this.buffer = buffer
    this.#onFree = onFree
  }

  /** Sets aside up to `sizeBytes` for a run of `tail`. Returns the end of that space. */
  allot(sizeBytes: number, tail: LogTail): number {
    this.filledBytes = Math.min(this.filledBytes + sizeBytes, this.buffer.length)
    this.runCount++
    this.#tails.add(tail)
    return this.filledBytes
  }

  retain(): void {
    this.#readers++
  }

  release(): void {
    assert(this.#readers > 0, 'an arena is released once for each time it was retained')
    this.#readers--
    if (this.#retired && this.#readers === 0) this.#recycle()
  }

  /** Takes its content out of use. It is free once nobody holds it. */
  retire(): void {
    this.#retired = true
    this.generation++
    for (const tail of this.#tails) tail.dropStale()
    this.#tails.clear()
    if (this.#readers === 0) this.#recycle()
  }

  #recycle(): void {
    this.#retired = false
    this.filledBytes = 0
    this.runCount = 0
    this.#onFree(this)
  }
}

/** Whole batches of one partition, one after the other in one arena. */
interface Run {
  readonly firstOffset: Offset
  /** Exclusive. */
  endOffset: Offset
  readonly arena: Arena
  readonly generation: number
  readonly start: number
  end: number
  /** End of the space that is set aside for the run; exclusive. */
  limit: number
  /** Readers that keep up ask for the newest batch, which is found without a walk. */
  newestOffset: Offset
  newestStart: number
}

/** Bytes of an arena, held until `release`. */
export interface TailSlices {
  readonly chunks: readonly Buffer[]
  readonly sizeBytes: number
  release(): void
}

/** The cached end of one partition's log: runs of batches in offset order, without a gap between them. */
export class LogTail {
  readonly #cache: TailCache
  #runs: Run[] = []
  #unreadBytes = 0

  constructor(cache: TailCache) {
    this.#cache = cache
  }

  /** As `append`, for a batch that only readers need here. Without readers the copy would waste time and evict other logs. */
  appendIfRead(batch: Buffer, firstOffset: Offset, endOffset: Offset): void {
    if (this.#unreadBytes >= maxUnreadBytes) {
      this.clear()
      return
    }
    this.#unreadBytes += batch.length
    this.append(batch, firstOffset, endOffset)
  }

  /**
   * Copies one batch that begins at `firstOffset` and ends before `endOffset`. Returns the run that now ends with it;
   * undefined if it was not cached.
   */
  append(batch: Buffer, firstOffset: Offset, endOffset: Offset): Run | undefined {
    let run = this.#runs.length === 0 ? undefined : this.#runs[this.#runs.length - 1]
    if (run !== undefined && run.endOffset !== firstOffset) {
      this.#runs = []
      run = undefined
    }
    if (run === undefined || run.end + batch.length > run.limit || !this.#cache.isRecent(run)) {
      run = this.#beginRun(run, batch.length, firstOffset)
      if (run === undefined) return undefined
    }
    if (this.#cache.mayGetSharedMemory) copyBytes(batch, 0, batch.length, run.arena.buffer, run.end)
    else run.arena.buffer.set(batch, run.end)
    run.newestOffset = firstOffset
    run.newestStart = run.end
    run.end += batch.length
    run.endOffset = endOffset
    return run
  }

  /**
   * A busy partition gets space for several batches, so that they lie together although other partitions append between
   * them. Its writes and fetches then have few chunks.
   */
  #beginRun(last: Run | undefined, batchBytes: number, firstOffset: Offset): Run | undefined {
    let wantedBytes = 0
    if (last !== undefined) {
      wantedBytes = (last.end - last.start) * (this.#cache.isRecent(last) ? 2 : 1)
      if (last.limit === last.arena.filledBytes) last.arena.filledBytes = last.end
      last.limit = last.end
    }
    const arena = this.#cache.reserve(batchBytes)
    if (arena === undefined) {
      this.#runs = []
      return undefined
    }
    const batches = Math.floor(Math.min(wantedBytes, maxRunBytes) / batchBytes)
    const start = arena.filledBytes
    const limit = arena.allot(batchBytes * Math.max(1, Math.min(batches, maxBatchesPerRun)), this)
    const run = {
      firstOffset,
      endOffset: firstOffset,
      arena,
      generation: arena.generation,
      start,
      end: start,
      limit,
      newestOffset: firstOffset,
      newestStart: start,
    }
    this.#runs.push(run)
    return run
  }

  /** First offset that is cached; undefined when nothing is. */
  get firstOffset(): Offset | undefined {
    return this.#runs[0]?.firstOffset
  }

  /**
   * Whole batches from the one that holds `fetchOffset`; those at or above `endOffset` are left out, and so are those past
   * `maxBytes`, but for the first one when `minOneBatch`. Undefined when `fetchOffset` isn't cached.
   */
  read(fetchOffset: Offset, endOffset: Offset, maxBytes: number, minOneBatch: boolean): TailSlices | undefined {
    this.#unreadBytes = 0
    let index = this.#find(fetchOffset)
    if (index < 0) return undefined
    const chunks: Buffer[] = []
    const held: Arena[] = []
    let sizeBytes = 0
    let chunkArena: Arena | undefined
    let chunkStart = 0
    let chunkEnd = 0
    for (let run = this.#runs[index]; run !== undefined; run = this.#runs[++index]) {
      if (run.firstOffset >= endOffset) break
      const { start, end } = wholeBatches(
        run,
        fetchOffset,
        endOffset,
        maxBytes - sizeBytes,
        minOneBatch && sizeBytes === 0,
      )
      if (start === end) break
      if (chunkArena === run.arena && chunkEnd === start) {
        chunkEnd = end
      } else {
        if (chunkArena !== undefined) chunks.push(chunkArena.buffer.subarray(chunkStart, chunkEnd))
        if (chunkArena !== run.arena) {
          run.arena.retain()
          held.push(run.arena)
        }
        chunkArena = run.arena
        chunkStart = start
        chunkEnd = end
      }
      sizeBytes += end - start
      if (end < run.end) break
    }
    if (chunkArena !== undefined) chunks.push(chunkArena.buffer.subarray(chunkStart, chunkEnd))
    if (this.#cache.isShort && sizeBytes > 0) {
      const copy = Buffer.concat(chunks, sizeBytes)
      for (const arena of held) arena.release()
      return { chunks: [copy], sizeBytes, release: () => {} }
    }
    let isReleased = false
    return {
      chunks,
      sizeBytes,
      release: () => {
        if (isReleased) return
        isReleased = true
        for (const arena of held) arena.release()
      },
    }
  }

  /** Forgets everything: the log was truncated, or its bytes can't be trusted. */
  clear(): void {
    this.#runs = []
  }

  /** Forgets the batches below `offset`, where one begins: they were compacted. */
  dropBelow(offset: Offset): void {
    while (this.#runs[0] !== undefined && this.#runs[0].endOffset <= offset) this.#runs.shift()
    const first = this.#runs[0]
    if (first === undefined || first.firstOffset >= offset) return
    const { buffer } = first.arena
    const view = new BatchView(buffer, first.start)
    while (view.baseOffset < offset) view.moveTo(buffer, view.position + view.sizeBytes)
    this.#runs[0] = { ...first, firstOffset: offset, start: view.position }
  }

  /** @internal Drops runs whose arena was taken back. The oldest arenas go first, and so do the oldest runs. */
  dropStale(): void {
    let stale = 0
    for (const run of this.#runs) {
      if (run.generation === run.arena.generation) break
      stale++
    }
    if (stale > 0) this.#runs.splice(0, stale)
  }

  /** Index of the run that holds `offset`; -1 when none does. */
  #find(offset: Offset): number {
    const runs = this.#runs
    let low = 0
    let high = runs.length - 1
    // The search begins at the newest run, which most readers want.
    for (let middle = high; low <= high; middle = (low + high) >>> 1) {
      const run = runs[middle]!
      if (offset < run.firstOffset) high = middle - 1
      else if (offset >= run.endOffset) low = middle + 1
      else return middle
    }
    return -1
  }
}

/** The part of `run` to give out. `fetchOffset` may lie before the run. */
function wholeBatches(
  run: Run,
  fetchOffset: Offset,
  endOffset: Offset,
  maxBytes: number,
  minOneBatch: boolean,
): { start: number; end: number } {
  // Two common reads need no walk over the headers: the newest batch alone, and the whole run.
  if (endOffset >= run.endOffset) {
    const { newestStart, end } = run
    if (fetchOffset >= run.newestOffset && end - newestStart <= maxBytes) return { start: newestStart, end }
    if (fetchOffset <= run.firstOffset && end - run.start <= maxBytes) return run
  }
  const { buffer } = run.arena
  let start = -1
  let end = run.start
  let position = fetchOffset >= run.newestOffset ? run.newestStart : run.start
  const view = new BatchView(buffer)
  while (position < run.end) {
    const { lastOffset, sizeBytes } = view.moveTo(buffer, position)
    const next = position + sizeBytes
    if (lastOffset >= fetchOffset) {
      if (lastOffset >= endOffset) break
      if (start < 0) start = position
      if (next - start > maxBytes && !(minOneBatch && position === start)) break
      end = next
    }
    position = next
  }
  return start < 0 || end < start ? { start: run.start, end: run.start } : { start, end }
}
