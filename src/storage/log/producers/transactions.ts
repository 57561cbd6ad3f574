import type { Offset, ProducerId } from '../../../foundation/base/index.ts'

/** A transaction whose marker is in the log. */
export interface EndedTransaction {
  readonly producerId: ProducerId
  readonly firstOffset: Offset
  /** Offset of the marker. */
  readonly lastOffset: Offset
}

/** Always empty. Most logs never see a transaction, and three collections of their own would take 500 bytes. */
const unused = { open: new Map<ProducerId, Offset>(), ended: new Set<EndedTransaction>(), unstable: new Set<Offset>() }

/**
 * The transactions that hold back a log's last stable offset: open ones, and ended ones whose marker is not below the high
 * watermark. Such a marker may still be truncated.
 */
export class OpenTransactions {
  /** First offset by producer, in offset order. */
  #open = unused.open
  /** In the order of their markers. */
  #ended = unused.ended
  /** First offsets of both kinds, ascending. */
  #unstable = unused.unstable

  #allocate(): void {
    if (this.#open !== unused.open) return
    this.#open = new Map()
    this.#ended = new Set()
    this.#unstable = new Set()
  }

  /** Adds an ended transaction of a snapshot. They come in the order of their markers. */
  loadEnded(ended: EndedTransaction): void {
    this.#allocate()
    this.#ended.add(ended)
    this.#unstable.add(ended.firstOffset)
  }

  /** Call after a snapshot was loaded: it lists the transactions by producer, and not by offset. */
  sortLoaded(): void {
    if (this.#unstable.size < 2) return
    this.#open = new Map([...this.#open].sort((a, b) => a[1] - b[1]))
    this.#unstable = new Set(Float64Array.from(this.#unstable).sort())
  }

  /** The start of each open transaction, by producer. */
  copyOpen(): ReadonlyMap<ProducerId, Offset> {
    return this.#open.size === 0 ? unused.open : new Map(this.#open)
  }

  get ended(): Iterable<EndedTransaction> {
    return this.#ended
  }

  /** Start of the oldest open transaction. */
  get firstOpenOffset(): Offset | undefined {
    return this.#open.values().next().value
  }

  /** Start of the producer's open transaction. */
  firstOffsetOf(producerId: ProducerId): Offset | undefined {
    return this.#open.get(producerId)
  }

  /** Opens a transaction unless the producer has one. */
  noteBatch(producerId: ProducerId, baseOffset: Offset): void {
    if (this.#open.has(producerId)) return
    this.#allocate()
    this.#open.set(producerId, baseOffset)
    this.#unstable.add(baseOffset)
  }

  /** Ends the producer's open transaction, if it has one. */
  noteMarker(producerId: ProducerId, lastOffset: Offset): EndedTransaction | undefined {
    const firstOffset = this.#open.get(producerId)
    if (firstOffset === undefined) return undefined
    this.#open.delete(producerId)
    const ended = { producerId, firstOffset, lastOffset }
    this.#ended.add(ended)
    return ended
  }

  /** Forgets the transactions whose markers are below `highWatermark`. */
  settle(highWatermark: Offset): void {
    if (this.#ended.size === 0) return
    for (const ended of this.#ended) {
      if (ended.lastOffset >= highWatermark) return
      this.#unstable.delete(ended.firstOffset)
      this.#ended.delete(ended)
    }
  }

  /** Retention may have removed the start of a transaction, so `logStartOffset` is the lower bound. */
  lastStableOffset(highWatermark: Offset, logStartOffset: Offset): Offset {
    if (this.#unstable.size === 0) return highWatermark
    this.settle(highWatermark)
    const [first = highWatermark] = this.#unstable
    return Math.min(highWatermark, Math.max(first, logStartOffset))
  }
}
