/** One `RaftNode`, whose peers, disk and clock the test plays step by step. */
import { describe, expect, test, vi } from 'vitest'
import { type Message, RaftNode, type RaftReceiver } from '../../../../src/control-plane/raft/index.ts'
import type { RaftNodeOptions } from '../../../../src/control-plane/raft/node-types.ts'
import { zeroUuid } from '../../../../src/foundation/base/index.ts'
import type { Random } from '../../../../src/foundation/platform/index.ts'
import { Metrics } from '../../../../src/foundation/telemetry/index.ts'
import { at, chunkOf, config, entry, id, membershipOf, messageOf, receiversOf, snapshotAt } from './core/host.ts'
import { logger } from './quorum.ts'
import { hardState, ready } from './storage/store-fixture.ts'
import { diskFull, settled, WatchedDisk } from './storage/watched-disk.ts'

const data = Buffer.from('data')
const refusal = (reason: string) => ({ ok: false, reason })
const voter = (node: number) => ({ id: id(node), directoryId: zeroUuid })

async function created(voters = 3, options: Partial<RaftNodeOptions> = {}, disk = new WatchedDisk()) {
  const sent: Message[] = []
  const events: string[] = []
  let receiver: RaftReceiver
  const transport = {
    start(given: RaftReceiver) {
      receiver = given
    },
    send: (message: Message) => void sent.push(message),
    setMembership: vi.fn(),
    learn: vi.fn(),
    stop: vi.fn(),
  }
  const storage = await disk.open(membershipOf(voters))
  const platform = { clock: disk.time, timers: disk.time, random: { int: (_: number) => 0 } as Random }
  const node = new RaftNode({ ...voter(1), storage, transport, platform, logger, config, ...options })
  node.onLeadership(({ isLeader, term }) => events.push(`${isLeader ? 'leads' : 'resigns'} ${term}`))
  node.onSnapshot(({ index }) => events.push(`snapshot ${index}`))
  node.onFullDisk(() => events.push('full disk'))
  node.onError(() => events.push('fault'))
  const post = (message: Message) => receiver.onMessage(message)
  const receive = (from: number, type: Message['type'], fields: object = {}) => {
    post(messageOf(from, type, fields))
    return settled()
  }
  const tick = async (count: number) => {
    for (let i = 0; i < count; i++) await disk.advance(50)
  }
  return { node, disk, storage, transport, sent, events, post, receive, tick }
}

async function started(...parameters: Parameters<typeof created>) {
  const member = await created(...parameters)
  await member.node.start()
  return member
}

/** Elected in tick 1, for term 1. Node 2 has acknowledged the first entry. */
async function leader() {
  const member = await started()
  await member.tick(1)
  member.node.campaign()
  for (const type of ['preVoteResponse', 'voteResponse'] as const) await member.receive(2, type, { granted: true })
  await member.receive(2, 'appendResponse', { index: 1 })
  expect(member.events.splice(0)).toEqual(['leads 1'])
  member.sent.length = 0
  member.disk.takeOperations()
  return member
}

/** A disk with `count` committed entries. */
async function diskWith(count: number, voters: number): Promise<WatchedDisk> {
  const disk = new WatchedDisk()
  const entries = Array.from({ length: count }, (_, i) => entry(i + 1, 1))
  await (await disk.open(membershipOf(voters))).persist(ready({ entries, hardState: hardState(1, null, count) }))
  return disk
}

describe('during a write', () => {
  test("a leader has already sent one turn's proposals, and their commit costs no second write", async () => {
    const { node, disk, storage, sent, receive } = await leader()
    const resume = disk.stall()
    const proposed = Promise.all([node.propose(data), node.propose(data)])
    await settled()
    expect(sent).toMatchObject([{ to: 2, entries: [{ index: 2 }, { index: 3 }] }])
    await resume()
    await receive(2, 'appendResponse', { index: 3 })
    expect(await proposed).toEqual([2, 3].map((index) => ({ ok: true, index, term: 1 })))
    expect(disk.takeOperations()).toEqual(['sync'])
    await node.stop()
    expect(storage.hardState.commitIndex).toBe(3)
  })

  test('a follower acknowledges nothing, and reports the stall and its leader', async () => {
    const { node, disk, sent, receive, tick } = await started()
    const reports: unknown[] = []
    node.onWriteStall(() => reports.push(`${node.writeStall.durationMs} ms, ${node.writeStall.leader?.id}`))
    node.onLeaderChange((leaderId) => reports.push(`leader ${leaderId}`))
    const resume = disk.stall()
    await receive(2, 'append', { entries: [entry(1, 1)] })
    await tick(5)
    await receive(2, 'heartbeat')
    expect(sent).toMatchObject([{ type: 'heartbeatResponse', isWriting: true }])
    await resume()
    expect(reports).toEqual(['250 ms, undefined', '250 ms, 2', 'leader 2', '0 ms, undefined'])
  })

  // Only the length of these bytes is read, because their messages are of an old term.
  const large = { length: 32 << 20 }
  test.each([
    ['heartbeat', 10_000, {}],
    ['append', 2, { entries: [{ data: large }] }],
    ['snapshotChunk', 2, { data: large }],
  ] as const)('messages of the type %s are dropped once %i are queued', async (type, limit, fields) => {
    const { sent, post, receive } = await started()
    const stale = messageOf(2, type, fields)
    await receive(2, 'heartbeatResponse', { term: 2 })
    for (let i = 0; i <= limit; i++) post(stale)
    await settled()
    expect(sent.length).toBe(limit)
    await receive(2, type, fields)
    expect(sent.length).toBe(limit + 1)
  })
})

