import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { Placement } from '../../../../../src/client/engine/admin/reassignments.ts'
import {
  type PlanBroker,
  planReassignments,
} from '../../../../../src/operations/rebalance/planner/reassignment-plan.ts'
import { scaled } from '../../../../support/scale.ts'

function topic(...replicas: readonly number[][]): Placement[] {
  return replicas.map((each, partition) => ({ topic: 'orders', partition, replicas: each }))
}

/** Brokers 1, 2, 3, ... in these racks; a dash is no rack. */
function inRacks(racks: string): PlanBroker[] {
  return [...racks].map((rack, i) => ({ id: i + 1, rack: rack === '-' ? null : rack }))
}

function applied<Each extends Placement>(placements: readonly Each[], plan: readonly Placement[]): Each[] {
  const changed = new Map(plan.map((each) => [`${each.topic}-${each.partition}`, each]))
  return placements.map((each) => ({ ...each, ...changed.get(`${each.topic}-${each.partition}`) }))
}

const listsOf = (placements: readonly Placement[]) => placements.map(({ replicas }) => replicas)
const sumOfSquares = (values: readonly unknown[]) =>
  [...Map.groupBy(values, (value) => value).values()].reduce((sum, { length }) => sum + length ** 2, 0)

test('a balanced assignment gives an empty reassignment plan', () => {
  expect(planReassignments(topic([1, 2], [2, 3], [3, 1]), inRacks('---'))).toEqual([])
})

test('a new broker gets its share of each topic, and no replica moves between the other brokers', () => {
  const orders = topic([1], [2], [1], [2], [1], [2])
  const plan = planReassignments([...orders, ...orders.map((each) => ({ ...each, topic: 'audit' }))], inRacks('---'))
  expect(plan.map((each) => `${each.topic} ${each.replicas}`)).toEqual(['orders 3', 'orders 3', 'audit 3', 'audit 3'])
})

test('a reassignment plan changes the replication factor only on request', () => {
  const placements = topic([1, 2, 3], [2, 3, 1], [3, 1, 2])
  expect(() => planReassignments(placements, inRacks('--'))).toThrow('orders-0 needs 3 replicas, but only 2 can be')
  expect(listsOf(planReassignments(placements, inRacks('---'), { replicaCountOf: () => 1 })).sort()).toEqual([
    [1],
    [2],
    [3],
  ])
  expect(listsOf(planReassignments(topic([2]), inRacks('--'), { replicaCountOf: () => 2 }))).toEqual([[2, 1]])
})

test('with four brokers in racks a, b, c and a, no partition gets two replicas in rack a', () => {
  const lists = [
    [1, 2, 3],
    [2, 3, 4],
    [3, 1, 2],
    [4, 2, 3],
  ]
  expect(planReassignments(topic(...lists, ...lists, ...lists), inRacks('abca'))).toEqual([])
})

test('a reassignment plan leaves the replicas of a dead broker in place and assigns it no new ones', () => {
  const brokers = inRacks('----').map((broker) => ({ ...broker, isDown: broker.id === 3 }))
  const placements = topic([3, 1], [1, 2], [1, 2], [1, 2])
  const lists = listsOf(applied(placements, planReassignments(placements, brokers)))
  expect(lists.map((replicas) => replicas.indexOf(3))).toEqual([0, -1, -1, -1])
  expect(listsOf(planReassignments(topic([3, 1]), brokers, { replicaCountOf: () => 1 }))).toEqual([[1]])
})

function clusters(maxBrokers: number, maxPartitions: number) {
  const ids = Array.from({ length: maxBrokers + 1 }, (_, i) => i + 1)
  return fc.record({
    lists: fc.array(fc.shuffledSubarray(ids, { minLength: 1, maxLength: 3 }), {
      minLength: 1,
      maxLength: maxPartitions,
      size: 'max',
    }),
    racks: fc.string({ unit: fc.constantFrom(...'abc-'), minLength: 3, maxLength: maxBrokers }),
    factor: fc.option(fc.integer({ min: 1, max: 3 }), { freq: 2 }),
  })
}

