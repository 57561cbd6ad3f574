import { describe, expect, test } from 'vitest'
import { BatchView } from '../../../../src/foundation/protocol/index.ts'
import { planCleaning } from '../../../../src/storage/log/cleaning/cleaning-plan.ts'
import type { LogManager } from '../../../../src/storage/log/index.ts'
import { scrubCheckMs } from '../../../../src/storage/log/integrity/scrubber.ts'
import type { LocalLog } from '../../../../src/storage/log/local-log.ts'
import { truncateTo } from '../../../support/storage/removals.ts'
import { batchWithWrongHeader } from '../../../support/storage/wrong-headers.ts'
import {
  appended,
  batchOf,
  directory,
  drawing,
  epoch,
  type Keys,
  openLog,
  openLogs,
  replaceFiles,
  topicConfig,
} from '../../../unit/storage/log/support.ts'
import { createSimulation } from '../../simulator/platform/index.ts'

const dayMs = 86_400_000

/** A replica whose leader does not check compressed batches. */
class Replica {
  readonly simulation = createSimulation({ seed: 1 })
  readonly host = this.simulation.host('a')
  readonly nowMs = this.host.platform.clock.now()
  logs!: LogManager
  log!: LocalLog
  readBytes = 0

  run<T>(work: Promise<T>): Promise<T> {
    return this.simulation.run(work)
  }

  async start(keys: Keys = {}): Promise<this> {
    if (this.logs !== undefined) await this.run(this.logs.close())
    const { platform } = this.host
    const files = replaceFiles(platform.files, {}, (handle) => ({
      read: (target, position) => {
        this.readBytes += target.length
        return handle.read(target, position)
      },
    }))
    this.logs = await this.run(openLogs({ ...platform, files }))
    this.log = (await this.run(openLog(this.logs, { 'segment.ms': 100 * dayMs, ...keys }))) as LocalLog
    this.readBytes = 0
    return this
  }

  async copy(batch: Buffer): Promise<void> {
    const view = new BatchView(batch)
    view.stampBaseOffset(this.log.logEndOffset)
    view.stampLeaderEpoch(epoch)
    this.log.appendAsFollower(batch)
    await this.run(this.log.flush())
  }

  async offsetAt(timestamp: number, endOffset = this.log.logEndOffset): Promise<number | undefined> {
    return (await this.run(this.log.offsetForTimestamp(timestamp, endOffset)))?.offset
  }
}

