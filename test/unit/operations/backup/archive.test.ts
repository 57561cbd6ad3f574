import { expect, test } from 'vitest'
import { Archive } from '../../../../src/operations/backup/archive.ts'
import { snapshotKey } from '../../../../src/operations/backup/format/index.ts'
import type { RetryingStore } from '../../../../src/operations/backup/retrying-store.ts'
import { sliceKey } from '../../../../src/storage/tiered/slices/index.ts'

const topicId = 'AAAAAAAAAAAAAAAAAAAAAQ'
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
