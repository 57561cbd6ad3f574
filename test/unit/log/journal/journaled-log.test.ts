import { describe, expect, test, vi } from 'vitest'
import { deferred } from '../../../../src/base/index.ts'
import type { DiskUser } from '../../../../src/log/index.ts'
import { CommitBuilder, commitsOf, entriesOf, noCommit } from '../../../../src/log/journal/format.ts'
import { OpenCommit } from '../../../../src/log/journal/journal.ts'
import { JournaledLog } from '../../../../src/log/journal/journaled-log.ts'
import { defaultJournalLimits as journalLimits } from '../../../../src/log/journal/limits.ts'
import { turn } from '../../../support/condition.ts'

const mebibyte = 2 ** 20

/** A log of one segment. `effects` lists what it has asked of its files and its journal. */
function logWith({ needsSync = true, loadedBytes = 100 } = {}) {
  const effects: string[] = []
  const effect = (name: string) => vi.fn(async (...values: unknown[]) => void effects.push([name, ...values].join(' ')))
  const file = {
    ...{ behindBytes: 0, needsHandle: false, isOpen: true, isWriting: false, copyEnd() {} },
    ...{ writeBehind: effect('write'), writeBehindSync: effect('blocking write') },
  }
  const active = { baseOffset: 0, sizeBytes: loadedBytes, log: file }
  const flusher = {
    ...{ flushedOffset: 1, syncedOffset: 1, unsyncedBytes: 0 },
    ...{ requestCommit: effect('sync'), syncNow: effect('sync'), whenSynced: effect('sync to') },
    ...{ moveWrittenTo: effect('written to'), moveFlushedTo: effect('flushed to') },
  }
  const disk = {
    hasCommits: true,
    route: { choosesOwnSync: vi.fn() },
    turn: vi.fn(async (_: DiskUser) => ({ end: effect('turn of') })),
  }
  const log = { needsSync, isOnline: true, isLive: true, logEndOffset: 1, disk }
  const members = new Set<unknown>()
  const journal = {
    ...{ isUsable: true, enqueue: vi.fn(), noteWanted: vi.fn(), fence: () => effect('fence')() },
    hasEntriesOf: (member: unknown) => members.has(member),
    forget: (member: unknown) => members.delete(member),
  }
  const health = {
    fail: () => Object.assign(log, { isOnline: false }),
    requireOnline: () => expect(log.isOnline, 'offline').toBe(true),
  }
  const environment = {
    journalLimits,
    handles: { isFull: false, wouldForceSync: false },
    writeBehind: { add: vi.fn() },
  }
  const store = { active, segments: [active] }
  const key = Buffer.from('key')
  const journaled = new JournaledLog({ key, log, environment, journal, store, flusher, health } as never)
  const append = (sizeBytes: number) => {
    log.logEndOffset++
    active.sizeBytes += sizeBytes
    file.behindBytes += sizeBytes
    flusher.unsyncedBytes += sizeBytes
  }
  /** Appends, and offers the log a commit of four blocks. Returns the effects since the last call. */
  const commit = async (sizeBytes: number, logCount = 4) => {
    if (sizeBytes > 0) append(sizeBytes)
    const builder = new CommitBuilder(Buffer.alloc(16_384))
    if (!journaled.offer(new OpenCommit(journal as never, builder, logCount))) effects.push('wait')
    for (const written of commitsOf(builder.finish(1, 0, noCommit), 1)) {
      members.add(journaled)
      for (const { position, batches } of entriesOf(written)) effects.push(`entry ${position}+${batches.length}`)
    }
    await turn()
    return effects.splice(0)
  }
  return { journaled, effects, file, active, flusher, disk, log, journal, append, commit, ...environment }
}

