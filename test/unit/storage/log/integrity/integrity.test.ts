import { basename, dirname } from 'node:path'
import { beforeEach, describe, expect, test } from 'vitest'
import type { LeaderEpoch } from '../../../../../src/foundation/base/index.ts'
import { replaceFile } from '../../../../../src/foundation/platform/index.ts'
import { crc32c } from '../../../../../src/foundation/protocol/index.ts'
import { Metrics, silentLogger } from '../../../../../src/foundation/telemetry/index.ts'
import { noteRun, noteSeenMetadata } from '../../../../../src/storage/log/directory/earlier-runs.ts'
import {
  executeRepair,
  type LogDamage,
  type LogManager,
  openStoredLogs,
  type PartitionLog,
  planRepair,
  StorageError,
} from '../../../../../src/storage/log/index.ts'
import type { LocalLog } from '../../../../../src/storage/log/local-log.ts'
import {
  createSimulation,
  type SimulatedHost,
  type Simulation,
} from '../../../../simulation/simulator/platform/index.ts'
import { deleteBefore, truncateTo } from '../../../../support/storage/removals.ts'
import {
  appended,
  batchOf,
  directory,
  idempotent,
  inCluster,
  type Keys,
  openLog,
  openLogs,
  read,
  readAll,
  replaceFiles,
  topicConfig,
  topicId,
} from '../support.ts'

let simulation: Simulation
let host: SimulatedHost
let logs: LogManager
let log: PartitionLog
let metrics: Metrics
let quarantined: LogDamage[]

const firstLog = `${directory}/orders-0/${'0'.repeat(20)}.log`
const batchBytes = batchOf(1, 'v'.repeat(1000)).length
const small = { 'internal.segment.bytes': 5 * batchBytes }

beforeEach(() => {
  simulation = createSimulation({ seed: 5 })
  host = simulation.host('a')
  quarantined = []
})

async function start(keys: Keys = inCluster, topicKeys: Keys = small): Promise<void> {
  metrics = new Metrics()
  logs = await simulation.run(openLogs(host.platform, { keys, metrics, settings: { tailCacheBytes: 0 } }))
  logs.setListener({
    ...{ onDirectoryOffline: () => {}, onDirectoryOnline: () => {}, onPlaced: () => {} },
    canSpare: () => keys === inCluster,
    onDamaged: (damage) => void quarantined.push(damage),
  })
  if (logs.faultOf('orders', 0) === undefined) log = await simulation.run(openLog(logs, topicKeys))
}

async function fill(count: number, valueBytes = 1000, epoch = 1): Promise<void> {
  for (let i = 0; i < count; i++)
    appended(log, batchOf(1, 'v'.repeat(valueBytes)), { leaderEpoch: epoch as LeaderEpoch })
  await simulation.run(log.flush())
}

async function startInSync(keys?: Keys, topicKeys?: Keys): Promise<void> {
  await start(keys, topicKeys)
  await simulation.run(logs.clearDoubt('orders', 0))
  await simulation.run(logs.settleDoubts())
}

function crash(end: 'crash' | 'kill' = 'crash'): void {
  host[end]()
  host.restart()
}

const cutFiles = () => host.disk.filesUnder(`${directory}/cut-records`).filter((path) => !path.endsWith('.metadata'))
const sizeOf = (path: string) => host.disk.file('measure', path, false).sizeBytes

