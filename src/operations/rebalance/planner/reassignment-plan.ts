import type { Placement } from '../../../client/engine/index.ts'
import { UsageError } from '../../../foundation/base/index.ts'
import { evenOutBytes } from './even-bytes.ts'
import { areLeadersEven, evenOutLeaders } from './even-leaders.ts'
import { spreadEvenly } from './even-spread.ts'
import { type PlacementRules, ReplicaSet } from './replica-set.ts'

export interface SizedPlacement extends Placement {
  /** The size of one replica; 0 when left out. */
  readonly bytes?: number
}

export interface PlanBroker {
  readonly id: number
  /** A broker without a rack counts as a rack of its own. */
  readonly rack: string | null
  /** A broker that is down keeps its replicas and gets no new ones. */
  readonly isDown?: boolean
}

interface PlanRules {
  /** By default as many as now. */
  readonly replicaCountOf?: (placement: Placement) => number
  /** Adds and drops replicas for goals 1 and 2, but moves none for the later goals. */
  readonly keepsReplicas?: boolean
}

/**
 * Spreads partitions over `brokers` and returns those that change. Brokers that are not listed lose their replicas, and earlier
 * ones win ties. The goals, each met as far as the earlier ones allow:
 *
 * 1. A partition has `replicaCountOf` replicas.
 * 2. Its replicas are spread evenly over the racks.
 * 3. The brokers have equally many replicas.
 * 4. The brokers are preferred leader equally often.
 * 5. The brokers have about equally many bytes.
 * 6. Few replicas are copied: the fewest that meet goal 3, and the exchanges that goals 4 and 5 need.
 *
 * Throws `UsageError` if a partition needs more brokers than it can get.
 */
export function planReassignments(
  placements: readonly SizedPlacement[],
  brokers: readonly PlanBroker[],
  { replicaCountOf = ({ replicas }) => replicas.length, keepsReplicas = false }: PlanRules = {},
): Placement[] {
  const layout = new Layout(brokers, keepsReplicas)
  const { upCount } = layout
  const sets = placements.map((placement) => layout.firstChoice(placement, replicaCountOf(placement)))
  spreadEvenly(sets, upCount)
  evenOutLeaders(sets, upCount)
  // An exchange for bytes may allow a better choice of leaders, and that in turn more exchanges.
  // It may also free a rack, and so allow an exchange between two brokers that the search has already passed.
  while (evenOutBytes(sets, upCount)) {
    if (!areLeadersEven(sets, upCount)) evenOutLeaders(sets, upCount)
  }
  return placements.flatMap(({ topic, partition, replicas }, i) => {
    const set = sets[i]!
    const planned = [set.leader, ...set.inOldOrder().filter((each) => each !== set.leader)].map(
      (each) => layout.ids[each]!,
    )
    return planned.join() === replicas.join() ? [] : [{ topic, partition, replicas: planned }]
  })
}

/** Numbers the brokers from 0, those that are up first, so that arrays can replace maps in the inner loops. */
class Layout {
  /** Broker ids by number. */
  readonly ids: readonly number[]
  readonly upCount: number
  readonly #numbers: ReadonlyMap<number, number>
  readonly #rules: PlacementRules
  /** Replicas that `firstChoice` has put on each broker that is up. */
  readonly #loads: number[]

  constructor(brokers: readonly PlanBroker[], keepsOrigins: boolean) {
    const up = brokers.filter(({ isDown }) => isDown !== true)
    const all = [...up, ...brokers.filter(({ isDown }) => isDown === true)]
    this.ids = all.map(({ id }) => id)
    this.upCount = up.length
    this.#numbers = new Map(this.ids.map((id, number) => [id, number]))
    const racks = all.map(({ rack }, number) => (rack === null ? number : all.findIndex((each) => each.rack === rack)))
    const rackMembers = all.map((_, rack) => [...up.keys()].filter((number) => racks[number] === rack))
    this.#rules = { racks, rackMembers, keepsOrigins }
    this.#loads = up.map(() => 0)
  }

  /** Meets goals 1 and 2 with as many of the present replicas as possible. */
  firstChoice({ topic, partition, replicas, bytes = 0 }: SizedPlacement, count: number): ReplicaSet {
    const { upCount, ids } = this
    const loads = this.#loads
    // All brokers that are not listed share the number after the last.
    const origins = replicas.map((id) => this.#numbers.get(id) ?? ids.length)
    const set = new ReplicaSet(topic, origins, bytes, this.#rules)
    const chosen = set.brokers
    const up = origins.filter((each) => each < upCount)
    const down = origins.filter((each) => each >= upCount && each < ids.length)
    // A lower replica count drops the replicas that are down first.
    chosen.push(...down.slice(0, Math.max(0, count - up.length)))
    const available = chosen.length + upCount
    if (count > available) {
      throw new UsageError(`${topic}-${partition} needs ${count} replicas, but only ${available} can be placed`)
    }
    /** The first of the brokers in the emptiest racks, by `loads`. */
    const bestOf = (brokers: Iterable<number>) => {
      let best = { broker: -1, inRack: Number.POSITIVE_INFINITY }
      for (const broker of brokers) {
        if (chosen.includes(broker)) continue
        const inRack = set.countInRackOf(broker)
        if ((inRack - best.inRack || loads[broker]! - loads[best.broker]!) < 0) best = { broker, inRack }
      }
      return best
    }
    while (chosen.length < count) {
      const kept = bestOf(up)
      const other = kept.inRack === 0 ? kept : bestOf(loads.keys())
      const { broker } = other.inRack < kept.inRack ? other : kept
      loads[broker]!++
      chosen.push(broker)
    }
    return set
  }
}
