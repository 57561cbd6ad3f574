import { expect, test } from 'vitest'
import { expire } from '../../../../src/operations/backup/expire.ts'
import { bug, memoryArchive, outage, refusal, snapshotAt, topicAt } from './memory-archive.ts'

test.for([
  ['64 refusals', refusal, 64],
  ['an outage', outage, 1],
  ['a bug', bug, 1],
] as const)('an expiry stops deleting after %s', async ([, error, expectedCount]) => {
  const { archive, store, addSnapshot } = memoryArchive()
  for (let timeMs = 1; timeMs <= 70; timeMs++) addSnapshot(timeMs)
  let count = 0
  store.delete = () => {
    count++
    return Promise.reject(error)
  }
  await expect(expire(archive, await archive.readInventory(), snapshotAt(70), 70)).rejects.toBe(error)
  expect(count).toBe(expectedCount)
})

test('the slices of a partition that was added after the oldest snapshot stay', async () => {
  const { archive, objects, addSnapshot, addSlice } = memoryArchive()
  const newest = { topics: [topicAt(20, [0, 1])] }
  addSnapshot(10, { topics: [topicAt(10, [0])] })
  addSnapshot(20, newest)
  const key = addSlice({ partition: 1 })
  await expire(archive, await archive.readInventory(), snapshotAt(20, newest), 15)
  expect(objects.has(key)).toBe(true)
})
