import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { parseConfig } from '../../../../src/foundation/config/index.ts'
import type { Files } from '../../../../src/foundation/platform/index.ts'
import { BatchView } from '../../../../src/foundation/protocol/index.ts'
import { kernels } from '../../../../src/foundation/protocol/kernels/kernels.ts'
import { type Logger, Metrics, silentLogger } from '../../../../src/foundation/telemetry/index.ts'
import {
  type LogManager,
  openLogManager,
  type PartitionLog,
  segmentFileName,
} from '../../../../src/storage/log/index.ts'
import { createSimulation, type SimulatedHost, type Simulation } from '../../../simulation/simulator/platform/index.ts'
import { smallJournal } from '../../../support/storage/small-journal.ts'
import {
  appended,
  batchOf,
  directory,
  idempotent,
  inCluster,
  type Keys,
  openLog,
  read,
  readAll,
  replaceFiles,
} from './support.ts'

let simulation: Simulation
let host: SimulatedHost
let logs: LogManager
let log: PartitionLog
let warnings: string[]

const folder = `${directory}/orders-0`
const batchAt = (offset: number) =>
  batchOf(1, 'v'.repeat(1000), { ...idempotent(7, 0, offset), timestamp: 1_735_689_600_000 + offset })
const batchBytes = batchAt(0).length
const topicKeys = { 'internal.segment.bytes': 5 * batchBytes, 'retention.ms': -1 }
const fileOf = (baseOffset: number, extension: string) => `${folder}/${segmentFileName(baseOffset, extension)}`

beforeEach(() => {
  simulation = createSimulation({ seed: 2 })
  host = simulation.host('a')
  warnings = []
})

afterEach(() => void vi.restoreAllMocks())

async function start(keys: Keys, files: Files = host.platform.files): Promise<void> {
  const logger: Logger = {
    ...silentLogger,
    child: () => logger,
    warn: (_, message) => void warnings.push(String(message)),
  }
  const config = parseConfig({ overrides: { 'log.dirs': directory, ...keys } })
  const settings = { journal: smallJournal, tailCacheBytes: 0 }
  const platform = { ...host.platform, files }
  logs = await simulation.run(openLogManager({ platform, logger, metrics: new Metrics(), config, settings }))
  if (logs.faultOf('orders', 0) === undefined) log = await simulation.run(openLog(logs, topicKeys))
}

async function fillAndKill(keys: Keys, count: number): Promise<void> {
  await start(keys)
  for (let offset = 0; offset < count; offset++) appended(log, batchAt(offset))
  await simulation.run(log.flush())
  kill()
}

function kill(): void {
  host.kill()
  host.restart()
}

function lose(pattern: RegExp): void {
  for (const path of host.disk.filesUnder(directory)) if (pattern.test(path)) host.disk.loseFile(path)
}

/** Collects the offsets of the batches whose CRC is computed, alone or in a run. */
function watchChecks(count: number): number[] {
  const checked: number[] = []
  const crcs = Array.from({ length: count }, (_, offset) => batchAt(offset).readUInt32BE(17))
  const wasm = kernels()!
  const { crc32c, checkBatches } = wasm
  vi.spyOn(wasm, 'crc32c').mockImplementation((...args) => {
    const crc = crc32c(...args)
    if (crcs.includes(crc >>> 0)) checked.push(crcs.indexOf(crc >>> 0))
    return crc
  })
  vi.spyOn(wasm, 'checkBatches').mockImplementation((start, ...rest) => {
    const first = Number(wasm.memory.readBigInt64BE(start)) // the check overwrites its input
    const bytes = checkBatches(start, ...rest)
    for (let i = 0; i < bytes / batchBytes; i++) checked.push(first + i)
    return bytes
  })
  return checked
}