function subsets(ids: readonly number[], size: number): number[][] {
  if (size === 0) return [[]]
  return ids.flatMap((id, i) => subsets(ids.slice(i + 1), size - 1).map((rest) => [id, ...rest]))
}

/** The lowest score of all ways to take one choice from each list. */
function bestScore<T>(choices: readonly (readonly T[])[], score: (taken: T[]) => number, taken: T[] = []): number {
  const next = choices[taken.length]
  return next === undefined
    ? score(taken)
    : Math.min(...next.map((each) => bestScore(choices, score, [...taken, each])))
}

test('no assignment beats the reassignment plan in rack spread, broker balance or number of moves', async () => {
  await fc.assert(
    fc.property(clusters(5, 4), ({ lists, racks, factor }) => {
      const brokers = inRacks(racks)
      const ids = brokers.map(({ id }) => id)
      const countOf = (replicas: readonly number[]) => factor ?? replicas.length
      const plan = planReassignments(topic(...lists), brokers, { replicaCountOf: ({ replicas }) => countOf(replicas) })
      const planned = listsOf(applied(topic(...lists), plan))
      for (const [i, replicas] of planned.entries()) {
        expect(ids.filter((id) => replicas.includes(id))).toHaveLength(countOf(lists[i]!))
        expect(replicas).toHaveLength(countOf(lists[i]!))
      }

      const crowding = (replicas: readonly number[]) => sumOfSquares(replicas.map((id) => brokers[id - 1]!.rack ?? id))
      const bestForRacks = lists.map((replicas) => {
        const all = subsets(ids, countOf(replicas))
        const least = Math.min(...all.map(crowding))
        return all.filter((each) => crowding(each) === least)
      })
      expect(planned.map(crowding)).toEqual(bestForRacks.map(([first]) => crowding(first!)))

      const score = (all: readonly (readonly number[])[]) =>
        100 * sumOfSquares(all.flat()) + all.flatMap((each, i) => each.filter((id) => !lists[i]!.includes(id))).length
      const best = bestScore(bestForRacks, score)
      // With several replica counts, even leaders can take more moves.
      const hasOneCount = new Set(planned.map(({ length }) => length)).size === 1
      if (hasOneCount) expect(score(planned)).toBe(best)
      else expect(Math.floor(score(planned) / 100)).toBe(Math.floor(best / 100))

      const leaders = planned.map(([first]) => first!)
      expect(sumOfSquares(leaders)).toBe(bestScore(planned, sumOfSquares))
      const leaderScore = (all: readonly number[]) =>
        100 * sumOfSquares(all) + all.filter((id, i) => id !== lists[i]![0]).length
      if (hasOneCount) expect(leaderScore(leaders)).toBe(bestScore(planned, leaderScore))
    }),
    { numRuns: scaled(150, 'ROOKERY_PLAN_RUNS') },
  )
})

test('planning again after a reassignment plan was applied moves nothing', async () => {
  await fc.assert(
    fc.property(clusters(9, 60), fc.nat(9), ({ lists, racks, factor }, downId) => {
      const brokers = [...inRacks(racks), { id: 10, rack: 'a' }].map((each) => ({
        ...each,
        isDown: each.id === downId,
      }))
      const plan = planReassignments(topic(...lists), brokers, {
        replicaCountOf: ({ replicas }) => factor ?? replicas.length,
      })
      expect(planReassignments(applied(topic(...lists), plan), brokers)).toEqual([])
    }),
  )
})

const mebibyte = 2 ** 20
type Sized = Placement & { bytes: number }
const sized = (...partitions: [mebibytes: number, ...replicas: number[]][]): Sized[] =>
  partitions.map(([size, ...replicas], partition) => ({ topic: 'orders', partition, replicas, bytes: size * mebibyte }))
const on = <Each extends Placement>(placements: readonly Each[], id: number) =>
  placements.filter(({ replicas }) => replicas.includes(id))
