import { describe, expect, test } from 'vitest'
import type { LogIndex, Membership, NodeId } from '../../../../src/control-plane/raft/index.ts'
import type { Uuid } from '../../../../src/foundation/base/index.ts'
import { directoryOf, Quorum, type Running, textsOf } from './quorum.ts'

const toFollow: Membership = { voters: [] }
const voter = (id: number, directoryId = directoryOf(id)) => ({ id: id as NodeId, directoryId })
const idsOf = ({ node }: Running) => node.state.membership.voters.map(({ id }) => id as number)

async function threeWithLeader(seed = 1) {
  const quorum = new Quorum(3, seed)
  await quorum.startAll()
  const leader = await quorum.leader()
  const others = [...quorum.running.values()].filter((each) => each !== leader)
  return { quorum, leader, others }
}

describe('RaftNode.transferLeadership()', () => {
  test('hands over within a round trip, while proposals are refused', async () => {
    const { quorum, leader, others } = await threeWithLeader()
    const before = quorum.simulation.nowMs
    const handover = leader.node.transferLeadership(others[1]!.id)
    expect(leader.node.proposeNow(Buffer.from('x'))).toEqual({ ok: false, reason: 'busy' })
    expect(await quorum.simulation.run(handover)).toEqual({ ok: true })
    expect(quorum.simulation.nowMs - before).toBeLessThan(200)
    expect((await quorum.leader()).id).toBe(others[1]!.id)
    expect(leader.leaderships.at(-1)).toMatchObject({ isLeader: false })
    await quorum.stopAll()
  })

  test('picks a successor when none is named', async () => {
    const { quorum, leader } = await threeWithLeader()
    expect(await quorum.simulation.run(leader.node.transferLeadership())).toEqual({ ok: true })
    expect((await quorum.leader()).id).not.toBe(leader.id)
    await quorum.stopAll()
  })

  test('gives up after an election timeout when the successor is silent, and leads on', async () => {
    const { quorum, leader, others } = await threeWithLeader()
    quorum.hub.cut(leader.id, others[0]!.id)
    expect(await quorum.simulation.run(leader.node.transferLeadership(others[0]!.id))).toEqual({
      ok: false,
      reason: 'timeout',
    })
    expect(leader.node.state.role).toBe('leader')
    expect(await quorum.propose(leader, 'after')).toMatchObject({ ok: true })
    // By now it isn't heard any more, which is known beforehand.
    expect(await leader.node.transferLeadership(others[0]!.id)).toEqual({ ok: false, reason: 'lagging' })
    await quorum.stopAll()
  })

  test('is refused where there is nothing to hand over, or nobody to hand it to', async () => {
    const { quorum, leader, others } = await threeWithLeader()
    expect(await others[0]!.node.transferLeadership(leader.id)).toEqual({ ok: false, reason: 'not-leader' })
    expect(await leader.node.transferLeadership(9 as NodeId)).toEqual({ ok: false, reason: 'not-voter' })
    expect(await leader.node.transferLeadership(leader.id)).toEqual({ ok: false, reason: 'not-voter' })
    await quorum.stopAll()
    const quorumOfOne = new Quorum(1)
    const alone = await quorumOfOne.start(1)
    expect(await alone.node.transferLeadership()).toEqual({ ok: false, reason: 'no-successor' })
    await quorumOfOne.stopAll()
  })

  test('a leader that stops names its successor, so that nobody waits for a timeout', async () => {
    const { quorum, leader } = await threeWithLeader()
    await quorum.propose(leader, 'a')
    const before = quorum.simulation.nowMs
    await quorum.simulation.run(leader.node.stop())
    quorum.running.delete(leader.id)
    await quorum.leader()
    expect(quorum.simulation.nowMs - before).toBeLessThan(200)
    await quorum.stopAll()
  })

  test('a leader whose disk fails resigns at once: another one leads long before a timeout', async () => {
    const { quorum, leader } = await threeWithLeader()
    await quorum.propose(leader, 'a')
    quorum.host(leader.id).disk.failNext({ operation: 'sync', code: 'EIO', path: /store\.log/ })
    const before = quorum.simulation.nowMs
    expect(await quorum.propose(leader, 'b')).toEqual({ ok: false, reason: 'stopped' })
    expect(leader.faults).toHaveLength(1)
    const next = await quorum.leader()
    expect(next.id).not.toBe(leader.id)
    expect(quorum.simulation.nowMs - before).toBeLessThan(300)
    await quorum.simulation.runFor(5000)
    expect(leader.node.state).toMatchObject({ role: 'follower', leaderId: null })
    await quorum.stopAll()
  })
})

