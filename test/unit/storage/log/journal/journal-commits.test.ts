/** A journal alone, with logs and a disk whose pace the test sets. */
import { describe, expect, test, vi } from 'vitest'
import { createMemoryFiles } from '../../../../../src/foundation/platform/index.ts'
import { Metrics } from '../../../../../src/foundation/telemetry/index.ts'
import { StorageError } from '../../../../../src/storage/log/errors.ts'
import type { DiskUser } from '../../../../../src/storage/log/index.ts'
import { journalKey } from '../../../../../src/storage/log/journal/format.ts'
import { Journal, type OpenCommit } from '../../../../../src/storage/log/journal/journal.ts'
import { listJournalFiles } from '../../../../../src/storage/log/journal/journal-file.ts'
import { readJournal } from '../../../../../src/storage/log/journal/replay.ts'
import { LogMetrics } from '../../../../../src/storage/log/metrics.ts'
import { turn } from '../../../../support/condition.ts'
import { ManualTime } from '../../../../support/fakes/manual-time.ts'
import { recordingLogger } from '../../../broker/coordinators/runtime/support.ts'
import { directory, replaceFiles, topicId } from '../support.ts'

const block = 4096
const journalLimits = { bytesPerLog: block, minFileBytes: 4 * block, maxFileBytes: 8 * block, minFreeBytes: 1_000_000 }
const failure = new StorageError('EIO', directory)
const idle = () => vi.fn(async (): Promise<void> => {})

/** A log with one entry for each commit that has room. */
function logOf(partition: number, { sizeBytes = 10, isDurable = true, isAwaited = true } = {}) {
  const log = {
    key: journalKey(topicId, 'orders', partition),
    unsyncedBytes: 0,
    onCommitted: vi.fn(),
    sync: idle(),
    checkpointStep: () => () => log.sync().then(() => 77),
    offer(commit: OpenCommit): boolean {
      if (commit.builder === undefined) return true
      if (!commit.builder.hasSpaceFor(log.key, sizeBytes)) return false
      commit.builder.add(log.key, 0, 0, sizeBytes)
      commit.noteEntry(log, 1, isDurable)
      if (isAwaited) commit.isAwaited = true
      return true
    },
  }
  return log
}

/** The next call waits until the test settles the result. */
function hold(call: ReturnType<typeof idle>) {
  const held = Promise.withResolvers<void>()
  call.mockReturnValueOnce(held.promise)
  return held
}

async function closedJournal(share?: { index: number; count: number }) {
  const time = new ManualTime()
  const [sync, syncDirectory, close] = [idle(), idle(), idle()]
  const space = vi.fn(async () => ({ freeBytes: journalLimits.minFreeBytes }))
  const calls = { isVolatile: false, space: space as never, syncDirectory }
  const files = replaceFiles(createMemoryFiles(), calls, () => ({ sync, close }))
  await files.makeDirectory(directory)
  const endTurn = vi.fn()
  const disk = {
    route: { isShortOfSpace: false },
    beginCommit: () => 'commit',
    endCommit: vi.fn(),
    turn: vi.fn(async (_: DiskUser) => ({ end: endTurn })),
  }
  const host = { disk, fail: vi.fn(), markJournal: idle() }
  const watch = { begin: () => 'sync', end: vi.fn() }
  const [logger, probe] = [recordingLogger(), new LogMetrics(new Metrics())]
  let draws = 0
  const platform = { files, clock: time, timers: time, random: { int: () => 1000 * draws++ } }
  const environment = { platform, logger, metrics: probe, journalLimits, share, scheduler: { watch } }
  const journal = new Journal(environment as never, directory, host as never)
  const pass = async (seconds = 0) => {
    for (let second = 0; second <= seconds; second++) {
      time.advance(second === 0 ? 0 : 1000)
      await turn()
    }
  }
  const commit = async (logs: ReturnType<typeof logOf>[], count = 1) => {
    for (let i = 0; i < count; i++) {
      for (const log of logs) journal.enqueue(log)
      await pass()
    }
  }
  const want = () => {
    journal.noteWanted()
    return pass()
  }
  return {
    ...{
      journal,
      time,
      host,
      disk,
      watch,
      logger,
      probe,
      sync,
      syncDirectory,
      close,
      space,
      endTurn,
      pass,
      commit,
      want,
    },
    log: logOf(0),
    fileNumbers: async () => (await listJournalFiles(files, directory)).map(({ number }) => number),
    replayed: async () => (await readJournal(files, directory)).partitions.map(({ name }) => name),
  }
}

