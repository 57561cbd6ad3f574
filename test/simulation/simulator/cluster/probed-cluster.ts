/** Whole nodes with default settings in virtual time, and a client that measures how long each fault stops writes. */
import { expect } from 'vitest'
import type { RunningNode } from '../../../../src/broker/node/index.ts'
import type { Coordination } from '../../../../src/control-plane/coordination/index.ts'
import type { BrokerId } from '../../../../src/foundation/base/index.ts'
import { KafkaClient } from '../../../../src/foundation/network/index.ts'
import { type Platform, pause } from '../../../../src/foundation/platform/index.ts'
import { produceBatch } from '../../../support/clients/producing.ts'
import { type Line, recorder } from '../../../unit/control-plane/coordination/control-planes.ts'
import { overriding } from '../node/overriding.ts'
import { ThreadDraws } from '../node/threads.ts'
import { createSimulation, type Simulation } from '../platform/index.ts'
import { type ClusterLayout, memberSettings, startMember } from './member.ts'
import { SimulatedZooKeeper } from './zookeeper.ts'

export const [dataPort, controlPort] = [9092, 9093]
export const voterIds = [1, 2, 3]
const defaultSeed = 31

interface ClusterOptions {
  readonly settings?: readonly string[]
  /** Adds broker 4, which has no vote. */
  readonly hasObserver?: boolean
  readonly hasThreads?: boolean
  readonly usesZooKeeper?: boolean
  readonly seed?: number
  /** False leaves the writing to the test. */
  readonly hasProbe?: boolean
}

/** Each broker leads one partition of 'orders', which a client writes to five times a second. */
export class ProbedCluster {
  readonly simulation: Simulation
  readonly lines: Line[] = []
  readonly #coordinations = new Map<number, Coordination>()
  readonly #nodes = new Map<number, { readonly node: RunningNode; readonly options: ClusterOptions & ClusterLayout }>()
  /** `caller>host:port` for each node that can't reach that port. */
  readonly #blocked = new Set<string>()
  /** By partition. */
  readonly #ackedAtMs: number[] = []
  #longestGapMs = 0

  private constructor(seed: number) {
    this.simulation = createSimulation({ seed })
  }

