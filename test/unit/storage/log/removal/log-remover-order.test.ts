/** A crash may come between any two changes on the disk, so their order is part of a removal's contract. */
import { describe, expect, test } from 'vitest'
import { replaceFile } from '../../../../../src/foundation/platform/index.ts'
import { Metrics } from '../../../../../src/foundation/telemetry/index.ts'
import { recoveryPointFile } from '../../../../../src/storage/log/directory/checkpoint-files.ts'
import { listCutCopies } from '../../../../../src/storage/log/index.ts'
import type { LocalLog } from '../../../../../src/storage/log/local-log.ts'
import type { LogRemoval } from '../../../../../src/storage/log/removal/removal.ts'
import { createSimulation } from '../../../../simulation/simulator/platform/index.ts'
import { recordingLogger } from '../../../broker/coordinators/runtime/support.ts'
import { appended, batchOf, directory, idempotent, openLog, openLogs, readAll, recordsOf } from '../support.ts'
import { watchedFiles } from '../watched-disk.ts'

const keys = { 'retention.ms': 60_000, 'file.delete.delay.ms': 0 }

/**
 * A log with segments at 0, 4 and 8, in batches of two records from one producer. It ends at 12, and its last batch is only in
 * the journal. The high watermark is 8. `changes` lists the changes on the disk from then on.
 */
async function startLog({ seed = 1, timestampOf = (nowMs: number) => nowMs } = {}) {
  const simulation = createSimulation({ seed })
  const host = simulation.host('a')
  const changes: string[] = []
  const logger = recordingLogger()
  const metrics = new Metrics()
  const open = async (partition = 0) => {
    const files = watchedFiles(host.platform.files, (change) => changes.push(change))
    const logs = await simulation.run(
      openLogs({ ...host.platform, files }, { settings: { journal: {} }, logger, metrics }),
    )
    return { logs, log: (await simulation.run(openLog(logs, keys, partition))) as LocalLog }
  }
  const { logs, log } = await open()
  for (let offset = 0; offset < 12; offset += 2) {
    if (offset === 4 || offset === 8) await simulation.run(log.exclusive(() => log.rollDurably()))
    const timestamp = timestampOf(host.platform.clock.now())
    appended(log, batchOf(2, `at ${offset}`, { ...idempotent(7, 0, offset), timestamp }))
    await simulation.run(log.whenStored())
    await simulation.runFor(50)
  }
  log.setHighWatermark(8)
  await simulation.run(log.host.checkpoints.recoveryPoints.run())
  changes.length = 0
  return {
    ...{ simulation, host, logs, log, changes, metrics },
    warnings: () => logger.lines.filter((line) => line.startsWith('warn')),
    remove: (removal: LogRemoval) => simulation.run(log.remove(removal)),
    /** The changes that decide what a start finds. */
    steps: () =>
      changes.filter((each) =>
        /^(store .*checkpoint|(store|remove|cut) \d+\.log(\.deleted)?|sync journal)$/.test(each),
      ),
    async afterPowerLoss(partition = 0) {
      host.crash()
      host.restart()
      return (await open(partition)).log
    },
  }
}

const rangeOf = (log: LocalLog) => `${log.logStartOffset}-${log.logEndOffset}`

const fence = 'sync journal'
const recoveryPoint = 'store recovery-point-offset-checkpoint'
const logStart = 'store log-start-offset-checkpoint'
const epochs = 'store leader-epoch-checkpoint'

