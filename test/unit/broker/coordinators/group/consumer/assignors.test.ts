import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { AssignableMember } from '../../../../../../src/broker/coordinators/group/consumer/assignors/pools.ts'
import { assignRanges } from '../../../../../../src/broker/coordinators/group/consumer/assignors/range.ts'
import { assignUniformly } from '../../../../../../src/broker/coordinators/group/consumer/assignors/uniform.ts'
import type { Partitions } from '../../../../../../src/broker/coordinators/group/consumer/partitions.ts'
import { keysOf } from '../../../../../support/groups/model-consumer.ts'
import { idOf, topicsOf } from './cluster.ts'

const names = ['a', 'b', 'c', 'd']
const counts = fc.record(Object.fromEntries(names.map((name) => [name, fc.integer({ min: 1, max: 12 })])))
/** Previous targets overlap, and name partitions and topics that do not exist. */
const previous = fc
  .array(fc.tuple(fc.constantFrom(...names, 'gone'), fc.uniqueArray(fc.nat(14))), { maxLength: 3 })
  .map((list): Partitions => list.map(([name, partitions]) => ({ topicId: idOf(name), partitions })))
const anyMembers = fc.array(fc.record({ topics: fc.subarray([...names, 'gone']), previous }), { maxLength: 9 })
const runs = { numRuns: 150 }

const sizeOf = (target: Partitions) => keysOf(target).length
const fresh = (count: number, topics: readonly string[]): AssignableMember[] =>
  Array.from({ length: count }, () => ({ topics, previous: [] }))

test.each([
  ['uniform', assignUniformly],
  ['range', assignRanges],
])('the %s assignor gives each subscribed partition to one of its subscribers', async (_name, assign) => {
  await fc.assert(
    fc.property(counts, anyMembers, (partitionCounts, members) => {
      const targets = assign(members, topicsOf(partitionCounts))
      const wanted = names
        .filter((name) => members.some(({ topics }) => topics.includes(name)))
        .map((name) => ({ topicId: idOf(name), partitions: [...Array(partitionCounts[name]).keys()] }))
      expect(targets.flatMap(keysOf).sort()).toEqual(keysOf(wanted).sort())
      for (const [i, target] of targets.entries()) {
        expect(members[i]!.topics.map(idOf)).toEqual(expect.arrayContaining(target.map(({ topicId }) => topicId)))
      }
    }),
    runs,
  )
})

test('the uniform assignor leaves no partition that a less loaded subscriber should have, and then moves nothing', async () => {
  await fc.assert(
    fc.property(counts, anyMembers, (partitionCounts, members) => {
      const topics = topicsOf(partitionCounts)
      const targets = assignUniformly(members, topics)
      for (const target of targets) {
        const rivals = targets.filter((_, i) =>
          target.some(({ topicId }) => members[i]!.topics.map(idOf).includes(topicId)),
        )
        expect(sizeOf(target) - Math.min(...rivals.map(sizeOf))).toBeLessThanOrEqual(1)
      }
      expect(
        assignUniformly(
          members.map((member, i) => ({ ...member, previous: targets[i]! })),
          topics,
        ),
      ).toEqual(targets)
    }),
    runs,
  )
})

test('with equal subscriptions the uniform assignor moves the fewest partitions that balance needs', async () => {
  const size = fc.integer({ min: 1, max: 12 })
  await fc.assert(
    fc.property(counts, size, fc.nat(4), fc.nat(4), (partitionCounts, before, leaving, joining) => {
      const topics = topicsOf(partitionCounts)
      const staying = assignUniformly(fresh(before, names), topics).slice(Math.min(leaving, before - 1))
      const members = [...fresh(joining, names), ...staying.map((target) => ({ topics: names, previous: target }))]
      const targets = assignUniformly(members, topics)
      const total = targets.flatMap(keysOf).length
      const [share, extra] = [Math.floor(total / members.length), total % members.length]
      const mostKept = staying
        .map(sizeOf)
        .sort((left, right) => right - left)
        .reduce((sum, held, i) => sum + Math.min(held, share + (i < extra ? 1 : 0)), 0)
      const kept = members.flatMap((member, i) =>
        keysOf(member.previous).filter((key) => keysOf(targets[i]!).includes(key)),
      )
      expect(kept).toHaveLength(mostKept)
    }),
    runs,
  )
})

test('the uniform assignor gives a new member some partitions of each topic', () => {
  const topics = topicsOf({ a: 4, b: 4 })
  const [all = []] = assignUniformly(fresh(1, names), topics)
  const [, second] = assignUniformly([{ topics: names, previous: all }, ...fresh(1, names)], topics)
  expect(second!.map(({ partitions }) => partitions.length)).toEqual([2, 2])
})

test('the range assignor splits topics of equal size alike', () => {
  const targets = assignRanges(fresh(3, names), topicsOf({ a: 5, b: 5, c: 1 }))
  expect(targets.map((target) => target.map(({ partitions }) => partitions))).toEqual([
    [[0, 1], [0, 1], [0]],
    [
      [2, 3],
      [2, 3],
    ],
    [[4], [4]],
  ])
})
