import { beforeEach, describe, expect, test } from 'vitest'
import type { LeaderEpoch } from '../../../../../src/foundation/base/index.ts'
import { BatchView, buildBatch } from '../../../../../src/foundation/protocol/index.ts'
import {
  type BatchSource,
  DamagedSegmentError,
  type LogManager,
  type PartitionLog,
  StorageError,
} from '../../../../../src/storage/log/index.ts'
import type { LocalLog } from '../../../../../src/storage/log/local-log.ts'
import {
  createSimulation,
  type SimulatedHost,
  type Simulation,
} from '../../../../simulation/simulator/platform/index.ts'
import { truncateTo } from '../../../../support/storage/removals.ts'
import {
  appended,
  batchOf,
  directory,
  inCluster,
  type Keys,
  openLog,
  openLogs,
  read,
  readAll,
  topicConfig,
} from '../support.ts'

let simulation: Simulation
let host: SimulatedHost
let logs: LogManager
let log: PartitionLog
let sources: BatchSource[]
/** The batches as they were appended, one for each offset. */
let batches: Buffer[]

const firstMs = 1_735_689_600_000
const batchBytes = batchOf(1, 'v'.repeat(100)).length
const topicKeys = { 'internal.segment.bytes': 10 * batchBytes, 'index.interval.bytes': batchBytes, 'retention.ms': -1 }
const fileOf = (extension: string, base = 0) => `${directory}/orders-0/${String(base).padStart(20, '0')}.${extension}`
const sizeOf = (path: string) => host.disk.file('measure', path, false).sizeBytes
const peer: BatchSource = async (offset) => Buffer.concat(batches.slice(offset, offset + 2))

async function start(keys: Keys = inCluster): Promise<void> {
  logs = await simulation.run(openLogs(host.platform, { keys, settings: { tailCacheBytes: 0 } }))
  const ignore = () => {}
  const events = { onDirectoryOffline: ignore, onDirectoryOnline: ignore, onPlaced: ignore }
  logs.setListener({ ...events, sourcesOf: () => sources, canSpare: () => sources.length > 0 })
  if (logs.faultOf('orders', 0) === undefined) log = await simulation.run(openLog(logs, topicKeys))
}

/** One closed segment of 10 batches, and an active one of 5. */
async function fill(): Promise<void> {
  for (let i = 0; i < 15; i++) appended(log, batchOf(1, 'v'.repeat(100), { timestamp: firstMs + 4 * i }))
  await simulation.run(log.flush())
  log.setHighWatermark(15)
  batches = await simulation.run(readAll(log))
}

beforeEach(async () => {
  simulation = createSimulation({ seed: 3 })
  host = simulation.host('a')
  sources = []
  await start()
  await fill()
})

describe('a damaged batch of a running log', () => {
  test.each([
    ['a record', 100, 0],
    ['the base offset', 7, 3],
    ['the length', 11, 2],
    ['the last offset', 26, 1],
  ])('is never served, and is patched in place: %s', async (_, position, bit) => {
    sources = [async () => undefined, peer]
    for (const offset of [0, 3, 9, 12, 14]) {
      host.disk.flipBit(fileOf('log', offset < 10 ? 0 : 10), (offset % 10) * batchBytes + position, bit)
      const error = await simulation.run(readAll(log)).catch((error: unknown) => error)
      expect([error instanceof StorageError, error instanceof DamagedSegmentError]).toEqual([true, false])
      expect((error as Error).cause).toBeInstanceOf(DamagedSegmentError)
      await simulation.runFor(100)
      expect(await simulation.run(readAll(log))).toEqual(batches)
    }
    expect(logs.directories()[0]!.damaged).toEqual([])
    host.crash()
    host.restart()
    await start()
    expect(await simulation.run(readAll(log))).toEqual(batches)
  })

  test('is not skipped if the damage has lowered its last offset', async () => {
    appended(log, batchOf(3, 'v'))
    appended(log, batchOf(1, 'v'))
    await simulation.run(log.flush())
    host.disk.flipBit(fileOf('log', 10), 5 * batchBytes + 26, 1)
    await expect(simulation.run(read(log, 16))).rejects.toThrow(DamagedSegmentError)
  })

  test.each<[string, (batch: Buffer) => Buffer]>([
    ['is of another epoch', (batch) => Buffer.from(batch).fill(2, 15, 16)],
    ['is damaged too', (batch) => Buffer.from(batch).fill(0, 100, 101)],
    [
      'has another size',
      () =>
        Buffer.concat([batches[3]!.subarray(0, 8), batchOf(1, 'v').subarray(8)])
          .fill(0, 12, 15)
          .fill(1, 15, 16),
    ],
  ])('is left to a repair if the copy %s', async (_, change) => {
    sources = [async (offset) => (offset === 3 ? change(batches[3]!) : await peer(offset))]
    host.disk.flipBit(fileOf('log'), 3 * batchBytes + 100)
    await simulation.run(logs.scrub())
    await simulation.runUntil(() => logs.damageOf('orders', 0)?.endOffset === 3)
    await simulation.run(logs.repair('orders', 0, () => true))
    expect(sizeOf(fileOf('log'))).toBe(10 * batchBytes)
    await simulation.run(logs.repair('orders', 0, () => false))
    expect((await simulation.run(openLog(logs, topicKeys))).logEndOffset).toBe(3)
  })
})

