import { expect, test, vi } from 'vitest'
import { WriteBehind } from '../../../../../src/storage/log/journal/write-behind.ts'
import type { TailCache } from '../../../../../src/storage/log/reads/tail-cache.ts'
import { createSimulation } from '../../../../simulation/simulator/platform/index.ts'
import { turn } from '../../../../support/condition.ts'
import { ManualTime } from '../../../../support/fakes/manual-time.ts'

/** The times of all writes in 3 s. A busy log has new bytes behind right after each write. */
async function writeTimesOf(logCount: number, isBusy: boolean, isClosed = false): Promise<number[]> {
  const simulation = createSimulation({ seed: 1 })
  const { timers, clock } = simulation.host('a').platform
  const writes = new WriteBehind({ arenaNumber: 0, maxArenas: 64 } as TailCache, timers)
  const startMs = clock.monotonic()
  const timesMs: number[] = []
  const log = {
    async writeBehind() {
      timesMs.push(Math.round(clock.monotonic() - startMs))
      await Promise.resolve()
      if (isBusy) writes.add(log)
    },
  }
  for (let i = 0; i < logCount; i++) writes.add(log, isClosed)
  await simulation.runFor(3000)
  writes.stop()
  return timesMs
}

test('a few busy logs share 50 writes a second', async () => {
  const { length } = await writeTimesOf(12, true)
  expect(length).toBeGreaterThan(130)
  expect(length).toBeLessThanOrEqual(150)
})

test('a burst over 1,000 logs is written evenly within about a second', async () => {
  const timesMs = await writeTimesOf(1000, false)
  expect(timesMs).toHaveLength(1000)
  expect(timesMs.at(-1)).toBeLessThan(1100)
  const ticks = [...Map.groupBy(timesMs, (ms) => ms).values()]
  expect(Math.max(...ticks.map(({ length }) => length))).toBe(20)
})

test('closed segments are written at 200 a second', async () => {
  const { length } = await writeTimesOf(1000, false, true)
  expect(length).toBeGreaterThan(520)
  expect(length).toBeLessThanOrEqual(600)
})

function queueOf(isClosed: boolean) {
  const time = new ManualTime()
  const cache = { arenaNumber: 0, maxArenas: 8, onNewArena() {} }
  const writes = new WriteBehind(cache as TailCache, time)
  const writeBehind = vi.fn(async () => {})
  const add = (count: number) => {
    for (let i = 0; i < count; i++) writes.add({ writeBehind }, isClosed)
  }
  /** Fills arenas of the cache, and returns the number of writes that have begun after `ms`. */
  const countAfter = (ms: number, arenaCount = 0) => {
    cache.arenaNumber += arenaCount
    cache.onNewArena()
    time.advance(ms)
    return writeBehind.mock.calls.length
  }
  return { time, writes, add, countAfter }
}

test.each([false, true])(
  'logs write, 32 at a time, once half of the cache is filled (closed: %s)',
  async (isClosed) => {
    const { time, add, countAfter } = queueOf(isClosed)
    add(100)
    expect([countAfter(0, 3), countAfter(0, 1)]).toEqual([0, 32])
    await turn()
    add(1)
    expect([countAfter(0), countAfter(20), time.pendingCount]).toEqual([100, 101, 0])
    // The burst no longer sets the pace.
    add(5)
    expect(countAfter(20)).toBe(102)
  },
)

test.each([false, true])('no log writes after a stop (closed: %s)', (isClosed) => {
  const { time, writes, add, countAfter } = queueOf(isClosed)
  add(1)
  writes.stop()
  expect([time.pendingCount, countAfter(1000, 8)]).toEqual([0, 0])
})
