/** Simulated nodes that a test starts one by one, each time with any settings, and that may refuse to start. */
import { expect } from 'vitest'
import type { NodeParts, RunningNode } from '../../../../src/broker/node/index.ts'
import { rejoinQuorum, rescueQuorum } from '../../../../src/broker/node/rescue/index.ts'
import type { PartitionImage } from '../../../../src/control-plane/metadata/index.ts'
import type { BrokerId } from '../../../../src/foundation/base/index.ts'
import { KafkaClient } from '../../../../src/foundation/network/index.ts'
import { produceBatch } from '../../../support/clients/producing.ts'
import { inlineThreads } from '../../../support/in-process/inline-threads.ts'
import { type Line, recorder } from '../../../unit/control-plane/coordination/control-planes.ts'
import { simulatedNode } from '../node/server.ts'
import { createSimulation, type Simulation } from '../platform/index.ts'
import { memberSettings, startMember } from './member.ts'
import { SimulatedZooKeeper } from './zookeeper.ts'

export interface HandRunOptions {
  /** Nodes 1, 2 and 3 by default. */
  readonly brokerIds?: readonly number[]
  /** The brokers by default. */
  readonly voterIds?: readonly number[]
  readonly usesZooKeeper?: boolean
  readonly threadCount?: number
  readonly settings?: readonly string[]
  readonly seed?: number
}

interface Run {
  readonly stopping: AbortController
  node?: RunningNode
  parts?: NodeParts
  error?: Error
}

const limit = { timeoutMs: 20_000 }

export class HandRunCluster {
  readonly simulation: Simulation
  readonly lines: Line[] = []
  readonly ids: readonly number[]
  /** Of the first start. */
  clusterId = ''
  emptyZooKeeper = (): void => undefined
  zookeeper: SimulatedZooKeeper | undefined
  readonly #options: HandRunOptions
  readonly #brokerIds: readonly number[]
  readonly #voterIds: readonly number[]
  readonly #runs = new Map<number, Run>()

