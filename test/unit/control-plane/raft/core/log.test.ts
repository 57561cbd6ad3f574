/** A member's log: its unwritten entries, its snapshots, and the writes that it asks for. */
import { describe, expect, test } from 'vitest'
import { contradicts } from '../../../../../src/control-plane/raft/core/divergence.ts'
import type { AppendMessage } from '../../../../../src/control-plane/raft/core/types.ts'
import { type Entry, encodeMembership, MemoryLog, RaftLog } from '../../../../../src/control-plane/raft/index.ts'
import { at, chunkOf, entry, Host, membershipOf, messageOf, snapshotAt, term } from './host.ts'

const compacted = () => new RaftLog(new MemoryLog(snapshotAt(3, 2), [entry(4, 2)]), at(3))

describe('RaftLog', () => {
  test('replaces unwritten entries from the first conflict on, and all of them by a snapshot', () => {
    const log = compacted()
    log.append([entry(5, 2), entry(6, 2), entry(7, 2)])
    log.maybeAppend(at(3), term(2), [entry(4, 2), entry(5, 2), entry(6, 3)])
    expect(log.unstableEntries).toEqual([entry(5, 2), entry(6, 3)])
    log.restore(snapshotAt(9, 4))
    expect([log.lastIndex, log.unstableEntries]).toEqual([9, []])
  })

  test('takes the voters from its snapshot, not from the entries kept below it', () => {
    const old: Entry = { ...entry(2, 1), type: 'config', data: encodeMembership(membershipOf(1)) }
    const log = new RaftLog(new MemoryLog(snapshotAt(3, 1), [entry(1, 1), old, entry(3, 1)]), at(3))
    expect(log.membership).toEqual(membershipOf(3))
  })

  test('ends the search for a conflict at the first compacted entry', () => {
    expect(compacted().findConflictByTerm(at(4), term(1))).toEqual({ index: 2, term: 0 })
  })

  test.each([
    [{ prevIndex: 2, prevTerm: 2 }, false],
    [{ prevIndex: 2, prevTerm: 3 }, true],
    [{ prevIndex: 4, prevTerm: 2, prevCrc: 7 }, true],
  ])('with a snapshot of term 2 is contradicted by an append after %j: %s', (fields, expected) => {
    expect(contradicts(messageOf(2, 'append', fields) as AppendMessage, compacted())).toBe(expected)
  })
})

test('MemoryLog keeps the later entries through repeated compactions', () => {
  const log = new MemoryLog(snapshotAt(3, 1), [entry(1, 1), entry(2, 1), entry(3, 1), entry(4, 1)])
  for (const index of [2, 3, 1]) log.compact(at(index))
  expect([log.firstIndex, log.lastIndex, log.entry(at(4))]).toEqual([4, 4, entry(4, 1)])
})

describe("a leader's snapshot", () => {
  const snapshot = snapshotAt(2, 5)
  const entries = [entry(1, 5), entry(2, 5)]

  test.each([
    ['heartbeat', { commitIndex: 2, commitTerm: 5 }],
    ['append', { prevIndex: 2, prevTerm: 5, commitIndex: 2 }],
    ['snapshotChunk', chunkOf(snapshot)],
  ] as const)('is not stored once a message of the type %s has committed its entries', (type, fields) => {
    const host = new Host()
    host.core.step(chunkOf(snapshot))
    host.step(2, 'append', { entries })
    host.step(2, type, fields)
    expect(host.core.ready()).toMatchObject({ snapshotChunks: [], committedEntries: entries })
  })

  test('is received again if its chunks did not match, and synced before it is acknowledged', () => {
    const { core } = new Host()
    for (const assembled of [undefined, snapshot]) {
      core.step(chunkOf(snapshot))
      expect(core.ready()?.snapshotChunks).toHaveLength(1)
      core.advance()
      core.snapshotAssembled(snapshot.index, assembled)
    }
    expect(core.ready()).toMatchObject({ snapshot, mustSync: true, sendsFirst: false, messages: [{ index: 2 }] })
  })

  test('is acknowledged to nobody if the leader was lost meanwhile', () => {
    const host = new Host()
    host.core.step(chunkOf(snapshot))
    expect(host.receive(3, 'heartbeatResponse', { term: 6 })).toEqual([])
    expect(host.durable.snapshot.index).toBe(2)
  })
})

test('entries are synced, a heartbeat is not, and only a leader sends before its write', () => {
  const follower = new Host({ term: 1 })
  follower.step(2, 'heartbeat')
  expect(follower.core.ready()).toMatchObject({ mustSync: false })
  follower.core.advance()
  follower.step(2, 'append', { entries: [entry(1, 1)] })
  expect(follower.core.ready()).toMatchObject({ mustSync: true, sendsFirst: false })
  const { core } = new Host().lead()
  core.propose([{ type: 'data', data: Buffer.alloc(1) }])
  expect(core.ready()).toMatchObject({ mustSync: true, sendsFirst: true })
})