describe('a hint that the leader crashed', () => {
  test('elects another one within 500 ms when all who are left have it', async () => {
    for (let seed = 1; seed <= 20; seed++) {
      const { quorum, leader, others } = await threeWithLeader(seed)
      quorum.crash(leader.id)
      const before = quorum.simulation.nowMs
      for (const { node } of others) node.forgetLeader(leader.id)
      await quorum.leader()
      expect(quorum.simulation.nowMs - before, `seed ${seed}`).toBeLessThan(500)
      await quorum.stopAll()
    }
  })

  test('does nothing to a leader that lives, when one alone has it, and is not believed again for a minute', async () => {
    const { quorum, leader, others } = await threeWithLeader()
    others[0]!.node.forgetLeader(leader.id)
    await quorum.simulation.runFor(5000)
    expect(leader.leaderships).toHaveLength(1)
    // Both are wrong now; one of them was lately, and is the wiser for it.
    for (const { node } of others) node.forgetLeader(leader.id)
    await quorum.simulation.runFor(5000)
    expect(leader.leaderships).toHaveLength(1)
    await quorum.stopAll()
  })
})

describe('a node without a vote', () => {
  test('finds the leader, follows it, never campaigns and changes no majority', async () => {
    const { quorum, leader, others } = await threeWithLeader()
    const observer = await quorum.start(4, { bootstrap: toFollow })
    await quorum.propose(leader, 'a')
    await quorum.simulation.runUntil(() => textsOf(observer.committed).includes('a'))
    expect(observer.node.state).toMatchObject({ role: 'follower', leaderId: leader.id, hasVote: false })
    expect(leader.node.describe()).toMatchObject({
      leaderId: leader.id,
      voters: [{ id: 1 }, { id: 2 }, { id: 3 }],
      observers: [{ id: 4, directoryId: directoryOf(4), matchIndex: leader.node.state.lastIndex }],
    })
    expect(observer.node.describe()).toBeUndefined()
    // Without a majority of voters its copy commits nothing.
    for (const { id } of others) quorum.crash(id)
    const waiting = leader.node.propose(Buffer.from('b'))
    expect(await quorum.simulation.run(waiting)).toEqual({ ok: false, reason: 'leadership-lost' })
    await quorum.simulation.runFor(10_000)
    expect(observer.node.state).toMatchObject({ role: 'follower', term: leader.node.state.term })
    await quorum.stopAll()
  })

  test('follows the next leader too, and is dropped from the description when it is gone', async () => {
    const { quorum, leader } = await threeWithLeader()
    const observer = await quorum.start(4, { bootstrap: toFollow })
    await quorum.simulation.runUntil(() => observer.node.state.leaderId === leader.id)
    quorum.crash(leader.id)
    const next = await quorum.leader()
    await quorum.simulation.runUntil(() => observer.node.state.leaderId === next.id)
    expect(next.node.describe()?.observers).toHaveLength(1)
    quorum.crash(4)
    await quorum.simulation.runFor(6000)
    expect(next.node.describe()?.observers).toEqual([])
    await quorum.stopAll()
  })
})

