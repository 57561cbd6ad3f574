import { cp, open, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import type { LeaderEpoch, ProducerEpoch, Uuid } from '../../src/foundation/base/index.ts'
import { parseConfig, resolveTopicConfig } from '../../src/foundation/config/index.ts'
import { createRealPlatform } from '../../src/foundation/platform/index.ts'
import { BatchView, buildBatch } from '../../src/foundation/protocol/index.ts'
import { Metrics, silentLogger } from '../../src/foundation/telemetry/index.ts'
import { openLogManager, type PartitionLog, segmentFileName } from '../../src/storage/log/index.ts'
import type { Context } from '../benchmark.ts'

/**
 * aged-logs: the cost of a partition with many producers, or with many segments.
 *
 * Workload: one log in this process, without a tail cache. It gets 200,000 producers with one small batch each, and then
 * 20 segments of 1 GB, as sparse files with real indexes. `--full` takes a million producers and 200 segments.
 *
 * Numbers: memory is the heap and all buffers after a full collection. Times are the processor time of this thread. A
 * peak is sampled every 50 ms, and its ratio leaves out the memory that the process had before.
 */
export async function run({ directory, full: isFull, results }: Context): Promise<void> {
  const report: Report = (name, unit, value) => results.add(name, 'Rookery', { [unit]: value })
  await appends(join(directory, 'appends'), report)
  await manyProducers(join(directory, 'producers'), isFull ? 1_000_000 : 200_000, report)
  await manySegments(join(directory, 'segments'), isFull ? 200 : 20, report)
}

type Report = (name: string, unit: string, value: number) => void

const dayMs = 86_400_000
const appendOptions = { leaderEpoch: 0 as LeaderEpoch, origin: 'client' } as const

async function appends(folder: string, report: Report): Promise<void> {
  for (const producerCount of [1, 1000, 50_000]) {
    const { log, logs } = await openLog(folder, 64 * 2 ** 20)
    const rounds: number[] = []
    for (let round = 0; round < 7; round++) {
      const batches = Array.from({ length: 50_000 }, (_, i) => {
        const index = round * 50_000 + i
        return batchOf(index % producerCount, Math.floor(index / producerCount), Date.now())
      })
      const beganMs = usedMs()
      for (const batch of batches) void log.appendAsLeader(batch, appendOptions)
      rounds.push((usedMs() - beganMs) / batches.length)
      await log.flush()
    }
    report(`append, ${producerCount} producers in turn, best round`, 'ns', 1e6 * Math.min(...rounds))
    await logs.close()
    await rm(folder, { recursive: true })
  }
}

async function manyProducers(folder: string, count: number, report: Report): Promise<void> {
  const { log, logs } = await openLog(folder)
  const emptyBytes = liveBytes()
  const nowMs = Date.now()
  // They span a week, and the last day's have not expired.
  await fill(log, count, (i) => batchOf(i, 0, Math.round(nowMs - 7 * dayMs * (1 - i / count))))
  report(`${count} producers`, 'bytes for each', (liveBytes() - emptyBytes) / count)
  await cp(folder, `${folder}-crashed`, { recursive: true, filter: (path) => !path.includes('lock') })
  const roll = async () => {
    await logs.getOrCreate(specOf([['segment.bytes', '1048576']]))
    await fill(log, 1, () => batchOf(0, 1, nowMs))
  }
  report('a roll: longest turn', 'ms', await longestTurnMs(roll))
  await logs.close()
  await rm(folder, { recursive: true })

  const beforeBytes = liveBytes()
  const [restarted, startBytes] = await withPeak(() => openLog(`${folder}-crashed`))
  report(
    'a start after a crash: peak memory of the producers',
    'times that of a running log',
    (startBytes - beforeBytes) / (liveBytes() - beforeBytes),
  )
  await fill(restarted.log, count, (i) => batchOf(count + i, 0, nowMs))
  const runningBytes = liveBytes() - beforeBytes
  const truncate = () => restarted.log.remove({ cause: 'divergence', offset: restarted.log.logEndOffset - 1 })
  report(
    'a truncation: peak memory of the producers',
    'times that of a running log',
    ((await withPeak(truncate))[1] - beforeBytes) / runningBytes,
  )
  report('a truncation: longest turn', 'ms', await longestTurnMs(truncate))
  await restarted.logs.close()
}

async function manySegments(folder: string, count: number, report: Report): Promise<void> {
  const first = await openLog(folder)
  await fill(first.log, 1, () => batchOf(-1, -1, 0))
  await first.logs.close()
  const beganMs = Date.now() - 2 * dayMs
  const endOffset = await writeSparseSegments(join(folder, 'aged-0'), count, beganMs)
  await writeFile(join(folder, 'recovery-point-offset-checkpoint'), `0\n1\naged 0 ${endOffset}\n`)
  const { log, logs } = await openLog(folder)
  const [beforeBytes, beforeRss] = [liveBytes(), process.memoryUsage.rss()]
  const lookUp = async () => {
    const found = await log.offsetForTimestamp(beganMs + endOffset - 1, endOffset)
    if (found?.offset !== endOffset - 1) throw new Error('The look-up found a wrong offset')
  }
  report(`a look-up by time in ${count} GB: longest turn`, 'ms', await longestTurnMs(lookUp))
  report('resident memory that the look-up adds', 'MB', (process.memoryUsage.rss() - beforeRss) / 1e6)
  report('live memory that the look-up adds', 'MB', (liveBytes() - beforeBytes) / 1e6)
  await logs.close()
}

/** Only the indexes and the last two batches of each segment exist. An empty segment follows. Returns the end offset. */
async function writeSparseSegments(folder: string, count: number, beganMs: number): Promise<number> {
  const batchAt = (offset: number) => {
    const batch = buildBatch({ records: [{ timestamp: beganMs + offset, key: null, value: Buffer.alloc(4100) }] })
    new BatchView(batch).stampBaseOffset(offset)
    new BatchView(batch).stampLeaderEpoch(appendOptions.leaderEpoch)
    return batch
  }
  const batchBytes = batchAt(0).length
  const batchCount = Math.floor(2 ** 30 / batchBytes)
  const offsets = new DataView(new ArrayBuffer(8 * batchCount))
  const times = new DataView(new ArrayBuffer(12 * batchCount))
  const endOffset = count * batchCount
  for (let base = 0; base < endOffset; base += batchCount) {
    for (let i = 0; i < batchCount; i++) {
      offsets.setInt32(8 * i, i)
      offsets.setInt32(8 * i + 4, i * batchBytes)
      times.setInt32(12 * i, (beganMs + base + i) / 2 ** 32)
      times.setInt32(12 * i + 4, beganMs + base + i)
      times.setInt32(12 * i + 8, i)
    }
    await using file = await open(join(folder, segmentFileName(base, 'log')), 'w')
    await file.writev([batchAt(base + batchCount - 2), batchAt(base + batchCount - 1)], (batchCount - 2) * batchBytes)
    await writeFile(join(folder, segmentFileName(base, 'index')), offsets)
    await writeFile(join(folder, segmentFileName(base, 'timeindex')), times)
  }
  await writeFile(join(folder, segmentFileName(endOffset, 'log')), '')
  await writeFile(join(folder, segmentFileName(endOffset, 'snapshot')), Buffer.from('000148674bc700000000', 'hex'))
  return endOffset
}

async function openLog(folder: string, tailCacheBytes = 0) {
  const config = parseConfig({ overrides: { 'log.dirs': folder, 'log.scrub.interval.ms': '0' } })
  const options = { platform: createRealPlatform(), logger: silentLogger, metrics: new Metrics(), config }
  const logs = await openLogManager({ ...options, settings: { tailCacheBytes, readBufferBytes: 0 } })
  return { logs, log: await logs.getOrCreate(specOf([])) }
}

function specOf(settings: [string, string][]) {
  const config = resolveTopicConfig(new Map([['segment.ms', `${100 * dayMs}`], ...settings]), parseConfig())
  return { topic: 'aged', topicId: 'AAAAAAAAAAAAAAAAAAAAAQ' as Uuid, partition: 0, config }
}

function batchOf(producerId: number, baseSequence: number, timestamp: number): Buffer {
  const records = [{ timestamp, key: null, value: null }]
  return buildBatch({ records, producerId, producerEpoch: 0 as ProducerEpoch, baseSequence })
}

/** Appends as a follower does, many batches in one write. */
async function fill(log: PartitionLog, count: number, batchAt: (index: number) => Buffer): Promise<void> {
  for (let first = 0; first < count; first += 5000) {
    const batches = Array.from({ length: Math.min(5000, count - first) }, (_, i) => {
      const view = new BatchView(batchAt(first + i))
      view.stampBaseOffset(log.logEndOffset + i)
      view.stampLeaderEpoch(appendOptions.leaderEpoch)
      return view.bytes
    })
    log.appendAsFollower(Buffer.concat(batches))
    await nextTurn()
  }
  await log.flush()
}

function usedMs(): number {
  const { user, system } = process.threadCpuUsage()
  return (user + system) / 1000
}

async function longestTurnMs(work: () => Promise<unknown>): Promise<number> {
  let [longestMs, lastMs] = [0, usedMs()]
  const tick = () => {
    longestMs = Math.max(longestMs, usedMs() - lastMs)
    lastMs = usedMs()
  }
  const timer = setInterval(tick, 1)
  await work().finally(() => clearInterval(timer))
  tick()
  return longestMs
}

async function withPeak<T>(work: () => Promise<T>): Promise<[result: T, peakBytes: number]> {
  let peakBytes = 0
  const sample = () => {
    peakBytes = Math.max(peakBytes, liveBytes())
    timer = setTimeout(sample, 50)
  }
  let timer = setTimeout(sample, 50)
  const result = await work().finally(() => clearTimeout(timer))
  return [result, Math.max(peakBytes, liveBytes())]
}

setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc') as () => void

function liveBytes(): number {
  // The second collection waits until the buffers of the first are freed.
  collect()
  collect()
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  return heapUsed + arrayBuffers
}
