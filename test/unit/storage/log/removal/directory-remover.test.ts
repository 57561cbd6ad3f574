import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { maxTimerMs } from '../../../../../src/foundation/base/index.ts'
import { createMemoryFiles, replaceFile } from '../../../../../src/foundation/platform/index.ts'
import { silentLogger as logger } from '../../../../../src/foundation/telemetry/index.ts'
import { DamagedLogError, EpochMismatchError, StorageError } from '../../../../../src/storage/log/errors.ts'
import { listCutCopies } from '../../../../../src/storage/log/removal/cut-copies.ts'
import { DirectoryRemover } from '../../../../../src/storage/log/removal/directory-remover.ts'
import { segmentFileName } from '../../../../../src/storage/log/segments/partition-files.ts'
import { turn } from '../../../../support/condition.ts'
import { ManualTime } from '../../../../support/fakes/manual-time.ts'
import { epoch, replaceFiles, topicId } from '../support.ts'

const directory = join('/logs')
const name = 'orders-0'
const path = join(directory, name)
const deleted = `${name}.${topicId}-delete`

/** A partition with a segment for each text. `steps` has the names in the log directory at each sync and checkpoint. */
async function folderWith(texts: string[], isFull = false) {
  const [time, memory] = [new ManualTime(), createMemoryFiles()]
  await memory.makeDirectory(path)
  for (const [i, text] of texts.entries()) await replaceFile(memory, path, segmentFileName(i, 'log'), Buffer.from(text))
  const names = async (of = directory) => (await memory.list(of))!.map((each) => each.name)
  const steps: string[] = []
  const step = (what: string) => vi.fn(async () => void steps.push([what, ...(await names())].join(' ')))
  const [remove, saveBounds] = [vi.fn((file: string) => memory.remove(file)), step('checkpoint')]
  const files = replaceFiles(memory, { remove, syncDirectory: step('sync') })
  const platform = { files, clock: time, timers: time, random: { uuid: () => topicId } }
  const environment = { platform, logger, handles: { whenClosedIn: step('close') } }
  const remover = new DirectoryRemover(environment as never, logger, {
    path: directory,
    isFull,
    checkpoints: { saveBounds },
  })
  const pass = (ms: number) => {
    time.advance(ms)
    return turn()
  }
  const segments = texts.map((_, i) => join(path, segmentFileName(i, 'log')))
  return { remover, files, memory, time, steps, names, remove, saveBounds, pass, segments }
}

test.each([1000, 2 ** 40])(
  'a folder is renamed durably before the checkpoints drop it, and goes after %i ms',
  async (ms) => {
    const { remover, steps, names, pass } = await folderWith(['a'])
    await remover.removeDirectory(path, name, ms)
    expect(steps).toEqual([`close ${name}`, `sync ${deleted}`, `checkpoint ${deleted}`])
    await pass(Math.min(ms, maxTimerMs) - 1)
    expect(await names()).toEqual([deleted])
    await pass(1)
    expect(await names()).toEqual([])
  },
)

test.each([
  [true, [`sync ${deleted}`, 'sync', 'checkpoint']],
  [false, ['failed']],
])('after a failed checkpoint, a folder goes at once only if the disk is full: %s', async (isFull, expected) => {
  const { remover, steps, saveBounds } = await folderWith(['a'], isFull)
  saveBounds.mockRejectedValueOnce(new Error('ENOSPC'))
  await remover.removeDirectory(path, name, 1000).catch(() => steps.push('failed'))
  expect(steps.slice(2)).toEqual(expected)
})

test('a folder without a topic id or records is removed, and a missing one is no error', async () => {
  const { remover, steps, names } = await folderWith(['', ''])
  await remover.keepUnidentified(name)
  await remover.removeAtOnce(name)
  expect([steps, await names()]).toEqual([[`close ${name}`, `sync ${deleted}`], []])
})

test.each(['keepUnidentified', 'cutDamaged'] as const)(
  '%s() closes a folder with records, and sets it aside',
  async (way) => {
    const { remover, steps, names, files } = await folderWith(['', 'a'])
    await remover[way](name, new StorageError('damaged', path))
    const [copy] = await listCutCopies(files, directory)
    expect([steps[0], await names(), (await names(copy!.path)).length]).toEqual([`close ${name}`, ['cut-records'], 2])
  },
)

test.each([
  ['keeps', DamagedLogError],
  ['loses', EpochMismatchError],
])('a damaged log %s its file of epochs, depending on whether the batches agree with it', async (fate, Damage) => {
  const { remover, names, memory } = await folderWith(['ab'])
  await replaceFile(memory, path, 'leader-epoch-checkpoint', Buffer.from('0'))
  const soundEnd = { segment: 0, position: 1, endOffset: 1, leaderEpoch: epoch }
  await remover.cutDamaged(name, new Damage('damaged', path, soundEnd))
  expect((await names(path)).includes('leader-epoch-checkpoint')).toBe(fate === 'keeps')
})

test('files go four at a time, and a cancellation spares those that have not begun', async () => {
  const { remover, remove, pass, segments, time } = await folderWith([...'abcdef'])
  for (const count of [4, 8]) {
    const removing = Promise.withResolvers<void>()
    remove.mockReturnValue(removing.promise)
    for (const delayMs of [10, 1000]) remover.removeLater(segments, delayMs)
    await pass(10)
    remover.cancel()
    removing.resolve()
    await Promise.all([remover.removeNow(), turn()])
    expect([remove.mock.calls.length, time.pendingCount]).toEqual([count, 0])
  }
})

test('removeNow() tries each waiting file once, also after a failure', async () => {
  const { remover, remove, pass, segments, time } = await folderWith([...'abc'])
  for (const [delayMs, segment] of segments.entries()) remover.removeLater([segment], delayMs)
  await pass(0)
  remove.mockRejectedValueOnce(new Error('EIO'))
  for (let i = 0; i < 2; i++) await remover.removeNow()
  expect([remove.mock.calls.flat(), time.pendingCount]).toEqual([segments, 0])
})
