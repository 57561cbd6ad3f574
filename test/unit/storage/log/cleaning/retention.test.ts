import { expect, test } from 'vitest'
import { linesInTurns, logStartFile } from '../../../../../src/storage/log/directory/checkpoint-files.ts'
import { readOffsets } from '../../../../../src/storage/log/directory/offset-checkpoints.ts'
import { createSimulation } from '../../../../simulation/simulator/platform/index.ts'
import {
  appended,
  batchOf,
  directory,
  type Keys,
  openLog,
  openLogs,
  readAll,
  recordsOf,
  replaceFiles,
} from '../support.ts'

/** Records of this age have expired, and are no late write. */
const justExpiredMs = 7 * 86_400_000 + 1000

async function filledLogs(count: number, keys: Keys) {
  const simulation = createSimulation({ seed: 3 })
  const { platform } = simulation.host('a')
  const manager = await simulation.run(openLogs(platform))
  const logs = []
  const timestamp = platform.clock.now() - justExpiredMs
  for (let partition = 0; partition < count; partition++) {
    const log = await simulation.run(openLog(manager, { 'internal.segment.bytes': 200, ...keys }, partition))
    for (let i = 0; i < 5; i++) appended(log, batchOf(2, `v${i}`, { timestamp }))
    await simulation.run(log.flush())
    log.setHighWatermark(log.logEndOffset)
    logs.push(log)
  }
  return { simulation, platform, manager, logs }
}

test('a retention pass goes on when a partition is deleted during it', async () => {
  const { simulation, manager, logs } = await filledLogs(2, {})
  // The pass waits for this sync.
  appended(logs[0]!, batchOf(1, 'late'))
  const synced = logs[0]!.flush().catch(() => {})
  await simulation.runFor(0.05)
  await simulation.run(Promise.all([manager.enforceRetention(), manager.delete('orders', 0), synced]))
  expect(logs[1]!.logStartOffset).toBe(10)
})

test('a retention pass over many logs stores their starts in few writes, each before its log start moves', async () => {
  const simulation = createSimulation({ seed: 3 })
  const { platform } = simulation.host('a')
  let stored = new Map<string, number>()
  let writeCount = 0
  const files = replaceFiles(platform.files, {
    async rename(from, to) {
      await platform.files.rename(from, to)
      if (!to.endsWith(logStartFile)) return
      writeCount++
      const lines = await readOffsets(platform.files, directory, logStartFile)
      stored = new Map([...lines].map(([name, { offset }]) => [name, offset]))
    },
  })
  const manager = await simulation.run(openLogs({ ...platform, files }))
  const storedAtMove: (number | undefined)[] = []
  const fill = async (partition: number) => {
    const log = await openLog(manager, { 'internal.segment.bytes': 100 }, partition)
    for (const timestamp of [platform.clock.now() - justExpiredMs, platform.clock.now()])
      appended(log, batchOf(1, 'v', { timestamp }))
    await log.flush()
    log.setHighWatermark(log.logEndOffset)
    const onLogStartMoved = () => storedAtMove.push(stored.get(`orders-${partition}`))
    log.setListener({ onFlushed() {}, onFailed() {}, onLogStartMoved })
  }
  await simulation.run(Promise.all(Array.from({ length: 320 }, (_, partition) => fill(partition))))
  await simulation.run(manager.enforceRetention())
  expect(storedAtMove).toEqual(new Array(320).fill(1))
  expect(writeCount).toBeLessThanOrEqual(70)
})

test('the lines of a large checkpoint are made in several turns', async () => {
  const simulation = createSimulation({ seed: 3 })
  const { timers } = simulation.host('a').platform
  const offsets = new Map(Array.from({ length: 2500 }, (_, partition) => [`my-orders-${partition}`, 7]))
  let formattedCount = 0
  const lines = linesInTurns(timers, offsets, (offset) => `${offset + formattedCount++}`)
  expect(formattedCount).toBe(1000)
  expect((await simulation.run(lines)).slice(-2)).toEqual(['my-orders 2498 2505', 'my-orders 2499 2506'])
})

test.each(['delete', 'compact'])(
  "log.cleanup.policy=%s removes no records while a starting node waits for its topics' settings",
  async (policy) => {
    const keys = { 'retention.ms': -1 }
    const { simulation, platform, manager } = await filledLogs(1, keys)
    await simulation.run(manager.close())
    const restarted = await simulation.run(openLogs(platform, { keys: { 'log.cleanup.policy': policy } }))
    await simulation.runFor(60_000)
    const log = await simulation.run(openLog(restarted, keys))
    expect(recordsOf(await simulation.run(readAll(log)))).toHaveLength(10)
  },
)

test("a leader whose clock is not confirmed yet sees that a follower's missing records have expired", async () => {
  const { simulation, platform, manager, logs } = await filledLogs(1, {})
  Object.assign(platform.clock, { trusted: () => 0 })
  await simulation.run(manager.enforceRetention())
  expect(logs[0]!.logStartOffset).toBe(0)
  expect(await simulation.run(logs[0]!.hasExpiredBelow(4))).toBe(true)
})

test('records that a share group holds have not expired, and while the hold is a guess that is unknown', async () => {
  const { simulation, platform, manager, logs } = await filledLogs(1, {})
  const hasExpired = (offset: number, extensionMs: number, isGuess = false) => {
    manager.setRetentionKeeper({ pauseOf: () => undefined, holdsOf: async () => [{ offset, extensionMs, isGuess }] })
    return simulation.run(logs[0]!.hasExpiredBelow(4))
  }
  const longMs = platform.clock.now()
  expect([await hasExpired(3, longMs), await hasExpired(4, longMs), await hasExpired(3, 1)]).toEqual([
    false,
    true,
    true,
  ])
  expect([await hasExpired(0, longMs, true), await hasExpired(0, 1, true)]).toEqual([undefined, true])
})
