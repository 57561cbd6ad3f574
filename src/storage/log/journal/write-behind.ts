import { Deque } from '../../../foundation/base/index.ts'
import type { Timer, Timers } from '../../../foundation/platform/index.ts'
import type { TailCache } from '../reads/tail-cache.ts'

/** Each tick writes the oldest log, or as many as give every waiting log its turn within about a second. */
const tickMs = 20
const ticksPerRound = 50
/** A closed segment costs an open, and often a sync. Thousands of them may take until the journal's checkpoint. */
const maxClosedPerTick = 4
/** A write needs a turn of the event loop to end, so a busy node needs many in flight. */
const maxConcurrentWrites = 32

/** A log with bytes that are not in its segment yet. */
export interface LogWithBytesBehind {
  /** Never rejects: the log reports its own errors. */
  writeBehind(): Promise<void>
}

interface Queued {
  readonly log: LogWithBytesBehind
  /** `TailCache.arenaNumber` when the first byte fell behind. */
  readonly arenaNumber: number
}

/**
 * Decides when the logs of a node write the batches that they keep in the tail cache. Late writes are large, and so cheap.
 * Logs take turns at an even pace, because a burst of writes delays commits. A log also writes when half of the cache has
 * been filled since its first byte, so that its memory is free in time.
 */
export class WriteBehind {
  readonly #open: WriteQueue
  readonly #closed: WriteQueue

  constructor(cache: TailCache, timers: Timers) {
    this.#open = new WriteQueue(cache, timers, Number.POSITIVE_INFINITY)
    this.#closed = new WriteQueue(cache, timers, maxClosedPerTick)
    cache.onNewArena = () =>
      timers.defer(() => {
        this.#open.writeDue()
        this.#closed.writeDue()
      })
  }

  /** Calls `log.writeBehind` once, later. `isClosed`: its segment has no handle. */
  add(log: LogWithBytesBehind, isClosed = false): void {
    const queue = isClosed ? this.#closed : this.#open
    queue.add(log)
  }

  stop(): void {
    this.#open.stop()
    this.#closed.stop()
  }
}

class WriteQueue {
  readonly #cache: TailCache
  readonly #timers: Timers
  readonly #maxPerTick: number
  readonly #queue = new Deque<Queued>()
  /** Since the queue was last empty. It sets the pace, so that the end of a burst is written as fast as its start. */
  #longestLength = 0
  /** Logs at the front of the queue whose turn has come. */
  #overdueCount = 0
  #writeCount = 0
  #timer: Timer | undefined

  constructor(cache: TailCache, timers: Timers, maxPerTick: number) {
    this.#cache = cache
    this.#timers = timers
    this.#maxPerTick = maxPerTick
  }

  add(log: LogWithBytesBehind): void {
    this.#queue.pushBack({ log, arenaNumber: this.#cache.arenaNumber })
    this.#longestLength = Math.max(this.#longestLength, this.#queue.length)
    this.#timer ??= this.#timers.set(tickMs, this.#onTick)
  }

  readonly #onTick = (): void => {
    const count = Math.min(this.#maxPerTick, Math.ceil(this.#longestLength / ticksPerRound))
    this.#overdueCount = Math.min(this.#queue.length, this.#overdueCount + count)
    this.writeDue()
    const isDone = this.#queue.length === 0
    if (isDone) this.#longestLength = 0
    this.#timer = isDone ? undefined : this.#timers.set(tickMs, this.#onTick)
  }

  stop(): void {
    this.#timer?.cancel()
    this.#queue.clear()
  }

  writeDue(): void {
    const dueNumber = this.#cache.arenaNumber - this.#cache.maxArenas / 2
    while (this.#writeCount < maxConcurrentWrites) {
      const oldest = this.#queue.front()
      if (oldest === undefined || (this.#overdueCount === 0 && oldest.arenaNumber > dueNumber)) return
      this.#queue.popFront()
      if (this.#overdueCount > 0) this.#overdueCount--
      this.#writeCount++
      void oldest.log.writeBehind().then(() => {
        this.#writeCount--
        this.writeDue()
      })
    }
  }
}
