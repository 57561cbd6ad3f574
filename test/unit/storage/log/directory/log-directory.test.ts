import { describe, expect, test, vi } from 'vitest'
import { FileError } from '../../../../../src/foundation/platform/index.ts'
import { buildControlBatch } from '../../../../../src/foundation/protocol/index.ts'
import { LogMoves } from '../../../../../src/storage/log/directory/moving/log-moves.ts'
import { ReplicaIntegrity } from '../../../../../src/storage/log/directory/replica-integrity.ts'
import { DamagedSegmentError, StorageError } from '../../../../../src/storage/log/index.ts'
import type { LocalLog } from '../../../../../src/storage/log/local-log.ts'
import { batchBytes, fileOf, filledStage, kill } from '../integrity/repair-stage.ts'
import { appended, batchOf, directory, idempotent, inCluster, readAll, topicConfig } from '../support.ts'
import { DiskStage, newId, oldId } from './stage.ts'

const [a, b] = ['/data/a', '/data/b']
const twoDirectories = { keys: { 'log.dirs': `${a},${b}` } }
const unsynced = { 'flush.messages': 1000 }
const listener = { onDirectoryOffline() {}, onDirectoryOnline() {}, onPlaced() {}, canSpare: () => true }
const damageAt = (baseOffset: number) => new DamagedSegmentError(fileOf(baseOffset), 0, 'crc')

describe('a report of damage', () => {
  test('in a log that was deleted meanwhile does not count against its successor', async () => {
    const [stage, log] = await filledStage()
    await stage.run(stage.logs.delete('orders', 0))
    await stage.write(await stage.open(newId), 1)
    stage.directories[0]!.onDamage(log, damageAt(0))
    expect(stage.logs.directories()[0]!.damaged).toEqual([])
  })

  test('in a segment that was removed meanwhile fetches nothing, and leaves the replica online', async () => {
    const [stage, log] = await filledStage()
    const source = vi.fn(async () => undefined)
    stage.logs.setListener({ ...listener, sourcesOf: () => [source] })
    await stage.run(log.remove({ cause: 'delete-records', offset: 10 }))
    await stage.run(stage.logs.enforceRetention())
    stage.directories[0]!.onDamage(log, damageAt(0))
    await stage.simulation.runFor(100)
    expect([source.mock.calls, stage.logs.faultOf('orders', 0)]).toEqual([[], undefined])
  })

  test('ends with the removal of its segment', async () => {
    const [stage, log] = await filledStage()
    stage.directories[0]!.onDamage(log, damageAt(0))
    expect(stage.logs.directories()[0]!.damaged).toHaveLength(1)
    await stage.run(log.remove({ cause: 'delete-records', offset: 10 }))
    await stage.run(stage.logs.enforceRetention())
    expect(stage.logs.directories()[0]!.damaged).toEqual([])
    expect(stage.directories[0]!.replicas.opened('orders-0')!.damage).toBeUndefined()
  })

  test('takes the replica offline if its patch meets a fault of the disk', async () => {
    const [stage, log] = await filledStage({}, { keys: inCluster, settings: { tailCacheBytes: 0 } })
    const batches = await stage.run(readAll(log))
    stage.logs.setListener({ ...listener, sourcesOf: () => [async (offset) => batches[offset]] })
    stage.disk.flipBit(fileOf(0), 2 * batchBytes + 70)
    stage.disk.failNext({ operation: 'read', code: 'EIO', path: fileOf(0) })
    stage.directories[0]!.onDamage(log, new DamagedSegmentError(fileOf(0), 2 * batchBytes, 'crc'))
    await stage.simulation.runFor(100)
    expect(stage.warnings).toContain('patch failed')
    expect(stage.logs.damageOf('orders', 0)).toMatchObject({ endOffset: 2 })
  })
})

describe('a quarantine fails, and leaves the replica in its state,', () => {
  test.each([
    ['if its log stays online', () => {}, 'cannot close'],
    ['if the directory fails meanwhile', (stage: DiskStage) => stage.failDirectory(directory, 'EIO'), 'has failed it'],
  ])('%s', async (_, meanwhile, message) => {
    const [stage, log] = await filledStage()
    vi.spyOn(log as LocalLog, 'withoutCleaning').mockImplementationOnce(async () => {
      meanwhile(stage)
      throw new Error('The log cannot close')
    })
    const home = stage.directories[0]!
    await expect(stage.run(home.quarantine('orders-0', 'damaged', damageAt(0)))).rejects.toThrow(message)
    expect(home.replicas.log('orders-0')).toBe(log)
  })
})

