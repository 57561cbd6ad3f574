import { execFile } from 'node:child_process'
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { apis } from '../../src/foundation/protocol/index.ts'
import { accepted, connect } from '../../test/support/clients/requests.ts'
import { Load, type LoadJob, type ProduceLoad } from '../load/load.ts'
import { createTopic } from '../rig/create-topic.ts'
import type { BrokerName, MeteredCluster } from '../rig/metered-cluster.ts'
import { flushMessages, type SyncMode } from '../rig/side-by-side.ts'
import { sleep, until } from '../rig/waiting.ts'
import type { Brokers } from './brokers.ts'
import { defaultModes } from './columns.ts'

export interface Topic {
  /** Name, partition count and the leaders' ports. */
  readonly target: Pick<LoadJob, 'topic' | 'partitions'> & { readonly port: readonly number[] }
  /** By partition. */
  endOffsets: readonly number[]
  /** Estimated size of one replica of all partitions. */
  sizeBytes: number
}

/** Deleting a topic spares the disk its writeback. A topic with many partitions is kept longer, since it is slow to create. */
const maxPartitionBytes = 16e6
const maxTopicBytes = 4e9

const idleWindowMs = 60
/** Less than two ticks of the kernel's accounting. */
const maxIdleCpuSeconds = 0.015
const maxIdleWaitMs = 2000

const run = promisify(execFile)

/** One broker in one sync mode, with its topics, for the time of one row. */
export class Side {
  static #topicCount = 0
  readonly name: BrokerName
  readonly mode: SyncMode
  readonly broker: MeteredCluster
  readonly brokers: Brokers
  #topic: Topic | undefined
  #backlog: Topic | undefined

  constructor(name: BrokerName, mode: SyncMode, broker: MeteredCluster, brokers: Brokers) {
    this.name = name
    this.mode = mode
    this.broker = broker
    this.brokers = brokers
  }

  /** The topic to produce to. Each partition has a record already, so that no run measures the creation of files. */
  async topic(partitions: number): Promise<Topic> {
    if (this.#topic !== undefined) return this.#topic
    const produce = { recordBytes: 1, batchBytes: 1, acks: -1, connections: 1, inFlight: 1, maxBytes: 0 }
    const topic = await this.#create(partitions)
    this.#topic = topic
    const load = new Load({ ...topic.target, produce: { ...produce, partitionsPerRequest: partitions }, warmUpMs: 0 })
    topic.endOffsets = (await load.run()).acknowledged
    return topic
  }

  /** A second topic with `sizeBytes` of records, to fetch from. */
  async backlog(partitions: number, sizeBytes: number, shape: Partial<ProduceLoad> = {}): Promise<Topic> {
    if (this.#backlog !== undefined) return this.#backlog
    const topic = await this.#create(partitions)
    const produce = {
      recordBytes: 100,
      batchBytes: 2 ** 17,
      acks: -1,
      connections: 4,
      inFlight: 5,
      maxBytes: sizeBytes,
      ...shape,
    }
    topic.endOffsets = (await new Load({ ...topic.target, produce, warmUpMs: 0 }).run()).acknowledged
    this.#backlog = topic
    await this.settle()
    return topic
  }

  /** Drops the topic's segments from the page cache. They must be synced. Needs GNU dd. */
  async evict({ target }: Topic): Promise<void> {
    for (const directory of await this.#directoriesOf(target.topic)) {
      const segments = (await readdir(directory)).filter((name) => name.endsWith('.log'))
      for (const name of segments) await run('dd', [`if=${join(directory, name)}`, 'iflag=nocache', 'count=0'])
    }
  }

  /** Notes what a run has added to a topic. Throws unless the logs grew by exactly the acknowledged records. */
  async confirm(topic: Topic, acknowledged: number, recordBytes: number): Promise<void> {
    const endOffsets = await endOffsetsOf(topic)
    const added = endOffsets.reduce((sum, offset, partition) => sum + offset - topic.endOffsets[partition]!, 0)
    if (added !== acknowledged) {
      throw new Error(`${this.name} acknowledged ${acknowledged} records, and its logs grew by ${added}`)
    }
    topic.endOffsets = endOffsets
    topic.sizeBytes += added * recordBytes
  }

  /** Deletes the topic if it has grown large. */
  async trim(): Promise<void> {
    const topic = this.#topic
    if (topic === undefined) return
    const maxBytes = Math.min(maxTopicBytes, maxPartitionBytes * topic.target.partitions)
    if (topic.sizeBytes * this.broker.nodes.length < maxBytes) return
    this.#topic = undefined
    await this.#delete(topic)
  }

  /** Waits for the broker's background work and for the kernel's writeback, so that neither falls into the next run. */
  async settle(): Promise<void> {
    await this.trim()
    await this.idle()
    await run('sync', process.platform === 'linux' ? ['-f', this.broker.nodes[0]!.logDirectory] : [])
  }

  /** Waits for the broker's background work. */
  async idle(): Promise<void> {
    for (const deadlineMs = performance.now() + maxIdleWaitMs; performance.now() < deadlineMs;) {
      await this.broker.begin()
      await sleep(idleWindowMs)
      if ((await this.broker.end()).cpuSeconds < maxIdleCpuSeconds * this.broker.nodes.length) break
    }
  }

  async deleteTopics(): Promise<void> {
    await this.#delete(this.#topic)
    await this.#delete(this.#backlog)
    this.#topic = undefined
    this.#backlog = undefined
  }

  async #create(partitions: number): Promise<Topic> {
    const topic = `bench-${Side.#topicCount++}`
    const replicas = this.broker.nodes.length
    const configs = {
      ...(this.mode !== defaultModes[this.name] && { 'flush.messages': flushMessages[this.mode] }),
      ...(replicas > 1 && { 'min.insync.replicas': '2' }),
    }
    const port = await createTopic(this.broker.port, topic, partitions, configs, replicas)
    return { target: { topic, partitions, port }, endOffsets: port.map(() => 0), sizeBytes: 0 }
  }

  /** Resolves when the files are gone. */
  async #delete(topic: Topic | undefined): Promise<void> {
    if (topic === undefined) return
    const name = topic.target.topic
    const client = await connect(this.broker.port)
    try {
      const body = { topicNames: [name], timeoutMs: 30_000 }
      await accepted('DeleteTopics', async () => (await client.request(apis.DeleteTopics, 4, body)).responses[0]!)
    } finally {
      client.close()
    }
    await until(async () => (await this.#directoriesOf(name)).length === 0, `${this.name} to remove ${name}`, 120_000)
  }

  async #directoriesOf(topic: string): Promise<string[]> {
    const directories: string[] = []
    for (const { logDirectory } of this.broker.nodes) {
      const names = (await readdir(logDirectory)).filter((name) => name.startsWith(`${topic}-`))
      directories.push(...names.map((name) => join(logDirectory, name)))
    }
    return directories
  }
}

async function endOffsetsOf({ target }: Topic): Promise<number[]> {
  const endOffsets: number[] = []
  for (const port of new Set(target.port)) {
    const partitions = target.port.flatMap((each, partitionIndex) =>
      each === port ? [{ partitionIndex, timestamp: -1n }] : [],
    )
    const client = await connect(port)
    const body = { replicaId: -1, isolationLevel: 0, topics: [{ name: target.topic, partitions }] }
    const { topics } = await client.request(apis.ListOffsets, 2, body).finally(() => client.close())
    for (const { partitionIndex, offset } of topics[0]!.partitions) endOffsets[partitionIndex] = Number(offset)
  }
  return endOffsets
}
