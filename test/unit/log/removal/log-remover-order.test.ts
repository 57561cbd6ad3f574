/** A crash may come between any two changes on the disk, so their order is part of a removal's contract. */
import { describe, expect, test, vi } from 'vitest'
import { LogRemover } from '../../../../src/log/removal/log-remover.ts'
import { createMemoryFiles } from '../../../../src/platform/index.ts'
import { ManualTime } from '../../../support/fakes/manual-time.ts'
import { recordingLogger } from '../../coordinator-runtime/support.ts'

/** A log with a segment at each of `bases`, and batches of two records. `disk` lists its durable changes. */
function logWith({ start = 10, bases = [10, 20], end = 30, recoveryPoint = 30, cleanedOffset = -1 } = {}) {
  const disk: string[] = []
  const change = async (text: string) => void disk.push(text)
  const clock = new ManualTime()
  const segments = bases.map((baseOffset) => ({
    ...{ baseOffset, endOffset: baseOffset + 10, sizeBytes: 10, directory: '/logs/a-0', log: { read: async () => 1 } },
    timestampCheck: { isComplete: true },
    newestTimestamp: async () => clock.now(),
    endBefore: async (offset: number) => ({ endOffset: offset - (offset % 2), position: offset - baseOffset }),
  }))
  const store = {
    ...{ segments, hasFiles: bases.length > 0, indexOf: (offset: number) => bases.indexOf(offset) },
    whileTruncating: (cut: () => unknown) => cut(),
    removeFirst: (count: number) => change(`remove ${count} segments`),
    truncateTo: (_: unknown, at: { endOffset: number }) => change(`cut at ${at.endOffset}`),
    startAfresh: vi.fn((offset: number) => change(`empty at ${offset}`)),
    storeEpochs: () => change('epochs'),
    replace: vi.fn(() => change('replace')),
  }
  const checkpoints = {
    logStarts: { run: vi.fn(() => change(`log start ${remover.logStartToStore}`)) },
    recoveryPoints: { run: () => change(`recovery point ${remover.recoveryPointCap}`) },
    cleanedOffsets: { run: () => change('cleaned offset') },
  }
  const writer = { endOffset: end }
  const log = {
    ...{ topic: 'a', partition: 0, isOnline: true, host: { checkpoints }, config: { localRetentionMs: 1000 } },
    ...{ logStartOffset: start, localStartOffset: bases[0], highWatermark: 20, lastStableOffset: 20 },
    ...{ recoveryPoint, cleanedOffset, onEndLowered: vi.fn(), onLogStartMoved: vi.fn() },
    get logEndOffset() {
      return writer.endOffset
    },
    usedTiering: { storeLogStart: (offset: number) => change(`tiered start ${offset}`) },
    syncSegments: () => change('sync'),
    rollDurably: () => change('create'),
  }
  const probe = { countRemoval: vi.fn(), keptTruncations: { value: 0 } }
  const logger = recordingLogger()
  const parts = {
    store,
    environment: { platform: { clock, files: createMemoryFiles() }, logger, probe, onCut: () => change('copy') },
    state: { startAt: vi.fn(), endAt: vi.fn(), rebuildProducers: vi.fn(), clear: vi.fn(), takeEpochs() {} },
    tail: { clear: vi.fn(), dropBelow: vi.fn() },
    flusher: { truncateTo() {}, beginSync: vi.fn(), moveSyncedTo: vi.fn(), rejectWaiters: vi.fn() },
    journaled: { reset: vi.fn(), fenced: (work: () => unknown) => change('fence').then(work) },
  }
  const remover: LogRemover = new LogRemover(log as never, parts as never, writer as never, start)
  const warnings = () => logger.lines.filter((line) => line.startsWith('warn'))
  return { remover, disk, log, checkpoints, probe, warnings, ...parts }
}

describe('the removal of a prefix', () => {
  test.each([
    [10, 20, 'log start 20, remove 1 segments'],
    [0, 20, 'tiered start 20, log start 20, remove 1 segments'],
    [20, 20, 'remove 1 segments'],
  ])('from %i to %i makes the changes: %s', async (start, offset, changes) => {
    const { remover, disk, state } = logWith({ start })
    await remover.removeExpired(offset, 0)
    expect([disk.join(', '), state.startAt.mock.calls]).toEqual([changes, start < offset ? [[offset]] : []])
  })

  test('changes nothing if the log start cannot be stored', async () => {
    const { remover, disk, checkpoints } = logWith()
    checkpoints.logStarts.run.mockRejectedValue(new Error('EIO'))
    await expect(remover.removeExpired(20, 0)).rejects.toThrow('EIO')
    expect([disk, remover.logStartToStore]).toEqual([[], 10])
  })

  test.each([
    [10, 20, 'local start, remove 1 segments'],
    [10, 19, ''],
    [20, 0, 'remove 1 segments'],
  ])('from %i to 20, uploaded up to %i, makes the changes: %s', async (start, uploadedEndOffset, changes) => {
    const { remover, disk } = logWith({ start })
    const removal = { cause: 'local-retention', offset: 20, uploadedEndOffset } as const
    await remover.removeUploaded(removal, 0, async () => void disk.push('local start'))
    expect(disk.join(', ')).toBe(changes)
  })

  test.each([
    [999_000, {}, 1],
    [998_999, {}, 0],
    [0, {}, 0],
    [-1, {}, 1],
    [0, { timestampCheck: { isComplete: false } }, 1],
    [-1, { sizeBytes: 0 }, 0],
  ])(
    'with the timestamp %i and %j, where retention ends at 999,000, keeps %i copies',
    async (timestamp, changes, count) => {
      const { remover, disk, store, warnings } = logWith()
      Object.assign(store.segments[0]!, { newestTimestamp: async () => timestamp, ...changes })
      await remover.moveLogStart({ cause: 'leader-log-start', offset: 20, keepsCopy: true })
      expect([disk, warnings().length]).toEqual([[...Array(count).fill('copy'), 'log start 20'], count])
    },
  )
})

