/** Each scenario runs a `Cloud` and returns its figures. Times are in ms, and a share is a part of the disk's cap on bytes. */

import { PartitionThreads } from '../../../../src/broker/replication/sharded/partition-threads.ts'
import { assert } from '../../../../src/foundation/base/index.ts'
import { type Background, backlog, cleanerSettings, compaction, move, returningNode, scrub } from './background.ts'
import { Cloud, type CloudOptions } from './cloud.ts'
import { Application, Blast, type BlastShape, batchOf, Consumers, kib, mib, percentilesOf } from './loads.ts'

export type Figures = Record<string, number>
type Scenario = (options: CloudOptions) => Promise<Figures>

/** Later options win, and settings add up. */
function startCloud(...options: (CloudOptions | undefined)[]): Promise<Cloud> {
  const settings = options.flatMap((each) => each?.settings ?? [])
  return Cloud.start(Object.assign({}, ...options, { settings }))
}

function shareOf(cloud: Cloud, bytes: number, ms: number): number {
  return (bytes * 1000) / ms / cloud.caps.bytesPerSecond
}

/** Writes the background's data, and leaves it on the disks only. */
async function prepare(cloud: Cloud, background: Background): Promise<void> {
  await background.prepare(cloud)
  await cloud.simulation.runFor(500)
  cloud.evict('old')
}

/** Runs the background to its end, or for `maxMs`. */
async function finish(cloud: Cloud, background: Background, maxMs: number): Promise<Figures> {
  cloud.upsets.length = 0
  const blocked = cloud.ids.map((id) => cloud.cache(id).blocked)
  for (const counts of blocked) Object.assign(counts, { reads: 0, writes: 0, totalUs: 0 })
  const progress = await background.begin(cloud)
  const tookMs = await cloud.runUntil(progress.isDone, maxMs)
  return {
    share: shareOf(cloud, progress.doneBytes(), tookMs),
    tookMs,
    done: Number(progress.isDone()),
    coldReads: Math.max(...blocked.map(({ reads }) => reads)),
    blockedMs: Math.max(...blocked.map(({ totalUs }) => totalUs / 1000)),
    upsets: cloud.upsets.length,
  }
}

interface ApplicationShape {
  readonly recordsPerSecond?: number
  readonly partitionCount?: number
  /** Adds a consumer at the end of the application's topic. */
  readonly hasConsumer?: boolean
  readonly cloud?: CloudOptions
}

/** An application's latency, first alone and then beside the background. */
function beside(background: Background, shape: ApplicationShape = {}): Scenario {
  const { recordsPerSecond = 500, partitionCount = 30 } = shape
  return async (options) => {
    const cloud = await startCloud(background.cloud, shape.cloud, options)
    await cloud.createTopic('live', partitionCount, background.leaders, { 'message.timestamp.type': 'LogAppendTime' })
    await prepare(cloud, background)
    const application = await Application.start(cloud, 'live', recordsPerSecond)
    const consumer = shape.hasConsumer ? new Consumers(cloud, 'live') : undefined
    await cloud.simulation.runFor(300)
    application.takeLatency()
    await cloud.simulation.runFor(Math.max(700, 10_000 / recordsPerSecond))
    const alone = application.takeLatency()
    consumer?.delaysMs.splice(0)
    const figures = await finish(cloud, background, 30_000)
    const latency = application.takeLatency()
    return {
      aloneP50: alone.p50,
      aloneP99: alone.p99,
      ...latency,
      addedP50: latency.p50 - alone.p50,
      addedP99: latency.p99 - alone.p99,
      p99Ratio: latency.p99 / alone.p99,
      ...(consumer && { consumerP99: percentilesOf(consumer.delaysMs).p99 }),
      ...figures,
      errors: application.errorCount,
    }
  }
}

/** The background on a node without producers. */
function idle(background: Background): Scenario {
  return async (options) => {
    const cloud = await startCloud(background.cloud, options)
    await prepare(cloud, background)
    return await finish(cloud, background, 30_000)
  }
}

