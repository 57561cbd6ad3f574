import { describe, expect, test } from 'vitest'
import type {
  ConsumerGroupConfig,
  ConsumerHeartbeatRequest,
} from '../../../../../../src/broker/coordinators/group/consumer/types.ts'
import type { Group } from '../../../../../../src/broker/coordinators/group/group.ts'
import { GroupCoordinator, type JoinGroupRequest } from '../../../../../../src/broker/coordinators/group/index.ts'
import { type Permissions, unrestricted } from '../../../../../../src/control-plane/security/index.ts'
import type { Random } from '../../../../../../src/foundation/platform/index.ts'
import {
  ConsumerProtocolAssignment,
  ConsumerProtocolSubscription,
  decodeVersioned,
  encodeVersioned,
} from '../../../../../../src/foundation/protocol/index.ts'
import { Metrics, silentLogger } from '../../../../../../src/foundation/telemetry/index.ts'
import { keysOf } from '../../../../../support/groups/model-consumer.ts'
import { inlineOffload, ManualTime, MemoryStore } from '../../runtime/support.ts'
import { defaultConfig, good } from '../bench.ts'
import { consumerConfig, FakeCluster, idOf } from './cluster.ts'

const sessionMs = 45_000
const rebalanceMs = 20_000
const owning = (...partitions: number[]) => ({ topicPartitions: [{ topicId: idOf('t'), partitions }] })
type Changes = Partial<ConsumerHeartbeatRequest> & { readonly sees?: RegExp }

/** A coordinator with the topic `t` of four partitions. Requests are for the group `g`. */
async function stage(config: Partial<ConsumerGroupConfig> = {}, store = new MemoryStore()) {
  const time = new ManualTime()
  const cluster = new FakeCluster({ t: 4 })
  const lines: Record<string, unknown>[] = []
  let drawn = 0
  const random = { bytes: (length: number) => Buffer.alloc(length, ++drawn) } as Partial<Random> as Random
  const coordinator = new GroupCoordinator({
    config: { ...defaultConfig, consumer: { ...consumerConfig, ...config } },
    context: cluster,
    store,
    platform: { clock: time, timers: time, random, offload: inlineOffload },
    logger: { ...silentLogger, info: (fields, message) => void lines.push({ ...fields, message }) },
    metrics: new Metrics(),
    partitionCount: () => 1,
    writeTimeoutMs: 5000,
  })
  let leaderEpoch = 0
  const reload = async () => {
    coordinator.becomeLeader(0, store.lead(0, ++leaderEpoch))
    await time.settle()
  }
  await reload()
  const epochs = new Map<string, number>()

  /** In the epoch of the member's last response. `sees` matches the topics that it may describe. */
  const beat = async (memberId: string, { sees, ...changes }: Changes = {}) => {
    const permissions: Permissions = sees
      ? { ...unrestricted, has: (_op, _type, name) => sees.test(name!) }
      : unrestricted
    const unchanged = {
      instanceId: null,
      rackId: null,
      rebalanceTimeoutMs: -1,
      serverAssignor: null,
      topicPartitions: null,
    }
    const request = {
      ...{
        groupId: 'g',
        memberId,
        memberEpoch: epochs.get(memberId) ?? 0,
        clientId: 'client',
        clientHost: '/127.0.0.1',
      },
      ...{ ...unchanged, subscribedTopicNames: null, subscribedTopicRegex: null, ...changes },
    }
    const response = await coordinator.consumerGroupHeartbeat(request, { viewerId: memberId, permissions }, false)
    if (response.ok) epochs.set(memberId, response.memberEpoch)
    return response
  }
  const joining = { rebalanceTimeoutMs: rebalanceMs, subscribedTopicNames: ['t'], topicPartitions: [] }
  const join = (memberId: string, changes: Changes = {}) => beat(memberId, { ...joining, memberEpoch: 0, ...changes })
  const group = async () => good(await coordinator.describeConsumerGroup('g'))
  /** The partitions of each member: those that it holds, or those of its target. */
  const held = async (field: 'assignment' | 'targetAssignment' = 'assignment') =>
    Object.fromEntries(
      (await group()).members.map((member) => [
        member.memberId,
        member[field].map(({ topicName, partitions }) => `${topicName}${partitions.join('')}`).join(' '),
      ]),
    )
  const reasons = () => lines.filter(({ message }) => message === 'group epoch began').map(({ reason }) => reason)
  /** The reason why a member's commit for one partition is refused, or null. */
  const commit = async (
    member: { memberId: string; generationId: number },
    partition: number,
    isTransactional: boolean,
  ) => {
    const topics = [
      { topic: 't', topicId: idOf('t'), partitions: [{ partition, offset: 7, leaderEpoch: -1, metadata: '' }] },
    ]
    const request = {
      ...member,
      groupId: 'g',
      groupInstanceId: null,
      retentionTimeMs: -1,
      reportsUnknownGroup: true,
      topics,
    }
    return ([...coordinator.groups()][0] as Group).refusalOfCommit(request, isTransactional)
  }
  return { commit, time, cluster, store, coordinator, lines, reload, beat, joining, join, group, held, reasons }
}