const leadsOf = (placements: readonly Placement[], id: number) =>
  placements.filter(({ replicas }) => replicas[0] === id).length
const bytesOf = (placements: readonly Sized[], id: number) =>
  on(placements, id).reduce((sum, { bytes }) => sum + bytes, 0)
const spread = (values: readonly number[]) => Math.max(...values) - Math.min(...values)

test('brokers with equal replica counts exchange a large replica for a small one', () => {
  const placements = sized([100, 1], [100, 1], [1, 2], [1, 2])
  const plan = planReassignments(placements, inRacks('--'))
  expect(plan).toHaveLength(2)
  expect([1, 2].map((id) => bytesOf(applied(placements, plan), id) / mebibyte)).toEqual([101, 101])
})

test('a new broker gets its share of the bytes without an extra move', () => {
  const placements = sized([1, 1], [1, 1], [90, 1], [90, 1])
  const plan = planReassignments(placements, inRacks('--'))
  expect(plan).toHaveLength(2)
  expect(bytesOf(applied(placements, plan), 2) / mebibyte).toBe(91)
})

test('a small difference in bytes moves nothing', () => {
  expect(planReassignments(sized([1000, 1], [50, 1], [1000, 2], [1, 2]), inRacks('--'))).toEqual([])
  expect(planReassignments(sized([0.9, 1], [0.9, 1], [0, 2], [0, 2]), inRacks('--'))).toEqual([])
})

test('a broker that has only partitions with one replica does not lead more than the others', () => {
  const placements = topic([1], [1], [1], [1], [2, 3], [2, 3], [3, 2], [3, 2])
  const after = applied(placements, planReassignments(placements, inRacks('---')))
  expect([1, 2, 3].map((id) => on(after, id).length)).toEqual([4, 4, 4])
  expect([1, 2, 3].map((id) => leadsOf(after, id)).sort()).toEqual([2, 3, 3])
})

test('with keepsReplicas, a higher replication factor only adds replicas', () => {
  const placements = topic([1], [1], [1], [1])
  const plan = planReassignments(placements, inRacks('---'), { replicaCountOf: () => 2, keepsReplicas: true })
  expect([1, 2, 3].map((id) => on(plan, id).length)).toEqual([4, 2, 2])
})

