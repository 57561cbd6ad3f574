import { costOf, type Spreadable } from './even-spread.ts'

/** Shared by all partitions of a plan. */
export interface PlacementRules {
  /** By broker: the number of its rack. */
  readonly racks: readonly number[]
  /** By rack number: its brokers that are up. */
  readonly rackMembers: readonly (readonly number[])[]
  /** No replica leaves an origin for another broker. */
  readonly keepsOrigins: boolean
}

/** A partition while it is planned. Brokers are numbered from 0, and those that are up come first. */
export class ReplicaSet implements Spreadable {
  /** The topic. */
  readonly group: string
  readonly brokers: number[] = []
  /** The replicas before the plan, the preferred leader first. */
  readonly origins: readonly number[]
  /** The size of one replica. */
  readonly bytes: number
  /** The planned preferred leader, one of `brokers`; -1 until it is chosen. */
  leader = -1
  readonly #rules: PlacementRules

  constructor(topic: string, origins: readonly number[], bytes: number, rules: PlacementRules) {
    this.group = topic
    this.origins = origins
    this.bytes = bytes
    this.#rules = rules
  }

  /** The number of planned replicas in the rack of `broker`. */
  countInRackOf(broker: number): number {
    const { racks } = this.#rules
    let count = 0
    for (const each of this.brokers) if (racks[each] === racks[broker]) count++
    return count
  }

  mayReplace(from: number, to: number): boolean {
    const { racks, keepsOrigins } = this.#rules
    if (keepsOrigins && this.origins.includes(from) && !this.origins.includes(to)) return false
    return racks[from] === racks[to] || this.countInRackOf(to) < this.countInRackOf(from)
  }

  markTargets(from: number, marks: Uint8Array): void {
    const { racks, rackMembers, keepsOrigins } = this.#rules
    if (keepsOrigins && this.origins.includes(from)) {
      marks.fill(0)
      for (const origin of this.origins) marks[origin] = Number(this.mayReplace(from, origin))
      return
    }
    // A rack without a replica is always allowed.
    marks.fill(1)
    for (const each of this.brokers) {
      if (!this.mayReplace(from, each)) for (const member of rackMembers[racks[each]!]!) marks[member] = 0
    }
  }

  /** Moves a replica, and with it the leadership if it has that. */
  replace(from: number, to: number): void {
    this.brokers[this.brokers.indexOf(from)] = to
    if (this.leader === from) this.leader = to
  }

  /** The replicas that stay, in their old order, and then the new ones. */
  inOldOrder(): number[] {
    const { brokers, origins } = this
    return [...origins.filter((each) => brokers.includes(each)), ...brokers.filter((each) => !origins.includes(each))]
  }
}

/** Each broker's partitions, the smallest first, apart by the broker's role in them. */
export class Holdings {
  readonly #led: ReplicaSet[][]
  readonly #followed: ReplicaSet[][]

  /** Covers the brokers 0 to `brokerCount - 1`. */
  constructor(sets: readonly ReplicaSet[], brokerCount: number) {
    this.#led = Array.from({ length: brokerCount }, () => [])
    this.#followed = this.#led.map(() => [])
    for (const set of sets.toSorted(bySize)) {
      for (const broker of set.brokers) if (broker < brokerCount) this.of(broker, set.leader === broker).push(set)
    }
  }

  of(broker: number, asLeader: boolean): ReplicaSet[] {
    return (asLeader ? this.#led : this.#followed)[broker]!
  }

  /** Moves the replicas that `from` has of `sets` to `to`. The role of `from` must be the same in all of them. */
  move(sets: readonly ReplicaSet[], from: number, to: number): void {
    if (sets.length === 0) return
    const lists = sets[0]!.leader === from ? this.#led : this.#followed
    for (const set of sets) set.replace(from, to)
    lists[from] = lists[from]!.filter((set) => set.brokers.includes(from))
    lists[to] = [...lists[to]!, ...sets].sort(bySize)
  }
}

/** The sets that can pass from one broker to the other, in three lists: at the costs -1, 0 and 1. */
export function groupedByCost(sets: readonly ReplicaSet[], from: number, to: number): ReplicaSet[][] {
  const byCost: ReplicaSet[][] = [[], [], []]
  for (const set of sets) {
    const cost = costOf(set, from, to)
    if (cost !== undefined) byCost[cost + 1]!.push(set)
  }
  return byCost
}

function bySize(left: ReplicaSet, right: ReplicaSet): number {
  return left.bytes - right.bytes
}
