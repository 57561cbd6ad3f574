import { describe, expect, test, vi } from 'vitest'
import { silentLogger } from '../../../../../src/foundation/telemetry/index.ts'
import { cutPartition, keepRecords, makeCutDirectory } from '../../../../../src/storage/log/integrity/cut-records.ts'
import type { LocalLog } from '../../../../../src/storage/log/local-log.ts'
import { DiskStage, oldId } from '../directory/stage.ts'
import { appended, batchOf, directory } from '../support.ts'
import { batchBytes, fileOf, filledStage, keptBytes } from './repair-stage.ts'

const environmentOf = ({ host }: DiskStage) => ({ platform: host.platform, logger: silentLogger })

test('two cuts in the same millisecond get a directory each', async () => {
  const stage = new DiskStage()
  const { platform, logger } = environmentOf(stage)
  const environment = { platform: { files: platform.files, clock: { ...platform.clock, now: () => 0 } }, logger }
  const make = () => stage.run(makeCutDirectory(environment, '/data', 'torn', 'orders-0'))
  expect(await make()).not.toBe(await make())
})

test('a range without a whole batch gets no copy', async () => {
  const stage = await DiskStage.start()
  const log = (await stage.open(oldId)) as LocalLog
  appended(log, batchOf(3, 'v'))
  await stage.write(log, 0)
  expect(await stage.run(keepRecords(environmentOf(stage), log.segments, 'tiering-off', 0, 2))).toBeUndefined()
})

test.each([
  ['keeps the segments that it has moved', 5, 8],
  ['leaves no directory if it has moved no segment', 15, 0],
])('a cut without room for the end of its segment %s', async (_, segment, keptBatches) => {
  const [stage] = await filledStage()
  await stage.run(stage.logs.close())
  const before = stage.bytesOf(fileOf(segment))
  stage.fill(/cut-records.*\.log$/)
  const end = { segment, position: batchBytes, endOffset: segment + 1 }
  await expect(stage.run(cutPartition(environmentOf(stage), `${directory}/orders-0`, end, 'repaired'))).rejects.toThrow(
    'ENOSPC',
  )
  expect([stage.bytesOf(fileOf(segment)), keptBytes(stage)]).toEqual([before, keptBatches * batchBytes])
  expect(stage.filesWith(/cut-records/).length > 0).toBe(keptBatches > 0)
})

describe("a repair's copy, once the replica is in sync,", () => {
  async function stageWithCopy(): Promise<[DiskStage, LocalLog]> {
    const [stage, log] = await filledStage()
    const copy = (offset: number) =>
      fileOf(offset).replace('orders-0', 'cut-records/20260101T000000000Z-damaged/orders-0')
    stage.put(copy(15), stage.bytesOf(fileOf(15)))
    stage.put(copy(18), '')
    await stage.run(stage.logs.clearDoubt('orders', 0))
    stage.directories[0]!.marks.doubt('orders-0', 'damaged')
    return [stage, log as LocalLog]
  }

  test('goes although it ends with an empty segment', async () => {
    const [stage] = await stageWithCopy()
    await stage.run(stage.logs.clearDoubt('orders', 0))
    expect(stage.filesWith(/cut-records/)).toEqual([])
  })

  test('stays if the log cannot be read at its offsets', async () => {
    const [stage, log] = await stageWithCopy()
    vi.spyOn(log, 'read').mockRejectedValue(new Error('The read has failed'))
    await stage.run(stage.logs.clearDoubt('orders', 0))
    expect(stage.filesWith(/cut-records/)).toEqual([expect.stringMatching(/-truncated.*15\.log$/)])
  })
})