describe('a directory', () => {
  test('is in doubt while it is new, and intact after an idle power loss or a clean stop', async () => {
    await start()
    expect(logs.integrity()).toMatchObject([{ isIntact: false, inDoubt: [{ topic: 'orders', partition: 0 }] }])
    await simulation.run(logs.clearDoubt('orders', 0))
    await simulation.run(logs.settleDoubts())
    await fill(12)
    crash()
    await start()
    expect(logs.integrity()).toMatchObject([{ isIntact: true, inDoubt: [] }])
    await simulation.run(logs.close())
    await start()
    expect(logs.integrity()).toMatchObject([{ isIntact: true, inDoubt: [] }])
  })

  test('is intact after a kill at any moment while its journal is being opened', async () => {
    const journalFiles = () => host.disk.filesUnder(directory).filter((path) => path.endsWith('.wal')).length
    const seen = new Set<number>()
    for (let delayMs = 0; !seen.has(2); delayMs += 0.25) {
      simulation = createSimulation({ seed: 5 })
      host = simulation.host('a')
      await startInSync()
      await fill(1, 10)
      // The second append asks for a journal.
      appended(log, batchOf(1, 'v'))
      await simulation.runFor(delayMs)
      seen.add(journalFiles())
      crash('kill')
      await start()
      expect(logs.integrity(), `after ${delayMs} ms`).toMatchObject([{ isIntact: true }])
    }
    expect([...seen]).toEqual([0, 1, 2])
  })

  test('is in doubt without its journal, also after a clean stop', async () => {
    await startInSync()
    for (let i = 0; i < 3; i++) await fill(1, 10)
    await simulation.runFor(100)
    crash()
    for (const path of host.disk.filesUnder(directory)) if (path.endsWith('.wal')) host.disk.loseFile(path)
    await start()
    await simulation.run(logs.close())
    await start()
    expect(logs.integrity()[0]!.isIntact).toBe(false)
  })

  test('is refused by name if a flipped bit has made its id invalid', async () => {
    await start()
    await simulation.run(logs.close())
    const path = `${directory}/meta.properties`
    host.disk.flipBit(path, sizeOf(path) - 5, 7)
    await expect(start()).rejects.toThrow(`${path} is damaged`)
  })

  test.each([
    [false, true],
    [true, false],
  ])('is in doubt after a crash only if its log starts are lost (%s)', async (isLost, isIntact) => {
    await startInSync()
    await simulation.run(noteRun(host.platform.files, [directory], topicId))
    await fill(12)
    crash('kill')
    if (isLost) host.disk.loseFile(`${directory}/log-start-offset-checkpoint`)
    await start()
    expect(logs.integrity()[0]!.isIntact).toBe(isIntact)
  })

  test('needs no log starts if it has noted only metadata, as a node without peers does', async () => {
    await startInSync()
    await simulation.run(noteSeenMetadata(host.platform.files, [directory], { position: 'abc.1', term: 1 }))
    await fill(12)
    crash('kill')
    host.disk.loseFile(`${directory}/log-start-offset-checkpoint`)
    await start()
    expect(logs.integrity()[0]!.isIntact).toBe(true)
  })

  test('deletes no record for a flipped bit in its log starts', async () => {
    await startInSync()
    await fill(12)
    await simulation.run(deleteBefore(log, 1))
    await simulation.run(logs.close())
    host.disk.flipBit(`${directory}/log-start-offset-checkpoint`, '0\n2\norders 0 '.length, 3)
    await start()
    expect([log.logStartOffset, logs.isInDoubt('orders', 0)]).toEqual([0, true])
  })
})