/** `ranges` are the log starts and ends that a power loss may leave. The last one is the result. */
describe.each<{ name: string; removal: LogRemoval; steps: string[]; ranges: string[] }>([
  {
    name: 'a deletion of records',
    removal: { cause: 'delete-records', offset: 6 },
    steps: [logStart],
    ranges: ['0-12', '6-12'],
  },
  {
    name: 'a truncation within a batch',
    removal: { cause: 'divergence', offset: 9 },
    steps: [fence, recoveryPoint, 'cut 8.log', epochs],
    ranges: ['0-12', '0-8'],
  },
  {
    name: 'a start at a later offset',
    removal: { cause: 'start-over', offset: 50, isEligible: false },
    steps: [fence, recoveryPoint, logStart, 'remove 8.log', 'remove 4.log', 'remove 0.log', epochs, logStart],
    ranges: ['0-12', '50-50'],
  },
  {
    name: 'a start at offset 0',
    removal: { cause: 'start-over', offset: 0, isEligible: false },
    steps: [fence, recoveryPoint, 'remove 8.log', 'remove 4.log', 'cut 0.log', epochs],
    ranges: ['0-12', '0-8', '0-4', '0-0'],
  },
])('$name', ({ removal, steps, ranges }) => {
  test('changes the disk in a safe order, and outlasts a power loss', async () => {
    const node = await startLog()
    await node.remove(removal)
    expect(node.steps()).toEqual(steps)
    expect([rangeOf(node.log), rangeOf(await node.afterPowerLoss())]).toEqual([ranges.at(-1), ranges.at(-1)])
  })

  test('leaves a log without gaps if the power is lost at any step', async () => {
    for (let count = 1; count <= steps.length; count++) {
      const node = await startLog({ seed: count })
      void node.log.remove(removal)
      await node.simulation.runUntil(() => node.steps().length >= count)
      const log = await node.afterPowerLoss()
      expect(ranges, steps[count - 1]).toContain(rangeOf(log))
      const offsets = recordsOf(await node.simulation.run(readAll(log))).map(({ offset }) => offset)
      expect(offsets).toEqual(
        Array.from({ length: log.logEndOffset - log.logStartOffset }, (_, i) => log.logStartOffset + i),
      )
    }
  })
})

describe('retention', () => {
  const expire = (node: Awaited<ReturnType<typeof startLog>>) =>
    node.simulation.run(node.log.enforceRetention(node.host.platform.clock.now() + 120_000))

  test('stores the log start before it removes the segments below', async () => {
    const node = await startLog()
    await expire(node)
    expect(node.steps().slice(0, 3)).toEqual([logStart, 'store 0.log.deleted', 'store 4.log.deleted'])
    expect(rangeOf(await node.afterPowerLoss())).toBe('8-12')
  })

  test('removes the segments below the log start without storing it again', async () => {
    const node = await startLog()
    await node.remove({ cause: 'delete-records', offset: 8 })
    await expire(node)
    expect(node.steps()).toEqual([logStart, 'store 0.log.deleted', 'store 4.log.deleted'])
  })

  test('removes nothing if the log start cannot be stored', async () => {
    const node = await startLog()
    node.host.disk.failNext({ operation: 'write', code: 'EIO', path: /log-start-offset-checkpoint/ })
    await expect(expire(node)).rejects.toThrow('EIO')
    expect([node.steps(), node.log.logStartToStore]).toEqual([[], 0])
    expect(rangeOf(await node.afterPowerLoss())).toBe('0-12')
  })
})

test.each<[string, number, (nowMs: number) => number]>([
  ['within the retention', 1, (nowMs) => nowMs - 50_000],
  ['past the retention', 0, (nowMs) => nowMs - 70_000],
  ['without a timestamp', 1, () => -1],
])('a follower whose leader lacks its oldest records, %s, keeps %i copies', async (_, count, timestampOf) => {
  const { remove, simulation, host, log, warnings } = await startLog({ timestampOf })
  await remove({ cause: 'leader-log-start', offset: 4, keepsCopy: true })
  expect(await simulation.run(listCutCopies(host.platform.files, directory))).toHaveLength(count)
  expect(warnings()).toEqual(Array(count).fill(expect.stringContaining('the leader lacks the oldest records')))
  expect(rangeOf(log)).toBe('4-12')
})

test.each([
  [60_000, 1],
  [60_001, 0],
])('a follower keeps records of %i ms, with a retention of 60,000 ms, in %i copies', async (ageMs, count) => {
  const { simulation, host, logs } = await startLog()
  const log = await simulation.run(openLog(logs, keys, 1))
  appended(log, batchOf(2, 'old', { timestamp: host.platform.clock.now() - ageMs }))
  log.setHighWatermark(2)
  await simulation.run(log.remove({ cause: 'leader-log-start', offset: 2, keepsCopy: true }))
  expect(await simulation.run(listCutCopies(host.platform.files, directory))).toHaveLength(count)
})

