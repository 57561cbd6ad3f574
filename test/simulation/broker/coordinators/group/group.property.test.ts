import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { GroupMachine } from '../../../../../src/broker/coordinators/group/group-machine.ts'
import type { JoinGroupResponse, SyncGroupResponse } from '../../../../../src/broker/coordinators/group/index.ts'
import { seriesLength } from '../../../../support/seeds.ts'
import { Bench, good, type Reply } from '../../../../unit/broker/coordinators/group/bench.ts'

type Action =
  | { readonly do: 'join'; readonly client: number; readonly keepId: boolean; readonly topics: number }
  | { readonly do: 'sync' | 'heartbeat' | 'leave' | 'commit'; readonly client: number; readonly late: boolean }
  | { readonly do: 'advance'; readonly ms: number }
  | { readonly do: 'refuse'; readonly on: boolean }
  | { readonly do: 'reload' }

const clientCount = 5
const client = fc.nat(clientCount - 1)
const action: fc.Arbitrary<Action> = fc.oneof(
  {
    weight: 8,
    arbitrary: fc.record({
      do: fc.constant('join' as const),
      client,
      keepId: fc.boolean(),
      topics: fc.nat(1),
    }),
  },
  {
    weight: 10,
    arbitrary: fc.record({
      do: fc.constantFrom('sync' as const, 'sync' as const, 'heartbeat' as const, 'leave' as const, 'commit' as const),
      client,
      late: fc.boolean(),
    }),
  },
  {
    weight: 4,
    arbitrary: fc.record({
      do: fc.constant('advance' as const),
      ms: fc.constantFrom(0, 1, 3000, 9999, 10_000, 60_000),
    }),
  },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('refuse' as const), on: fc.boolean() }) },
  { weight: 1, arbitrary: fc.constant({ do: 'reload' as const }) },
)

/** Failed once: when a static member's new run could not be stored, the old one came back at the end of the members. */
const staticReplacementRefused: Action[] = [
  { do: 'join', client: 0, keepId: false, topics: 0 },
  { do: 'join', client: 1, keepId: false, topics: 0 },
  { do: 'advance', ms: 10_000 },
  { do: 'sync', client: 0, late: false },
  { do: 'refuse', on: true },
  { do: 'join', client: 0, keepId: false, topics: 0 },
  { do: 'reload' },
]

interface Client {
  readonly groupInstanceId: string | null
  memberId: string
  generation: number
  join: Reply<JoinGroupResponse> | undefined
  sync: { readonly reply: Reply<SyncGroupResponse>; readonly generation: number; readonly memberId: string } | undefined
}

