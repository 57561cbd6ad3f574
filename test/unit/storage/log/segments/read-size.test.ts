import { expect, test } from 'vitest'
import { endOffsetOf } from '../../../../../src/foundation/protocol/index.ts'
import { createSimulation } from '../../../../simulation/simulator/platform/index.ts'
import { appended, batchOf, openLog, openLogs, read, replaceFiles } from '../support.ts'

test.each([
  { kilobytes: 800, records: 8, perFetch: 1 },
  { kilobytes: 800, records: 1, perFetch: 1 },
  { kilobytes: 300, records: 3, perFetch: 3 },
  { kilobytes: 1500, records: 1, perFetch: 1 },
])(
  'batches of $kilobytes KB with $records records are read from the disk once',
  async ({ kilobytes, records, perFetch }) => {
    const simulation = createSimulation({ seed: 1, tracing: 'none' })
    const { platform } = simulation.host('a')
    let readBytes = 0
    const counted = (bytes: Uint8Array) => {
      readBytes += bytes.length
      return bytes
    }
    const files = replaceFiles(platform.files, {}, (handle) => ({
      read: (bytes, position) => handle.read(counted(bytes), position),
      readSync: (bytes, position) => handle.readSync(counted(bytes), position),
    }))
    const logs = await simulation.run(openLogs({ ...platform, files }, { settings: { tailCacheBytes: 0 } }))
    const log = await simulation.run(openLog(logs, { 'max.message.bytes': 2 << 20 }))
    const batch = batchOf(records, 'x'.repeat((1000 * kilobytes) / records))
    for (let i = 0; i < 12; i++) appended(log, Buffer.from(batch))
    await simulation.run(log.flush())
    readBytes = 0
    for (let offset = 0; offset < log.logEndOffset;) {
      const served = await simulation.run(read(log, offset))
      expect(served.length).toBe(perFetch * batch.length)
      offset = endOffsetOf(served)
    }
    expect(readBytes / log.sizeBytes).toBeGreaterThanOrEqual(1)
    expect(readBytes / log.sizeBytes).toBeLessThan(1.1)
  },
)

test.each([
  { layout: 'large batches', valueBytes: [40_000], maxReadsPerFetch: 1.1 },
  { layout: 'small and large batches in turn', valueBytes: [10, 40_000], maxReadsPerFetch: 2.1 },
])('a cold log of $layout is served whole, with few reads', async ({ valueBytes, maxReadsPerFetch }) => {
  const simulation = createSimulation({ seed: 1, tracing: 'none' })
  const { platform } = simulation.host('a')
  const reads: number[] = []
  const files = replaceFiles(platform.files, {}, (handle) => ({
    read(bytes, position) {
      reads.push(bytes.length)
      return handle.read(bytes, position)
    },
  }))
  const writing = await simulation.run(openLogs(platform))
  const written = await simulation.run(openLog(writing))
  for (let i = 0; i < 120; i++) for (const size of valueBytes) appended(written, batchOf(3, 'x'.repeat(size)))
  await simulation.run(writing.close())
  const log = await simulation.run(openLog(await simulation.run(openLogs({ ...platform, files }))))
  reads.length = 0
  let fetches = 0
  for (let offset = 0; offset < log.logEndOffset; fetches++) {
    const served = await simulation.run(read(log, offset))
    expect(Number(served.readBigInt64BE(0))).toBe(offset)
    offset = endOffsetOf(served)
  }
  expect(fetches).toBe(15)
  expect(reads.length).toBeGreaterThanOrEqual(fetches)
  expect(reads.length / fetches).toBeLessThan(maxReadsPerFetch)
  expect(reads.reduce((sum, each) => sum + each) / log.sizeBytes).toBeLessThan(1.1)
})
