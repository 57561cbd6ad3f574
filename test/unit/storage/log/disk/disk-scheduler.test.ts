import { expect, test } from 'vitest'
import { pause } from '../../../../../src/foundation/platform/index.ts'
import { Metrics } from '../../../../../src/foundation/telemetry/index.ts'
import { DiskScheduler } from '../../../../../src/storage/log/disk/disk-scheduler.ts'
import { createDiskTable, DiskTally } from '../../../../../src/storage/log/disk/disk-tally.ts'
import { DiskWatch } from '../../../../../src/storage/log/disk/disk-watch.ts'
import type { DiskUser } from '../../../../../src/storage/log/index.ts'
import { LogMetrics } from '../../../../../src/storage/log/metrics.ts'
import { createSimulation } from '../../../../simulation/simulator/platform/index.ts'
import { appended, batchOf, openLog, openLogs } from '../support.ts'

const megabyte = 1_000_000

/** Two threads over a disk that serves 100 MB/s in order, with a latency of 1 ms. */
function setUp() {
  const simulation = createSimulation({ seed: 1, tracing: 'none' })
  const { platform } = simulation.host('node')
  const { clock, timers } = platform
  const metrics = new Metrics()
  const table = createDiskTable(1, 2)
  const [first, second] = [0, 1].map((thread) => {
    const tally = new DiskTally({ table, directory: 0, thread, threadCount: 2 })
    return new DiskScheduler({
      platform,
      metrics: new LogMetrics(metrics),
      tally,
      journalMode: 'auto',
      directSyncBytes: 65_536,
      poolThreads: 15,
    })
  }) as [DiskScheduler, DiskScheduler]
  let freeAtMs = 0
  const transfer = (sizeBytes: number) => {
    freeAtMs = Math.max(freeAtMs, clock.monotonic()) + sizeBytes / 100_000
    return pause(timers, freeAtMs + 1 - clock.monotonic())
  }
  const repeat = (count: number, step: () => Promise<void>) => {
    for (let i = 0; i < count; i++) {
      void (async () => {
        for (;;) await step()
      })()
    }
  }
  const commitMs: number[] = []
  const produce = (sizeBytes: number, count = 1) =>
    repeat(count, async () => {
      const commit = first.beginCommit()
      await transfer(sizeBytes)
      first.endCommit(commit, sizeBytes)
      commitMs.push(clock.monotonic() - commit.startedMs)
    })
  const read = (user: DiskUser, count = 8) => repeat(count, () => second.run(user, megabyte, () => transfer(megabyte)))
  const megabytesOf = (use: string) => metrics.counter(`LogDiskBytes,use=${use}`).value / megabyte
  return { simulation, platform, table, clock, first, second, produce, read, commitMs, megabytesOf }
}

test("background work on one thread yields to another thread's commits, and takes the whole disk without them", async () => {
  const { simulation, produce, read, commitMs, megabytesOf } = setUp()
  read({ use: 'backlog' })
  await simulation.runFor(1000)
  expect(megabytesOf('backlog')).toBeGreaterThan(95)
  produce(4096)
  await simulation.runFor(500)
  commitMs.length = 0
  await simulation.runFor(1000)
  // At most one piece of 10 ms is ahead of a commit.
  expect(Math.max(...commitMs)).toBeLessThan(12)
  expect(commitMs.reduce((sum, ms) => sum + ms) / commitMs.length).toBeLessThan(2)
})

test('kinds of work share the disk evenly, however many pieces each has waiting, and urgent work gets more', async () => {
  const { simulation, read, megabytesOf } = setUp()
  read({ use: 'backlog' }, 40)
  read({ use: 'move' }, 10)
  read({ use: 'checkpoint', backlog: 8, limit: 8 }, 20)
  await simulation.runFor(10_000)
  expect(megabytesOf('backlog') / megabytesOf('move')).toBeCloseTo(1, 0)
  expect(megabytesOf('checkpoint') / megabytesOf('move')).toBeGreaterThan(3)
})

test('work that is aborted while it waits rejects at once, and gives its turn to the next', async () => {
  const { simulation, second } = setUp()
  const turns = await Promise.all(Array.from({ length: 8 }, () => second.turn({ use: 'backlog' })))
  const controller = new AbortController()
  const aborted = second.run({ use: 'backlog' }, 1, async () => 'ran', controller.signal)
  const next = second.run({ use: 'backlog' }, 1, async () => 'ran')
  controller.abort(new Error('stopped'))
  await expect(aborted).rejects.toThrow('stopped')
  turns[0]!.end(1)
  expect(await simulation.run(next)).toBe('ran')
})

