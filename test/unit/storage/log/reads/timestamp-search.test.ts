import { expect, test } from 'vitest'
import { createSimulation } from '../../../../simulation/simulator/platform/index.ts'
import { appended, batchOf, openLog, openLogs, replaceFiles } from '../support.ts'

const startMs = 1_735_689_600_000
const keys = { 'internal.segment.bytes': 4000, 'index.interval.bytes': 0, 'retention.ms': -1 }

/** A log of 1,000 records that was just opened. It lists the index files that are read as a whole. */
async function reopened(timestampOf: (offset: number) => number) {
  const simulation = createSimulation({ seed: 1 })
  const { platform } = simulation.host('a')
  const before = await simulation.run(openLogs(platform))
  const written = await simulation.run(openLog(before, keys))
  for (let offset = 0; offset < 1000; offset++) appended(written, batchOf(1, 'v', { timestamp: timestampOf(offset) }))
  await simulation.run(before.close())
  const loaded: string[] = []
  const files = replaceFiles(platform.files, {
    readFile(path, maxBytes) {
      if (path.endsWith('.timeindex')) loaded.push(path)
      return platform.files.readFile(path, maxBytes)
    },
  })
  const logs = await simulation.run(openLogs({ ...platform, files }))
  const log = await simulation.run(openLog(logs, keys))
  loaded.length = 0
  return { simulation, logs, log, loaded }
}

test('a look-up by time loads the indexes of one segment', async () => {
  const { simulation, log, loaded } = await reopened((offset) => startMs + offset)
  expect(await simulation.run(log.offsetForTimestamp(startMs + 900, 1000))).toMatchObject({ offset: 900 })
  expect(loaded).toHaveLength(1)
})

test('the largest timestamp of a segment is found without its indexes, wherever it is', async () => {
  const { simulation, log, loaded } = await reopened(
    (offset) => startMs + (offset === 777 ? 5000 : (offset * 37) % 101),
  )
  expect(await simulation.run(log.offsetOfMaxTimestamp(1000))).toMatchObject({ offset: 777 })
  expect(loaded).toHaveLength(1)
})

test('retention loads no indexes', async () => {
  const { simulation, logs, log, loaded } = await reopened((offset) => startMs - 1e9 + offset)
  await simulation.run(openLog(logs, { ...keys, 'retention.ms': 1000 }))
  log.setHighWatermark(1000)
  await simulation.runFor(1001)
  await simulation.run(logs.enforceRetention())
  expect([log.logStartOffset, loaded]).toEqual([1000, []])
})
