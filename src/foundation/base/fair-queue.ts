/** A cost counts as at most this many times the queue's average. See `#capped`. */
const maxCostFactor = 4
/** The weight of the latest cost in the average. */
const latestWeight = 0.25
/** A guess is renewed once the siblings' average is this many times as high. One pause can't raise the average so far. */
const staleGuessFactor = 2
/** Keeps an average from reaching 0, from where it could not grow. */
const minCost = 0.02
/** For the event loop, a cost is in milliseconds. */
const maxCheapCost = 1

/**
 * A node in a tree of fair queues. It serves its own tasks first, and shares the rest of its service equally among its children.
 *
 * This is fair queueing by virtual finish time (Demers, Keshav and Shenker 1989). As in Kubernetes' API server, a task's cost
 * is estimated first and charged afterwards. So a cheap task passes costly ones, and an idle queue saves no credit.
 *
 * A parent refers only to children with tasks, so an unused queue needs no removal.
 */
export class FairQueue<Task> {
  readonly #parent: FairQueue<Task> | undefined
  readonly #tasks: Task[] = []
  /** The children that have tasks, as a binary heap. */
  readonly #waiting: FairQueue<Task>[] = []
  /** Virtual time: the service that a child would have had if it had always had tasks. */
  #now = 0
  #arrivals = 0
  /** The parent's virtual time at which the next task begins. */
  #start = 0
  /** The time at which it is expected to end. It orders the parent's heap. */
  #finish = 0
  #averageCost: number
  /** True while `#averageCost` is that of the siblings. */
  #isGuess: boolean
  /** The highest cost, halved with each later charge. */
  #peakCost: number | undefined
  /** Breaks ties in the order of arrival. */
  #arrival = 0
  /** The position in the parent's heap, or -1. */
  #position = -1

  /** Without `expectedCost`, the first task is expected to cost as much as those of its siblings. */
  constructor(parent?: FairQueue<Task>, expectedCost?: number) {
    this.#parent = parent
    this.#averageCost = Math.max(minCost, expectedCost ?? (parent === undefined ? 0 : parent.#averageCost))
    this.#isGuess = expectedCost === undefined
  }

  /** Undefined if the queue has had neither an expected cost nor a charge. */
  get knownCost(): number | undefined {
    return this.#isGuess ? undefined : this.#averageCost
  }

  get isEmpty(): boolean {
    return this.#tasks.length === 0 && this.#waiting.length === 0
  }

  get isCheap(): boolean {
    return this.#averageCost < maxCheapCost
  }

  /** True if `cost` confirms what is known: that the tasks of this queue and of its ancestors are cheap. */
  staysCheapWith(cost: number): boolean {
    const parent = this.#parent
    return (
      parent === undefined || (cost < maxCheapCost && !this.#isGuess && this.isCheap && parent.staysCheapWith(cost))
    )
  }

  push(task: Task): void {
    this.#tasks.push(task)
    this.#updateParent()
  }

  delete(task: Task): void {
    const index = this.#tasks.indexOf(task)
    if (index >= 0) this.#tasks.splice(index, 1)
    this.#updateParent()
  }

  /** Removes the next task. Charge its cost before the next call. */
  take(): Task | undefined {
    const first = this.#firstChild()
    if (first !== undefined && this.#tasks.length === 0) {
      this.#now = Math.max(this.#now, first.#start)
      return first.take()
    }
    const task = this.#tasks.shift()
    this.#updateParent()
    return task
  }

  /**
   * A crowd that comes at once is expected to be cheap, because none of it has run yet. Without a new guess, all of it would
   * precede a queue that is really cheap.
   */
  #firstChild(): FairQueue<Task> | undefined {
    for (;;) {
      const first = this.#waiting[0]
      if (first === undefined || !first.#isGuess || this.#averageCost <= staleGuessFactor * first.#averageCost)
        return first
      first.#averageCost = this.#averageCost
      first.#startAt(first.#start)
      this.#put(first, 0)
    }
  }

  /** Charges this queue and its ancestors. */
  charge(cost: number): void {
    const parent = this.#parent
    if (parent === undefined) return
    const bounded = Math.max(minCost, this.#capped(cost))
    this.#peakCost = Math.max(cost, (this.#peakCost ?? 0) / 2)
    const isWaiting = this.#position >= 0
    this.#averageCost += (bounded - this.#averageCost) * (this.#isGuess ? 1 : latestWeight)
    this.#isGuess = false
    const counted = this.#counted(bounded)
    this.#startAt((isWaiting ? this.#start : Math.max(this.#start, parent.#now)) + counted)
    parent.#now += counted / (parent.#waiting.length + (isWaiting ? 0 : 1))
    if (isWaiting) parent.#put(this, this.#position)
    parent.charge(cost)
  }

  /**
   * Caps an outlier, which may be a pause of the garbage collector. The cap rises to the average of the sibling queues for a
   * first or repeated high cost, because the queue may be one of a crowd that has become slow.
   */
  #capped(cost: number): number {
    // The very first task also loads and compiles its code. It shows only whether such tasks may be costly.
    if (this.#hasNoHistory) return Math.min(cost, maxCostFactor * maxCheapCost)
    const plausible = Math.min(this.#peakCost ?? cost, this.#parent!.#averageCost)
    return Math.min(cost, Math.max(maxCostFactor * this.#averageCost, plausible))
  }

  get #hasNoHistory(): boolean {
    return this.#isGuess && (this.#parent === undefined || this.#parent.#hasNoHistory)
  }

  /**
   * Below the top level, a cheap task counts as no more than the average of its siblings. Among hundreds of queues with
   * still cheaper tasks, it would otherwise sit out many rounds.
   */
  #counted(cost: number): number {
    const parent = this.#parent!
    return this.isCheap && parent.#parent !== undefined ? Math.min(cost, parent.#averageCost) : cost
  }

  #startAt(start: number): void {
    this.#start = start
    this.#finish = start + this.#counted(this.#averageCost)
  }

  #updateParent(): void {
    const parent = this.#parent
    const isWaiting = !this.isEmpty
    if (parent === undefined || isWaiting === this.#position >= 0) return
    if (isWaiting) {
      this.#startAt(Math.max(this.#start, parent.#now))
      this.#arrival = parent.#arrivals++
      parent.#put(this, parent.#waiting.push(this) - 1)
    } else {
      const last = parent.#waiting.pop()!
      if (last !== this) parent.#put(last, this.#position)
      this.#position = -1
    }
    parent.#updateParent()
  }

  /** Sifts `child` up or down from the position `from`. */
  #put(child: FairQueue<Task>, from: number): void {
    const heap = this.#waiting
    let at = from
    while (at > 0 && child.#precedes(heap[(at - 1) >> 1]!)) at = this.#move((at - 1) >> 1, at)
    for (let below = 2 * at + 1; below < heap.length; below = 2 * at + 1) {
      if (below + 1 < heap.length && heap[below + 1]!.#precedes(heap[below]!)) below++
      if (!heap[below]!.#precedes(child)) break
      at = this.#move(below, at)
    }
    heap[at] = child
    child.#position = at
  }

  /** Returns the position that has become free. */
  #move(from: number, to: number): number {
    const child = this.#waiting[from]!
    this.#waiting[to] = child
    child.#position = to
    return from
  }

  #precedes(other: FairQueue<Task>): boolean {
    const difference = this.#finish - other.#finish
    return difference === 0 ? this.#arrival < other.#arrival : difference < 0
  }
}