test('the journal is back in its usual state 10 s after the last commit on a disk at its limit', async () => {
  const { simulation, platform, first } = setUp()
  const commitFor = async (durationMs: number) => {
    const commit = first.beginCommit()
    await simulation.run(pause(platform.timers, durationMs))
    first.endCommit(commit, megabyte)
  }
  await commitFor(1)
  for (let i = 0; i < 40; i++) await commitFor(50)
  expect(first.route.state).toBe('short-of-bytes')
  await simulation.runFor(10_000)
  expect(first.route.state).toBe('usual')
})

test('a disk that limits the producers for 15 s is reported with its users, and a lightly used one is not', async () => {
  const conditionsOf = async (sizeBytes: number, producerCount: number) => {
    const { simulation, clock, first, produce, read } = setUp()
    const watch = new DiskWatch('/data', first.tally, clock)
    produce(sizeBytes, producerCount)
    if (producerCount > 1) read({ use: 'backlog' })
    const conditions = []
    for (let i = 0; i < 3; i++) {
      await simulation.runFor(5000)
      watch.check()
      conditions.push(watch.condition)
    }
    return conditions
  }
  const message = expect.stringMatching(
    /^A disk limits the producers. It is used by commit [67]\d\.\d MB\/s, backlog [23]\d\.\d MB\/s$/,
  )
  const busy = { kind: 'busy-disk', message, detail: 'Its log directory is /data', isCritical: false }
  expect(await conditionsOf(200_000, 12)).toEqual([undefined, undefined, busy])
  expect(await conditionsOf(4096, 1)).toEqual([undefined, undefined, undefined])
})

test.each([
  ['orders', true],
  ['__consumer_offsets', false],
])('background work yields to appends to %s: %s', async (topic, yields) => {
  const simulation = createSimulation({ seed: 1, tracing: 'none' })
  const logs = await simulation.run(openLogs(simulation.host('node').platform))
  const log = await simulation.run(openLog(logs, {}, 0, topic))
  // The first appends sync their segment, and the later ones use the journal.
  for (let i = 0; i < 20; i++) {
    appended(log, batchOf(1, 'v'))
    await simulation.run(log.whenStored())
    expect(log.disk.hasCommits).toBe(yields)
  }
  await simulation.run(logs.close())
})

test('a thread that starts after the commits of another still gets its turns', async () => {
  const { simulation, platform, table, first, produce } = setUp()
  first.endCommit(first.beginCommit(), 4096)
  const tally = new DiskTally({ table, directory: 0, thread: 1, threadCount: 2 })
  const late = new DiskScheduler({
    platform,
    metrics: new LogMetrics(new Metrics()),
    tally,
    journalMode: 'auto',
    directSyncBytes: 65_536,
    poolThreads: 15,
  })
  let doneCount = 0
  for (let i = 0; i < 10; i++)
    void late.run({ use: 'backlog' }, 1, () => pause(platform.timers, 10)).then(() => doneCount++)
  await simulation.runFor(50)
  produce(4096)
  await simulation.runFor(5000)
  expect(doneCount).toBe(10)
})

test('a checkpoint that waits for its turn becomes urgent when the disk runs short of space', async () => {
  const simulation = createSimulation({ seed: 1, tracing: 'none' })
  const { platform, disk } = simulation.host('node')
  const journal = { minFileBytes: 8192, bytesPerLog: 0, minFreeBytes: 2 ** 30 }
  const logs = await simulation.run(openLogs(platform, { settings: { journal } }))
  const log = await simulation.run(openLog(logs))
  const produceFor = async (seconds: number) => {
    for (let i = 0; i < 20 * seconds; i++) {
      appended(log, batchOf(1, 'v'))
      await simulation.runFor(50)
    }
  }
  const journalFiles = () => disk.filesUnder('/data').filter((path) => path.endsWith('.wal'))
  await produceFor(1)
  // While commits flow, a pool of four threads allows one piece at a time.
  const turn = await simulation.run(log.disk.turn({ use: 'backlog' }))
  await produceFor(2)
  expect(journalFiles()).toHaveLength(2)
  disk.capacityBytes = 2 ** 29
  await produceFor(3)
  expect(journalFiles()).toEqual([])
  turn.end(0)
  await simulation.run(logs.close())
})
