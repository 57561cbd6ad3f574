import { readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Uuid } from '../../src/foundation/base/index.ts'
import type { KafkaClient } from '../../src/foundation/network/index.ts'
import { apis, ErrorCode } from '../../src/foundation/protocol/index.ts'
import { connect } from '../support/clients/kafka-connection.ts'
import { until } from '../support/condition.ts'
import { Links } from '../support/faults/links.ts'
import { MemoryDisks } from '../support/faults/memory-disks.ts'
import type { DiskFault } from '../support/faults/node-faults.ts'
import { ProxiedNetwork } from '../support/faults/proxied-network.ts'
import type { BrokerProcess } from '../support/processes/broker-process.ts'
import { ClusterProcesses } from '../support/processes/cluster-processes.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { ClusterSecurity } from './security.ts'

export const nodeIds = [1, 2, 3] as const

/** A process of a node that ended, and whether it was to. */
export interface Ending {
  readonly id: number
  readonly exitCode: number | null
  readonly isExpected: boolean
  readonly output: string
}

/** What a node knows of a partition. */
export interface PartitionFacts {
  readonly partition: string
  /** -1: none. */
  readonly leaderId: number
  readonly leaderEpoch: number
  readonly isr: readonly number[]
}

interface ClusterOptions {
  /** A file system for each node, where the machine allows it. */
  readonly hasOwnDisks?: boolean
  /** See `ClusterSecurity`. Needs openssl. */
  readonly isSecured?: boolean | undefined
  /** Added to the settings of every node. */
  readonly settings?: Readonly<Record<string, string | number>>
  /** Added to the environment of every node. */
  readonly env?: Readonly<Record<string, string>>
}

/**
 * Three nodes in processes of their own, each broker and voter, with everything between them that can be broken: the links (both
 * listeners that nodes use among them are behind `Links`; clients have a third, which nothing is before), the disks
 * (through `node-faults.ts`, and file systems of their own where this machine lets us mount any) and the processes.
 */
export class FaultyCluster implements AsyncDisposable {
  readonly links: Links
  readonly folder: string
  /** Undefined unless the cluster is secured. Clients connect with `security?.of('app')`. */
  readonly security: ClusterSecurity | undefined
  /** Processes that ended, in order. */
  readonly endings: Ending[] = []
  /** Undefined: the nodes' folders are on the machine's own disk. */
  readonly #disks: MemoryDisks | undefined
  readonly #network: ProxiedNetwork
  readonly #processes: ClusterProcesses
  /** The nodes that are meant to run. */
  readonly #nodes = new Map<number, BrokerProcess>()
  /** Nodes that may end by themselves, as their disk fails. */
  readonly #mayEnd = new Set<number>()
  readonly #logs = new Map<number, string>()
  readonly #dispose: () => PromiseLike<void>

  /** All nodes, serving. */
  static async start({
    hasOwnDisks = false,
    isSecured = false,
    settings,
    env,
  }: ClusterOptions = {}): Promise<FaultyCluster> {
    const folder = await temporaryFolder()
    const security = isSecured ? await ClusterSecurity.create(join(folder.path, 'tls'), nodeIds) : undefined
    const links = new Links()
    const disk = hasOwnDisks ? await MemoryDisks.mount(folder.path, nodeIds) : undefined
    const network = await ProxiedNetwork.create(links, nodeIds)
    const processes = await ClusterProcesses.prepare({
      network,
      disk: disk ?? { forNode: (id) => ({ folder: join(folder.path, `node-${id}`, 'data') }) },
      // The voters change, so no setting names them.
      bootstrapIds: nodeIds,
      config: {
        'group.initial.rebalance.delay.ms': 0,
        'leader.imbalance.check.interval.seconds': 5,
        // Segments roll and the metadata log is cut off while the run lasts.
        'log.segment.bytes': 1024 * 1024,
        'log.cleaner.backoff.ms': 500,
        'metadata.log.max.record.bytes.between.snapshots': 16 * 1024,
        ...settings,
      },
      args: security?.args ?? [],
      nodeOptions: ['--import', join(import.meta.dirname, '../support/faults/node-faults.ts')],
      forNode: (id) => ({
        config: security?.settingsOf(id) ?? {},
        env: { ...env, FAULTS_FILE: faultsFile(folder.path, id) },
      }),
    })
    const cluster = new FaultyCluster(folder.path, links, disk, network, processes, security, async () => {
      await processes[Symbol.asyncDispose]()
      await links[Symbol.asyncDispose]()
      await disk?.unmount()
      await folder[Symbol.asyncDispose]()
    })
    try {
      await Promise.all(nodeIds.map((id) => cluster.launch(id).whenServing()))
      if (security !== undefined) await cluster.#grant(security)
      return cluster
    } catch (error) {
      await cluster[Symbol.asyncDispose]()
      throw error
    }
  }

