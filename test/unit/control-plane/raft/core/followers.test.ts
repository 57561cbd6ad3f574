/** The messages that a leader sends to its followers, tested through `RaftCore`. */
import { describe, expect, test } from 'vitest'
import type { Message, RaftConfig } from '../../../../../src/control-plane/raft/index.ts'
import { zeroUuid } from '../../../../../src/foundation/base/index.ts'
import { at, entry, Host, id, membershipOf, receiversOf, snapshotAt } from './host.ts'

/** Leads term 2, which begins with entry 6. */
function leader(config: Partial<RaftConfig> = {}): Host {
  return new Host({ entries: [1, 2, 3, 4, 5].map((index) => entry(index, 1)), config }).lead()
}

/** Node 2 has the whole log, so it is committed. */
function established(config: Partial<RaftConfig> = {}): Host {
  const host = leader(config)
  host.receive(2, 'appendResponse', { index: 6 })
  return host
}

function propose(host: Host, count: number): Message[] {
  host.core.propose(Array.from({ length: count }, () => ({ type: 'data', data: Buffer.alloc(10) })))
  return host.settle()
}

/** The indexes in each append that has entries. */
function appended(messages: readonly Message[]): number[][] {
  return messages
    .map((message) => (message.type === 'append' ? message.entries.map(({ index }) => index) : []))
    .filter(({ length }) => length > 0)
}

const rejected = (index: number, hintIndex: number) => ({ index, rejection: { hintIndex, hintTerm: 0 } })

describe('appends', () => {
  test('fill maxInflightBytes, and each acknowledgement makes room for as much as it covers', () => {
    const host = established({ maxBytesPerMessage: 20, maxInflightBytes: 40 })
    expect(appended(propose(host, 10)).join(' ')).toBe('7,8 9,10')
    expect(appended(host.receive(2, 'appendResponse', { index: 8 })).join(' ')).toBe('11,12')
    host.core.reportUnreachable(id(2))
    expect(appended(host.receive(2, 'appendResponse', { index: 8 })).join(' ')).toBe('9,10 11,12')
  })

  test('ignore responses that are out of date', () => {
    const host = established()
    const progress = host.core.progressOf(id(2))
    expect(host.receive(2, 'appendResponse', rejected(6, 2))).toEqual([])
    propose(host, 1)
    host.core.reportUnreachable(id(2))
    expect(host.receive(2, 'appendResponse', rejected(9, 2))).toEqual([])
    expect(host.receive(2, 'appendResponse', { index: 5 })).toEqual([])
    expect(progress).toMatchObject({ state: 'probe', matchIndex: 6, nextIndex: 7 })
  })

  test('continue after the last entry that the follower acknowledges', () => {
    const host = leader({ maxBytesPerMessage: 1, maxInflightCount: 1 })
    expect(appended(host.receive(2, 'appendResponse', { index: 1 }))).toEqual([[2]])
    expect(appended(host.receive(2, 'appendResponse', { index: 3 }))).toEqual([[4]])
  })

  test("begin where a new observer's log ends, whatever it claims later", () => {
    const host = established()
    for (const lastIndex of [3, 1]) host.receive(8, 'follow', { lastIndex })
    host.receive(9, 'follow', { lastIndex: host.core.lastIndex + 1 })
    expect([8, 9].map((node) => host.core.progressOf(id(node))?.nextIndex)).toEqual([4, 8])
  })

  test('tell an observer the voters even before the first commit', () => {
    const host = leader()
    host.core.admit(id(9), zeroUuid)
    expect(host.settle()).toMatchObject([{ to: 9, entries: [{ type: 'config' }] }])
  })
})

describe('heartbeats', () => {
  test('go to voters every heartbeatTicks and to observers twice in a timeout, counted from the election', () => {
    const host = established({ heartbeatTicks: 2, electionTicks: 8 })
    host.tick(3)
    host.receive(2, 'heartbeatResponse', { term: 3 })
    host.lead().receive(9, 'follow')
    const rounds = Array.from({ length: 6 }, () => receiversOf(host.tick(1), 'heartbeat').join())
    expect(rounds).toEqual(['', '2,3', '', '2,3,9', '', '2,3'])
  })

  test('end for an observer after four silent timeouts, but not for a voter with a new disk', () => {
    const host = established()
    host.receive(3, 'follow', { fromDirectoryId: 'new' })
    host.receive(9, 'follow')
    host.tick(5, [2])
    host.receive(9, 'follow')
    host.tick(39, [2])
    expect([...host.core.followers.keys()]).toEqual([1, 2, 3, 9])
    host.tick(1, [2])
    expect([...host.core.followers.keys()]).toEqual([1, 2, 3])
  })

  test('keep an idle follower caught up', () => {
    const host = established()
    host.tick(4, [2, 3])
    expect([2, 3].map((node) => host.core.progressOf(id(node))?.lastCaughtUpTick)).toEqual([3, 0])
  })
})

