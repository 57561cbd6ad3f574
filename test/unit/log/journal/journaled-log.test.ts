/** The choice of a log between an entry in the journal and its own segment, as the disk sees it. */
import { describe, expect, test } from 'vitest'
import { type LogManagerSettings, type PartitionLog, readJournal } from '../../../../src/log/index.ts'
import type { LocalLog } from '../../../../src/log/local-log.ts'
import { createSimulation } from '../../../simulation/platform/index.ts'
import { appended, batchOf, directory, type Keys, openLog, openLogs, readAll, recordsOf } from '../support.ts'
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
  const open = async () => {
    const files = watchedFiles(host.platform.files, (change) => changes.push(change))
    const manager = await simulation.run(
      openLogs({ ...host.platform, files }, { settings: { journal: {}, ...settings } }),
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
    ...{ simulation, host, logs, log, changes, produce },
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
    [64, 'blocking write 0.log'],
    [72, 'write 0.log'],
  ])('stores a burst of %i KiB by a %s', async (size, change) => {
    const { log, simulation, changes } = await startLogs(unsynced)
    changes.length = 0
    for (let i = 0; i < size / 8; i++) appended(log, batchOfSize(8 * kibibyte))
    await simulation.run(log.whenStored())
    expect(changes).toEqual([change])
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