  static async start(options: ClusterOptions = {}): Promise<ProbedCluster> {
    const cluster = new ProbedCluster(options.seed ?? defaultSeed)
    const ids = options.hasObserver ? [...voterIds, 4] : voterIds
    const zookeeper = options.usesZooKeeper ? await SimulatedZooKeeper.start(cluster.simulation) : undefined
    const layout = { brokerIds: ids, voterIds, zookeeper }
    await cluster.simulation.run(Promise.all(ids.map((id) => cluster.#startNode(id, { ...options, ...layout }))))
    const replicasOf = (i: number) => [0, 1, 2].map((j) => ids[(i + j) % ids.length]!)
    await cluster.createTopic('orders', [...ids.keys()].map(replicasOf))
    if (options.hasProbe !== false) for (const partition of ids.keys()) void cluster.#write(partition)
    await cluster.simulation.runFor(3000)
    cluster.lines.length = 0
    return cluster
  }

  /** The newest image of any node. */
  get image() {
    return [...this.#coordinations.values()].map(({ image }) => image).sort((a, b) => b.index - a.index)[0]!
  }

  get fencedIds(): number[] {
    return [...this.image.cluster.brokers()].flatMap(({ brokerId, fenced }) => (fenced ? brokerId : []))
  }

  get controller(): number {
    return [...this.#coordinations.values()].find(({ image }) => image === this.image)!.state.controllerId!
  }

  /** The voters that are not the controller. */
  get followers(): [number, number] {
    return voterIds.filter((id) => id !== this.controller) as [number, number]
  }

  /** The logged fences by the controller, step backs and elections. */
  get events(): string[] {
    return this.lines.map(({ message }) => message).filter((text) => /fencing|stepped back|became the/.test(text))
  }

  get admin() {
    return this.#coordinations.get(1)!.admin
  }

  host(id: number) {
    return this.simulation.host(`n${id}`)
  }

  brokerStateOf(id: number) {
    return this.#coordinations.get(id)!.brokerState
  }

  leaderOf(topic: string, partition: number): number {
    return this.image.topics.byName(topic)!.partitions[partition]!.leader
  }

  async createTopic(name: string, replicas: readonly (readonly number[])[]): Promise<void> {
    const assignments = new Map(replicas.map((ids, i) => [i, ids as BrokerId[]]))
    const topic = { name, partitionCount: -1, replicationFactor: -1, configs: new Map(), assignments }
    await this.simulation.run(this.admin.createTopics([topic], { timeoutMs: 5000 }))
  }

  slowDisk(id: number, syncMs: number): void {
    this.host(id).disk.syncUs = [syncMs * 1000, syncMs * 1000]
  }

  cut(one: number, other: number): void {
    this.simulation.network.partition([`n${one}`], [`n${other}`])
  }

  async stop(...ids: number[]): Promise<void> {
    await this.simulation.run(Promise.all(ids.map((id) => this.#nodes.get(id)!.node.stop())))
    for (const id of ids) this.host(id).crash()
  }

  /** Resolves when the node serves. */
  async restart(id: number): Promise<void> {
    this.host(id).restart()
    await this.simulation.run(this.#startNode(id, this.#nodes.get(id)!.options))
  }

  block(id: number, ...ports: number[]): void {
    for (const caller of this.#coordinations.keys()) this.blockFor(caller, id, ...ports)
  }

  blockFor(caller: number, id: number, ...ports: number[]): void {
    for (const port of ports) this.#blocked.add(`${caller}>n${id}:${port}`)
  }

  /** Runs for `ms`, and returns the longest time that a partition went without an acknowledgement. */
  async longestGapIn(ms: number): Promise<number> {
    this.#longestGapMs = 0
    this.#ackedAtMs.fill(this.simulation.nowMs)
    await this.simulation.runFor(ms)
    return Math.max(this.#longestGapMs, this.simulation.nowMs - Math.min(...this.#ackedAtMs))
  }

  async expectRest(): Promise<void> {
    const { index } = this.image
    expect(await this.longestGapIn(6000)).toBeLessThan(500)
    expect(this.image.index).toBe(index)
  }

  async #startNode(id: number, options: ClusterOptions & ClusterLayout): Promise<void> {
    const { settings = [], hasThreads, seed = defaultSeed } = options
    const platform = this.#behindFirewalls(id, this.host(id).platform)
    const overrides = [...memberSettings(id, options), ...settings]
    const node = await startMember(this.host(id), overrides, () => ({
      platform,
      logger: recorder(this.lines, { node: id }),
      dataThreads: hasThreads ? new ThreadDraws(seed, `n${id}`).next(platform, {}) : undefined,
      onAssembled: ({ coordination }) => this.#coordinations.set(id, coordination),
    }))
    this.#nodes.set(id, { node, options })
  }

  /** Drops all that is sent to a blocked port. */
  #behindFirewalls(id: number, platform: Platform): Platform {
    const network = overriding(platform.network, {
      connect: async (target) => {
        const socket = await platform.network.connect(target)
        const isBlocked = () => this.#blocked.has(`${id}>${target.host}:${target.port}`)
        return overriding(socket, { write: (...input) => isBlocked() || socket.write(...input) })
      },
    })
    return { ...platform, network }
  }

  /** Follows a new leader at once, so that the gaps are those of the brokers. */
  async #write(partition: number): Promise<void> {
    const { platform } = this.simulation.host('client')
    this.#ackedAtMs[partition] = 0
    let pendingAt: number | undefined
    for (; ; await pause(platform.timers, 200)) {
      const leader = this.leaderOf('orders', partition)
      if (leader === pendingAt || leader < 0) continue
      pendingAt = leader
      void this.#writeOnce(platform, leader, partition)
        .catch(() => undefined)
        .then(() => {
          if (pendingAt === leader) pendingAt = undefined
        })
    }
  }

  async #writeOnce(platform: Platform, leader: number, partition: number): Promise<void> {
    const target = { host: `n${leader}`, port: dataPort }
    const client = await KafkaClient.connect({ platform, ...target, clientId: 'test', timeoutMs: 60_000 })
    const records = [{ key: null, value: Buffer.from('tea'), timestamp: platform.clock.now() }]
    await produceBatch(client, 'orders', partition, { records }).finally(() => client.close())
    this.#longestGapMs = Math.max(this.#longestGapMs, this.simulation.nowMs - this.#ackedAtMs[partition]!)
    this.#ackedAtMs[partition] = this.simulation.nowMs
  }
}
