import { describe, expect, test } from 'vitest'
import {
  type Entry,
  encodeMembership,
  MemoryLog,
  type Message,
  RaftCore,
  RaftLog,
  type Snapshot,
  type Term,
  type Voter,
} from '../../../../../src/control-plane/raft/index.ts'
import { type Uuid, zeroUuid } from '../../../../../src/foundation/base/index.ts'
import { Prng } from '../../../../simulation/simulator/platform/prng.ts'
import { at, chunkOf, config, entry, Host, id, membershipOf, receiversOf, term } from './host.ts'

describe('a candidate', () => {
  test('gives up the campaign when a higher term comes between pre-vote and vote', () => {
    const host = new Host()
    host.core.campaign()
    host.settle()
    host.core.step({
      type: 'voteResponse',
      from: id(3),
      fromDirectoryId: zeroUuid,
      to: id(1),
      term: term(5),
      granted: false,
    })
    expect(host.core.role).toBe('follower')
    // The grant of the campaign before is of no use to the one that follows.
    host.core.campaign()
    host.core.step({
      type: 'preVoteResponse',
      from: id(2),
      fromDirectoryId: zeroUuid,
      to: id(1),
      term: term(1),
      granted: true,
    })
    host.core.step({
      type: 'preVoteResponse',
      from: id(2),
      fromDirectoryId: zeroUuid,
      to: id(1),
      term: term(5),
      granted: true,
    })
    expect([host.core.role, host.core.term]).toEqual(['preCandidate', 5])
    host.core.step({
      type: 'preVoteResponse',
      from: id(2),
      fromDirectoryId: zeroUuid,
      to: id(1),
      term: term(6),
      granted: true,
    })
    expect([host.core.role, host.core.term]).toEqual(['candidate', 6])
  })

  test('does not count a refusal with a higher term as a vote', () => {
    const host = new Host()
    host.core.campaign()
    host.core.step({
      type: 'preVoteResponse',
      from: id(2),
      fromDirectoryId: zeroUuid,
      to: id(1),
      term: term(9),
      granted: false,
    })
    expect([host.core.role, host.core.term]).toEqual(['follower', 9])
  })

  test('does not count votes that were meant for another', () => {
    const host = new Host()
    host.core.campaign()
    host.core.step({
      type: 'preVoteResponse',
      from: id(2),
      fromDirectoryId: zeroUuid,
      to: id(3),
      term: term(1),
      granted: true,
    })
    expect(host.core.role).toBe('preCandidate')
  })

  test('counts its own vote only when it is durable, and no vote twice', () => {
    const host = new Host({ voters: 5 })
    host.core.campaign()
    host.settle()
    for (const from of [2, 3]) {
      host.core.step({
        type: 'preVoteResponse',
        from: id(from),
        fromDirectoryId: zeroUuid,
        to: id(1),
        term: term(1),
        granted: true,
      })
    }
    const ready = host.core.ready()!
    expect(ready).toMatchObject({ hardState: { term: 1, votedFor: 1 }, mustSync: true })
    for (const from of [2, 2, 2, 3]) {
      host.core.step({
        type: 'voteResponse',
        from: id(from),
        fromDirectoryId: zeroUuid,
        to: id(1),
        term: term(1),
        granted: true,
      })
    }
    expect(host.core.role).toBe('candidate')
    host.finish(ready)
    expect(host.core.role).toBe('leader')
  })

  test('is usually elected in the first round, and always within a few, for every random seed', () => {
    const ticksUntilElected = (seed: number): number => {
      const random = new Prng(seed)
      const hosts = [1, 2, 3].map((own) => new Host({ own, random }))
      for (let tick = 1; ; tick++) {
        const sent: Message[] = []
        for (const { core } of hosts) core.tick()
        for (const host of hosts) sent.push(...host.settle())
        // A message arrives in the tick in which it was sent, a campaign's whole conversation included.
        for (let message = sent.shift(); message !== undefined; message = sent.shift()) {
          const target = hosts[message.to - 1]!
          target.core.step(message)
          sent.push(...target.settle())
        }
        if (hosts.some(({ core }) => core.role === 'leader')) return tick
      }
    }
    const ticks = Array.from({ length: 1000 }, (_, i) => ticksUntilElected(i + 1)).sort((a, b) => a - b)
    // One round is 10 to 19 ticks.
    expect(ticks.filter((count) => count < 20).length).toBeGreaterThan(850)
    expect(ticks.at(-1)).toBeLessThan(80)
  })
})