/** Keeps a topic of a long run from filling the memory of the test. */
const shortRetention = {
  settings: ['log.retention.check.interval.ms=500', 'log.initial.task.delay.ms=0', 'log.segment.delete.delay.ms=0'],
  configs: (segmentMib: number) => ({ 'segment.bytes': String(segmentMib * mib), 'retention.bytes': '1' }),
}

const shapes = {
  large: { batchBytes: 128 * kib, width: 1, connections: 4 },
  medium: { batchBytes: 80 * kib, width: 1, connections: 4 },
  few: { batchBytes: 16 * kib, width: 16, connections: 4 },
  many: { batchBytes: 16 * kib, width: 50, connections: 4 },
  random: { batchBytes: 16 * kib, width: 25, connections: 4, isRandom: true },
  narrow: { batchBytes: 16 * kib, width: 1, connections: 4 },
  keyed: { batchBytes: kib, width: 100, connections: 4 },
  huge: { batchBytes: 880 * kib, width: 1, connections: 2 },
} satisfies Record<string, BlastShape>

/** Runs for `ms`, and returns the producers' share and the cost of their bytes. */
async function rateOf(cloud: Cloud, blast: Blast, ms: number) {
  const { counts } = cloud.cache(1).queue
  const [before, ackedBefore] = [{ ...counts }, blast.ackedBytes]
  await cloud.simulation.runFor(ms)
  const bytes = blast.ackedBytes - ackedBefore
  return {
    share: shareOf(cloud, bytes, ms),
    writtenPerByte: (counts.writtenBytes - before.writtenBytes) / bytes,
    operationsPerSecond: ((counts.operations - before.operations) * 1000) / ms,
  }
}

/** The background beside producers that alone would fill the disk. They write to `topic`, which may be the background's. */
function saturated(background: Background, topic: 'live' | 'old' = 'live'): Scenario {
  return async (options) => {
    const cloud = await startCloud({ disk: 'slow' }, background.cloud, options)
    if (topic === 'live') await cloud.createTopic('live', 16, background.leaders)
    await prepare(cloud, background)
    const blast = new Blast(cloud, topic, shapes.large)
    await cloud.simulation.runFor(300)
    const aloneShare = (await rateOf(cloud, blast, 500)).share
    const [startMs, ackedBefore] = [cloud.nowMs, blast.ackedBytes]
    const figures = await finish(cloud, background, 20_000)
    const producerShare = shareOf(cloud, blast.ackedBytes - ackedBefore, cloud.nowMs - startMs)
    return { aloneShare, producerShare, ...figures, errors: blast.errorCount }
  }
}

/** A node returns to producers that fill the disks, and its own disk has 45 % of the others' rate. */
const slowFollower: Scenario = async (options) => {
  const background = returningNode(12, 60)
  const cloud = await startCloud({ disk: 'slow' }, background.cloud, options)
  await prepare(cloud, background)
  cloud.host(3).capDisk({ ...cloud.caps, bytesPerSecond: 0.45 * cloud.caps.bytesPerSecond })
  const blast = new Blast(cloud, 'old', shapes.large)
  await background.begin(cloud)
  await cloud.simulation.runFor(20_000)
  return { ...(await rateOf(cloud, blast, 5000)), errors: blast.errorCount }
}

/** Small batches fill the disk through the journal, beside a backlog's reader. */
const saturatedJournal: Scenario = async (options) => {
  const cloud = await startCloud({ disk: 'slow' }, options)
  const background = backlog(10, 100)
  await cloud.createTopic('live', 16)
  await prepare(cloud, background)
  const blast = new Blast(cloud, 'live', { batchBytes: 2 * kib, width: 16, connections: 1 })
  await background.begin(cloud)
  const { disk } = cloud.host(1)
  let [longestGapMs, lastAckMs, lastBytes] = [0, cloud.nowMs, 0]
  const watchGaps = () => {
    if (blast.ackedBytes > lastBytes) [lastAckMs, lastBytes] = [cloud.nowMs, blast.ackedBytes]
    longestGapMs = Math.max(longestGapMs, cloud.nowMs - lastAckMs)
    return false
  }
  const tookMs = await cloud.runUntil(watchGaps, 10_000)
  const journals = disk.filesUnder('/data').filter((path) => path.endsWith('.wal'))
  return {
    producerShare: shareOf(cloud, blast.ackedBytes, tookMs),
    checkpoints: cloud.counter(1, 'LogJournalCheckpoints'),
    journalMib: Math.max(...journals.map((path) => disk.file('size', path, false).sizeBytes)) / mib,
    longestGapMs,
    errors: blast.errorCount,
  }
}

