import { expect, test } from 'vitest'
import { createRealPlatform, type ObjectStore } from '../../../../src/foundation/platform/index.ts'
import { holeRemarks } from '../../../../src/operations/backup/restored-holes.ts'
import {
  findBackup,
  lastSnapshotWith,
  rangesOf,
  SlicePlanner,
} from '../../../../src/operations/backup/stored-backup.ts'
import { memoryArchive, refusal, topicAt, topicId } from './memory-archive.ts'

const { timers } = createRealPlatform()
const find = (store: ObjectStore, more: { untilMs?: number; clusterId?: string } = {}) =>
  findBackup({ store, topics: [], ...more }, timers)

test('a location whose only snapshot vanishes between two listings has no backup', async () => {
  const { store, objects, addSnapshot } = memoryArchive()
  addSnapshot(1)
  const { list } = store
  store.list = (prefix) => list(prefix).finally(() => objects.clear())
  await expect(find(store)).rejects.toThrow('has no finished backup')
})

test("another cluster's backup is not chosen because the wanted one cannot be listed", async () => {
  const { store, objects, addSnapshot } = memoryArchive()
  addSnapshot(1)
  const clusterId = 'c'.repeat(22)
  objects.set(`${clusterId}/cluster/snapshot`, Buffer.alloc(0))
  const { list } = store
  store.list = (prefix) => (prefix.startsWith(clusterId) ? Promise.reject(refusal) : list(prefix))
  await expect(find(store)).rejects.toBe(refusal)
  await expect(find(store, { clusterId })).rejects.toBe(refusal)
  expect((await find(store, { clusterId: 'shop' })).snapshot.timeMs).toBe(1)
})

test('no earlier snapshot is suggested if none that can be read has the topic', async () => {
  const { store, addSnapshot, damage } = memoryArchive()
  damage(addSnapshot(1, { topics: [topicAt(1, [0])] }))
  for (const timeMs of [2, 3]) addSnapshot(timeMs)
  expect(await lastSnapshotWith(await find(store), () => true)).toBeUndefined()
})

test('--until keeps a partition that the next snapshot lacks', async () => {
  const { store, addSnapshot } = memoryArchive()
  addSnapshot(10, { topics: [topicAt(10, [0, 0])] })
  addSnapshot(20, { topics: [topicAt(20, [0])] })
  expect((await find(store, { untilMs: 15 })).topics[0]!.partitions).toHaveLength(2)
})

test('--until takes no record after a damaged slice as proof that a new topic existed', async () => {
  const { store, addSnapshot, addSlice, damage } = memoryArchive()
  addSnapshot(10)
  addSnapshot(20, { topics: [topicAt(20, [1])] })
  damage(addSlice({ timestamp: 18 }))
  expect((await find(store, { untilMs: 15 })).caveats).toEqual([expect.stringContaining('orders is not restored')])
})

test('--until names a topic that was deleted before the next snapshot', async () => {
  const { store, addSnapshot } = memoryArchive()
  addSnapshot(10, { topics: [topicAt(10, [0])] })
  addSnapshot(20, { deletedTopics: [{ name: 'orders', topicId, timeMs: 20 }] })
  expect((await find(store, { untilMs: 15 })).caveats).toEqual([expect.stringContaining('although it was deleted')])
})

test('--until names the partitions and the groups that may be younger than that time', async () => {
  const { store, addSnapshot, addSlice } = memoryArchive()
  const groups = [{ groupId: 'billing', commits: [{ topic: 'orders', partition: 0, offset: 0, metadata: null }] }]
  addSnapshot(10, { topics: [topicAt(10, [0])] })
  addSnapshot(20, { topics: [topicAt(20, [0, 1, 0])], groups })
  addSlice({ partition: 1, timestamp: 12 })
  expect((await find(store, { untilMs: 15 })).caveats).toEqual([
    expect.stringContaining('start as new ones: billing in orders'),
    expect.stringContaining('gets 3 partitions'),
  ])
})

test('a damaged slice does not pass for a hole that compaction has left', async () => {
  const { store, addSnapshot, addSlice, damage } = memoryArchive()
  addSnapshot(10, { topics: [topicAt(10, [1], { settings: { 'cleanup.policy': 'compact' } })] })
  damage(addSlice())
  const { archive, inventory, topics, cutOf } = await find(store)
  expect(
    await holeRemarks(archive, topics, new SlicePlanner(archive).plan(inventory, rangesOf(topics), cutOf)),
  ).toEqual([])
})