describe('a voter', () => {
  test('does not reset its election timer when it grants a pre-vote', () => {
    const host = new Host()
    for (let tick = 0; tick < 9; tick++) {
      host.core.tick()
      host.core.step({
        type: 'preVote',
        from: id(2),
        fromDirectoryId: zeroUuid,
        to: id(1),
        term: term(1),
        lastIndex: at(0),
        lastTerm: term(0),
        isTransfer: false,
      })
    }
    const granted = host.settle().filter((message) => message.type === 'preVoteResponse' && message.granted)
    expect(granted).toHaveLength(9)
    host.core.tick()
    expect(host.core.role).toBe('preCandidate')
  })

  test('votes once in a term, and for the same candidate again', () => {
    const host = new Host()
    const ask = (from: number) => {
      host.core.step({
        type: 'vote',
        from: id(from),
        fromDirectoryId: zeroUuid,
        to: id(1),
        term: term(1),
        lastIndex: at(0),
        lastTerm: term(0),
        isTransfer: false,
      })
      return host.settle().map((message) => message.type === 'voteResponse' && message.granted)
    }
    expect([ask(2), ask(3), ask(2)]).toEqual([[true], [false], [true]])
  })

  test('compares logs by last term, then by length', () => {
    const host = new Host({ entries: [entry(1, 1), entry(2, 1), entry(3, 2)] })
    const upToDate = (index: number, ofTerm: number) => host.log.isUpToDate(at(index), term(ofTerm))
    expect([upToDate(1, 3), upToDate(3, 2), upToDate(4, 2)]).toEqual([true, true, true])
    expect([upToDate(9, 1), upToDate(2, 2)]).toEqual([false, false])
  })
})