describe('recovery', () => {
  test.each([
    ['base offset of a batch in the middle', 1, 6, 'offset jumps'],
    ['base offset of the last batch', 3, 6, 'offset jumps'],
    ['leader epoch of the last batch', 3, 14, 'leader epoch'],
  ])('finds a flipped bit in the %s, which no CRC covers', async (_, batch, position, cause) => {
    await startInSync()
    await fill(4)
    crash('kill')
    host.disk.flipBit(firstLog, batch * batchBytes + position)
    await start()
    expect(logs.damageOf('orders', 0)).toMatchObject({ endOffset: batch, leaderEpoch: 1 })
    expect(logs.faultOf('orders', 0)?.message).toContain(cause)
  })

  test('corrects a flipped bit in the topic id, and keeps the records of the journal', async () => {
    await startInSync({})
    await fill(1, 10)
    await simulation.runFor(100)
    appended(log, batchOf(1, 'in the journal'))
    await simulation.run(log.whenStored())
    crash()
    host.disk.flipBit(`${directory}/orders-0/partition.metadata`, 30, 1)
    await start({})
    expect([log.topicId, log.logEndOffset]).toEqual([topicId, 2])
    crash()
    logs = await simulation.run(openLogs(host.platform))
    expect(logs.get('orders', 0)?.topicId).toBe(topicId)
  })

  test.each([
    [{}, 3],
    [{ 'cleanup.policy': 'compact' }, undefined],
  ])(
    'treats an offset gap before the last batch as damage, unless the topic is compacted (%o)',
    async (keys, endOffset) => {
      await startInSync()
      await fill(4)
      crash()
      for (const path of host.disk.filesUnder(directory)) if (/sync-notes|\.wal$/.test(path)) host.disk.loseFile(path)
      host.disk.flipBit(firstLog, 3 * batchBytes + 5)
      logs = await simulation.run(openLogs(host.platform, { keys: inCluster }))
      await simulation.run(Promise.allSettled([openLog(logs, keys)]))
      expect([logs.damageOf('orders', 0)?.endOffset, logs.isInDoubt('orders', 0)]).toEqual([endOffset, true])
    },
  )

  test.each(['an earlier gap', 'a batch that has lost records', 'a cleaned offset'])(
    'accepts a gap before the last batch in a formerly compacted log with %s',
    async (sign) => {
      await startInSync()
      for (const offset of sign === 'an earlier gap' ? [0, 2, 5] : [0, 5]) {
        const batch = batchOf(1, 'v')
        if (offset === 0 && sign === 'a batch that has lost records') {
          batch.writeInt32BE(1, 23)
          batch.writeUInt32BE(crc32c(batch.subarray(21)), 17)
        }
        batch.writeBigInt64BE(BigInt(offset))
        batch.writeInt32BE(1, 12)
        log.appendAsFollower(batch)
      }
      await simulation.run(log.flush())
      if (sign === 'a cleaned offset') await simulation.run((log as LocalLog).noteCleaned(1))
      crash()
      for (const path of host.disk.filesUnder(directory)) if (/sync-notes|\.wal$/.test(path)) host.disk.loseFile(path)
      await start()
      expect([logs.damageOf('orders', 0), log.logEndOffset]).toEqual([undefined, 6])
    },
  )

  test('quarantines a log whose last batch has an epoch that the partition has not reached', async () => {
    await startInSync()
    await fill(3)
    await fill(1, 1000, 1 + 2 ** 17)
    crash()
    logs = await simulation.run(openLogs(host.platform, { keys: inCluster }))
    const spec = { topic: 'orders', topicId, partition: 0, config: topicConfig(), leaderEpoch: 2 as LeaderEpoch }
    await expect(simulation.run(logs.getOrCreate(spec))).rejects.toThrow('has leader epoch 131073')
    expect(logs.damageOf('orders', 0)).toMatchObject({ endOffset: 3, leaderEpoch: 1 })
    await simulation.run(logs.repair('orders', 0, () => false))
    expect(await simulation.run(logs.getOrCreate(spec))).toMatchObject({ logEndOffset: 3, latestEpoch: 1 })
  })

  test('rebuilds the leader epochs in a repair, if they contradict a batch', async () => {
    await startInSync()
    await fill(12)
    crash('kill')
    host.disk.flipBit(`${directory}/orders-0/leader-epoch-checkpoint`, '0\n1\n'.length, 2)
    await start()
    await simulation.run(logs.repair('orders', 0, () => false))
    expect(await simulation.run(openLog(logs, small))).toMatchObject({ logEndOffset: 5, latestEpoch: 1 })
  })

  test.each(['a clean stop', 'a crash that tore the only batch of the last segment'])(
    'reports no epoch of a damaged checkpoint to an election, after %s',
    async (end) => {
      await startInSync()
      await fill(10)
      await simulation.runFor(100)
      if (end === 'a clean stop') await simulation.run(logs.close())
      else {
        await fill(1)
        crash()
        host.disk.flipBit(firstLog.replace(/00\.log$/, '10.log'), 100)
      }
      host.disk.flipBit(`${directory}/orders-0/leader-epoch-checkpoint`, '0\n1\n'.length, 1)
      await start()
      expect(logs.damageOf('orders', 0)).toMatchObject({ endOffset: 5, leaderEpoch: -1 })
    },
  )

  test('lets log repair correct the epoch of one batch, without a cut', async () => {
    await startInSync()
    await fill(12)
    await simulation.run(logs.close())
    host.disk.flipBit(firstLog, 2 * batchBytes + 15, 1)
    const repairs = executeRepair({ platform: host.platform, logger: silentLogger }, directory, ['orders-0'])
    expect(await simulation.run(repairs)).toMatchObject([
      { action: 'correct', position: 2 * batchBytes, leaderEpoch: 1 },
    ])
    await start()
    await simulation.run(logs.scrub())
    expect([log.logEndOffset, logs.directories()[0]!.damaged]).toEqual([12, []])
  })

  test('finds a lost first segment whose roll was not synced yet', async () => {
    await startInSync()
    await fill(5)
    appended(log, batchOf(1, 'v'.repeat(1000)))
    crash('kill')
    for (const path of host.disk.filesUnder(directory)) if (path.includes('sync-notes')) host.disk.loseFile(path)
    host.disk.loseFile(firstLog)
    await start()
    expect(logs.faultOf('orders', 0)?.message).toBe(`Segment ${firstLog} is missing`)
  })

  test('raises doubt for a lost newest segment that no checkpoint or note names', async () => {
    await startInSync()
    await fill(5)
    await simulation.runFor(120_000) // the stored recovery point is the end of the first segment
    await fill(2)
    crash()
    const isNote = (path: string) => path.includes('sync-notes')
    for (const path of host.disk.filesUnder(directory).filter(isNote)) host.disk.loseFile(path)
    host.disk.loseFile(`${directory}/orders-0/${'5'.padStart(20, '0')}.log`)
    await start()
    expect([log.logEndOffset, logs.isInDoubt('orders', 0)]).toEqual([5, true])
  })

  test('raises no doubt for an idle log whose last sync has no note', async () => {
    await startInSync(inCluster, {})
    await fill(20, 100_000)
    await simulation.run((log as LocalLog).storeIdleState())
    crash()
    for (const path of host.disk.filesUnder(directory)) if (path.includes('sync-notes')) host.disk.loseFile(path)
    await start(inCluster, {})
    expect([log.logEndOffset, logs.isInDoubt('orders', 0)]).toEqual([20, false])
  })

  test('reads as few bytes of a large idle segment as of a small one', async () => {
    const bytesReadAfter = async (batches: number) => {
      await fill(batches, 100_000)
      await simulation.runFor(180_000)
      crash()
      let bytes = 0
      const files = replaceFiles(host.platform.files, {}, (handle) => ({
        read: (target, position) => {
          bytes += target.length
          return handle.read(target, position)
        },
      }))
      logs = await simulation.run(openLogs({ ...host.platform, files }))
      log = await simulation.run(openLog(logs))
      return bytes
    }
    await startInSync({}, {})
    const [ofSmall, ofLarge] = [await bytesReadAfter(12), await bytesReadAfter(36)]
    expect(ofSmall).toBeGreaterThan(0)
    expect(ofLarge - ofSmall).toBeLessThan(1000)
  })

  test('reads no segment of a log that was idle', async () => {
    await startInSync({}, {})
    await fill(20, 100_000)
    await simulation.runFor(180_000)
    crash()
    await start({}, {})
    expect([metrics.counter('LogRecoveredSegments').value, log.logEndOffset]).toEqual([0, 20])
    await fill(1)
    crash()
    await start({}, {})
    expect(await simulation.run(readAll(log))).toHaveLength(21)
  })
})

