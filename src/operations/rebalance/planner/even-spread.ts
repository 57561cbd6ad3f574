/** Something that occupies one or more brokers: the replicas of a partition, or its preferred leadership. */
export interface Spreadable {
  /** Items of one group, such as a topic, are spread too where that costs no extra move. */
  readonly group: string
  /** The brokers that it occupies. `spreadEvenly` replaces entries in place. */
  readonly brokers: number[]
  /** Brokers that it can occupy without a move. */
  readonly origins: readonly number[]
  /** Whether `to`, which is not in `brokers`, may replace `from`, which is. */
  mayReplace(from: number, to: number): boolean
  /** Writes `mayReplace(from, to)` to `marks[to]` for every broker. That is much faster than a call for each. */
  markTargets(from: number, marks: Uint8Array): void
}

/**
 * Evens out the number of items on the brokers 0 to `brokerCount - 1` as far as `mayReplace` allows, with the fewest moves.
 * Other brokers keep their items. Precondition: each item starts on as many of its origins as it can.
 *
 * This is a minimum-cost flow by successive shortest paths. The nodes are brokers. An edge passes one item from a broker to
 * another; it costs 1 if that adds a move, -1 if it undoes one, and else 0. A path takes items off its first broker and adds as
 * many to its last. Paths with several edges are needed when no item may go directly.
 */
export function spreadEvenly(items: readonly Spreadable[], brokerCount: number): void {
  const graph = new BrokerGraph(items, brokerCount)
  for (let hasChanged = true; hasChanged;) {
    hasChanged = false
    for (const start of graph.fullestFirst()) hasChanged = graph.relieve(start) || hasChanged
  }
}

/** The number of moves that passing the item adds: -1, 0 or 1. Undefined if the item cannot pass. */
export function costOf(item: Spreadable, from: number, to: number): number | undefined {
  if (item.brokers.includes(to) || !item.mayReplace(from, to)) return undefined
  return Number(item.origins.includes(from)) - Number(item.origins.includes(to))
}

interface Path {
  readonly end: number
  readonly cost: number
  readonly length: number
  /** The path without its last edge; undefined at the first broker. */
  readonly previous: Path | undefined
}

interface Edge {
  readonly from: number
  readonly to: number
  readonly cost: number
}

class BrokerGraph {
  /** By broker: the number of its items. */
  readonly #loads: number[]
  /** By broker: its items, by group. */
  readonly #groups: Map<string, Set<Spreadable>>[]
  /** By broker: how many items can pass to broker `to` at `cost`, at the index `3 * to + cost + 1`. */
  readonly #capacities: Int32Array[]
  /** Reused by `#count`. */
  readonly #marks: Uint8Array

  constructor(items: readonly Spreadable[], brokerCount: number) {
    this.#loads = Array.from({ length: brokerCount }, () => 0)
    this.#groups = this.#loads.map(() => new Map())
    this.#capacities = this.#loads.map(() => new Int32Array(3 * brokerCount))
    this.#marks = new Uint8Array(brokerCount)
    for (const item of items) this.#count(item, 1)
  }

