import { basename } from 'node:path'
import { describe, expect, test } from 'vitest'
import type { LeaderEpoch, Offset } from '../../../../../src/foundation/base/index.ts'
import { replaceFile } from '../../../../../src/foundation/platform/index.ts'
import { buildBatch } from '../../../../../src/foundation/protocol/index.ts'
import {
  type PartitionLog,
  type ReadOptions,
  type RemoteLog,
  RemoteStorageError,
} from '../../../../../src/storage/log/index.ts'
import { createSimulation } from '../../../../simulation/simulator/platform/index.ts'
import { scaled } from '../../../../support/scale.ts'
import { seedsOf } from '../../../../support/seeds.ts'
import { deleteBefore, truncateTo } from '../../../../support/storage/removals.ts'
import {
  append,
  directory,
  drawing,
  inCluster,
  type Keys,
  offsetsOf,
  openLog,
  openLogs,
  read,
  readAll,
  topicConfig,
} from '../support.ts'
import { watchedFiles } from '../watched-disk.ts'

const seeds = scaled(6, 'ROOKERY_LOG_SEEDS')
const folder = `${directory}/orders-0`
const untiered = { 'internal.segment.bytes': 400, 'retention.ms': -1 }
const tiered = { ...untiered, 'remote.storage.enable': 'true', 'remote.storage.generation': 1 }
const keepsLittle = { ...tiered, 'local.retention.bytes': 500 }

/** A minute before the simulation begins. */
const firstMs = 1_735_689_540_000
const epochAt = (offset: Offset) => Math.floor(offset / 7) as LeaderEpoch

/** The one history of these tests: a record in each batch, from three idempotent producers in turn. */
function batchAt(offset: Offset, valueBytes = 10): Buffer {
  const producer = { producerId: offset % 3, producerEpoch: 0, baseSequence: Math.floor(offset / 3) }
  const records = [{ timestamp: firstMs + offset, value: Buffer.alloc(valueBytes) }]
  return buildBatch({ ...producer, baseOffset: offset, leaderEpoch: epochAt(offset), records })
}

class FakeRemote implements RemoteLog {
  uploadedEndOffset: Offset = -1
  wakeCount = 0
  download: Promise<void> | undefined

  removableEndOffset(): Offset {
    return this.uploadedEndOffset
  }

  maxTimestampBelow(offset: Offset): number {
    return firstMs + offset - 1
  }

  wake(): void {
    this.wakeCount++
  }

  read({ fetchOffset }: ReadOptions) {
    if (this.download !== undefined) return { pending: this.download }
    if (fetchOffset >= this.uploadedEndOffset) throw new Error(`Offset ${fetchOffset} was never uploaded`)
    const batch = batchAt(fetchOffset)
    return { chunks: [batch], sizeBytes: batch.length, release() {} }
  }

  offsetForTimestamp(timestamp: number, endOffset: Offset) {
    const offset = timestamp - firstMs
    return Promise.resolve(offset < endOffset ? { timestamp, offset, leaderEpoch: epochAt(offset) } : undefined)
  }

  offsetOfMaxTimestamp(endOffset: Offset) {
    return this.offsetForTimestamp(firstMs + endOffset - 1, endOffset)
  }
}

function node(seed = 1, brokerKeys: Keys = {}, quorum = inCluster) {
  const simulation = createSimulation({ seed })
  const host = simulation.host('a')
  const remote = new FakeRemote()
  const run = <T>(work: Promise<T>) => simulation.run(work)
  const changes: string[] = []
  /** Runs `work`, and returns its changes on the disk that decide what a start finds. */
  const stepsOf = async (work: () => Promise<unknown>) => {
    changes.length = 0
    await run(work())
    return changes.filter((each) =>
      /^(store (tiering|log-start|recovery).*checkpoint|store \d+\.log\.deleted|remove \d+\.log)$/.test(each),
    )
  }
  const open = async (keys: Keys, isAttached = true) => {
    const files = watchedFiles(host.platform.files, (change) => changes.push(change))
    const logs = await run(openLogs({ ...host.platform, files }, { keys: { ...quorum, ...brokerKeys } }))
    const log = await run(openLog(logs, keys))
    if (isAttached) await run(log.tiering.attachRemote(remote, Number(keys['remote.storage.generation'])))
    return { logs, log }
  }
  const fill = async (log: PartitionLog, endOffset: Offset, valueBytes?: number) => {
    while (log.logEndOffset < endOffset) log.appendAsFollower(batchAt(log.logEndOffset, valueBytes))
    await run(log.flush())
    log.setHighWatermark(endOffset)
  }
  /** A log of 40 records whose first 30 are only uploaded. */
  const openShortened = async () => {
    const { logs, log } = await open(keepsLittle)
    await fill(log, 40)
    remote.uploadedEndOffset = 32
    await run(logs.enforceRetention())
    expect([log.logStartOffset, log.localStartOffset]).toEqual([0, 30])
    return { logs, log }
  }
  const expectWhole = async (log: PartitionLog) => {
    const offsets = Array.from({ length: log.logEndOffset - log.logStartOffset }, (_, i) => log.logStartOffset + i)
    expect(offsetsOf(await run(readAll(log))).map(([first]) => first)).toEqual(offsets)
    expect(offsets.map((offset) => log.epochForOffset(offset))).toEqual(offsets.map(epochAt))
  }
  return { simulation, host, remote, run, open, fill, openShortened, expectWhole, stepsOf }
}

