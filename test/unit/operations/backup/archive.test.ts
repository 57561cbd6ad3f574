import { expect, test } from 'vitest'
import { Archive } from '../../../../src/operations/backup/archive.ts'
import { DamagedObjectError, snapshotKey } from '../../../../src/operations/backup/format/index.ts'
import type { RetryingStore } from '../../../../src/operations/backup/retrying-store.ts'
import { sliceKey } from '../../../../src/storage/tiered/slices/index.ts'
import { bug, memoryArchive, refusal, topicId } from './memory-archive.ts'

const keyAt = (firstOffset: number) => {
  const topicPartition = { topicId, partition: 0, generation: 0 }
  return sliceKey('shop', {
    ...topicPartition,
    firstOffset,
    endOffset: firstOffset + 1,
    leaderEpoch: 0,
    maxTimestamp: 1,
  })
}

test("a large backup is listed only now and then, or after another job's snapshot, and shows this job's changes", async () => {
  const keys = new Set(Array.from({ length: 20_000 }, (_, offset) => keyAt(offset)))
  let listings = 0
  const store: Pick<RetryingStore, 'put' | 'delete' | 'list'> = {
    put: async (key) => void keys.add(key),
    delete: async (key) => void keys.delete(key),
    async list(prefix) {
      if (prefix === 'shop/') listings++
      return [...keys].filter((key) => key.startsWith(prefix)).map((key) => ({ key, sizeBytes: 0, modifiedMs: 0 }))
    },
  }
  const archive = new Archive(store as RetryingStore, 'shop')
  await archive.currentInventory()
  await archive.put(keyAt(20_000), [])
  await archive.put(snapshotKey('shop', 1, ''), [])
  await archive.delete(keyAt(0))
  const { of, snapshots } = await archive.currentInventory()
  const slices = of(topicId, 0)
  expect([listings, snapshots.length, slices[0]!.firstOffset, slices.at(-1)!.firstOffset]).toEqual([1, 1, 1, 20_000])
  await archive.currentInventory()
  expect(listings).toBe(2)
  keys.add(snapshotKey('shop', 2, ''))
  await archive.currentInventory()
  expect(listings).toBe(3)
})

test('a large backup knows of a slice that was written during its listing', async () => {
  const { archive, store } = memoryArchive()
  store.list = async (prefix) => {
    if (prefix !== 'shop/') return []
    await archive.put(keyAt(20_000), [])
    return Array.from({ length: 20_000 }, (_, offset) => ({ key: keyAt(offset), sizeBytes: 0, modifiedMs: 0 }))
  }
  await archive.readInventory()
  expect((await archive.currentInventory()).hasSlice(keyAt(20_000))).toBe(true)
})

test("a damaged snapshot is no loss if another job's snapshot includes it", async () => {
  const { archive, addSnapshot, damage } = memoryArchive()
  addSnapshot(1)
  const included = addSnapshot(2)
  const newest = addSnapshot(3, { previous: [included] }, '0000000a')
  damage(included)
  const { parts, damaged } = await archive.viewAt(await archive.listSnapshots())
  expect([[...parts.keys()], damaged.size]).toEqual([[newest], 0])
})

test('eight unreadable objects in a row count as damaged, and the ninth as a fault of the store', async () => {
  const { archive, store } = memoryArchive()
  store.get = () => Promise.reject(refusal)
  for (let offset = 0; offset < 8; offset++)
    await expect(archive.read(keyAt(offset))).rejects.toThrow(DamagedObjectError)
  await expect(archive.read(keyAt(8))).rejects.toBe(refusal)
})

test('a bug in a read does not pass for damage', async () => {
  const { archive, store } = memoryArchive()
  store.get = () => Promise.reject(bug)
  await expect(archive.read(keyAt(0))).rejects.toBe(bug)
})