/** Producers fill the disk with updates of 8 MiB of keys in a compacted topic, whose closed segments are never cached. */
const saturatedCompacted: Scenario = async (options) => {
  const cloud = await startCloud({ disk: 'slow', settings: [...cleanerSettings, ...shortRetention.settings] }, options)
  await cloud.createTopic('kept', 1, [1], { 'cleanup.policy': 'compact', 'segment.bytes': String(8 * mib) })
  const batches = Array.from({ length: 64 }, (_, key) => batchOf(cloud, 128 * kib, [key]))
  const blast = new Blast(cloud, 'kept', shapes.large, Infinity, (n) => batches[n % batches.length]!)
  const { disk, cache } = { disk: cloud.host(1).disk, cache: cloud.cache(1) }
  const peakMibIn = async (ms: number) => {
    let peakBytes = 0
    await cloud.runUntil(() => {
      peakBytes = Math.max(peakBytes, cloud.bytesOf(1, 'kept'))
      const segments = disk.filesUnder('/data/kept-0').filter((path) => path.endsWith('.log'))
      for (const path of segments.slice(0, -2)) cache.evict(disk.file('evict', path, false))
      return false
    }, ms)
    return peakBytes / mib
  }
  const [earlyPeakMib, latePeakMib] = [await peakMibIn(15_000), await peakMibIn(15_000)]
  return { earlyPeakMib, latePeakMib, writtenMib: blast.ackedBytes / mib, errors: blast.errorCount }
}

/** The disk of a node stops, while consumers read a backlog on all three. */
const stall: Scenario = async (options) => {
  const cloud = await startCloud({ nodeCount: 3, disk: 'slow' }, options)
  const background = backlog(12, 90, 2)
  await cloud.createTopic('live', 6)
  await prepare(cloud, background)
  await Application.start(cloud, 'live', 50)
  await background.begin(cloud)
  await cloud.simulation.runFor(200)
  const upsetsBefore = cloud.upsets.length
  cloud.cache(2).queue.stall((cloud.nowMs + 600_000) * 1000)
  const isLeftOut = () => cloud.partitions('live').every(({ leader, isr }) => leader !== 2 && !isr.includes(2 as never))
  const noticedMs = await cloud.runUntil(isLeftOut, 40_000)
  return { upsetsBefore, noticedMs, smallestIsr: Math.min(...cloud.partitions('live').map(({ isr }) => isr.length)) }
}

/** The greatest rate of producers, after the node has learned whether the disk is short of bytes or of operations. */
function rate(partitionCount: number, shape: BlastShape, measuredMs = 2000, learningMs = 4500): Scenario {
  return async (options) => {
    const cloud = await startCloud(options)
    await cloud.createTopic('live', partitionCount)
    const blast = new Blast(cloud, 'live', shape)
    await cloud.simulation.runFor(learningMs)
    return { ...(await rateOf(cloud, blast, measuredMs)), errors: blast.errorCount }
  }
}

/** The producers' share on one disk, then in the last 5 s of a minute on another, and the same back on the first. */
function changingCaps(partitionCount: number, shape: BlastShape): Scenario {
  return async (options) => {
    const cloud = await startCloud({ settings: shortRetention.settings }, options)
    await cloud.createTopic('live', partitionCount, [1], shortRetention.configs(Math.ceil(512 / partitionCount)))
    const blast = new Blast(cloud, 'live', shape)
    const shareAfter = async (disk: 'slow' | 'few-operations', ms: number) => {
      cloud.useDisk(disk)
      await cloud.simulation.runFor(ms - 5000)
      return (await rateOf(cloud, blast, 5000)).share
    }
    return {
      first: await shareAfter('slow', 10_000),
      changed: await shareAfter('few-operations', 60_000),
      back: await shareAfter('slow', 60_000),
      errors: blast.errorCount,
    }
  }
}