test('a patch is dropped if the log is truncated and written again while it is fetched', async () => {
  const fetched = Promise.withResolvers<void>()
  sources = [(offset) => fetched.promise.then(() => peer(offset))]
  log.setHighWatermark(12)
  host.disk.flipBit(fileOf('log', 10), 3 * batchBytes + 100)
  await simulation.run(readAll(log)).catch(() => {})
  await simulation.runFor(100)
  await simulation.run(truncateTo(log, 12))
  for (let i = 0; i < 3; i++) appended(log, batchOf(1, 'w'.repeat(100)))
  await simulation.run(log.flush())
  const written = await simulation.run(readAll(log))
  fetched.resolve()
  await simulation.runFor(100)
  expect(await simulation.run(readAll(log))).toEqual(written)
})

test('a repair leaves a sound log alone', async () => {
  await simulation.run(logs.repair('orders', 0, () => false))
  expect(await simulation.run(readAll(log))).toEqual(batches)
})

test('a log that a start finds damaged is patched, and keeps the records behind the damage', async () => {
  host.kill()
  host.restart()
  for (const batch of [1, 3]) host.disk.flipBit(fileOf('log', 10), batch * batchBytes + 100)
  sources = [peer]
  await start()
  for (const endOffset of [11, 13]) {
    expect(logs.damageOf('orders', 0)).toMatchObject({ endOffset, leaderEpoch: 1 as LeaderEpoch })
    await simulation.run(logs.repair('orders', 0, () => false))
  }
  expect(await simulation.run(readAll(await simulation.run(openLog(logs, topicKeys))))).toEqual(batches)
})

test.for([
  ['the damaged segment', fileOf('log', 10)],
  ['its folder', `${directory}/orders-0`],
] as const)('a damaged log is copied anew, in a directory that stays online, if %s is removed', async ([, path]) => {
  host.kill()
  host.restart()
  host.disk.flipBit(fileOf('log', 10), batchBytes + 100)
  sources = [peer]
  await start()
  host.disk.loseFile(path)
  await simulation.run(logs.repair('orders', 0, () => true))
  expect(logs.damageOf('orders', 0)).toMatchObject({ endOffset: 0, isReadable: false })
  await simulation.run(logs.repair('orders', 0, () => false))
  expect((await simulation.run(openLog(logs, topicKeys))).logEndOffset).toBe(0)
  expect(logs.isInDoubt('orders', 0)).toBe(true)
})

test.for([
  ['deleted', () => logs.delete('orders', 0, 'reset')],
  ['set aside', () => logs.setAside('orders', 0, 'unknown-topic')],
] as const)('a damaged log whose folder is removed can be %s, and its directory stays online', async ([, giveUp]) => {
  host.kill()
  host.restart()
  host.disk.flipBit(fileOf('log', 10), batchBytes + 100)
  await start()
  host.disk.loseFile(`${directory}/orders-0`)
  await simulation.run(giveUp())
  expect(logs.partitions()).toEqual([])
  expect((await simulation.run(openLog(logs, topicKeys))).logEndOffset).toBe(0)
})

describe.each([
  ['index', [3, 7, 11, 15, 19]],
  ['timeindex', [7, 11, 19, 23, 55, 59]],
])('a flipped bit in a .%s', (extension, positions) => {
  test.each(positions)('at byte %i changes no result, and the scrubber removes it', async (position) => {
    const path = fileOf(extension)
    const { files } = host.platform
    const sound = await simulation.run(files.readFile(path, 1000))
    for (const bit of [0, 1]) {
      await simulation.run(logs.close())
      host.disk.flipBit(path, position, bit)
      await start()
      for (let offset = 0; offset < 15; offset++) {
        expect(new BatchView(await simulation.run(read(log, offset))).baseOffset).toBe(offset)
        expect(await simulation.run(log.offsetForTimestamp(firstMs + 4 * offset, 15))).toMatchObject({ offset })
      }
      await simulation.run(logs.close())
      await simulation.run(
        files.open(path, 'create').then(async (file) => {
          await file.write([sound!], 0)
          await file.close()
        }),
      )
      await start()
    }
    await simulation.run(logs.close())
    host.disk.flipBit(path, position)
    const damaged = await simulation.run(files.readFile(path, 1000))
    await start()
    await simulation.run(logs.scrub())
    expect(await simulation.run(files.readFile(path, 1000))).not.toEqual(damaged)
  })
})

test('a truncation that meets a wrong entry of the offset index removes no more than it was asked to', async () => {
  await simulation.run(logs.close())
  // The entry of offset 4 now says 3.
  for (const bit of [0, 1, 2]) host.disk.flipBit(fileOf('index'), 11, bit)
  await start()
  await simulation.run(truncateTo(log, 4))
  expect(await simulation.run(readAll(log))).toEqual(batches.slice(0, 4))
})

