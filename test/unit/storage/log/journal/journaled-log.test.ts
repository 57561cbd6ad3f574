/** The choice of a log between an entry in the journal and its own segment, as the disk sees it. */
import { describe, expect, test } from 'vitest'
import { Metrics } from '../../../../../src/foundation/telemetry/index.ts'
import {
  type LogManager,
  type LogManagerSettings,
  type PartitionLog,
  readJournal,
} from '../../../../../src/storage/log/index.ts'
import type { LocalLog } from '../../../../../src/storage/log/local-log.ts'
import { createSimulation } from '../../../../simulation/simulator/platform/index.ts'
import {
  appended,
  batchOf,
  directory,
  type Keys,
  openLog,
  openLogs,
  readAll,
  recordsOf,
  replaceFiles,
  topicConfig,
} from '../support.ts'
import { watchedFiles } from '../watched-disk.ts'

const kibibyte = 1024
const mebibyte = 1024 * kibibyte
const unsynced = { 'flush.messages': 1_000_000 }

/** A batch of exactly this size, from 200 bytes on. */
function batchOfSize(sizeBytes: number): Buffer {
  let batch = batchOf(1, 'x'.repeat(sizeBytes - 100))
  for (let length = sizeBytes - 100; batch.length !== sizeBytes; batch = batchOf(1, 'x'.repeat(length)))
    length += sizeBytes - batch.length
  return batch
}

/** Four logs with a journal that is in use. Their segments have all of their two batches of 200 bytes. */
async function startLogs(keys: Keys = {}, settings: Partial<LogManagerSettings> = {}) {
  const simulation = createSimulation({ seed: 1 })
  const host = simulation.host('a')
  const changes: string[] = []
  const metrics = new Metrics()
  let manager!: LogManager
  const open = async () => {
    const files = watchedFiles(host.platform.files, (change) => changes.push(change))
    manager = await simulation.run(
      openLogs({ ...host.platform, files }, { settings: { journal: {}, ...settings }, metrics }),
    )
    const opening = [0, 1, 2, 3].map((partition) =>
      openLog(manager, { 'max.message.bytes': 4 * mebibyte, ...keys }, partition),
    )
    return (await simulation.run(Promise.all(opening))) as LocalLog[]
  }
  const logs = await open()
  const log = logs[0]!
  /** Appends to the first `logCount` logs, and returns the kinds of changes on the disk until all may be acknowledged. */
  const produce = async (sizeBytes: number, logCount = 1) => {
    changes.length = 0
    const written: PartitionLog[] = logs.slice(0, logCount)
    for (const each of written) appended(each, batchOfSize(sizeBytes))
    await simulation.run(Promise.all(written.map((each) => each.whenStored())))
    return [...new Set(changes)].filter((change) => /(journal|\.log)$/.test(change))
  }
  for (let i = 0; i < 2; i++) {
    await produce(200, 4)
    await simulation.runFor(50)
  }
  return {
    ...{ simulation, host, manager, metrics, logs, log, changes, produce },
    /** Keeps background work from the disk until the turn is ended. */
    occupyDisk: () => simulation.run(log.disk.turn({ use: 'backlog' }, () => 100 * mebibyte)),
    /** The first log's entries that count, as `position+size`. */
    async entries() {
      const { partitions } = await simulation.run(readJournal(host.platform.files, directory))
      const ranges = partitions.find(({ name }) => name === 'orders-0')?.ranges ?? []
      return ranges.flatMap(({ position, chunks }) =>
        chunks.map(({ length }, index) => `${position + Buffer.concat(chunks.slice(0, index)).length}+${length}`),
      )
    },
    async restarted(fault: 'crash' | 'kill') {
      host[fault]()
      host.restart()
      return (await open())[0]!
    },
  }
}

const commit = ['write journal', 'sync journal']