describe('RaftNode.addVoter() and removeVoter()', () => {
  test('grow a quorum of one to three and shrink it again, under load', async () => {
    const quorum = new Quorum(1)
    const first = await quorum.start(1, { isReachable: true })
    for (let i = 0; i < 50; i++) await quorum.propose(first, `before ${i}`)
    const second = await quorum.start(2, { bootstrap: toFollow })
    const third = await quorum.start(3, { bootstrap: toFollow })
    const proposed = Array.from({ length: 20 }, (_, i) => first.node.propose(Buffer.from(`during ${i}`)))
    expect(await quorum.simulation.run(first.node.addVoter(voter(2)))).toMatchObject({ ok: true })
    expect(await quorum.simulation.run(first.node.addVoter({ ...voter(3), endpoint: 'c:9093' }))).toMatchObject({
      ok: true,
    })
    expect((await quorum.simulation.run(Promise.all(proposed))).every(({ ok }) => ok)).toBe(true)
    await quorum.simulation.runUntil(() => [second, third].every((each) => idsOf(each).length === 3))
    expect(first.node.describe()?.voters[2]).toMatchObject({ id: 3, endpoint: 'c:9093' })
    expect(first.leaderships).toHaveLength(1)
    // Any two of them go on now.
    quorum.crash(1)
    const next = await quorum.leader()
    expect(await quorum.propose(next, 'without the first')).toMatchObject({ ok: true })
    expect(await quorum.simulation.run(next.node.removeVoter(voter(1)))).toMatchObject({ ok: true })
    expect(idsOf(next)).toEqual([2, 3])
    await quorum.stopAll()
  })

  test('a change survives a restart of all, with a snapshot below it and without', async () => {
    const quorum = new Quorum(1)
    const first = await quorum.start(1, { isReachable: true, keptEntries: 0 })
    const second = await quorum.start(2, { bootstrap: toFollow, keptEntries: 0 })
    expect(await quorum.simulation.run(first.node.addVoter(voter(2)))).toMatchObject({ ok: true })
    await quorum.propose(first, 'a')
    await quorum.simulation.run(first.node.takeSnapshot(first.node.state.appliedIndex, Buffer.from('a')))
    await quorum.simulation.runUntil(() => textsOf(second.committed).includes('a'))
    quorum.crash(1)
    quorum.crash(2)
    const again = await quorum.restart(1, { isReachable: true })
    expect(idsOf(again)).toEqual([1, 2])
    await quorum.simulation.runFor(5000)
    expect(again.node.state.role, 'it is not alone any more').not.toBe('leader')
    expect(idsOf(await quorum.restart(2, { bootstrap: toFollow }))).toEqual([1, 2])
    await quorum.leader()
    await quorum.stopAll()
  })

  test('a leader that removes itself responds, steps down, and is soon replaced', async () => {
    const { quorum, leader } = await threeWithLeader()
    const before = quorum.simulation.nowMs
    const load = Array.from({ length: 10 }, (_, i) => leader.node.propose(Buffer.from(`${i}`)))
    expect(await quorum.simulation.run(leader.node.removeVoter(voter(leader.id)))).toMatchObject({ ok: true })
    expect((await quorum.simulation.run(Promise.all(load))).every(({ ok }) => ok)).toBe(true)
    const next = await quorum.leader()
    expect(next.id).not.toBe(leader.id)
    expect(quorum.simulation.nowMs - before).toBeLessThan(500)
    // It stays out, and follows.
    await quorum.simulation.runFor(10_000)
    expect(next.leaderships.filter(({ isLeader }) => isLeader)).toHaveLength(1)
    expect(leader.node.state).toMatchObject({ role: 'follower', hasVote: false, leaderId: next.id })
    await quorum.stopAll()
  })

  test('a voter that was removed while it was away does not disturb, and learns of it', async () => {
    const { quorum, leader, others } = await threeWithLeader()
    const away = others[0]!
    quorum.crash(away.id)
    expect(await quorum.simulation.run(leader.node.removeVoter(voter(away.id)))).toMatchObject({ ok: true })
    const back = await quorum.restart(away.id)
    await quorum.simulation.runUntil(() => !back.node.state.hasVote)
    await quorum.simulation.runFor(20_000)
    expect(leader.leaderships).toHaveLength(1)
    await quorum.stopAll()
  })

  test('a voter whose disk was wiped follows without a vote until it is removed and added again', async () => {
    const { quorum, leader, others } = await threeWithLeader()
    const [wiped, other] = others as [Running, Running]
    await quorum.propose(leader, 'a')
    quorum.crash(wiped.id)
    quorum.host(wiped.id).restart()
    await quorum.simulation.run(quorum.host(wiped.id).platform.files.removeTree('/data/raft'))
    const directoryId = 'another-disk' as Uuid
    const back = await quorum.start(wiped.id, { bootstrap: toFollow, directoryId })
    await quorum.simulation.runUntil(() => textsOf(back.committed).includes('a'))
    expect(back.node.state.hasVote).toBe(false)
    expect(leader.node.describe()).toMatchObject({ observers: [{ id: wiped.id, directoryId }] })
    // With the other one down, two of three are left, but only one of them has a vote.
    quorum.crash(other.id)
    const lost = leader.node.propose(Buffer.from('b'))
    expect(await quorum.simulation.run(lost)).toMatchObject({ ok: false })
    await quorum.restart(other.id)
    const next = await quorum.leader()
    expect(await quorum.simulation.run(next.node.addVoter(voter(wiped.id, directoryId)))).toEqual({
      ok: false,
      reason: 'duplicate-voter',
    })
    expect(await quorum.simulation.run(next.node.removeVoter(voter(wiped.id)))).toMatchObject({ ok: true })
    expect(await quorum.simulation.run(next.node.addVoter(voter(wiped.id, directoryId)))).toMatchObject({ ok: true })
    await quorum.simulation.runUntil(() => back.node.state.hasVote)
    await quorum.stopAll()
  })

  test('refuse what makes no sense, and end in a timeout when a voter to be never answers', async () => {
    const { quorum, leader, others } = await threeWithLeader()
    const { node } = leader
    expect(await others[0]!.node.addVoter(voter(4))).toEqual({ ok: false, reason: 'not-leader' })
    const unheard = node.addVoter(voter(4), { timeoutMs: 3000 })
    expect(await node.removeVoter(voter(1))).toEqual({ ok: false, reason: 'busy' })
    expect(await quorum.simulation.run(unheard)).toEqual({ ok: false, reason: 'timeout' })
    expect(await quorum.simulation.run(node.addVoter(voter(2)))).toEqual({ ok: false, reason: 'duplicate-voter' })
    expect(await quorum.simulation.run(node.removeVoter(voter(9)))).toEqual({ ok: false, reason: 'voter-not-found' })
    expect(await quorum.simulation.run(node.removeVoter(voter(1, 'other' as Uuid)))).toEqual({
      ok: false,
      reason: 'voter-not-found',
    })
    expect(idsOf(leader)).toEqual([1, 2, 3])
    expect(leader.leaderships).toHaveLength(1)
    await quorum.stopAll()
    const quorumOfOne = new Quorum(1)
    const alone = await quorumOfOne.start(1)
    expect(await alone.node.addVoter(voter(2))).toEqual({ ok: false, reason: 'no-transport' })
    expect(await alone.node.removeVoter(voter(1))).toEqual({ ok: false, reason: 'no-transport' })
    expect(await alone.node.removeVoter(voter(2))).toEqual({ ok: false, reason: 'no-transport' })
    await quorumOfOne.stopAll()
  })

  test('updateVoter() changes only the endpoint of a voter', async () => {
    const { quorum, leader } = await threeWithLeader()
    const changed = leader.node.updateVoter({ ...voter(2), endpoint: 'b:9093' })
    expect(await quorum.simulation.run(changed)).toMatchObject({ ok: true })
    expect(leader.node.state.membership.voters.map(({ endpoint }) => endpoint ?? '-')).toEqual(['-', 'b:9093', '-'])
    await quorum.stopAll()
  })
})

