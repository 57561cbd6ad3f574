import { readdir, readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { Register } from '../jepsen/clients/register.ts'
import { pause, Recording, type World } from '../jepsen/clients/session.ts'
import { TopicChurn } from '../jepsen/clients/topic-churn.ts'
import { FaultyCluster, nodeIds } from '../jepsen/cluster.ts'
import { inflict, randomFrom } from '../jepsen/nemesis.ts'
import { until } from '../support/condition.ts'
import { mediansOf, quantile, type Sample } from './drift.ts'
import { batchBytes, NumberedStream } from './numbered-stream.ts'

const topic = 'orders'
const partitionCount = 6
const minuteMs = 60_000
const minCalmMs = 5000
/** Ten, so that each window of 20 minutes has the same ones. Node 1 is never restarted, which would hide a leak. */
const faults = [
  'cut one off',
  'kill node 2',
  'suspend one',
  'cut between two',
  'stop node 3',
  'one hears nobody',
  'connections break',
  'kill node 3',
  'slow disk',
  'nobody hears one',
]
/** Short enough for the logs to reach their final size early in the first window. */
const settings = {
  'log.segment.bytes': 16 << 20,
  'log.retention.ms': 180_000,
  'log.retention.check.interval.ms': 5000,
  'log.segment.delete.delay.ms': 1000,
}
/** As in docker/Dockerfile. Without them, V8's sizing of its heap moves the memory by 100 MB either way. */
const env = { MALLOC_ARENA_MAX: '2', NODE_OPTIONS: '--max-semi-space-size=16' }

interface SoakOptions {
  readonly minutes: number
  /** Shortens each minute, for a test of the soak itself. */
  readonly minuteLengthMs?: number
  readonly seed: number
  readonly onMinute?: (fault: string, sample: Sample) => void
}

export interface SoakResult {
  readonly fullMbPerSecond: number
  /** Acknowledged, and read back in order. */
  readonly records: number
  readonly samples: readonly Sample[]
}

/** Three secured nodes at half load, with a fault every minute. Throws if a record is lost or the cluster stays unwell. */
export async function runSoak(options: SoakOptions): Promise<SoakResult> {
  const { minutes, minuteLengthMs = minuteMs, seed, onMinute } = options
  await using cluster = await FaultyCluster.start({ isSecured: true, settings, env })
  await cluster.createTopic(topic, partitionCount)
  const recording = new Recording()
  const world: World = {
    addresses: cluster.addresses,
    security: cluster.security?.of('app'),
    topic,
    partitionCount,
    recording,
    acks: -1,
    random: randomFrom(seed + 1),
    isDraining: false,
    isOver: false,
  }
  const streams = Array.from({ length: partitionCount }, (_, partition) => new NumberedStream(world, partition))
  const clients = [...streams, new Register(world, 'commits'), new TopicChurn(world, 'topics')]
  const running = Promise.all(clients.map((client) => client.run()))
  const latenciesDuring = async (ms: number) => {
    for (const stream of streams) stream.latenciesMs.length = 0
    await pause(ms)
    return streams.flatMap((stream) => stream.latenciesMs)
  }
  const untilAll = (what: string, holds: (stream: NumberedStream, index: number) => boolean) =>
    until(() => {
      const ended = cluster.endings.find(({ isExpected }) => !isExpected)
      if (ended !== undefined) throw new Error(`Node ${ended.id} ended with code ${ended.exitCode}:\n${ended.output}`)
      if (recording.refusals.length > 0) throw new Error(recording.refusals.join('\n'))
      return streams.every(holds)
    }, what)
  const untilWell = async (after: string) => {
    const before = streams.map(({ acknowledged }) => acknowledged)
    await untilAll(`new records are read after ${after}`, ({ read }, index) => read > before[index]!)
    await until(() => cluster.isInSync([topic]), `all replicas are in sync after ${after}`, 2 * minuteMs, 500)
  }
  try {
    await untilWell('the start')
    const calibrationMs = Math.min(20_000, 2000 * minutes)
    await pause(calibrationMs) // warms up the compilers
    const batchesPerMs = Math.max(1, (await latenciesDuring(calibrationMs)).length) / calibrationMs
    for (const stream of streams) stream.intervalMs = Math.min(1000, (2 * partitionCount) / batchesPerMs)
    const random = randomFrom(seed)
    const samples: Sample[] = []
    for (let minute = 0; minute < minutes; minute++) {
      const endMs = performance.now() + minuteLengthMs
      const fault = faults[minute % faults.length]!
      await inflictOn(cluster, fault, random)
      await untilWell(fault)
      const calmMs = Math.max(minCalmMs, endMs - performance.now())
      const [latencies, ...usage] = await Promise.all([
        latenciesDuring(calmMs),
        ...nodeIds.map((id) => medianUsageOf(cluster, id, calmMs)),
      ])
      const sample = Object.assign(
        { 'p50 ms': quantile(latencies, 0.5), 'p99 ms': quantile(latencies, 0.99) },
        ...usage,
      )
      samples.push(sample)
      onMinute?.(fault, sample)
      // Commits and topic changes are only load here. The chaos run judges them.
      for (const list of [recording.commits, recording.committed, recording.topicChanges, recording.topicListings]) {
        list.length = 0
      }
    }
    world.isDraining = true
    await untilAll('every acknowledged record is read', ({ read, acknowledged }) => read >= acknowledged)
    const records = streams.reduce((sum, { acknowledged }) => sum + acknowledged, 0)
    return { fullMbPerSecond: (batchesPerMs * batchBytes) / 1000, records, samples }
  } finally {
    world.isDraining = true
    world.isOver = true
    await running
  }
}

async function inflictOn(cluster: FaultyCluster, fault: string, random: () => number): Promise<void> {
  const [, how, id] = /^(kill|stop) node (\d)$/.exec(fault) ?? []
  if (id === undefined) return await inflict(fault, { cluster, random, isInSync: () => cluster.isInSync([topic]) })
  await (how === 'kill' ? cluster.kill(Number(id)) : cluster.stop(Number(id)))
  await pause(random() * 5000)
  await cluster.launch(Number(id)).whenServing()
}

/** One look would depend on the last garbage collection and the last snapshot. */
async function medianUsageOf(cluster: FaultyCluster, id: number, durationMs: number): Promise<Sample> {
  const looks: Sample[] = []
  for (const endMs = performance.now() + durationMs - 1000; looks.length === 0 || performance.now() < endMs;) {
    looks.push(await usageOf(cluster, id))
    await pause(1000)
  }
  return mediansOf(looks)
}

async function usageOf(cluster: FaultyCluster, id: number): Promise<Sample> {
  const proc = `/proc/${cluster.pid(id)}`
  const store = join(cluster.folder, `node-${id}`, 'data', '__cluster_metadata-0', 'log')
  // LevelDB may remove a file between the listing and the look at it.
  const files = await Promise.all((await readdir(store)).map((name) => stat(join(store, name)).catch(() => undefined)))
  return {
    [`node ${id} memory MiB`]: Number(/^VmRSS:\s+(\d+)/m.exec(await readFile(`${proc}/status`, 'utf8'))?.[1]) / 1024,
    [`node ${id} open files`]: (await readdir(`${proc}/fd`)).length,
    [`node ${id} metadata KiB`]: files.reduce((sum, file) => sum + (file?.size ?? 0), 0) / 1024,
  }
}