describe('a log that needs syncs', () => {
  test('enters each byte once, from where its segment is durable', async () => {
    const { journaled, active, commit, append } = logWith()
    expect([await commit(10), await commit(0)]).toEqual([['entry 100+10'], []])
    journaled.noteSynced(active as never, 105)
    expect(await commit(20)).toEqual(['entry 110+20'])
    append(30)
    journaled.noteSynced(active as never, 150)
    expect(await commit(5)).toEqual(['entry 150+15'])
  })

  test('syncs a segment that is new or was truncated, unless all is flushed', async () => {
    const truncated = logWith()
    truncated.journaled.reset()
    for (const { commit } of [logWith({ loadedBytes: 0 }), truncated])
      expect([await commit(0), await commit(10)]).toEqual([[], ['sync']])
  })

  test('makes no entry in the journal of the directory that it has left', async () => {
    const { journaled, journal, active, commit } = logWith()
    journaled.reset({ ...journal } as never)
    journaled.noteSynced(active as never, 100)
    expect(await commit(10)).toEqual(['sync'])
  })

  test('waits for a commit once, also if the first one has no room', async () => {
    const { journaled, journal, commit } = logWith()
    for (let i = 0; i < 2; i++) journaled.store()
    expect(await commit(20_000)).toEqual(['wait'])
    journaled.store()
    expect(journal.enqueue).toHaveBeenCalledOnce()
  })

  test.each([true, false])('makes background work yield to its commit only if it is live: %s', (isLive) => {
    const { journaled, journal, log, append } = logWith()
    log.isLive = isLive
    append(10)
    const commit = new OpenCommit(journal as never, new CommitBuilder(Buffer.alloc(4096)), 1)
    journaled.offer(commit)
    expect(commit.isAwaited).toBe(isLive)
  })

  test('chooses its route by the size of its recent syncs, until it makes an entry', async () => {
    const { journaled, active, append, commit, disk, file } = logWith()
    for (const sizeBytes of [1000, 500]) {
      append(sizeBytes)
      journaled.noteSynced(active as never, active.sizeBytes)
    }
    append(10)
    file.behindBytes = 0
    await commit(0)
    await commit(20)
    expect(disk.route.choosesOwnSync.mock.calls).toEqual([
      [10, 900, false, 4],
      [20, 0, true, 4],
    ])
  })

  test.each([
    [mebibyte - 1, false, false],
    [mebibyte, true, false],
    [mebibyte, false, true],
  ])('with %i bytes behind, and a write under way: %s, writes at once: %s', async (sizeBytes, isWriting, writes) => {
    const { file, commit } = logWith()
    Object.assign(file, { behindBytes: sizeBytes - 10, isWriting })
    expect(await commit(10)).toEqual([...(writes ? ['write'] : []), 'entry 100+10'])
  })
})

describe('a log without syncs', () => {
  test.each([
    [8191, 4, ['entry 100+8191']],
    [10, 3, ['blocking write', 'written to 2']],
    [8192, 4, ['blocking write', 'written to 2']],
    [65_536, 4, ['blocking write', 'written to 2']],
    [65_537, 4, ['write', 'written to 2']],
    [0, 4, ['blocking write', 'written to 1']],
  ])('stores %i bytes among %i logs by %j', async (sizeBytes, logCount, effects) => {
    expect(await logWith({ needsSync: false }).commit(sizeBytes, logCount)).toEqual(effects)
  })

  test('enters only the bytes that are neither written nor entered', async () => {
    const { commit } = logWith({ needsSync: false })
    expect([await commit(10), await commit(20)]).toEqual([['entry 100+10'], ['entry 110+20']])
  })

  test.each([
    [false, ['write', 'written to 2']],
    [true, ['sync to 2']],
  ])('stores into a closed segment, when no more files may be open: %s, by %j', async (wouldForceSync, effects) => {
    const { commit, file, handles } = logWith({ needsSync: false })
    file.needsHandle = true
    handles.wouldForceSync = wouldForceSync
    expect(await commit(10, 1)).toEqual(effects)
  })

  test.each([10, 100_000])('goes offline if a write of %i bytes fails, and reports nothing stored', async (size) => {
    const { journaled, commit, file, log } = logWith({ needsSync: false })
    for (const write of [file.writeBehind, file.writeBehindSync]) write.mockThrow(new Error('EIO'))
    expect([await commit(size, 1), log.isOnline]).toEqual([[], false])
    file.writeBehind.mockReset()
    journaled.onCommitted(2, false)
    await journaled.writeBehind()
    expect(await commit(10)).toEqual([])
  })
})

test.each([
  [true, 0, 0],
  [true, 100, 1],
  [false, 0, 1],
])('a log with needsSync %s and %i bytes asks %i times to open the journal', (needsSync, loadedBytes, count) => {
  const { journaled, journal } = logWith({ needsSync, loadedBytes })
  journal.isUsable = false
  journaled.store()
  expect(journal.noteWanted).toHaveBeenCalledTimes(count)
})

