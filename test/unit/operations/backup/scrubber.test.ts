import { expect, test } from 'vitest'
import { Scrubber } from '../../../../src/operations/backup/scrubber.ts'
import { memoryArchive } from './memory-archive.ts'

test('a scrubber forgets the damage of objects that have expired', async () => {
  const { archive, objects, addSnapshot, addSlice, damage } = memoryArchive()
  // More snapshots than one round reads again.
  for (const key of [addSlice(), ...[1, 2, 3, 4, 5, 6].map((timeMs) => addSnapshot(timeMs))]) damage(key)
  const scrubber = new Scrubber(archive, 0)
  const scrub = async () => {
    await scrubber.scrub(await archive.readInventory(), 0)
    return [scrubber.problems.length, scrubber.damagedSlices.size]
  }
  await scrub()
  expect(await scrub()).toEqual([6, 1])
  objects.clear()
  expect(await scrub()).toEqual([0, 0])
})
