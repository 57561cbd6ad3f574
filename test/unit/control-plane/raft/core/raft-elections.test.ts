/** When a Raft member campaigns, whom it asks, and what it forgets when its role changes. */
import { describe, expect, test } from 'vitest'
import { zeroUuid } from '../../../../../src/foundation/base/index.ts'
import { chunkOf, entry, Host, id, membershipOf, receiversOf, snapshotAt } from './host.ts'

/** Every random delay is as long as it can be, so the election timeout is 19 ticks. */
const random = { int: (bound: number) => bound - 1 }

function ticksUntilCampaign(host: Host): number {
  let ticks = 1
  while (ticks < 100 && receiversOf(host.tick(1), 'preVote').length === 0) ticks++
  return ticks
}

function followerOfNode2(): Host {
  const host = new Host({ random, term: 5 })
  host.receive(2, 'heartbeat')
  return host
}

describe('the election timer', () => {
  test.each([
    ['heartbeat', {}],
    ['append', {}],
    ['snapshotChunk', chunkOf(snapshotAt(3, 5))],
    ['appendResponse', { term: 6 }],
  ] as const)('restarts at a message of the type %s', (type, fields) => {
    const host = followerOfNode2()
    host.tick(5)
    host.receive(2, type, fields)
    expect(ticksUntilCampaign(host)).toBe(19)
  })

  test('keeps its random length while the leader is heard', () => {
    let delay = 4
    const host = new Host({ random: { int: () => delay } })
    host.receive(2, 'heartbeat', { term: 1 })
    delay = 0
    host.receive(2, 'heartbeat')
    expect(ticksUntilCampaign(host)).toBe(14)
  })

  test.each([
    [19, false],
    [11, true],
  ])('gives a candidate %i ticks after a vote for it (quick campaigns: %s)', (ticks, isQuick) => {
    const host = new Host({ random, term: 1 })
    if (isQuick) host.core.campaignSoon()
    host.tick(2)
    host.receive(2, 'vote')
    expect(ticksUntilCampaign(host)).toBe(ticks)
  })

  test("is short for five campaigns after the leader's crash", () => {
    const host = followerOfNode2()
    host.core.forgetLeader(id(2))
    expect(Array.from({ length: 7 }, () => ticksUntilCampaign(host))).toEqual([3, 3, 3, 3, 3, 19, 19])
  })

  test('leaves time for the votes of a quick campaign', () => {
    const host = new Host({ random })
    host.core.campaignSoon()
    host.tick(4)
    host.receive(2, 'preVoteResponse', { term: 1, granted: true })
    expect(ticksUntilCampaign(host)).toBe(7)
  })

  test.each([1, 2])('has its full length once a leader of term %i is heard', (term) => {
    const host = new Host({ random, term: 1 })
    host.core.campaignSoon()
    host.receive(2, 'heartbeat', { term })
    host.core.campaignSoon()
    expect(ticksUntilCampaign(host)).toBe(19)
  })

  test('has its full length when the winner of a quick campaign steps down', () => {
    const host = new Host({ random })
    host.core.campaignSoon()
    host.lead().receive(2, 'heartbeatResponse', { term: 2 })
    expect(ticksUntilCampaign(host)).toBe(19)
  })
})

describe('a campaign', () => {
  test('does not count the pre-votes of the previous campaign', () => {
    const host = new Host({ voters: 5 })
    for (const from of [2, 3]) {
      host.core.campaign()
      host.receive(from, 'preVoteResponse', { term: 1, granted: true })
    }
    expect(host.core.role).toBe('preCandidate')
  })

  test("does not take an earlier write for the write of the candidate's own vote", () => {
    const host = new Host()
    host.core.campaign()
    const earlier = host.core.ready()!
    host.step(2, 'preVoteResponse', { term: 1, granted: true })
    host.step(2, 'voteResponse', { granted: true })
    host.finish(earlier)
    expect(host.core.role).toBe('candidate')
    host.settle()
    expect(host.core.role).toBe('leader')
  })

  test('repeats its request only to a reconnected voter that has not responded', () => {
    const host = new Host()
    host.core.campaign()
    host.receive(2, 'preVoteResponse', { granted: false })
    for (const node of [2, 3, 9]) host.core.reportReachable(id(node))
    expect(host.settle()).toMatchObject([{ type: 'preVote', to: 3 }])
  })

  test('starts on timeoutNow only at a follower that has a vote and the last entry', () => {
    expect(new Host().receive(2, 'timeoutNow', { lastIndex: 1, lastTerm: 1 })).toEqual([])
    expect(new Host({ own: 9 }).receive(2, 'timeoutNow')).toEqual([])
    expect(new Host().lead().receive(2, 'timeoutNow')).toEqual([])
  })

  test('ends when a snapshot shows that the node is no voter', () => {
    const host = new Host()
    host.core.step(chunkOf({ ...snapshotAt(3, 5), membership: { voters: membershipOf(3).voters.slice(1) } }))
    host.core.campaign()
    host.settle()
    host.tick(1)
    expect(host.core.role).toBe('follower')
  })
})

