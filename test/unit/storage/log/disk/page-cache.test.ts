import { expect, test } from 'vitest'
import type { Platform } from '../../../../../src/foundation/platform/index.ts'
import { PageCache, RecentAppends } from '../../../../../src/storage/log/disk/page-cache.ts'

/** Trusts 16 generations of 1,000 bytes. */
function setUp(files = {}) {
  const cache = new PageCache({ files, memory: { totalBytes: 128_000 } } as Platform, 1)
  const recent = new RecentAppends(cache)
  const append = (offset: number) => recent.begin(cache.add(1000), offset)
  return { cache, recent, append, isTrusted: (offset: number) => recent.generationOf(offset) !== undefined }
}

test('records of an earlier run are not taken to be in the page cache', () => {
  const { append, isTrusted } = setUp()
  expect(isTrusted(0)).toBe(false)
  append(50)
  expect([49, 50, 51].map(isTrusted)).toEqual([false, true, true])
})

test("other logs' appends and cold reads push a log's appends out", () => {
  const { cache, append, isTrusted } = setUp()
  append(0)
  append(10)
  for (let i = 0; i < 16; i++) cache.add(1000)
  expect([9, 10].map(isTrusted)).toEqual([false, true])
})

test('one miss ends the trust in all appends so far, and later ones are trusted for half the age of the miss', () => {
  const { cache, recent, append, isTrusted } = setUp()
  for (let offset = 0; offset < 5; offset++) append(offset)
  cache.onMiss(recent.generationOf(0)!)
  expect(isTrusted(4)).toBe(false)
  for (let offset = 5; offset < 10; offset++) append(offset)
  expect([5, 6, 9].map(isTrusted)).toEqual([false, true, true])
})

test('a slow read is no miss if the process has read nothing from a disk, unless it is very slow', () => {
  const { cache } = setUp({ hasReadFromDisk: () => false })
  expect([0.1, 2, 20].map((ms) => cache.isMiss(4096, ms))).toEqual([false, false, true])
  expect([0.1, 2].map((ms) => setUp().cache.isMiss(4096, ms))).toEqual([false, true])
})
