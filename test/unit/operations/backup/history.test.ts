import { expect, test } from 'vitest'
import { readBase, withUnreadKeeps } from '../../../../src/operations/backup/history.ts'
import { bug, memoryArchive, outage, topicAt } from './memory-archive.ts'

test('the snapshots of format 1 are merged around a damaged one', async () => {
  const { archive, addSnapshot, damage } = memoryArchive()
  addSnapshot(1, { finishedMs: null, topics: [topicAt(1, [0])] })
  damage(addSnapshot(2))
  addSnapshot(3, { finishedMs: null })
  const { snapshot } = await readBase(archive, await archive.listSnapshots())
  expect(snapshot!.topics).toMatchObject([{ name: 'orders' }])
})

test('an unread snapshot stays noted through an outage, and a bug in its read is thrown', async () => {
  const { archive, addSnapshot } = memoryArchive()
  const unread = [addSnapshot(1)]
  addSnapshot(2, { unread })
  const names = await archive.listSnapshots()
  const view = await archive.viewAt(names)
  archive.read = () => Promise.reject(outage)
  expect((await withUnreadKeeps(archive, names, view)).unread).toEqual(unread)
  archive.read = () => Promise.reject(bug)
  await expect(withUnreadKeeps(archive, names, view)).rejects.toBe(bug)
})
