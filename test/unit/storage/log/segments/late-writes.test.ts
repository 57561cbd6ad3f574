import { expect, test } from 'vitest'
import { createSimulation } from '../../../../simulation/simulator/platform/index.ts'
import { appended, batchOf, type Keys, openLog, openLogs } from '../support.ts'

const minuteMs = 60_000
const hourMs = 60 * minuteMs

/** A log that keeps its records for an hour. Retention is checked every 5 minutes. */
async function setUp(ownKeys: Keys = {}) {
  const simulation = createSimulation({ seed: 3 })
  const { platform } = simulation.host('a')
  const keys = { 'retention.ms': hourMs, ...ownKeys }
  let manager = await simulation.run(openLogs(platform))
  let log = await simulation.run(openLog(manager, keys))
  return {
    get log() {
      return log
    },
    simulation,
    now: () => platform.clock.now(),
    async write(timestamp: number) {
      appended(log, batchOf(1, 'v', { timestamp }))
      await simulation.run(log.flush())
      log.setHighWatermark(log.logEndOffset)
    },
    async startAfter(ms: number) {
      await simulation.runFor(ms)
      await simulation.run(manager.enforceRetention())
      return log.logStartOffset
    },
    async restart() {
      await simulation.run(manager.close())
      manager = await simulation.run(openLogs(platform))
      log = await simulation.run(openLog(manager, keys))
      log.setHighWatermark(log.logEndOffset)
    },
    change: (changed: Keys) => simulation.run(openLog(manager, { ...keys, ...changed })),
  }
}

test.for([false, true])('a late write stays for one retention (restart: %s)', async (restarts) => {
  const stage = await setUp()
  await stage.write(stage.now() - 2 * hourMs)
  await stage.startAfter(30 * minuteMs)
  if (restarts) await stage.restart()
  expect(await stage.startAfter(29 * minuteMs)).toBe(0)
  expect(await stage.startAfter(2 * minuteMs)).toBe(1)
})

test("a new replica's copies expire by their timestamps, also one that was about to be deleted", async () => {
  const stage = await setUp({ 'internal.segment.bytes': 100 })
  for (const ageMs of [hourMs + 9 * minuteMs, hourMs / 2, 0]) await stage.write(stage.now() - ageMs)
  expect(await stage.startAfter(0)).toBe(1)
  expect(await stage.startAfter(31 * minuteMs)).toBe(2)
})

test('a short retention empties a log of late writes', async () => {
  const stage = await setUp()
  await stage.write(1000)
  await stage.change({ 'retention.ms': 1000 })
  expect(await stage.startAfter(1001)).toBe(1)
})

test('late writes with one timestamp roll by the clock, so a steady writer does not keep them all', async () => {
  const stage = await setUp({ 'segment.ms': 30 * minuteMs })
  for (let count = 0; count < 18; count++) {
    await stage.write(1000)
    await stage.startAfter(10 * minuteMs)
  }
  // The last hour's six records, and the rest of their first segment.
  expect(stage.log.logEndOffset - stage.log.logStartOffset).toBeGreaterThanOrEqual(5)
  expect(stage.log.logEndOffset - stage.log.logStartOffset).toBeLessThanOrEqual(9)
})

test('a compacted topic has no late writes', async () => {
  const stage = await setUp({ 'cleanup.policy': 'compact,delete' })
  await stage.write(1000)
  expect(await stage.startAfter(0)).toBe(1)
})

test('a leader knows that a follower without a late write lacks records', async () => {
  const stage = await setUp({ 'internal.segment.bytes': 100 })
  await stage.write(stage.now() - hourMs - 1000)
  await stage.write(1000)
  const hasExpiredBelow = (offset: number) => stage.simulation.run(stage.log.hasExpiredBelow(offset))
  expect([await hasExpiredBelow(1), await hasExpiredBelow(2)]).toEqual([true, false])
})

test('a time of writing in the future makes no write a late one', async () => {
  const { log, now } = await setUp()
  const timestamp = now() - hourMs
  expect(log.ageStartOf(timestamp, now() + 100 * hourMs)).toBe(timestamp)
})

test('a segment that was written under a clock far ahead expires, also if the first checks were missed', async () => {
  const { log, now } = await setUp()
  const timestamp = now() - 2 * hourMs
  expect(log.ageStartOf(timestamp, now() + 100 * hourMs)).toBe(timestamp)
  // A clock that was set back a little still knows a late write.
  expect(log.ageStartOf(timestamp, now() + minuteMs)).toBe(now())
})

test.for([false, true])('a late write does not go with an earlier record (restart: %s)', async (restarts) => {
  const stage = await setUp()
  await stage.write(stage.now())
  await stage.startAfter(58 * minuteMs)
  if (restarts) await stage.restart()
  await stage.write(stage.now() - 2 * hourMs)
  expect(await stage.startAfter(59 * minuteMs)).toBe(1)
  expect(await stage.startAfter(2 * minuteMs)).toBe(2)
})

test('a copy of old and late records in turn stays one segment', async () => {
  const stage = await setUp()
  for (const ageMs of [50 * minuteMs, 2 * hourMs, 40 * minuteMs, 2 * hourMs]) await stage.write(stage.now() - ageMs)
  expect(await stage.startAfter(15 * minuteMs)).toBe(0)
  expect(await stage.startAfter(6 * minuteMs)).toBe(4)
})
