import type { NodeView } from '../../../broker/node/index.ts'
import { brokerClientOptions } from '../../../broker/node/index.ts'
import { Cluster, type ClusterOptions, ClusterUnreachableError } from '../../../client/engine/index.ts'
import { addressText, unlessAborted } from '../../../foundation/base/index.ts'
import type { Platform, Timer } from '../../../foundation/platform/index.ts'
import { consoleClientIdFor } from '../../../foundation/telemetry/index.ts'

const requestTimeoutMs = 5000
const workTimeoutMs = 25_000
const maxIdleClients = 4
const maxIdleMs = 30_000

/** The console's Kafka clients. Each call has its own, because a slow request holds up the others on its connection. */
export class ClientPool {
  readonly #node: NodeView
  readonly #platform: Platform
  /** Each with the timer that closes it, and the broker that it asks first. */
  readonly #idle = new Map<Cluster, { readonly timer: Timer; readonly home: string }>()

  constructor(node: NodeView, platform: Platform) {
    this.#node = node
    this.#platform = platform
  }

  async lend<T>(
    work: (cluster: Cluster) => Promise<T>,
    signal: AbortSignal,
    isolation: ClusterOptions['isolation'],
    /** The visitor whom the audit log names. Such a client is not kept. */
    user?: string,
  ): Promise<T> {
    const home = addressText(this.#access.address)
    const cluster = await this.#take(home, isolation, user)
    const { timers } = this.#platform
    const late = new AbortController()
    const timer = timers.set(workTimeoutMs, () =>
      late.abort(unreachable(`The cluster did not respond within ${workTimeoutMs / 1000} s`)),
    )
    try {
      const result = await unlessAborted(unlessAborted(work(cluster), signal), late.signal)
      cluster.forgetTopics()
      if (user !== undefined || this.#idle.size >= maxIdleClients) cluster.close()
      else this.#idle.set(cluster, { home, timer: timers.set(maxIdleMs, () => this.#remove(cluster).close()) })
      return result
    } catch (error) {
      cluster.close()
      throw error
    } finally {
      timer.cancel()
    }
  }

  /** Lent clients close when their signals abort. */
  close(): void {
    for (const cluster of this.#idle.keys()) this.#remove(cluster).close()
  }

  /** Looked up at each use: the console of `startCluster` moves from broker to broker. */
  get #access(): NonNullable<NodeView['brokerAccess']> {
    const { brokerAccess, config } = this.#node
    if (!config.roles.broker) throw unreachable('This node is only a controller: open the console of a broker')
    if (brokerAccess === undefined) throw unreachable('This node is not serving clients at the moment')
    return brokerAccess
  }

  async #take(home: string, isolation: ClusterOptions['isolation'], user: string | undefined): Promise<Cluster> {
    const level = isolation === 'read_committed' ? 1 : 0
    for (const [cluster, idle] of this.#idle) {
      if (user === undefined && idle.home === home && cluster.isolationLevel === level) return this.#remove(cluster)
    }
    return await Cluster.connect({
      ...brokerClientOptions(this.#platform, () => this.#access),
      timeoutMs: requestTimeoutMs,
      clientId: consoleClientIdFor(user),
      isolation,
    })
  }

  #remove(cluster: Cluster): Cluster {
    this.#idle.get(cluster)?.timer.cancel()
    this.#idle.delete(cluster)
    return cluster
  }
}

function unreachable(message: string): ClusterUnreachableError {
  return new ClusterUnreachableError(message, { retriable: true })
}