describe('a log that needs syncs', () => {
  test('enters each byte once, from where its segment is durable', async () => {
    const { produce, entries, log, simulation, restarted } = await startLogs()
    for (const sizeBytes of [210, 220]) expect(await produce(sizeBytes)).toEqual(commit)
    appended(log, batchOfSize(100 * kibibyte))
    await simulation.run(log.flush())
    await produce(230, 4)
    expect(await entries()).toEqual(['400+210', '610+220', `${830 + 100 * kibibyte}+230`])
    expect((await restarted('crash')).logEndOffset).toBe(6)
  })

  test('makes the first entry after a restart without a sync of its segment', async () => {
    const { restarted, simulation, changes } = await startLogs()
    const log = await restarted('kill')
    for (let i = 0; i < 2; i++) {
      await simulation.runFor(50)
      changes.length = 0
      appended(log, batchOfSize(200))
      await simulation.run(log.whenStored())
    }
    expect(changes).toEqual(commit)
  })

  test('syncs a new segment itself, since a replay creates no file', async () => {
    const { produce, entries, restarted } = await startLogs({ 'internal.segment.bytes': 500 })
    expect(await produce(200)).toContain('sync 2.log')
    expect(await produce(200)).toEqual(commit)
    expect(await entries()).toEqual(['200+200'])
    expect((await restarted('crash')).logEndOffset).toBe(4)
  })

  test('syncs its segment when it has 2 MiB that are only in the journal', async () => {
    const { produce, simulation, log, changes } = await startLogs()
    const seen: string[] = []
    const fill = async (sizeBytes: number) => {
      while (log.sizeBytes < sizeBytes) seen.push(...(await produce(60 * kibibyte)))
      await simulation.runFor(20)
      return [...seen, ...changes]
    }
    const early = await fill(1.5 * mebibyte)
    expect([early.includes('write 0.log'), early.includes('sync 0.log')]).toEqual([true, false])
    expect(await fill(2.1 * mebibyte)).toContain('sync 0.log')
    expect(log.recoveryPoint).toBeGreaterThan(2)
  })

  test('makes an entry of a burst that is not written yet, where one batch of that size syncs its segment', async () => {
    const { produce, simulation, log, changes } = await startLogs()
    changes.length = 0
    for (let i = 0; i < 2; i++) appended(log, batchOfSize(50 * kibibyte))
    await simulation.run(log.whenStored())
    expect(changes).toEqual(commit)
    await simulation.runFor(50)
    expect(await produce(100 * kibibyte)).toContain('sync 0.log')
  })

  test.each([
    [mebibyte - 1, false],
    [mebibyte, true],
  ])('with %i bytes that are only in the journal writes its segment at once: %s', async (sizeBytes, writes) => {
    const { produce, host } = await startLogs()
    // All commits end before the first late write.
    host.disk.syncUs = [10, 10]
    for (let i = 0; i < 31; i++) expect(await produce(32 * kibibyte)).toEqual(commit)
    expect((await produce(sizeBytes - 31 * 32 * kibibyte)).includes('write 0.log')).toBe(writes)
  })

  test('queues once for a late write, so that its many appends do not delay the write of another log', async () => {
    const { simulation, logs, log } = await startLogs()
    for (let round = 0; round < 2; round++) {
      for (let i = 0; i < 10; i++) appended(log, batchOfSize(200))
      appended(logs[1]!, batchOfSize(200))
      expect(logs[1]!.behindBytes).toBe(200)
      await simulation.runFor(50)
      expect([log.behindBytes, logs[1]!.behindBytes]).toEqual([0, 0])
    }
  })

  test('acknowledges a burst that is larger than one commit', async () => {
    const { logs, simulation, restarted } = await startLogs()
    for (let round = 0; round < 20; round++) {
      for (const log of logs) appended(log, batchOfSize(60 * kibibyte))
      await simulation.runFor(0.01)
    }
    await simulation.run(Promise.all(logs.map((log) => log.whenStored())))
    expect((await restarted('crash')).logEndOffset).toBe(22)
  })
})