/** Clients that act at random, and what must hold whatever they do. */
class World {
  readonly bench: Bench
  readonly #clients: Client[] = Array.from({ length: clientCount }, (_, i) => ({
    groupInstanceId: i < 2 ? `instance-${i}` : null,
    memberId: '',
    generation: -1,
    join: undefined,
    sync: undefined,
  }))
  /** Leader and protocol by generation: one of each. */
  readonly #generations = new Map<number, string>()
  #lastGeneration = 0
  /** What the coordinator said was committed, by partition. */
  readonly #committed = new Map<number, number>()
  readonly #open: Reply<unknown>[] = []
  /** Records in the log when the group was last compared with what is read in it. */
  #comparedLength = 0

  constructor(initialRebalanceDelayMs: number) {
    this.bench = new Bench({ initialRebalanceDelayMs })
  }

  run(step: Action, i: number): void {
    switch (step.do) {
      case 'join':
        this.#join(this.#clients[step.client]!, step.keepId, step.topics)
        break
      case 'sync':
        this.#sync(this.#clients[step.client]!)
        break
      case 'heartbeat': {
        const { memberId, groupInstanceId, generation } = this.#clients[step.client]!
        this.bench.heartbeat({ memberId, groupInstanceId }, step.late ? generation - 1 : generation)
        break
      }
      case 'leave': {
        const { memberId, groupInstanceId } = this.#clients[step.client]!
        this.bench.leave({ memberId, groupInstanceId })
        break
      }
      case 'commit':
        this.#commit(this.#clients[step.client]!, step.client, i)
        break
      case 'advance':
        this.bench.advance(step.ms)
        break
      case 'refuse':
        this.bench.refusal = step.on ? 'not-enough-replicas' : undefined
        break
      case 'reload':
        this.#reload()
        break
    }
    this.#look()
  }

  #join(member: Client, keepId: boolean, topics: number): void {
    const { groupInstanceId } = member
    member.join = this.bench.join({
      memberId: keepId ? member.memberId : '',
      groupInstanceId,
      requireKnownMemberId: groupInstanceId === null,
      supportsSkippingAssignment: topics === 1,
      protocols: [
        { name: 'range', metadata: Buffer.from(`topics ${topics}`) },
        { name: 'sticky', metadata: Buffer.from('sticky') },
      ].slice(topics === 1 ? 0 : -2),
    })
    this.#open.push(member.join)
  }

  /** Each gives all members a text that tells who it is from, who it is for and in which generation: only the leader's counts. */
  #sync(member: Client): void {
    const { memberId, groupInstanceId, generation } = member
    const described = this.bench.describe()
    const assignments = described.ok
      ? described.members.map((other) => ({
          memberId: other.memberId,
          assignment: Buffer.from(
            `${groupInstanceId ?? memberId} ${generation} ${other.groupInstanceId ?? other.memberId}`,
          ),
        }))
      : []
    const reply = this.bench.sync({ memberId, groupInstanceId }, generation, { assignments })
    member.sync = { reply, generation, memberId }
    this.#open.push(reply)
  }

  #commit({ memberId, groupInstanceId, generation }: Client, partition: number, offset: number): void {
    const topics = [
      {
        topic: 't',
        topicId: 'abcdefghijklmnopqrstug' as never,
        partitions: [{ partition, offset, leaderEpoch: 0, metadata: null }],
      },
    ]
    const answer = this.bench.commit({ memberId, groupInstanceId, generationId: generation, topics })
    if (answer?.ok === true) this.#committed.set(partition, offset)
  }

  /** Reads the answers that came, and checks what must hold for them. */
  #look(): void {
    for (const member of this.#clients) {
      const joined = member.join?.answer
      if (joined !== undefined) {
        member.join = undefined
        if (joined.ok) this.#onJoined(member, joined)
        else if (joined.reason === 'member-id-required') member.memberId = joined.memberId
      }
      const { sync } = member
      const synced = sync?.reply.answer
      if (sync === undefined || synced === undefined) continue
      member.sync = undefined
      if (!synced.ok || synced.assignment.length === 0) continue
      // The generation of a static member that restarted goes on, under its instance's name.
      const name = member.groupInstanceId ?? sync.memberId
      const leader = this.#generations.get(sync.generation)
      expect(synced.assignment.toString()).toBe(`${leader} ${sync.generation} ${name}`)
    }
    if (this.bench.state() === 'Dead') {
      // A group that was forgotten, and that nobody is in, begins anew.
      this.#lastGeneration = 0
      this.#generations.clear()
    }
    this.#lookAtGroup()
    const fetched = good(this.bench.fetchOffsets()).topics[0]?.partitions ?? []
    expect(new Map(fetched.map(({ partition, offset }) => [partition, offset]))).toEqual(this.#committed)
  }

  /** Nobody is in it twice, and what is settled is what another coordinator would read in the log. */
  #lookAtGroup(): void {
    const group = this.bench.describe()
    if (!group.ok) return
    const ids = group.members.map(({ memberId }) => memberId)
    const instances = group.members.flatMap(({ groupInstanceId }) => groupInstanceId ?? [])
    expect([new Set(ids).size, new Set(instances).size]).toEqual([ids.length, instances.length])
    if (group.state !== 'Stable' || this.bench.log.length === this.#comparedLength) return
    this.#comparedLength = this.bench.log.length
    const fresh = new GroupMachine(this.bench.config)
    for (const record of this.bench.records()) fresh.replay(record)
    const { machine } = this.bench
    this.bench.machine = fresh
    expect(this.bench.describe()).toEqual(group)
    this.bench.machine = machine
  }

  #onJoined(member: Client, joined: Extract<JoinGroupResponse, { ok: true }>): void {
    const { generationId, leader, members, memberId, skipAssignment } = joined
    expect(generationId).toBeGreaterThanOrEqual(this.#lastGeneration)
    this.#lastGeneration = generationId
    if (members.length > 0) {
      expect(leader).toBe(memberId)
      const ids = members.map((other) => other.memberId)
      expect(new Set(ids).size).toBe(ids.length)
      expect(ids).toContain(memberId)
      const instances = members.flatMap(({ groupInstanceId }) => groupInstanceId ?? [])
      expect(new Set(instances).size).toBe(instances.length)
    }
    if (members.length > 0 && !skipAssignment) {
      const others = this.#generations.get(generationId)
      // One member alone is told to assign for a generation, though it may be told again, or its next run.
      const name = member.groupInstanceId ?? memberId
      if (others !== undefined) expect(others).toBe(name)
      this.#generations.set(generationId, name)
    }
    member.memberId = memberId
    member.generation = generationId
  }

  /** A fresh machine that replayed the log knows all that was stored. */
  #reload(): void {
    const before = this.bench.describe()
    const lastGroup = this.bench.records().findLast(({ kind }) => kind === 'group')
    this.bench.reload()
    const after = this.bench.describe()
    if (before.ok && before.state === 'Stable') expect(after).toEqual(before)
    const stored = lastGroup?.kind === 'group' ? lastGroup.value : null
    if (stored !== null) {
      expect(after).toMatchObject({
        state: stored.members.length > 0 ? 'Stable' : 'Empty',
        members: stored.members.map(({ memberId, assignment }) => ({ memberId, assignment })),
      })
    }
    // A generation that was never stored is given out again.
    this.#lastGeneration = stored?.generation ?? 0
    for (const generation of this.#generations.keys()) {
      if (generation > this.#lastGeneration) this.#generations.delete(generation)
    }
    for (const member of this.#clients) {
      member.join = undefined
      member.sync = undefined
    }
    this.#open.length = 0
  }

  /** With no sign of life from anyone all is answered, all are dropped, and nothing is left to wait for. */
  end(): void {
    this.bench.refusal = undefined
    this.bench.advance(400_000)
    this.#look()
    for (const reply of this.#open) expect(reply.answer).toBeDefined()
    expect(['Empty', 'Dead']).toContain(this.bench.state())
    expect(this.bench.timerCount).toBe(1)
    const fresh = new GroupMachine(this.bench.config)
    for (const record of this.bench.records()) fresh.replay(record)
    const old = this.bench.machine
    const offsets = good(this.bench.fetchOffsets()).topics
    this.bench.machine = fresh
    expect(good(this.bench.fetchOffsets()).topics).toEqual(offsets)
    this.bench.machine = old
  }
}

test('A group keeps its promises whatever its members, its log and the time do', async () => {
  await fc.assert(
    fc.property(
      fc.array(action, { minLength: 10, maxLength: 150, size: 'max' }),
      fc.constantFrom(0, 3000),
      (actions, initialRebalanceDelayMs) => {
        const world = new World(initialRebalanceDelayMs)
        for (const [i, step] of actions.entries()) world.run(step, i)
        world.end()
      },
    ),
    { numRuns: seriesLength(100, 300), examples: [[staticReplacementRefused, 3000]] },
  )
})