describe('the scrubber', () => {
  test('keeps a damaged log uncut through a restart, until a repair cuts it and keeps the rest', async () => {
    await startInSync()
    await fill(12)
    host.disk.flipBit(firstLog, 2 * batchBytes + 500)
    await simulation.runFor(11 * 60_000)
    expect(quarantined).toMatchObject([{ topic: 'orders', partition: 0, leaderEpoch: 1, endOffset: 2 }])
    expect([log.isOnline, metrics.gauge('DamagedLogCount').value]).toEqual([false, 1])
    crash()
    await start()
    expect([logs.damageOf('orders', 0)?.endOffset, sizeOf(firstLog)]).toEqual([2, 5 * batchBytes])

    await simulation.run(logs.repair('orders', 0, () => false))
    log = await simulation.run(openLog(logs, small))
    expect([log.logEndOffset, logs.isInDoubt('orders', 0)]).toEqual([2, true])
    expect(cutFiles().map(sizeOf)).toEqual([3, 5, 2].map((batches) => batches * batchBytes))
    await fill(10)
    await simulation.run(logs.clearDoubt('orders', 0))
    expect([host.disk.filesUnder(`${directory}/cut-records`), metrics.gauge('DamagedLogCount').value]).toEqual([[], 0])
  })

  test('reports damage in the only copy, which stays readable around it', async () => {
    await startInSync({})
    await fill(12)
    host.disk.flipBit(firstLog, 2 * batchBytes + 500)
    await simulation.run(logs.close())
    await start({})
    await simulation.run(logs.scrub())
    expect(logs.directories()[0]!.damaged).toMatchObject([{ name: 'orders-0', isOffline: false }])
    await expect(simulation.run(read(log, 2))).rejects.toBeInstanceOf(StorageError)
    expect(await simulation.run(readAll(log, 3))).toHaveLength(9)
  })

  test.for([
    ['EIO', 1],
    ['EACCES', 0],
    ['EROFS', 0],
  ] as const)('counts a read that fails with %s as %i damaged logs', async ([code, count]) => {
    await startInSync({})
    await fill(12)
    host.disk.failNext({ operation: 'read', path: firstLog, code })
    await simulation.run(logs.scrub())
    expect(metrics.gauge('DamagedLogCount').value).toBe(count)
  })

  test('keeps to its rate, and to its interval through a restart', async () => {
    const slow = { 'log.scrub.io.max.bytes.per.second': batchBytes }
    await startInSync(slow)
    await fill(12)
    const startedMs = host.platform.clock.monotonic()
    await simulation.run(logs.scrub())
    expect(host.platform.clock.monotonic() - startedMs).toBeGreaterThan(11_900)
    expect(metrics.counter('LogScrubbedBytes').value).toBe(12 * batchBytes)
    crash()
    await start(slow)
    await simulation.run(logs.scrub())
    expect(metrics.counter('LogScrubbedBytes').value).toBe(0)
  })
})

