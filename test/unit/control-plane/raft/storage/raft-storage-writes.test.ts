/** The order of `RaftStorage`'s writes, which of them are synced, and what they leave in the store. */
import { describe, expect, test } from 'vitest'
import {
  type LogIndex,
  openMemoryStorage,
  type RaftStorage,
  RaftStorageError,
  replaceLog,
  type Snapshot,
} from '../../../../../src/control-plane/raft/index.ts'
import {
  chunkKey,
  encodeHardState,
  entryKey,
  hardStateKey,
} from '../../../../../src/control-plane/raft/storage/encoding.ts'
import { FileError } from '../../../../../src/foundation/platform/index.ts'
import { entry, hardState, keepChunksOf, membership, ready, snapshot } from './store-fixture.ts'
import { diskFull, settled, WatchedDisk } from './watched-disk.ts'

const entriesFrom = (first: number, count: number) => Array.from({ length: count }, (_, i) => entry(first + i, 1))
const save = (storage: RaftStorage, index: number, keptEntries = 0) =>
  storage.saveSnapshot(index as LogIndex, Buffer.from('own'), keptEntries)

async function install(storage: RaftStorage, incoming: Snapshot): Promise<void> {
  await keepChunksOf(storage, incoming)
  await storage.persist(ready({ snapshot: incoming }))
}

/** Entries 1 to 3, in term 2, after a restart. */
async function filled() {
  const disk = new WatchedDisk()
  await (await disk.open()).persist(ready({ entries: entriesFrom(1, 3), hardState: hardState(2, null) }))
  expect(disk.takeOperations()).toEqual(['sync', 'quorum-state 0', 'sync', 'quorum-state 3'])
  return { disk, storage: await disk.open() }
}

describe('the quorum-state file', () => {
  test('has a vote before the vote counts as stored, and ignores the commit index', async () => {
    const { disk, storage } = await filled()
    storage.noteCommit(hardState(2, null, 1))
    await storage.persist(ready({ hardState: hardState(2, 3, 1) }))
    expect(disk.quorumState?.votedFor).toBe(3)
    await storage.persist(ready({ hardState: hardState(2, 3, 2) }))
    expect(disk.time.pendingCount).toBe(0)
    await storage.close()
    expect(disk.takeOperations()).toEqual(['sync', 'quorum-state 3', 'sync', 'close'])
    expect((await disk.open()).hardState).toEqual(hardState(2, 3, 2))
  })

  test('gives up an entry before the entry is replaced, and never claims more for that', async () => {
    const { disk, storage } = await filled()
    await storage.persist(ready({ entries: [entry(3, 2), entry(4, 2)] }))
    await storage.persist(ready({ entries: [entry(4, 2, 'other')] }))
    expect(disk.takeOperations()).toEqual(['quorum-state 2', 'sync', 'sync'])
  })

  test('lags by at most 100 ms or 255 entries', async () => {
    const { disk, storage } = await filled()
    await storage.persist(ready({ entries: entriesFrom(4, 255) }))
    expect(disk.quorumState?.lastDurableIndex).toBe(3)
    await storage.persist(ready({ entries: entriesFrom(259, 1) }))
    expect([disk.quorumState?.lastDurableIndex, disk.time.pendingCount]).toEqual([259, 0])
    await storage.persist(ready({ entries: entriesFrom(260, 1) }))
    await disk.advance(100)
    expect(disk.quorumState?.lastDurableIndex).toBe(260)
  })

  test('does not delay a close by waiting for a file descriptor', async () => {
    const { disk, storage } = await filled()
    await storage.persist(ready({ entries: [entry(4, 2)] }))
    disk.failNext(new FileError('open', '/raft', 'EMFILE'))
    await storage.close()
    expect(disk.takeOperations()).toEqual(['sync', 'quorum-state 4', 'close'])
  })

  test('must exist once a vote was stored, even if the log is empty', async () => {
    const disk = new WatchedDisk()
    await (await disk.open()).persist(ready({ hardState: hardState(1, 2) }))
    disk.quorumState = undefined
    await expect(disk.open()).rejects.toThrow(/^The file quorum-state is missing/)
    expect(disk.takeOperations().at(-1)).toBe('close')
  })

  test('costs storage in memory no timer', async () => {
    const { time } = new WatchedDisk()
    const storage = await openMemoryStorage({ timers: time, bootstrap: membership })
    await storage.persist(ready({ entries: [entry(1, 1)] }))
    expect(time.pendingCount).toBe(0)
  })
})

