import { addressText, UsageError } from '../base/index.ts'
import type { ClientSecurity } from '../network/index.ts'
import type { Platform } from '../platform/index.ts'
import { apis, ErrorCode, type MetadataResponse } from '../protocol/index.ts'
import { BrokerConnection, type ConnectionOptions } from './connection.ts'
import {
  AdvertisedAddressError,
  ClusterUnreachableError,
  connectionFaultText,
  expectNoError,
  RequestRefusedError,
  UnknownTopicError,
} from './errors.ts'
import { isConnectionFault, RetryState } from './retry-state.ts'

export interface ClusterOptions {
  readonly platform: Pick<Platform, 'network' | 'timers' | 'clock' | 'random'>
  /** `host:port,host:port` */
  readonly bootstrapServers: string
  /** Timeout of each request, and total timeout of a call with its retries. */
  readonly timeoutMs: number
  readonly security?: ClientSecurity | undefined
  /** Changes how one broker is reached. */
  readonly overridesFor?: (address: Address) => Partial<ConnectionOptions>
  /** Called while a transient failure is retried, once for each reason until it clears. */
  readonly onWaiting?: (reason: string) => void
  /** With `read_committed` a partition ends at its first open transaction, and aborted records are skipped. */
  readonly isolation?: 'read_uncommitted' | 'read_committed' | undefined
  readonly clientId?: string | undefined
}

export interface TopicMetadata {
  readonly name: string
  readonly isInternal: boolean
  /** In the order of their numbers. */
  readonly partitions: readonly PartitionMetadata[]
}

interface PartitionMetadata {
  readonly partition: number
  /** -1: none at the moment. */
  readonly leaderId: number
  readonly replicas: readonly number[]
  readonly isr: readonly number[]
  /** Replicas that are on no broker that is up. */
  readonly offlineReplicas: readonly number[]
}

/**
 * A client's view of a cluster: partition leaders and broker connections. Transient errors are retried with fresh metadata
 * until `timeoutMs` has passed.
 */
export class Cluster {
  readonly platform: ClusterOptions['platform']
  readonly timeoutMs: number
  /** As Fetch and ListOffsets number it: 1 is `read_committed`. */
  readonly isolationLevel: 0 | 1
  readonly #security: ClientSecurity | undefined
  readonly #addresses: readonly Address[]
  readonly #connections = new Map<string, Promise<BrokerConnection>>()
  /** By node id, as the last metadata told. */
  readonly #brokers = new Map<number, Address>()
  readonly #topics = new Map<string, TopicMetadata>()
  readonly #onWaiting: ((reason: string) => void) | undefined
  readonly #clientId: string | undefined
  readonly #told = new Set<string>()
  /** Addresses at which a broker has answered. */
  readonly #reached = new Set<string>()
  readonly #givenUp = new WeakSet<object>()
  readonly #overridesFor: ClusterOptions['overridesFor']
  readonly #options: ClusterOptions
  /** The connection that `any` returned last. */
  #lastUsed: { readonly key: string; readonly connection: BrokerConnection } | undefined
  #waits = true
  #isClosed = false

  /** Throws `ClusterUnreachableError` when no broker answers. */
  static async connect(options: ClusterOptions): Promise<Cluster> {
    const cluster = new Cluster(options)
    await cluster.any()
    return cluster
  }

  private constructor(options: ClusterOptions) {
    this.#options = options
    this.#clientId = options.clientId
    this.platform = options.platform
    this.#overridesFor = options.overridesFor
    this.timeoutMs = options.timeoutMs
    this.isolationLevel = options.isolation === 'read_committed' ? 1 : 0
    this.#addresses = parseBootstrapServers(options.bootstrapServers)
    this.#security = options.security
    this.#onWaiting = options.onWaiting
  }

