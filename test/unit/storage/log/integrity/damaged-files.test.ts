/** The readers of segments and indexes that may be damaged anywhere. */
import { describe, expect, test } from 'vitest'
import type { LeaderEpoch } from '../../../../../src/foundation/base/index.ts'
import { createMemoryFiles, FileError, replaceFile } from '../../../../../src/foundation/platform/index.ts'
import { BatchView, buildBatch } from '../../../../../src/foundation/protocol/index.ts'
import type { LogEnvironment } from '../../../../../src/storage/log/environment.ts'
import { IndexComparison } from '../../../../../src/storage/log/integrity/index-comparison.ts'
import { lastBatchIn } from '../../../../../src/storage/log/integrity/last-batch.ts'
import { patchOfDirectory } from '../../../../../src/storage/log/integrity/patch.ts'
import { ReadBuffers } from '../../../../../src/storage/log/segments/read-buffers.ts'
import { batchOf, replaceFiles } from '../support.ts'

const mebibyte = 1024 * 1024
const batchAt = (baseOffset: number) => batchOf(1, 'v', { baseOffset })
const badBlock = new FileError('read', '/log', 'EIO')

/** `/log` has one segment. With `error`, every read of it fails. */
async function environmentWith(segment: Buffer[], error?: Error): Promise<LogEnvironment> {
  const sound = createMemoryFiles()
  await sound.makeDirectory('/log')
  await replaceFile(sound, '/log', `${'0'.repeat(20)}.log`, Buffer.concat(segment))
  const files = replaceFiles(sound, {}, () => (error === undefined ? {} : { read: () => Promise.reject(error) }))
  return { platform: { files }, buffers: new ReadBuffers({ maxIdleBytes: 4 * mebibyte }) } as LogEnvironment
}

describe('the end of a log', () => {
  const endOf = async (segment: Buffer[], error?: Error) => lastBatchIn(await environmentWith(segment, error), '/log')

  test('is unknown behind more garbage than one search covers', async () => {
    expect(await endOf([batchAt(0), Buffer.alloc(4 * mebibyte + 1), batchAt(1)])).toBe('unknown')
  })

  test('is unknown behind 16 damaged places', async () => {
    const damaged = (count: number) => Array.from({ length: count }, (_, at) => [Buffer.alloc(70), batchAt(at)]).flat()
    expect([await endOf(damaged(15)), await endOf(damaged(16))]).toMatchObject([{ endOffset: 15 }, 'unknown'])
  })

  test('is unknown after a fault of the disk, and any other error is passed on', async () => {
    expect(await endOf([batchAt(0)], badBlock)).toBe('unknown')
    await expect(endOf([batchAt(0)], new TypeError('a bug'))).rejects.toThrow('a bug')
  })
})

describe('a patch', () => {
  /** The segment has zeros in place of `count` batches, and no stored epochs. */
  async function patchBytes(count: number, valueBytes: number, error?: Error): Promise<number | undefined> {
    const batch = buildBatch({ records: [{ timestamp: 1, value: Buffer.alloc(valueBytes) }] })
    const start = { segment: 0, position: 0, endOffset: 0, leaderEpoch: -1 as LeaderEpoch }
    const view = new BatchView(batch)
    view.stampLeaderEpoch(start.leaderEpoch)
    const source = async (offset: number) => {
      view.stampBaseOffset(offset)
      return batch
    }
    const environment = await environmentWith([Buffer.alloc(count * batch.length)], error)
    return (await patchOfDirectory(environment, '/log', start, count, [source]))?.bytes.length
  }

  test('covers blocks that the disk cannot read, and any other error is passed on', async () => {
    expect(await patchBytes(2, 100, badBlock)).toBeGreaterThan(200)
    await expect(patchBytes(2, 100, new TypeError('a bug'))).rejects.toThrow('a bug')
  })

  test('is given up beyond 16 MiB', async () => {
    expect(await patchBytes(17, mebibyte)).toBeUndefined()
  })
})

test.each([
  ['index', [2, 100, 1, 200], [], 8],
  ['index', [1, 200, 2, 100], [], 8],
  ['timeindex', [], [0, 20, 1, 0, 10, 2], 12],
  ['timeindex', [], [0, 10, 2, 0, 20, 1], 12],
])('entries of a .%s that go back are reported (%j %j)', (extension, offsets, times, position) => {
  const bytesOf = (numbers: number[]) => Buffer.from(numbers.flatMap((number) => [0, 0, 0, number]))
  const reports: unknown[] = []
  const { isExact } = new IndexComparison(0, bytesOf(offsets), bytesOf(times), (...report) => reports.push(report))
  expect([isExact, reports]).toEqual([false, [[extension, 'Index entries are not in increasing order', position]]])
})