describe('once a repaired replica is in sync', () => {
  test.each([
    ['a leader with all of them', 10, 0, []],
    ['a leader with a shorter log', 5, 0, [5, 10]],
    ['a leader with other records at their offsets', 1, 20, [2, 5, 10]],
  ])('the cut records that it could not copy from %s stay', async (_, same, other, baseOffsets) => {
    await startInSync()
    await fill(12)
    host.disk.flipBit(firstLog, 2 * batchBytes + 500)
    await simulation.runFor(11 * 60_000)
    await simulation.run(logs.repair('orders', 0, () => false))
    log = await simulation.run(openLog(logs, small))
    await fill(same)
    await fill(other, 1000, 2)
    await simulation.run(logs.clearDoubt('orders', 0))
    await simulation.run(logs.delete('orders', 0))
    crash()
    const kept = cutFiles().map((path) => Number(/-truncated\/orders-0\/(\d+)\.log$/.exec(path)?.[1]))
    expect(kept).toEqual(baseOffsets)
  })
})

describe('after a damaged journal in a cluster', () => {
  const open = (isOnlyCopy: boolean) =>
    simulation.run(logs.getOrCreate({ topic: 'orders', topicId, partition: 0, config: topicConfig(), isOnlyCopy }))

  async function crashWithJournal(): Promise<void> {
    await restart()
    log = await open(false)
    await simulation.run(logs.clearDoubt('orders', 0))
    await simulation.run(logs.settleDoubts())
    for (let i = 0; i < 6; i++) {
      appended(log, batchOf(1, `value ${i}`))
      await simulation.run(log.whenStored())
      if (i < 3) await simulation.runFor(100)
    }
    crash()
  }

  test('the directory is in doubt if the journal was cut between two commits', async () => {
    await crashWithJournal()
    const journal = host.disk.filesUnder(directory).find((path) => path.endsWith('.wal') && sizeOf(path) > 0)!
    host.disk.cutFile(journal, 4000)
    await restart()
    expect(logs.integrity()[0]!.isIntact).toBe(false)
  })

  /** Loses batch 4 of 6, which only the journal had. */
  async function damageJournal(keys = inCluster): Promise<void> {
    await crashWithJournal()
    const contentOf = async (path: string) => (await simulation.run(host.platform.files.readFile(path, 1 << 20)))!
    for (const path of host.disk.filesUnder(directory).filter((each) => /\.(wal|log)$/.test(each))) {
      const position = (await contentOf(path)).indexOf('value 4')
      if (position >= 0) host.disk.flipBit(path, position)
    }
    await restart(keys)
  }

  async function restart(keys = inCluster): Promise<void> {
    metrics = new Metrics()
    logs = await simulation.run(openLogs(host.platform, { keys, metrics, settings: { journal: {} } }))
  }

  test('a replica that has others goes on, in doubt', async () => {
    await damageJournal()
    expect([(await open(false)).logEndOffset, logs.isInDoubt('orders', 0)]).toEqual([4, true])
    expect(metrics.gauge('DamagedLogCount').value).toBe(0)
  })

  test('the only voter refuses to start, as a single node does', async () => {
    const keys = { ...inCluster, 'controller.quorum.voters': '1@127.0.0.1:9093' }
    await expect(damageJournal(keys)).rejects.toThrow(/\.wal is damaged at byte/)
  })

  test('the only copy stays offline and uncut through restarts, until a repair', async () => {
    await damageJournal()
    const sizeBytes = 6 * batchOf(1, 'value 0').length
    for (let i = 0; i < 2; i++) {
      await expect(open(true)).rejects.toThrow(`rookery log repair ${directory}`)
      expect([sizeOf(firstLog), metrics.gauge('DamagedLogCount').value]).toEqual([sizeBytes, 1])
      await simulation.run(logs.settleDoubts())
      await simulation.run(logs.close())
      if (i === 0) await restart()
    }
    expect(await simulation.run(planRepair(host.platform.files, directory, ['orders-0']))).toMatchObject({
      held: ['orders-0'],
      partitions: [{ action: 'cut', end: { endOffset: 4 }, cutBytes: sizeBytes / 3 }],
    })
    await simulation.run(executeRepair({ platform: host.platform, logger: silentLogger }, directory, ['orders-0']))
    await restart()
    expect((await open(true)).logEndOffset).toBe(4)
  })
})