describe('a consumer group', () => {
  test('gives a partition to a new member only after its owner has released it', async () => {
    const { join, beat, held, group } = await stage()
    await join('a')
    await beat('a', owning(0, 1, 2, 3))
    await join('b')
    expect(good(await beat('a')).assignment).toMatchObject(owning(0, 1).topicPartitions)
    await beat('a', owning(0, 1, 2))
    await beat('b')
    expect(await held()).toEqual({ a: 't0123', b: '' })
    await beat('a', owning(0, 1))
    await beat('b')
    expect(await held()).toEqual({ a: 't01', b: 't23' })
    expect(await group()).toMatchObject({
      state: 'Stable',
      members: [{ isAcknowledged: true }, { isAcknowledged: false }],
    })
    await beat('b', owning(3, 2))
    expect((await group()).members[1]!.isAcknowledged).toBe(true)
  })

  test('frees a partition that a member has never reported only after the member has confirmed its new epoch', async () => {
    const { join, beat, joining, held } = await stage()
    const { memberEpoch } = good(await join('a'))
    await join('b')
    // The responses to these are lost, so the member may still follow its first assignment.
    for (let i = 0; i < 2; i++) await beat('a', { ...joining, memberEpoch })
    await beat('b')
    expect(await held()).toEqual({ a: 't0123', b: '' })
    await beat('a')
    await beat('b')
    expect(await held()).toEqual({ a: 't01', b: 't23' })
  })

  test('returns a partition to the member that is losing it only after that member has released it', async () => {
    const { join, beat } = await stage()
    await join('a')
    await join('b')
    await beat('a')
    await beat('b', { memberEpoch: -1 })
    expect(good(await beat('a')).assignment).toBeNull()
    expect(good(await beat('a', owning(0, 1))).assignment).toMatchObject(owning(0, 1, 2, 3).topicPartitions)
  })

  test('writes nothing for a steady heartbeat, also if it repeats all fields', async () => {
    const { join, beat, joining, store } = await stage()
    await join('a', { subscribedTopicNames: ['t', 'missing'] })
    const written = store.batches().length
    expect(await beat('a', owning(0, 1, 2, 3))).toMatchObject({ ok: true, assignment: null })
    await beat('a', { ...joining, subscribedTopicNames: ['t', 'missing', 't'], ...owning(0, 1, 2, 3) })
    expect(store.batches()).toHaveLength(written)
  })

  test('removes a silent member after its session, and one that does not release after its rebalance timeout', async () => {
    const { join, beat, held, time, reasons, reload } = await stage()
    await join('a')
    await join('b')
    await beat('a')
    await reload()
    await time.advance(rebalanceMs - 1)
    expect(await beat('a')).toMatchObject({ ok: true })
    await time.advance(1)
    expect(await beat('a')).toMatchObject({ reason: 'unknown-member-id' })
    await beat('b')
    await time.advance(sessionMs - 1)
    expect(await held()).toEqual({ b: 't0123' })
    await time.advance(1)
    expect(reasons()).toEqual(['member-joined', 'member-joined', 'rebalance-timed-out', 'session-expired'])
  })

  test('is unchanged after a refused append, and tries a removal again', async () => {
    const { join, group, store, time, coordinator } = await stage()
    store.refusal = 'not-enough-replicas'
    await join('a')
    expect(await coordinator.listGroups({ states: [], types: [] })).toEqual({ ok: true, groups: [] })
    store.refusal = undefined
    await join('a')
    const before = await group()
    store.refusal = 'not-enough-replicas'
    expect(await join('b')).toMatchObject({ reason: 'coordinator-not-available' })
    await time.advance(sessionMs)
    expect(await group()).toEqual(before)
    store.refusal = undefined
    await time.advance(1000)
    expect((await group()).state).toBe('Empty')
  })

  test('assigns again when a subscribed topic is created, grows or is deleted, and not for other topics', async () => {
    const { join, beat, held, cluster, reasons } = await stage()
    await join('a', { subscribedTopicNames: ['t', 'u'] })
    for (const topics of [{ t: 4, other: 1 }, { t: 4, u: 1 }, { t: 5, u: 1 }, { u: 1 }]) {
      cluster.setTopics(topics)
      await beat('a')
    }
    expect(await held('targetAssignment')).toEqual({ a: 'u0' })
    expect(reasons()).toEqual(['member-joined', 'topics-changed', 'topics-changed', 'topics-changed'])
  })

  test('keeps the partitions of a static member during its restart, without a new epoch', async () => {
    const { join, beat, held, reasons } = await stage()
    await join('a', { instanceId: 'one' })
    expect(await join('a', { instanceId: 'one' })).toMatchObject({ ok: true })
    await beat('a', { instanceId: 'one', memberEpoch: -2 })
    await join('a2', { instanceId: 'one' })
    expect(await held()).toEqual({ a2: 't0123' })
    expect(reasons()).toEqual(['member-joined'])
  })

  test('accepts a plain commit of a revoking member for a partition that has moved, but no transaction', async () => {
    const { join, beat, held, commit } = await stage()
    const member = { memberId: 'a', generationId: good(await join('a')).memberEpoch }
    await beat('a', owning(0, 1, 2, 3))
    await join('b')
    await beat('a')
    await Promise.all([join('c'), join('d')])
    await beat('a', owning(0, 1))
    await beat('b')
    const taken = Number((await held()).b!.at(-1))
    expect([await commit(member, taken, false), await commit(member, taken, true)]).toEqual([
      null,
      'stale-member-epoch',
    ])
  })

  test('keeps a commit for the whole retention time, however long it has been empty before', async () => {
    const { join, beat, coordinator, time } = await stage()
    const { offsetsRetentionMs, offsetsRetentionCheckIntervalMs } = defaultConfig
    const commit = (partition: number, memberId: string, generationId: number) => {
      const topics = [
        { topic: 't', topicId: idOf('t'), partitions: [{ partition, offset: 7, leaderEpoch: -1, metadata: '' }] },
      ]
      const member = { groupId: 'g', memberId, groupInstanceId: null, generationId }
      return coordinator.offsetCommit({ ...member, retentionTimeMs: -1, reportsUnknownGroup: true, topics })
    }
    const keptAfter = async (ms: number) => {
      time.nowMs += ms
      await time.advance(offsetsRetentionCheckIntervalMs)
      const [group] = await coordinator.offsetFetch([{ groupId: 'g', topics: null }])
      return good(group!).topics.flatMap(({ partitions }) => partitions.map(({ partition }) => partition))
    }
    good(await commit(0, 'a', good(await join('a')).memberEpoch))
    await beat('a', { memberEpoch: -1 })
    expect(await keptAfter(0.9 * offsetsRetentionMs)).toEqual([0])
    good(await commit(1, '', -1))
    expect([await keptAfter(0.9 * offsetsRetentionMs), await keptAfter(0.1 * offsetsRetentionMs)]).toEqual([[1], []])
  })

  test('keeps its offsets for the retention time after its last member has left', async () => {
    const { join, beat, coordinator, time } = await stage()
    const { memberEpoch: generationId } = good(await join('a'))
    const topics = [
      { topic: 't', topicId: idOf('t'), partitions: [{ partition: 0, offset: 7, leaderEpoch: -1, metadata: '' }] },
    ]
    const member = { groupId: 'g', memberId: 'a', groupInstanceId: null, generationId }
    good(await coordinator.offsetCommit({ ...member, retentionTimeMs: -1, reportsUnknownGroup: true, topics }))
    time.nowMs += 2 * defaultConfig.offsetsRetentionMs
    await beat('a', { memberEpoch: -1 })
    await time.advance(defaultConfig.offsetsRetentionCheckIntervalMs)
    expect(await coordinator.offsetFetch([{ groupId: 'g', topics: null }])).toMatchObject([
      { topics: [{ topic: 't' }] },
    ])
    time.nowMs += defaultConfig.offsetsRetentionMs
    await time.advance(defaultConfig.offsetsRetentionCheckIntervalMs)
    expect(await coordinator.listGroups({ states: [], types: [] })).toEqual({ ok: true, groups: [] })
  })

  test('is refused below group.version 1, and if the protocol is switched off', async () => {
    const { join, cluster, store } = await stage()
    cluster.level = 0
    expect(await join('a')).toMatchObject({ reason: 'unsupported-version', message: /rookery features upgrade/ })
    expect(store.batches()).toEqual([])
    const off = await stage({ isEnabled: false })
    expect(await off.join('a')).toMatchObject({ reason: 'unsupported-version' })
    expect(await off.coordinator.describeConsumerGroup('g')).toMatchObject({ reason: 'unsupported-version' })
  })
})