describe('a leader', () => {
  test('counts its own copy of an entry towards the majority only once it is durable', () => {
    const host = new Host().lead()
    host.acknowledge(2, 1)
    host.settle()
    host.propose('a')
    const ready = host.core.ready()!
    host.acknowledge(2, 2)
    expect(host.core.commitIndex).toBe(1)
    host.finish(ready)
    expect(host.core.commitIndex).toBe(2)
  })

  test('ignores late vote responses from the election that it won', () => {
    const host = new Host({ voters: 5 }).lead()
    const before = host.core.term
    for (const from of [4, 5]) {
      const envelope = { from: id(from), fromDirectoryId: zeroUuid, to: id(1) } as const
      host.core.step({ type: 'preVoteResponse', ...envelope, term: before, granted: true })
      host.core.step({ type: 'preVoteResponse', ...envelope, term: term(before + 1), granted: true })
      host.core.step({ type: 'voteResponse', ...envelope, term: before, granted: true })
      host.core.step({ type: 'voteResponse', ...envelope, term: before, granted: false })
    }
    expect([host.core.role, host.core.term]).toEqual(['leader', before])
    expect(host.settle()).toEqual([])
  })

  test('commits nothing of earlier terms before its own first entry', () => {
    const host = new Host({ entries: [entry(1, 1), entry(2, 1)] }).lead()
    host.acknowledge(2, 2)
    host.acknowledge(3, 2)
    expect(host.core.commitIndex).toBe(0)
    host.acknowledge(2, 3)
    expect(host.core.commitIndex).toBe(3)
  })

  test('ignores append rejections that come late, twice or after an acceptance', () => {
    const host = new Host({ entries: Array.from({ length: 9 }, (_, i) => entry(i + 1, 1)) }).lead()
    host.reject(2, 9, 4, 1)
    host.settle()
    expect(host.core.progressOf(id(2))).toMatchObject({ state: 'probe', nextIndex: 5 })
    host.reject(2, 9, 4, 1)
    expect(host.settle()).toEqual([])
    host.acknowledge(2, 10)
    host.reject(2, 4, 0, 0)
    host.reject(2, 9, 4, 1)
    expect(host.core.progressOf(id(2))).toMatchObject({ state: 'replicate', matchIndex: 10, nextIndex: 11 })
  })

  test('does not ask for ever, without waiting, one that lost what it had acknowledged', () => {
    const host = new Host().lead()
    host.acknowledge(2, 1)
    host.propose('a')
    host.settle()
    host.reject(2, 1, 0, 0)
    host.core.step({
      type: 'heartbeatResponse',
      from: id(2),
      fromDirectoryId: zeroUuid,
      to: id(1),
      term: host.core.term,
    })
    expect(host.settle().filter(({ to }) => to === 2).length).toBeLessThanOrEqual(2)
    for (let i = 0; i < 5; i++) {
      host.reject(2, 1, 0, 0)
      expect(host.settle().filter(({ to }) => to === 2)).toEqual([])
    }
  })

  test('sends acknowledged entries again to a follower whose disk was rolled back', () => {
    const host = new Host({ entries: Array.from({ length: 9 }, (_, i) => entry(i + 1, 1)) }).lead()
    host.acknowledge(2, 10)
    host.propose('a', 'b')
    host.propose('c')
    host.settle()
    // The first rejection makes the leader probe at the match index, and the second rejects that probe.
    host.reject(2, 12, 4, 1)
    host.reject(2, 10, 4, 1)
    host.settle()
    const sender = { from: id(2), fromDirectoryId: zeroUuid, to: id(1), term: host.core.term }
    host.core.step({ type: 'heartbeatResponse', ...sender })
    expect(host.settle()).toMatchObject([{ type: 'append', to: 2, prevIndex: 4 }])
    expect([host.core.progressOf(id(2))?.matchIndex, host.core.commitIndex]).toEqual([0, 10])
  })

  test('sends a snapshot to a follower whose missing entries were compacted, and not repeatedly', () => {
    const host = new Host({ entries: Array.from({ length: 9 }, (_, i) => entry(i + 1, 1)), commit: 9 }).lead()
    host.durable.replaceSnapshot({ ...host.durable.snapshot, index: at(8), term: term(1), data: Buffer.from('state') })
    host.durable.compact(at(8))
    expect(host.log.term(at(7))).toBe('compacted')
    host.reject(3, 9, 0, 0)
    host.reject(3, 9, 0, 0)
    expect(host.settle()).toMatchObject([{ type: 'snapshotChunk', to: 3, header: { index: 8 } }])
    host.core.reportSnapshotFailed(id(3))
    host.core.tick()
    expect(host.settle()).toMatchObject([
      { type: 'snapshotChunk', to: 3 },
      { type: 'heartbeat' },
      { type: 'heartbeat' },
    ])
    host.acknowledge(3, 8)
    expect(host.settle()).toMatchObject([{ type: 'append', prevIndex: 8 }])
  })

  test('limits unacknowledged appends by count and by bytes, and both counters return to zero', () => {
    const host = new Host({ config: { maxInflightCount: 4, maxInflightBytes: 100, maxBytesPerMessage: 40 } }).lead()
    const progress = () => host.core.progressOf(id(2))!
    host.acknowledge(2, 1)
    host.settle()
    for (let round = 0; round < 2000; round++) {
      host.propose('x'.repeat(30), 'y'.repeat(30), 'z'.repeat(30), 'x', 'y', 'z')
      host.settle()
      expect(progress().inflights.count).toBeLessThanOrEqual(4)
      expect(progress().inflights.bytes).toBeLessThan(140)
      const { lastIndex } = host.core
      if (round % 3 === 0) host.core.reportUnreachable(id(2))
      if (round % 5 === 0) host.reject(2, progress().nextIndex - 1, progress().matchIndex, host.core.term)
      host.acknowledge(2, lastIndex)
      host.acknowledge(3, lastIndex)
      host.settle()
      expect([progress().inflights.count, progress().inflights.bytes, host.core.uncommittedBytes]).toEqual([0, 0, 0])
    }
  })

  test('refuses proposals beyond the bound on what is not committed, but never a single one', () => {
    const host = new Host({ config: { maxUncommittedBytes: 10 } }).lead()
    const propose = (bytes: number) => host.core.propose([{ type: 'data', data: Buffer.alloc(bytes) }])
    expect(propose(50).ok).toBe(true)
    expect(propose(1)).toEqual({ ok: false, reason: 'busy' })
    host.settle()
    host.acknowledge(2, 2)
    expect(propose(5).ok).toBe(true)
    expect(propose(5).ok).toBe(true)
    expect(propose(5)).toEqual({ ok: false, reason: 'busy' })
  })

  test('sends what was proposed in one turn in one message', () => {
    const host = new Host().lead()
    host.acknowledge(2, 1)
    host.settle()
    for (const text of ['a', 'b', 'c']) host.propose(text)
    const appends = host.settle().filter(({ to }) => to === 2)
    expect(appends).toHaveLength(1)
    expect(appends[0]).toMatchObject({ type: 'append', entries: [{ index: 2 }, { index: 3 }, { index: 4 }] })
  })

  test('ignores acknowledgements of an earlier term', () => {
    const host = new Host().lead()
    host.propose('a')
    host.settle()
    host.core.step({
      type: 'appendResponse',
      from: id(2),
      fromDirectoryId: zeroUuid,
      to: id(1),
      term: term(0),
      index: at(2),
      rejection: null,
    })
    expect(host.core.commitIndex).toBe(0)
  })
})