test('a raised high watermark in its checkpoint is not believed, even by a single node', async () => {
  log.setHighWatermark(10)
  await simulation.run(logs.close())
  host.disk.flipBit(`${directory}/replication-offset-checkpoint`, '0\n2\norders 0 1'.length, 2)
  await start({})
  expect([log.highWatermark, log.logEndOffset]).toEqual([0, 15])
})

describe('a closed segment', () => {
  const compact = async () => {
    const config = topicConfig({ ...topicKeys, 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': 0 })
    logs.updateTopicConfigs(new Map([['orders', config]]), logs.partitions())
    log.setHighWatermark(15)
    await simulation.run(logs.clean())
  }
  const harm = async (work: () => void) => {
    await simulation.run(logs.close())
    work()
    await start()
    sources = [peer]
  }

  test.each([
    ['the scrubber', () => simulation.run(logs.scrub())],
    ['a compaction', compact],
    ['any read', () => simulation.run(readAll(log)).catch(() => {})],
  ])('that was cut between two batches is left to a repair when %s meets it', async (_, meet) => {
    await harm(() => host.disk.cutFile(fileOf('log'), 4 * batchBytes))
    await meet()
    await simulation.runFor(100)
    expect(logs.damageOf('orders', 0)).toMatchObject({ endOffset: 4 })
  })

  test('with a flipped bit is compacted after its patch', async () => {
    await harm(() => host.disk.flipBit(fileOf('log'), 100))
    await compact()
    await simulation.runFor(100)
    await compact()
    expect(await simulation.run(readAll(log))).toEqual(batches.slice(9))
  })
})

test.each(['lost', 'cut'])('a compacted segment that is %s shows without the recovery points too', async (fate) => {
  const config = { ...topicKeys, 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': 0 }
  logs.updateTopicConfigs(new Map([['orders', topicConfig(config)]]), logs.partitions())
  for (let i = 0; i < 20; i++)
    appended(log, buildBatch({ records: [{ key: Buffer.from(`${i}`), value: batches[0]!, timestamp: firstMs }] }))
  await simulation.run(log.flush())
  log.setHighWatermark(log.logEndOffset)
  await simulation.run(logs.clean())
  const { baseOffset } = (log as LocalLog).segments.at(-3)!
  host.kill()
  host.restart()
  host.disk.loseFile(`${directory}/recovery-point-offset-checkpoint`)
  for (const path of host.disk.filesUnder(directory)) if (path.includes('sync-notes')) host.disk.loseFile(path)
  if (fate === 'lost') host.disk.loseFile(fileOf('log', baseOffset))
  else host.disk.cutFile(fileOf('log', baseOffset), 0)
  await start()
  expect(logs.damageOf('orders', 0)?.endOffset ?? log.logEndOffset).toBe(baseOffset)
})

test('a kill at any step of a compaction leaves no segment that seems cut', async () => {
  const config = topicConfig({ ...topicKeys, 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': 0 })
  for (let steps = 0, isDone = false; !isDone; steps++) {
    simulation = createSimulation({ seed: steps })
    host = simulation.host('a')
    await start()
    // Only the first batch of the first segment stays.
    appended(log, buildBatch({ records: [{ key: Buffer.from('rare'), value: Buffer.alloc(1), timestamp: firstMs }] }))
    for (let i = 0; i < 25; i++) appended(log, batchOf(1, 'v'.repeat(100)))
    await simulation.run(log.flush())
    log.setHighWatermark(26)
    logs.updateTopicConfigs(new Map([['orders', config]]), logs.partitions())
    void logs.clean().then(() => (isDone = true))
    let left = steps
    await simulation.runUntil(() => isDone || left-- === 0)
    host.kill()
    host.restart()
    // A start drops the indexes beside a swap file. Without that file it believes them, so they must be whole.
    const paths = host.disk.filesUnder(`${directory}/orders-0`)
    if (!paths.some((path) => path.endsWith('.swap'))) expect(sizeOf(fileOf('timeindex'))).toBeGreaterThan(0)
    await start()
    expect(await simulation.run(readAll(log))).not.toEqual([])
  }
})

test('a lost segment shows although a compaction of a later one was interrupted', async () => {
  for (let i = 0; i < 20; i++) appended(log, batchOf(1, 'v'.repeat(100)))
  await simulation.run(logs.close())
  await simulation.run(host.platform.files.rename(fileOf('log', 20), fileOf('log.swap', 20)))
  host.disk.loseFile(fileOf('log', 10))
  await start()
  expect(logs.damageOf('orders', 0)).toMatchObject({ endOffset: 10 })
})

test('the scrubber finds damage in a closed segment on a file system without direct reads', async () => {
  host.disk.hasDirectReads = false
  host.disk.flipBit(fileOf('log'), 3 * batchBytes + 100)
  await simulation.run(logs.scrub())
  expect(logs.directories()[0]!.damaged).toMatchObject([{ message: expect.stringContaining(`byte ${3 * batchBytes}`) }])
})
