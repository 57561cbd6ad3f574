import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { openDurableStorage, RaftStorageError } from '../../../../../src/control-plane/raft/index.ts'
import { openLevelStore } from '../../../../../src/control-plane/raft/storage/level-store.ts'
import { createRealPlatform, type Platform } from '../../../../../src/foundation/platform/index.ts'
import { describeWithSmallDisk, SmallDisk } from '../../../../support/faults/small-disk.ts'
import { scaled } from '../../../../support/scale.ts'
import {
  contentOf,
  entry,
  hardState,
  membership,
  ready,
} from '../../../../unit/control-plane/raft/storage/store-fixture.ts'

/** Of each file, evenly spread; each costs opening a store. Set ROOKERY_RAFT_DAMAGES for every byte. */
const maxDamages = scaled(60, 'ROOKERY_RAFT_DAMAGES')

let platform: Platform
let directory: string

beforeAll(async () => {
  platform = createRealPlatform()
  directory = await platform.files.makeTemporaryDirectory('rookery-raft-')
})

afterAll(async () => {
  await platform.files.removeTree(directory)
})

function open(folder: string) {
  const { files, timers } = platform
  return openDurableStorage({
    files,
    timers,
    directory: join(directory, folder),
    bootstrap: membership,
    scheduleSync: (work) => work(),
  })
}

async function fill(folder: string) {
  const storage = await open(folder)
  await storage.persist(ready({ hardState: hardState(1, 2) }))
  for (let index = 1; index <= 10; index++) {
    await storage.persist(ready({ entries: [entry(index, 1)], hardState: hardState(1, 2, index - 1) }))
  }
  const content = contentOf(storage)
  await storage.close()
  return content
}

describe('openDurableStorage()', () => {
  test("flushes the drive's cache after a synced write on macOS", async () => {
    const storage = await open('darwin')
    const system = vi.spyOn(process, 'platform', 'get').mockReturnValue('darwin')
    const syncs = vi.spyOn(platform.files, 'syncDirectory')
    onTestFinished(async () => {
      for (const spy of [system, syncs]) spy.mockRestore()
      await storage.close()
    })
    await storage.persist(ready({ hardState: hardState(1, 2) }))
    expect(syncs.mock.calls[0]).toEqual([join(directory, 'darwin/log')])
  })

  /** LevelDB syncs its first CURRENT, but not the MANIFEST that CURRENT names. */
  function loseFirstManifest(folder: string, manifest: Buffer | undefined): void {
    const log = join(directory, folder, 'log')
    mkdirSync(log, { recursive: true })
    writeFileSync(join(log, 'CURRENT'), 'MANIFEST-000001\n')
    writeFileSync(join(log, '000003.log'), '', { flag: 'a' })
    if (manifest !== undefined) writeFileSync(join(log, 'MANIFEST-000001'), manifest)
  }

  test.each([
    ['empty', Buffer.alloc(0)],
    ['zeroed', Buffer.alloc(41)],
    ['missing', undefined],
  ])('starts after a power loss in the first start has left the MANIFEST %s', async (name, manifest) => {
    loseFirstManifest(`first-${name}`, manifest)
    const content = await fill(`first-${name}`)
    const storage = await open(`first-${name}`)
    onTestFinished(() => storage.close())
    expect(contentOf(storage)).toEqual(content)
  })

  test('does not create a store anew if it has entries and has lost its MANIFEST', async () => {
    await fill('first-used')
    loseFirstManifest('first-used', Buffer.alloc(0))
    await expect(open('first-used')).rejects.toThrow(RaftStorageError)
    expect(readFileSync(join(directory, 'first-used/log/CURRENT'), 'utf8')).toBe('MANIFEST-000001\n')
  })

  test('finds everything again', async () => {
    const content = await fill('plain')
    const storage = await open('plain')
    expect(contentOf(storage)).toEqual(content)
    await storage.close()
  })

  test('stays the same size from snapshot to snapshot, and loses no entry written meanwhile', async () => {
    const storage = await open('steady')
    const log = join(directory, 'steady/log')
    const sizes = []
    let index = 0
    const append = () => storage.persist(ready({ entries: [entry(++index, 1)], hardState: hardState(1, 2, index) }))
    for (let round = 0; round < 20; round++) {
      await append()
      const saved = storage.saveSnapshot(storage.log.lastIndex, randomBytes(20_000), 5)
      for (let count = 0; count < 8; count++) await append()
      await saved
      sizes.push(readdirSync(log).reduce((sum, name) => sum + statSync(join(log, name)).size, 0))
    }
    const { lastIndex, snapshot } = storage.log
    await storage.close()
    expect(sizes.at(-1)).toBeLessThan(30_000)
    const again = await open('steady')
    onTestFinished(() => again.close())
    expect([again.log.lastIndex, again.log.snapshot.index]).toEqual([lastIndex, snapshot.index])
  })

  test('keeps its keys and frees its lock when it is closed during a reclaim', async () => {
    const key = Uint8Array.of(1)
    for (let round = 0; round < 8; round++) {
      const store = await openLevelStore(join(directory, 'closed'), platform.files)
      expect((await store.get(key))?.[0]).toBe(round === 0 ? undefined : round - 1)
      const write = () => store.batch([{ type: 'put', key, value: Uint8Array.of(round) }], { sync: true })
      await write()
      const reclaimed = store.reclaim?.()
      // Each round closes at a later step of the reclaim.
      for (let count = 0; count < 2 * round; count++) await write()
      await Promise.all([store.close(), reclaimed])
    }
  })

  test('fails, and starts no empty store, if its folder is gone at a reclaim', async () => {
    const store = await openLevelStore(join(directory, 'gone'), platform.files)
    onTestFinished(() => store.close())
    rmSync(join(directory, 'gone'), { recursive: true })
    await store.reclaim?.()
    await expect(store.batch([{ type: 'delete', key: Uint8Array.of(1) }], { sync: true })).rejects.toThrow(
      'does not exist',
    )
  })

  test('says so when the folder is in use', async () => {
    const storage = await open('used')
    await expect(open('used')).rejects.toThrow(RaftStorageError)
    await storage.close()
  })

  /** Every file of a small store with its bytes. */
  function filesOf(folder: string): { readonly name: string; readonly bytes: Buffer }[] {
    const names = [
      'quorum-state',
      ...readdirSync(join(directory, folder, 'log'))
        .filter((name) => name !== 'LOCK' && !name.startsWith('LOG'))
        .map((name) => `log/${name}`),
    ]
    return names.map((name) => ({ name, bytes: readFileSync(join(directory, folder, name)) }))
  }

  /** Opens a copy of `folder` in which `name` holds `bytes`; undefined when that is refused. */
  async function openWith(folder: string, name: string, bytes: Buffer) {
    const damaged = join(directory, 'damaged')
    rmSync(damaged, { recursive: true, force: true })
    cpSync(join(directory, folder), damaged, { recursive: true })
    writeFileSync(join(damaged, name), bytes)
    try {
      const storage = await open('damaged')
      const content = contentOf(storage)
      await storage.close()
      return content
    } catch (error) {
      if (!(error instanceof RaftStorageError)) throw error
      return undefined
    }
  }

  test('refuses each flipped byte of its files, which Level opens without a word, or has lost nothing', {
    timeout: 300_000,
  }, async () => {
    const content = await fill('whole')
    let refused = 0
    let tried = 0
    for (const { name, bytes } of filesOf('whole')) {
      const stride = Math.max(1, Math.ceil(bytes.length / maxDamages))
      for (let position = 0; position < bytes.length; position += stride) {
        const copy = Buffer.from(bytes)
        copy[position]! ^= 0x08
        tried++
        const found = await openWith('whole', name, copy)
        if (found === undefined) refused++
        else expect(found, `${name} byte ${position}`).toEqual(content)
      }
    }
    expect(refused).toBeGreaterThan(tried / 3)
  })

  test('refuses each of its files cut off anywhere, or has lost nothing', { timeout: 300_000 }, async () => {
    const content = await fill('cut')
    for (const { name, bytes } of filesOf('cut')) {
      const stride = Math.max(1, Math.ceil(bytes.length / maxDamages))
      for (let length = 0; length < bytes.length; length += stride) {
        const found = await openWith('cut', name, bytes.subarray(0, length))
        if (found !== undefined) expect(found, `${name} length ${length}`).toEqual(content)
      }
    }
  })
})

