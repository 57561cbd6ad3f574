import { describe, expect, test } from 'vitest'
import { buildBatch } from '../../../../../src/foundation/protocol/index.ts'
import { Metrics } from '../../../../../src/foundation/telemetry/index.ts'
import { DiskStage, oldId } from '../directory/stage.ts'
import { appended, directory, inCluster } from '../support.ts'
import { batchBytes, fileOf, filledStage, keptBytes, kill, lose, repair } from './repair-stage.ts'

const checkpoints = /offset-checkpoint|sync-notes/

/** Starts the node, and returns the value of the alert's metric. */
async function startAndCountStrays(stage: DiskStage): Promise<number> {
  const metrics = new Metrics()
  await stage.start({ metrics })
  await stage.simulation.runFor(6000)
  return metrics.gauge('StrayLogCount').value
}

describe('a start without a recovery point', () => {
  test.each([{}, inCluster])('takes the gaps of compaction for no torn write (%j)', async (keys) => {
    const stage = await DiskStage.start({ keys })
    const compacted = { 'cleanup.policy': 'compact', 'internal.segment.bytes': 200, 'min.cleanable.dirty.ratio': 0 }
    const log = await stage.open(oldId, compacted)
    for (let i = 0; i < 20; i++) {
      const record = { timestamp: 1, key: Buffer.from(i % 2 === 0 ? `k${i}` : 'hot'), value: Buffer.from('v') }
      appended(log, buildBatch({ records: [record] }))
    }
    await stage.write(log, 0)
    await stage.run(stage.logs.clean())
    const count = await stage.countRecords(log)
    expect(count).toBeLessThan(15)
    kill(stage)
    lose(stage, checkpoints)
    await stage.start()
    expect([await stage.countRecords(await stage.open(oldId, compacted)), keptBytes(stage)]).toEqual([count, 0])
  })

  test('changes no segment of a log with old damage, and a repair sets the rest aside', async () => {
    const [stage] = await filledStage()
    kill(stage)
    lose(stage, checkpoints)
    stage.disk.flipBit(fileOf(5), batchBytes + 70)
    await stage.start()
    expect(stage.logs.faultOf('orders', 0)?.message).toContain('damaged at offset 6')
    await stage.run(stage.logs.close())
    expect(await repair(stage)).toMatchObject([{ action: 'cut', end: { endOffset: 6 } }])
    expect(keptBytes(stage)).toBe(12 * batchBytes)
  })

  test('keeps the sound batches behind damage in the last segment', async () => {
    const [stage] = await filledStage()
    kill(stage)
    lose(stage, checkpoints)
    stage.disk.flipBit(fileOf(15), 70)
    await stage.start()
    expect([(await stage.open(oldId)).logEndOffset, keptBytes(stage)]).toEqual([15, 3 * batchBytes])
  })

  test('ends the log before a batch whose offset the next batch contradicts', async () => {
    const [stage] = await filledStage()
    kill(stage)
    lose(stage, checkpoints)
    stage.disk.flipBit(fileOf(15), batchBytes + 7, 2)
    await stage.start()
    expect((await stage.open(oldId)).logEndOffset).toBe(16)
  })

  test('rebuilds lost leader epochs after a clean stop too', async () => {
    const [stage] = await filledStage()
    await stage.run(stage.logs.close())
    lose(stage, /-checkpoint$/)
    await stage.start()
    expect((await stage.open(oldId)).epochForOffset(17)).toBe(1)
  })
})

describe('a start that cuts later segments', () => {
  /** As if the power had failed before any segment was synced. */
  async function tornStage(): Promise<DiskStage> {
    const [stage] = await filledStage()
    kill(stage)
    lose(stage, /sync-notes|snapshot$/)
    stage.disk.cutFile(fileOf(5), 2 * batchBytes + 9)
    return stage
  }

  test('keeps them, and raises no alert after a power loss', async () => {
    const stage = await tornStage()
    expect(await startAndCountStrays(stage)).toBe(0)
    expect([(await stage.open(oldId)).logEndOffset, keptBytes(stage)]).toEqual([7, 8 * batchBytes + 9])
  })

  test('raises an alert if they had been synced, and only the recovery point is outdated', async () => {
    const stage = await DiskStage.start()
    await stage.write(await stage.open(oldId), 1)
    await stage.run(stage.logs.close())
    await stage.start()
    await stage.write(await stage.open(oldId, { 'internal.segment.bytes': 5 * batchBytes }), 17)
    kill(stage)
    lose(stage, /sync-notes/)
    stage.disk.flipBit(fileOf(5), 70)
    expect(await startAndCountStrays(stage)).toBe(1)
    expect(keptBytes(stage)).toBe(13 * batchBytes)
  })

  test('keeps them without room for a copy', async () => {
    const stage = await tornStage()
    stage.fill(/cut-records/)
    await stage.start()
    expect([(await stage.open(oldId)).logEndOffset, keptBytes(stage)]).toEqual([7, 8 * batchBytes])
  })

  test('fails, and leaves the log whole, if the disk fails to make a directory', async () => {
    const stage = await tornStage()
    stage.disk.failNext({ operation: 'make directory', code: 'EIO', path: /cut-records/ })
    await expect(stage.start()).rejects.toThrow('EIO')
    expect(stage.filesWith(/\.log$/, `${directory}/orders-0`)).toHaveLength(4)
  })

  test('leaves the log offline and whole without room for a directory', async () => {
    const stage = await tornStage()
    stage.disk.failNext({ operation: 'make directory', code: 'ENOSPC', path: /cut-records/ })
    await stage.start()
    expect(stage.logs.faultOf('orders', 0)?.message).toContain('no room to set the rest aside')
    expect(stage.logs.directories()[0]!.error).toBeUndefined()
    expect(stage.filesWith(/\.log$/, `${directory}/orders-0`)).toHaveLength(4)
  })
})