  fullestFirst(): number[] {
    return [...this.#loads.keys()].sort((left, right) => this.#loads[right]! - this.#loads[left]!)
  }

  /**
   * Takes items off `start` while that evens the loads, or keeps them as even and saves a move. Returns false if there is no
   * such path. The mean load only decides how many items go at once: a wrong guess is undone by a later call.
   */
  relieve(start: number): boolean {
    const loads = this.#loads
    const gap = (path: Path) => loads[start]! - loads[path.end]!
    let mean: number | undefined
    let hasChanged = false
    do {
      const paths = this.#shortestPaths(start).filter((path) => gap(path) >= 0)
      const [best] = paths
        .filter((path) => gap(path) > 1 || (gap(path) === 1 && path.cost < 0))
        .sort((left, right) => gap(right) - gap(left) || left.cost - right.cost)
      if (best === undefined) break
      mean ??= paths.reduce((sum, { end }) => sum + loads[end]!, 0) / paths.length
      this.#shift(best, Math.max(1, Math.floor(Math.min(loads[start]! - mean, mean - loads[best.end]!))))
      hasChanged = true
    } while (loads[start]! > Math.ceil(mean))
    return hasChanged
  }

  /**
   * Bellman-Ford; the precondition of `spreadEvenly` rules out negative cycles. Of two equally cheap paths the shorter wins,
   * which keeps a path valid when it passes the same item twice.
   */
  #shortestPaths(start: number): Path[] {
    const queue: Path[] = [{ end: start, cost: 0, length: 0, previous: undefined }]
    const paths = this.#loads.map((_, broker) => (broker === start ? queue[0] : undefined))
    for (const previous of queue) {
      if (paths[previous.end] !== previous) continue
      const capacities = this.#capacities[previous.end]!
      const length = previous.length + 1
      for (let end = 0; end < paths.length; end++) {
        let step = -1
        while (step <= 1 && capacities[3 * end + step + 1] === 0) step++
        if (step > 1) continue
        const cost = previous.cost + step
        const known = paths[end]
        if (known !== undefined && (known.cost - cost || known.length - length) <= 0) continue
        const path = { end, cost, length, previous }
        paths[end] = path
        queue.push(path)
      }
    }
    return paths.filter((path) => path !== undefined)
  }

  /** Passes at least one item, and at most `count`, over each edge of the path. */
  #shift(path: Path, count: number): void {
    const edges: Edge[] = []
    for (let step = path; step.previous !== undefined; step = step.previous) {
      edges.push({ from: step.previous.end, to: step.end, cost: step.cost - step.previous.cost })
    }
    const candidates = edges.map((edge) => this.#candidates(edge))
    // Moves of different items cannot get in each other's way.
    const taken = new Set<Spreadable>()
    const picks = candidates.map((items) => {
      const picked = items.filter((item) => !taken.has(item)).slice(0, count)
      for (const item of picked) taken.add(item)
      return picked
    })
    const shifted = Math.min(...picks.map(({ length }) => length))
    for (const [i, { from, to }] of edges.entries()) {
      for (const item of shifted === 0 ? [candidates[i]![0]!] : picks[i]!.slice(0, shifted)) {
        this.#count(item, -1)
        item.brokers[item.brokers.indexOf(from)] = to
        this.#count(item, 1)
      }
    }
  }

  /** The items that can pass the edge. Those come first whose group is most over-represented on its first broker. */
  #candidates({ from, to, cost }: Edge): Spreadable[] {
    const ranked: { readonly item: Spreadable; readonly excess: number }[] = []
    for (const [name, group] of this.#groups[from]!) {
      let excess = group.size - (this.#groups[to]!.get(name)?.size ?? 0)
      for (const item of group) {
        if (costOf(item, from, to) !== cost) continue
        ranked.push({ item, excess })
        excess -= 2
      }
    }
    return ranked.sort((left, right) => right.excess - left.excess).map(({ item }) => item)
  }

  #count(item: Spreadable, change: 1 | -1): void {
    const marks = this.#marks
    const brokerCount = marks.length
    for (const from of item.brokers) {
      if (from >= brokerCount) continue
      const groups = this.#groups[from]!
      const group = groups.get(item.group) ?? new Set()
      if (change === 1) groups.set(item.group, group.add(item))
      else group.delete(item)
      this.#loads[from]! += change
      const capacities = this.#capacities[from]!
      // The same as `costOf` for each broker.
      item.markTargets(from, marks)
      for (const taken of item.brokers) if (taken < brokerCount) marks[taken] = 0
      const cost = Number(item.origins.includes(from))
      for (const origin of item.origins) {
        if (origin >= brokerCount || marks[origin] === 0) continue
        capacities[3 * origin + cost]! += change
        marks[origin] = 0
      }
      for (let to = 0; to < brokerCount; to++) capacities[3 * to + cost + 1]! += marks[to]! * change
    }
  }
}