describe('the heartbeat interval of a consumer group', () => {
  test('is 100 ms while the group rebalances, and otherwise the configured one', async () => {
    const { join } = await stage()
    expect([await join('a'), await join('b')]).toMatchObject([
      { heartbeatIntervalMs: 5000 },
      { heartbeatIntervalMs: 100 },
    ])
  })

  test('is 500 ms by default, and longer on a broker with many members', async () => {
    const { join, beat, time } = await stage({ hasDefaultHeartbeatInterval: () => true })
    expect(await join('a')).toMatchObject({ heartbeatIntervalMs: 500 })
    // These are the heartbeats of 300 members in 10 s.
    for (let i = 1; i < 6000; i++) await beat('a')
    await time.advance(10_000)
    expect(await beat('a')).toMatchObject({ heartbeatIntervalMs: 600 })
  })
})

describe('a large consumer group', () => {
  async function large() {
    const parts = await stage()
    parts.cluster.setTopics({ t: 2100 })
    const ids = Array.from({ length: 30 }, (_, i) => `member-${i}`)
    for (const id of ids) await parts.join(id)
    return { ...parts, ids }
  }

  test("collects changes for its assignment interval, in the platform's time", async () => {
    const { beat, group, cluster, time } = await large()
    await time.advance(1000)
    await beat('member-1')
    expect(await group()).toMatchObject({ state: 'Assigning', groupEpoch: 31, assignmentEpoch: 2 })
    cluster.realMs += 1000
    await beat('member-1')
    await beat('member-2')
    expect(await group()).toMatchObject({ state: 'Reconciling', assignmentEpoch: 31 })
  })

  test('removes members whose sessions end at once over several turns of the event loop', async () => {
    const { group, time, reasons } = await large()
    let removedInFirstTurn = 0
    time.set(sessionMs, () => {
      removedInFirstTurn = reasons().filter((reason) => reason === 'session-expired').length
    })
    await time.advance(sessionMs)
    expect([removedInFirstTurn, (await group()).state]).toEqual([25, 'Empty'])
  })

  test('stores its targets in several batches, and assigns again if only the first ones survive', async () => {
    const { beat, cluster, store } = await large()
    const before = store.batches().length
    store.maxBytes = 4000
    cluster.realMs += 1000
    good(await beat('member-1'))
    good(await beat('member-2'))
    expect(store.batches().length - before).toBeGreaterThan(2)
    const cut = new MemoryStore()
    for (const batch of store.batches().slice(0, before + 2)) cut.preload(Buffer.from(batch))
    const next = await stage({}, cut)
    next.cluster.setTopics({ t: 2100 })
    expect((await next.group()).state).toBe('Assigning')
    good(await next.beat('member-1', { memberEpoch: 2 }))
    const targets = (await next.group()).members.map(({ targetAssignment }) => keysOf(targetAssignment))
    expect(new Set(targets.map(({ length }) => length))).toEqual(new Set([70]))
    expect(new Set(targets.flat()).size).toBe(2100)
  })
})