describe('a load', () => {
  test('reports no former end of a damaged log whose last offsets contradict each other', async () => {
    const [stage] = await filledStage({}, { keys: inCluster })
    kill(stage)
    stage.disk.flipBit(fileOf(15), 2 * batchBytes + 7)
    await stage.start()
    expect(stage.logs.damageOf('orders', 0)).toMatchObject({ endOffset: 17, formerEnd: undefined })
  })

  test('does not take a fault of the disk for a missing topic id', async () => {
    const [stage] = await filledStage()
    await stage.run(stage.logs.close())
    const path = `${directory}/orders-0/partition.metadata`
    stage.put(path, 'x'.repeat(80))
    stage.disk.failNext({ operation: 'read', code: 'EIO', path, skip: 1 })
    await expect(stage.start()).rejects.toThrow('EIO')
  })
})

describe('a replica that is set aside', () => {
  test('leaves nothing behind if it has no record', async () => {
    const stage = await DiskStage.start()
    await stage.open(oldId)
    await stage.run(stage.logs.setAside('orders', 0, 'unknown-topic'))
    expect([stage.logs.partitions(), stage.filesWith(/-stray/)]).toEqual([[], []])
  })

  test('keeps its name if the log directory fails while the log closes', async () => {
    const [stage, log] = await filledStage()
    vi.spyOn(log as LocalLog, 'close').mockImplementationOnce(async () => stage.failDirectory(directory, 'EIO'))
    await expect(stage.run(stage.logs.setAside('orders', 0, 'unknown-topic'))).rejects.toThrow('has failed it')
    expect(stage.filesWith(/-stray/)).toEqual([])
  })

  test('keeps its name if its last records cannot be synced', async () => {
    const stage = await DiskStage.start()
    const log = await stage.open(oldId, unsynced)
    await stage.write(log, 1)
    appended(log, batchOf(1, 'v'))
    stage.disk.failNext({ operation: 'sync', code: 'EIO', path: fileOf(0) })
    await expect(stage.run(stage.logs.setAside('orders', 0, 'unknown-topic'))).rejects.toThrow('EIO')
    expect(stage.filesWith(/-stray/)).toEqual([])
  })
})

test('the deletion of a replica that is gone already succeeds', async () => {
  const stage = await DiskStage.start()
  expect(await stage.run(stage.directories[0]!.delete('orders-0', { cause: 'reset' }, 0))).toBe(true)
})

