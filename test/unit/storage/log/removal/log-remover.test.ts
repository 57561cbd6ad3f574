import { expect, test } from 'vitest'
import { listCutCopies } from '../../../../../src/storage/log/index.ts'
import type { LogRemoval } from '../../../../../src/storage/log/removal/removal.ts'
import { createSimulation } from '../../../../simulation/simulator/platform/index.ts'
import { appended, batchOf, directory, openLog, openLogs } from '../support.ts'

/** Applies the removal to a log of four records, of which two are committed. */
async function outcomeOf(removal: LogRemoval, ageMs = 0) {
  const simulation = createSimulation({ seed: 1 })
  const { platform } = simulation.host('a')
  const log = await simulation.run(openLogs(platform).then((logs) => openLog(logs, { 'retention.ms': 60_000 })))
  for (let i = 0; i < 4; i++) appended(log, batchOf(1, 'tea', { timestamp: platform.clock.now() - ageMs }))
  await simulation.run(log.flush())
  log.setHighWatermark(2)
  const isAdmitted = await simulation.run(log.remove(removal))
  const copies = await simulation.run(listCutCopies(platform.files, directory))
  return { isAdmitted, range: [log.logStartOffset, log.logEndOffset], copyCount: copies.length }
}

test.each<LogRemoval>([
  { cause: 'delete-records', offset: 3 },
  { cause: 'divergence', offset: 1, restartOffset: 9 },
  { cause: 'start-over', offset: 9, isEligible: true },
])('a refused removal for $cause leaves the log as it is', async (removal) => {
  expect(await outcomeOf(removal)).toEqual({ isAdmitted: false, range: [0, 4], copyCount: 0 })
})

test.each<[LogRemoval, number[], number]>([
  [{ cause: 'start-over', offset: 9, isEligible: false }, [9, 9], 0],
  [{ cause: 'start-over', offset: 9, isEligible: false, keepsCopy: true }, [9, 9], 1],
  [{ cause: 'leader-log-start', offset: 0 }, [0, 4], 0],
  [{ cause: 'leader-log-start', offset: 2 }, [2, 4], 0],
  [{ cause: 'leader-log-start', offset: 2, keepsCopy: true }, [2, 4], 1],
  [{ cause: 'divergence', offset: 4 }, [0, 4], 0],
  [{ cause: 'divergence', offset: 2 }, [0, 2], 0],
  [{ cause: 'divergence', offset: 2, keepsCopy: true }, [0, 2], 1],
  [{ cause: 'divergence', offset: 1 }, [0, 1], 1],
  [{ cause: 'divergence', offset: 0, restartOffset: 9 }, [9, 9], 1],
])('the removal %j leaves the offsets %j, and %i copies', async (removal, range, copyCount) => {
  expect(await outcomeOf(removal)).toEqual({ isAdmitted: true, range, copyCount })
})

test('no copy is kept of records that retention has ended', async () => {
  expect(await outcomeOf({ cause: 'leader-log-start', offset: 2, keepsCopy: true }, 120_000)).toMatchObject({
    copyCount: 0,
  })
})