describe('a snapshot in chunks', () => {
  test('goes on where it was after the receiver lost its power', async () => {
    const config = { maxSnapshotChunkBytes: 10_000 }
    const quorum = new Quorum(3)
    for (const id of [1, 2]) await quorum.start(id, { keptEntries: 0, config })
    const leader = await quorum.leader()
    for (let i = 0; i < 20; i++) await quorum.propose(leader, `entry ${i}`)
    const data = Buffer.from(Array.from({ length: 400_000 }, (_, i) => i % 251))
    await quorum.simulation.run(leader.node.takeSnapshot(leader.node.state.appliedIndex, data))
    const sent = () => quorum.hub.sent.filter((message) => message.type === 'snapshotChunk')
    await quorum.start(3, { config })
    await quorum.simulation.runUntil(() => sent().length > 20)
    quorum.crash(3)
    const offsetBefore = sent().at(-1)!.offset
    const late = await quorum.restart(3, { config })
    await quorum.simulation.runUntil(() => late.snapshots.length > 0)
    expect(Buffer.from(late.snapshots[0]!.data).equals(data)).toBe(true)
    // Not synced chunk by chunk, so some may come again, but the disk had kept most.
    expect(sent().length).toBeLessThan(60)
    expect(offsetBefore).toBeGreaterThan(190_000)
    await quorum.propose(leader, 'after')
    await quorum.simulation.runUntil(() => textsOf(late.committed).includes('after'))
    quorum.crash(3)
    const again = await quorum.restart(3, { config })
    expect(Buffer.from(again.snapshots[0]!.data).equals(data)).toBe(true)
    await quorum.stopAll()
  })

  test('is dropped when a newer one comes, from another leader', async () => {
    const config = { maxSnapshotChunkBytes: 1000 }
    const quorum = new Quorum(3)
    for (const id of [1, 2]) await quorum.start(id, { keptEntries: 0, config })
    const leader = await quorum.leader()
    const other = [...quorum.running.values()].find((each) => each !== leader)!
    await quorum.propose(leader, 'a')
    await quorum.simulation.runUntil(() => other.node.state.appliedIndex === leader.node.state.appliedIndex)
    await quorum.simulation.run(leader.node.takeSnapshot(leader.node.state.appliedIndex, Buffer.alloc(100_000, 1)))
    const chunks = () => quorum.hub.sent.filter((message) => message.type === 'snapshotChunk')
    const late = await quorum.start(3, { config })
    await quorum.simulation.runUntil(() => chunks().length > 10)
    await quorum.propose(leader, 'b')
    await quorum.simulation.runUntil(() => other.node.state.appliedIndex === leader.node.state.appliedIndex)
    await quorum.simulation.run(other.node.takeSnapshot(other.node.state.appliedIndex, Buffer.alloc(50_000, 2)))
    await quorum.simulation.run(leader.node.transferLeadership(other.id))
    await quorum.simulation.runUntil(() => late.snapshots.length > 0)
    await quorum.simulation.runFor(3000)
    const { data, index } = late.snapshots.at(-1)!
    expect([index >= (3 as LogIndex), data.length, new Set(data).size]).toEqual([true, expect.any(Number), 1])
    expect(late.node.state.appliedIndex).toBe(other.node.state.appliedIndex)
    await quorum.stopAll()
  })
})

