import { describe, expect, test } from 'vitest'
import type { LeaderEpoch } from '../../../../../src/foundation/base/index.ts'
import { FileError } from '../../../../../src/foundation/platform/index.ts'
import { type PartitionLog, StorageError } from '../../../../../src/storage/log/index.ts'
import { appended, batchOf, directory, idempotent } from '../support.ts'
import { DiskStage, newId, oldId } from './stage.ts'

const [a, b] = ['/data/a', '/data/b']
const twoDirectories = { keys: { 'log.dirs': `${a},${b}` } }
const compacted = { 'cleanup.policy': 'compact,delete', 'internal.segment.bytes': 400, 'min.cleanable.dirty.ratio': 0 }

/** A log with a line in every checkpoint, a sync note, journal entries, a producer and a scrubber's mark. */
async function usedLog(stage: DiskStage): Promise<PartitionLog> {
  const log = await stage.open(oldId, compacted)
  await stage.write(log, 100, 'old')
  await stage.run(stage.logs.clean())
  await stage.run(log.remove({ cause: 'delete-records', offset: 90 }))
  await stage.run(stage.logs.scrub())
  await stage.simulation.runFor(100_000)
  await stage.write(log, 1, 'old')
  appended(log, batchOf(1, 'old', idempotent(7, 0, 0)))
  await stage.run(log.whenStored())
  return log
}

/** Takes a directory offline, as a failed write of any of its logs does. */
function failDirectory({ logs, host }: DiskStage, path: string, code: 'ENOSPC' | 'EMFILE'): () => void {
  const operation = code === 'ENOSPC' ? 'write' : 'open'
  const end = host.disk.failNext({ operation, code, path: new RegExp(`^${path}/`), times: Number.POSITIVE_INFINITY })
  logs.failDirectory(
    path,
    new StorageError('The test has failed it', path, { cause: new FileError(operation, path, code) }),
  )
  return end
}

const deleteOrders = (stage: DiskStage) => stage.run(stage.logs.delete('orders', 0).catch(() => {}))