describe.each([
  ['recovery-point-offset-checkpoint', 0],
  ['replication-offset-checkpoint', 0],
  ['log-start-offset-checkpoint', 0],
  ['replica-marks-checkpoint', 0],
  ['.kafka_cleanshutdown', '{"version":'.length],
  ['orders-0/leader-epoch-checkpoint', 0],
  ['orders-0/partition.metadata', 'version: '.length],
])('a raised version in %s', (name, position) => {
  const path = `${directory}/${name}`
  const refusalOf = (keys: Keys) =>
    start(keys).then(
      () => (logs.damageOf('orders', 0) === undefined ? logs.faultOf('orders', 0)?.message : undefined),
      (error: Error) => error.message,
    )

  async function raise(keys: Keys): Promise<void> {
    await startInSync(keys)
    await fill(12)
    await simulation.run(logs.close())
    host.disk.flipBit(path, position, 2)
  }

  test('is damage in a cluster, if the rest of the file is valid', async () => {
    await raise(inCluster)
    expect(await refusalOf(inCluster)).toBeUndefined()
    if (name.endsWith('.metadata')) expect(logs.damageOf('orders', 0)).toBeDefined()
    else expect([log.logEndOffset, logs.isInDoubt('orders', 0)]).toEqual([12, !name.includes('leader-epoch')])
  })

  test('is refused by name in a cluster, if the rest has changed too', async () => {
    await raise(inCluster)
    const { files } = host.platform
    const text = `${await simulation.run(files.readFile(path, 1 << 20))}more\n`
    await simulation.run(replaceFile(files, dirname(path), basename(path), Buffer.from(text)))
    expect(await refusalOf(inCluster)).toContain(`${path} was made by a newer version`)
  })

  test('is refused by name on a single node', async () => {
    await raise({})
    expect(await refusalOf({})).toContain(`${path} was made by a newer version`)
  })
})

test('a rebuild of lost indexes stops no log, whichever byte of a batch header is damaged', async () => {
  await startInSync({})
  for (let i = 0; i < 12; i++) appended(log, batchOf(1, 'v'.repeat(1000), { timestamp: 1_735_689_600_000 + i }))
  await simulation.run(logs.close())
  for (const name of ['index', 'timeindex']) host.disk.loseFile(firstLog.replace(/log$/, name))
  const sound = host.disk.snapshot()
  for (let byte = 0; byte < 61; byte++) {
    for (const bit of [0, 7]) {
      host.disk.flipBit(firstLog, 4 * batchBytes + byte, bit)
      await start({})
      expect((await simulation.run(read(log, 0))).length, `byte ${byte}, bit ${bit}`).toBeGreaterThanOrEqual(batchBytes)
      expect(await simulation.run(readAll(log, 5))).toHaveLength(7)
      host.crash()
      host.disk.rollBack(sound)
      host.restart()
    }
  }
})

