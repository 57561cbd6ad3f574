import { describe, expect, test } from 'vitest'
import { replaceFile } from '../../../../../src/foundation/platform/index.ts'
import { planRepair } from '../../../../../src/storage/log/index.ts'
import { DiskStage, oldId } from '../directory/stage.ts'
import { appended, batchOf, directory, inCluster } from '../support.ts'
import { batchBytes, fileOf, filledStage, fiveBatches, keptBytes, kill, lose, plan, repair } from './repair-stage.ts'

const recoveryPoints = `${directory}/recovery-point-offset-checkpoint`

async function countAfterStart(stage: DiskStage): Promise<number> {
  await stage.start()
  return await stage.countRecords(await stage.open(oldId))
}

describe('a repair that removes the recovery points', () => {
  test.each([0, 15])('announces and keeps its cut at damage in the segment at %i', async (base) => {
    const [stage] = await filledStage()
    await stage.run(stage.logs.close())
    stage.disk.flipBit(recoveryPoints, 8)
    stage.disk.flipBit(fileOf(base), batchBytes + 70)
    const cut = { action: 'cut', end: { endOffset: base + 1 }, cutBytes: (17 - base) * batchBytes }
    expect((await plan(stage)).partitions).toMatchObject([cut])
    await repair(stage)
    expect([await countAfterStart(stage), keptBytes(stage)]).toEqual([base + 1, cut.cutBytes])
  })

  test('cuts nothing for a wrong leader epoch, which one node tolerates', async () => {
    const [stage] = await filledStage()
    await stage.run(stage.logs.close())
    stage.disk.flipBit(recoveryPoints, 8)
    stage.disk.flipBit(fileOf(5), batchBytes + 15)
    expect(await repair(stage)).toEqual([])
    expect(await countAfterStart(stage)).toBe(18)
  })

  test('names the damage of a partition that it was not asked to repair, and leaves it', async () => {
    const [stage] = await filledStage()
    await stage.write(await stage.open(oldId, fiveBatches, 'other'), 8)
    await stage.run(stage.logs.close())
    stage.disk.flipBit(recoveryPoints, 8)
    stage.disk.flipBit(fileOf(0, 'log', 'other'), 70)
    expect((await plan(stage)).partitions).toMatchObject([{ partition: 'other-0', action: 'skip' }])
    await repair(stage)
    expect(keptBytes(stage)).toBe(0)
  })
})

test('a plan that gives a log its topic id names its damage too', async () => {
  const [stage] = await filledStage()
  await stage.run(stage.logs.close())
  stage.disk.loseFile(`${directory}/orders-0/partition.metadata`)
  stage.disk.flipBit(fileOf(15), 70)
  const choices = { topicIds: new Map([['orders', oldId]]) }
  const { partitions } = await stage.run(planRepair(stage.host.platform.files, directory, ['orders-0'], choices))
  expect(partitions).toMatchObject([{ action: 'identify' }, { action: 'cut', end: { endOffset: 15 } }])
})

test('a plan names the torn tail that the next start cuts', async () => {
  const [stage] = await filledStage()
  kill(stage)
  stage.disk.write(stage.disk.file('write', fileOf(15), false), fileOf(15), [Buffer.alloc(9, 1)], 3 * batchBytes)
  expect((await plan(stage)).partitions).toMatchObject([{ action: 'torn', end: { endOffset: 18 }, cutBytes: 9 }])
  expect(await countAfterStart(stage)).toBe(18)
})

test('a plan names no torn tail that the journal completes', async () => {
  const stage = await DiskStage.start({ keys: { 'log.journal.mode': 'always' } })
  const log = await stage.open(oldId)
  await stage.write(log, 1)
  for (let i = 0; i < 20; i++) {
    appended(log, batchOf(1, 'v'))
    await stage.run(log.whenStored())
    await stage.simulation.runFor(10)
  }
  kill(stage)
  const storedBytes = stage.bytesOf(fileOf(0)).length
  expect(storedBytes).toBeLessThan(21 * batchBytes)
  stage.disk.write(stage.disk.file('write', fileOf(0), false), fileOf(0), [Buffer.alloc(9, 1)], storedBytes)
  expect((await plan(stage)).partitions).toEqual([])
  expect(await countAfterStart(stage)).toBe(21)
})

test.each([
  ['a closed', 8, [5]],
  ['the active', 17, [15]],
  ['two batches of a', 9, [5, 7]],
])('damage below the log start in %s segment costs no live record', async (_, offset, damaged) => {
  const [stage, log] = await filledStage()
  await stage.run(log.remove({ cause: 'delete-records', offset }))
  await stage.run(stage.logs.close())
  for (const at of damaged) stage.disk.flipBit(fileOf(at - (at % 5)), (at % 5) * batchBytes + 70)
  expect(await repair(stage)).toMatchObject(damaged.map(() => ({ action: 'trim' })))
  expect([await countAfterStart(stage), keptBytes(stage)]).toEqual([18 - offset, 0])
  await stage.run(stage.logs.scrub())
  expect(stage.logs.directories()[0]!.damaged).toEqual([])
})