describe('a follower', () => {
  const append = (host: Host, prevIndex: number, prevTerm: number, entries: Entry[], commitIndex: number) => {
    const message: Message = {
      type: 'append',
      from: id(2),
      fromDirectoryId: zeroUuid,
      to: id(1),
      term: term(5),
      prevIndex: at(prevIndex),
      prevTerm: term(prevTerm),
      entries,
      commitIndex: at(commitIndex),
    }
    host.core.step(message)
    return host.settle()
  }

  test('commits and acknowledges only up to the last entry that the append request verified', () => {
    const host = new Host({ entries: Array.from({ length: 8 }, (_, i) => entry(i + 1, 1)) })
    expect(append(host, 2, 1, [entry(3, 1)], 8)).toMatchObject([{ type: 'appendResponse', index: 3, rejection: null }])
    expect(host.core.commitIndex).toBe(3)
    expect(host.log.lastIndex).toBe(8)
  })

  test('takes a commit index from a heartbeat only for an entry that it has', () => {
    const host = new Host({ entries: [entry(1, 1), entry(2, 1), entry(3, 2)] })
    const heartbeat = (index: number, ofTerm: number) => {
      host.core.step({
        type: 'heartbeat',
        from: id(2),
        fromDirectoryId: zeroUuid,
        to: id(1),
        term: term(5),
        commitIndex: at(index),
        commitTerm: term(ofTerm),
      })
      return host.core.commitIndex
    }
    expect([heartbeat(3, 3), heartbeat(9, 2), heartbeat(0, 0), heartbeat(2, 1)]).toEqual([0, 0, 0, 2])
  })

  test('delivers all committed entries, however small the byte limit per delivery', () => {
    const host = new Host({ config: { maxCommittedBytesPerReady: 1 } })
    append(
      host,
      0,
      0,
      Array.from({ length: 20 }, (_, i) => entry(i + 1, 5, 10)),
      20,
    )
    expect(host.applied.map(({ index }) => index)).toEqual(Array.from({ length: 20 }, (_, i) => i + 1))
    expect(host.hardState.commitIndex).toBe(20)
  })

  test('keeps its entries when a snapshot holds nothing that the follower lacks', () => {
    const host = new Host({ entries: Array.from({ length: 8 }, (_, i) => entry(i + 1, 1)), commit: 2 })
    const offer = (index: number, ofTerm: number) => {
      const snapshot: Snapshot = {
        index: at(index),
        term: term(ofTerm),
        membership: membershipOf(5),
        data: Buffer.from('s'),
      }
      host.core.step(chunkOf(snapshot))
      return host.settle().at(-1)
    }
    expect(offer(1, 1)).toMatchObject({ type: 'appendResponse', index: 2 })
    expect(offer(6, 1)).toMatchObject({ type: 'appendResponse', index: 6 })
    expect([host.log.firstIndex, host.log.lastIndex, host.core.commitIndex]).toEqual([1, 8, 6])
    // One with another entry there replaces all, membership included.
    expect(offer(7, 3)).toMatchObject({ type: 'appendResponse', index: 7 })
    expect([host.log.firstIndex, host.log.lastIndex, host.core.appliedIndex]).toEqual([8, 7, 7])
    expect(host.core.membership.voters).toHaveLength(5)
    expect(append(host, 7, 3, [entry(8, 5)], 8)).toMatchObject([{ index: 8, rejection: null }])
    expect(host.core.appliedIndex).toBe(8)
  })

  test('goes on appending while a snapshot is being written', () => {
    const host = new Host()
    const snapshot: Snapshot = { index: at(7), term: term(3), membership: membershipOf(3), data: Buffer.from('s') }
    host.core.step(chunkOf(snapshot))
    host.finish(host.core.ready()!)
    const ready = host.core.ready()!
    expect(ready.snapshot).toEqual(snapshot)
    host.core.step({
      type: 'append',
      from: id(2),
      fromDirectoryId: zeroUuid,
      to: id(1),
      term: term(5),
      prevIndex: at(7),
      prevTerm: term(3),
      entries: [entry(8, 5)],
      commitIndex: at(8),
    })
    expect(ready.committedEntries).toEqual([])
    host.finish(ready)
    host.settle()
    expect(host.applied.map(({ index }) => index)).toEqual([8])
  })

  test('stops when a committed entry would be replaced', () => {
    const host = new Host({ entries: [entry(1, 1), entry(2, 1), entry(3, 1)], commit: 2 })
    expect(() => host.log.append([entry(2, 4)])).toThrow('never replaced')
  })
})