test('a follower gets no batch with a flipped bit in its leader epoch, and the log is quarantined', async () => {
  await startInSync()
  await fill(12)
  host.disk.flipBit(firstLog, 2 * batchBytes + 13)
  const options = { endOffset: 12, maxBytes: 1 << 20, minOneBatch: true, hasCopies: true }
  const readAt = async (fetchOffset: number) => await log.read({ ...options, fetchOffset })
  expect(await simulation.run(readAt(0))).toMatchObject({ sizeBytes: 2 * batchBytes })
  expect(await simulation.run(read(log, 2))).toHaveLength(3 * batchBytes)
  await expect(simulation.run(readAt(2))).rejects.toThrow('leader epoch')
  await simulation.runUntil(() => quarantined.length > 0)
  expect(quarantined).toMatchObject([{ endOffset: 2 }])
})

test('a read ends before a batch whose last offset a flipped bit has lowered', async () => {
  await startInSync()
  await fill(12)
  await simulation.run(logs.close())
  host.disk.flipBit(firstLog, 2 * batchBytes + 23, 7)
  await start()
  const options = { fetchOffset: 0, endOffset: 12, maxBytes: 1 << 20, minOneBatch: true }
  expect(await simulation.run((async () => await log.read(options))())).toMatchObject({ sizeBytes: 2 * batchBytes })
})

test.each([
  ['whole', undefined],
  ['empty', 0],
  ['torn', 5],
  ['flipped', 'flip'],
])(
  'a segment that was cut between two batches is not read as a compacted one (time index: %s)',
  async (_, indexBytes) => {
    await startInSync()
    for (let i = 0; i < 12; i++) appended(log, batchOf(1, 'v'.repeat(1000), { timestamp: 1_735_689_600_000 + i }))
    await simulation.run(logs.close())
    host.disk.cutFile(firstLog, 4 * batchBytes)
    const index = firstLog.replace(/log$/, 'timeindex')
    if (typeof indexBytes === 'number') host.disk.cutFile(index, indexBytes)
    else if (indexBytes === 'flip') host.disk.flipBit(index, sizeOf(index) - 2)
    await start()
    const options = { fetchOffset: 4, endOffset: 12, maxBytes: 1 << 20, minOneBatch: true, hasCopies: true }
    await expect(simulation.run((async () => await log.read(options))())).rejects.toThrow('last batches are missing')
    await simulation.runUntil(() => quarantined.length > 0)
    expect(quarantined).toMatchObject([{ endOffset: 4 }])
  },
)

test.each(['has one timestamp', 'has lost its time index'])(
  'the offset index shows the cut of a segment that %s',
  async (flaw) => {
    await startInSync(undefined, { ...small, 'index.interval.bytes': 100_000 })
    for (let i = 0; i < 12; i++) appended(log, batchOf(1, 'v'.repeat(1000), { timestamp: 1_735_689_600_000 }))
    await simulation.run(logs.close())
    host.disk.cutFile(firstLog, 4 * batchBytes)
    if (flaw === 'has lost its time index') host.disk.loseFile(firstLog.replace(/log$/, 'timeindex'))
    await start()
    const options = { fetchOffset: 4, endOffset: 12, maxBytes: 1 << 20, minOneBatch: true, hasCopies: true }
    await expect(simulation.run((async () => await log.read(options))())).rejects.toThrow('last batches are missing')
  },
)

test('a recovery that rebuilds the leader epochs finds a segment that was cut between two batches', async () => {
  await startInSync()
  for (let i = 0; i < 12; i++) appended(log, batchOf(1, 'v'.repeat(1000), { timestamp: 1_735_689_600_000 + i }))
  await simulation.run(logs.close())
  host.disk.cutFile(firstLog, 4 * batchBytes)
  host.disk.loseFile(`${directory}/orders-0/leader-epoch-checkpoint`)
  await start()
  expect(logs.damageOf('orders', 0)).toMatchObject({ endOffset: 4 })
})

test('retention deletes no segment for a flipped bit in its time index', async () => {
  await startInSync()
  await fill(12)
  await simulation.run(logs.close())
  host.disk.flipBit(firstLog.replace(/log$/, 'timeindex'), 3, 4)
  await start()
  await simulation.run(log.flush())
  log.setHighWatermark(12)
  await simulation.run(logs.enforceRetention())
  expect(log.logStartOffset).toBe(0)
  logs.updateTopicConfigs(new Map([['orders', topicConfig({ 'retention.ms': 1 })]]), logs.partitions())
  await simulation.runFor(10)
  await simulation.run(logs.enforceRetention())
  expect(log.logStartOffset).toBe(12)
})