describe('a change of voters that cannot happen', () => {
  test('an address is not updated for a voter with another disk', async () => {
    const { quorum, leader, others } = await threeWithLeader()
    const update = leader.node.updateVoter({ ...voter(others[0]!.id, directoryOf(9)), endpoint: 'elsewhere:9093' })
    expect(await quorum.simulation.run(update)).toEqual({ ok: false, reason: 'voter-not-found' })
  })

  test('the last voter is not removed, and a stopped node changes nothing', async () => {
    const quorum = new Quorum(1)
    const { node } = await quorum.start(1, { isReachable: true })
    await quorum.leader()
    expect(await quorum.simulation.run(node.removeVoter(voter(1)))).toEqual({ ok: false, reason: 'last-voter' })
    await quorum.stopAll()
    expect(await node.updateVoter(voter(1))).toEqual({ ok: false, reason: 'stopped' })
    expect(await node.transferLeadership()).toEqual({ ok: false, reason: 'stopped' })
  })

  test('a voter is not added once the leader has stepped down', async () => {
    const { quorum, leader, others } = await threeWithLeader()
    const adding = leader.node.addVoter(voter(4), { timeoutMs: 30_000 })
    for (const { id } of others) quorum.hub.cut(leader.id, id)
    expect(await quorum.simulation.run(adding)).toEqual({ ok: false, reason: 'not-leader' })
  })

  test("a node without peers refuses another disk's log", async () => {
    await expect(new Quorum(1).start(1, { directoryId: directoryOf(9) })).rejects.toThrow(
      'has the voters 1 (directory disk-1)',
    )
  })
})

test('a handover times out if the leader steps down and nobody is elected', async () => {
  const { quorum, leader, others } = await threeWithLeader()
  const handover = leader.node.transferLeadership(others[0]!.id)
  await quorum.simulation.runUntil(() => leader.node.state.role !== 'leader')
  for (const { id } of others) quorum.crash(id)
  expect(await quorum.simulation.run(handover)).toEqual({ ok: false, reason: 'timeout' })
})

test('a change of voters and a handover that wait fail when the node stops', async () => {
  const { quorum, leader, others } = await threeWithLeader()
  quorum.hub.cut(leader.id, others[0]!.id)
  const waiting = [leader.node.addVoter(voter(4)), leader.node.transferLeadership(others[0]!.id)]
  await quorum.simulation.run(leader.node.stop())
  for (const result of waiting) expect(await result).toEqual({ ok: false, reason: 'stopped' })
})