  /** The same cluster over connections of its own, which the caller must close. */
  sibling(timeoutMs = this.timeoutMs): Cluster {
    const sibling = new Cluster({ ...this.#options, timeoutMs })
    for (const [nodeId, address] of this.#brokers) sibling.#brokers.set(nodeId, address)
    return sibling
  }

  /** A connection to any broker. */
  async any(): Promise<BrokerConnection> {
    if (this.#lastUsed?.connection.isOpen === true) return this.#lastUsed.connection
    const faults: string[] = []
    for (const address of this.#candidates()) {
      try {
        const connection = await this.#connection(address)
        this.#lastUsed = { key: addressText(address), connection }
        return connection
      } catch (error) {
        if (!isConnectionFault(error)) throw error
        faults.push(connectionFaultText(error))
      }
    }
    throw new ClusterUnreachableError([...new Set(faults)].join('; '), { retriable: true })
  }

  /** The broker that accepts topic changes. If the cluster hides its controller, any broker forwards them. */
  async controller(): Promise<BrokerConnection> {
    const { controllerId } = await this.refresh([])
    if (!this.#brokers.has(controllerId)) return await this.any()
    try {
      return await this.broker(controllerId)
    } catch (error) {
      // The controller has just gone down, and the metadata is stale.
      if (!isConnectionFault(error)) throw error
      return await this.any()
    }
  }

  /** Every broker's address, by node id, as the last metadata told. */
  get addresses(): ReadonlyMap<number, Address> {
    return this.#brokers
  }

  /** Every broker that the cluster knows. */
  async brokers(): Promise<readonly BrokerConnection[]> {
    await this.refresh([])
    return await Promise.all([...this.#brokers.keys()].map((nodeId) => this.broker(nodeId)))
  }

  /** Metadata of all topics, internal ones included, sorted by name. */
  async allTopics(): Promise<readonly TopicMetadata[]> {
    await this.refresh(null)
    return [...this.#topics.values()].sort((left, right) => (left.name < right.name ? -1 : 1))
  }

  /** Throws `RequestRefusedError` when there is no such topic. `create`: the broker may create it then. */
  async topic(name: string, options: { readonly create?: boolean } = {}): Promise<TopicMetadata> {
    return this.#topics.get(name) ?? (await this.retrying(() => this.#fetchTopic(name, options.create ?? false)))
  }

  /** The error for an unknown topic. It suggests the most similar name. */
  async unknownTopic(name: string): Promise<UnknownTopicError> {
    const { nearestOf } = await import('../config/index.ts')
    const nearest = nearestOf(
      name,
      (await this.allTopics()).map((topic) => topic.name),
    )
    return new UnknownTopicError(name, nearest)
  }

  /** The connection to the leader of a partition. */
  async leaderOf(topic: string, partition: number): Promise<BrokerConnection> {
    return await this.broker(await this.leaderIdOf(topic, partition))
  }

  async leaderIdOf(topic: string, partition: number): Promise<number> {
    const { partitions } = await this.topic(topic)
    const found = partitions[partition]
    if (found === undefined)
      throw new RequestRefusedError(`Partition ${topic}-${partition}`, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    if (found.leaderId < 0)
      throw new RequestRefusedError(`Partition ${topic}-${partition}`, ErrorCode.LEADER_NOT_AVAILABLE)
    return found.leaderId
  }

  async broker(nodeId: number): Promise<BrokerConnection> {
    return await this.#advertised(nodeId, this.#addressOf(nodeId))
  }

  /** For a broker that the metadata does not list, such as a fenced one. */
  async at(address: Address): Promise<BrokerConnection> {
    return await this.#connection(address)
  }

  /** A connection that no other call shares. The caller closes it. */
  async connectAlone(nodeId: number): Promise<BrokerConnection> {
    return await this.#advertised(nodeId, this.#addressOf(nodeId), (address) => this.#connect(address))
  }

  /** The broker that coordinates a group or a transactional id. */
  async coordinatorOf(key: string, kind: 'group' | 'transaction' = 'group'): Promise<BrokerConnection> {
    return await this.retrying(async () => {
      const connection = await this.any()
      const answer = await connection.call(apis.FindCoordinator, { key, keyType: kind === 'group' ? 0 : 1 })
      expectNoError(`Coordinator of ${kind} ${key}`, answer.errorCode, answer.errorMessage)
      return await this.#advertised(answer.nodeId, { host: answer.host, port: answer.port })
    })
  }

  /** Asks for metadata again: of these topics, or of all for null. */
  async refresh(names: readonly string[] | null): Promise<MetadataResponse> {
    const connection = await this.any()
    const topics = names === null ? null : names.map((name) => ({ name }))
    const metadata = await connection.call(apis.Metadata, { topics, allowAutoTopicCreation: false })
    if (names === null) this.#topics.clear() // the answer omits deleted topics
    this.#learn(metadata)
    return metadata
  }

  /** Retries `attempt` after transient failures. Throws the last failure at the timeout. */
  async retrying<T>(attempt: () => Promise<T>): Promise<T> {
    const retryState = this.retryState()
    for (;;) {
      try {
        const result = await attempt()
        retryState.reset()
        return result
      } catch (error) {
        await retryState.wait(error)
        this.forgetTopics()
      }
    }
  }

  /** Retry state for one operation. With `topicsWereThere`, a missing topic is waited for, since it may be recreated. */
  retryState({ topicsWereThere = false } = {}): RetryState {
    return new RetryState({
      clock: this.platform.clock,
      timers: this.platform.timers,
      timeoutMs: this.timeoutMs,
      told: this.#told,
      givenUp: this.#givenUp,
      onWaiting: this.#onWaiting,
      waits: () => this.#waits,
      topicsWereThere,
    })
  }

  /** Runs `work` on connections of its own, to the brokers known now, with a timeout of at most `timeoutMs`. */
  async withTimeout<T>(timeoutMs: number, work: (cluster: Cluster) => Promise<T>): Promise<T> {
    const other = this.sibling(Math.min(timeoutMs, this.timeoutMs))
    try {
      return await work(other)
    } finally {
      other.close()
    }
  }

  /** Drops the cached partition leaders. */
  forgetTopics(): void {
    this.#topics.clear()
  }

  /** From now on an unreachable broker fails a call at once, because the caller wants to exit. */
  stopWaiting(): void {
    this.#waits = false
  }

  /** Also stops pending calls from retrying or connecting, which would keep the command from ending. */
  close(): void {
    this.#isClosed = true
    this.#lastUsed = undefined
    this.stopWaiting()
    for (const connection of this.#connections.values()) {
      connection.then(
        (open) => open.close(),
        () => undefined, // it never opened
      )
    }
    this.#connections.clear()
  }

  /**
   * The addresses in the order in which `any` tries them. The one whose connection has just failed may be a dead machine,
   * which costs a whole timeout. Only advertised addresses that never worked are less promising.
   */
  #candidates(): Address[] {
    const rank = (address: Address): number => {
      const key = addressText(address)
      if (key === this.#lastUsed?.key) return 1
      return this.#addresses.includes(address) || this.#reached.has(key) ? 0 : 2
    }
    return [...this.#addresses, ...this.#brokers.values()].sort((left, right) => rank(left) - rank(right))
  }

  async #fetchTopic(name: string, create: boolean): Promise<TopicMetadata> {
    const connection = await this.any()
    const request = { topics: [{ name }], allowAutoTopicCreation: create }
    const metadata = await connection.call(apis.Metadata, request)
    this.#learn(metadata)
    const answer = metadata.topics.find((each) => each.name === name)
    // A missing topic is reported at once. Only a topic that was just created may take a moment to appear.
    const missing = answer?.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION && !create
    if (missing) throw await this.unknownTopic(name)
    expectNoError(`Topic ${name}`, answer?.errorCode ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    return this.#topics.get(name)!
  }

  #learn(metadata: MetadataResponse): void {
    this.#brokers.clear()
    for (const { nodeId, host, port } of metadata.brokers) this.#brokers.set(nodeId, { host, port })
    for (const { name, errorCode, isInternal, partitions } of metadata.topics) {
      if (name === null || errorCode !== 0) continue
      const known = partitions.map((each) => ({
        partition: each.partitionIndex,
        leaderId: each.leaderId,
        replicas: each.replicaNodes,
        isr: each.isrNodes,
        offlineReplicas: each.offlineReplicas,
      }))
      known.sort((left, right) => left.partition - right.partition)
      this.#topics.set(name, { name, isInternal, partitions: known })
    }
  }

  #addressOf(nodeId: number): Address {
    const address = this.#brokers.get(nodeId)
    if (address === undefined) throw new RequestRefusedError(`Broker ${nodeId}`, ErrorCode.LEADER_NOT_AVAILABLE)
    return address
  }

  async #advertised(
    nodeId: number,
    address: Address,
    open = (to: Address) => this.#connection(to),
  ): Promise<BrokerConnection> {
    const { clock } = this.platform
    const startMs = clock.monotonic()
    try {
      return await open(address)
    } catch (error) {
      // An address that has worked is not wrong.
      if (!isConnectionFault(error) || this.#reached.has(addressText(address))) throw error
      throw new AdvertisedAddressError(nodeId, addressText(address), error, clock.monotonic() - startMs)
    }
  }

  /** Concurrent callers share one connection to a broker. An untracked second one would never be closed. */
  async #connection(address: Address): Promise<BrokerConnection> {
    const key = addressText(address)
    for (;;) {
      const known = this.#connections.get(key)
      if (known === undefined) break
      const connection = await known.catch(() => undefined)
      if (connection?.isOpen === true) return connection
      if (this.#connections.get(key) === known) this.#connections.delete(key)
    }
    if (this.#isClosed) throw new ClusterUnreachableError('The command has ended', { retriable: false })
    const connecting = this.#connect(address)
    this.#connections.set(key, connecting)
    return await connecting
  }

  async #connect(address: Address): Promise<BrokerConnection> {
    const connection = await BrokerConnection.connect({
      ...address,
      security: this.#security,
      clientId: this.#clientId,
      platform: this.platform,
      timeoutMs: this.timeoutMs,
      ...this.#overridesFor?.(address),
    })
    this.#reached.add(addressText(address))
    return connection
  }
}

export interface Address {
  readonly host: string
  readonly port: number
}

/** Throws `UsageError` for a text that names no address. */
export function parseBootstrapServers(text: string): readonly Address[] {
  return text.split(',').map((part) => {
    const match = /^\s*(?:\[([0-9A-Fa-f:.%]+)\]|([^\s:[\]/]+))(?::(\d{1,5}))?\s*$/.exec(part)
    const host = match?.[1] ?? match?.[2]
    const port = Number(match?.[3] ?? 9092)
    if (host === undefined || port < 1 || port > 65_535) {
      throw new UsageError(`--bootstrap-server ${part}: expected host:port, such as localhost:9092`)
    }
    return { host, port }
  })
}