  private constructor(
    folder: string,
    links: Links,
    disks: MemoryDisks | undefined,
    network: ProxiedNetwork,
    processes: ClusterProcesses,
    security: ClusterSecurity | undefined,
    dispose: () => PromiseLike<void>,
  ) {
    this.folder = folder
    this.links = links
    this.security = security
    this.#disks = disks
    this.#network = network
    this.#processes = processes
    this.#dispose = dispose
  }

  /** Where clients find each node, whether it runs or not. */
  get addresses(): ReadonlyMap<number, string> {
    return new Map(nodeIds.map((id) => [id, this.#processes.address(id)]))
  }

  get hasOwnDisks(): boolean {
    return this.#disks !== undefined
  }

  launch(id: number): BrokerProcess {
    const node = this.#processes.launch(id)
    this.#nodes.set(id, node)
    const { program } = node
    // Whatever ends it: who ends it on purpose takes it from the map first.
    void program.ended(2 ** 31 - 1).then(({ exitCode, output }) => {
      const isExpected = this.#nodes.get(id) !== node || this.#mayEnd.has(id)
      if (this.#nodes.get(id) === node) this.#nodes.delete(id)
      this.#logs.set(id, (this.#logs.get(id) ?? '') + program.stdout)
      this.endings.push({ id, exitCode, isExpected, output: output.slice(-20_000) })
    })
    return node
  }

  pid(id: number): number | undefined {
    return this.#nodes.get(id)?.program.pid
  }

  isRunning(id: number): boolean {
    return this.#nodes.has(id)
  }

  /** No effect when it doesn't run. */
  async kill(id: number): Promise<void> {
    await this.#take(id)?.kill()
  }

  /** Stops it as people do, by SIGTERM. That it doesn't stop in order is a fault, unless its disk is one. */
  async stop(id: number): Promise<void> {
    const outcome = await this.#take(id)?.stop()
    if (outcome === undefined || outcome.exitCode === 0 || this.#mayEnd.has(id)) return
    this.endings.push({ id, exitCode: outcome.exitCode, isExpected: false, output: outcome.output.slice(-20_000) })
  }

  signal(id: number, signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.#nodes.get(id)?.program.kill(signal)
  }

  /** Undefined heals. While its disk fails a node may end by itself. */
  async setDiskFault(id: number, fault: DiskFault | undefined): Promise<void> {
    if (fault?.code !== undefined) this.#mayEnd.add(id)
    await writeFile(faultsFile(this.folder, id), fault === undefined ? '' : JSON.stringify(fault))
  }

  /** The real thing: nothing more fits on the disk of the node, but for `freeBytes`. */
  async fillDisk(id: number, freeBytes: number): Promise<void> {
    this.#mayEnd.add(id)
    await this.#disks?.fill(this.#dataFolder(id), freeBytes)
  }

  async emptyDisk(id: number): Promise<void> {
    await this.#disks?.empty(this.#dataFolder(id))
  }

  /** From now on its end is a fault again. */
  expectToLast(id: number): void {
    this.#mayEnd.delete(id)
  }

  /** With a replica on each node, of which two have to have what is acknowledged. */
  async createTopic(
    name: string,
    partitionCount: number,
    configs: Readonly<Record<string, string>> = {},
  ): Promise<void> {
    const topic = {
      name,
      numPartitions: partitionCount,
      replicationFactor: nodeIds.length,
      assignments: [],
      configs: Object.entries({ 'min.insync.replicas': '2', ...configs }).map(([name, value]) => ({ name, value })),
    }
    const create = (client: KafkaClient) => client.request(apis.CreateTopics, 7, { topics: [topic], timeoutMs: 20_000 })
    const answer = await this.#ask(nodeIds[0], create, 30_000)
    const errorCode = answer.topics[0]?.errorCode
    if (errorCode !== ErrorCode.NONE) throw new Error(`Topic ${name} was not created: error ${errorCode}`)
  }

  /** What node `id` knows of the topics' partitions. Throws when it can't be asked. */
  async partitions(id: number, topics: readonly string[]): Promise<readonly PartitionFacts[]> {
    const asked = { topics: topics.map((name) => ({ name })) }
    const answer = await this.#ask(id, (client) => client.request(apis.Metadata, 12, asked))
    return answer.topics.flatMap(({ name, partitions }) =>
      partitions.map(({ partitionIndex, leaderId, leaderEpoch, isrNodes }) => ({
        partition: `${name}-${partitionIndex}`,
        leaderId,
        leaderEpoch,
        isr: [...isrNodes],
      })),
    )
  }

  /** Whether every node knows every partition of these topics with a leader and all replicas in sync. */
  async isInSync(topics: readonly string[]): Promise<boolean> {
    for (const id of nodeIds) {
      const partitions = await this.partitions(id, topics).catch(() => [])
      const isOne = ({ leaderId, isr }: PartitionFacts) => leaderId > 0 && isr.length === nodeIds.length
      if (partitions.length === 0 || !partitions.every(isOne)) return false
    }
    return true
  }

  // ---- security ----

  async #grant(security: ClusterSecurity): Promise<void> {
    const isGranted = (id: number) =>
      this.#ask(id, (ops) => security.grant(ops), 30_000).then(
        () => true,
        () => false,
      )
    // Through each node, so that each knows the users and the ACLs before clients come.
    for (const id of nodeIds) await until(() => isGranted(id), `node ${id} creates ACLs`)
  }

  /** Replaces the CA and all certificates. All nodes must serve. */
  async replaceCertificates(): Promise<void> {
    if (this.security === undefined) throw new Error('The cluster is not secured')
    const listenerCount = 3
    const reloads = () => nodeIds.map((id) => this.log(id).split('"certificates reloaded"').length)
    await this.security.replaceAuthority(async (step) => {
      const before = reloads()
      await step()
      await until(
        () => reloads().every((count, index) => count >= before[index]! + listenerCount),
        'all listeners reload',
      )
    })
  }

  // ---- the quorum ----

  /** The folder with which node `id` has a vote; undefined: it has none. Throws when nobody can be asked. */
  async voterDirectory(id: number): Promise<Uuid | undefined> {
    const topics = [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }]
    const answer = await this.#askAnybody((client) => client.request(apis.DescribeQuorum, 2, { topics }))
    const quorum = answer.topics[0]?.partitions[0]
    if (quorum?.errorCode !== ErrorCode.NONE) throw new Error(`The quorum is not described: error ${quorum?.errorCode}`)
    return quorum.currentVoters.find(({ replicaId }) => replicaId === id)?.replicaDirectoryId
  }

  /** The folder that node `id` has now. Throws while it has none. */
  async directory(id: number): Promise<Uuid> {
    const text = await readFile(join(this.#fromOutside(this.#dataFolder(id)), 'data', 'meta.properties'), 'utf8')
    const directoryId = /^directory\.id=(\S+)$/m.exec(text)?.[1]
    if (directoryId === undefined) throw new Error(`Node ${id} has no directory id`)
    return directoryId as Uuid
  }

  /** Throws when it is refused. */
  async removeVoter(voterId: number, voterDirectoryId: Uuid): Promise<void> {
    const request = { clusterId: null, voterId, voterDirectoryId }
    const answer = await this.#askAnybody((client) => client.request(apis.RemoveRaftVoter, 0, request))
    if (answer.errorCode !== ErrorCode.NONE) throw new Error(`No vote taken: ${answer.errorMessage}`)
  }

  /** Throws when it is refused. */
  async addVoter(voterId: number, voterDirectoryId: Uuid): Promise<void> {
    const listeners = [
      { name: 'CONTROLLER', host: '127.0.0.1', port: this.#network.ports[voterId - 1]!.controllerProxy },
    ]
    const request = { clusterId: null, timeoutMs: 5000, voterId, voterDirectoryId, listeners }
    const answer = await this.#askAnybody((client) => client.request(apis.AddRaftVoter, 1, request))
    if (answer.errorCode !== ErrorCode.NONE) throw new Error(`No vote given: ${answer.errorMessage}`)
  }

  /** The node gets an empty disk. It doesn't run. */
  async wipe(id: number): Promise<void> {
    await rm(join(this.#fromOutside(this.#dataFolder(id)), 'data'), { recursive: true, force: true })
  }

  /** The first that answers. */
  async #askAnybody<T>(question: (client: KafkaClient) => Promise<T>): Promise<T> {
    let failure: unknown
    for (const id of nodeIds) {
      try {
        return await this.#ask(id, question, 8000)
      } catch (error) {
        failure = error
      }
    }
    throw failure
  }

  async #ask<T>(id: number, question: (client: KafkaClient) => Promise<T>, timeoutMs = 3000): Promise<T> {
    const client = await connect(this.addresses.get(id)!, timeoutMs, this.security?.of('ops'))
    try {
      return await question(client)
    } finally {
      client.close()
    }
  }

  /** What a node has logged over all its runs, JSON lines. */
  log(id: number): string {
    return (this.#logs.get(id) ?? '') + (this.#nodes.get(id)?.program.stdout ?? '')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(nodeIds.map((id) => this.kill(id)))
    await this.#dispose()
  }

  #take(id: number): BrokerProcess | undefined {
    const node = this.#nodes.get(id)
    this.#nodes.delete(id)
    return node
  }

  /** As the node sees it. */
  #dataFolder(id: number): string {
    return this.#disks?.folder(id) ?? join(this.folder, `node-${id}`)
  }

  #fromOutside(path: string): string {
    return this.#disks?.fromOutside(path) ?? path
  }
}

function faultsFile(folder: string, id: number): string {
  return join(folder, `faults-${id}`)
}