const deletions: Record<string, (stage: DiskStage) => Promise<void>> = {
  'on a healthy disk': deleteOrders,
  async 'on a full disk'(stage) {
    const end = failDirectory(stage, a, 'ENOSPC')
    await deleteOrders(stage)
    await stage.simulation.runFor(1000)
    end()
  },
  async 'without file descriptors'(stage) {
    const end = failDirectory(stage, a, 'EMFILE')
    await deleteOrders(stage)
    await stage.simulation.runFor(1000)
    end()
  },
  async 'on a disk that has no room for the rename'(stage) {
    stage.disk.failNext({ operation: 'rename', code: 'ENOSPC', path: /orders-0$/ })
    await deleteOrders(stage)
  },
  async 'while its directory is being reopened'(stage) {
    failDirectory(stage, a, 'ENOSPC')()
    await stage.simulation.runUntil(() => stage.logs.get('orders', 0) === undefined)
    await deleteOrders(stage)
  },
  async 'after a move from a disk that filled at the switch'(stage) {
    await stage.run(stage.logs.move('orders', 0, b))
    await stage.simulation.runUntil(() => stage.logs.directories()[1]!.partitions.length > 0)
    const end = stage.fill(/^\/data\/a\//)
    await stage.simulation.runFor(1000)
    await deleteOrders(stage)
    end()
  },
  async 'after a move that failed at the switch'(stage) {
    await stage.run(stage.logs.move('orders', 0, b))
    await stage.simulation.runUntil(() => stage.disk.find(`${b}/cleaner-offset-checkpoint`) !== undefined)
    const end = stage.fill(/^\/data\/a\//)
    await stage.simulation.runFor(1000)
    await deleteOrders(stage)
    end()
  },
}

describe.each(Object.entries(deletions))('a topic that is deleted %s', (_, deleteTopic) => {
  test('leaves nothing that a new topic of its name could inherit', async () => {
    const stage = await DiskStage.start(twoDirectories)
    await usedLog(stage)
    await deleteTopic(stage)
    await stage.untilOnline()
    await stage.simulation.runFor(100)
    // Journal entries carry their topic's id. So do the marks, which stay until their next write.
    const named = stage.filesWith(/orders[ -]0/).filter((path) => !/\.(wal|tmp)$|-delete\/|replica-marks/.test(path))
    expect(named).toEqual([])

    await stage.run(stage.logs.move('orders', 0, a))
    await stage.write(await stage.open(newId), 50, 'new')
    await stage.simulation.runFor(6000)
    expect(stage.filesWith(new RegExp(`id=${oldId}|scrubbed`), a)).toEqual([])
    await stage.killAndStart()
    const log = await stage.open(newId)
    expect(log).toMatchObject({ logStartOffset: 0, logEndOffset: 50, highWatermark: 50, cleanedOffset: -1 })
    expect([await stage.countRecords(log), [...log.activeProducers()]]).toEqual([50, []])
    expect(stage.filesWith(/old-0|-stray|cut-records/).filter((path) => !path.endsWith('.wal'))).toEqual([])
  })
})

test('a directory stays offline until it has stored its checkpoints', async () => {
  const stage = await DiskStage.start()
  await stage.write(await stage.open(oldId), 3)
  const end = stage.fill(/log-start-offset-checkpoint/)
  failDirectory(stage, directory, 'ENOSPC')()
  await stage.simulation.runFor(20_000)
  expect(stage.logs.faultOf('orders', 0)?.isDiskFull).toBe(true)
  end()
  await stage.untilOnline()
  expect(await stage.countRecords(await stage.open(oldId))).toBe(3)
})

test('a directory that cannot be reopened keeps no other directory offline', async () => {
  const stage = await DiskStage.start(twoDirectories)
  stage.fill(/^\/data\/a\/.*checkpoint/)
  for (const path of [a, b]) failDirectory(stage, path, 'ENOSPC')()
  await stage.simulation.runFor(20_000)
  expect(stage.logs.directories().map(({ error }) => error?.isDiskFull)).toEqual([true, undefined])
})

test('logs that a failed reopen has closed are loaded again on a disk that stays short of room', async () => {
  const stage = await DiskStage.start()
  await stage.write(await stage.open(oldId), 3)
  const end = stage.fill(/checkpoint/)
  failDirectory(stage, directory, 'ENOSPC')()
  await stage.simulation.runUntil(() => stage.warnings.includes('periodic log task failed'))
  end()
  stage.disk.capacityBytes = stage.disk.usedBytes + 100_000
  await stage.simulation.runFor(6000)
  expect(await stage.countRecords(await stage.open(oldId))).toBe(3)
})

test('a second copy with records of its own is set aside when its full directory has room again', async () => {
  const stage = await DiskStage.start({ keys: { 'log.dirs': a } })
  await stage.run(stage.logs.close())
  await stage.start(twoDirectories)
  await stage.write(await stage.open(oldId), 50, 'old')
  await stage.run(stage.logs.close())
  await stage.start({ keys: { 'log.dirs': b } })
  appended(await stage.open(oldId), batchOf(5, 'new'), { leaderEpoch: 2 as LeaderEpoch })
  await stage.run(stage.logs.close())
  const end = stage.fill(/^\/data\/a\/log-move/)
  await stage.start(twoDirectories)
  expect(await stage.countRecords(await stage.open(oldId))).toBe(5)
  end()
  await stage.untilOnline()
  await stage.simulation.runFor(1000)
  expect(await stage.countRecords(await stage.open(oldId))).toBe(5)
  expect(stage.filesWith(/old-0/, a)).toEqual([expect.stringMatching(/-stray\/0+\.log$/)])
})

test('a first append that cannot open partition.metadata leaves a partition that opens after a clean stop', async () => {
  const stage = await DiskStage.start()
  const log = await stage.open(oldId)
  const end = stage.disk.failNext({ operation: 'open', code: 'EMFILE', path: /partition\.metadata/, times: Infinity })
  expect(() => appended(log, batchOf(1, 'v'))).toThrow(StorageError)
  end()
  await stage.run(stage.logs.close())
  await stage.start()
  await stage.write(await stage.open(oldId), 1)
  expect(stage.logs.faultOf('orders', 0)).toBeUndefined()
})