describe('a snapshot for a follower', () => {
  function compact(host: Host, snapshotIndex: number, baseIndex: number): Host {
    host.durable.replaceSnapshot(snapshotAt(snapshotIndex, 1))
    host.durable.compact(at(baseIndex))
    return host
  }

  /** Node 3 has been sent the first chunk of the snapshot at 4. */
  function sending(): Host {
    const host = compact(established({ maxSnapshotChunkBytes: 2 }), 4, 2)
    expect(host.receive(3, 'appendResponse', rejected(5, 0))).toMatchObject([{ type: 'snapshotChunk', offset: 0 }])
    return host
  }

  test('goes on only for a response that asks for another of its chunks', () => {
    const host = sending()
    expect(host.receive(2, 'snapshotChunkResponse', { index: 4, nextOffset: 2 })).toEqual([])
    expect(host.receive(3, 'snapshotChunkResponse', { index: 3, nextOffset: 2 })).toEqual([])
    expect(host.receive(3, 'snapshotChunkResponse', { index: 4, nextOffset: 6 })).toEqual([])
    expect(host.receive(3, 'appendResponse', rejected(4, 0))).toEqual([])
    expect(host.core.progressOf(id(3))?.nextIndex).toBe(5)
    host.core.reportSnapshotFailed(id(9))
    expect(host.receive(3, 'snapshotChunkResponse', { index: 4, nextOffset: 2 })).toMatchObject([{ offset: 2 }])
  })

  test('ends as soon as the log can serve the follower', () => {
    const host = sending()
    expect(host.receive(3, 'appendResponse', { index: 1 })).toEqual([])
    expect(appended(host.receive(3, 'appendResponse', { index: 2 }))).toEqual([[3, 4, 5, 6]])
    expect(host.receive(3, 'snapshotChunkResponse', { index: 4, nextOffset: 2 })).toEqual([])
  })

  test('is followed by a newer one if the log was compacted meanwhile', () => {
    expect(compact(sending(), 5, 5).receive(3, 'appendResponse', { index: 4 })).toMatchObject([
      { header: { index: 5 } },
    ])
  })

  test('waits while the follower is silent', () => {
    const host = established()
    host.receive(3, 'appendResponse', { index: 1 })
    host.core.reportUnreachable(id(3))
    compact(host, 4, 4).tick(10, [2])
    expect(receiversOf(propose(host, 1), 'snapshotChunk')).toEqual([])
    expect(receiversOf(host.receive(3, 'heartbeatResponse'), 'snapshotChunk')).toEqual([3])
  })
})

test('a follower that acknowledges more than the log holds is told to stop only by a leader that has committed', () => {
  expect(leader().receive(2, 'appendResponse', { index: 7 })).toEqual([])
  const host = established()
  expect(host.receive(2, 'appendResponse', { index: 7 })).toMatchObject([{ to: 2, isDiverged: true }])
  expect(host.core.progressOf(id(2))).toMatchObject({ state: 'probe', isDiverged: true })
  host.acknowledge(2, 6)
  expect(host.core.progressOf(id(2))).toMatchObject({ state: 'replicate', isDiverged: false })
})

test("a node with the leader's id and another disk does not replace the leader's own progress", () => {
  const host = leader()
  expect(host.receive(1, 'follow', { fromDirectoryId: 'other' })).toEqual([])
  host.acknowledge(2, 6)
  expect(host.core.commitIndex).toBe(6)
})

test('removing a voter at once commits what the smaller majority has, although another voter lags', () => {
  const host = new Host({ voters: 4 }).lead()
  propose(host, 1)
  host.acknowledge(2, 2)
  host.acknowledge(4, 1)
  expect(host.core.commitIndex).toBe(1)
  host.core.changeMembership(membershipOf(3))
  expect(host.core.commitIndex).toBe(2)
})
