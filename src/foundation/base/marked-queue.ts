import { Deque } from './deque.ts'

export interface Marked {
  /** One bit for each `MarkedQueue` that has this item. Starts at 0. */
  queueMarks: number
}

/**
 * A first-in-first-out queue that has each item at most once.
 *
 * It replaces a `Set` on hot paths. A long-lived `Set` whose items come and go allocates table after table in the old
 * generation, and only a full garbage collection frees those.
 */
export class MarkedQueue<T extends Marked> {
  readonly #mark: number
  /** May also have deleted items, which lack the mark. */
  readonly #items = new Deque<T>()
  #size = 0

  /** `bit`: 0 to 29, and different for all queues that may have the same item. */
  constructor(bit: number) {
    this.#mark = 1 << bit
  }

  get size(): number {
    return this.#size
  }

  has(item: T): boolean {
    return (item.queueMarks & this.#mark) !== 0
  }

  /** An item that is queued already keeps its place. One that was deleted may get its old place back. */
  add(item: T): void {
    if (this.has(item)) return
    item.queueMarks |= this.#mark
    this.#size++
    this.#items.pushBack(item)
  }

  /** Removes the oldest item; undefined when empty. */
  take(): T | undefined {
    for (;;) {
      const item = this.#items.popFront()
      if (item === undefined || this.#unmark(item)) return item
    }
  }

  delete(item: T): void {
    if (!this.#unmark(item) || this.#items.length <= 2 * this.#size) return
    const kept = Array.from({ length: this.#size }, () => this.take()!)
    this.#items.clear()
    for (const each of kept) this.add(each)
  }

  #unmark(item: T): boolean {
    if (!this.has(item)) return false
    item.queueMarks &= ~this.#mark
    this.#size--
    return true
  }
}
