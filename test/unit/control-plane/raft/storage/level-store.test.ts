import { mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { openLevelStore } from '../../../../../src/control-plane/raft/storage/level-store.ts'
import { createRealPlatform, FileError, loadLevel } from '../../../../../src/foundation/platform/index.ts'

const { prototype: level } = await loadLevel()
const { files } = createRealPlatform()
const key = Buffer.from('key')
const put = [{ type: 'put', key, value: Buffer.from('value') }] as const
const noSpace = new Error('IO error: No space left on device')

async function opened() {
  const directory = mkdtempSync(join(tmpdir(), 'rookery-level-'))
  const store = await openLevelStore(directory, files)
  onTestFinished(async () => {
    vi.restoreAllMocks()
    await store.close()
    rmSync(directory, { recursive: true, force: true })
  })
  const filesLike = (pattern: RegExp) => readdirSync(directory).filter((name) => pattern.test(name))
  return { directory, store, filesLike }
}

test('Level syncs every batch, and reads wait for earlier writes', async () => {
  const { store } = await opened()
  const [batch, get] = [vi.spyOn(level, 'batch'), vi.spyOn(level, 'get')]
  const working = Promise.all([store.batch(put, { sync: false }), store.get(key)])
  await Promise.resolve()
  expect(get).not.toHaveBeenCalled()
  expect((await working)[1]).toHaveLength(5)
  expect(batch).toHaveBeenCalledWith(put, { sync: true })
})

test('reclaim() frees the space of deleted values, starts a new MANIFEST, and keeps the lock', async () => {
  const { directory, store, filesLike } = await opened()
  const manifests = filesLike(/MANIFEST/)
  for (const batch of [put, [{ type: 'delete', key }] as const]) {
    await store.batch(batch, { sync: true })
    await store.reclaim?.()
  }
  expect(filesLike(/\.ldb$/)).toEqual([])
  expect(filesLike(/MANIFEST/)).not.toEqual(manifests)
  await expect(openLevelStore(directory, files)).rejects.toThrow('Cannot open the Raft log')
})

test('reclaim() opens the store again only with an empty write-ahead log, which Level would drop if it could not read it', async () => {
  const { directory, store, filesLike } = await opened()
  const { open } = level
  const sizes: number[] = []
  vi.spyOn(level, 'open').mockImplementation(function (this: typeof level, ...args: Parameters<typeof open>) {
    sizes.push(...filesLike(/\.log$/).map((name) => statSync(join(directory, name)).size))
    return open.apply(this, args)
  } as never)
  await store.batch(put, { sync: true })
  let isDone = false
  const reclaiming = store.reclaim?.().then(() => {
    isDone = true
  })
  while (!isDone) await store.batch(put, { sync: true })
  await reclaiming
  expect(sizes).toEqual([0])
})

test('a store that is closed during reclaim() stays closed', async () => {
  const { store } = await opened()
  await Promise.all([store.reclaim?.(), store.close()])
  await expect(store.get(key)).rejects.toThrow('not open')
})

test('a store whose files vanish during reclaim() is not made anew', async () => {
  const { directory, store } = await opened()
  vi.spyOn(level, 'open').mockRejectedValueOnce(noSpace)
  await store.reclaim?.()
  rmSync(directory, { recursive: true })
  await expect(store.batch(put, { sync: true })).rejects.toThrow('does not exist')
})

test("Level's errors for a full disk are recognized", async () => {
  const { directory, store } = await opened()
  vi.spyOn(level, 'batch').mockRejectedValue(noSpace)
  vi.spyOn(level, 'open').mockRejectedValue(noSpace)
  await expect(store.batch(put, { sync: true })).rejects.toMatchObject({ systemCode: 'ENOSPC' })
  await expect(openLevelStore(directory, files)).rejects.toThrow(/^The disk is full.*No space left/)
})

test("Level's other write errors reach the caller unchanged", async () => {
  const { store } = await opened()
  const broken = new Error('IO error: Input/output error')
  vi.spyOn(level, 'batch').mockRejectedValue(broken)
  await expect(store.batch(put, { sync: true })).rejects.toBe(broken)
})

test('an opening that cannot read the write-ahead log fails, and leaves its entries for the next opening', async () => {
  const { directory, store } = await opened()
  await store.batch(put, { sync: true })
  await store.close()
  vi.spyOn(files, 'readFile').mockRejectedValueOnce(new FileError('read', directory, 'EIO'))
  await expect(openLevelStore(directory, files)).rejects.toThrow('Cannot open the Raft log')
  const again = await openLevelStore(directory, files)
  expect(await again.get(key)).toHaveLength(5)
  await again.close()
})

describe('a write-ahead log that Level skips and deletes', () => {
  /** Returns the directory of a closed store, after such an opening. */
  async function afterSkipping(beforeReturn = () => {}): Promise<string> {
    const { directory, store, filesLike } = await opened()
    await store.batch(put, { sync: true })
    await store.close()
    const { open } = level
    const spy = vi.spyOn(level, 'open').mockImplementation(async function (
      this: typeof level,
      ...args: Parameters<typeof open>
    ) {
      spy.mockRestore()
      for (const name of filesLike(/\.log$/)) rmSync(join(directory, name))
      await open.apply(this, args)
      writeFileSync(join(directory, 'LOG'), 'Ignoring error IO error: 000003.log: Too many open files\n')
      beforeReturn()
    } as never)
    await expect(openLevelStore(directory, files)).rejects.toThrow(/Cannot open the Raft log.*(open files|EMFILE)/)
    return directory
  }

  test.each([
    ['the same opening', () => {}],
    [
      'the next opening, if the descriptors stay short',
      () => void vi.spyOn(files, 'rename').mockRejectedValueOnce(new FileError('rename', 'log', 'EMFILE')),
    ],
  ])('is put back by %s', async (_, beforeReturn) => {
    const directory = await afterSkipping(beforeReturn)
    const again = await openLevelStore(directory, files)
    expect(await again.get(key)).toHaveLength(5)
    await again.close()
    expect(readdirSync(directory).filter((name) => name.endsWith('.kept'))).toEqual([])
  })

  test('is not put back over what an earlier release has written since', async () => {
    const directory = await afterSkipping(
      () => void vi.spyOn(files, 'rename').mockRejectedValueOnce(new FileError('rename', 'log', 'EMFILE')),
    )
    const earlier = new (await loadLevel())(directory)
    await earlier.put('key', 'a later value')
    await earlier.close()
    const again = await openLevelStore(directory, files)
    expect(await again.get(key)).toHaveLength('a later value'.length)
    await again.close()
  })
})
