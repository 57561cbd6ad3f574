import { expect, test } from 'vitest'
import {
  inventoryOf,
  Listing,
  SliceSet,
  sliceKey,
  snapshotKey,
} from '../../../../src/operations/backup/format/index.ts'

const topicId = 'AAAAAAAAAAAAAAAAAAAAAQ'
const objectAt = (firstOffset: number, generation = 0, sizeBytes = 10) => {
  const name = { topicId, partition: 0, generation, firstOffset, endOffset: firstOffset + 1 }
  return { key: sliceKey('shop', { ...name, leaderEpoch: -1, maxTimestamp: 2 ** 62 }), sizeBytes, modifiedMs: 7 }
}

test('a listing takes pages in any order and twice, and an inventory ignores later changes', () => {
  const listing = new Listing('shop')
  listing.add([objectAt(0, 10), objectAt(2), { key: 'shop/notes.txt', sizeBytes: 1, modifiedMs: 1 }])
  listing.add([objectAt(0, 2), objectAt(1), objectAt(2)])
  const before = listing.inventory()
  listing.delete(objectAt(1).key)
  listing.add([objectAt(2, 0, 99)])
  const after = listing.inventory()
  expect(before.of(topicId, 0)).toMatchObject([objectAt(1), objectAt(2), objectAt(0, 2), objectAt(0, 10)])
  expect(after.of(topicId, 0)).toMatchObject([objectAt(2, 0, 99), objectAt(0, 2), objectAt(0, 10)])
  expect([before, after].map((each) => each.hasSlice(objectAt(1).key))).toEqual([true, false])
})

test('a set of slices finds its members in a later listing', () => {
  const slicesAt = (...offsets: number[]) =>
    inventoryOf(
      'shop',
      offsets.map((offset) => objectAt(offset)),
    ).of(topicId, 0)
  const set = new SliceSet()
  set.add(slicesAt(0, 1, 2)[1]!)
  expect(slicesAt(1, 2, 3).map((slice) => set.has(slice))).toEqual([true, false, false])
})

test('a listing forgets a deleted snapshot, and builds no new table for a partition that has not changed', () => {
  const listing = new Listing('shop')
  const key = snapshotKey('shop', 1, '')
  listing.add([objectAt(0), { key, sizeBytes: 1, modifiedMs: 1 }])
  const [table] = listing.inventory().tables.values()
  listing.delete(key)
  const { tables, snapshots } = listing.inventory()
  expect(snapshots).toEqual([])
  expect([...tables.values()][0]).toBe(table)
})