describe('a log without syncs', () => {
  test.each([
    [8 * kibibyte - 1, 4, 'blocking write journal'],
    [200, 3, 'blocking write 0.log'],
    [8 * kibibyte, 4, 'blocking write 0.log'],
  ])('stores %i bytes, as one of %i logs, by a %s', async (sizeBytes, logCount, change) => {
    const { produce, restarted } = await startLogs(unsynced)
    expect(await produce(sizeBytes, logCount)).toEqual([change])
    expect((await restarted('kill')).logEndOffset).toBe(3)
  })

  test.each([
    [64 * kibibyte, 'blocking write 0.log'],
    [64 * kibibyte + 1, 'write 0.log'],
  ])('stores a burst of %i bytes by a %s', async (sizeBytes, change) => {
    const { log, simulation, changes } = await startLogs(unsynced)
    changes.length = 0
    for (const size of [32 * kibibyte, sizeBytes - 32 * kibibyte]) appended(log, batchOfSize(size))
    await simulation.run(log.whenStored())
    expect(changes).toEqual([change])
  })

  test('counts as one log of a commit, however many appends wait', async () => {
    const { log, simulation, changes } = await startLogs(unsynced)
    changes.length = 0
    for (let i = 0; i < 4; i++) appended(log, batchOfSize(200))
    await simulation.run(log.whenStored())
    expect(changes).toEqual(['blocking write 0.log'])
  })

  test('opens a closed segment for an append, even if the limit of open files is reached', async () => {
    const { produce, simulation, logs } = await startLogs(unsynced, { maxOpenFiles: 2 })
    for (const log of logs) await simulation.run(log.flush())
    expect(await produce(200)).toEqual(['blocking write 0.log'])
  })

  test.each([
    [0, false],
    [2, true],
  ])(
    'writes to a closed segment off the event loop, and with %i of 2 files busy syncs it: %s',
    async (busyCount, syncs) => {
      const { simulation, logs, log, changes } = await startLogs({}, { maxOpenFiles: 2 })
      for (const each of logs) {
        appended(each, batchOfSize(200))
        await simulation.run(each.flush())
      }
      for (const each of logs.slice(4 - busyCount)) {
        each.updateConfig(topicConfig(unsynced))
        appended(each, batchOfSize(200))
        await simulation.run(each.whenStored())
      }
      changes.length = 0
      // Only a log that needs syncs leaves its segment closed.
      appended(log, batchOfSize(200))
      log.updateConfig(topicConfig(unsynced))
      await simulation.run(log.whenStored())
      expect([changes[0], log.recoveryPoint === log.logEndOffset]).toEqual(['write 0.log', syncs])
    },
  )

  test('opens the journal with its first append', async () => {
    const simulation = createSimulation({ seed: 1 })
    const { platform, disk } = simulation.host('a')
    const log = await simulation.run(openLogs(platform).then((logs) => openLog(logs, unsynced)))
    appended(log, batchOfSize(200))
    await simulation.runFor(50)
    expect(disk.list(directory)!.filter(({ name }) => name.endsWith('.wal'))).toHaveLength(2)
  })

  test('enters only the bytes that are neither written nor entered', async () => {
    const { produce, entries } = await startLogs(unsynced)
    for (const [sizeBytes, logCount] of [
      [210, 4],
      [220, 4],
      [230, 1],
      [240, 4],
    ] as const)
      await produce(sizeBytes, logCount)
    expect((await entries()).slice(-3)).toEqual(['400+210', '610+220', '1060+240'])
  })

  test.each([200, 100_000])(
    'goes offline if a write of %i bytes fails, and reports nothing stored',
    async (sizeBytes) => {
      const { produce, host, log } = await startLogs(unsynced)
      host.disk.failNext({ operation: 'write', code: 'EIO', path: /0\.log$/ })
      await expect(produce(sizeBytes)).rejects.toThrow('EIO')
      expect([log.isOnline, log.storedOffset]).toEqual([false, 2])
    },
  )
})

