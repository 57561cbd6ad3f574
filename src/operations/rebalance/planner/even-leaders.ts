import { type Spreadable, spreadEvenly } from './even-spread.ts'
import { groupedByCost, Holdings, type ReplicaSet } from './replica-set.ts'

/**
 * Chooses the preferred leaders so that the brokers 0 to `brokerCount - 1` lead equally often, with the fewest changes.
 *
 * The choice among a partition's replicas is not always enough: a broker leads every partition of which it has the only
 * replica. Brokers then exchange replicas, which keeps their replica counts.
 */
export function evenOutLeaders(sets: readonly ReplicaSet[], brokerCount: number): void {
  do chooseLeaders(sets, brokerCount)
  while (!areLeadersEven(sets, brokerCount) && exchangeForLeaders(sets, brokerCount))
}

/** True if the counts differ by at most one. */
export function areLeadersEven(sets: readonly ReplicaSet[], brokerCount: number): boolean {
  const counts = Array.from({ length: brokerCount }, () => 0)
  for (const { leader } of sets) if (leader < brokerCount) counts[leader]!++
  return Math.max(...counts) - Math.min(...counts) <= 1
}

function chooseLeaders(sets: readonly ReplicaSet[], brokerCount: number): void {
  const leaderships = sets.map((set) => new Leadership(set, brokerCount))
  spreadEvenly(leaderships, brokerCount)
  for (const [i, set] of sets.entries()) set.leader = leaderships[i]!.brokers[0]!
}

/** The preferred leadership of a partition, which can pass between its replicas. */
class Leadership implements Spreadable {
  readonly group: string
  readonly brokers: number[]
  readonly origins: readonly number[]
  readonly #replicas: readonly number[]

  constructor(set: ReplicaSet, brokerCount: number) {
    const present = set.leader < 0 ? set.origins[0]! : set.leader
    const replicas = set.inOldOrder()
    this.group = set.group
    this.brokers = [
      replicas.includes(present) ? present : (replicas.find((each) => each < brokerCount) ?? replicas[0]!),
    ]
    this.origins = [present]
    this.#replicas = replicas
  }

  mayReplace(_from: number, to: number): boolean {
    return this.#replicas.includes(to)
  }

  markTargets(_from: number, marks: Uint8Array): void {
    marks.fill(0)
    for (const each of this.#replicas) marks[each] = 1
  }
}

/** Gives leader replicas of brokers that lead too often for follower replicas of others. Returns false if none can go. */
function exchangeForLeaders(sets: readonly ReplicaSet[], brokerCount: number): boolean {
  const holdings = new Holdings(sets, brokerCount)
  const leads = (broker: number) => holdings.of(broker, true).length
  const brokers = Array.from({ length: brokerCount }, (_, broker) => broker)
  const mean = brokers.reduce((sum, broker) => sum + leads(broker), 0) / brokerCount
  const pass = (countFor: (from: number, to: number) => number): boolean => {
    let hasChanged = false
    brokers.sort((left, right) => leads(right) - leads(left))
    for (const from of brokers) {
      for (const to of brokers.toReversed()) {
        const count = Math.floor(countFor(from, to))
        if (count > 0) hasChanged = exchange(holdings, from, to, count) || hasChanged
      }
    }
    return hasChanged
  }
  const toMean = (from: number, to: number) => Math.min(leads(from) - mean, mean - leads(to))
  const halfway = (from: number, to: number) => (leads(from) - leads(to)) / 2
  return pass(toMean) || pass(halfway)
}

/** Passes up to `count` leaderships. Returns false if none can pass. */
function exchange(holdings: Holdings, from: number, to: number, count: number): boolean {
  const given = groupedByCost(holdings.of(from, true), from, to).flat()
  const returned = groupedByCost(holdings.of(to, false), to, from).flat()
  const replicas = (broker: number) => holdings.of(broker, true).length + holdings.of(broker, false).length
  // If `from` has more replicas, one needs nothing in return.
  const spare = replicas(from) > replicas(to) ? 1 : 0
  const passed = Math.min(count, given.length, returned.length + spare)
  if (passed === 0) return false
  holdings.move(given.slice(0, passed), from, to)
  holdings.move(returned.slice(0, passed - spare), to, from)
  return true
}
