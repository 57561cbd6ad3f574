import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { assignSimple } from '../../../../../../src/broker/coordinators/group/share/simple-assignor.ts'
import type { ShareAssignment } from '../../../../../../src/broker/coordinators/group/share/types.ts'
import type { Uuid } from '../../../../../../src/foundation/base/index.ts'
import { scaled } from '../../../../../support/scale.ts'
import { type Member, World } from './world.ts'

const memberId = fc.constantFrom('a', 'b', 'c', 'd')
const topic = fc.constantFrom('jobs', 'mail')
const step = fc.oneof(
  { weight: 10, arbitrary: fc.record({ kind: fc.constant('beat'), memberId, isLost: fc.boolean() }) },
  fc.record({ kind: fc.constant('subscribe'), memberId, topics: fc.uniqueArray(topic, { minLength: 1 }) }),
  fc.record({ kind: fc.constantFrom('leave', 'crash'), memberId }),
  fc.record({ kind: fc.constantFrom('grow', 'delete-topic'), topic }),
  fc.record({ kind: fc.constant('wait'), ms: fc.constantFrom(600, 30_000) }),
  fc.record({ kind: fc.constant('compact'), fraction: fc.constantFrom(0, 0.3, 0.7, 1), dropsTombstones: fc.boolean() }),
  fc.record({ kind: fc.constantFrom('toggle-state', 'toggle-log', 'delete-group') }),
)

test('share groups assign every partition, only with state, and replay the same after any compaction', async () => {
  const property = fc.property(fc.array(step, { minLength: 20, maxLength: 60 }), async (steps) => {
    const world = await World.start({ jobs: 2, mail: 1 })
    const members = new Map<string, Member>()
    const memberOf = (id: string) => members.get(id) ?? members.set(id, world.member(id, ['jobs'])).get(id)!
    /** The partitions that members were given. Their state holds progress. */
    const used = new Set<string>()
    const wiped: string[] = []
    world.onInitialize = (key) => void (used.has(key) && wiped.push(key))
    const beat = async (member: Member, isLost = false) => {
      const response = await member.beat({ isLost })
      if (isLost || !response.ok) return
      for (const key of member.partitions) expect(world.states.has(key), `${key} has state`).toBe(true)
      for (const key of member.partitions) used.add(key)
    }
    const stored = async () => {
      const description = await world.shares.describe('g')
      const sorted = description.ok && description.members.toSorted((x, y) => x.memberId.localeCompare(y.memberId))
      return { ...description, members: sorted, progress: await world.shares.progress('g', null) }
    }

    for (const each of steps) {
      if (each.kind === 'beat') await beat(memberOf(each.memberId), each.isLost)
      else if (each.kind === 'subscribe')
        Object.assign(memberOf(each.memberId), { topics: each.topics, sendsAll: true })
      else if (each.kind === 'leave' || each.kind === 'crash') {
        if (each.kind === 'leave') await memberOf(each.memberId).leave()
        members.delete(each.memberId)
      } else if (each.kind === 'grow') world.setTopic(each.topic, (world.topic(each.topic)?.partitions.length ?? 0) + 1)
      else if (each.kind === 'delete-topic') world.deleteTopic(each.topic)
      else if (each.kind === 'wait') await world.time.advance(each.ms)
      else if (each.kind === 'toggle-state') world.isStateDown = !world.isStateDown
      else if (each.kind === 'toggle-log') world.store.refusal = world.store.refusal ? undefined : 'not-enough-replicas'
      else if (each.kind === 'compact') {
        const before = await stored()
        await world.compact(each.fraction, each.dropsTombstones)
        expect(await stored()).toEqual(before)
      } else {
        for (const id of 'abcd') await world.heartbeat(id, -1)
        await world.time.advance(6000)
        const [deleted] = await world.coordinator.deleteGroups(['g'])
        if (deleted!.reason !== 'non-empty-group') used.clear()
        if (deleted!.reason !== null) continue
        const topicIds = ['jobs', 'mail'].map((name) => world.topic(name)?.topicId)
        expect([...world.states.keys()].filter((key) => topicIds.includes(key.split('/')[0] as Uuid))).toEqual([])
      }
    }

    world.isStateDown = false
    world.store.refusal = undefined
    // The sessions of crashed members end in the first rounds. After a failed deletion, each topic waits 5 s.
    for (const ms of [25_000, 25_000, 6000, 6000, 0]) {
      for (const member of members.values()) await beat(member)
      await world.time.advance(ms)
    }
    const partitionsOf = (names: readonly string[]) =>
      names.flatMap((name) => {
        const { topicId, partitions } = world.topic(name) ?? { partitions: { length: 0 } }
        return Array.from(partitions, (_, partition) => `${topicId}/${partition}`)
      })
    const all = [...members.values()]
    expect(new Set(all.flatMap(({ partitions }) => partitions))).toEqual(
      new Set(all.flatMap(({ topics }) => partitionsOf(topics))),
    )
    for (const { partitions, topics } of all) {
      expect(partitionsOf(topics)).toEqual(expect.arrayContaining(partitions))
      expect(partitions.length > 0).toBe(partitionsOf(topics).length > 0)
    }
    expect(wiped).toEqual([])
  })
  await fc.assert(property, { numRuns: scaled(40, 'ROOKERY_SHARE_GROUP_RUNS') })
})

function assign(
  memberCount: number,
  partitionCounts: readonly number[],
  previous = new Map<string, ShareAssignment>(),
) {
  const topics = new Map(
    partitionCounts.map((length, i) => [`t${i}`, { name: `t${i}`, topicId: `id${i}` as Uuid, partitions: { length } }]),
  )
  const member = { subscribedTopicNames: [...topics.keys()] }
  return assignSimple(new Map(Array.from({ length: memberCount }, (_, i) => [`m${i}`, member])), topics, previous)
}

const keysOf = (assignment: ShareAssignment = []) =>
  assignment.flatMap(({ topicId, partitions }) => partitions.map((partition) => `${topicId}/${partition}`))
const memberCount = fc.integer({ min: 1, max: 25 })
const partitionCounts = fc.array(fc.integer({ min: 1, max: 12 }), { minLength: 1, maxLength: 3 })

test('the simple assignor balances members and partitions after any change, and then changes nothing', async () => {
  await fc.assert(
    fc.property(memberCount, partitionCounts, memberCount, partitionCounts, (before, countsBefore, members, counts) => {
      const assignments = assign(members, counts, assign(before, countsBefore))
      const keys = [...assignments.values()].map(keysOf)
      const sizes = keys.map((each) => new Set(each).size)
      expect(Math.max(...sizes) - Math.min(...sizes)).toBeLessThanOrEqual(1)
      const total = counts.reduce((sum, count) => sum + count)
      const readers = [...Map.groupBy(keys.flat(), (key) => key).values()].map(({ length }) => length)
      expect(readers).toEqual(Array(total).fill(Math.ceil(members / total)))
      expect(sizes).toEqual(keys.map(({ length }) => length))
      expect(assign(members, counts, assignments)).toEqual(assignments)
    }),
  )
})

test('the simple assignor moves partitions only to a member that joins, while there are enough for all', async () => {
  await fc.assert(
    fc.property(memberCount, (members) => {
      const before = assign(members, [20, 7])
      const after = assign(members + 1, [20, 7], before)
      for (const [id, old] of before) expect(keysOf(old)).toEqual(expect.arrayContaining(keysOf(after.get(id))))
    }),
    { numRuns: 25 },
  )
})