test('a follower has copied the records that its leader lacks before it stores the log start', async () => {
  const { remove, changes } = await startLog()
  await remove({ cause: 'leader-log-start', offset: 4, keepsCopy: true })
  expect(changes.filter((each) => each === 'sync 0.log' || each === logStart)).toEqual(['sync 0.log', logStart])
})

describe('a truncation', () => {
  test('has copied committed records before it changes the log', async () => {
    const { remove, changes, steps } = await startLog()
    await remove({ cause: 'divergence', offset: 6 })
    expect(changes.slice(0, changes.indexOf(steps()[0]!))).toContain('sync 6.log')
  })

  test('below the log start empties the log there', async () => {
    const node = await startLog()
    await node.remove({ cause: 'delete-records', offset: 7 })
    node.changes.length = 0
    await node.remove({ cause: 'divergence', offset: 7 })
    expect(node.steps()).toEqual([epochs, fence, recoveryPoint, 'remove 8.log', 'cut 4.log', epochs, logStart])
    expect([rangeOf(node.log), rangeOf(await node.afterPowerLoss())]).toEqual(['6-6', '6-6'])
  })

  test('leaves no cached batch, sequence number or high watermark of the removed records', async () => {
    const { remove, simulation, log } = await startLog()
    await remove({ cause: 'divergence', offset: 6 })
    expect([log.highWatermark, log.flushedOffset, log.recoveryPoint]).toEqual([6, 6, 6])
    // With the producer's old state, this batch would pass for a duplicate.
    appended(log, batchOf(2, 'anew', idempotent(7, 0, 6)))
    expect(recordsOf(await simulation.run(readAll(log, 4))).map(({ value }) => value)).toEqual([
      'at 4-0',
      'at 4-1',
      'anew-0',
      'anew-1',
    ])
  })

  test('rejects the waits for the removed records, and resolves those for the records that stay', async () => {
    const { simulation, log, remove, changes, steps } = await startLog()
    // A log with entries would sync first, which resolves every wait.
    await simulation.run(log.withFiles(() => log.withoutJournal(async () => {})))
    changes.length = 0
    const waits = ['stays', 'goes'].map((text) => {
      appended(log, batchOf(2, text))
      return log.whenStored().then(
        () => 'stored',
        (error: Error) => error.message,
      )
    })
    await remove({ cause: 'divergence', offset: 14 })
    expect(await simulation.run(Promise.all(waits))).toEqual(['stored', 'Records of orders-0 were truncated'])
    // The recovery point was below the cut already.
    expect(steps()).toEqual(['cut 8.log', epochs])
  })

  test('stores the lowered cleaner offset after the cut', async () => {
    const node = await startLog()
    await node.simulation.run(node.log.noteCleaned(8))
    node.changes.length = 0
    await node.remove({ cause: 'divergence', offset: 6 })
    // A compacted log also stores its new count of segments.
    const marks = 'store replica-marks-checkpoint'
    expect(node.steps().slice(-4)).toEqual(['cut 4.log', marks, 'store cleaner-offset-checkpoint', epochs])
    expect((await node.afterPowerLoss()).cleanedOffset).toBe(6)
  })

  test('at the log end changes no file, and does not count as a removal', async () => {
    const { remove, changes, metrics } = await startLog()
    const removals = metrics.counter('LogRemovals,cause=divergence')
    await remove({ cause: 'divergence', offset: 12 })
    expect([changes, removals.value]).toEqual([[], 0])
    await remove({ cause: 'divergence', offset: 10 })
    expect(removals.value).toBe(1)
  })

  test.each([
    ['below', 'committed records truncated', 1, 6],
    ['at', 'may have been acknowledged', 0, 8],
  ])('%s the high watermark warns "%s", and adds %i to LogKeptTruncations', async (_, text, count, offset) => {
    const { remove, warnings, metrics } = await startLog()
    await remove({ cause: 'divergence', offset, keepsCopy: true })
    expect([warnings(), metrics.counter('LogKeptTruncations').value]).toEqual([[expect.stringContaining(text)], count])
  })

  test('does not warn if it has no record to copy', async () => {
    const { remove, warnings, log } = await startLog()
    await remove({ cause: 'start-over', offset: 50, isEligible: false })
    log.setHighWatermark(50)
    await remove({ cause: 'divergence', offset: 40, keepsCopy: true })
    expect([rangeOf(log), warnings()]).toEqual(['40-40', []])
  })

  test('that fails halfway takes the log offline, and a start recovers from below the cut', async () => {
    const node = await startLog()
    node.host.disk.failNext({ operation: 'truncate', code: 'EIO', path: /4\.log$/ })
    await expect(node.remove({ cause: 'divergence', offset: 6 })).rejects.toThrow('EIO')
    expect([node.log.isOnline, node.log.recoveryPoint]).toEqual([false, 6])
    expect([8, 12]).toContain((await node.afterPowerLoss()).logEndOffset)
  })
})