test('RaftCore skips a whole term per round trip when logs differ', () => {
  // A thousand entries of term 1 here; the leader has ten terms of other entries there.
  const host = new Host({ entries: Array.from({ length: 1000 }, (_, i) => entry(i + 1, i < 5 ? 1 : 2)) })
  const theirs = new MemoryLog(
    host.durable.snapshot,
    Array.from({ length: 800 }, (_, i) => entry(i + 1, i < 5 ? 1 : 3 + Math.floor(i / 200))),
  )
  let roundTrips = 0
  let prev = 800
  for (;;) {
    roundTrips++
    host.core.step({
      type: 'append',
      from: id(2),
      fromDirectoryId: zeroUuid,
      to: id(1),
      term: term(9),
      prevIndex: at(prev),
      prevTerm: theirs.term(at(prev)) as Term,
      entries: [],
      commitIndex: at(0),
    })
    const answer = host.settle().at(-1)!
    if (answer.type !== 'appendResponse' || answer.rejection === null) break
    prev = new RaftLog(theirs, at(0)).findConflictByTerm(answer.rejection.hintIndex, answer.rejection.hintTerm).index
  }
  expect(prev).toBe(5)
  expect(roundTrips).toBeLessThanOrEqual(3)
})

describe('a member that is told to campaign at once', () => {
  const timeoutNow = (host: Host, lastIndex: number, lastTerm: number) => {
    const envelope = { from: id(2), fromDirectoryId: zeroUuid, to: id(host.core.id), term: term(3) } as const
    host.core.step({ type: 'timeoutNow', ...envelope, lastIndex: at(lastIndex), lastTerm: term(lastTerm) })
    return host.settle()
  }
  const entries = [entry(1, 1), entry(2, 1)]

  test('does so without asking whether it may, and says that it was told', () => {
    const votes = timeoutNow(new Host({ entries }), 2, 1)
    expect(votes).toMatchObject([
      { type: 'vote', term: 4, isTransfer: true },
      { type: 'vote', term: 4, isTransfer: true },
    ])
  })

  test('does not when it lacks what the leader has, or has no vote', () => {
    expect(timeoutNow(new Host({ entries }), 3, 1)).toEqual([])
    expect(timeoutNow(new Host({ entries }), 2, 2)).toEqual([])
    expect(timeoutNow(new Host({ entries, own: 9 }), 2, 1)).toEqual([])
  })

  test('gets votes also from those who hear their leader', () => {
    const ask = (isTransfer: boolean) => {
      const host = new Host()
      const envelope = { fromDirectoryId: zeroUuid, to: id(1) } as const
      const commit = { commitIndex: at(0), commitTerm: term(0) }
      host.core.step({ type: 'heartbeat', from: id(2), term: term(1), ...envelope, ...commit })
      host.settle()
      const last = { lastIndex: at(0), lastTerm: term(0), isTransfer }
      host.core.step({ type: 'vote', from: id(3), term: term(2), ...envelope, ...last })
      return host.settle()
    }
    expect(ask(false)).toEqual([])
    expect(ask(true)).toMatchObject([{ type: 'voteResponse', granted: true }])
  })
})

