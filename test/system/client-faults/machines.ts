import type { KafkaClient } from '../../../src/foundation/network/index.ts'
import { apis, ErrorCode } from '../../../src/foundation/protocol/index.ts'
import { until } from '../../support/condition.ts'
import { dataPort, hostOf, NamespaceNetwork } from '../../support/faults/namespace-network.ts'
import { StalledDisks } from '../../support/faults/stalled-disks.ts'
import { ClusterProcesses } from '../../support/processes/cluster-processes.ts'

export const nodeIds = [1, 2, 3]
export const bootstrapServers = nodeIds.map((id) => `${hostOf(id)}:${dataPort}`)

/** Three nodes with the settings of the cluster guide, each in its own network namespace. */
export class Machines {
  readonly network: NamespaceNetwork
  readonly #disk: StalledDisks
  readonly #cluster: ClusterProcesses
  /** Nodes that a fault has ended. A node that ends by itself stays down, and fails the run. */
  readonly #endedIds = new Set<number>()

  /** Resolves when all nodes serve. */
  static async create(folder: string): Promise<Machines> {
    const [network, disk] = [await NamespaceNetwork.create(), await StalledDisks.create(folder)]
    const config = {
      'default.replication.factor': 3,
      'min.insync.replicas': 2,
      'offsets.topic.num.partitions': 3,
      'transaction.state.log.num.partitions': 3,
    }
    return new Machines(network, disk, await ClusterProcesses.start({ network, disk, config }))
  }

  private constructor(network: NamespaceNetwork, disk: StalledDisks, cluster: ClusterProcesses) {
    this.network = network
    this.#disk = disk
    this.#cluster = cluster
  }

  start(id: number): Promise<void> {
    this.#endedIds.delete(id)
    return this.#cluster.launch(id).whenServing()
  }

  /** SIGKILL and SIGTERM resolve when the process has ended. */
  async signal(id: number, signal: 'SIGKILL' | 'SIGTERM' | 'SIGSTOP' | 'SIGCONT'): Promise<void> {
    const { program } = this.#cluster.node(id)
    program.kill(signal)
    if (signal === 'SIGSTOP' || signal === 'SIGCONT') return
    this.#endedIds.add(id)
    await program.ended()
  }

  async slowDownSyncs(id: number, slowMs: number): Promise<void> {
    this.#disk.stall(id, slowMs)
  }

  /** Ends every fault. */
  async repair(): Promise<void> {
    await this.network.heal()
    for (const id of nodeIds) {
      this.#disk.resume(id)
      await (this.#endedIds.has(id) ? this.start(id) : this.signal(id, 'SIGCONT'))
    }
  }

  /** `assignments` has the replicas of each partition, the leader first. */
  async createTopic(name: string, assignments: readonly number[][]): Promise<void> {
    const topic = {
      name,
      numPartitions: -1,
      replicationFactor: -1,
      assignments: assignments.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds })),
      configs: [],
    }
    const create = (client: KafkaClient) => client.request(apis.CreateTopics, 7, { topics: [topic], timeoutMs: 20_000 })
    const { errorCode, errorMessage } = (await this.ask(1, create)).topics[0]!
    if (errorCode !== ErrorCode.NONE) throw new Error(`Topic ${name} was not created: ${errorMessage}`)
  }

  /** The cluster as node `id` sees it. */
  async view(id: number) {
    const { brokers, controllerId, topics } = await this.ask(id, (client) =>
      client.request(apis.Metadata, 12, { topics: null }),
    )
    const isrs = topics.flatMap(({ partitions }) => partitions.map(({ isrNodes }) => isrNodes))
    return { controllerId, isInSync: [brokers, ...isrs].every(({ length }) => length === nodeIds.length) }
  }

  async untilInSync(): Promise<void> {
    for (const id of nodeIds) {
      const isInSync = async () => (await this.view(id).catch(() => undefined))?.isInSync === true
      await until(isInSync, `node ${id} sees all replicas in sync`, 120_000, 200)
    }
  }

  async ask<T>(id: number, question: (client: KafkaClient) => Promise<T>): Promise<T> {
    return await this.#cluster.with(id, question)
  }
}