test('a plan holds its rules for random racks, sizes, dead brokers and brokers that leave', async () => {
  const ids = [1, 2, 3, 4, 5, 6, 7, 8]
  const broker = fc.record({
    rack: fc.constantFrom('a', 'b', 'c'),
    state: fc.constantFrom('up', 'up', 'up', 'up', 'down', 'leaving'),
  })
  const partition = fc.record({
    topic: fc.constantFrom('orders', 'audit', '__consumer_offsets'),
    replicas: fc.shuffledSubarray(ids, { minLength: 1, maxLength: 3 }),
    bytes: fc.oneof(
      fc.nat(1000),
      fc.nat(1000).map((size) => size * mebibyte),
    ),
  })
  const inputs = fc.record({
    states: fc.array(broker, { minLength: 8, maxLength: 8 }),
    hasRacks: fc.boolean(),
    partitions: fc.array(partition, { minLength: 1, maxLength: 60, size: 'max' }),
  })
  await fc.assert(
    fc.property(inputs, ({ states, hasRacks, partitions }) => {
      const brokers = states
        .map(({ rack, state }, i) => ({ id: i + 1, rack: hasRacks ? rack : null, state, isDown: state === 'down' }))
        .filter(({ state }) => state !== 'leaving')
      const up = brokers.filter(({ isDown }) => !isDown)
      fc.pre(up.length >= 3)
      const before = partitions.map((each, partition) => ({ ...each, partition }))
      const after = applied(before, planReassignments(before, brokers))
      const rackOf = (id: number) => (hasRacks ? states[id - 1]!.rack : id)
      const inState = (replicas: readonly number[], state: string) =>
        replicas.filter((id) => states[id - 1]!.state === state).sort()
      /** Whether a replica could go to `to` without crowding a rack. */
      const mayPass = ({ replicas }: Placement, from: number, to: number) =>
        !replicas.includes(to) &&
        sumOfSquares(replicas.map((id) => rackOf(id === from ? to : id))) <= sumOfSquares(replicas.map(rackOf))

      for (const [i, { replicas }] of after.entries()) {
        expect([replicas.length, new Set(replicas).size]).toEqual([before[i]!.replicas.length, replicas.length])
        expect(inState(replicas, 'leaving')).toEqual([])
        expect(inState(replicas, 'down')).toEqual(inState(before[i]!.replicas, 'down'))
        const crowding = sumOfSquares(replicas.map(rackOf))
        const others = up.filter(({ id }) => !replicas.includes(id))
        const alternatives = inState(replicas, 'up').flatMap((from) =>
          others.map(({ id: to }) => sumOfSquares(replicas.map((id) => rackOf(id === from ? to : id)))),
        )
        expect(Math.min(crowding, ...alternatives)).toBe(crowding)
      }

      // Racks never keep the brokers of one rack from being even.
      for (const peers of Map.groupBy(up, ({ rack }) => rack).values()) {
        expect(spread(peers.map(({ id }) => on(after, id).length))).toBeLessThanOrEqual(1)
        expect(spread(peers.map(({ id }) => leadsOf(after, id)))).toBeLessThanOrEqual(1)
      }

      const mean = up.reduce((sum, { id }) => sum + bytesOf(after, id), 0) / up.length
      for (const { id: from } of up) {
        for (const { id: to } of up) {
          const passing = on(after, from).filter((each) => mayPass(each, from, to))
          if (on(after, from).length > on(after, to).length + 1) expect(passing).toEqual([])
          const gap = bytesOf(after, from) - bytesOf(after, to)
          if (gap <= 0.1 * mean) continue
          const returning = on(after, to).filter((each) => mayPass(each, to, from))
          const helps = (large: Sized, small: Sized) =>
            (large.replicas[0] === from) === (small.replicas[0] === to) &&
            small.bytes <= Math.min(large.bytes / 2, large.bytes - mebibyte) &&
            large.bytes - small.bytes <= gap / 2
          expect(passing.filter((large) => returning.some((small) => helps(large, small)))).toEqual([])
        }
      }

      expect(planReassignments(after, brokers)).toEqual([])
    }),
    { numRuns: scaled(100, 'ROOKERY_PLAN_RUNS') },
  )
})

test('a plan includes an exchange that another one has made possible between two other brokers', () => {
  const brokers = inRacks('aaabacbc').slice(2)
  const sizes = [0, 30, 0, 11, 0, 366, 59, 317, 27]
  const placements = topic([7], [8], [7], [6, 4], [4, 1], [2, 4, 7], [2], [2, 4, 1], [2, 1])
  const before = placements.map((each, i) => ({ ...each, bytes: sizes[i]! * mebibyte }))
  expect(planReassignments(applied(before, planReassignments(before, brokers)), brokers)).toEqual([])
})

test('2,000 partitions of skewed sizes end up even in replicas, leaders and bytes on five brokers', () => {
  const before = Array.from({ length: 2000 }, (_, i) => ({
    topic: `topic-${i % 40}`,
    partition: Math.floor(i / 40),
    replicas: [0, 1, 2].slice(0, 1 + (i % 3)).map((step) => 1 + ((i + step) % 3)),
    bytes: (i % 40 < 4 ? 500 + (i % 97) : i % 13) * mebibyte,
  }))
  const ids = [1, 2, 3, 4, 5]
  const after = applied(before, planReassignments(before, inRacks('-----')))
  expect(spread(ids.map((id) => on(after, id).length))).toBeLessThanOrEqual(1)
  expect(spread(ids.map((id) => leadsOf(after, id)))).toBeLessThanOrEqual(1)
  const bytes = ids.map((id) => bytesOf(after, id))
  expect(spread(bytes)).toBeLessThanOrEqual(0.1 * (bytes.reduce((sum, each) => sum + each) / ids.length))
})