describe('a snapshot', () => {
  test('from the leader is synced once, after the quorum-state file has given up the old log', async () => {
    const { disk, storage } = await filled()
    storage.noteCommit(hardState(2, null, 1))
    await install(storage, snapshot(9, 2))
    expect(disk.takeOperations()).toEqual(['write', 'write', 'quorum-state 0', 'sync', 'quorum-state 9'])
  })

  test("of the node's own is synced before entries are deleted, and replaces an older partial one", async () => {
    const { disk, storage } = await filled()
    await keepChunksOf(storage, snapshot(2, 1))
    disk.takeOperations()
    await save(storage, 3)
    expect(disk.takeOperations()).toEqual(['write', 'write', 'sync', 'write', 'reclaim'])
    expect(await disk.keys()).toBe('l3 s3')
  })

  test('leaves nothing of the previous one, also after a restart', async () => {
    const { disk, storage } = await filled()
    for (const index of [1, 2]) await save(storage, index, 1)
    expect(await disk.keys()).toBe('l1 l2 l3 s2')
    const restarted = await disk.open()
    for (const index of [8, 9]) await install(restarted, snapshot(index, 2))
    expect(await disk.keys()).toBe('s9 s9')
  })

  test("that the leader's snapshot overtakes deletes only its own chunks", async () => {
    const { disk, storage } = await filled()
    await keepChunksOf(storage, snapshot(9, 2))
    await Promise.all([save(storage, 2), storage.persist(ready({ snapshot: snapshot(9, 2) }))])
    expect(await disk.keys()).toBe('s9 s9')
  })

  test('that is saved twice at once stays readable', async () => {
    const { disk, storage } = await filled()
    await Promise.all([save(storage, 2), save(storage, 2)])
    expect(await disk.keys()).toBe('l2 l3 s2')
  })

  test.each([0, 2 ** 20 + 1])('of %i bytes from a rescue is found after a restart', async (size) => {
    const { disk, storage } = await filled()
    const rescued = snapshot(9, 2, Buffer.alloc(size, 1))
    await replaceLog(storage, rescued, rescued.term)
    expect((await disk.open()).log.snapshot.data.length).toBe(size)
  })

  test('is not assembled if the store has lost a chunk', async () => {
    const { disk, storage } = await filled()
    await keepChunksOf(storage, snapshot(9, 2))
    disk.values.apply([{ type: 'delete', key: chunkKey(9 as LogIndex, 0) }])
    await expect(storage.assembleSnapshot(9 as LogIndex)).rejects.toThrow(
      'Chunk 0 of the snapshot at index 9 is missing',
    )
    disk.takeOperations()
    expect((await disk.open()).partialSnapshot).toBeUndefined()
    expect([await disk.keys(), disk.takeOperations()]).toEqual(['l1 l2 l3', ['write', 'write']])
  })
})

test('a write begins only when the previous one is durable', async () => {
  const { disk, storage } = await filled()
  const resume = disk.stall()
  for (const index of [4, 5]) void storage.persist(ready({ entries: [entry(index, 2)] }))
  await settled()
  expect(disk.takeOperations()).toEqual(['sync'])
  await resume()
  expect(storage.log.lastIndex).toBe(5)
})

describe('a write to a full disk', () => {
  /** Entry 4 is durable, but not yet in the quorum-state file. The write of entry 5 has failed with `error`. */
  async function failed(error: Error = diskFull(), prepare?: (storage: RaftStorage) => unknown) {
    const { disk, storage } = await filled()
    const events: string[] = []
    storage.setFullDiskPolicy({
      mayWait: () => true,
      onFull: () => events.push('full'),
      onRoom: () => events.push('room'),
    })
    await storage.persist(ready({ entries: [entry(4, 2)] }))
    await prepare?.(storage)
    disk.takeOperations()
    disk.failNext(error)
    const outcome = storage
      .persist(ready({ entries: [entry(storage.log.lastIndex + 1, 2)] }))
      .then(() => 'written', String)
    await settled()
    return { disk, storage, events, outcome }
  }

  test('is repeated once the store has been reopened', async () => {
    const { disk, storage, events, outcome } = await failed()
    disk.hasRoom = false
    await disk.advance(1000)
    expect(disk.takeOperations()).toEqual(['sync', 'close'])
    disk.hasRoom = true
    for (const error of [diskFull(), new RaftStorageError('Cannot open', { cause: diskFull() })]) {
      disk.failNext(error)
      await disk.advance(1000)
      expect(storage.waitsForRoom).toBe(true)
    }
    await disk.advance(1000)
    expect([await outcome, storage.waitsForRoom, events]).toEqual(['written', false, ['full', 'room']])
    await storage.close()
    expect(disk.takeOperations()).toEqual(['reopen', 'reopen', 'reopen', 'sync', 'quorum-state 5', 'close'])
  })

  test('keeps the chunks of a snapshot that is being saved', async () => {
    const { disk, outcome } = await failed(diskFull(), (storage) => install(storage, snapshot(9, 2)))
    disk.values.apply([{ type: 'put', key: chunkKey(10 as LogIndex, 0), value: Buffer.from('own') }])
    await disk.advance(1000)
    expect([await outcome, await disk.keys()]).toEqual(['written', 'l10 s9 s9 s10'])
  })

  const stored = (term: number, votedFor: number | null) =>
    ({ type: 'put', key: hardStateKey, value: encodeHardState(hardState(term, votedFor)) }) as const

  test.each([
    ['lacks the last entry', { type: 'delete', key: entryKey(4 as LogIndex) }, 'lost entries up to 4'],
    ['has another vote', stored(2, 3), 'lost entries up to 4'],
    ['has a later term', stored(3, 1), 'written'],
  ] as const)('checks a reopened store that %s', async (_, change, expected) => {
    const { disk, outcome } = await failed()
    disk.values.apply([change])
    await disk.advance(1000)
    expect(await outcome).toContain(expected)
  })

  test('fails if the store cannot be reopened for another reason', async () => {
    const { disk, outcome } = await failed()
    disk.failNext(new RaftStorageError('In use'))
    await disk.advance(1000)
    expect(await outcome).toContain('In use')
  })

  test('fails when the wait is stopped, and leaves no timer for the quorum-state file', async () => {
    const { disk, storage, outcome } = await failed()
    storage.stopWaiting()
    expect(await outcome).toContain('The disk of the metadata log is full')
    const timerCount = disk.time.pendingCount
    await storage.close()
    expect([disk.takeOperations(), disk.time.pendingCount]).toEqual([['sync', 'close'], timerCount - 1])
  })

  test.each([
    ['the sync failed', diskFull('sync'), undefined],
    ['the disk is broken instead', new FileError('write', '/raft', 'EIO'), undefined],
    ['the node is stopping', diskFull(), (storage: RaftStorage) => storage.stopWaiting()],
  ])('fails at once if %s', async (_, error, prepare) => {
    const { events, outcome } = await failed(error, prepare)
    expect(events).toEqual([])
    expect(await outcome).toContain(error.message)
  })
})