async function openJournal(share?: { index: number; count: number }) {
  const parts = await closedJournal(share)
  await parts.want()
  return parts
}

describe('a commit of the journal', () => {
  test('is reported after its sync, and the logs that came meanwhile share the next one', async () => {
    const { sync, commit, log } = await openJournal()
    const logs = [log, logOf(1), logOf(2, { isDurable: false })]
    const syncing = hold(sync)
    for (const each of logs) await commit([each])
    expect(log.onCommitted).not.toHaveBeenCalled()
    syncing.resolve()
    await turn()
    expect(logs.map(({ onCommitted }) => onCommitted.mock.calls)).toEqual([[[1, true]], [[1, true]], [[1, false]]])
    expect(sync).toHaveBeenCalledTimes(2)
  })

  test.each([true, false])('leaves an entry that does not fit to the next one (durable: %s)', async (isDurable) => {
    const { commit, sync } = await openJournal()
    const logs = [0, 1].map((partition) => logOf(partition, { sizeBytes: 5 * block, isDurable }))
    await commit(logs)
    for (const log of logs) expect(log.onCommitted).toHaveBeenCalledOnce()
    expect(sync).toHaveBeenCalledTimes(isDurable ? 2 : 0)
  })

  test.each([true, false])('is timed, and counts for the disk only if it is awaited: %s', async (isAwaited) => {
    const { commit, sync, pass, disk, watch, probe } = await openJournal()
    const record = vi.spyOn(probe.flushTimeUs, 'record')
    const syncing = hold(sync)
    await commit([logOf(0, { isAwaited })])
    await pass(2)
    syncing.resolve()
    await pass()
    expect([record.mock.calls, watch.end.mock.calls]).toEqual([[[2_000_000]], [['sync']]])
    expect(disk.endCommit.mock.calls).toEqual(isAwaited ? [['commit', block]] : [])
  })

  test.each(['its sync', 'its directory', 'a log'])('promises nothing if %s fails', async (culprit) => {
    const { journal, commit, sync, log, host, fileNumbers, close, time } = await openJournal()
    const syncing = hold(sync)
    if (culprit === 'a log') vi.spyOn(log, 'offer').mockThrow(failure)
    const fence = () => journal.fence(log).catch((error: unknown) => error)
    const fences = [fence()]
    await commit([log])
    fences.push(fence())
    if (culprit === 'its directory') journal.fail(failure)
    if (culprit === 'its sync') syncing.reject(failure)
    else syncing.resolve()
    await turn()
    expect(await Promise.all([...fences, fence()])).toEqual([failure, failure, failure])
    expect([log.onCommitted.mock.calls, host.fail.mock.calls, journal.isUsable]).toEqual([[], [[failure]], false])
    await journal.close()
    expect([await fileNumbers(), close.mock.calls.length, time.pendingCount]).toEqual([[1, 2], 4, 0])
  })

  test('is not written if no log has anything to enter', async () => {
    const { commit, log, probe } = await openJournal()
    await commit([{ ...log, offer: () => true }])
    expect(probe.journalBytes.value).toBe(0)
  })

  test('cancels the entries of more logs than one commit holds, durably', async () => {
    const { journal, commit, pass, sync, log, replayed } = await openJournal()
    const other = logOf(1)
    await commit([log, other])
    const fenced = [...Array(700).fill(logOf(2)), log].map((each) => journal.fence(each))
    hold(other.sync)
    await pass()
    await Promise.all(fenced)
    expect([await replayed(), sync.mock.calls.length]).toEqual([['orders-1'], 3])
  })
})