test.each([
  ['its last segment', /none/, 60],
  ['the segments without a recovery point', /sync-notes|\.snapshot$/, 0],
  ['older segments whose snapshots are lost', /\.snapshot$/, 0],
])('a start after a kill checks each batch of %s once', async (_, lost, firstChecked) => {
  await fillAndKill(inCluster, 63)
  lose(lost)
  const checked = watchChecks(63)
  await start(inCluster)
  expect(checked.toSorted((a, b) => a - b)).toEqual(
    Array.from({ length: 63 - firstChecked }, (_, i) => firstChecked + i),
  )
  expect([...log.activeProducers()]).toMatchObject([{ producerId: 7, lastSequence: 62 }])
})

test('a recovery of many segments stores the indexes of each', async () => {
  await fillAndKill({}, 63)
  lose(/sync-notes|index$|snapshot$/)
  await start({})
  expect(host.disk.filesUnder(folder).filter((path) => path.endsWith('.timeindex'))).toHaveLength(12)
  expect(await simulation.run(readAll(log))).toHaveLength(63)
})

test('a start that finds a log damaged changes none of its files', async () => {
  await fillAndKill({}, 23)
  // Without its epochs the whole log is read. The orphaned indexes and the lost ones would be cleaned up and rebuilt.
  lose(/leader-epoch|00\.(time)?index$|05\.log$/)
  host.disk.flipBit(fileOf(20, 'log'), 100)
  const before = host.disk.filesUnder(folder)
  await start({})
  expect(logs.damageOf('orders', 0)).toMatchObject({ endOffset: 20 })
  expect(host.disk.filesUnder(folder)).toEqual(before)
})

test('a start that finds a log damaged stores no index that it has rebuilt on the way', async () => {
  await fillAndKill(inCluster, 13)
  // A node of a cluster reads the end of the segment before the damaged one, through that segment's indexes.
  lose(/05\.(time)?index$/)
  host.disk.flipBit(fileOf(10, 'log'), 100)
  const before = host.disk.filesUnder(folder)
  await start(inCluster)
  expect(logs.damageOf('orders', 0)).toMatchObject({ endOffset: 10 })
  expect(host.disk.filesUnder(folder)).toEqual(before)
})

test('a start keeps the indexes of a last segment that was cut after a clean stop', async () => {
  await start({})
  log = await simulation.run(openLog(logs))
  for (let offset = 0; offset < 100; offset++) appended(log, batchAt(offset))
  await simulation.run(logs.close())
  host.disk.cutFile(fileOf(0, 'log'), 80 * batchBytes)
  const indexBytes = () => host.disk.file('measure', fileOf(0, 'index'), false).sizeBytes
  const before = indexBytes()
  await start({})
  expect(logs.damageOf('orders', 0)).toMatchObject({ endOffset: 80 })
  expect(indexBytes()).toBe(before)
})

test('one node warns once of a cut segment, and keeps the indexes that prove the loss', async () => {
  await fillAndKill({}, 13)
  host.disk.cutFile(fileOf(0, 'log'), 2 * batchBytes)
  lose(/leader-epoch/)
  await start({})
  for (let i = 0; i < 2; i++) expect(await simulation.run(readAll(log))).toHaveLength(10)
  expect(warnings.filter((message) => message.includes('lost its last batches'))).toHaveLength(1)
  kill()
  await start(inCluster)
  await expect(simulation.run(read(log, 2))).rejects.toThrow('the last batches are missing')
})

test('reads that end in a gap read the index files once', async () => {
  await fillAndKill(inCluster, 13)
  host.disk.cutFile(fileOf(0, 'log'), 2 * batchBytes)
  lose(/00\.(time)?index$/)
  let count = 0
  const { files } = host.platform
  const readFile: Files['readFile'] = (path, maxBytes) => {
    if (path === fileOf(0, 'index')) count++
    return files.readFile(path, maxBytes)
  }
  await start(inCluster, replaceFiles(files, { readFile }))
  await simulation.run(read(log, 2))
  count = 0
  for (let i = 0; i < 3; i++) expect(new BatchView(await simulation.run(read(log, 2))).baseOffset).toBe(5)
  expect(count).toBe(0)
})