test('a read finds no records while the log has no segment, on its way to a state', async () => {
  const { open, fill, run, simulation } = node()
  const { log } = await open(tiered)
  await fill(log, 40)
  const state = (await run(log.tiering.stateAtSegmentStart(0, 40)))!
  let emptyCount = 0
  simulation.checkAfterEachEvent(() => {
    if (log.sizeBytes > 0 || log.logEndOffset < 40) return
    const options = { fetchOffset: 10, endOffset: 40, maxBytes: 1, minOneBatch: true, isLocalOnly: true }
    const found = log.read(options)
    if ('chunks' in found && found.sizeBytes === 0) emptyCount++
  })
  await run(log.tiering.startAtState({ ...state, offset: 50 }, { cause: 'restore', offset: 50 }))
  expect(emptyCount).toBeGreaterThan(0)
})

test.each([12, 30])('a log start that has moved to %i, at most the local start, outlasts a restart', async (offset) => {
  const { open, openShortened, run } = node()
  const { logs, log } = await openShortened()
  await run(deleteBefore(log, offset))
  await run(logs.close())
  expect((await open(keepsLittle)).log.logStartOffset).toBe(offset)
})

describe('local retention', () => {
  test('does not make the uploaded records look expired to a check that began before it ended', async () => {
    const { open, fill, remote, run } = node()
    const { log } = await open(tiered)
    await fill(log, 40)
    remote.uploadedEndOffset = 40
    const removal = log.tiering.removeUploaded()
    expect(log.localStartOffset).toBe(0)
    const [expiredOffset] = await run(Promise.all([log.tiering.expiredOffset(firstMs), removal]))
    expect([log.localStartOffset, expiredOffset]).toEqual([40, 0])
  })

  test('keeps a segment until it is uploaded, and removes it within seconds afterwards', async () => {
    const { simulation, remote, run, open, fill, expectWhole } = node()
    const { logs, log } = await open({ ...keepsLittle, 'retention.bytes': 600 })
    await fill(log, 40)
    await run(logs.enforceRetention())
    expect([log.localStartOffset, log.tiering.awaitedUploadOffset, remote.wakeCount]).toEqual([0, 30, 1])
    remote.uploadedEndOffset = 40
    await simulation.runFor(6000)
    expect([log.logStartOffset, log.localStartOffset]).toEqual([0, 30])
    await expectWhole(log)
  })

  test('rolls an expired active segment, whose end then has a state', async () => {
    const { remote, run, open, fill } = node()
    const { logs, log } = await open({ ...tiered, 'local.retention.ms': 1 })
    await fill(log, 8)
    remote.uploadedEndOffset = 8
    await run(logs.enforceRetention())
    expect([log.localStartOffset, log.sizeBytes]).toEqual([8, 0])
    expect(await run(log.tiering.stateAtSegmentStart(0, 8))).toMatchObject({ offset: 8, logStartOffset: 0 })
  })

  test('counts the age of a segment with a timestamp in the future from its last write', async () => {
    const { simulation, remote, run, open, fill } = node()
    const { logs, log } = await open({ ...tiered, 'local.retention.ms': 600_000 })
    const records = [{ timestamp: firstMs + 365 * 86_400_000, value: Buffer.alloc(10) }]
    log.appendAsFollower(buildBatch({ baseOffset: 0, leaderEpoch: epochAt(0), records }))
    await fill(log, 40)
    remote.uploadedEndOffset = 40
    await run(logs.enforceRetention())
    expect(log.localStartOffset).toBe(0)
    await simulation.runFor(601_000)
    await run(logs.enforceRetention())
    expect([log.logStartOffset, log.localStartOffset]).toEqual([0, 40])
  })

  test('does not trust the uploads of an earlier generation', async () => {
    const { remote, run, open, fill } = node()
    const { logs, log } = await open(keepsLittle)
    await fill(log, 40)
    remote.uploadedEndOffset = 40
    logs.updateTopicConfigs(
      new Map([['orders', topicConfig({ ...keepsLittle, 'remote.storage.generation': 2 })]]),
      logs.partitions(),
    )
    await run(logs.enforceRetention())
    expect(log.localStartOffset).toBe(0)
  })

  test('removes only as many uploaded segments as the free space needs, without a delay', async () => {
    const { simulation, host, remote, open, fill } = node()
    const mebibyte = 1024 * 1024
    const { log } = await open({ ...tiered, 'internal.segment.bytes': mebibyte })
    await fill(log, 6, mebibyte - 1000)
    remote.uploadedEndOffset = 4
    host.disk.capacityBytes = 3000 * mebibyte
    await simulation.runFor(6000)
    expect(log.localStartOffset).toBe(0)
    const { usedBytes } = host.disk
    host.disk.capacityBytes = usedBytes + 2046.5 * mebibyte
    await simulation.runFor(11_000)
    expect([log.localStartOffset, log.tiering.waitsForSpace]).toEqual([2, false])
    expect(host.disk.usedBytes).toBeLessThan(usedBytes - 1.5 * mebibyte)
    host.disk.capacityBytes = 100 * mebibyte
    await simulation.runFor(6000)
    expect([log.localStartOffset, log.tiering.awaitedUploadOffset, log.tiering.waitsForSpace]).toEqual([4, 5, true])
  })
})

