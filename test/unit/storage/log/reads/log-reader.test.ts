import { expect, test } from 'vitest'
import { pause } from '../../../../../src/foundation/platform/index.ts'
import type { LogRemoval } from '../../../../../src/storage/log/index.ts'
import { createSimulation } from '../../../../simulation/simulator/platform/index.ts'
import { append, batchOf, openLog, openLogs } from '../support.ts'

const removals: LogRemoval[] = [
  { cause: 'divergence', offset: 1 },
  { cause: 'start-over', offset: 0, isEligible: false },
  { cause: 'start-over', offset: 100, isEligible: false },
]

test.each(removals)('reads during a truncation find no damage and leave the log online: %o', async (removal) => {
  const simulation = createSimulation({ seed: 1 })
  const { platform } = simulation.host('a')
  const keys = { 'segment.bytes': 1_048_576 }
  const scenario = async () => {
    const before = await openLogs(platform)
    const written = await openLog(before, keys)
    for (let i = 0; i < 9; i++) await append(written, batchOf(1, 'x'.repeat(300_000)))
    await before.close()
    // After a restart no record is in memory, so each read takes a turn at the disk.
    const log = await openLog(await openLogs(platform), keys)
    let isTruncated = false
    const readOften = async (fetchOffset: number) => {
      while (!isTruncated) {
        const options = { fetchOffset, endOffset: 9, maxBytes: 1, minOneBatch: true }
        const read = await log.read({ ...options, background: { use: 'catch-up' } })
        if (!('outOfRange' in read)) read.release()
        await pause(platform.timers, 0.1)
      }
    }
    const readers = Array.from({ length: 9 }, (_, offset) => readOften(offset))
    await Promise.all([...readers, log.remove(removal).finally(() => (isTruncated = true))])
    return { isOnline: log.isOnline, logEndOffset: log.logEndOffset }
  }
  expect(await simulation.run(scenario())).toEqual({ isOnline: true, logEndOffset: removal.offset })
})
