import { readFileSync } from 'node:fs'
import { mkdtemp } from 'node:fs/promises'
import { join } from 'node:path'
import { createRealThreads } from '../../src/foundation/platform/index.ts'
import type { Settings } from '../../test/support/processes/broker-process.ts'
import type { ClusterOptions } from '../../test/support/processes/cluster-processes.ts'
import { freePorts } from '../../test/support/processes/free-ports.ts'
import { createAuthority } from '../../test/support/security/certificates.ts'
import { UsageError } from '../flags.ts'
import type { LoadJob } from '../load/load.ts'
import { type BrokerName, MeteredCluster } from '../rig/metered-cluster.ts'

export interface BrokersOptions {
  readonly directory: string
  /** Rookery's checkout; this one when left out. */
  readonly checkout?: string
  readonly profileDirectory?: string | undefined
  /** Gives the folder of Kafka's jars. Called only when they are needed. */
  readonly kafkaJars: () => string
  /** In clusters of these sizes, each node gets a TLS listener, over which it also replicates. Needs openssl. */
  readonly tlsNodeCounts: readonly number[]
  /** Rookery's `data.threads`; its default when left out. */
  readonly dataThreads?: number | undefined
  /** Further settings of Rookery. */
  readonly settings?: Settings
}

/** Both brokers get these. They remove the files of a deleted topic at once, and start a group without delay. */
export const sharedSettings = {
  'log.initial.task.delay.ms': '100',
  'log.segment.delete.delay.ms': '100',
  'group.initial.rebalance.delay.ms': '0',
}

/** Both brokers prefer this cipher. */
const ciphers = 'TLS_AES_256_GCM_SHA384'

/** Starts each broker when it is first needed, and keeps it. So a JVM compiles most of its code once for all rows. */
export class Brokers implements AsyncDisposable {
  readonly #options: BrokersOptions
  readonly #running = new Map<string, MeteredCluster>()
  /** The port and the client's options for each node's TLS listener, by its plain port. */
  readonly #secure = new Map<number, { readonly port: number; readonly tls: NonNullable<LoadJob['tls']> }>()

  constructor(options: BrokersOptions) {
    this.#options = options
  }

  get dataThreads(): number | undefined {
    return this.#options.dataThreads
  }

  async get(name: BrokerName, nodeCount: number): Promise<MeteredCluster> {
    const key = `${name} ${nodeCount}`
    if (!this.#running.has(key)) this.#running.set(key, await this.#start(name, nodeCount))
    return this.#running.get(key)!
  }

  /** The TLS listeners of the nodes with these plain ports. */
  overTls(ports: readonly number[]): Pick<LoadJob, 'port' | 'tls'> {
    const listeners = ports.map((port) => this.#secure.get(port)!)
    return { port: listeners.map(({ port }) => port), tls: listeners[0]!.tls }
  }

  /** Stops the brokers whose node count is not in `nodeCounts`. */
  async keepOnly(nodeCounts: readonly number[]): Promise<void> {
    for (const [key, broker] of this.#running) {
      if (nodeCounts.includes(broker.nodes.length)) continue
      this.#running.delete(key)
      await broker[Symbol.asyncDispose]()
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.keepOnly([])
  }

  async #start(name: BrokerName, nodeCount: number): Promise<MeteredCluster> {
    const { checkout, profileDirectory, kafkaJars, dataThreads, tlsNodeCounts } = this.#options
    if (name === 'Floor') return await MeteredCluster.floor()
    const options = {
      nodeCount,
      config: sharedSettings,
      ...(tlsNodeCounts.includes(nodeCount) && (await this.#tlsListeners(nodeCount))),
    }
    if (name === 'Kafka') return await MeteredCluster.kafka(kafkaJars(), options)
    const config = { ...sharedSettings, ...threadSettings(dataThreads), ...this.#options.settings }
    return await MeteredCluster.rookery({ ...options, checkout, config }, profileDirectory)
  }

  async #tlsListeners(nodeCount: number): Promise<ClusterOptions> {
    const ports = await freePorts(nodeCount)
    const authority = createAuthority(await mkdtemp(join(this.#options.directory, 'tls-')), 'ca')
    const tls = { ca: readFileSync(authority.file, 'utf8'), ciphers }
    const stores = {
      'ssl.keystore.type': 'PEM',
      'ssl.keystore.location': authority.issue('broker').keyStoreFile,
      'ssl.truststore.type': 'PEM',
      'ssl.truststore.location': authority.file,
      ...(nodeCount > 1 && { 'inter.broker.listener.name': 'SSL' }),
    }
    return {
      forNode: (id, cluster) => {
        const port = ports[id - 1]!
        this.#secure.set(cluster.ports[id - 1]!.client, { port, tls })
        return { config: { ...stores, listeners: `${cluster.listeners(id)},SSL://127.0.0.1:${port}` } }
      },
    }
  }
}

/** For `--threads`. A node that can't use them would go on with one thread, and its figures would have a wrong name. */
export function threadSettings(count: number | undefined): Settings {
  if (count === undefined) return {}
  if (count === 1 || createRealThreads().canGiveSockets) return { 'data.threads': count }
  throw new UsageError(
    `--threads ${count}: Node ${process.version} cannot pass sockets to threads, so only 1 is allowed`,
  )
}