describe('the order of the changes on the disk', () => {
  const marker = 'store tiering-checkpoint'
  const logStart = 'store log-start-offset-checkpoint'
  const recoveryPoint = 'store recovery-point-offset-checkpoint'

  test('local retention stores the local start before it removes a segment', async () => {
    const { open, fill, remote, stepsOf } = node()
    const { logs, log } = await open(keepsLittle)
    await fill(log, 40)
    remote.uploadedEndOffset = 4
    expect(await stepsOf(() => logs.enforceRetention())).toEqual([])
    remote.uploadedEndOffset = 10
    expect(await stepsOf(() => logs.enforceRetention())).toEqual([marker, 'store 0.log.deleted', 'store 5.log.deleted'])
  })

  test('segments below the log start are removed without an upload or a new local start', async () => {
    const { open, fill, stepsOf } = node()
    const { logs, log } = await open(tiered)
    await fill(log, 40)
    expect(await stepsOf(() => deleteBefore(log, 5))).toEqual([logStart])
    expect(await stepsOf(() => logs.enforceRetention())).toEqual(['store 0.log.deleted'])
  })

  test('a log start that passes uploaded records is stored in the marker first, and segments go last', async () => {
    const { openShortened, stepsOf } = node()
    const { logs, log } = await openShortened()
    const steps = await stepsOf(() => deleteBefore(log, 36).then(() => logs.enforceRetention()))
    expect(steps).toEqual([marker, logStart, 'store 30.log.deleted'])
    expect(log.tiering.leaderEpochs().map(({ startOffset }) => startOffset)).toEqual([36])
  })

  test('a truncation below the local start stores the recovery point and the log start first', async () => {
    const { openShortened, stepsOf, run } = node()
    const { log } = await openShortened()
    await run(deleteBefore(log, 4))
    const steps = await stepsOf(() => truncateTo(log, 20))
    expect(steps).toEqual([recoveryPoint, logStart, 'remove 35.log', 'remove 30.log', logStart])
    expect([log.logStartOffset, log.logEndOffset]).toEqual([4, 4])
  })

  test('a log without files makes them first, then takes the log start and producers of an uploaded state', async () => {
    const { simulation, host, remote, run, open, fill, expectWhole, stepsOf } = node()
    const source = await run(openLog(await run(openLogs(simulation.host('b').platform)), tiered))
    await fill(source, 40)
    await run(deleteBefore(source, 5))
    const state = (await run(source.tiering.stateAtSegmentStart(0, 30)))!
    remote.uploadedEndOffset = 30
    const { log } = await open(tiered)
    const logStarts: Offset[] = []
    log.setListener({ onFlushed() {}, onFailed() {}, onLogStartMoved: (offset) => logStarts.push(offset) })
    const steps = await stepsOf(() => log.tiering.startAtState(state, { cause: 'restore', offset: 30 }))
    expect([steps, logStarts]).toEqual([[logStart, 'remove 0.log', marker, logStart], [5]])
    const expectState = async (each: PartitionLog) => {
      expect([each.logStartOffset, each.localStartOffset, each.logEndOffset]).toEqual([5, 30, 30])
      expect([...each.activeProducers()].map(({ lastSequence }) => lastSequence)).toEqual([9, 9, 9])
      await expectWhole(each)
    }
    await expectState(log)
    host.crash()
    host.restart()
    await expectState((await open(tiered)).log)
  })
})