test.runIf(process.platform === 'linux')('Level stays loaded when the only thread that used it has ended', async () => {
  const program = fileURLToPath(new URL('./level-in-thread.ts', import.meta.url))
  const { stdout } = await promisify(execFile)(process.execPath, [program, join(directory, 'in a thread')])
  expect(JSON.parse(stdout)).toEqual({ code: 0, isLoaded: true }) // its own thread goes on, in its code
})

await describeWithSmallDisk('a reclaim on a full disk', () => {
  test('makes the next write wait for room, and loses nothing', async () => {
    await using disk = await SmallDisk.make(16)
    const { files, timers } = platform
    const options = {
      files,
      timers,
      directory: join(disk.path, 'raft'),
      bootstrap: membership,
      scheduleSync: (work: () => Promise<void>) => work(),
    }
    const storage = await openDurableStorage({
      ...options,
      openStore: async (path) => {
        const store = await openLevelStore(path, files)
        return { ...store, reclaim: () => disk.fill().then(store.reclaim) }
      },
    })
    const onRoom = vi.fn()
    storage.setFullDiskPolicy({ mayWait: () => true, onFull: () => void disk.empty(), onRoom })
    await storage.persist(ready({ entries: [entry(1, 1)], hardState: hardState(1, 2, 1) }))
    await storage.saveSnapshot(storage.log.lastIndex, randomBytes(100_000), 0)
    await storage.persist(ready({ entries: [entry(2, 1)] }))
    await storage.close()
    const again = await openDurableStorage(options)
    await again.close()
    expect(onRoom).toHaveBeenCalledOnce()
    expect([again.log.lastIndex, again.log.snapshot.data.length]).toEqual([2, 100_000])
  })
})