test('a leader describes each member by its disk, its log and its last contact', async () => {
  const { node, transport, receive, tick } = await leader()
  await tick(2)
  const updated = node.updateVoter({ ...voter(2), endpoint: 'b:9093' })
  expect(await node.removeVoter(voter(3))).toEqual(refusal('busy'))
  await settled()
  await receive(2, 'appendResponse', { index: 2 })
  expect(await updated).toEqual({ ok: true, index: 2 })
  await tick(1)
  await receive(3, 'appendResponse', { fromDirectoryId: 'new', isDiverged: true })
  await tick(1)
  const { voters, observers } = node.describe()!
  expect([...voters, ...observers]).toStrictEqual([
    { ...voter(1), matchIndex: 2, lastContactMs: 0, lastCaughtUpMs: 0 },
    { ...voter(2), matchIndex: 2, lastContactMs: 100, lastCaughtUpMs: 100, endpoint: 'b:9093' },
    { ...voter(3), matchIndex: 0, lastContactMs: null, lastCaughtUpMs: null },
    { id: 3, directoryId: 'new', matchIndex: 0, lastContactMs: 50, lastCaughtUpMs: null },
  ])
  expect(node.divergedIds).toEqual([3])
  expect(transport.setMembership.mock.calls).toEqual([[membershipOf(3)], [node.state.membership]])
})

test('an observer asks its latest contacts, and gives the transport the address in a hint', async () => {
  const { node, transport, sent, receive, tick } = await started(0, { contacts: [id(5)] })
  await tick(2)
  node.setContacts([id(6)])
  await tick(2)
  await receive(6, 'leaderHint', { leader: voter(7) })
  expect(receiversOf(sent, 'follow')).toEqual([5, 6, 7])
  expect(transport.learn.mock.calls).toEqual([[voter(7)]])
})

test('campaignSoon() skips the first election timeout, and input before the start is ignored', async () => {
  const { node, tick } = await created()
  node.campaignSoon()
  node.campaign()
  await node.start()
  expect(node.state.role).toBe('follower')
  await tick(1)
  expect(node.state.role).toBe('preCandidate')
})

test('leadership is announced once, after all earlier entries, and ends when the majority is silent', async () => {
  const disk = await diskWith(1, 3)
  await (await disk.open()).persist(ready({ entries: [entry(2, 1), entry(3, 1)] }))
  const { node, events, receive, tick } = await started(
    3,
    { config: { ...config, maxCommittedBytesPerReady: 1 } },
    disk,
  )
  node.onCommitted((entries) => events.push(`up to ${entries.at(-1)?.index}`))
  node.campaign()
  for (const type of ['preVoteResponse', 'voteResponse'] as const) await receive(2, type, { term: 2, granted: true })
  node.proposeNow(data)
  const uncommitted = node.propose(data)
  await receive(2, 'appendResponse', { term: 2, index: 5 })
  expect(events.splice(0)).toEqual(['up to 2', 'up to 4', 'leads 2', 'up to 5'])
  await tick(10)
  expect([await uncommitted, events]).toEqual([refusal('leadership-lost'), ['resigns 2']])
})

test('a leader stops streaming to a follower that has crashed', async () => {
  const { node, sent } = await leader()
  node.forgetLeader(id(2))
  for (const _ of [1, 2]) {
    node.proposeNow(data)
    await settled()
  }
  expect(receiversOf(sent, 'append')).toEqual([2])
})

test("a follower delivers the leader's snapshot, and again after a restart", async () => {
  const first = await started()
  await first.receive(2, 'snapshotChunk', chunkOf(snapshotAt(9, 5)))
  for (const { node, events } of [first, await started(3, {}, first.disk)]) {
    expect([node.state.appliedIndex, events]).toEqual([9, ['snapshot 9']])
  }
})

test('a long replay gives the event loop a turn after every 2,000 entries', async () => {
  const { node, disk } = await created(3, { config: { maxCommittedBytesPerReady: 100 } }, await diskWith(2200, 3))
  const starting = node.start()
  await settled()
  expect(node.state.appliedIndex).toBe(2000)
  await disk.advance(0)
  expect(node.state.appliedIndex).toBe(2200)
  await starting
})