describe('a full disk', () => {
  test('keeps the producers of removed segments, although the snapshot of a roll could not be created', async () => {
    const { simulation, host, remote, run, open, fill } = node()
    const { logs, log } = await open(tiered)
    await fill(log, 40)
    remote.uploadedEndOffset = 40
    host.disk.failNext({ operation: 'open', path: /40\.snapshot$/, code: 'ENOSPC' })
    await expect(run(log.tiering.removeUploaded())).rejects.toThrow('Disk full')
    await simulation.runFor(11_000)
    const reopened = await run(openLog(logs, tiered))
    expect([log.localStartOffset, reopened.isOnline, reopened === log]).toEqual([40, true, false])
    const records = [{ timestamp: firstMs + 39, value: Buffer.alloc(10) }]
    const sent = buildBatch({ producerId: 0, producerEpoch: 0, baseSequence: 13, records })
    const retry = await run(append(reopened, sent, { leaderEpoch: epochAt(39) }))
    expect([retry, reopened.logEndOffset]).toMatchObject([{ ok: true, baseOffset: 39 }, 40])
  })

  test('keeps a log start that has reached the local start', async () => {
    const { simulation, host, run, openShortened } = node()
    const { logs, log } = await openShortened()
    host.disk.failNext({ operation: 'write', path: /\.log$/, code: 'ENOSPC' })
    await expect(
      run(
        (async () => {
          log.appendAsFollower(batchAt(40))
          await log.flush()
        })(),
      ),
    ).rejects.toThrow('Disk full')
    expect(await run(log.remove({ cause: 'leader-log-start', offset: 30 }))).toBe(true)
    await simulation.runFor(11_000)
    const reopened = await run(openLog(logs, keepsLittle))
    expect([log.logStartOffset, reopened.isOnline, reopened.logStartOffset]).toEqual([30, true, 30])
  })
})

describe('a read below the local start', () => {
  test('waits for the download, and fails after ten seconds without harm to the log', async () => {
    const { simulation, remote, run, openShortened } = node()
    const { log } = await openShortened()
    const download = Promise.withResolvers<void>()
    remote.download = download.promise
    await expect(run(read(log, 3))).rejects.toThrow(RemoteStorageError)
    const reading = read(log, 3)
    await simulation.runFor(1000)
    remote.download = undefined
    download.resolve()
    expect([await run(reading), log.isOnline]).toEqual([batchAt(3), true])
  })

  test('goes to the store if its segment is removed while it is read', async () => {
    const { remote, run, open, fill } = node()
    const first = await open(keepsLittle)
    await fill(first.log, 40)
    await run(first.logs.close())
    const { log } = await open(keepsLittle)
    remote.uploadedEndOffset = 40
    const untilRemote = async (offset: Offset) => {
      while (offset >= log.localStartOffset) expect(offsetsOf([await read(log, offset)])).toEqual([[offset, offset]])
    }
    await run(Promise.all([log.tiering.removeUploaded(), untilRemote(1), untilRemote(12), untilRemote(23)]))
    expect([log.localStartOffset, log.isOnline]).toEqual([40, true])
  })

  test('is not out of range while the store is not open', async () => {
    const { run, open, openShortened } = node()
    await run((await openShortened()).logs.close())
    const { log } = await open(keepsLittle, false)
    await expect(read(log, 0)).rejects.toThrow(RemoteStorageError)
  })

  test('finds times in both parts', async () => {
    const { run, openShortened } = node()
    const { log } = await openShortened()
    expect(await run(log.offsetForTimestamp(firstMs + 4, 40))).toMatchObject({ offset: 4 })
    expect(await run(log.offsetForTimestamp(firstMs + 36, 40))).toMatchObject({ offset: 36 })
    expect(await run(log.offsetOfMaxTimestamp(40))).toMatchObject({ offset: 39 })
    expect(await run(log.offsetOfMaxTimestamp(20))).toMatchObject({ offset: 19 })
  })
})