describe('a pattern', () => {
  const matching = (subscribedTopicRegex: string) => ({ subscribedTopicNames: [], subscribedTopicRegex })

  test('matches whole names, follows new topics, and survives a move of the coordinator', async () => {
    const { join, beat, held, cluster, reload, reasons } = await stage()
    cluster.setTopics({ a1: 1, a1x: 1 })
    await join('m', matching('a\\d'))
    expect(await held()).toEqual({ m: 'a10' })
    await reload()
    await beat('m')
    cluster.setTopics({ a1: 1, a1x: 1, a2: 1 })
    await beat('m')
    expect(await held()).toEqual({ m: 'a10 a20' })
    await beat('m', { subscribedTopicRegex: '' })
    expect(await held('targetAssignment')).toEqual({ m: '' })
    expect(reasons()).toEqual(['member-joined', 'topics-changed', 'subscription-changed'])
  })

  test('gives each member only topics that it may describe, also after its permissions change', async () => {
    const { join, beat, held, cluster, reasons } = await stage()
    cluster.setTopics({ a: 1, b: 1 })
    await join('one', { ...matching('.*'), sees: /a/ })
    await join('two', { ...matching('.*'), sees: /b/ })
    await beat('one', { sees: /a/ })
    expect(await held('targetAssignment')).toEqual({ one: 'a0', two: 'b0' })
    await beat('two', { sees: /none/ })
    expect(await held('targetAssignment')).toEqual({ one: 'a0', two: '' })
    expect(reasons()).toEqual(['member-joined', 'member-joined', 'topics-changed'])
  })

  test.each([
    ['has a syntax error', '(a'],
    ['is too long', 'a'.repeat(4001)],
    ['compiles to a large program', '(.?){1000}(a?){990}'],
    ['folds the case of a wide range', '(?i)[\\x{100}-\\x{1E900}]'],
    ['expands too far', '(abcde){1000}'],
    ['hides its size behind quotes', '(abcde\\Q(\\E[(]){1000}'],
  ])('is refused if it %s', async (_name, pattern) => {
    const { join } = await stage()
    expect(await join('m', matching(pattern))).toMatchObject({ reason: 'invalid-regular-expression' })
  })
})

