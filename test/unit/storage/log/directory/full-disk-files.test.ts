/** Files that go while a directory is offline for lack of room: by retention, or by an operator's hand. */
import { describe, expect, test } from 'vitest'
import { FileError } from '../../../../../src/foundation/platform/index.ts'
import { buildControlBatch } from '../../../../../src/foundation/protocol/index.ts'
import { StorageError } from '../../../../../src/storage/log/index.ts'
import { LocalLog } from '../../../../../src/storage/log/local-log.ts'
import { filledStage, fiveBatches, lose } from '../integrity/repair-stage.ts'
import { appended, batchOf, directory, idempotent, inCluster, topicConfig } from '../support.ts'
import { DiskStage, oldId } from './stage.ts'

function fillDisk(stage: DiskStage): () => void {
  const free = stage.fill(/rookery-probe/)
  const cause = new FileError('write', directory, 'ENOSPC')
  stage.logs.failDirectory(directory, new StorageError('The test has filled it', directory, { cause }))
  return free
}

describe.each([
  ['its folder', (stage: DiskStage) => stage.disk.removeTree(`${directory}/orders-0`), 0],
  ['all files in its folder', (stage: DiskStage) => lose(stage, /orders-0/), 0],
])('a log that loses %s on a full disk', (_, remove, endOffset) => {
  async function reopened(): Promise<DiskStage> {
    const stage = await DiskStage.start({ keys: inCluster })
    await stage.write(await stage.open(oldId, fiveBatches), 18)
    const free = fillDisk(stage)
    remove(stage)
    free()
    await stage.untilOnline()
    return stage
  }

  test('stays offline while it may be elected, and is then in doubt', async () => {
    const stage = await reopened()
    await expect(stage.open(oldId)).rejects.toThrow(/lost its records|no partition.metadata|has no segment/)
    await stage.run(stage.logs.repair('orders', 0, () => true))
    expect(stage.logs.damageOf('orders', 0)).toMatchObject({ endOffset, needsCut: false })
    await stage.run(stage.logs.repair('orders', 0, () => false))
    expect([(await stage.open(oldId)).logEndOffset, stage.logs.isInDoubt('orders', 0)]).toEqual([endOffset, true])
  })

  test('starts empty, with a warning, if it is the only copy', async () => {
    const stage = await reopened()
    const spec = { topic: 'orders', partition: 0, topicId: oldId, config: topicConfig(), isOnlyCopy: true }
    const log = await stage.run(stage.logs.getOrCreate(spec))
    expect(stage.warnings).toContain('partition goes on without its removed files')
    await stage.write(log, 2)
    await stage.killAndStart()
    expect(await stage.countRecords(await stage.open(oldId))).toBe(2)
  })
})

test('a start notices a folder that was removed together with the checkpoints of offsets', async () => {
  const [stage] = await filledStage({}, { keys: inCluster })
  await stage.run(stage.logs.close())
  stage.disk.removeTree(`${directory}/orders-0`)
  lose(stage, /(recovery-point|replication)-offset-checkpoint/)
  await stage.start()
  expect(stage.warnings).toContain('directory of a partition is missing')
  expect(stage.logs.isInDoubt('orders', 0)).toBe(true)
})

test.each(['at once', 'only after retention'])(
  'a retry is stored once although the snapshot of a roll has failed, if the disk has room for it %s',
  async (when) => {
    const stage = await DiskStage.start()
    const keys = { ...fiveBatches, 'retention.bytes': 1 }
    const log = await stage.open(oldId, keys)
    const once = () => batchOf(1, 'v', idempotent(7, 0, 0))
    appended(log, once())
    await stage.write(log, 4)
    const times = when === 'at once' ? 1 : Number.POSITIVE_INFINITY
    const frees = [
      stage.disk.failNext({ operation: 'open', code: 'ENOSPC', path: /snapshot$/, times }),
      stage.fill(/probe/),
    ]
    await expect(stage.write(log, 1)).rejects.toThrow('Disk full')
    await stage.simulation.runUntil(() => log.logStartOffset === 5)
    for (const free of frees) free()
    await (when === 'at once' ? stage.killAndStart() : stage.untilOnline())
    expect(appended(await stage.open(oldId, keys), once())).toMatchObject({ duplicate: true, baseOffset: 0 })
  },
)

test('a transaction index that a full disk refused is written at the next try', async () => {
  const stage = await DiskStage.start()
  const keys = { 'internal.segment.bytes': 300, 'retention.ms': -1 }
  const log = await stage.open(oldId, keys)
  const abort = { type: 'abort', producerId: 7, producerEpoch: 0, coordinatorEpoch: 0, timestamp: 1 } as const
  const aborted = batchOf(1, 'aborted', { ...idempotent(7, 0, 0), transactional: true })
  const large = () => batchOf(1, 'v'.repeat(220))
  for (const batch of [large(), aborted, buildControlBatch(abort), large()])
    appended(log, batch, { origin: 'coordinator' })
  stage.disk.failNext({ operation: 'write', code: 'ENOSPC', path: /txnindex/ })
  await expect(stage.run(log.flush())).rejects.toThrow('Disk full')
  if (!(log instanceof LocalLog)) throw new Error('The test needs the segments')
  await stage.run(log.segments[1]!.storeAborted())
  expect(stage.filesWith(/txnindex$/)).toHaveLength(1)
})

test('a log whose topic id has changed on the disk keeps its records when its full directory opens again', async () => {
  const stage = await DiskStage.start({ keys: inCluster })
  await stage.write(await stage.open(oldId), 3)
  const path = `${directory}/orders-0/partition.metadata`
  stage.put(path, `${stage.bytesOf(path)}`.replace(oldId, `c${oldId.slice(1)}`))
  fillDisk(stage)()
  await stage.untilOnline()
  expect(await stage.countRecords(await stage.open(oldId))).toBe(3)
})