  private constructor(options: HandRunOptions) {
    this.simulation = createSimulation({ seed: options.seed ?? 1, tracing: 'none' })
    this.#options = options
    this.#brokerIds = options.brokerIds ?? [1, 2, 3]
    this.#voterIds = options.voterIds ?? this.#brokerIds
    this.ids = [...new Set([...this.#brokerIds, ...this.#voterIds])]
  }

  static async start(options: HandRunOptions = {}): Promise<HandRunCluster> {
    const cluster = new HandRunCluster(options)
    if (options.usesZooKeeper) cluster.zookeeper = await SimulatedZooKeeper.start(cluster.simulation)
    cluster.emptyZooKeeper = cluster.zookeeper?.ensemble.backUp() ?? cluster.emptyZooKeeper
    await cluster.serve(cluster.ids)
    cluster.clusterId = cluster.parts.logs.clusterId
    return cluster
  }

  host(id: number) {
    return this.simulation.host(`n${id}`)
  }

  /** Undefined unless the node serves. */
  node(id: number): RunningNode | undefined {
    const run = this.#runs.get(id)
    return run?.error === undefined ? run?.node : undefined
  }

  /** The message with which the node's last run refused to start, or ended. */
  refusalOf(id: number): string | undefined {
    return this.#runs.get(id)?.error?.message
  }

  /** The parts of the first broker that serves. */
  get parts(): NodeParts {
    return this.#runs.get(this.#brokerIds.find((id) => this.node(id))!)!.parts!
  }

  /** Undefined unless the node is a broker that runs. */
  partsOf(id: number): NodeParts | undefined {
    return this.#runs.get(id)?.parts
  }

  partition(topic: string): PartitionImage {
    return this.parts.coordination.image.topics.byName(topic)!.partitions[0]!
  }

  /** The names in a node's log directory. */
  entries(id: number, pattern: RegExp): string[] {
    const names = (this.host(id).disk.list('/data') ?? []).map(({ name }) => name)
    return names.filter((name) => pattern.test(name)).sort()
  }

  /** Copies the znodes, or each node's `/metadata`. The result puts the copy back while the nodes are stopped. */
  copyMetadata(): () => void {
    if (this.zookeeper !== undefined) return this.zookeeper.ensemble.backUp()
    const copies = this.ids.map((id) => [this.host(id).disk, this.host(id).disk.snapshot()] as const)
    return () => {
      for (const [disk, copy] of copies) disk.rollBack(copy, '/data')
    }
  }

  settingsOf(id: number): string[] {
    const layout = { brokerIds: this.#brokerIds, voterIds: this.#voterIds, isDynamic: true, zookeeper: this.zookeeper }
    return [...memberSettings(id, layout), ...(this.#options.settings ?? [])]
  }

  /** Begins the starts, and returns at once. */
  launch(ids: readonly number[], settings: readonly string[] = []): void {
    for (const id of ids) {
      const run: Run = { stopping: new AbortController() }
      this.#runs.set(id, run)
      startMember(this.host(id), [...this.settingsOf(id), ...settings], (platform) => ({
        logger: recorder(this.lines, { node: id }),
        signal: run.stopping.signal,
        waitsForQuorum: true,
        dataThreads: { count: this.#options.threadCount ?? 1, threads: inlineThreads(platform, {}) },
        onAssembled: (parts) => {
          run.parts = parts
        },
      }))
        .then((node) => {
          run.node = node
          return node.ended
        })
        .catch((error: Error) => {
          run.error = error
        })
    }
  }

  async serve(ids: readonly number[], settings: readonly string[] = []): Promise<void> {
    this.launch(ids, settings)
    await this.until(() => ids.every((id) => this.node(id)) || ids.some((id) => this.refusalOf(id)))
    expect(ids.flatMap((id) => this.refusalOf(id) ?? [])).toEqual([])
    await this.simulation.runFor(2000)
  }

  async stop(ids: readonly number[]): Promise<void> {
    await this.simulation.run(Promise.all(ids.map((id) => this.node(id)?.stop())))
    this.kill(ids)
  }

  /** Runs `rookery quorum rescue --execute` on a stopped node. */
  rescue(id: number, request: Partial<Parameters<typeof rescueQuorum>[1]> = {}) {
    return this.simulation.run(rescueQuorum(this.#stopped(id), { survivors: [], execute: true, ...request }))
  }

  rejoin(id: number, epoch: number) {
    return this.simulation.run(rejoinQuorum(this.#stopped(id), { epoch, execute: true }))
  }

  #stopped(id: number) {
    const host = this.host(id)
    return simulatedNode(host.isUp ? host.platform : host.restart(), this.settingsOf(id))
  }

  /** As a power loss. */
  kill(ids: readonly number[]): void {
    for (const id of ids) {
      this.host(id).crash()
      this.#runs.delete(id)
    }
  }

  until(condition: () => boolean): Promise<void> {
    return this.simulation.runUntil(condition, { maxVirtualMs: 90_000 })
  }

  /** Creates a topic with one partition and one record. */
  async createTopic(name: string, replicas: readonly number[] = this.#brokerIds): Promise<void> {
    const assignments = new Map([[0, replicas as BrokerId[]]])
    const topic = { name, partitionCount: -1, replicationFactor: -1, assignments, configs: new Map() }
    const created = await this.simulation.run(this.parts.coordination.admin.createTopics([topic], limit))
    expect(created).toMatchObject([{ ok: true }])
    await this.simulation.runFor(500)
    expect(await this.produce(name)).toBe(0)
  }

  async deleteTopics(...names: string[]): Promise<void> {
    const requests = names.map((name) => ({ name }))
    const deleted = await this.simulation.run(this.parts.coordination.admin.deleteTopics(requests, limit))
    expect(deleted.every(({ ok }) => ok)).toBe(true)
    await this.simulation.runFor(500)
  }

  /** With acks=all. Resolves with the offset, which tells how many records the partition had. */
  async produce(topic: string): Promise<number> {
    const leaderOf = () => this.partition(topic).leader
    await this.until(() => this.node(leaderOf()) !== undefined)
    const timestamp = this.simulation.host('client').platform.clock.now()
    const records = [{ key: null, value: Buffer.from('tea'), timestamp }]
    return await this.withClient(leaderOf(), (client) => produceBatch(client, topic, 0, { records }))
  }

  async withClient<T>(id: number, use: (client: KafkaClient) => Promise<T>): Promise<T> {
    const { platform } = this.simulation.host('client')
    const target = { platform, host: `n${id}`, port: 9092, clientId: 'test', timeoutMs: 60_000 }
    const client = await this.simulation.run(KafkaClient.connect(target))
    return await this.simulation.run(use(client).finally(() => client.close()))
  }
}