describe('emptying a log', () => {
  const startOver = (offset: number) => ({ cause: 'start-over', offset, isEligible: false }) as const

  test('to offset 0, below its log start, stores that log start before it removes a segment', async () => {
    const node = await startLog()
    await node.remove({ cause: 'delete-records', offset: 6 })
    node.changes.length = 0
    await node.remove(startOver(0))
    expect(node.steps().slice(0, 5)).toEqual([epochs, fence, recoveryPoint, logStart, 'remove 8.log'])
    expect(rangeOf(await node.afterPowerLoss())).toBe('0-0')
  })

  test('below its first segment leaves nothing that looks like removed segments, if it fails halfway', async () => {
    for (const path of [/8\.log$/, /4\.log$/]) {
      const node = await startLog()
      await node.remove({ cause: 'delete-records', offset: 4 })
      await node.simulation.run(node.logs.enforceRetention())
      node.host.disk.failNext({ operation: 'remove', code: 'EIO', path })
      await expect(node.remove(startOver(0))).rejects.toThrow('EIO')
      expect((await node.afterPowerLoss()).logStartOffset).toBe(4)
      expect(node.warnings().filter((line) => line.includes('segment is missing'))).toEqual([])
    }
  })

  test('does not hide a later removal of the oldest segment, although the recovery point is still at the log start', async () => {
    const node = await startLog()
    const { log, simulation, host } = node
    await node.remove(startOver(50))
    for (let offset = 50; offset < 54; offset += 2) {
      if (offset > 50) await simulation.run(log.exclusive(() => log.rollDurably()))
      appended(log, batchOf(2, `at ${offset}`))
      await simulation.run(log.flush())
    }
    const { files } = host.platform
    await simulation.run(replaceFile(files, directory, recoveryPointFile, Buffer.from(`0\n1\n${log.topic} 0 50\n`)))
    for (const path of host.disk.filesUnder(directory))
      if (/0050\.|sync-notes|journal/.test(path)) host.disk.loseFile(path)
    await node.afterPowerLoss()
    expect(node.warnings().filter((line) => line.includes('segment is missing'))).toHaveLength(1)
  })

  test.each([
    [50, [logStart, epochs, logStart]],
    [0, []],
  ])('without files to offset %i makes the changes %j', async (offset, steps) => {
    const node = await startLog()
    const log = await node.simulation.run(openLog(node.logs, keys, 1))
    await node.simulation.run(log.remove(startOver(offset)))
    expect(node.steps()).toEqual(steps)
    expect(rangeOf(await node.afterPowerLoss(1))).toBe(`${offset}-${offset}`)
  })

  test('takes it offline if a segment cannot be removed, and leaves the recovery point lowered', async () => {
    const node = await startLog()
    node.host.disk.failNext({ operation: 'remove', code: 'EIO', path: /4\.log$/ })
    await expect(node.remove(startOver(50))).rejects.toThrow('EIO')
    expect([node.log.isOnline, node.log.recoveryPoint]).toEqual([false, 0])
    expect(rangeOf(await node.afterPowerLoss())).toBe('50-50')
  })
})
