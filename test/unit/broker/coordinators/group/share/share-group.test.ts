import { describe, expect, test } from 'vitest'
import { zeroUuid } from '../../../../../../src/foundation/base/index.ts'
import { World } from './world.ts'

const fenced = { ok: false, reason: 'fenced-member-epoch' }

describe('a share group heartbeat', () => {
  test('gets no partition before its state is stored, and is told to come back soon', async () => {
    const world = await World.start({ jobs: 2 })
    const gate = Promise.withResolvers<void>()
    world.stateGate = gate.promise
    const a = world.member('a', ['jobs'])
    expect(await a.beat()).toMatchObject({ memberEpoch: 2, assignment: [], heartbeatIntervalMs: 100 })
    expect(await a.beat()).toMatchObject({ assignment: null, heartbeatIntervalMs: 100 })
    gate.resolve()
    await world.time.settle()
    expect(await a.beat()).toMatchObject({ assignment: [{ partitions: [0, 1] }], heartbeatIntervalMs: 5000 })
    expect([...world.states.values()].map(({ startOffset }) => startOffset)).toEqual([-1, -1])
  })

  test('writes nothing while nothing changes, even if it repeats the subscription', async () => {
    const world = await World.start({ jobs: 2, mail: 1 })
    const a = await world.member('a', ['jobs', 'mail']).join()
    const batchCount = world.store.batches().length
    expect(await a.beat()).toMatchObject({ assignment: null })
    expect(await world.heartbeat('a', a.epoch, ['mail', 'jobs', 'mail'])).toMatchObject({ memberEpoch: a.epoch })
    expect(world.store.batches()).toHaveLength(batchCount)
  })

  test('of a second member gets its share at once, and the first learns of it next', async () => {
    const world = await World.start({ jobs: 2 })
    const a = await world.member('a', ['jobs']).join()
    const b = world.member('b', ['jobs'])
    await b.beat()
    await a.beat()
    expect([a.partitions.length, b.partitions.length]).toEqual([1, 1])
    expect(a.partitions).not.toEqual(b.partitions)
    expect(world.lines.at(-1)).toMatchObject({ message: 'share group changed', reason: 'member-joined', memberId: 'b' })
  })

  test('may keep its epoch while responses are lost, and is fenced with any other', async () => {
    const world = await World.start({ jobs: 4 })
    const a = await world.member('a', ['jobs']).join()
    for (const memberId of ['b', 'c']) {
      await world.member(memberId, ['jobs']).beat()
      await a.beat({ isLost: true })
    }
    expect(await world.heartbeat('a', a.epoch)).toMatchObject({ memberEpoch: a.epoch + 2, assignment: [{}] })
    expect(await world.heartbeat('a', a.epoch - 1)).toMatchObject(fenced)
    expect(await world.heartbeat('a', a.epoch + 3)).toMatchObject(fenced)
  })

  test('of an unknown member or group is fenced, and creates no group', async () => {
    const world = await World.start({ jobs: 1 })
    expect(await world.heartbeat('a', 3)).toMatchObject(fenced)
    expect(await world.heartbeat('a', -1)).toMatchObject({ reason: 'unknown-member-id' })
    expect([...world.coordinator.groups()]).toEqual([])
  })

  test('is refused when the group is full, unless the member is in it', async () => {
    const world = await World.start({ jobs: 1 })
    for (const memberId of 'abcd') await world.heartbeat(memberId, 0, ['jobs'])
    expect(await world.heartbeat('e', 0, ['jobs'])).toMatchObject({ reason: 'group-max-size-reached' })
    expect(await world.heartbeat('d', 0, ['jobs'])).toMatchObject({ ok: true })
  })

  test.each([
    ['an empty member id', { memberId: ' ' }],
    ['a long member id', { memberId: 'm'.repeat(37) }],
    ['an empty group id', { groupId: '' }],
    ['a group id that no record can hold', { groupId: '\ufffd'.repeat(20_000) }],
    ['an empty rack', { rackId: '' }],
    ['epoch -2', { memberEpoch: -2 }],
    ['no topics', { subscribedTopicNames: [] }],
    ['more topics than a batch holds', { subscribedTopicNames: [...'abcd'].map((each) => each.repeat(400)) }],
  ])('with %s is invalid, and leaves nothing behind', async (_title, fields) => {
    const world = await World.start()
    world.store.maxBytes = 1000
    expect(await world.heartbeat('a', 0, ['jobs'], fields)).toMatchObject({ reason: 'invalid-request' })
    expect([...world.coordinator.groups()]).toEqual([])
  })

  test('starts a partition that is added to a topic in use at offset 0', async () => {
    const world = await World.start({ jobs: 1 })
    const a = await world.member('a', ['jobs']).join()
    world.setTopic('jobs', 2)
    await a.join()
    expect(a.partitions.map((key) => world.states.get(key)?.startOffset)).toEqual([-1, 0])
  })

  test('in a large group waits for the assignment interval, but loses a dropped topic at once', async () => {
    const world = await World.start({ jobs: 1200, mail: 1200 })
    const a = world.member('a', ['jobs', 'mail'])
    await a.join()
    const b = world.member('b', ['jobs'])
    expect(await b.beat()).toMatchObject({ assignment: [], heartbeatIntervalMs: 100 })
    expect(await world.heartbeat('a', a.epoch, ['jobs'])).toMatchObject({
      assignment: [{ partitions: { length: 1200 } }],
    })
    await world.time.advance(1000)
    await b.beat()
    expect(b.partitions).toHaveLength(600)
  })
})