describe.each(['unset', 'last'] as const)('a stored batch whose header has the %s timestamp', (fault) => {
  async function withOneNewRecord(isRestarted: boolean): Promise<Replica> {
    const replica = await new Replica().start()
    const oldMs = replica.nowMs - 8 * dayMs
    await replica.copy(batchOf(1, 'old', { timestamp: oldMs }))
    await replica.copy(batchWithWrongHeader(fault, [oldMs, replica.nowMs, oldMs]))
    return isRestarted ? await replica.start() : replica
  }

  test.each([false, true])('stays for exactly its retention, if a restart is %s', async (isRestarted) => {
    const replica = await withOneNewRecord(isRestarted)
    const { log, nowMs } = replica
    log.setHighWatermark(4)
    await replica.run(log.enforceRetention(nowMs + 7 * dayMs))
    expect(log.logStartOffset).toBe(0)
    await replica.run(log.enforceRetention(nowMs + 7 * dayMs + 1))
    expect(log.logStartOffset).toBe(4)
  })

  test('is set aside when tiering ends, unlike an expired segment, and a failed copy leaves nothing', async () => {
    const replica = await new Replica().start()
    const { disk } = replica.host
    const oldMs = replica.nowMs - 8 * dayMs
    await replica.copy(batchOf(1, 'old', { timestamp: oldMs }))
    await replica.run(replica.log.rollDurably())
    await replica.copy(batchOf(1, 'old', { timestamp: oldMs }))
    await replica.copy(batchWithWrongHeader(fault, [oldMs, replica.nowMs, oldMs]))
    replica.log.setHighWatermark(5)
    const follow = () => replica.run(replica.log.remove({ cause: 'leader-log-start', offset: 5, keepsCopy: true }))
    disk.failNext({ operation: 'open', path: /-tiering-off.*metadata/, code: 'EMFILE' })
    await expect(follow()).rejects.toThrow()
    expect(disk.list(`${directory}/cut-records`)).toEqual([])
    await replica.start()
    replica.log.setHighWatermark(5)
    await replica.run(replica.log.segments[0]!.timestampCheck.complete())
    await follow()
    const kept = disk.filesUnder(`${directory}/cut-records`).filter((path) => path.endsWith('.log'))
    expect(kept).toEqual([expect.stringMatching(/-tiering-off\/orders-0\/0+1\.log$/)])
  })

  test('is not compacted within min.compaction.lag.ms, and is due after max.compaction.lag.ms', async () => {
    const replica = await new Replica().start()
    const { nowMs, log } = replica
    await replica.copy(batchWithWrongHeader(fault, [nowMs - dayMs, nowMs, nowMs - dayMs]))
    const config = topicConfig({
      'min.compaction.lag.ms': 1000,
      'max.compaction.lag.ms': 2000,
      'min.cleanable.dirty.ratio': 1,
    })
    const offsets = { logStartOffset: 0, logEndOffset: 3, cleanedOffset: 0, stableOffset: 3, openOffset: 3 }
    const planAt = (atMs: number) =>
      replica.run(planCleaning({ ...offsets, config, closedSegments: log.segments }, atMs))
    expect(await planAt(nowMs + 999)).toBeUndefined()
    expect(await planAt(nowMs + 1000)).toMatchObject({ isDue: true })
  })

  test.each([10, 30_000])(
    'is found by every search, also after a truncation, with values of %i bytes',
    async (size) => {
      const keys = { 'internal.segment.bytes': 1000 + 80 * size }
      const replica = await new Replica().start(keys)
      const draw = drawing(size)
      const times: number[] = []
      for (let round = 0; round < 3; round++) {
        for (let i = 0; i < 25; i++) {
          times.push(...[0, 1, 2].map(() => replica.nowMs - 1000 + times.length + draw(40)))
          await replica.copy(
            batchWithWrongHeader(fault, times.slice(-3), 'snappy', replica.host.platform.random.bytes(size)),
          )
        }
        if (round === 1) await replica.start(keys)
        for (let i = 0; i < 8; i++) {
          const visible = times.slice(0, i === 0 ? undefined : 3 + 3 * draw(times.length / 3))
          const wanted = times[draw(times.length)]!
          expect((await replica.offsetAt(wanted, visible.length)) ?? -1).toBe(
            visible.findIndex((each) => each >= wanted),
          )
          const timestamp = Math.max(...visible)
          const newest = await replica.run(replica.log.offsetOfMaxTimestamp(visible.length))
          expect(newest).toMatchObject({ timestamp, offset: visible.indexOf(timestamp) })
        }
        times.length -= 15
        await replica.run(truncateTo(replica.log, times.length))
      }
    },
  )
})

test('a search finds a new record behind a wrong header, however many segments of old records follow', async () => {
  const replica = await new Replica().start({ 'internal.segment.bytes': 200 })
  const oldMs = replica.nowMs - dayMs
  await replica.copy(batchWithWrongHeader('last', [replica.nowMs, oldMs]))
  for (let i = 0; i < 300; i++) await replica.copy(batchOf(5, 'old', { timestamp: oldMs }))
  expect(await replica.offsetAt(oldMs + 1)).toBe(0)
})

describe('a large segment', () => {
  const path = `${directory}/orders-0/00000000000000000000.timecheck`

  test('that this release has written is not read for a search after a restart', async () => {
    const replica = await new Replica().start()
    for (let i = 0; i < 30; i++) appended(replica.log, batchOf(1, 'v'.repeat(50_000), { timestamp: replica.nowMs }))
    await replica.start()
    expect(await replica.offsetAt(replica.nowMs + 1)).toBeUndefined()
    expect(replica.readBytes).toBeLessThan(1000)
    const stored = await replica.simulation.run(replica.host.platform.files.readFile(path, 100))
    expect(stored?.toString('hex'), 'the format of 0.8.0').toBe('a49ea49400000001000000000016ec48')
  })

  test('is checked once, and again if its .timecheck file is damaged', async () => {
    const replica = await new Replica().start()
    const { nowMs, host } = replica
    await replica.copy(batchWithWrongHeader('unset', [nowMs]))
    for (let i = 0; i < 30; i++) await replica.copy(batchOf(1, 'v'.repeat(50_000), { timestamp: nowMs - 1 }))
    const isReadAfterRestart = async () => {
      await replica.start()
      expect(await replica.offsetAt(nowMs + 1)).toBeUndefined()
      const { readBytes } = replica
      expect(await replica.offsetAt(nowMs)).toBe(0)
      return readBytes > 1000
    }
    expect([await isReadAfterRestart(), await isReadAfterRestart()]).toEqual([true, false])
    host.disk.flipBit(path, 18)
    expect([await isReadAfterRestart(), await isReadAfterRestart()]).toEqual([true, false])
    host.disk.flipBit(path, 18)
    await replica.start()
    await replica.simulation.runFor(2 * scrubCheckMs)
    expect(await isReadAfterRestart()).toBe(false)
  })
})