describe('a log without syncs that has 2 MiB in the page cache', () => {
  /** With `hasCommits`, a log that needs syncs uses the same disk. */
  async function filledLog(hasCommits: boolean) {
    const node = await startLogs(unsynced)
    const turn = await node.occupyDisk()
    if (hasCommits) {
      const other = await node.simulation.run(openLog(node.manager, {}, 9))
      appended(other, batchOfSize(200))
      await node.simulation.run(other.whenStored())
    }
    for (const sizeBytes of [2 * mebibyte, 200]) await node.produce(sizeBytes)
    const release = async () => {
      turn.end(0)
      await node.simulation.runFor(600)
      return node.metrics.counter('LogDiskBytes,use=flush').value
    }
    return { ...node, release }
  }

  test('syncs in a turn of a disk that has commits', async () => {
    const { log, release } = await filledLog(true)
    expect(log.recoveryPoint).toBe(0)
    expect([await release(), log.recoveryPoint]).toEqual([log.sizeBytes, 4])
  })

  test('does not sync in its turn if a flush came first', async () => {
    const { simulation, log, produce, release } = await filledLog(true)
    await simulation.run(log.flush())
    await produce(200)
    expect([await release(), log.recoveryPoint]).toEqual([0, 4])
  })

  test('does not sync on a disk without commits', async () => {
    const { log, release } = await filledLog(false)
    expect([await release(), log.recoveryPoint]).toEqual([0, 0])
  })
})

describe('a checkpoint', () => {
  test.each([
    ['syncs a log that needs syncs, with its later appends', {}, false, 400],
    ['does not sync a log that was flushed after it began', {}, true, 0],
    ['does not sync a log without syncs', unsynced, false, 0],
  ])('%s', async (_, keys, isFlushed, sizeBytes) => {
    const { produce, simulation, logs, changes, metrics, occupyDisk } = await startLogs(keys)
    await produce(200, 4)
    const turn = await occupyDisk()
    await simulation.runFor(32_000)
    if (isFlushed) await simulation.run(Promise.all(logs.map((log) => log.flush())))
    await produce(200, 4)
    turn.end(0)
    await simulation.runUntil(() => metrics.counter('LogJournalCheckpoints').value === 1)
    expect(changes.includes('sync 0.log')).toBe(sizeBytes > 0)
    expect(metrics.counter('LogDiskBytes,use=checkpoint').value).toBe(4 * sizeBytes)
  })

  test('does not wait for records that were truncated after it began', async () => {
    const { produce, simulation, log, metrics, occupyDisk } = await startLogs()
    const checkpoints = metrics.counter('LogJournalCheckpoints')
    await produce(200)
    const turn = await occupyDisk()
    await simulation.runFor(32_000)
    await simulation.run(log.remove({ cause: 'divergence', offset: 2 }))
    expect(checkpoints.value).toBe(0)
    turn.end(0)
    await simulation.runFor(1000)
    expect([checkpoints.value, log.isOnline]).toEqual([1, true])
  })
})

describe.each([
  ['needs syncs', {}, 'crash'],
  ['has no syncs', unsynced, 'kill'],
] as const)('a log that %s', (_, keys, fault) => {
  test('keeps its records when a checkpoint removes its entries', async () => {
    const { produce, entries, simulation, restarted } = await startLogs(keys)
    await produce(200, 4)
    expect(await entries()).not.toEqual([])
    await simulation.runFor(32_000)
    expect(await entries()).toEqual([])
    expect((await restarted(fault)).logEndOffset).toBe(3)
  })

  test('keeps its records if its segment has no open file', async () => {
    const { produce, simulation, restarted } = await startLogs(keys, { maxOpenFiles: 2 })
    await simulation.runFor(32_000)
    for (const logCount of [4, 1]) await produce(200, logCount)
    expect((await restarted(fault)).logEndOffset).toBe(4)
  })

  test('cancels its entries before a truncation, so that neither a checkpoint nor a replay undoes it', async () => {
    const { produce, entries, simulation, log, restarted } = await startLogs(keys)
    for (let i = 0; i < 2; i++) await produce(200, 4)
    await simulation.run(log.remove({ cause: 'divergence', offset: 3 }))
    expect(await entries()).toEqual([])
    await simulation.runFor(32_000)
    await produce(300, 4)
    const batches = await simulation.run(readAll(await restarted(fault)))
    expect([batches.map(({ length }) => length), recordsOf(batches).at(-1)!.offset]).toEqual([[200, 200, 200, 300], 3])
  })
})

