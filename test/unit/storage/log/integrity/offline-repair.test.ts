import { beforeEach, expect, test } from 'vitest'
import { BatchView } from '../../../../../src/foundation/protocol/index.ts'
import { silentLogger } from '../../../../../src/foundation/telemetry/index.ts'
import {
  executeRepair,
  type LogManager,
  type PartitionLog,
  segmentFileName,
} from '../../../../../src/storage/log/index.ts'
import {
  createSimulation,
  type SimulatedHost,
  type Simulation,
} from '../../../../simulation/simulator/platform/index.ts'
import { appended, batchOf, directory, inCluster, openLog, openLogs, read, readAll } from '../support.ts'

let simulation: Simulation
let host: SimulatedHost
let logs: LogManager
let log: PartitionLog

const batch = () => batchOf(1, 'v'.repeat(1000))
const batchBytes = batch().length
const folder = `${directory}/orders-0`
const fileOf = (baseOffset: number, extension: string) => `${folder}/${segmentFileName(baseOffset, extension)}`

/** A stopped node of a cluster, with segments at offsets 0, 5, 10 and 15. */
beforeEach(async () => {
  simulation = createSimulation({ seed: 3 })
  host = simulation.host('a')
  await start()
  for (let i = 0; i < 18; i++) appended(log, batch())
  await simulation.run(log.flush())
  await simulation.run(logs.scrub())
  await stop()
})

async function start(): Promise<void> {
  logs = await simulation.run(openLogs(host.platform, { keys: inCluster, settings: { tailCacheBytes: 0 } }))
  if (logs.faultOf('orders', 0) !== undefined) return
  log = await simulation.run(openLog(logs, { 'internal.segment.bytes': 5 * batchBytes, 'retention.ms': -1 }))
}

const stop = () => simulation.run(logs.close())
const damaged = () => logs.directories()[0]!.damaged

function repair(acceptsLoss = false) {
  const environment = { platform: host.platform, logger: silentLogger }
  return simulation.run(executeRepair(environment, directory, ['orders-0'], { acceptsLoss }))
}

test.each([0, 5])('after a repair, a cluster still finds that the segment at %i is lost', async (lost) => {
  host.disk.loseFile(fileOf(lost, 'log'))
  await repair()
  await start()
  // The last pass was a moment ago, so the log is due only if the repair has said so.
  await simulation.run(logs.scrub())
  expect(damaged()).toMatchObject([{ message: expect.stringContaining(fileOf(lost, 'log')) }])
  await expect(simulation.run(read(log, lost))).rejects.toThrow('the last batches are missing')
  const options = { fetchOffset: lost, endOffset: 18, maxBytes: 1, minOneBatch: true, hasCopies: false }
  const ofOnlyCopy = await simulation.run(Promise.resolve(log.read(options)))
  expect('chunks' in ofOnlyCopy && new BatchView(Buffer.concat(ofOnlyCopy.chunks)).baseOffset).toBe(lost + 5)
})

test.each([
  ['a lost segment', () => host.disk.loseFile(fileOf(5, 'log'))],
  ['an emptied segment', () => host.disk.cutFile(fileOf(5, 'log'), 0)],
])('a repair that accepts the loss makes a log with %s usable in a cluster', async (_, harm) => {
  harm()
  // Without its epochs a start reads the whole log, and would refuse it.
  host.disk.loseFile(`${folder}/leader-epoch-checkpoint`)
  expect(await repair(true)).toMatchObject([{ action: 'remove' }])
  await start()
  expect([(await simulation.run(readAll(log))).length, damaged()]).toEqual([13, []])
})

test('a repair cuts a short segment that a cluster has marked as damaged, and keeps the later segments', async () => {
  host.disk.cutFile(fileOf(5, 'log'), 2 * batchBytes)
  await start()
  logs.setListener({ onDirectoryOffline() {}, onDirectoryOnline() {}, onPlaced() {}, canSpare: () => true })
  await expect(simulation.run(read(log, 7))).rejects.toThrow('the last batches are missing')
  await simulation.runUntil(() => logs.faultOf('orders', 0) !== undefined)
  await stop()
  expect(await repair()).toMatchObject([{ action: 'cut', end: { endOffset: 7 }, cutBytes: 8 * batchBytes }])
  expect(host.disk.filesUnder(`${directory}/cut-records`).filter((path) => path.endsWith('.log'))).toHaveLength(2)
  await start()
  expect(log.logEndOffset).toBe(7)
  for (let i = 0; i < 5; i++) appended(log, batch())
  await simulation.run(log.flush())
  expect([(await simulation.run(readAll(log))).length, damaged()]).toEqual([12, []])
})

test('a repair leaves the files of an interrupted compaction to the next start', async () => {
  await simulation.run(host.platform.files.rename(fileOf(5, 'log'), fileOf(5, 'log.swap')))
  expect(await repair()).toEqual([])
})

test('a repair that finds no room for its copy leaves the damage for the next repair, and a start deletes nothing', async () => {
  host.disk.flipBit(fileOf(0, 'log'), 2 * batchBytes + 500)
  const segmentCount = () => host.disk.filesUnder(directory).filter((path) => path.endsWith('.log')).length
  host.disk.failNext({ operation: 'write', code: 'ENOSPC', path: /cut-records/ })
  await expect(repair()).rejects.toThrow()
  await start()
  await stop()
  expect(segmentCount()).toBe(4)
  expect(await repair()).toMatchObject([{ action: 'cut', end: { endOffset: 2 } }])
})

test('a log that leads after a cut uses no offset twice, and one that follows can copy the records again', async () => {
  host.disk.flipBit(fileOf(15, 'log'), 100)
  await repair()
  await start()
  expect(log.logEndOffset).toBe(15)
  await stop()
  await start()
  log.assignEpochStart(log.latestEpoch)
  expect(appended(log, batch()).baseOffset).toBe(18)
  await stop()
  await start()
  expect([log.logEndOffset, damaged()]).toEqual([19, []])
})