describe('a request for a pre-vote', () => {
  test('is ignored for exactly electionTicks after the leader was heard', () => {
    const host = followerOfNode2()
    host.tick(9)
    expect(host.receive(3, 'preVote', { term: 6 })).toEqual([])
    host.tick(1)
    expect(host.receive(3, 'preVote', { term: 6 })).toMatchObject([{ granted: true }])
  })

  test('leads a node that is no voter to the leader', () => {
    expect(followerOfNode2().receive(9, 'preVote', { term: 6 })).toMatchObject([{ to: 9, leader: { id: 2 } }])
    expect(new Host().lead().receive(9, 'preVote', { term: 6 })[0]).toMatchObject({ to: 9, type: 'heartbeat' })
  })
})

test.each([
  ['preVote', [{ type: 'preVoteResponse', term: 5, granted: false }]],
  ['snapshotChunk', [{ type: 'heartbeatResponse', term: 5 }]],
  ['vote', []],
] as const)('a %s of an old term gets the response %j', (type, response) => {
  expect(followerOfNode2().receive(3, type, { term: 4 })).toMatchObject(response)
})

test('an observer asks the voters for the log, and follows a hint only while it has no leader', () => {
  const host = new Host({ own: 9 })
  const hint = { leader: { id: 7 } }
  expect(receiversOf(host.tick(2), 'follow')).toEqual([1, 2, 3])
  expect(host.receive(2, 'leaderHint', hint)).toMatchObject([{ type: 'follow', to: 7 }])
  host.receive(7, 'heartbeat', { term: 1 })
  expect(host.receive(2, 'leaderHint', hint)).toEqual([])
})

test('a deposed leader keeps nothing of its term, and refuses the work of a leader', () => {
  const host = new Host().lead()
  const { core } = host
  expect(host.hardState).toMatchObject({ votedFor: 1, votedDirectoryId: zeroUuid })
  core.propose([{ type: 'data', data: Buffer.alloc(5) }])
  core.transferLeadership(id(2))
  expect(host.receive(3, 'heartbeatResponse', { term: 2 })).toEqual([])
  core.admit(id(9), zeroUuid)
  expect(host.hardState).toMatchObject({ votedFor: null, votedDirectoryId: null })
  expect([core.followers.size, core.transferTarget, core.uncommittedBytes]).toEqual([0, null, 0])
  expect(core.farewell()).toBeUndefined()
  expect(core.propose([])).toEqual({ ok: false, reason: 'not-leader' })
  expect(core.changeMembership(membershipOf(2))).toEqual({ ok: false, reason: 'not-leader' })
})

test('a new leader accounts for the entries that it inherits', () => {
  const { core } = new Host({ entries: [entry(1, 1, 3), entry(2, 1, 5)], commit: 1 }).lead()
  expect(core.propose([])).toMatchObject({ ok: true, lastIndex: 3 })
  expect(core.uncommittedBytes).toBe(5)
})

describe('a leadership transfer', () => {
  test('asks its target once, when it has caught up, and ends after electionTicks', () => {
    const host = new Host().lead()
    const { core } = host
    expect([2, 2, 3].map((to) => core.transferLeadership(id(to)))).toEqual([undefined, undefined, 'busy'])
    expect(receiversOf(host.receive(3, 'appendResponse', { index: 1 }), 'timeoutNow')).toEqual([])
    expect(receiversOf(host.receive(2, 'appendResponse', { index: 1 }), 'timeoutNow')).toEqual([2])
    core.reportUnreachable(id(2))
    expect(host.receive(2, 'appendResponse', { index: 1 })).toEqual([])
    host.tick(9, [3])
    expect(core.transferTarget).toBe(2)
    host.tick(1)
    expect(core.transferTarget).toBeNull()
  })

  test('keeps the log from growing', () => {
    const host = new Host().lead()
    host.acknowledge(2, 1)
    host.core.transferLeadership(id(2))
    host.receive(9, 'follow')
    expect(host.core.changeMembership(membershipOf(2))).toEqual({ ok: false, reason: 'transferring' })
    expect(host.core.lastIndex).toBe(1)
  })

  test('prefers the first responsive voter with the longest log', () => {
    const host = new Host({ voters: 5 }).lead()
    for (const from of [3, 4]) host.acknowledge(from, 1)
    expect(host.core.bestSuccessor).toBe(3)
    host.tick(10, [2, 4, 5])
    expect(host.core.bestSuccessor).toBe(4)
  })

  test("follows as soon as the leader's own removal is applied", () => {
    const host = new Host().lead()
    host.acknowledge(2, 1)
    host.core.changeMembership({ voters: membershipOf(3).voters.slice(1) })
    host.receive(2, 'appendResponse', { index: 2 })
    expect(receiversOf(host.receive(3, 'appendResponse', { index: 2 }), 'timeoutNow')).toEqual([2])
    expect(host.core.role).toBe('follower')
  })
})