test.each([true, false])('a segment stays closed if no file may be opened and its log needs syncs: %s', (needsSync) => {
  const { journaled, handles } = logWith({ needsSync })
  expect(journaled.staysClosed).toBe(false)
  handles.isFull = true
  expect(journaled.staysClosed).toBe(needsSync)
})

test('a log queues for a late write once until its turn, and writes nothing if nothing is behind', async () => {
  const { journaled, writeBehind, effects } = logWith()
  for (const count of [1, 2]) {
    for (let i = 0; i < 3; i++) journaled.noteBehind()
    await journaled.writeBehind()
    expect([writeBehind.add.mock.calls.length, effects]).toEqual([count, []])
  }
})

describe('a log with 2 MiB that are not synced', () => {
  test.each([true, false])('syncs in a turn of the disk, one at a time (needsSync: %s)', async (needsSync) => {
    const { commit, flusher, disk } = logWith({ needsSync })
    const syncing = deferred<undefined>()
    flusher.whenSynced.mockReturnValueOnce(syncing.promise)
    flusher.unsyncedBytes = 2 * mebibyte - 2
    for (let i = 0; i < 3; i++) await commit(1, 1)
    expect(flusher.whenSynced.mock.calls).toEqual([[3]])
    expect(disk.turn.mock.lastCall![0]).toEqual({ use: 'flush', backlog: 1, limit: 4 * mebibyte })
    syncing.resolve(undefined)
    await turn()
    expect(await commit(1, 1)).toEqual(expect.arrayContaining([`turn of ${2 * mebibyte}`, 'sync to 5']))
  })

  test.each([{ unsyncedBytes: 0 }, { syncedOffset: 2 }])('does not sync if its turn finds %j', async (change) => {
    const { commit, flusher } = logWith()
    flusher.unsyncedBytes = 2 * mebibyte
    const effects = commit(1)
    Object.assign(flusher, change)
    expect(await effects).toEqual(['entry 100+1', 'turn of 0'])
  })

  test('does not sync on a disk without commits', async () => {
    const { commit, flusher, disk } = logWith()
    flusher.unsyncedBytes = 2 * mebibyte
    disk.hasCommits = false
    expect(await commit(1)).toEqual(['entry 100+1'])
  })
})

describe("a log's part of a checkpoint", () => {
  test.each([
    [true, 1, true, ['sync to 2', 'write'], 30],
    [true, 2, false, [], 0],
    [false, 1, true, ['write'], 0],
  ])('with needsSync %s, synced to %i and open: %s, is %j', async (needsSync, synced, isOpen, expected, sizeBytes) => {
    const { journaled, commit, flusher, file, effects } = logWith({ needsSync })
    await commit(10)
    const step = journaled.checkpointStep()
    await commit(20)
    flusher.syncedOffset = synced
    file.isOpen = isOpen
    expect([await step(), effects]).toEqual([sizeBytes, expected])
  })

  test('is nothing after a fence, which may have truncated the promised records', async () => {
    const { journaled, commit, effects } = logWith()
    await commit(10)
    const step = journaled.checkpointStep()
    await journaled.fenced(async () => effects.splice(0))
    expect([await step(), effects]).toEqual([0, []])
  })
})

describe.each([
  ['with entries', true, ['sync', 'fence']],
  ['without entries', false, ['write']],
])('a log %s', (_, hasEntries, before) => {
  async function appendedLog() {
    const parts = logWith()
    await parts[hasEntries ? 'commit' : 'append'](10)
    return parts
  }

  test('stores its batches before its files change, and makes no entry meanwhile', async () => {
    const { journaled, journal, commit } = await appendedLog()
    const seen = await journaled.fenced(async () => [await commit(10), journaled.mayWriteBehind])
    expect(seen).toEqual([[...before, 'sync'], false])
    expect([journal.hasEntriesOf(journaled), journaled.mayWriteBehind]).toEqual([false, true])
  })

  test('changes no file and cancels no entry while it is offline', async () => {
    const { journaled, log, effects } = await appendedLog()
    log.isOnline = false
    await expect(journaled.fenced(async () => {})).rejects.toThrow('offline')
    expect(effects).not.toContain('fence')
  })

  test('leaves the journal at once, and cancels any entries later', async () => {
    const { journaled, journal, effects } = await appendedLog()
    const cancel = journaled.leave()
    expect([journal.hasEntriesOf(journaled), effects]).toEqual([false, []])
    await cancel()
    expect(effects).toEqual(hasEntries ? ['fence'] : [])
  })
})
