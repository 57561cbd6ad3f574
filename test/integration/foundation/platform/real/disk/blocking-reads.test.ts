import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { createRealPlatform } from '../../../../../../src/foundation/platform/index.ts'
import { BlockingReads } from '../../../../../../src/foundation/platform/real/disk/blocking-reads.ts'
import { temporaryFolder } from '../../../../../support/temporary-folder.ts'

/** Makes 50,000 reads on a clock that they advance. `costOf` gives the milliseconds of the nth read either way. */
async function readsWith(costOf: (n: number) => { blockingMs: number; pooledMs: number }) {
  let nowMs = 0
  const reads = new BlockingReads(() => nowMs)
  const blocked: boolean[] = []
  let [stallMs, longestStallMs] = [0, 0]
  await reads.during(async () => {
    for (let n = 0; n < 50_000; n++) {
      const { blockingMs, pooledMs } = costOf(n)
      const hasBlocked = reads.attempt(() => (nowMs += blockingMs)) !== undefined
      if (!hasBlocked) nowMs += pooledMs
      stallMs = hasBlocked ? stallMs + blockingMs : 0
      longestStallMs = Math.max(longestStallMs, stallMs)
      blocked.push(hasBlocked)
    }
  })
  const blockedShare = (from = 0) => blocked.slice(from).filter(Boolean).length / (blocked.length - from)
  return { blockedShare, longestStallMs, totalMs: nowMs }
}

const cached = { blockingMs: 0.005, pooledMs: 0.05 }
const spinningDisk = { blockingMs: 8, pooledMs: 2 }

test('reads from the page cache block, but leave the event loop its turns', async () => {
  const { blockedShare, longestStallMs } = await readsWith(() => cached)
  expect(blockedShare()).toBeGreaterThan(0.9)
  expect(longestStallMs).toBeLessThan(1)
})

test('reads from a slow disk take the thread pool, and the trials cost less than 1 %', async () => {
  const { totalMs, longestStallMs } = await readsWith(() => spinningDisk)
  expect(totalMs).toBeLessThan(50_000 * spinningDisk.pooledMs * 1.01)
  expect(longestStallMs).toBeLessThan(100)
})

test('reads block again once the page cache has their data', async () => {
  const { blockedShare } = await readsWith((n) => (n < 10_000 ? spinningDisk : cached))
  expect(blockedShare(20_000)).toBeGreaterThan(0.9)
})

test('no read blocks before the work or after it, also if it fails', async () => {
  const reads = new BlockingReads(() => 0)
  expect(reads.attempt(() => 1)).toBeUndefined()
  await expect(reads.during(() => Promise.reject(new Error('failed')))).rejects.toThrow('failed')
  expect(reads.attempt(() => 1)).toBeUndefined()
})

test('blocking reads of real files have the same results and errors as the others', async () => {
  const { files } = createRealPlatform()
  await using temporary = await temporaryFolder()
  const folder = temporary.path
  mkdirSync(join(folder, 'directory'))
  writeFileSync(join(folder, 'short'), 'abc')
  writeFileSync(join(folder, 'long'), Buffer.alloc(100_000, 1))
  const outcomes = () =>
    Promise.all(
      ['short', 'long', 'directory', 'missing', 'short/below', '.'].flatMap((name) => {
        const path = join(folder, name)
        return [files.readFile(path, 200_000), files.readFile(path, 2), files.stat(path), files.list(path)].map(
          (call) => call.catch((error) => error.message),
        )
      }),
    )
  const expected = await outcomes()
  expect(expected[0]).toEqual(Buffer.from('abc'))
  expect(await files.withBlockingReads!(outcomes)).toEqual(expected)
})