describe('a repair after an interrupted compaction', () => {
  /** The swap file has the records of the segments at 5 and 10. */
  async function swappingStage(areOldOnesGone: boolean): Promise<DiskStage> {
    const [stage] = await filledStage()
    await stage.run(stage.logs.close())
    const bytes = Buffer.concat([stage.bytesOf(fileOf(5)), stage.bytesOf(fileOf(10))])
    const name = fileOf(5, 'log.swap').split('/').at(-1)!
    await stage.run(replaceFile(stage.host.platform.files, `${directory}/orders-0`, name, bytes))
    if (areOldOnesGone)
      for (const path of stage.filesWith(/0(05|10)\.(log|index|timeindex)$/)) stage.disk.loseFile(path)
    return stage
  }

  test('cuts nothing for damage in a segment that the swap file replaces', async () => {
    const stage = await swappingStage(false)
    stage.disk.flipBit(fileOf(10), 70)
    expect(await repair(stage)).toEqual([])
    expect(await countAfterStart(stage)).toBe(18)
  })

  test('keeps a swap file that lies behind its cut', async () => {
    const stage = await swappingStage(true)
    stage.disk.flipBit(fileOf(0), 70)
    expect(await repair(stage)).toMatchObject([{ action: 'cut', cutBytes: 18 * batchBytes }])
    expect(keptBytes(stage)).toBe(18 * batchBytes)
  })

  test.each([
    ['removes a damaged swap file beside the old segments', false, 18],
    ['cuts a damaged swap file that is the only copy', true, 6],
  ])('%s', async (_, areOldOnesGone, count) => {
    const stage = await swappingStage(areOldOnesGone)
    stage.disk.flipBit(fileOf(5, 'log.swap'), batchBytes + 70)
    await repair(stage)
    expect([await countAfterStart(stage), keptBytes(stage)]).toEqual([count, (18 - count) * batchBytes])
  })
})

test("a node's own repair waits for room for its copy, and keeps the directory online", async () => {
  const [stage] = await filledStage({}, { keys: inCluster })
  kill(stage)
  stage.disk.flipBit(fileOf(15), 70)
  await stage.start()
  const free = stage.fill(/cut-records/)
  await stage.run(stage.logs.repair('orders', 0, () => false))
  expect([stage.logs.directories()[0]!.error, stage.logs.damageOf('orders', 0)?.endOffset]).toEqual([undefined, 15])
  expect(stage.warnings.at(-1)).toContain('until its disk has room')
  free()
  await stage.run(stage.logs.repair('orders', 0, () => false))
  expect(keptBytes(stage), 'the next try waits').toBe(0)
  await stage.simulation.runFor(30_000)
  await stage.run(stage.logs.repair('orders', 0, () => false))
  expect([(await stage.open(oldId)).logEndOffset, keptBytes(stage)]).toEqual([15, 3 * batchBytes])
})

describe('a plan', () => {
  const epochs = `${directory}/orders-0/leader-epoch-checkpoint`

  async function stoppedStage(): Promise<DiskStage> {
    const [stage] = await filledStage()
    await stage.run(stage.logs.close())
    return stage
  }

  test.each([
    ['whose version has a flipped bit', 0, 'its leader epochs are damaged'],
    ['that contradict several batches', '0\n1\n'.length, 'has other epochs'],
  ])('removes leader epochs %s', async (_, position, cause) => {
    const stage = await stoppedStage()
    stage.disk.flipBit(epochs, position, 1)
    expect((await plan(stage)).partitions).toMatchObject([
      { action: 'remove', files: ['leader-epoch-checkpoint'], cause: expect.stringContaining(cause) },
    ])
  })

  test('does not take a fault of the disk for damage', async () => {
    const stage = await stoppedStage()
    stage.disk.failNext({ operation: 'read', code: 'EIO', path: epochs })
    await expect(plan(stage)).rejects.toThrow('EIO')
  })

  test('cuts all of a synced log that has no segment left', async () => {
    const stage = await stoppedStage()
    lose(stage, /orders-0.\d{20}/)
    expect(await repair(stage)).toMatchObject([{ action: 'cut', end: null, syncedOffset: 18 }])
    expect(await countAfterStart(stage)).toBe(0)
  })

  test('does not take the indexes of a segment below the log start for a loss', async () => {
    const [stage, log] = await filledStage()
    await stage.run(log.remove({ cause: 'delete-records', offset: 10 }))
    await stage.run(stage.logs.close())
    lose(stage, /00\.log$/)
    stage.put(fileOf(0, 'index'), '')
    expect((await plan(stage)).partitions).toEqual([])
  })
})

test('a repair that cannot copy the live part of a segment leaves the segment, and no part of the copy', async () => {
  const [stage, log] = await filledStage()
  await stage.run(log.remove({ cause: 'delete-records', offset: 8 }))
  await stage.run(stage.logs.close())
  stage.disk.flipBit(fileOf(5), 70)
  stage.fill(/\.cleaned$/)
  await expect(repair(stage)).rejects.toThrow('ENOSPC')
  expect([stage.filesWith(/\.cleaned$/), stage.bytesOf(fileOf(5)).length]).toEqual([[], 5 * batchBytes])
})
