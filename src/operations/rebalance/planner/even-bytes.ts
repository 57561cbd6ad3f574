import { costOf } from './even-spread.ts'
import { groupedByCost, Holdings, type ReplicaSet } from './replica-set.ts'

/** Two brokers are even if their bytes differ by at most this share of the mean. */
const toleratedShare = 0.1
/** A smaller difference between two replicas is not worth two moves. */
const minGainBytes = 2 ** 20

/**
 * Evens out the bytes of the brokers 0 to `brokerCount - 1`. Two uneven brokers exchange a replica for one of at most half its
 * size: leader for leader, or follower for follower, so that the counts of both stay. Returns false if nothing changed.
 *
 * The best result is NP-hard to find. This search ends when no such exchange is left, which it must, because each one lowers the
 * sum of the squares of the brokers' bytes.
 */
export function evenOutBytes(sets: readonly ReplicaSet[], brokerCount: number): boolean {
  const balance = new ByteBalance(sets, brokerCount)
  let hasChanged = false
  // Exchanges that add no move come first: they only change which replicas move. The first passes also stop at the mean,
  // so that no bytes have to be passed on again.
  for (const isToMean of [true, false]) {
    for (const maxCost of [0, 2]) hasChanged = balance.exchangeAll(maxCost, isToMean) || hasChanged
  }
  return hasChanged
}

class ByteBalance {
  readonly #holdings: Holdings
  /** By broker. */
  readonly #bytes: number[]
  readonly #mean: number

  constructor(sets: readonly ReplicaSet[], brokerCount: number) {
    this.#holdings = new Holdings(sets, brokerCount)
    this.#bytes = Array.from({ length: brokerCount }, () => 0)
    for (const set of sets)
      for (const broker of set.brokers) if (broker < brokerCount) this.#bytes[broker]! += set.bytes
    this.#mean = this.#bytes.reduce((sum, each) => sum + each, 0) / brokerCount
  }

  /** Makes exchanges that add at most `maxCost` moves each, until none is left. */
  exchangeAll(maxCost: number, isToMean: boolean): boolean {
    const bytes = this.#bytes
    const brokers = [...bytes.keys()]
    let hasChanged = false
    // A pair of brokers needs another look only if one of them has changed.
    for (let changed = new Set(brokers); changed.size > 0;) {
      const before = changed
      changed = new Set()
      brokers.sort((left, right) => bytes[right]! - bytes[left]!)
      for (const from of brokers) {
        for (const to of brokers.toReversed()) {
          if (!before.has(from) && !before.has(to)) continue
          for (const asLeader of [false, true]) {
            if (this.#exchange(from, to, asLeader, maxCost, isToMean)) changed.add(from).add(to)
          }
        }
      }
      hasChanged ||= changed.size > 0
    }
    return hasChanged
  }

  /** The most bytes that one exchange may pass; 0 between even brokers. */
  #maxGain(from: number, to: number, isToMean: boolean): number {
    const [fuller, emptier] = [this.#bytes[from]!, this.#bytes[to]!]
    const tolerated = toleratedShare * this.#mean
    if (fuller - emptier <= tolerated) return 0
    const maxGain = 0.75 * (fuller - emptier) // more would mostly reverse the difference
    return isToMean ? Math.min(maxGain, Math.min(fuller - this.#mean, this.#mean - emptier) + tolerated / 4) : maxGain
  }

  /** Pairs each replica of `from`, the largest first, with the smallest suitable one of `to`. */
  #exchange(from: number, to: number, asLeader: boolean, maxCost: number, isToMean: boolean): boolean {
    let maxGain = this.#maxGain(from, to, isToMean)
    if (maxGain < minGainBytes) return false
    const given: ReplicaSet[] = []
    const returned: ReplicaSet[] = []
    const offers = this.#holdings.of(from, asLeader)
    /** The replicas of `to` that can pass, by their cost plus 1. */
    let byCost: ReplicaSet[][] | undefined
    for (let i = offers.length - 1; i >= 0 && maxGain >= minGainBytes; i--) {
      const large = offers[i]!
      if (large.bytes < minGainBytes) break
      const cost = large.bytes / 2 > maxGain ? undefined : costOf(large, from, to)
      if (cost === undefined) continue
      byCost ??= groupedByCost(this.#holdings.of(to, asLeader), to, from)
      const maxBytes = Math.min(large.bytes / 2, large.bytes - minGainBytes)
      let small: ReplicaSet | undefined
      for (let other = -1; other <= Math.min(1, maxCost - cost); other++) {
        small ??= takeSmallest(byCost[other + 1]!, large.bytes - maxGain, maxBytes)
      }
      if (small === undefined) continue
      given.push(large)
      returned.push(small)
      this.#bytes[from]! -= large.bytes - small.bytes
      this.#bytes[to]! += large.bytes - small.bytes
      maxGain = this.#maxGain(from, to, isToMean)
    }
    this.#holdings.move(given, from, to)
    this.#holdings.move(returned, to, from)
    return given.length > 0
  }
}

/** Removes and returns the first of `sets`, which are sorted by size, with a size in the range. */
function takeSmallest(sets: ReplicaSet[], minBytes: number, maxBytes: number): ReplicaSet | undefined {
  let low = 0
  for (let high = sets.length; low < high;) {
    const middle = (low + high) >> 1
    if (sets[middle]!.bytes < minBytes) low = middle + 1
    else high = middle
  }
  return low < sets.length && sets[low]!.bytes <= maxBytes ? sets.splice(low, 1)[0] : undefined
}
