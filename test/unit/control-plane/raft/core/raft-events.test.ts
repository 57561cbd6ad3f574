/** The reasons that a Raft member gives for its changes of role, and for the votes that it refuses. */
import { expect, test } from 'vitest'
import { Host, id } from './host.ts'

function followerOfNode2(): Host {
  const host = new Host({ term: 5 })
  host.receive(2, 'heartbeat')
  host.receive(2, 'append', { entries: [{ index: 1, term: 5, type: 'noop', data: Buffer.alloc(0) }] })
  host.core.takeEvents()
  return host
}

const causesOf = (host: Host) => host.core.takeEvents().map(({ cause }) => cause)
const current = { lastIndex: 1, lastTerm: 5 }

test('an election after a crash names each step, and remembers why it began', () => {
  const host = followerOfNode2()
  host.core.forgetLeader(id(2), 'leader-crashed')
  host.tick(3)
  host.receive(3, 'preVoteResponse', { term: 6, granted: true })
  host.receive(3, 'voteResponse', { term: 6, granted: true })
  expect(host.core.takeEvents()).toEqual([
    { type: 'role', term: 5, role: 'follower', leaderId: null, cause: 'leader-crashed' },
    { type: 'role', term: 5, role: 'preCandidate', leaderId: null, cause: 'no-leader' },
    { type: 'role', term: 6, role: 'candidate', leaderId: null, cause: 'pre-vote-won' },
    { type: 'role', term: 6, role: 'leader', leaderId: 1, cause: 'election-won' },
  ])
  expect(host.core.lostLeader).toEqual({ id: 2, cause: 'leader-crashed' })
  host.tick(12)
  expect(causesOf(host)[0]).toBe('no-quorum')
  expect(host.core.lostLeader).toEqual({ id: 1, cause: 'no-quorum' })
})

test.each<[string, (host: Host) => unknown]>([
  ['leader-silent', (host) => host.tick(20)],
  ['leadership-transfer', (host) => host.receive(2, 'timeoutNow', current)],
  ['leadership-transfer', (host) => host.receive(3, 'vote', { ...current, term: 6, isTransfer: true })],
  ['higher-term', (host) => host.receive(3, 'heartbeat', { term: 6 })],
])('a follower gives its leader up with the cause %s', (cause, happen) => {
  const host = followerOfNode2()
  happen(host)
  expect(causesOf(host)).toEqual([cause])
})

test('a crash is the cause also if its report is ignored, because an earlier one was wrong', () => {
  const host = followerOfNode2()
  host.core.forgetLeader(id(2), 'leader-silent')
  host.receive(2, 'heartbeat')
  host.core.forgetLeader(id(2), 'leader-crashed')
  expect(host.core.leaderId).toBe(2)
  host.tick(20)
  expect(host.core.lostLeader).toEqual({ id: 2, cause: 'leader-crashed' })
})

test.each(['preVote', 'vote'] as const)('a refused %s has its reason', (type) => {
  const host = followerOfNode2()
  const refusalOf = (fields: object) => {
    host.receive(3, type, fields)
    return host.core.takeEvents().find((event) => event.type === type)
  }
  expect(refusalOf({ ...current, term: 6 })).toEqual({ type, term: 6, candidateId: 3, cause: 'has-leader' })
  expect(refusalOf({ ...current, term: 4 })?.cause).toBe('stale-term')
  host.core.forgetLeader(id(2))
  expect(refusalOf({ term: 6 })?.cause).toBe('log-behind')
  host.receive(2, 'vote', { ...current, term: 6 })
  expect(refusalOf({ ...current, term: 6 })?.cause).toBe('already-voted')
  expect(refusalOf({ ...current, term: 7 })).toBeUndefined()
})
