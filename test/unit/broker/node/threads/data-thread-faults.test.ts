import { type AddressInfo, createServer } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { memoryRaftStorage, startNode } from '../../../../../src/broker/node/index.ts'
import { parseConfig } from '../../../../../src/foundation/config/index.ts'
import {
  createMemoryFiles,
  createRealPlatform,
  FileError,
  type GroupThread,
  type ThreadGroups,
} from '../../../../../src/foundation/platform/index.ts'
import { silentLogger } from '../../../../../src/foundation/telemetry/index.ts'
import {
  type LogManager,
  type LogManagerOptions,
  openLogManager,
  StorageError,
} from '../../../../../src/storage/log/index.ts'
import { inlineThreads } from '../../../../support/in-process/inline-threads.ts'

const listeners = 'PLAINTEXT://127.0.0.1:0'
const diskFull = () => new FileError('write', '/b/file', 'ENOSPC')

/** Two threads with the directories /a and /b. `probed` waits until the first has checked its disks several times. */
async function twoDirectories({ isFullOnSecondThread = false } = {}) {
  const files = createMemoryFiles()
  const platform = { ...createRealPlatform(), files }
  const managers: LogManager[] = []
  let probeCount = 0
  const space = files.space.bind(files)
  files.space = (path) => {
    if (path === '/a') probeCount++
    return space(path)
  }
  const fullFiles = new Proxy(files, {
    get: (_, name: keyof typeof files) => {
      if (name === 'list') return (path: string) => (path === '/b' ? Promise.reject(diskFull()) : files.list(path))
      return typeof files[name] === 'function' ? files[name].bind(files) : files[name]
    },
  })
  const openLogs = async (options: LogManagerOptions) => {
    const { index } = options.share!
    managers[index] = await openLogManager({
      ...options,
      platform: isFullOnSecondThread && index === 1 ? { ...platform, files: fullFiles } : platform,
      settings: { diskFullProbeIntervalMs: 5 },
    })
    return managers[index]
  }
  const node = await startNode({
    config: parseConfig({ overrides: { 'log.dirs': '/a,/b', listeners } }),
    platform,
    logger: silentLogger,
    openRaftStorage: memoryRaftStorage,
    openLogs,
    dataThreads: { count: 2, threads: inlineThreads(platform, { shared: { openLogs } }) },
  })
  onTestFinished(() => node.stop())
  const probed = async () => {
    const before = probeCount
    await expect.poll(() => probeCount).toBeGreaterThan(before + 3)
  }
  const isOnline = () =>
    managers.map((logs) => logs.directories().find(({ path }) => path === '/b')!.error === undefined)
  return { managers, probed, isOnline }
}

test('a full directory that one data thread could not open stays offline on the others', async () => {
  const { probed, isOnline } = await twoDirectories({ isFullOnSecondThread: true })
  await probed()
  expect(isOnline()).toEqual([false, false])
})

test('a full directory returns on all data threads, unless one has reported a lasting fault meanwhile', async () => {
  const { managers, probed, isOnline } = await twoDirectories()
  const full = new StorageError('No room', '/b', { cause: diskFull() })
  managers[0]!.failDirectory('/b', full)
  await probed()
  await expect.poll(isOnline).toEqual([true, true])

  managers[0]!.failDirectory('/b', full)
  managers[0]!.failDirectory('/b', new StorageError('Broken', '/b', { cause: new FileError('write', '/b', 'EIO') }))
  await probed()
  expect(isOnline()[0]).toBe(false)
})

test('a start that waits for a controller fails when a data thread ends', async () => {
  const platform = { ...createRealPlatform(), files: createMemoryFiles() }
  let started: GroupThread[] = []
  const threads: ThreadGroups = {
    canGiveSockets: true,
    startGroup: (...input) => (started = inlineThreads(platform).startGroup(...input)),
  }
  const controller = createServer((socket) => {
    socket.destroy()
    void started[0]!.stop()
  })
  await new Promise<void>((resolve) => controller.listen(0, '127.0.0.1', resolve))
  const aborter = new AbortController()
  onTestFinished(() => {
    aborter.abort()
    controller.close()
  })
  const overrides = {
    'log.dirs': '/a',
    listeners,
    'node.id': 2,
    'process.roles': 'broker',
    'controller.listener.names': 'CONTROLLER',
    'controller.quorum.voters': `1@127.0.0.1:${(controller.address() as AddressInfo).port}`,
  }
  const starting = startNode({
    config: parseConfig({ overrides }),
    platform,
    logger: silentLogger,
    openRaftStorage: memoryRaftStorage,
    signal: aborter.signal,
    waitsForQuorum: true,
    dataThreads: { count: 2, threads },
  })
  await expect(starting).rejects.toThrow('Data thread 1 has ended')
})