test('compaction replaces only stable segments, announces that first, and drops their cached batches', async () => {
  const { remover, disk, store, tail } = logWith()
  const compact = (endOffset: number) =>
    remover.compact([{ endOffset }] as never, { endOffset } as never, 0, () => disk.push('announce'))
  expect([await compact(21), await compact(20)]).toEqual([false, true])
  expect([disk, tail.dropBelow.mock.calls]).toEqual([['announce', 'replace'], [[20]]])
  store.replace.mockRejectedValue(new Error('EIO'))
  await expect(compact(20)).rejects.toThrow('EIO')
})

describe('a truncation', () => {
  test.each([
    [25, {}, 'fence, recovery point 24, cut at 24, epochs, sync'],
    [24, { recoveryPoint: 24, cleanedOffset: 0 }, 'fence, cut at 24, cleaned offset, epochs, sync'],
    [25, { start: 25 }, 'fence, recovery point 24, cut at 24, epochs, sync, log start 24'],
    [10, {}, 'copy, fence, recovery point 10, cut at 10, epochs, sync'],
    [8, { start: 4 }, 'copy, fence, recovery point 4, log start 4, empty at 4, epochs, sync, log start 4'],
    [30, {}, ''],
  ])('at %i of a log with %j makes the changes: %s', async (offset, state, changes) => {
    const { remover, disk, probe } = logWith(state)
    await remover.removeSuffix({ cause: 'divergence', offset })
    expect([disk.join(', '), remover.isTruncating]).toEqual([changes, false])
    expect(probe.countRemoval).toHaveBeenCalledTimes(offset < 30 ? 1 : 0)
  })

  test('leaves no cached batch, producer, offset or waiting append of the removed records', async () => {
    const { remover, log, state, tail, flusher, journaled } = logWith()
    await remover.removeSuffix({ cause: 'divergence', offset: 24 })
    for (const move of [log.onEndLowered, state.endAt, flusher.moveSyncedTo]) expect(move).toHaveBeenCalledWith(24)
    for (const drop of [tail.clear, state.rebuildProducers, journaled.reset, flusher.beginSync, flusher.rejectWaiters])
      expect(drop).toHaveBeenCalledOnce()
  })

  test.each([
    [18, 10, ['committed records truncated'], 1],
    [20, 10, ['may have been acknowledged'], 0],
    [18, 0, [], 0],
  ])('at %i of segments with %i bytes warns %j', async (offset, sizeBytes, texts, count) => {
    const { remover, store, warnings, probe } = logWith()
    for (const segment of store.segments) segment.sizeBytes = sizeBytes
    await remover.removeSuffix({ cause: 'divergence', offset, keepsCopy: true })
    expect([warnings(), probe.keptTruncations.value]).toEqual([
      texts.map((text) => expect.stringContaining(text)),
      count,
    ])
  })
})

describe('emptying a log', () => {
  const unused = { start: 0, bases: [], end: 0, recoveryPoint: 0 }

  test.each([
    [50, {}, 'fence, recovery point 10, log start 50, empty at 50, epochs, sync, log start 50'],
    [0, {}, 'fence, recovery point 0, log start 0, empty at 0, epochs, sync, log start 0'],
    [0, { start: 0, bases: [0] }, 'fence, recovery point 0, cut at 0, epochs, sync'],
    [50, unused, 'fence, log start 50, empty at 50, epochs, sync, log start 50'],
    [0, unused, ''],
  ])('to offset %i, with %j, makes the changes: %s', async (offset, state, changes) => {
    const { remover, disk } = logWith(state)
    await remover.empty({ cause: 'restore', offset })
    expect(disk.join(', ')).toBe(changes)
  })

  test('takes the log start and the producers of an uploaded state, and makes its files first', async () => {
    const { remover, disk, state, log } = logWith(unused)
    const uploaded = { logStartOffset: 5 }
    await remover.empty({ cause: 'restore', offset: 50 }, uploaded as never)
    expect(disk.join(', ')).toBe('create, fence, log start 5, empty at 50, epochs, sync, log start 5')
    expect([state.clear.mock.lastCall![1], log.onLogStartMoved.mock.calls]).toEqual([uploaded, [[5]]])
  })

  test('counts as unfinished after a failure', async () => {
    const { remover, store } = logWith()
    store.startAfresh.mockRejectedValue(new Error('EIO'))
    await expect(remover.empty({ cause: 'restore', offset: 0 })).rejects.toThrow('EIO')
    expect(remover.isTruncating).toBe(true)
  })
})