describe('migration', () => {
  /** A classic member that has joined alone and assigned itself all partitions. */
  async function withClassic(config: Partial<ConsumerGroupConfig> = {}, groupInstanceId: string | null = null) {
    const parts = await stage(config)
    const { coordinator } = parts
    let self = { groupId: 'g', memberId: '', groupInstanceId, generationId: -1 }
    const join = async (owned: number[] = [], changes: Partial<JoinGroupRequest> = {}) => {
      const ownedPartitions = [{ topic: 't', partitions: owned }]
      const metadata = encodeVersioned(ConsumerProtocolSubscription, 1, { topics: ['t'], ownedPartitions })
      const response = await coordinator.joinGroup({
        ...{
          ...self,
          clientId: 'old',
          clientHost: '/127.0.0.1',
          sessionTimeoutMs: 30_000,
          rebalanceTimeoutMs: rebalanceMs,
        },
        ...{ protocolType: 'consumer', protocols: [{ name: 'cooperative-sticky', metadata }] },
        ...{ requireKnownMemberId: false, supportsSkippingAssignment: false, ...changes },
      })
      if (response.ok) self = { ...self, memberId: response.memberId, generationId: response.generationId }
      return response
    }
    const sync = async () => {
      const assignedPartitions = [{ topic: 't', partitions: [0, 1, 2, 3] }]
      const assignments = [
        { ...self, assignment: encodeVersioned(ConsumerProtocolAssignment, 1, { assignedPartitions }) },
      ]
      const { assignment } = good(
        await coordinator.syncGroup({ ...self, protocolType: null, protocolName: null, assignments }),
      )
      return decodeVersioned(ConsumerProtocolAssignment, assignment).assignedPartitions.flatMap(
        ({ partitions }) => partitions,
      )
    }
    await join()
    await sync()
    const type = async () => good(await coordinator.listGroups({ states: [], types: [] })).groups[0]!.type
    return { ...parts, type, classic: { join, sync, heartbeat: () => coordinator.heartbeat(self) } }
  }
  const mustJoin = { ok: false, reason: 'rebalance-in-progress' }

  test('takes partitions from a cooperative classic member in two joins', async () => {
    const { classic, join, beat, held } = await withClassic()
    await join('z')
    expect(await classic.heartbeat()).toEqual(mustJoin)
    await classic.join([0, 1, 2, 3])
    expect(await classic.sync()).toEqual([0, 1])
    await beat('z')
    expect(await held()).toMatchObject({ z: '' })
    await classic.join([0, 1])
    await classic.sync()
    await beat('z')
    expect(await held()).toMatchObject({ z: 't23' })
    expect(await classic.heartbeat()).toEqual({ ok: true })
  })

  test('gives a classic member its id before it reads the subscription', async () => {
    const { classic, join } = await withClassic()
    await join('z')
    const empty = { protocols: [{ name: 'cooperative-sticky', metadata: Buffer.alloc(0) }], requireKnownMemberId: true }
    const first = await classic.join([], { ...empty, memberId: '' })
    expect(first).toMatchObject({ reason: 'member-id-required' })
    const second = await classic.join([], { ...empty, memberId: first.memberId })
    expect(second).toMatchObject({ reason: 'inconsistent-group-protocol' })
  })

  /** A subscription to a topic whose name is invalid UTF-8. It is read as 33,000 bytes, which no record can hold. */
  const unstorable = () => {
    const metadata = encodeVersioned(ConsumerProtocolSubscription, 1, { topics: ['x'.repeat(11_000)] })
    const start = metadata.indexOf('x')
    return [{ name: 'cooperative-sticky', metadata: metadata.fill(0xff, start, start + 11_000) }]
  }

  test.each([
    ['member id', { memberId: '\ufffd'.repeat(11_000) }, 'unknown-member-id'],
    ['topic name', { memberId: '', protocols: unstorable() }, 'inconsistent-group-protocol'],
  ])('rejects a classic member whose %s does not fit into a record', async (_field, changes, reason) => {
    const { classic, join, group } = await withClassic()
    await join('z')
    expect(await classic.join([], changes)).toMatchObject({ reason })
    expect((await group()).members).toHaveLength(2)
  })

  test('leaves a classic group as it is if a subscribed topic name does not fit into a record', async () => {
    const { classic, join, type } = await withClassic()
    await classic.join([], { protocols: unstorable() })
    expect(await join('z')).toMatchObject({ reason: 'group-id-not-found' })
    expect(await type()).toBe('classic')
  })

  test('removes a classic member that does not join again within its rebalance timeout', async () => {
    const { classic, join, time } = await withClassic()
    await join('z')
    await classic.heartbeat()
    await time.advance(rebalanceMs)
    expect(await classic.heartbeat()).toEqual({ ok: false, reason: 'unknown-member-id' })
  })

  test('back to classic rebalances, also if the coordinator moves first', async () => {
    const { classic, join, beat, reload, type } = await withClassic()
    await join('z')
    await beat('z', { memberEpoch: -1 })
    await classic.heartbeat()
    expect(await type()).toBe('classic')
    await reload()
    expect(await classic.heartbeat()).toEqual(mustJoin)
    expect(await beat('z', { memberEpoch: 2 })).toMatchObject({ reason: 'unknown-member-id' })
  })

  test('of a static member keeps its partitions in both directions, and learns in a rebalance that it leads', async () => {
    const { classic, join, beat, held, type } = await withClassic({}, 'one')
    await join('z', { instanceId: 'one' })
    expect(await held()).toEqual({ z: 't0123' })
    await beat('z', { instanceId: 'one', memberEpoch: -2 })
    await classic.join([], { memberId: '' })
    expect(await classic.sync()).toEqual([0, 1, 2, 3])
    expect([await classic.heartbeat(), await type()]).toEqual([mustJoin, 'classic'])
    const { leader, memberId } = good(await classic.join([0, 1, 2, 3]))
    expect(leader).toBe(memberId)
  })

  test('refuses the late transaction of a classic member that releases partitions in two steps', async () => {
    const { classic, join, beat, held, commit } = await withClassic()
    await join('y')
    await classic.join([0, 1, 2, 3])
    expect(await classic.sync()).toEqual([0, 1])
    await Promise.all([join('z'), join('w')])
    const member = good(await classic.join([0, 1]))
    await beat('y')
    const taken = Number((await held()).y!.at(-1))
    expect([
      await commit(member, taken, true),
      await commit(member, 0, true),
      await commit(member, taken, false),
    ]).toEqual(['illegal-generation', null, null])
  })

  test.for([
    [['t'], 0],
    [['t', 'u'], 1],
    [['u'], 1],
  ] as const)(
    'a static classic member that restarts with the topics %j causes %i rebalances',
    async ([topics, count]) => {
      const { classic } = await withClassic({}, 'one')
      const metadata = encodeVersioned(ConsumerProtocolSubscription, 1, { topics, userData: Buffer.from('new') })
      const joined = await classic.join([], { memberId: '', protocols: [{ name: 'cooperative-sticky', metadata }] })
      expect(good(joined).generationId).toBe(1 + count)
    },
  )

  test.each([
    ['disabled', 'classic', 'classic'],
    ['downgrade', 'classic', 'classic'],
    ['upgrade', 'consumer', 'consumer'],
    ['bidirectional', 'consumer', 'classic'],
  ] as const)('with the policy %s makes the group %s, and then %s', async (migrationPolicy, ...types) => {
    const { classic, join, beat, type } = await withClassic({ migrationPolicy })
    await join('z')
    const first = await type()
    await beat('z', { memberEpoch: -1 })
    await classic.heartbeat()
    expect([first, await type()]).toEqual(types)
  })

  test('leaves an empty consumer group as it was if the append for a classic join is refused', async () => {
    const { classic, join, beat, store, type, time } = await withClassic()
    await join('z')
    await beat('z', { memberEpoch: -1 })
    await time.advance(30_000)
    store.refusal = 'not-enough-replicas'
    expect(await classic.join([], { memberId: '' })).toMatchObject({ reason: 'coordinator-not-available' })
    expect(await type()).toBe('consumer')
  })

  test('leaves the classic group as it was if the append is refused', async () => {
    const { classic, join, store, type } = await withClassic()
    store.refusal = 'not-enough-replicas'
    await join('z')
    expect([await type(), await classic.heartbeat()]).toEqual(['classic', { ok: true }])
  })
})

test('empty groups expire although their tombstones together exceed max.message.bytes', async () => {
  const { join, beat, store, time, coordinator } = await stage()
  const groupIds = [...'abc'].map((letter) => letter.repeat(1000))
  for (const groupId of groupIds) {
    good(await join('a', { groupId }))
    good(await beat('a', { groupId, memberEpoch: -1 }))
  }
  store.maxBytes = 1500
  await time.advance(defaultConfig.offsetsRetentionCheckIntervalMs)
  for (const groupId of groupIds) expect(await coordinator.describeConsumerGroup(groupId)).toMatchObject({ ok: false })
})