describe('a share group member', () => {
  test('gets its partitions even if the targets of the group exceed one batch', async () => {
    const world = await World.start({ jobs: 1 })
    const members = [...'abcd'].map((memberId) => world.member(memberId, ['jobs']))
    for (const member of members) await member.join()
    world.store.maxBytes = 1000
    world.setTopic('jobs', 100)
    await members[0]!.beat()
    world.store.maxBytes = 400
    for (const member of members) await member.beat()
    expect(members.map(({ partitions }) => partitions.length)).toEqual([25, 25, 25, 25])
  })

  test('is removed after the session timeout of its group, also after a move of the coordinator', async () => {
    const world = await World.start({ jobs: 2 })
    const a = await world.member('a', ['jobs']).join()
    const b = await world.member('b', ['jobs']).join()
    world.settings = new Map([['share.session.timeout.ms', '50000']])
    await world.reload()
    await world.time.advance(49_999)
    await a.beat()
    expect(a.partitions).toHaveLength(1)
    await world.time.advance(1)
    await a.beat()
    expect(a.partitions).toHaveLength(2)
    expect(await b.beat()).toMatchObject(fenced)
  })

  test('whose removal cannot be stored is removed later', async () => {
    const world = await World.start({ jobs: 1 })
    await world.member('a', ['jobs']).join()
    world.store.refusal = 'not-enough-replicas'
    await world.time.advance(46_000)
    world.store.refusal = undefined
    await world.time.advance(1000)
    expect(await world.shares.describe('g')).toMatchObject({ state: 'Empty', members: [] })
  })
})