describe('a reopen', () => {
  test('is refused after a fault other than a lack of room', async () => {
    const [stage] = await filledStage()
    stage.failDirectory(directory, 'EIO')
    await expect(stage.run(stage.directories[0]!.reopen())).rejects.toThrow('has failed it')
  })

  test.each([
    ['goes on without the last batches of a log whose files are gone', 'ENOENT', true],
    ['fails if the last batches of a log cannot be written', 'EIO', false],
  ])('%s', async (_, code, isOnline) => {
    const [stage, log] = await filledStage()
    stage.failDirectory(directory, 'ENOSPC')
    const cause = new FileError('write', fileOf(15), code)
    vi.spyOn(log as LocalLog, 'writeBehind').mockRejectedValue(new StorageError(code, directory, { cause }))
    await stage.run(stage.directories[0]!.reopen()).catch(() => {})
    expect(stage.directories[0]!.isOnline).toBe(isOnline)
  })

  test('raises no doubt for a marker that it cuts behind all acknowledged records', async () => {
    const stage = await DiskStage.start()
    const log = await stage.open(oldId)
    const first = batchOf(1, 'v', { ...idempotent(7, 0, 0), transactional: true })
    appended(log, first, { origin: 'coordinator' })
    await stage.write(log, 0)
    await stage.run(stage.logs.clearDoubt('orders', 0))
    await stage.run(stage.logs.settleDoubts())
    stage.failDirectory(directory, 'ENOSPC')
    const abort = buildControlBatch({
      type: 'abort',
      baseOffset: 2,
      producerId: 7,
      producerEpoch: 0,
      coordinatorEpoch: 0,
      timestamp: 1,
    })
    const torn = batchOf(1, 'v', { baseOffset: 1 }).fill(1, 65)
    stage.disk.write(stage.disk.file('write', fileOf(0), false), fileOf(0), [torn, abort], first.length)
    await stage.untilOnline()
    expect([stage.logs.get('orders', 0)?.logEndOffset, stage.logs.isInDoubt('orders', 0)]).toEqual([1, false])
  })

  test('keeps a log that has lost its unsynced end offline until a repair, which opens the rest', async () => {
    const stage = await DiskStage.start({ keys: inCluster })
    const log = await stage.open(oldId, unsynced)
    await stage.write(log, 3)
    appended(log, batchOf(1, 'v'))
    await stage.run(log.whenStored())
    await stage.run((log as LocalLog).writeBehind())
    stage.failDirectory(directory, 'ENOSPC')
    stage.disk.cutFile(fileOf(0), 3 * batchBytes)
    await stage.untilOnline()
    expect(stage.logs.damageOf('orders', 0)).toMatchObject({ endOffset: 3, needsCut: false })
    await stage.run(stage.logs.repair('orders', 0, () => false))
    expect(await stage.countRecords(await stage.open(oldId))).toBe(3)
  })

  test('deletes the log of a topic that was created again while it ran', async () => {
    const [stage] = await filledStage()
    stage.failDirectory(directory, 'ENOSPC')
    await stage.simulation.runUntil(() => stage.logs.get('orders', 0) === undefined)
    await expect(stage.open(newId)).rejects.toThrow('has failed it')
    await stage.untilOnline()
    await stage.simulation.runFor(100)
    expect(stage.logs.partitions()).toEqual([])
  })

  test('that begins during the creation of a log does not bring back the earlier topic of that name', async () => {
    const [stage] = await filledStage({}, twoDirectories)
    const home = stage.directories[0]!
    stage.failDirectory(a, 'ENOSPC')
    const resumed = Promise.withResolvers<void>()
    using forget = vi.spyOn(LogMoves.prototype, 'forget').mockReturnValueOnce(resumed.promise)
    const creating = stage.logs.getOrCreate({
      topic: 'orders',
      partition: 0,
      topicId: newId,
      config: topicConfig(),
      isNew: true,
    })
    await stage.simulation.runUntil(() => forget.mock.calls.length > 0)
    const reopening = home.reopen()
    await stage.simulation.runUntil(() => !home.replicas.has('orders-0'))
    resumed.resolve()
    await stage.run(Promise.all([creating, reopening]))
    expect(stage.directories.flatMap(({ replicas }) => replicas.logs().map(({ topicId }) => topicId))).toEqual([newId])
  })
})

test('a log stays marked as unsynced if its topic gives up syncs again before the first one has ended', async () => {
  const stage = await DiskStage.start()
  appended(await stage.open(oldId, unsynced), batchOf(1, 'v'))
  for (const keys of [{ 'flush.messages': 1 }, unsynced])
    stage.logs.updateTopicConfigs(new Map([['orders', topicConfig(keys)]]), stage.logs.partitions())
  await stage.simulation.runFor(100)
  expect(stage.directories[0]!.marks.get('orders-0').isUnsynced).toBe(true)
})

test.each([
  ['its directory is offline', false, undefined],
  ['another directory has an open log of it', true, {}],
])('a replica that waits after a damaged journal is not loaded if %s', async (_, isOnline, log) => {
  const stopAwaitingRepair = vi.fn()
  const replicas = { fault: () => ({ state: 'awaiting-repair' }), log: () => undefined }
  const directories = [{ isOnline, replicas, marks: { stopAwaitingRepair } }, { replicas: { log: () => log } }]
  await new ReplicaIntegrity({} as never, directories as never).loadAwaiting('orders-0')
  expect(stopAwaitingRepair).not.toHaveBeenCalled()
})

test('only the last 10,000 directory requests for partitions that are not here are kept', async () => {
  const stage = await DiskStage.start(twoDirectories)
  const topics = ['orders', ...Array.from({ length: 10_000 }, (_, index) => `topic${index}`)]
  await stage.run(Promise.all(topics.map((topic) => stage.logs.move(topic, 0, b))))
  for (const topic of ['topic0', 'topic1', 'orders']) await stage.open(oldId, {}, topic)
  expect(stage.directories.map(({ replicas }) => replicas.names())).toEqual([['orders-0'], ['topic0-0', 'topic1-0']])
})