describe('a voter with a known node id but another directory id (KIP-853)', () => {
  const otherDisk = 'another-disk' as Uuid

  test('is not given the vote that the old directory id got', () => {
    const host = new Host()
    const ask = (fromDirectoryId: Uuid) => {
      const last = { lastIndex: at(0), lastTerm: term(0), isTransfer: false }
      host.core.step({ type: 'vote', from: id(2), fromDirectoryId, to: id(1), term: term(1), ...last })
      return host.settle().map((message) => message.type === 'voteResponse' && message.granted)
    }
    expect([ask(zeroUuid), ask(otherDisk), ask(zeroUuid)]).toEqual([[true], [false], [true]])
  })

  test('does not count towards the majority that elects a leader, commits an entry or keeps the leader', () => {
    const host = new Host()
    host.core.campaign()
    host.settle()
    const from = { from: id(2), fromDirectoryId: otherDisk, to: id(1) } as const
    host.core.step({ type: 'preVoteResponse', ...from, term: term(1), granted: true })
    expect(host.core.role).toBe('preCandidate')
    host.lead()
    host.core.step({ type: 'appendResponse', ...from, term: host.core.term, index: at(1), rejection: null })
    expect(host.core.commitIndex).toBe(0)
    host.acknowledge(3, 1)
    expect(host.core.commitIndex).toBe(1)
    host.settle()
    for (let tick = 0; tick < 11; tick++) {
      host.core.step({ type: 'heartbeatResponse', ...from, term: host.core.term })
      host.core.tick()
      host.settle()
    }
    expect(host.core.role).toBe('follower')
  })
})

describe('a leader and those without a vote', () => {
  const follow = (host: Host, from: number) => {
    const envelope = { from: id(from), fromDirectoryId: zeroUuid, to: id(1), term: term(77) } as const
    host.core.step({ type: 'follow', ...envelope, lastIndex: at(0) })
  }

  test('serves as many as it has room for, whatever their term, and forgets those that fall silent', () => {
    const host = new Host({ config: { maxObservers: 2 } }).lead()
    host.acknowledge(2, 1)
    for (const from of [10, 11, 12]) follow(host, from)
    expect([...host.core.followers.keys()]).toEqual([1, 2, 3, 10, 11])
    expect(host.core.role).toBe('leader')
    for (let tick = 0; tick < 60; tick++) {
      host.core.step({
        type: 'heartbeatResponse',
        from: id(2),
        fromDirectoryId: zeroUuid,
        to: id(1),
        term: host.core.term,
      })
      host.core.tick()
      host.settle()
    }
    expect([...host.core.followers.keys()]).toEqual([1, 2, 3])
    follow(host, 12)
    expect(host.core.progressOf(id(12))).toBeDefined()
  })

  test('bothers them with heartbeats less often than voters', () => {
    const host = new Host().lead()
    host.acknowledge(2, 1)
    follow(host, 10)
    host.settle()
    const sent = Array.from({ length: 9 }, () => {
      host.core.tick()
      return host.settle()
    }).flat()
    const countTo = (to: number) => sent.filter((message) => message.type === 'heartbeat' && message.to === to).length
    expect([countTo(2), countTo(10)]).toEqual([9, 1])
  })

  test('names the leader to who asks a follower', () => {
    const host = new Host()
    const commit = { commitIndex: at(0), commitTerm: term(0) }
    host.core.step({ type: 'heartbeat', from: id(2), fromDirectoryId: zeroUuid, to: id(1), term: term(1), ...commit })
    host.settle()
    follow(host, 10)
    expect(host.settle()).toMatchObject([{ type: 'leaderHint', to: 10, leader: { id: 2 } }])
  })
})

describe('a change of voters', () => {
  test('is refused when more than one comes or goes, nobody is left, or one id would vote twice', () => {
    const host = new Host().lead()
    host.acknowledge(2, 1)
    host.settle()
    const { voters } = host.core.membership
    const change = (next: readonly Voter[]) => {
      const outcome = host.core.changeMembership({ voters: next })
      return outcome.ok ? 'ok' : outcome.reason
    }
    const disk = (of: number, directoryId = zeroUuid): Voter => ({ id: id(of), directoryId })
    expect(change([])).toBe('last-voter')
    expect(change(voters.slice(2))).toBe('too-many')
    expect(change([...voters, disk(4), disk(5)])).toBe('too-many')
    expect(change([...voters, disk(2, 'other' as Uuid)])).toBe('duplicate-voter')
    expect(change([...voters.slice(0, 2), disk(3, 'other' as Uuid)])).toBe('too-many')
    expect(change([...voters, disk(4)])).toBe('not-caught-up')
    expect(change(voters.slice(0, 2))).toBe('ok')
    expect(change(voters.slice(0, 2))).toBe('in-flight')
  })
})