describe('the log start of a tiered log', () => {
  test.each([
    ['lost', `${folder}/tiering-checkpoint`],
    ['damaged', `${folder}/tiering-checkpoint`],
    ['lost', `${folder}/leader-epoch-checkpoint`],
    ['damaged', `${folder}/leader-epoch-checkpoint`],
    ['lost', `${directory}/log-start-offset-checkpoint`],
  ])('stays, with its epochs, if this file is %s: %s', async (fate, path) => {
    const { host, remote, run, open, fill, expectWhole } = node()
    const { logs, log } = await open(keepsLittle)
    await fill(log, 40)
    await run(deleteBefore(log, 3))
    remote.uploadedEndOffset = 40
    await run(logs.enforceRetention())
    await run(logs.close())
    const { files } = host.platform
    if (fate === 'lost') await run(files.remove(path))
    else {
      const file = await run(files.open(path, 'write'))
      await run(file.write([Buffer.from('x')], 4).finally(() => file.close()))
    }
    for (let start = 0; start < 2; start++) {
      const reopened = await open(keepsLittle)
      expect([reopened.log.logStartOffset, reopened.log.localStartOffset]).toEqual([3, 30])
      await expectWhole(reopened.log)
      await run(reopened.logs.close())
    }
  })

  describe('whose marker and leader epochs are both lost', () => {
    async function withoutBoth(quorum: Keys, ranWithoutStore = false) {
      const scene = node(1, {}, quorum)
      const { logs } = await scene.openShortened()
      await scene.run(logs.close())
      if (ranWithoutStore) await scene.run((await scene.open(keepsLittle, false)).logs.close())
      for (const name of ['tiering-checkpoint', 'leader-epoch-checkpoint'])
        await scene.run(scene.host.platform.files.remove(`${folder}/${name}`))
      return scene
    }

    test('does not rise in a cluster: the replica counts as damaged', async () => {
      const { open } = await withoutBoth(inCluster)
      await expect(open(keepsLittle)).rejects.toThrow('lacks offsets 0 to 29')
    })

    test('stays on a single node whose last run did not reach the store', async () => {
      const { open } = await withoutBoth({}, true)
      expect((await open(keepsLittle)).log.logStartOffset).toBe(0)
    })

    test('stays on a single node', async () => {
      const { open, run } = await withoutBoth({})
      for (let start = 0; start < 2; start++) {
        const { logs, log } = await open(keepsLittle)
        expect([log.logStartOffset, log.localStartOffset]).toEqual([0, 30])
        await run(logs.close())
      }
    })
  })

  test('stays at a segment after it has passed the local start', async () => {
    const { remote, run, open, fill } = node()
    const { logs, log } = await open(keepsLittle)
    await fill(log, 40)
    remote.uploadedEndOffset = 40
    for (const offset of [0, 32, 35]) {
      await run(deleteBefore(log, offset))
      await run(logs.enforceRetention())
    }
    await run(logs.close())
    expect((await open(keepsLittle)).log.logStartOffset).toBe(35)
  })

  test('stays if an earlier release has stored a segment that a crash kept from its removal', async () => {
    const { host, remote, run, open, fill, expectWhole } = node()
    const { logs, log } = await open(keepsLittle)
    await fill(log, 40)
    const path = `${folder}/${'25'.padStart(20, '0')}.log`
    const { files } = host.platform
    const segment = await run(files.readFile(path, 1 << 20))
    remote.uploadedEndOffset = 40
    await run(logs.enforceRetention())
    await run(logs.close())
    await run(replaceFile(files, folder, basename(path), segment!))
    await run(replaceFile(files, directory, 'log-start-offset-checkpoint', Buffer.from('0\n1\norders 0 25\n')))
    for (let start = 0; start < 2; start++) {
      const reopened = await open(keepsLittle)
      expect([reopened.log.logStartOffset, reopened.log.localStartOffset]).toEqual([0, 30])
      await expectWhole(reopened.log)
      host.kill()
      host.restart()
    }
  })

  test.each([
    ['is no longer tiered', { ...untiered, 'remote.storage.generation': 1 }, false],
    ['has a new generation', { ...tiered, 'remote.storage.generation': 2 }, true],
  ])('rises to the local start if the topic %s', async (_case, keys, isAttached) => {
    const { host, run, open, openShortened } = node()
    await run((await openShortened()).logs.close())
    const { log } = await open(keys, isAttached)
    expect(log.logStartOffset).toBe(isAttached ? 30 : 0)
    if (!isAttached) await run(log.tiering.detachRemote(1))
    expect([log.logStartOffset, host.disk.find(`${folder}/tiering-checkpoint`)]).toEqual([30, undefined])
  })

  test.each([
    ['was not tiered yet', { ...untiered, 'retention.bytes': 1 }, false],
    ['had an earlier generation', { ...tiered, 'remote.storage.generation': 0 }, true],
  ])('stays under outdated settings, in which the topic %s', async (_case, keys, isAttached) => {
    const { run, open, openShortened, expectWhole } = node()
    await run((await openShortened()).logs.close())
    const { logs, log: outdated } = await open(keys, isAttached)
    if (!isAttached) await run(outdated.tiering.detachRemote(0))
    await run(logs.enforceRetention())
    await run(logs.close())
    const { log } = await open(keepsLittle)
    expect([log.logStartOffset, log.localStartOffset]).toEqual([0, 30])
    await expectWhole(log)
  })

  test('stays when the log is truncated below its local start', async () => {
    const { run, openShortened } = node()
    const { log } = await openShortened()
    await run(truncateTo(log, 20))
    expect([log.logStartOffset, log.logEndOffset, log.latestEpoch]).toEqual([0, 0, -1])
  })

  test('stays when the log moves to another directory', async () => {
    const { simulation, host, run, open, openShortened, expectWhole } = node(1, { 'log.dirs': `${directory},/data/b` })
    const { logs } = await openShortened()
    const target = logs.directories().find(({ partitions }) => partitions.length === 0)!
    expect(await run(logs.move('orders', 0, target.path))).toBe('moving')
    await simulation.runFor(3000)
    host.crash()
    host.restart()
    const { log } = await open(keepsLittle)
    expect(host.disk.find(`${target.path}/orders-0`)).toBeDefined()
    expect([log.logStartOffset, log.localStartOffset]).toEqual([0, 30])
    await expectWhole(log)
  })
})