test('a log makes no entry while its files change, and stores its appends itself', async () => {
  const { produce, entries, simulation, log, changes } = await startLogs()
  await produce(200)
  const change = async () => {
    appended(log, batchOfSize(200))
    await simulation.host('a').platform.files.syncDirectory(directory)
  }
  await simulation.run(log.withFiles(() => log.withoutJournal(change)))
  await simulation.run(log.whenStored())
  expect([await entries(), changes.findLast((each) => each.startsWith('sync '))]).toEqual([[], 'sync 0.log'])
  expect(await produce(200)).toEqual(commit)
})

test('a log whose sync fails keeps its entries, and does not change its files', async () => {
  const { produce, simulation, host, log, restarted } = await startLogs()
  await produce(200)
  host.disk.failNext({ operation: 'sync', code: 'EIO', path: /0\.log$/ })
  await expect(simulation.run(log.remove({ cause: 'divergence', offset: 1 }))).rejects.toThrow('EIO')
  expect((await restarted('crash')).logEndOffset).toBe(3)
})

describe('a log without entries', () => {
  test('writes its batches before its files change, without a commit', async () => {
    const { simulation, log, changes } = await startLogs()
    changes.length = 0
    appended(log, batchOfSize(200))
    const seen = await simulation.run(log.withFiles(() => log.withoutJournal(async () => [...changes])))
    expect(seen).toEqual(['write 0.log'])
  })

  test('does not change its files if that write fails', async () => {
    const { simulation, host, log, changes } = await startLogs()
    changes.length = 0
    appended(log, batchOfSize(200))
    host.disk.failNext({ operation: 'write', code: 'EIO', path: /0\.log$/ })
    await expect(simulation.run(log.remove({ cause: 'divergence', offset: 1 }))).rejects.toThrow('EIO')
    expect(changes).toEqual(['write 0.log'])
  })
})

test.each([
  ['with entries cancels them', true],
  ['without entries makes no commit', false],
])('a deleted log %s', async (_, hasEntries) => {
  const { produce, entries, simulation, manager, changes } = await startLogs()
  if (hasEntries) await produce(200)
  changes.length = 0
  await simulation.run(manager.delete('orders', 0))
  expect([await entries(), changes.includes('sync journal')]).toEqual([[], hasEntries])
})

test('a log that moved while it waited for a commit makes no entry in the journal that it has left', async () => {
  const simulation = createSimulation({ seed: 1 })
  const host = simulation.host('a')
  const target = '/data/b'
  const keys = { 'log.dirs': `${directory},${target}` }
  let journalSync: Promise<void> | undefined
  const files = replaceFiles(host.platform.files, {}, (handle) => ({
    async sync() {
      if (handle.path.startsWith(`${directory}/journal`)) await journalSync
      await handle.sync()
    },
  }))
  const manager = await simulation.run(openLogs({ ...host.platform, files }, { keys, settings: { journal: {} } }))
  const logs: LocalLog[] = []
  for (let i = 0; i < 3; i++) logs.push((await simulation.run(openLog(manager, {}, i))) as LocalLog)
  const [log, other] = logs.filter((each) => each.directory.startsWith(directory)) as [LocalLog, LocalLog]
  const produce = async (...to: LocalLog[]) => {
    for (const each of to) appended(each, batchOfSize(200))
    await simulation.runFor(50)
  }
  for (let i = 0; i < 2; i++) await produce(log, other)

  // The commit of the other log hangs, so this one waits for the next.
  const resumed = Promise.withResolvers<void>()
  journalSync = resumed.promise
  await produce(other)
  await produce(log)
  await simulation.run(manager.move('orders', log.partition, target))
  await simulation.runUntil(() => log.directory.startsWith(target))
  await produce(log)
  await simulation.run(log.flush())
  await produce(log)
  expect(log.storedOffset).toBe(4)
  resumed.resolve()
  await simulation.run(log.whenStored())

  host.crash()
  const restarted = await simulation.run(openLogs(host.restart(), { keys }))
  expect((await simulation.run(openLog(restarted, {}, log.partition))).logEndOffset).toBe(5)
})