test('RaftCore ignores hints that its leader crashed for a while after one that was wrong', () => {
  const host = new Host({ config: { falseHintTicks: 30 } })
  const hear = () => {
    const commit = { commitIndex: at(0), commitTerm: term(0) }
    host.core.step({ type: 'heartbeat', from: id(2), fromDirectoryId: zeroUuid, to: id(1), term: term(1), ...commit })
    host.settle()
  }
  hear()
  host.core.forgetLeader(id(3))
  expect(host.core.leaderId).toBe(2)
  host.core.forgetLeader(id(2))
  expect(host.core.leaderId).toBe(null)
  hear()
  host.core.forgetLeader(id(2))
  expect(host.core.leaderId).toBe(2)
  for (let tick = 0; tick < 30; tick++) {
    host.core.tick()
    hear()
  }
  host.core.forgetLeader(id(2))
  expect(host.core.leaderId).toBe(null)
})

describe('logs of two histories', () => {
  /** Entries 1 to 3 are common. Each of `terms` adds one, which is `bytes` long. */
  const history = (terms: number[], bytes: number) =>
    [1, 1, 1, ...terms].map((each, i) => entry(i + 1, each, i < 3 ? 1 : bytes))

  /** Runs nodes 1 and 2 against node 3 until all is quiet, after `first` has campaigned. Returns the nodes that stopped. */
  function stoppedWith(majority: Entry[], minority: Entry[], first: number): number[] {
    const hosts = [majority, majority, minority].map(
      (entries, i) => new Host({ own: i + 1, entries: [...entries], commit: entries.length, random: new Prng(i + 1) }),
    )
    const stopped: number[] = []
    const running = () => hosts.filter(({ core }) => !stopped.includes(core.id))
    hosts[first - 1]!.core.campaign()
    for (let round = 0; round < 100; round++) {
      for (const message of running().flatMap((host) => host.settle())) {
        try {
          if (!stopped.includes(message.to)) hosts[message.to - 1]!.core.step(message)
        } catch (error) {
          expect(String(error)).toContain(`node ${message.to} has diverged from the majority's`)
          stopped.push(message.to)
        }
      }
      if (round % 2 === 1) for (const { core } of running()) core.tick()
    }
    const leader = running().find(({ core }) => core.role === 'leader')!
    expect(leader.core.commitIndex).toBeGreaterThan(majority.length)
    expect(leader.applied.slice(0, majority.length)).toEqual(majority)
    return stopped
  }

  describe.each([1, 3])('when node %d campaigns first', (first) => {
    test.each([
      ['is far ahead in an earlier term', history([2, 2], 2), history([1, 1, 1, 1, 1, 1, 1, 1], 3)],
      ['is behind in an earlier term', history([2, 2, 2], 2), history([1], 3)],
      ['has other entries of the same term', history([2, 2], 2), history([2, 2], 3)],
      ['has more entries of the same term', history([2, 2], 2), history([2, 2, 2, 2, 2], 3)],
      ['has a later term, and so wins elections', history([2, 2], 2), history([1, 5], 3)],
    ])('stop only the node that %s', (_name, majority, minority) => {
      expect(stoppedWith(majority, minority, first)).toEqual([3])
    })

    test('stop nobody if one only lacks entries', () => {
      expect(stoppedWith(history([2, 2], 2), history([], 2), first)).toEqual([])
    })
  })
})

describe('a snapshot that the host has assembled', () => {
  const snapshot: Snapshot = { index: at(2), term: term(5), membership: membershipOf(3), data: Buffer.from('state') }

  test('is ignored if its chunks never came, or did not match', () => {
    const { core } = new Host()
    core.snapshotAssembled(snapshot.index, snapshot)
    core.step(chunkOf(snapshot))
    core.snapshotAssembled(snapshot.index, undefined)
    expect([core.lastIndex, core.commitIndex]).toEqual([0, 0])
  })

  test('leaves the entries that have arrived meanwhile', () => {
    const { core, log } = new Host()
    core.step(chunkOf(snapshot))
    log.append([1, 2, 3].map((index) => entry(index, 5)))
    core.snapshotAssembled(snapshot.index, snapshot)
    expect([core.lastIndex, core.commitIndex]).toEqual([3, 2])
  })
})

test('a leader and an observer do not campaign, and a follower hands over no leadership', () => {
  const cores = [new Host().lead().core, new Host({ own: 9 }).core]
  for (const core of cores) core.campaign()
  expect(cores.map(({ role }) => role)).toEqual(['leader', 'follower'])
  expect(new Host().core.transferLeadership(id(2))).toBe('not-leader')
})