test.each(seedsOf(seeds))(
  'a power loss in local retention, a truncation or a start at a state leaves a whole log (seed %i)',
  async (seed) => {
    const { simulation, host, remote, run, open, fill, expectWhole } = node(seed)
    host.disk.syncUs = [100, 1500]
    const draw = drawing(seed)
    const source = await run(openLog(await run(openLogs(simulation.host('b').platform)), tiered))
    await fill(source, 400)
    for (let start = 0; start < 10; start++) {
      const { logs, log } = await open(keepsLittle)
      expect(log.logStartOffset).toBe(0)
      await expectWhole(log)
      const lastOffsets = [1, 2, 3].map((back) => log.logEndOffset - back).filter((offset) => offset >= 0)
      const producers = [...log.activeProducers()].map(({ producerId, lastSequence }) => 3 * lastSequence + producerId)
      expect(producers.sort((a, b) => b - a)).toEqual(lastOffsets)
      await fill(log, log.logEndOffset + draw(25))
      const state = await run(source.tiering.stateAtSegmentStart(0, Math.min(400, log.logEndOffset + 5 + draw(10))))
      remote.uploadedEndOffset = Math.max(remote.uploadedEndOffset, state!.offset)
      const works: (() => Promise<unknown>)[] = [
        () => logs.enforceRetention(),
        () => log.tiering.removeUploaded(),
        () => log.tiering.startAtState(state!, { cause: 'restore', offset: state!.offset }),
        () => log.tiering.startAtState(state!, { cause: 'restore', offset: state!.offset }),
        () => truncateTo(log, draw(log.logEndOffset + 1)),
      ]
      const work = works[draw(works.length)]!()
      work.catch(() => {})
      if (draw(4) === 0) await run(work)
      else await simulation.runFor(draw(200) / 10)
      host.crash()
      host.restart()
    }
  },
)
