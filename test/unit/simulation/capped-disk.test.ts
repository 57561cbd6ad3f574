import { expect, test } from 'vitest'
import { createSimulation, type DiskCaps } from '../../simulation/simulator/platform/index.ts'

const mib = 2 ** 20
/** 1 MiB takes 10 ms, and an operation 1 ms. */
const caps = { bytesPerSecond: 100 * mib, operationsPerSecond: 1000, latencyUs: 500, burstUs: 0 }

/** A host with a cold file of 8 MiB. */
async function setUp(changes: Partial<DiskCaps> = {}, cacheBytes = 100 * mib) {
  const simulation = createSimulation({ seed: 1 })
  const host = simulation.host('a')
  host.disk.callUs = host.disk.syncUs = [0, 0]
  const { files, clock } = host.platform
  const file = files.openSync('/data/file', 'create')
  file.writeSync([Buffer.alloc(8 * mib)], 0)
  await simulation.run(Promise.all([file.sync(), files.syncDirectory('/data')]))
  const cache = host.capDisk({ ...caps, ...changes }, cacheBytes)
  const timeOf = async (work: Promise<unknown>) => {
    const startMs = clock.monotonic()
    await simulation.run(work)
    return Math.round((clock.monotonic() - startMs) * 10) / 10
  }
  const read = (atMib: number, sizeBytes = mib) => file.read(Buffer.alloc(sizeBytes), atMib * mib)
  return { simulation, host, file, cache, timeOf, read }
}

test('a cold read costs its bytes or its operations, and a cached read nothing', async () => {
  const { host, timeOf, read } = await setUp()
  expect(await timeOf(read(0))).toBe(10.5)
  expect(await timeOf(read(0))).toBe(0)
  expect(await timeOf(Promise.all([1, 2, 3, 4].map((at) => read(at, 4096))))).toBe(4.5)
  host.disk.evict('/data')
  host.capDisk({ ...caps, operationsPerSecond: 100 })
  expect(await timeOf(read(0))).toBe(40.5)
})

test('a burst passes at once, and then the cap holds', async () => {
  const { timeOf, read } = await setUp({ burstUs: 20_000 })
  expect(await timeOf(read(0, 2 * mib))).toBe(0.5)
  expect(await timeOf(read(2))).toBe(10)
})

test('the page cache drops its least recently used pages, and all at a power loss', async () => {
  const { host, timeOf, read } = await setUp({}, 2 * mib)
  for (const at of [0, 1, 0, 2]) await timeOf(read(at))
  expect([await timeOf(read(0)), await timeOf(read(1))]).toEqual([0, 10.5])
  host.crash()
  expect(await timeOf(host.restart().files.openSync('/data/file', 'read').read(Buffer.alloc(mib), 0))).toBe(10.5)
})

test('a sync waits behind a read, and commits the file system only if the file grew', async () => {
  const { file, timeOf, read } = await setUp()
  file.writeSync([Buffer.alloc(mib)], 0)
  void read(1)
  expect(await timeOf(file.sync())).toBe(20.5)
  file.writeSync([Buffer.alloc(mib)], 8 * mib)
  expect(await timeOf(file.sync())).toBe(12)
})

test('a direct handle pays for each write and each read', async () => {
  const { host, timeOf } = await setUp()
  const direct = host.platform.files.openSync('/data/file', 'direct')
  expect(await timeOf(direct.write([Buffer.alloc(mib)], 0))).toBe(10.5)
  expect(await timeOf(direct.sync())).toBe(0)
  for (const _ of [1, 2]) expect(await timeOf(direct.read(Buffer.alloc(mib), 0))).toBe(10.5)
})

test('dirty pages are written after 30 s or above the limit, and never for a removed file', async () => {
  const { simulation, host, file, cache } = await setUp({}, 20 * mib)
  const { files } = host.platform
  files.openSync('/data/other', 'create').writeSync([Buffer.alloc(mib)], 0)
  await simulation.run(files.remove('/data/other'))
  file.writeSync([Buffer.alloc(mib)], 0)
  await simulation.runFor(29_000)
  expect(cache.queue.counts.writtenBytes).toBe(0)
  await simulation.runFor(2000)
  expect(cache.queue.counts.writtenBytes).toBe(mib)
  file.writeSync([Buffer.alloc(3 * mib)], 0)
  expect([cache.queue.counts.writtenBytes, cache.blocked.writes]).toEqual([4 * mib, 0])
  file.writeSync([Buffer.alloc(3 * mib)], 0)
  expect(cache.blocked).toEqual({ reads: 0, writes: 1, totalUs: 30_500 })
})

test('a cold blocking read moves the clock of its process, and holds its timers', async () => {
  const { simulation, host, file, cache } = await setUp()
  const { clock, timers } = host.platform
  let firedMs = 0
  timers.set(1, () => {
    firedMs = simulation.nowMs
  })
  for (const at of [0, 0, mib]) file.readSync(Buffer.alloc(mib), at)
  expect(clock.monotonic()).toBe(21)
  await simulation.runFor(50)
  expect(firedMs).toBe(21)
  expect(cache.blocked).toEqual({ reads: 2, writes: 0, totalUs: 21_000 })
})

test('a call waits while all threads of the pool wait for the disk', async () => {
  const { host, timeOf, read } = await setUp()
  host.poolThreads = 2
  void read(0)
  expect(await timeOf(host.platform.files.stat('/data'))).toBe(0)
  void read(1)
  expect(await timeOf(host.platform.files.stat('/data'))).toBe(10.5)
})