describe('the offsets of a share group', () => {
  async function stopped() {
    const world = await World.start({ jobs: 2, mail: 1 })
    await (await world.member('a', ['jobs', 'mail']).join()).leave()
    return { world, topicId: world.topic('jobs')!.topicId }
  }

  test('are changed only while the group has no members', async () => {
    const world = await World.start({ jobs: 1 })
    await world.member('a', ['jobs']).join()
    const refusal = { reason: 'non-empty-group' }
    expect(await world.shares.resetOffsets('g', [])).toMatchObject(refusal)
    expect(await world.shares.deleteOffsets('g', [])).toMatchObject(refusal)
    expect(await world.coordinator.deleteGroups(['g'])).toMatchObject([refusal])
  })

  test('are reset with a higher state epoch, and have their lag at once', async () => {
    const { world, topicId } = await stopped()
    const before = world.states.get(`${topicId}/1`)!.stateEpoch
    await world.shares.resetOffsets('g', [{ topicId, partition: 1, startOffset: 40 }])
    expect(world.states.get(`${topicId}/1`)!.stateEpoch).toBeGreaterThan(before)
    expect(
      await world.shares.progress(
        'g',
        [0, 1, 2].map((partition) => ({ topicId, partition })),
      ),
    ).toMatchObject({
      partitions: [{ startOffset: -1, lag: -1 }, { startOffset: 40, lag: 57 }, { startOffset: -1 }],
    })
  })

  test('that are set before the group exists survive its first member, and the other partitions keep the default', async () => {
    const world = await World.start({ jobs: 2 })
    await world.shares.resetOffsets('g', [{ topicId: world.topic('jobs')!.topicId, partition: 0, startOffset: 40 }])
    const a = await world.member('a', ['jobs']).join()
    expect(a.partitions.map((key) => world.states.get(key)?.startOffset)).toEqual([40, -1])
  })

  test('are reset before a member that joins meanwhile gets its partitions', async () => {
    const { world, topicId } = await stopped()
    const gate = Promise.withResolvers<void>()
    world.stateGate = gate.promise
    const reset = world.shares.resetOffsets('g', [{ topicId, partition: 1, startOffset: 40 }])
    await world.time.settle()
    const a = await world.member('a', ['jobs']).join()
    expect(a.partitions).toEqual([])
    gate.resolve()
    expect(await reset).toMatchObject({ ok: true })
    await a.beat()
    expect(a.partitions).toHaveLength(2)
  })

  test('are deleted by topic', async () => {
    const { world, topicId } = await stopped()
    expect(await world.shares.deleteOffsets('g', [topicId])).toEqual({
      ok: true,
      topics: new Map([[topicId, undefined]]),
    })
    expect(await world.shares.deleteOffsets('g', [topicId])).toEqual({ ok: true, topics: new Map() })
    expect(world.states.size).toBe(1)
  })

  test('go with the group, which stays if they cannot be deleted', async () => {
    const { world } = await stopped()
    world.isStateDown = true
    expect(await world.coordinator.deleteGroups(['g'])).toMatchObject([{ reason: 'coordinator-not-available' }])
    world.isStateDown = false
    await world.reload()
    const repeated = world.coordinator.deleteGroups(['g'])
    await world.time.settle()
    await world.time.advance(5000)
    expect(await repeated).toMatchObject([{ reason: null }])
    expect(world.states.size).toBe(0)
    await world.reload()
    expect([...world.coordinator.groups()]).toEqual([])
  })

  test('count as deleted with the group, although a member joins before the response', async () => {
    const { world } = await stopped()
    const gate = Promise.withResolvers<void>()
    world.stateGate = gate.promise
    const deleted = world.coordinator.deleteGroups(['g'])
    await world.time.settle()
    const a = await world.member('a', ['jobs']).join()
    gate.resolve()
    expect(await deleted).toMatchObject([{ reason: null }])
    await a.beat()
    await world.time.settle()
    await a.beat()
    expect(a.partitions.map((key) => world.states.has(key))).toEqual([true, true])
  })

  test('are not initialized while the requests of a failed deletion may still arrive', async () => {
    const { world, topicId } = await stopped()
    world.isStateDown = true
    await world.shares.deleteOffsets('g', [topicId])
    world.isStateDown = false
    const a = await world.member('a', ['jobs']).join()
    expect(a.partitions).toEqual([])
    await world.time.advance(5000)
    await a.beat()
    expect(a.partitions).toHaveLength(2)
  })

  test("survive a former coordinator's late deletion, also if the deletion was repeated since", async () => {
    const { world } = await stopped()
    const gate = Promise.withResolvers<void>()
    world.stateGate = gate.promise
    void world.coordinator.deleteGroups(['g'])
    await world.time.settle()
    world.stateGate = undefined
    await world.reload()
    const a = world.member('a', ['jobs'])
    const joined = world.coordinator.deleteGroups(['g']).then(() => a.join())
    for (let second = 0; second < 6; second++) {
      if (second === 4) gate.resolve()
      await world.time.settle()
      await world.time.advance(1000)
    }
    await joined
    expect(a.partitions.map((key) => world.states.has(key))).toEqual([true, true])
  })

  test('do not expire', async () => {
    const { world } = await stopped()
    await world.time.advance(2 * 600_000)
    expect(await world.coordinator.listGroups({ states: [], types: ['Share'] })).toEqual({
      ok: true,
      groups: [{ groupId: 'g', protocolType: 'share', state: 'Empty', type: 'share' }],
    })
  })
})

test('a share group and a group that commits offsets refuse the requests of each other', async () => {
  const world = await World.start({ jobs: 1 })
  const commit = (groupId: string) =>
    world.coordinator.offsetCommit({
      groupId,
      memberId: '',
      groupInstanceId: null,
      generationId: -1,
      retentionTimeMs: -1,
      reportsUnknownGroup: true,
      topics: [
        { topic: 'jobs', topicId: zeroUuid, partitions: [{ partition: 0, offset: 1, leaderEpoch: -1, metadata: '' }] },
      ],
    })
  await world.member('a', ['jobs']).join()
  expect(await commit('g')).toMatchObject({ reason: 'group-id-not-found' })
  expect(await commit('readers')).toMatchObject({ ok: true })
  expect(await world.heartbeat('a', 0, ['jobs'], { groupId: 'readers' })).toMatchObject({
    reason: 'group-id-not-found',
    message: 'Group readers is a classic group, not a share group',
  })
})
