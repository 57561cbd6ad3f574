/** Files that a node can do without. A fault of the disk is passed over, but a bug must not pass for one. */
import { describe, expect, test, vi } from 'vitest'
import { createMemoryFiles, FileError, type Files, replaceFile } from '../../../../../src/foundation/platform/index.ts'
import { silentLogger } from '../../../../../src/foundation/telemetry/index.ts'
import { findClusterData } from '../../../../../src/storage/log/directory/cluster-data.ts'
import { DiskReserve } from '../../../../../src/storage/log/directory/disk-reserve.ts'
import { noteRun } from '../../../../../src/storage/log/directory/earlier-runs.ts'
import { LetterCase } from '../../../../../src/storage/log/directory/letter-case.ts'
import { readSeenCounters } from '../../../../../src/storage/log/directory/seen-counters.ts'
import { adoptSyncNotes, SyncNotes } from '../../../../../src/storage/log/integrity/sync-notes.ts'
import { replaceFiles } from '../support.ts'
import { DiskStage, oldId } from './stage.ts'

const uses: [string, (files: Files) => unknown, unknown][] = [
  [
    'the search for cluster data',
    (files) => findClusterData(files, ['/data']),
    { clusterId: undefined, path: undefined },
  ],
  ['the note of a run', (files) => noteRun(files, ['/data'], oldId), undefined],
  ['the read of the counters', (files) => readSeenCounters(files, ['/data']), { leaderEpoch: 0, nextProducerId: 0 }],
  [
    'the probe of letter case',
    (files) => new LetterCase(files, [{ path: '/data', isOnline: true } as never]).isIgnored,
    true,
  ],
  [
    'a sync note',
    (files) =>
      new SyncNotes({ platform: { files }, logger: silentLogger }, '/data').note({
        topic: 'orders',
        partition: 0,
        recoveryPoint: 1,
      }),
    undefined,
  ],
]

test.each(uses)('%s goes on after a fault of the disk, and passes any other error on', async (_, use, result) => {
  const failingWith = async (error: Error) => {
    const openSync = () => {
      throw error
    }
    const calls = { isVolatile: false, openSync, readFile: () => Promise.reject(error) }
    return await use(replaceFiles(createMemoryFiles(), calls))
  }
  expect(await failingWith(new FileError('read', '/data', 'EIO'))).toEqual(result)
  await expect(failingWith(new TypeError('a bug'))).rejects.toThrow('a bug')
})

test('sync notes that cannot be moved into the checkpoint stay, unless the disk is full', async () => {
  const sound = createMemoryFiles()
  await sound.makeDirectory('/data')
  await replaceFile(sound, '/data', 'sync-notes-0.0', Buffer.alloc(0))
  const adopt = (code: string) => {
    const files = replaceFiles(sound, { open: (path) => Promise.reject(new FileError('open', path, code)) })
    return adoptSyncNotes({ platform: { files }, logger: silentLogger }, '/data')
  }
  await expect(adopt('EIO')).rejects.toThrow('EIO')
  expect(await sound.list('/data')).toHaveLength(1)
  await adopt('ENOSPC')
  expect(await sound.list('/data')).toEqual([])
})

describe('a reserve file', () => {
  test('that cannot be written takes no space', async () => {
    const stage = new DiskStage()
    stage.disk.capacityBytes = 100 * 1024 * 1024
    stage.disk.failNext({ operation: 'write', code: 'EIO' })
    await stage.run(new DiskReserve({ platform: stage.host.platform, logger: silentLogger }, '/data').keep())
    expect(stage.disk.filesUnder('/data')).toEqual([])
  })

  test('that cannot be removed costs only a warning', async () => {
    const stage = new DiskStage()
    const warn = vi.fn()
    stage.put('/data/.rookery-reserve', 'reserve')
    stage.disk.failNext({ operation: 'remove', code: 'EIO' })
    await stage.run(
      new DiskReserve({ platform: stage.host.platform, logger: { ...silentLogger, warn } }, '/data').release(),
    )
    expect(warn).toHaveBeenCalledWith(expect.anything(), 'reserve file cannot be removed')
  })
})