test.each([
  ['a sole voter', 1, {}, [1100, 1110]],
  ['one of three voters', 3, {}, [0, 110]],
  ['a node with keptEntries', 3, { keptEntries: 5 }, [1095, 1105]],
])('snapshots of %s keep the entries that followers may need', async (_, voters, options, lastDeleted) => {
  const { node, storage } = await started(voters, options, await diskWith(1110, voters))
  for (const [i, index] of [1100, 1110].entries()) {
    await node.takeSnapshot(at(index), data)
    expect(storage.log.firstIndex - 1).toBe(lastDeleted[i])
  }
})

test("a node's metrics count its entries and the time of their writes", async () => {
  const [metrics, disk] = [new Metrics(), new WatchedDisk()]
  const { node } = await started(1, { metrics }, disk)
  disk.before = () => disk.time.advance(3)
  await node.propose(data)
  expect(metrics.snapshot()).toMatchObject({ 'append-records-total': 2, 'raft-busy-ms-total': 3 })
})

describe('a handover', () => {
  test.each([
    [2, { ok: true }],
    [3, refusal('other-leader')],
  ])('to node 2 that ends with the leader %i gives every caller %j', async (winner, result) => {
    const { node, sent, events, receive } = await leader()
    const results = Promise.all([node.transferLeadership(), node.transferLeadership(id(2))])
    await settled()
    expect(receiversOf(sent, 'timeoutNow')).toEqual([2])
    await receive(2, 'vote', { term: 2, isTransfer: true })
    await receive(winner, 'heartbeat', { term: 2 })
    expect([await results, events]).toEqual([[result, result], ['resigns 1']])
    expect(await node.transferLeadership()).toEqual(refusal('not-leader'))
    expect(node.describe()).toBeUndefined()
  })

  test('waits three election timeouts for a new leader', async () => {
    const { node, receive, tick } = await leader()
    const result = node.transferLeadership()
    await receive(2, 'vote', { term: 2, isTransfer: true })
    await tick(29)
    expect(await Promise.race([result, 'waiting'])).toBe('waiting')
    await tick(1)
    expect(await result).toEqual(refusal('timeout'))
  })

  test.each([2, 3])('to node 2 that has timed out can be followed by one to node %i', async (to) => {
    const { node, receive, tick } = await leader()
    const first = node.transferLeadership(id(2))
    await tick(5)
    await receive(to, 'heartbeatResponse')
    await tick(5)
    const second = node.transferLeadership(id(to))
    await receive(to, 'heartbeat', { term: 2 })
    expect([await first, await second]).toEqual([refusal('timeout'), { ok: true }])
  })
})

describe('the end of a node', () => {
  test('a stopped leader names a successor, releases everything, and refuses all work', async () => {
    const { node, disk, transport, sent, events } = await leader()
    await node.stop()
    expect([receiversOf(sent, 'timeoutNow'), events]).toEqual([[2], ['resigns 1']])
    expect([disk.takeOperations().at(-1), disk.time.pendingCount]).toEqual(['close', 0])
    expect(transport.stop).toHaveBeenCalledOnce()
    expect(node.describe()).toBeUndefined()
    for (const result of [node.propose(data), node.transferLeadership(), node.addVoter(voter(4))]) {
      expect(await result).toEqual(refusal('stopped'))
    }
  })

  test('stop() waits for a replay that has paused', async () => {
    const { node, disk } = await created(3, {}, await diskWith(2000, 3))
    void node.start()
    await settled()
    const stopping = node.stop()
    await settled()
    expect(disk.takeOperations()).not.toContain('close')
    await disk.advance(0)
    await stopping
  })

  test('stop() closes the storage even if a listener throws', async () => {
    const { node, disk } = await leader()
    node.onLeadership(() => expect.fail('broken'))
    await node.stop()
    expect(disk.takeOperations()).toContain('close')
  })

  test('start() rejects with the error of its transport', async () => {
    const { node, transport, events } = await created()
    transport.setMembership.mockImplementation(() => expect.fail('no route'))
    await expect(node.start()).rejects.toThrow('no route')
    expect(events).toEqual(['fault'])
  })

  test('a store that fails after a snapshot is a fault', async () => {
    const { node, disk, events } = await started(1)
    disk.before = (operation) => operation === 'reclaim' && expect.fail('broken')
    await expect(node.takeSnapshot(at(1), data)).rejects.toThrow('broken')
    expect(events).toEqual(['leads 1', 'resigns 1', 'fault'])
  })

  test.each([
    [true, ['leads 1', 'full disk', 'resigns 1', 'fault']],
    [false, ['leads 1', 'resigns 1', 'fault']],
  ])('a sole voter waits on a full disk only between waitForRoom() (%s) and stopWaiting()', async (waits, expected) => {
    const { node, disk, events } = await started(1)
    if (waits) node.waitForRoom()
    disk.failNext(diskFull())
    const proposed = node.propose(data)
    await settled()
    node.stopWaiting()
    expect([await proposed, events]).toEqual([refusal('stopped'), expected])
  })
})