/** An application's latency with 40 ms between the nodes: from the start, or at the end of a minute after they were near. */
function steadyRegions(wasNear: boolean): Scenario {
  return async (options) => {
    const cloud = await startCloud({ nodeCount: 3 }, options)
    if (!wasNear) cloud.useDistance(40)
    await cloud.createTopic('live', 6)
    const application = await Application.start(cloud, 'live', 100)
    await cloud.simulation.runFor(2000)
    cloud.useDistance(40)
    if (wasNear) await cloud.simulation.runFor(57_000)
    application.takeLatency()
    await cloud.simulation.runFor(3000)
    return { ...application.takeLatency(), upsets: cloud.upsets.length, errors: application.errorCount }
  }
}

const rateRegions: Scenario = async (options) => {
  const cloud = await startCloud({ nodeCount: 3 }, options)
  cloud.useDistance(40)
  await cloud.createTopic('live', 3)
  const blast = new Blast(cloud, 'live', shapes.huge)
  await cloud.simulation.runFor(1500)
  return { ...(await rateOf(cloud, blast, 1500)), upsets: cloud.upsets.length, errors: blast.errorCount }
}

const threads = new PartitionThreads(3)
assert(threads.threadOf('live', 0) !== threads.threadOf('old', 0), 'the application and the backlog have a thread each')

export const scenarios = {
  'beside-reader': beside(backlog(100, 200)),
  'beside-reader-single': beside(backlog(1, 200)),
  'beside-reader-threads': beside(backlog(1, 200), { partitionCount: 1, cloud: { threadCount: threads.count } }),
  'beside-reader-sparse': beside(backlog(100, 1000), { recordsPerSecond: 1 }),
  'beside-readers-small-pool': beside(backlog(100, 200, 8), {
    partitionCount: 3,
    hasConsumer: true,
    cloud: { poolThreads: 4 },
  }),
  'beside-readers-cluster': beside(backlog(60, 400, 4), { cloud: { nodeCount: 3 } }),
  'beside-cleaner': beside(compaction(100)),
  'beside-move': beside(move(100)),
  'beside-scrubber': beside(scrub(200)),
  'beside-returning-node': beside(returningNode(12, 200)),
  'idle-reader': idle(backlog(100, 200)),
  'idle-reader-single': idle(backlog(1, 200)),
  'idle-cleaner': idle(compaction(100)),
  'idle-returning-node': idle(returningNode(12, 200)),
  'saturated-reader': saturated(backlog(20, 60)),
  'saturated-cleaner': saturated(compaction(30)),
  'saturated-returning-node': saturated(returningNode(12, 60), 'old'),
  'saturated-returning-node-single': saturated(returningNode(1, 60), 'old'),
  'saturated-slow-follower': slowFollower,
  'saturated-journal': saturatedJournal,
  'saturated-compacted': saturatedCompacted,
  stall,
  'rate-batches-few': rate(16, shapes.few),
  'rate-batches-many': rate(100, shapes.many, 4000),
  'rate-batches-narrow': rate(16, shapes.narrow),
  // With some seeds the node needs a second more to leave the journal.
  'rate-batches-random': rate(100, shapes.random, 4000, 5500),
  'rate-keyed': rate(100, shapes.keyed, 4000),
  'rate-large': rate(16, shapes.large),
  'rate-medium': rate(16, shapes.medium, 4000),
  'rate-regions': rateRegions,
  'changing-caps': changingCaps(32, { batchBytes: 16 * kib, width: 8, connections: 4 }),
  'steady-regions': steadyRegions(false),
  'changing-distance': steadyRegions(true),
} satisfies Record<string, Scenario>
