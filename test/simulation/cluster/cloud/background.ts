/** The kinds of work that no acknowledgement waits for. */
import { assert } from '../../../../src/foundation/base/index.ts'
import { apis, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import type { Cloud, CloudOptions } from './cloud.ts'
import { Blast, batchOf, Consumers, kib, mib, produce } from './loads.ts'

export interface Background {
  readonly cloud?: CloudOptions
  /** The nodes that may lead partitions; all by default. */
  readonly leaders?: readonly number[]
  /** Writes the topic 'old'. */
  prepare(cloud: Cloud): Promise<void>
  /** Resolves once the work has begun. */
  begin(cloud: Cloud): Promise<Progress>
}

interface Progress {
  isDone(): boolean
  /** The bytes that the work has needed from the busiest disk so far. */
  doneBytes(): number
}

const largeBatches = { batchBytes: 128 * kib, width: 1, connections: 1 }

async function fill(cloud: Cloud, totalBytes: number, batchAt?: (n: number) => Buffer): Promise<void> {
  const blast = new Blast(cloud, 'old', largeBatches, totalBytes, batchAt)
  await cloud.run(blast.done)
  assert(blast.errorCount === 0, 'the backlog is written')
}

/** Counts the bytes that node 1 reads from its disk from now on. */
function readBytesOf(cloud: Cloud): () => number {
  const { counts } = cloud.cache(1).queue
  const before = counts.readBytes
  return () => counts.readBytes - before
}

/** Consumers read a backlog. */
export function backlog(partitionCount: number, sizeMib: number, consumerCount = 1): Background {
  return {
    async prepare(cloud) {
      await cloud.createTopic('old', partitionCount)
      await fill(cloud, sizeMib * mib)
    },
    async begin(cloud) {
      const consumers = new Consumers(cloud, 'old', consumerCount)
      // Bytes from the node's own memory would flatter the rate, so only those from the disk count.
      return { isDone: () => consumers.fetchedBytes >= sizeMib * mib, doneBytes: readBytesOf(cloud) }
    },
  }
}

export const cleanerSettings = ['log.cleaner.backoff.ms=100', 'log.cleaner.dedupe.buffer.size=4000000']

/** The cleaner rewrites one segment, of which a tenth is outdated. */
export function compaction(sizeMib: number): Background {
  const batchCount = (sizeMib * mib) / largeBatches.batchBytes
  return {
    cloud: { settings: cleanerSettings },
    async prepare(cloud) {
      const configs = { 'cleanup.policy': 'compact', 'segment.bytes': String(sizeMib * mib + 256 * kib) }
      await cloud.createTopic('old', 1, [1], configs)
      const keysAt = (n: number) => [0, 1, 2, 3].map((i) => (4 * n + i) % Math.floor(3.6 * batchCount))
      await fill(cloud, sizeMib * mib, (n) => batchOf(cloud, largeBatches.batchBytes, keysAt(n)))
    },
    async begin(cloud) {
      const client = await cloud.run(cloud.connect(1))
      // The batch does not fit, so the segment is closed.
      await cloud.run(produce(client, 'old', [0], batchOf(cloud, 512 * kib, [-1])))
      const readBytes = readBytesOf(cloud)
      await cloud.runUntil(() => readBytes() > 0, 30_000)
      const isDone = () => cloud.bytesOf(1, 'old') < 0.95 * sizeMib * mib
      return { isDone, doneBytes: () => readBytes() + (isDone() ? 0.9 * sizeMib * mib : 0) }
    },
  }
}

/** A partition moves to another log directory, which lies on the same disk. */
export function move(sizeMib: number): Background {
  return {
    cloud: { settings: ['log.dirs=/data,/other'] },
    async prepare(cloud) {
      await cloud.createTopic('old', 1)
      await fill(cloud, sizeMib * mib)
    },
    async begin(cloud) {
      const path = cloud.bytesOf(1, 'old') > 0 ? '/other' : '/data'
      const client = await cloud.run(cloud.connect(1))
      const readBytes = readBytesOf(cloud)
      const dirs = [{ path, topics: [{ name: 'old', partitions: [0] }] }]
      const { results } = await cloud.run(client.request(apis.AlterReplicaLogDirs, 2, { dirs }))
      assert(results[0]!.partitions[0]!.errorCode === ErrorCode.NONE, 'the move begins')
      return { isDone: () => cloud.bytesOf(1, 'old', path) > 0, doneBytes: () => 2 * readBytes() }
    },
  }
}

/** The scrubber checks a log, with its own limit out of the way. */
export function scrub(sizeMib: number): Background {
  return {
    cloud: { settings: ['log.scrub.io.max.bytes.per.second=10000000000'] },
    async prepare(cloud) {
      await cloud.createTopic('old', 1, [1], { 'segment.bytes': String(32 * mib) })
      await fill(cloud, sizeMib * mib)
    },
    async begin(cloud) {
      let isDone = false
      const doneBytes = readBytesOf(cloud)
      const scrubbing = cloud.parts(1).logs.scrub()
      cloud.watch(scrubbing.then(() => (isDone = true)))
      return { isDone: () => isDone, doneBytes }
    },
  }
}

/** Node 3 has missed `sizeMib`, and returns. It is done when it is in the ISRs of these partitions. */
export function returningNode(partitionCount: number, sizeMib: number): Background {
  const leaders = [1, 2]
  return {
    cloud: { nodeCount: 3 },
    leaders,
    async prepare(cloud) {
      await cloud.createTopic('old', partitionCount, leaders)
      await cloud.stopNode(3)
      await cloud.simulation.runFor(1000)
      await fill(cloud, sizeMib * mib)
    },
    async begin(cloud) {
      cloud.watch(cloud.startNode(3))
      await cloud.runUntil(() => cloud.bytesOf(3, 'old') > 0, 30_000)
      return { isDone: () => cloud.isInSync('old'), doneBytes: () => cloud.bytesOf(3, 'old') }
    },
  }
}
