/** Whole nodes with default settings on a cloud's capped disks, in virtual time. */

import type { NodeParts, RunningNode } from '../../../../src/broker/node/index.ts'
import type { MetadataImage, PartitionImage } from '../../../../src/control-plane/metadata/index.ts'
import { assert, type BrokerId } from '../../../../src/foundation/base/index.ts'
import { KafkaClient } from '../../../../src/foundation/network/index.ts'
import { type Platform, pause } from '../../../../src/foundation/platform/index.ts'
import { createLogger } from '../../../../src/foundation/telemetry/index.ts'
import { inlineThreads } from '../../../support/in-process/inline-threads.ts'
import { memberSettings, startMember } from '../../simulator/cluster/member.ts'
import { createSimulation, type DiskCaps, type SimulatedHost, type Simulation } from '../../simulator/platform/index.ts'

const gp3 = { bytesPerSecond: 125e6, operationsPerSecond: 3000, latencyUs: 800, burstUs: 100_000 }
const p10 = { bytesPerSecond: 100e6, operationsPerSecond: 500, latencyUs: 3000, burstUs: 100_000 }
const slow = { ...gp3, bytesPerSecond: 40e6 }

/** AWS's gp3, Azure's P10, a third of gp3's bytes, and a local SSD. A strict disk allows no burst. */
export const disks = {
  gp3,
  'gp3-strict': { ...gp3, burstUs: 0 },
  p10,
  'p10-strict': { ...p10, burstUs: 0 },
  slow,
  'slow-strict': { ...slow, burstUs: 0 },
  'few-operations': { ...slow, operationsPerSecond: 200 },
  local: { bytesPerSecond: 1000e6, operationsPerSecond: 100_000, latencyUs: 100, burstUs: 0 },
} satisfies Record<string, DiskCaps>

export interface CloudOptions {
  /** gp3 by default. */
  readonly disk?: keyof typeof disks
  readonly nodeCount?: 1 | 3
  readonly threadCount?: number
  /** 16 by default, as in `rookery start`. */
  readonly poolThreads?: number
  readonly settings?: readonly string[]
  readonly seed?: number
  /** Prints the nodes' logs. */
  readonly logs?: boolean
  /** Prints the work of each disk, and the application's latency, at this interval. */
  readonly timelineMs?: number
}

export class Cloud {
  readonly simulation: Simulation
  readonly ids: readonly number[]
  /** The machine of all clients. */
  readonly clients: Platform
  /** Each ISR that shrank and each leader that moved, as node 1 saw them. */
  readonly upsets: string[] = []
  /** Latencies since the last line of the timeline. */
  readonly recentMs: number[] = []
  readonly #options: CloudOptions
  readonly #nodes = new Map<number, RunningNode>()
  readonly #parts = new Map<number, NodeParts>()
  readonly #topicNames: string[] = []
  #failure: Error | undefined

  private constructor(options: CloudOptions) {
    this.#options = options
    this.simulation = createSimulation({ seed: options.seed ?? 1, tracing: 'none' })
    this.ids = options.nodeCount === 3 ? [1, 2, 3] : [1]
    this.clients = this.simulation.host('clients').platform
    const { network } = this.simulation
    network.splitShare = 0
    network.latencyUs = [200, 300]
    network.windowBytes = 8 * 2 ** 20
    for (const id of this.ids) {
      const host = this.host(id)
      host.disk.callUs = host.disk.syncUs = [50, 100]
      host.poolThreads = options.poolThreads ?? 16
    }
    this.useDisk(options.disk ?? 'gp3')
  }