describe('a checkpoint of the journal', () => {
  test.each([
    [1, 4],
    [6, 6],
    [20, 8],
  ])('with %i logs begins at %i blocks', async (length, blocks) => {
    const { commit, fileNumbers, endTurn, close } = await openJournal()
    const logs = Array.from({ length }, (_, partition) => logOf(partition))
    await commit(logs, blocks - 1)
    expect(await fileNumbers()).toEqual([1, 2])
    await commit(logs)
    expect([await fileNumbers(), close.mock.calls.length]).toEqual([[2, 3], 2])
    expect(endTurn.mock.calls).toEqual(logs.map(() => [77]))
  })

  test('begins 30 s after the first entry, and an empty journal runs no timer', async () => {
    const { journal, commit, pass, log, fileNumbers, time } = await openJournal({ index: 1, count: 3 })
    expect(time.pendingCount).toBe(0)
    for (const seconds of [20, 9]) await commit([log]).then(() => pass(seconds))
    expect([await fileNumbers(), time.pendingCount]).toEqual([[2, 5], 1])
    await pass(1)
    expect([await fileNumbers(), journal.hasEntriesOf(log)]).toEqual([[5, 8], false])
    await pass(1)
    expect([await fileNumbers(), time.pendingCount]).toEqual([[5, 8], 0])
  })

  test.each(['the last commit', 'every log'])('keeps its file until %s is synced', async (slow) => {
    const { journal, commit, pass, log, sync, fileNumbers } = await openJournal()
    await commit([log], 3)
    const syncing = hold(slow === 'every log' ? log.sync : sync)
    await commit([log])
    expect([await fileNumbers(), journal.hasEntriesOf(log)]).toEqual([[1, 2], true])
    syncing.resolve()
    await pass()
    expect(await fileNumbers()).toEqual([2, 3])
  })

  test('grows urgent as the other file fills, which takes a quarter more than its limit', async () => {
    const { commit, pass, log, disk, fileNumbers } = await openJournal()
    const quick = logOf(1)
    const syncing = hold(log.sync)
    await commit([log, quick], 4)
    const [user] = disk.turn.mock.lastCall!
    await commit([quick], 6)
    expect(user.backlog).toBe(6 / 8 - 1 / 2)
    await commit([quick], 2)
    expect(user.backlog).toBe(user.limit)
    await commit([quick], 5)
    expect(quick.onCommitted).toHaveBeenCalledTimes(4 + 10)
    syncing.resolve()
    await pass()
    expect(await fileNumbers()).toEqual([3, 4])
  })

  test('is urgent once the disk is nearly full, and then ends the journal', async () => {
    const { commit, pass, log, disk, space, fileNumbers } = await openJournal()
    const syncing = hold(log.sync)
    await commit([log])
    await pass(33)
    space.mockResolvedValue({ freeBytes: 0 })
    await pass(1)
    const [user] = disk.turn.mock.lastCall!
    expect(user.backlog).toBe(user.limit)
    syncing.resolve()
    await pass()
    expect(await fileNumbers()).toEqual([])
  })

  test.each([
    ['keeps the entries of a log that fails', false, ['orders-0']],
    ['ignores the failure of a log that was deleted', true, []],
  ])('%s', async (_, isDeleted, names) => {
    const { journal, commit, pass, log, replayed } = await openJournal()
    const syncing = hold(log.sync)
    await commit([log], 4)
    if (isDeleted) journal.forget(log)
    syncing.reject(failure)
    await pass()
    expect([await replayed(), journal.isUsable]).toEqual([names, isDeleted])
  })

  test('leaves out a log that was forgotten', async () => {
    const { journal, commit, log } = await openJournal()
    await commit([log])
    journal.forget(log)
    await journal.close()
    expect(log.sync).not.toHaveBeenCalled()
  })

  test('keeps the entries if the directory goes offline meanwhile', async () => {
    const { journal, commit, log, replayed } = await openJournal()
    const syncing = hold(log.sync)
    await commit([log], 4)
    journal.fail(failure)
    syncing.resolve()
    await journal.close()
    expect(await replayed()).toEqual(['orders-0'])
  })
})

