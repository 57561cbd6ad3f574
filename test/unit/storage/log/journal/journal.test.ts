import { beforeEach, describe, expect, test } from 'vitest'
import { createMemoryFiles, replaceFile } from '../../../../../src/foundation/platform/index.ts'
import { Metrics } from '../../../../../src/foundation/telemetry/index.ts'
import {
  type LogManager,
  type LogManagerSettings,
  type PartitionLog,
  readJournal,
} from '../../../../../src/storage/log/index.ts'
import {
  createSimulation,
  type SimulatedHost,
  type Simulation,
} from '../../../../simulation/simulator/platform/index.ts'
import {
  appended,
  batchOf,
  directory,
  type Keys,
  openLog,
  openLogs,
  readAll,
  replaceFiles,
  topicConfig,
} from '../support.ts'

let simulation: Simulation
let host: SimulatedHost
let metrics: Metrics
let manager: LogManager
let logs: PartitionLog[]
/** Paths of the files that were synced. */
let synced: string[]

beforeEach(() => {
  simulation = createSimulation({ seed: 1 })
  host = simulation.host('a')
})

async function start(keys: Keys = {}, settings: Partial<LogManagerSettings> = {}, nodeKeys: Keys = {}): Promise<void> {
  metrics = new Metrics()
  synced = []
  const files = replaceFiles(host.platform.files, {}, (handle) => ({
    sync: () => {
      synced.push(handle.path)
      return handle.sync()
    },
  }))
  manager = await simulation.run(
    openLogs({ ...host.platform, files }, { metrics, keys: nodeKeys, settings: { journal: {}, ...settings } }),
  )
  logs = await simulation.run(Promise.all(Array.from({ length: 20 }, (_, i) => openLog(manager, keys, i))))
}

/** Appends one batch to each log, and waits until all may be acknowledged. */
async function produce(text = 'small', to = logs): Promise<void> {
  for (const log of to) appended(log, batchOf(1, text))
  await simulation.run(Promise.all(to.map((log) => log.whenStored())))
}

/** The first appends make the partitions' files, and the second ones the journal's. */
async function startWithJournal(keys?: Keys, settings?: Partial<LogManagerSettings>): Promise<void> {
  await start(keys, settings)
  await produce()
  await produce()
  await simulation.runFor(50)
  synced = []
}

const journalFiles = () => host.disk.list(directory)!.filter(({ name }) => name.endsWith('.wal'))
const fileAt = (path: string) => host.disk.file('read', `${directory}/${path}`, false)
const segmentBytes = () => fileAt('orders-0/00000000000000000000.log').sizeBytes
const metaVersion = async () =>
  /version=(\d)/.exec(`${await simulation.run(host.platform.files.readFile(`${directory}/meta.properties`, 999))}`)![1]

async function crashAndStart(): Promise<void> {
  host.crash()
  host.restart()
  await start()
}

