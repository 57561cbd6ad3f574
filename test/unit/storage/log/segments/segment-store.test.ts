import { expect, onTestFinished, test, vi } from 'vitest'
import { buildBatch } from '../../../../../src/foundation/protocol/index.ts'
import { DamagedSegmentError } from '../../../../../src/storage/log/errors.ts'
import { StorageError } from '../../../../../src/storage/log/index.ts'
import { OffsetIndex } from '../../../../../src/storage/log/segments/indexes.ts'
import { DiskStage, newId } from '../directory/stage.ts'
import { appended, batchOf, read } from '../support.ts'

const uncached = { tailCacheBytes: 0, indexCacheBytes: 0 }
const compacted = { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': 0, 'index.interval.bytes': 0 }

/** Closed segments of about 400 bytes. Every second record has a key of its own. */
async function compactableLog(stage: DiskStage) {
  const log = await stage.open(newId, { ...compacted, 'internal.segment.bytes': 400 })
  for (let i = 0; i < 40; i++) {
    const key = Buffer.from(i % 2 === 0 ? 'hot' : `k${i}`)
    appended(log, buildBatch({ records: [{ key, value: Buffer.from('v'), timestamp: 1 }] }))
  }
  await stage.write(log, 0)
  return await stage.open(newId, compacted)
}

test('a read during the sync after a roll does not let the cache drop indexes that are not stored yet', async () => {
  const stage = await DiskStage.start({ settings: uncached })
  const log = await stage.open(newId, { 'internal.segment.bytes': 400 })
  await stage.write(log, 4)
  stage.disk.syncUs = [50_000, 50_000]
  for (let i = 0; i < 2; i++) appended(log, batchOf(1, 'rolls'))
  await stage.simulation.runFor(10)
  await stage.run(read(log, 0))
  await stage.run(log.flush())
  expect([await stage.countRecords(log), stage.warnings]).toEqual([6, []])
})

test.each([/\.index$/, /\.timeindex$/])(
  'a log whose disk fills at %s in the swap of a compaction answers with a storage error, and recovers',
  async (path) => {
    const stage = await DiskStage.start({ settings: uncached })
    const log = await compactableLog(stage)
    const end = stage.fill(path)
    const endProbes = stage.fill(/probe/)
    await stage.run(stage.logs.clean())
    const error = await stage.run(read(log, 0).catch((error: unknown) => error))
    expect(error).toBeInstanceOf(StorageError)
    expect(error).not.toBeInstanceOf(DamagedSegmentError)
    expect(error).toMatchObject({ isDiskFull: true })
    end()
    endProbes()
    await stage.untilOnline()
    expect(await stage.countRecords(await stage.open(newId, compacted))).toBeGreaterThan(20)
    expect(stage.warnings).not.toContain('segment is damaged')
  },
)

test('a full disk gets the space of the segments that a failed swap has replaced', async () => {
  const stage = await DiskStage.start()
  await stage.write(await stage.open(newId, {}, 'other'), 1)
  await compactableLog(stage)
  stage.fill(/\.index$|probe/)
  await stage.run(stage.logs.clean())
  expect(stage.filesWith(/\.deleted$/)).not.toEqual([])
  await stage.simulation.runFor(6000)
  expect(stage.filesWith(/\.deleted$/)).toEqual([])
})

test('compaction merges no segments if their compacted form would be too large for an index', async () => {
  const stage = await DiskStage.start({ settings: { maxCompactedBytes: 1000 } })
  const log = await compactableLog(stage)
  for (let pass = 0; pass < 2; pass++) await stage.run(stage.logs.clean())
  const sizes = stage.filesWith(/\.log$/).map((path) => stage.bytesOf(path).length)
  expect(Math.max(...sizes)).toBeLessThanOrEqual(400)
  expect(await stage.countRecords(log)).toBeLessThan(25)
})

test('compaction leaves a log as it is if one segment alone would grow too large for an index', async () => {
  const stage = await DiskStage.start({ settings: { maxCompactedBytes: 100 } })
  const log = await compactableLog(stage)
  for (let pass = 0; pass < 2; pass++) await stage.run(stage.logs.clean())
  expect(stage.warnings).toContain('compaction of this log failed, and is disabled until the next start')
  expect([await stage.countRecords(log), stage.filesWith(/\.cleaned$/)]).toEqual([40, []])
})

test('a log takes no further append after an index could not grow for a batch that is written already', async () => {
  const stage = await DiskStage.start()
  const log = await stage.open(newId, { 'index.interval.bytes': 0 })
  await stage.write(log, 1)
  const append = vi.spyOn(OffsetIndex.prototype, 'append').mockImplementationOnce(() => {
    throw new RangeError('Array buffer allocation failed')
  })
  onTestFinished(() => append.mockRestore())
  expect(() => appended(log, batchOf(9, 'refused'))).toThrow(RangeError)
  expect(() => appended(log, batchOf(1, 'next'))).toThrow(/stopped by an error/)
})
