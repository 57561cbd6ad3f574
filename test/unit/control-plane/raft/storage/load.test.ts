/** Stores in which every value has a valid checksum, but the values do not fit together. */
import { expect, test } from 'vitest'
import { type LogIndex, MemoryStore } from '../../../../../src/control-plane/raft/index.ts'
import {
  chunkKey,
  crcOf,
  encodeChunkBytes,
  encodeEntry,
  encodeHardState,
  encodeManifest,
  encodePartialHeader,
  entryKey,
  formatKey,
  hardStateKey,
  manifestKey,
  manifestOf,
  partialKey,
  seal,
} from '../../../../../src/control-plane/raft/storage/encoding.ts'
import { loadState } from '../../../../../src/control-plane/raft/storage/load.ts'
import { entry, hardState, snapshot } from './store-fixture.ts'

/** Without a value, the key is deleted. */
type Change = readonly [key: Buffer, value?: Buffer]

const at = (index: number) => entryKey(index as LogIndex)
const chunkOf = (index: number, chunk: number, text: string): Change => [
  chunkKey(index as LogIndex, chunk),
  encodeChunkBytes(Buffer.from(text)),
]
const entries: Buffer[] = []
for (const index of [1, 2, 3, 4]) entries.push(encodeEntry(entry(index, 2), index === 1 ? 0 : crcOf(entries.at(-1)!)))
const crcAt = (index: number) => crcOf(entries[index - 1]!)
const manifest = (term: number, crc: number): Change => [
  manifestKey,
  encodeManifest(manifestOf(snapshot(2, term), crc)),
]

/** Entries 1 to 4 of term 2, all committed, and a snapshot at 2. */
function storeWith(changes: readonly Change[]): MemoryStore {
  const store = new MemoryStore()
  const all: Change[] = [
    [formatKey, seal([1, 1])],
    [hardStateKey, encodeHardState(hardState(2, 1, 4))],
    manifest(2, crcAt(2)),
    chunkOf(2, 0, 'state 2'),
    ...entries.map((value, index): Change => [at(index + 1), value]),
    ...changes,
  ]
  store.apply(all.map(([key, value]) => (value === undefined ? { type: 'delete', key } : { type: 'put', key, value })))
  return store
}

test.each<[string, Change[]]>([
  ['The format version is missing', [[formatKey]]],
  ['made by a newer version', [[formatKey, seal([1, 2])]]],
  ['The hard state (term and vote) is missing', [[hardStateKey]]],
  ['The snapshot manifest is missing', [[manifestKey]]],
  ['Entry 3 is missing or misplaced', [[at(3)]]],
  ['Entry 3 is missing or misplaced', [[at(1)], [at(2)], [at(3), entries[3]!]]],
  ['of entry 3', [[at(3), Buffer.from('damaged value')]]],
  ['Entries 3 to 3 are missing', [[at(1)], [at(2)], [at(3)]]],
  ['Entry 4 does not follow', [[at(4), encodeEntry(entry(4, 2), 7)]]],
  ['Entry 3 does not follow', [[at(1)], [at(2)], manifest(2, 7)]],
  ['Entry 4 has a lower term', [[at(4), encodeEntry(entry(4, 1), crcAt(3))]]],
  ['Entry 2 is not the one that the snapshot ends with', [manifest(1, crcAt(2))]],
  ['Entry 2 is not the one that the snapshot ends with', [manifest(2, 7)]],
  ['The log ends at entry 1, before its snapshot', [[at(2)], [at(3)], [at(4)]]],
  ['Entries 4 to 4, which were committed, are missing', [[at(4)]]],
  ['The term 1 is older', [[hardStateKey, encodeHardState(hardState(1, 1, 4))]]],
  ['does not match', [chunkOf(2, 0, 'state 9')]],
])('a Raft log is refused with "%s" (%#)', async (message, changes) => {
  await expect(loadState(storeWith(changes), undefined, false)).rejects.toThrow(message)
})

test.each([
  ['The term is 2, and was 3 before', { term: 3 }],
  ['The vote of term 2 is missing', { votedFor: 3 }],
  ['Entries 5 to 5 are missing', { lastDurableIndex: 5 }],
  ['Entry 4 is older', { lastDurableCrc: 7 }],
  ['Entry 2 is older', { lastDurableIndex: 2 }],
])('a Raft log that lags behind its quorum-state file is refused as damaged: %s', async (message, change) => {
  const recordedState = { term: 2, votedFor: 1, lastDurableIndex: 4, lastDurableCrc: crcAt(4), ...change }
  const loading = loadState(storeWith([[at(1)], [at(2)]]), recordedState as never, true)
  await expect(loading).rejects.toMatchObject({ message: expect.stringContaining(message), isDamage: true })
})

test.each([
  ['is kept', 5, 4, 2],
  ['loses a chunk beyond its size', 5, 3, 1],
  ['is dropped once the log has committed its index', 4, 4, undefined],
])('a partly received snapshot %s', async (_, index, totalBytes, chunkCount) => {
  const header = encodePartialHeader({ ...snapshot(index, 2), totalBytes, dataCrc: 0 })
  const chunks = [chunkOf(index, 0, 'ab'), chunkOf(index, 1, 'cd')]
  const store = storeWith([[partialKey, header], ...chunks])
  expect((await loadState(store, undefined, false)).partial?.chunkCount).toBe(chunkCount)
  const left = await Promise.all([partialKey, ...chunks.map(([key]) => key)].map((key) => store.get(key)))
  expect(left.filter(Boolean)).toHaveLength(chunkCount === undefined ? 0 : 1 + chunkCount)
})

test('a partly received snapshot ends before a missing chunk', async () => {
  const header = encodePartialHeader({ ...snapshot(5, 2), totalBytes: 6, dataCrc: 0 })
  const store = storeWith([[partialKey, header], chunkOf(5, 0, 'ab'), chunkOf(5, 2, 'ef')])
  expect((await loadState(store, undefined, false)).partial).toMatchObject({ chunkCount: 1, bytes: 2 })
})

test.each<[RegExp, Change]>([
  [/Only 0 of 1 chunks.*backup/, [chunkKey(2 as LogIndex, 0)]],
  [/Checksum of the snapshot.*backup/, chunkOf(2, 0, 'state 9')],
  [/Checksum of the hard state.*backup/, [hardStateKey, Buffer.from('damaged value')]],
])('%s counts as damage', async (message, change) => {
  const loading = loadState(storeWith([change]), undefined, false)
  await expect(loading).rejects.toMatchObject({ message: expect.stringMatching(message), isDamage: true })
})

test('a store that was never formatted counts as damage', async () => {
  await expect(loadState(new MemoryStore(), undefined, false)).rejects.toMatchObject({ isDamage: true })
})