  static async start(options: CloudOptions): Promise<Cloud> {
    const cloud = new Cloud(options)
    await cloud.run(Promise.all(cloud.ids.map((id) => cloud.startNode(id))))
    let seen = cloud.image
    cloud.simulation.checkAfterEachEvent(() => {
      if (cloud.#failure !== undefined) throw cloud.#failure
      if (cloud.image !== seen) cloud.#noteUpsets(seen)
      seen = cloud.image
    })
    if (options.timelineMs !== undefined) void cloud.#printTimeline(options.timelineMs)
    return cloud
  }

  get image(): MetadataImage {
    return this.parts(1).coordination.image
  }

  get nowMs(): number {
    return this.simulation.nowMs
  }

  get caps(): DiskCaps {
    return this.cache(1).queue.caps
  }

  host(id: number): SimulatedHost {
    return this.simulation.host(`n${id}`)
  }

  cache(id: number) {
    return this.host(id).disk.cache!
  }

  parts(id: number): NodeParts {
    return this.#parts.get(id)!
  }

  counter(id: number, name: string): number {
    return this.#nodes.get(id)!.metrics.counter(name).value
  }

  partitions(topic: string): readonly PartitionImage[] {
    return this.image.topics.byName(topic)!.partitions
  }

  isInSync(topic: string): boolean {
    return this.partitions(topic).every(({ isr }) => isr.length === this.ids.length)
  }

  /** Bytes of the record files of a topic in one log directory. */
  bytesOf(id: number, topic: string, directory = '/data'): number {
    const { disk } = this.host(id)
    const paths = this.partitions(topic).flatMap((_, index) => disk.filesUnder(`${directory}/${topic}-${index}`))
    return paths.reduce((sum, path) => sum + (path.endsWith('.log') ? disk.file('size', path, false).sizeBytes : 0), 0)
  }

  /** Drops a topic from every page cache. */
  evict(topic: string): void {
    for (const id of this.ids) {
      const { disk } = this.host(id)
      for (const directory of ['/data', '/other']) {
        for (const index of this.partitions(topic).keys()) disk.evict(`${directory}/${topic}-${index}`)
      }
    }
  }

  useDisk(name: keyof typeof disks): void {
    for (const id of this.ids) this.host(id).capDisk(disks[name])
  }

  /** Sets the round trip between any two nodes. */
  useDistance(roundTripMs: number): void {
    for (const from of this.ids) {
      for (const to of this.ids) this.simulation.network.delay(`n${from}`, `n${to}`, roundTripMs / 2)
    }
  }

  async startNode(id: number): Promise<void> {
    const { threadCount = 1, settings = [], logs } = this.#options
    const host = this.host(id)
    const node = await startMember(host, [...memberSettings(id, { brokerIds: this.ids }), ...settings], (platform) => ({
      ...(logs && { logger: this.#loggerOf(id) }),
      poolThreads: host.poolThreads,
      dataThreads: { count: threadCount, threads: inlineThreads(platform, { delayMs: () => 0.05 }) },
      onAssembled: (parts) => this.#parts.set(id, parts),
    }))
    this.#nodes.set(id, node)
    this.watch(node.ended)
  }

  async stopNode(id: number): Promise<void> {
    await this.run(this.#nodes.get(id)!.stop())
    this.host(id).kill()
  }

  /** Every node has a replica of each partition. The `leaders` take turns. */
  async createTopic(name: string, count: number, leaders = this.ids, configs: Record<string, string> = {}) {
    const replicasOf = (index: number) => [...new Set([leaders[index % leaders.length]!, ...this.ids])] as BrokerId[]
    const assignments = new Map(Array.from({ length: count }, (_, index) => [index, replicasOf(index)]))
    const topic = { name, partitionCount: -1, replicationFactor: -1, assignments }
    const request = { ...topic, configs: new Map(Object.entries(configs)) }
    const [result] = await this.run(this.parts(1).coordination.admin.createTopics([request], { timeoutMs: 20_000 }))
    assert(result?.ok === true, `topic ${name} is created`)
    this.#topicNames.push(name)
    await this.simulation.runFor(500)
  }

  connect(id: number): Promise<KafkaClient> {
    const target = { platform: this.clients, host: `n${id}`, port: 9092, clientId: 'test', timeoutMs: 120_000 }
    return KafkaClient.connect(target)
  }

  sleep(ms: number): Promise<void> {
    return pause(this.clients.timers, ms)
  }

  run<T>(work: Promise<T>): Promise<T> {
    return this.simulation.run(work, { maxVirtualMs: 120_000 })
  }

  /** Runs until `isDone`, or for `maxMs`. Returns the time that it took. */
  async runUntil(isDone: () => boolean, maxMs: number): Promise<number> {
    const startMs = this.nowMs
    while (!isDone() && this.nowMs - startMs < maxMs) await this.simulation.runFor(20)
    return this.nowMs - startMs
  }

  /** An error of `work` ends the run. */
  watch(work: Promise<unknown>): void {
    work.catch((error: Error) => {
      this.#failure ??= error
    })
  }

  #loggerOf(id: number) {
    const clock = { now: () => Math.floor(this.nowMs) }
    return createLogger({ level: 'info', destination: process.stdout, format: 'human', name: `n${id}`, clock })
  }

  #noteUpsets(before: MetadataImage): void {
    for (const name of this.#topicNames) {
      for (const [index, old] of before.topics.byName(name)?.partitions.entries() ?? []) {
        const { leader, isr } = this.partitions(name)[index]!
        if (leader !== old.leader) this.upsets.push(`${name}-${index} moved from ${old.leader} to ${leader}`)
        else if (old.isr.some((id) => !isr.includes(id))) this.upsets.push(`${name}-${index} shrank to ${isr}`)
      }
    }
  }

  async #printTimeline(intervalMs: number): Promise<never> {
    for (;;) {
      const before = this.ids.map((id) => ({ ...this.cache(id).queue.counts }))
      await this.sleep(intervalMs)
      const work = this.ids.map((id, i) => {
        const rate = (key: keyof (typeof before)[0], unit: number) =>
          (((this.cache(id).queue.counts[key] - before[i]![key]) * 1000) / intervalMs / unit).toFixed(0).padStart(4)
        return `n${id} reads ${rate('readBytes', 1e6)} writes ${rate('writtenBytes', 1e6)} MB/s ${rate('operations', 1)} op/s`
      })
      const sorted = this.recentMs.splice(0).sort((a, b) => a - b)
      const latency =
        sorted.length > 0 && `p50 ${sorted[sorted.length >> 1]!.toFixed(1)} max ${sorted.at(-1)!.toFixed(1)} ms`
      process.stdout.write(`${[`${(this.nowMs / 1000).toFixed(2)} s`, ...work, latency || ''].join(' | ')}\n`)
    }
  }
}