test("after a restart, a vote is not repeated for the same node's other disk", () => {
  const hardState = { term: term(1), votedFor: id(2), votedDirectoryId: 'first' as Uuid, commitIndex: at(0) }
  const isGranted = (disk: string) => {
    const core = new RaftCore({
      id: id(1),
      directoryId: zeroUuid,
      config,
      log: new Host().log,
      hardState,
      random: { int: () => 0 },
    })
    const envelope = { from: id(2), fromDirectoryId: disk as Uuid, to: id(1), term: term(1) }
    core.step({ type: 'vote', ...envelope, lastIndex: at(0), lastTerm: term(0), isTransfer: true })
    return core.ready()!.messages.some((message) => message.type === 'voteResponse' && message.granted)
  }
  expect(['first', 'second'].map(isGranted)).toEqual([true, false])
})

test('a leader stops streaming to a follower that the transport cannot reach', () => {
  const host = new Host().lead()
  for (const from of [2, 3]) host.acknowledge(from, 1)
  host.core.reportUnreachable(id(2))
  expect([2, 3].map((each) => host.core.followers.get(id(each))!.state)).toEqual(['probe', 'replicate'])
})

test('a membership is committed as soon as its own entry is', () => {
  const entries: Entry[] = [{ ...entry(1, 1), type: 'config', data: encodeMembership(membershipOf(2)) }]
  expect([0, 1].map((commit) => new Host({ entries, commit }).log.membershipsSinceCommit[0]!.voters.length)).toEqual([
    3, 2,
  ])
})

test.each([
  [1, 'preCandidate'],
  [2, 'preCandidate'],
  [3, 'follower'],
])(
  'a node that entry 2 adds and entry 3 removes campaigns until entry 3 is committed (commit index %i)',
  (commit, role) => {
    const all = membershipOf(3)
    const others = { voters: all.voters.filter((voter) => voter.id !== id(1)) }
    const entries = [others, all, others].map(
      (membership, i): Entry => ({ ...entry(i + 1, 1), type: 'config', data: encodeMembership(membership) }),
    )
    const { core } = new Host({ entries, commit })
    core.campaign()
    expect(core.role).toBe(role)
  },
)

test('a voter whose pre-vote goes unanswered asks those of its contacts for the log that are no voters', () => {
  const host = new Host()
  host.core.setContacts([1, 2, 4].map(id))
  host.core.campaign()
  expect(receiversOf(host.settle(), 'follow')).toEqual([])
  host.core.campaign()
  expect(receiversOf(host.settle(), 'follow')).toEqual([4])
})

test('a leader does not count its own log for a voter that has its id and another disk', () => {
  const others = membershipOf(3).voters.slice(1)
  const entries = [others, [{ id: id(1), directoryId: 'other' as Uuid }, ...others]].map(
    (voters, i): Entry => ({ ...entry(i + 1, 1), type: 'config', data: encodeMembership({ voters }) }),
  )
  const host = new Host({ entries }).lead()
  host.acknowledge(2, 3)
  host.settle()
  expect(host.core.commitIndex).toBe(0)
  host.acknowledge(3, 3)
  host.settle()
  expect(host.core.commitIndex).toBe(3)
})

test('a follower counts as caught up from the tick in which it acknowledges the last entry', () => {
  const host = new Host().lead()
  host.core.tick()
  host.acknowledge(2, 1)
  expect(host.core.followers.get(id(2))!.lastCaughtUpTick).toBe(host.core.ticks)
})

test('a leader sends no more entries once maxInflightBytes are unacknowledged', () => {
  const entries = [1, 2, 3, 4].map((index) => entry(index, 1, 100))
  const host = new Host({ entries, config: { maxBytesPerMessage: 100, maxInflightBytes: 150 } }).lead()
  host.reject(2, 4, 0, 0)
  host.settle()
  host.acknowledge(2, 1)
  const sent = host.settle().flatMap((message) => (message.type === 'append' ? message.entries : []))
  expect(sent.map(({ index }) => index)).toEqual([2, 3])
})

test('a follower waits for electionTicks, however short campaignTicks is', () => {
  const { core } = new Host({ config: { campaignTicks: 3 } })
  while (core.role === 'follower') core.tick()
  expect(core.ticks).toBe(config.electionTicks)
})