test('a divergence saves the committed batches that it removes, for a refill', async () => {
  await startInSync()
  await fill(12)
  const dropped = Buffer.concat(await simulation.run(readAll(log, 3)))
  log.setHighWatermark(4)
  await simulation.run(truncateTo(log, 3))
  crash()
  const segments = cutFiles().filter((path) => path.endsWith('.log'))
  const kept = await simulation.run(Promise.all(segments.map((path) => host.platform.files.readFile(path, 1 << 20))))
  expect(Buffer.concat(kept as Buffer[]).equals(dropped)).toBe(true)
  const refillable = await simulation.run(openStoredLogs(host.platform.files, segments[0]!.replace(/\/\d+\.log$/, '')))
  expect(refillable).toMatchObject([{ topic: 'orders', partition: 0, topicId: log.topicId }])
  await start()
  expect(log.logEndOffset).toBe(3)
})

test('a full log drops its only segment below the start of its leader, though nothing is committed', async () => {
  await startInSync(inCluster, {})
  await fill(12)
  host.disk.capacityBytes = host.disk.usedBytes + 500
  expect(() => appended(log, batchOf(1, 'v'.repeat(1000)))).toThrow(/^Disk full/)
  host.disk.capacityBytes += 2000 // as when the reserve is removed
  await simulation.run(log.remove({ cause: 'leader-log-start', offset: 12 }))
  await simulation.runFor(6000)
  expect([log.logStartOffset, host.disk.find(firstLog)]).toEqual([12, undefined])
})

test('marks of format 1 are read', async () => {
  await startInSync()
  await fill(12)
  await simulation.run(logs.close())
  host.disk.flipBit(firstLog, batchBytes + 500)
  const lines = `orders 0 id=${topicId} doubt=damaged damaged=0 scrubbed=1735689600000\norders 1 doubt=cut unsynced=true sparse=true`
  const text = `1\n2\n${lines}\ncrc32c ${crc32c(Buffer.from(lines))}\n`
  await simulation.run(replaceFile(host.platform.files, directory, 'replica-marks-checkpoint', Buffer.from(text)))
  await start()
  expect([logs.damageOf('orders', 0)?.endOffset, logs.isInDoubt('orders', 1)]).toEqual([1, true])
})

test.each([
  ['before it changes a file', 3],
  ['when it replays the producers', 0],
])('a truncation that meets damage %s takes only its replica out of use', async (_, batch) => {
  await startInSync(undefined, { ...small, 'index.interval.bytes': 1 })
  await fill(12)
  const magicByte = 16
  host.disk.flipBit(firstLog, batch * batchBytes + magicByte)
  await expect(simulation.run(log.remove({ cause: 'divergence', offset: 4 }))).rejects.toThrow('magic')
  await simulation.runFor(100)
  expect(quarantined).toMatchObject([{ endOffset: batch }])
  await simulation.run(logs.repair('orders', 0, () => false))
  expect(await simulation.run(openLog(logs, small))).toMatchObject({ isOnline: true, logEndOffset: batch })
})

test('the producer state is not rebuilt from a batch with a flipped producer id', async () => {
  await startInSync()
  appended(log, batchOf(1, 'v', idempotent(7, 0, 0)))
  await fill(2)
  await simulation.run(logs.close())
  host.disk.flipBit(firstLog, 44, 4)
  for (const path of host.disk.filesUnder(directory)) if (path.endsWith('.snapshot')) host.disk.loseFile(path)
  await start()
  expect(logs.damageOf('orders', 0)).toMatchObject({ endOffset: 0 })
})

test('the producer state is not rebuilt from only the batches before a flipped base offset', async () => {
  await startInSync()
  appended(log, batchOf(1, 'v', idempotent(7, 0, 0)))
  await fill(12)
  await simulation.run(logs.close())
  host.disk.flipBit(firstLog, 2, 1)
  for (const path of host.disk.filesUnder(directory)) if (path.endsWith('.snapshot')) host.disk.loseFile(path)
  await start()
  expect(logs.damageOf('orders', 0)).toMatchObject({ endOffset: 0 })
})

test('a truncation does not take a flipped base offset for the place to cut', async () => {
  await startInSync()
  await fill(2)
  host.disk.flipBit(firstLog, 2, 1)
  await expect(simulation.run((log as LocalLog).segments[0]!.endBefore(2))).rejects.toThrow('offset jumps')
})
