import {
  type PlanBroker,
  planReassignments,
  type SizedPlacement,
} from '../src/operations/rebalance/planner/reassignment-plan.ts'
import type { Results } from './results.ts'
import { figure, percentile, Table } from './table.ts'

const partitionCount = 10_000

interface Scenario {
  readonly name: string
  readonly before: number
  readonly after: number
  readonly rackCount?: number
  readonly topicCount: number
  /** Topics have 1, 2 or 3 replicas instead of 3. */
  readonly isMixed?: boolean
}

const scenarios: readonly Scenario[] = [
  { name: '3 to 5 brokers, one topic', before: 3, after: 5, topicCount: 1 },
  { name: '5 to 3 brokers', before: 5, after: 3, topicCount: 1000 },
  {
    name: '6 to 10 brokers in 3 racks, 1 to 3 replicas',
    before: 6,
    after: 10,
    rackCount: 3,
    topicCount: 1000,
    isMixed: true,
  },
  { name: '30 to 29 brokers in 3 racks', before: 30, after: 29, rackCount: 3, topicCount: 10_000 },
  { name: '30 to 60 brokers', before: 30, after: 60, topicCount: 100 },
]

/** Times the planner alone, for 10,000 partitions whose sizes range from 1 MiB to 16 GiB. */
export function timePlans(runs: number, results: Results): void {
  const table = new Table([
    { heading: 'plan for 10,000 partitions', width: 44, left: true },
    { heading: 'ms', width: 6 },
    { heading: 'copies', width: 7 },
    { heading: 'replicas', width: 14 },
    { heading: 'leaders', width: 12 },
    { heading: 'GiB', width: 16 },
  ])
  table.head()
  for (const scenario of scenarios) {
    const placements = placementsOf(scenario)
    const brokers = Array.from({ length: scenario.after }, (_, id): PlanBroker => {
      return { id, rack: scenario.rackCount === undefined ? null : `rack-${id % scenario.rackCount}` }
    })
    let plan: ReturnType<typeof planReassignments> = []
    const times = Array.from({ length: runs }, () => {
      const startMs = performance.now()
      plan = planReassignments(placements, brokers)
      return performance.now() - startMs
    })
    results.add({ row: scenario.name, broker: 'Rookery', figure: 'plan ms', values: times })
    const planned = new Map(plan.map(({ topic, partition, replicas }) => [`${topic}-${partition}`, replicas]))
    const loads = brokers.map(() => ({ replicas: 0, leaders: 0, gibibytes: 0 }))
    let copies = 0
    for (const { topic, partition, replicas, bytes = 0 } of placements) {
      for (const [i, id] of (planned.get(`${topic}-${partition}`) ?? replicas).entries()) {
        loads[id]!.replicas++
        loads[id]!.gibibytes += bytes / 2 ** 30
        if (i === 0) loads[id]!.leaders++
        if (!replicas.includes(id)) copies++
      }
    }
    const ranges = (['replicas', 'leaders', 'gibibytes'] as const).map((key) => {
      const values = loads.map((load) => load[key])
      return `${figure(Math.min(...values))}-${figure(Math.max(...values))}`
    })
    table.row([scenario.name, figure(percentile(times, 50)), figure(copies), ...ranges])
  }
}

/** Round-robin replicas, as a controller places them. The sizes are the same in every run. */
function placementsOf({ before, topicCount, isMixed = false }: Scenario): SizedPlacement[] {
  const perTopic = partitionCount / topicCount
  const scattered = (number: number) => (Math.imul(number + 1, 2_654_435_761) >>> 0) / 2 ** 32
  return Array.from({ length: partitionCount }, (_, i) => {
    const topic = Math.floor(i / perTopic)
    return {
      topic: `topic-${topic}`,
      partition: i % perTopic,
      replicas: Array.from({ length: isMixed ? 1 + (topic % 3) : 3 }, (_, step) => (i + step) % before),
      bytes: Math.round(2 ** (20 + 10 * scattered(topic) + 4 * scattered(i))),
    }
  })
}