describe('the write-ahead journal that partitions share', () => {
  test('stores small appends to 20 partitions with one sync', async () => {
    await startWithJournal()
    await produce()
    expect(synced).toEqual([expect.stringMatching(/journal-1-[0-9a-f]{8}\.wal$/)])
    await crashAndStart()
    expect(logs.map((log) => log.logEndOffset)).toEqual(logs.map(() => 3))
  })

  test('stores appends to more partitions than files may be open with one sync, and the segments later', async () => {
    await startWithJournal({}, { maxOpenFiles: 4 })
    await simulation.runFor(31_000)
    const before = segmentBytes()
    synced = []
    await produce()
    await simulation.runFor(10)
    expect(synced).toEqual([expect.stringMatching(/\.wal$/)])
    expect(await simulation.run(readAll(logs[0]!))).toHaveLength(3)
    await simulation.runFor(1000)
    expect(segmentBytes()).toBeGreaterThan(before)
    await crashAndStart()
    expect(logs.map((log) => log.logEndOffset)).toEqual(logs.map(() => 3))
  })

  test.each([
    ['is not replayed into a partition of another topic', 'bbbbbbbbbbbbbbbbbbbbbA', false],
    ['is replayed into a partition whose topic id has one wrong bit', 'CAAAAAAAAAAAAAAAAAAAAQ', true],
    ['is replayed into a partition whose topic id is unreadable', '?'.repeat(22), true],
  ])('%s', async (_, topicId, isReplayed) => {
    await startWithJournal()
    await produce()
    host.crash()
    const platform = host.restart()
    const before = segmentBytes()
    const content = Buffer.from(`version: 0\ntopic_id: ${topicId}\n`)
    await simulation.run(replaceFile(platform.files, `${directory}/orders-0`, 'partition.metadata', content))
    await simulation.run(openLogs(platform))
    expect(segmentBytes() > before).toBe(isReplayed)
  })

  test.each([10, 100_000])(
    'leaves a lone append of %i bytes without a sync to its segment, and reports it stored',
    async (size) => {
      await startWithJournal({ 'flush.messages': 1_000_000 })
      const [beforeBytes, beforeMs] = [segmentBytes(), simulation.nowMs]
      await produce('x'.repeat(size), logs.slice(0, 1))
      expect(segmentBytes()).toBeGreaterThan(beforeBytes + size)
      expect([simulation.nowMs - beforeMs < 50, synced]).toEqual([true, []])
    },
  )

  test('fails a truncation whose cancellation of the entries cannot be written', async () => {
    await startWithJournal()
    await produce()
    host.disk.failNext({ operation: 'write', code: 'EIO', path: /\.wal$/ })
    await expect(simulation.run(logs[0]!.remove({ cause: 'divergence', offset: 1 }))).rejects.toThrow('EIO')
    await crashAndStart()
    expect(logs[0]!.logEndOffset).toBe(3)
  })

  test('is checkpointed once it holds its share of bytes for each log, far below its size limit', async () => {
    await startWithJournal({}, { journal: { minFileBytes: 1000, bytesPerLog: 2000 } })
    const isCheckpointed = () => !journalFiles().some(({ name }) => name.startsWith('journal-1-'))
    for (const [size, expected] of [
      [100, false],
      [2000, true],
    ] as const) {
      await produce('x'.repeat(size))
      await simulation.runFor(5000)
      expect(isCheckpointed()).toBe(expected)
    }
  })

  test('is replayed after a crash with log.journal.mode=never, and not used again', async () => {
    await startWithJournal()
    await produce()
    expect(metrics.snapshot()['LogJournalState,state=usual']).toBe(1)
    host.crash()
    host.restart()
    await start({}, {}, { 'log.journal.mode': 'never' })
    await produce()
    await simulation.runFor(50)
    await produce()
    expect(journalFiles()).toEqual([])
    expect(metrics.snapshot()).toMatchObject({ 'LogJournalState,state=never': 1, LogJournalBytes: 0 })
    await crashAndStart()
    expect(logs.map((log) => log.logEndOffset)).toEqual(logs.map(() => 5))
  })

  test('is bypassed by large appends, which sync their own segment', async () => {
    await startWithJournal()
    await produce('x'.repeat(100_000), logs.slice(0, 1))
    expect(synced).toEqual([`${directory}/orders-0/00000000000000000000.log`])
    expect(metrics.counter('LogJournalBytes').value).toBe(0)
  })

  test('is still bypassed by the first small appends after a large one, and used again when they stay small', async () => {
    await startWithJournal()
    const journalBytesAfter = async (...texts: string[]) => {
      for (const text of texts) await produce(text, logs.slice(0, 1))
      return metrics.counter('LogJournalBytes').value
    }
    expect(await journalBytesAfter('x'.repeat(900_000), 'small', 'small')).toBe(0)
    expect(await journalBytesAfter('small', 'small', 'small')).toBeGreaterThan(0)
  })

  test('does no fsync for topics with a high flush.messages, yet their records survive a process kill', async () => {
    await startWithJournal({ 'flush.messages': 1_000_000 })
    await produce()
    expect(synced).toEqual([])
    expect(segmentBytes()).toBeLessThan(logs[0]!.sizeBytes)
    host.kill()
    host.restart()
    await start()
    expect(logs.map((log) => log.logEndOffset)).toEqual(logs.map(() => 3))
  })

  test('has its batches written to the segments within a second, and synced there after half a minute', async () => {
    await startWithJournal()
    await produce()
    expect(segmentBytes()).toBeLessThan(logs[0]!.sizeBytes)
    await simulation.runFor(1000)
    expect(segmentBytes()).toBe(logs[0]!.sizeBytes)
    expect((await simulation.run(readJournal(host.platform.files, directory))).partitions).toHaveLength(20)
    await simulation.runFor(31_000)
    expect((await simulation.run(readJournal(host.platform.files, directory))).partitions).toEqual([])
    expect(fileAt('orders-0/00000000000000000000.log').isDirty).toBe(false)
  })

  test('is gone after a clean stop, and meta.properties has version 2 only while it exists', async () => {
    await start()
    await produce()
    expect([journalFiles().length, await metaVersion()]).toEqual([0, '1'])
    await produce()
    await simulation.runFor(50)
    await produce()
    expect([journalFiles().length, await metaVersion()]).toEqual([2, '2'])
    await simulation.run(manager.close())
    expect([journalFiles().length, await metaVersion()]).toEqual([0, '1'])
  })

  test('is turned off while the disk has less than 1 GiB free, and on again when there is more', async () => {
    await startWithJournal()
    await produce()
    host.disk.capacityBytes = 2 ** 29
    await simulation.runUntil(() => journalFiles().length === 0)
    await produce()
    expect(segmentBytes()).toBe(logs[0]!.sizeBytes)
    host.disk.capacityBytes = 2 ** 31
    await simulation.runFor(2000)
    await produce()
    await simulation.runUntil(() => journalFiles().length === 2)
    await crashAndStart()
    expect(logs[0]!.logEndOffset).toBe(5)
  })

  test('keeps acknowledged batches readable when the disk is too full to write them to segments', async () => {
    await startWithJournal()
    await produce('only in the journal')
    host.disk.capacityBytes = host.disk.usedBytes
    await simulation.runUntil(() => !logs[0]!.isOnline)
    expect(segmentBytes()).toBeLessThan(logs[0]!.sizeBytes)
    expect(await simulation.run(readAll(logs[0]!))).toHaveLength(3)
  })

  test('stays within its size limit while a checkpoint waits for a slow disk', async () => {
    await startWithJournal({}, { journal: { bytesPerLog: 0, minFileBytes: 20_000, maxFileBytes: 20_000 } })
    host.disk.callUs = [5000, 5000]
    for (let i = 0; i < 100; i++) {
      await produce()
      for (const { name } of journalFiles()) expect(fileAt(name).sizeBytes).toBeLessThanOrEqual(25_000 + 8192)
    }
    expect(metrics.counter('LogJournalCheckpoints').value).toBeGreaterThan(1)
  })

  test('does not leave a follower waiting for an fsync after flush.messages of the topic is raised', async () => {
    await startWithJournal({}, { tailCacheBytes: 0 })
    appended(logs[0]!, batchOf(1, 'written at once'))
    const stored = logs[0]!.whenStored()
    manager.updateTopicConfigs(
      new Map([['orders', topicConfig({ 'flush.messages': 1_000_000 })]]),
      manager.partitions(),
    )
    await expect(simulation.run(stored)).resolves.toBeUndefined()
  })

  test('is not created for in-memory storage, where a sync costs nothing', async () => {
    const files = createMemoryFiles()
    manager = await simulation.run(openLogs({ ...host.platform, files }))
    logs = [await simulation.run(openLog(manager))]
    for (let i = 0; i < 3; i++) await produce()
    await simulation.runFor(50)
    expect((await files.list(directory))!.filter(({ name }) => name.endsWith('.wal'))).toEqual([])
  })
})

describe('starting with a damaged write-ahead journal', () => {
  /** Three commits of one block each, a crash, and one changed byte. */
  async function damageCommit(index: number): Promise<string> {
    await startWithJournal()
    for (let i = 0; i < 3; i++) await produce()
    host.crash()
    const { name } = journalFiles()[0]!
    fileAt(name).write([Buffer.from('!')], 1, index * 4096 + 100)
    host.restart()
    return name
  }

  test('fails, naming file and position, if a later journal write shows that the damaged one was synced', async () => {
    const name = await damageCommit(1)
    await expect(start()).rejects.toThrow(`Journal ${directory}/${name} is damaged at byte 4096`)
    expect(journalFiles()).toHaveLength(2)
  })

  test('treats damage in the last journal write as a write torn by a crash', async () => {
    await damageCommit(2)
    await start()
    expect(logs[0]!.logEndOffset).toBe(4)
  })
})