describe("the journal's files", () => {
  test('are not made without known free space, which is measured once a second at most', async () => {
    const { journal, want, pass, space, logger, log } = await closedJournal()
    space.mockRejectedValue(new Error('ENOSYS'))
    for (const seconds of [0, 0, 3, 1, 0]) await want().then(() => pass(seconds))
    await journal.fence(log)
    expect([journal.isUsable, space.mock.calls.length]).toEqual([false, 3])
    expect(logger.lines).toEqual([expect.stringContaining('journal is off')])
  })

  test('count as free space, and go when there is too little even so', async () => {
    const { journal, commit, pass, space, log, fileNumbers, want, close } = await openJournal()
    await commit([log], 2)
    space.mockResolvedValueOnce({ freeBytes: journalLimits.minFreeBytes - 2 * block })
    space.mockResolvedValueOnce({ freeBytes: journalLimits.minFreeBytes - 2 * block - 1 })
    await pass(1)
    expect(journal.isUsable).toBe(true)
    await pass(2)
    expect([journal.isUsable, journal.hasEntriesOf(log), await fileNumbers()]).toEqual([false, false, []])
    expect([log.sync.mock.calls.length, close.mock.calls.length]).toEqual([1, 4])
    await want()
    await commit([log], 4)
    expect(await fileNumbers()).toEqual([4, 5])
  })

  test('go oldest first, and a fence waits until they are gone', async () => {
    const { journal, commit, pass, log, syncDirectory, fileNumbers } = await openJournal()
    await commit([log])
    const removing = hold(syncDirectory)
    const onFenced = vi.fn()
    void journal.fence(log).then(onFenced)
    const closed = journal.close()
    await turn()
    void journal.fence(log).then(onFenced)
    await pass()
    expect([await fileNumbers(), onFenced.mock.calls.length]).toEqual([[2], 1])
    removing.resolve()
    await closed
    expect([await fileNumbers(), onFenced.mock.calls.length]).toEqual([[], 2])
  })

  test('stay if the last commit before a stop fails', async () => {
    const { journal, commit, log, sync, fileNumbers } = await openJournal()
    const syncing = hold(sync)
    await commit([log])
    const closed = journal.close()
    await turn()
    syncing.reject(failure)
    await closed
    expect(await fileNumbers()).toEqual([1, 2])
  })

  test('stay open until the running commit has ended, also in an offline directory', async () => {
    const { journal, commit, log, sync, close } = await openJournal()
    const syncing = hold(sync)
    await commit([log])
    journal.fail(failure)
    const closed = journal.close()
    await turn()
    expect(close).not.toHaveBeenCalled()
    syncing.resolve()
    await closed
  })

  test.each([true, false])('are not left by a stop during the opening (they exist already: %s)', async (exist) => {
    const { journal, want, host, fileNumbers, time } = await closedJournal()
    const marking = hold(host.markJournal)
    const wanted = want()
    if (exist) await wanted
    const closed = journal.close()
    marking.resolve()
    await closed
    await want()
    expect([await fileNumbers(), journal.isUsable, time.pendingCount]).toEqual([[], false, 0])
    expect(host.markJournal.mock.calls).toEqual(exist ? [[true], [false]] : [])
  })

  test('are closed once each if a new name cannot be made durable', async () => {
    const { journal, commit, log, syncDirectory, close, host } = await openJournal()
    syncDirectory.mockRejectedValue(failure)
    await commit([log], 4)
    await journal.close()
    expect([host.fail.mock.calls, close.mock.calls.length]).toEqual([[[failure]], 5])
  })
})
