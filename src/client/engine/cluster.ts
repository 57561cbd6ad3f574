import { addressText, nearestOf, type TopicPartition, UsageError, unlessAborted } from '../../foundation/base/index.ts'
import { type ClientSecurity, FrameError, KafkaClientError } from '../../foundation/network/index.ts'
import {
  type ClientPlatform,
  NetworkError,
  pause,
  type Time,
  type Timer,
  within,
} from '../../foundation/platform/index.ts'
import { ErrorCode, type MetadataResponse } from '../../foundation/protocol/index.ts'
import { AwakeTime } from './awake-time.ts'
import { connectToBootstrap } from './bootstrap.ts'
import { askAnotherAfterMs, ClusterView, type CoordinatorRole, type Role } from './cluster-view.ts'
import { type BrokerCalls, BrokerConnection, type ConnectionOptions, defaultClientId } from './connection.ts'
import {
  AdvertisedAddressError,
  ClusterUnreachableError,
  expectNoError,
  RequestRefusedError,
  type UnconfirmedViewError,
  UnknownTopicError,
} from './errors.ts'
import type { TopicMetadata } from './known-topics.ts'
import type { Address } from './metadata-brokers.ts'
import { isConnectionError, RetryState, retryDelayAfter } from './retry-state.ts'
import { SecurityError } from './security-errors.ts'

export interface ClusterOptions {
  readonly platform: ClientPlatform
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
  /** For a service: it waits for a first broker, and for errors that a command reports at once. */
  readonly isService?: boolean | undefined
}

export type { Address, Role, TopicMetadata }

/** A shared connection, from the start of the attempt to open it. */
interface Link {
  readonly opening: Promise<BrokerConnection>
  readonly abort: AbortController
  connection?: BrokerConnection
}

/** Bounds of the pause between two questions about a silent broker. The pause grows with the silence. */
const minProbePauseMs = 150
const maxProbePauseMs = 1000
/** The shortest pause between two tries to reach a first broker. */
const reachPauseMs = 250
/** A broker is asked again on a new connection after a tenth of the timeout, and no sooner than this. */
const minSuspicionMs = 1000
const minAttemptMs = 5000

/**
 * A client's view of a cluster: partition leaders and broker connections. Transient errors are retried with fresh metadata
 * until `timeoutMs` has passed.
 */
export class Cluster {
  readonly platform: ClusterOptions['platform']
  /** The time of all timeouts and retries. With `isService` it leaves out the application's own blocking. */
  readonly awake: Time
  readonly timeoutMs: number
  /** One attempt gets a third of the time, so that a connection that has broken silently leaves time for a retry. */
  readonly attemptMs: number
  readonly isService: boolean
  readonly clientId: string
  /** As Fetch and ListOffsets number it: 1 is `read_committed`. */
  readonly isolationLevel: 0 | 1
  readonly #security: ClientSecurity | undefined
  readonly #addresses: readonly Address[]
  /** By address and purpose. */
  readonly #links = new Map<string, Link>()
  /** Silent connections that were replaced. Their pending calls may still be answered. */
  readonly #retired = new Set<BrokerConnection>()
  /** Attempts of `connectAlone` that are under way. */
  readonly #attempts = new Set<AbortController>()
  readonly #view: ClusterView
  readonly #onWaiting: ((reason: string) => void) | undefined
  readonly #told = new Set<string>()
  /** Addresses at which a broker has answered. */
  readonly #reached = new Set<string>()
  /** Addresses whose last attempt to connect has timed out. The next one gets the whole timeout instead of `attemptMs`. */
  readonly #slow = new Set<string>()
  readonly #givenUp = new WeakSet<object>()
  readonly #overridesFor: ClusterOptions['overridesFor']
  readonly #options: ClusterOptions
  #waits = true
  #isClosed = false

  /** Throws `ClusterUnreachableError` when no broker answers: at once, or with `isService` after `timeoutMs`. */
  static async connect(options: ClusterOptions, signal?: AbortSignal): Promise<Cluster> {
    const cluster = new Cluster(options)
    try {
      const reaching: Promise<unknown> = cluster.isService ? cluster.#reach() : cluster.any()
      await (signal === undefined ? reaching : unlessAborted(reaching, signal))
      return cluster
    } catch (error) {
      cluster.close()
      throw error
    }
  }

  private constructor(options: ClusterOptions) {
    this.#options = options
    this.clientId = options.clientId ?? defaultClientId
    this.platform = options.platform
    this.isService = options.isService === true
    const tickMs = Math.min(250, Math.max(10, options.timeoutMs / 10))
    this.awake = this.isService ? new AwakeTime(options.platform, tickMs) : options.platform
    this.#overridesFor = options.overridesFor
    this.timeoutMs = options.timeoutMs
    this.attemptMs = Math.min(this.timeoutMs, Math.max(minAttemptMs, Math.ceil(this.timeoutMs / 3)))
    this.isolationLevel = options.isolation === 'read_committed' ? 1 : 0
    this.#addresses = parseBootstrapServers(options.bootstrapServers)
    this.#view = new ClusterView({
      clock: options.platform.clock,
      timers: this.awake.timers,
      bootstrap: this.#addresses,
      reached: this.#reached,
      isClosed: () => this.#isClosed,
      connection: (address) => this.#connection(address),
      askAt: (address, ask) => this.#askAt(address, ask),
      retireAll: () => {
        for (const { connection } of this.#links.values()) if (connection !== undefined) this.#retire(connection)
      },
    })
    this.#security = options.security
    this.#onWaiting = options.onWaiting
  }

  /** The same cluster over connections of its own, which the caller must close. */
  sibling(timeoutMs = this.timeoutMs, clientId = this.clientId): Cluster {
    const sibling = new Cluster({ ...this.#options, timeoutMs, clientId })
    for (const [nodeId, address] of this.#view.brokers) sibling.#view.brokers.set(nodeId, address)
    sibling.#view.metadataBrokers.inherit(this.#view.metadataBrokers)
    return sibling
  }

  /** As the last metadata told. Null before that, and if the broker has none. */
  get clusterId(): string | null {
    return this.#view.clusterId
  }

  /** The number of responses that have entered the cache of topics. */
  get metadataResponses(): number {
    return this.#view.metadataResponses
  }

  /** A connection to any broker. */
  async any(): Promise<BrokerConnection> {
    const { current } = this.#view.metadataBrokers
    if (current?.connection.isOpen === true) return current.connection
    return await this.askAny(async (connection) => connection)
  }

  /** Runs `ask` on any broker, and on further ones while it gets no response. So `ask` must be harmless to repeat. */
  async askAny<T>(ask: (connection: BrokerConnection) => Promise<T>, silenceMs = askAnotherAfterMs): Promise<T> {
    return (await this.#view.askAny(ask, silenceMs)).value
  }

  /** Like `askAny`. After a refusal, the next question goes to another broker. */
  async askWilling<T extends { readonly errorCode: number } | undefined>(
    ask: (connection: BrokerConnection) => Promise<T>,
  ): Promise<T> {
    return (await this.#view.askWilling(ask)).value
  }

  /** The broker that accepts topic changes. If the cluster hides its controller, any broker forwards them. */
  async controller(): Promise<BrokerCalls> {
    const { controllerId } = await this.refresh([])
    if (!this.#view.brokers.has(controllerId)) return await this.any()
    try {
      // A command does not repeat a change, so it gives up early only while it has sent nothing.
      return await (this.isService ? this.watched(controllerId) : this.whileListed(controllerId))
    } catch (error) {
      // The controller has just gone down, and the metadata is stale.
      if (!isConnectionError(error)) throw error
      return await this.any()
    }
  }

  /**
   * The broker for a change of settings, ACLs, quotas, users or voters. A broker that is cut off from its cluster would hold such
   * a request until the timeout. Where possible this is the broker of `any`, so that the client reads its own change.
   */
  async forChange(): Promise<BrokerCalls> {
    const newest = () => this.#view.learnNewest([]).then(() => this.any())
    // A command does not repeat a change, so it looks for a broker with the newest metadata before it sends one.
    if (!this.isService) return await newest()
    await this.refresh([])
    const asked = addressText((await this.any()).address)
    const [nodeId] = [...this.#view.brokers].find(([, address]) => addressText(address) === asked) ?? []
    if (nodeId !== undefined) return await this.watched(nodeId)
    // Behind a name that no broker advertises, such as a Kubernetes service, the other brokers cannot tell whether it is cut off.
    return await (this.#view.isSoleBroker ? this.any() : newest())
  }

  /** Every broker's address, by node id, as the last metadata told. */
  get addresses(): ReadonlyMap<number, Address> {
    return this.#view.brokers
  }

  /** Every broker that the cluster knows. */
  async brokers(): Promise<readonly BrokerConnection[]> {
    await this.refresh([])
    const connecting = [...this.#view.brokers.keys()].map((nodeId) =>
      this.whileListed(nodeId).catch((error: unknown) => {
        if (!isConnectionError(error) || this.#view.brokers.has(nodeId)) throw error
        return []
      }),
    )
    return (await Promise.all(connecting)).flat()
  }

  /** Metadata of all topics, internal ones included, sorted by name. */
  async allTopics(): Promise<readonly TopicMetadata[]> {
    await this.refresh(null)
    return this.#view.topics.all().sort((left, right) => (left.name < right.name ? -1 : 1))
  }

  /** Throws `RequestRefusedError` when there is no such topic. `create`: the broker may create it then. */
  async topic(name: string, options: { readonly create?: boolean } = {}): Promise<TopicMetadata> {
    return this.#view.topics.get(name) ?? (await this.retrying(() => this.#fetchTopic(name, options.create ?? false)))
  }

  /** The cached metadata. Undefined after `forgetTopics`, and if the last response had an error for the topic. */
  cachedTopic(name: string): TopicMetadata | undefined {
    return this.#view.topics.get(name)
  }

  /** The last metadata that a response had, also after `forgetTopics`. */
  lastKnownTopic(name: string): TopicMetadata | undefined {
    return this.#view.topics.last(name)
  }

  /** The error for an unknown topic. It suggests the most similar name. */
  async unknownTopic(name: string): Promise<UnknownTopicError> {
    const nearest = nearestOf(
      name,
      (await this.allTopics()).map((topic) => topic.name),
    )
    return new UnknownTopicError(name, nearest)
  }

  /** The epoch of the leader that `leaderIdOf` last gave, or -1. A read names it, so that a former leader refuses. */
  leaderEpochOf({ topic, partition }: TopicPartition): number {
    return this.#view.topics.last(topic)?.partitions[partition]?.leaderEpoch ?? -1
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

  /** A broker answers a connection's requests in order. So slow requests name a `purpose`, which has its own connection. */
  async broker(nodeId: number, purpose = ''): Promise<BrokerConnection> {
    return await this.#advertised(nodeId, this.#addressOf(nodeId), (address) => this.#connection(address, purpose))
  }

  /** Like `broker`, but fails as soon as the broker is silent and the cluster has dropped it. */
  async whileListed(nodeId: number): Promise<BrokerConnection> {
    return await this.unlessReplaced(nodeId, 'listed', this.broker(nodeId))
  }

  /** Like `broker`, but connecting and each call fail as soon as the broker is silent and has lost `role`. */
  async watched(nodeId: number, role: Role = 'listed'): Promise<BrokerCalls> {
    const watch = <T>(pending: Promise<T>) => this.unlessReplaced(nodeId, role, pending)
    const connection = await watch(this.broker(nodeId))
    return {
      served: connection.served,
      serves: (api, minVersion) => connection.serves(api, minVersion),
      call: (...args) => watch(connection.call(...args)),
      callVersion: (...args) => watch(connection.callVersion(...args)),
    }
  }

  /** For a broker that the metadata does not list, such as a fenced one. */
  async at(address: Address): Promise<BrokerConnection> {
    return await this.#connection(address)
  }

  /** A connection that no other call shares. The caller closes it. */
  async connectAlone(nodeId: number): Promise<BrokerConnection> {
    const abort = new AbortController()
    this.#attempts.add(abort)
    try {
      return await this.#advertised(nodeId, this.#addressOf(nodeId), (address) => this.#connect(address, abort.signal))
    } finally {
      this.#attempts.delete(abort)
    }
  }

  /** The broker that coordinates a group or a transactional id. */
  async coordinatorOf(key: string, kind: CoordinatorRole['kind'] = 'group'): Promise<BrokerCalls> {
    return await this.retrying(async () => await this.watched(await this.coordinatorIdOf(key, kind), { kind, key }))
  }

  /** Asks once. Afterwards `broker` and `connectAlone` know the coordinator's address. */
  coordinatorIdOf(key: string, kind: CoordinatorRole['kind'] = 'group'): Promise<number> {
    return this.#view.coordinatorIdOf(key, kind)
  }

  /** Asks for metadata again: of these topics, or of all for null. */
  async refresh(names: readonly string[] | null): Promise<MetadataResponse> {
    return await this.#view.fetchMetadata(names, false)
  }

  /** Asks one broker for the metadata of these topics. */
  refreshAt(connection: BrokerConnection, names: readonly string[]): Promise<MetadataResponse> {
    return this.#view.refreshAt(connection, names)
  }

  /**
   * Asks all known brokers for the metadata of these topics, or of all. Later questions go to the broker with the newest.
   * A command calls this before it deletes something, or calls it complete. Throws `UnconfirmedViewError` if too few
   * brokers answer until the timeout. It waits because a dead broker stays listed until its session ends.
   */
  async confirmView(names: readonly string[] | null = null): Promise<void> {
    await this.retrying(async () => {
      const unconfirmed = await this.#view.confirm(names, this.attemptMs)
      if (unconfirmed !== undefined) throw unconfirmed
    })
  }

  /** One short try of `confirmView`, for work that must go on with the last broker that is left. It returns that error. */
  tryConfirmView(names: readonly string[] | null = null): Promise<UnconfirmedViewError | undefined> {
    return this.retrying(() => this.#view.confirm(names))
  }

  /** Call this after a failure at a leader or coordinator. The broker that named it may be cut off, and would name it again. */
  distrustSourceOf(subject: { readonly topic: string } | CoordinatorRole): void {
    this.#view.distrustSourceOf(subject)
  }

  /**
   * Settles as `pending` does, which is a call or an attempt to connect to broker `nodeId`. While that broker is silent
   * for longer than `expectedMs`, the other brokers are asked whether it still has `role`. If it has not, this rejects
   * with a `KafkaClientError` and closes the shared connections to it. The caller abandons one from `connectAlone`.
   */
  unlessReplaced<T>(nodeId: number, role: Role, pending: Promise<T>, expectedMs = 0): Promise<T> {
    return new Promise((resolve, reject) => {
      const watch = this.whenReplaced(nodeId, role, expectedMs, reject)
      pending.then(
        (value) => {
          watch.cancel()
          resolve(value)
        },
        (error: unknown) => {
          watch.cancel()
          reject(error)
        },
      )
    })
  }

  /** `unlessReplaced` with a callback in place of the rejection. The caller cancels it when the broker has answered. */
  whenReplaced(nodeId: number, role: Role, expectedMs: number, onReplaced: (error: KafkaClientError) => void): Timer {
    const { clock, timers } = this.platform
    const address = this.#view.brokers.get(nodeId)
    const startMs = clock.monotonic()
    const probe = () => {
      // The next probe does not wait for this one, because the broker that is asked may be silent too.
      const pauseMs = (clock.monotonic() - startMs - expectedMs) / 20
      timer = timers.set(Math.min(maxProbePauseMs, Math.max(minProbePauseMs, pauseMs)), probe)
      void this.#view.findLostRole(nodeId, role).then((lost) => {
        if (lost === undefined || isCancelled) return
        cancel()
        onReplaced(new KafkaClientError(`Broker ${nodeId} has not answered, and no longer ${lost}`))
        if (address !== undefined) this.#dropLinks(address)
      })
    }
    const cancel = () => {
      isCancelled = true
      timer.cancel()
    }
    let isCancelled = false
    let timer = timers.set(expectedMs + askAnotherAfterMs, probe)
    return { cancel }
  }

  /** Retries `attempt` after transient failures. Throws the last failure at the timeout. `options` are those of `RetryState.wait`. */
  async retrying<T>(attempt: () => Promise<T>, options?: { readonly topicExists: boolean }): Promise<T> {
    const retryState = this.retryState()
    for (;;) {
      try {
        const result = await attempt()
        retryState.reset()
        return result
      } catch (error) {
        await retryState.wait(error, options)
        this.#view.crossCheck('failure')
        this.forgetTopics()
      }
    }
  }

  /** Retry state for one operation. With `topicsWereThere`, a missing topic is waited for, since it may be recreated. */
  retryState({ topicsWereThere = false } = {}): RetryState {
    return new RetryState({
      clock: this.awake.clock,
      timers: this.awake.timers,
      isService: this.isService,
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

  /** Runs `work` under the command's client id. A broker that is cut off tells only an operator's tools what it knows. */
  async asTool<T>(work: (cluster: Cluster) => Promise<T>): Promise<T> {
    const tool = this.sibling(this.timeoutMs, defaultClientId)
    return await work(tool).finally(() => tool.close())
  }

  /** Drops the cached partition leaders. */
  forgetTopics(): void {
    this.#view.topics.forget()
  }

  /** Drops the cached metadata of one topic, if it is older than `maxAgeMs`. */
  expireTopic(name: string, maxAgeMs: number): void {
    this.#view.topics.expire(name, maxAgeMs)
  }

  /** From now on an unreachable broker fails a call at once, because the caller wants to exit. */
  stopWaiting(): void {
    this.#waits = false
  }

  /** Also stops pending calls from retrying or connecting, which would keep the command from ending. */
  close(): void {
    this.#isClosed = true
    this.#view.metadataBrokers.current = undefined
    this.stopWaiting()
    for (const { connection, abort } of this.#links.values()) {
      if (connection === undefined) abort.abort()
      else connection.close()
    }
    for (const connection of this.#retired) connection.close()
    for (const abort of this.#attempts) abort.abort()
    this.#links.clear()
    if (this.awake instanceof AwakeTime) this.awake.stop()
  }

  /** A service may start before its brokers. */
  async #reach(): Promise<void> {
    const { clock, timers } = this.awake
    const endMs = clock.monotonic() + this.timeoutMs
    const leftMs = () => endMs - clock.monotonic()
    const pauseMs = () => Math.max(reachPauseMs, Math.min(leftMs(), retryDelayAfter(this.timeoutMs - leftMs())))
    for (let thrown: unknown; ; await pause(timers, pauseMs(), { keepsAlive: true })) {
      try {
        // The first try ends by its own timeouts, whose message says more.
        const limitMs = thrown === undefined ? Number.POSITIVE_INFINITY : Math.max(0, leftMs())
        if ((await within(timers, limitMs, this.any())) !== 'overdue') return
      } catch (error) {
        thrown = error
      }
      if (leftMs() < reachPauseMs || !this.#mayComeUp(thrown)) throw thrown
    }
  }

  #mayComeUp(error: unknown): boolean {
    // A broker refuses an untrusted certificate by closing the connection, and a missing one with an alert.
    if (error instanceof SecurityError) return error.isGuess && this.#security?.tls?.().chain.length === 0
    const isForeign = (each: unknown) => each instanceof KafkaClientError && each.cause instanceof FrameError
    return error instanceof ClusterUnreachableError && error.retriable && !error.errors.every(isForeign)
  }

  /** A NAT or proxy may have dropped the shared connection silently. So a silent broker is asked on a new one too. */
  async #askAt<T>(address: Address, ask: (connection: BrokerConnection) => Promise<T>): Promise<T> {
    const connection = await this.#connection(address)
    return await new Promise((resolve, reject) => {
      let again: Promise<T> | undefined
      const timer = connection.whenSilent(Math.max(minSuspicionMs, this.timeoutMs / 10), () => {
        this.#retire(connection)
        again = this.#connection(address).then(ask)
        again.then(resolve, () => undefined)
      })
      ask(connection)
        .finally(() => timer.cancel())
        .then(resolve, (error: unknown) => (again ?? Promise.reject(error)).catch(() => reject(error)))
    })
  }

  #retire(connection: BrokerConnection): void {
    for (const [key, link] of this.#links) if (link.connection === connection) this.#links.delete(key)
    for (const each of this.#retired) if (!each.isOpen) this.#retired.delete(each)
    if (this.#view.metadataBrokers.current?.connection === connection) this.#view.metadataBrokers.current = undefined
    this.#retired.add(connection)
    connection.closeWhenIdle()
  }

  /** Whatever has dropped one connection has probably dropped the idle ones too. Each would cost its own timeout. */
  #onSilent(silenceMs: number): void {
    for (const { connection } of this.#links.values()) if (connection?.isIdleFor(silenceMs)) connection.close()
  }

  #dropLinks(address: Address): void {
    for (const [key, { abort }] of this.#links) {
      if (!key.startsWith(`${addressText(address)} `)) continue
      this.#links.delete(key)
      abort.abort()
    }
  }

  async #fetchTopic(name: string, create: boolean): Promise<TopicMetadata> {
    const topicIn = ({ topics }: MetadataResponse) => topics.find((each) => each.name === name)
    let response = topicIn(await this.#view.fetchMetadata([name], create))
    // The topic may have been created since this broker was cut off.
    if (response?.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION && !create && !this.#view.isSoleBroker)
      response = topicIn(await this.#view.learnNewest([name]))
    // A missing topic is reported at once. Only a topic that was just created may take a moment to appear.
    const missing = response?.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION && !create
    if (missing) throw await this.unknownTopic(name)
    expectNoError(`Topic ${name}`, response?.errorCode ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    return this.#view.topics.last(name)!
  }

  #addressOf(nodeId: number): Address {
    const address = this.#view.brokers.get(nodeId)
    if (address === undefined) throw new RequestRefusedError(`Broker ${nodeId}`, ErrorCode.LEADER_NOT_AVAILABLE)
    return address
  }

  async #advertised(
    nodeId: number,
    address: Address,
    open: (to: Address) => Promise<BrokerConnection>,
  ): Promise<BrokerConnection> {
    const { clock, timers } = this.awake
    const startMs = clock.monotonic()
    try {
      // The awake time notices a block only while it has a timer.
      const opening = open(address)
      if (!this.#reached.has(addressText(address))) await within(timers, this.timeoutMs, opening)
      return await opening
    } catch (error) {
      // An address that has worked is not wrong.
      if (!isConnectionError(error) || error instanceof SecurityError || this.#reached.has(addressText(address)))
        throw error
      throw new AdvertisedAddressError(nodeId, addressText(address), error, clock.monotonic() - startMs)
    }
  }

  /** Concurrent callers share one connection to a broker. An untracked second one would never be closed. */
  async #connection(address: Address, purpose = ''): Promise<BrokerConnection> {
    const key = `${addressText(address)} ${purpose}`
    const known = this.#links.get(key)
    if (known !== undefined && known.connection?.isOpen !== false) return await known.opening
    const abort = new AbortController()
    const link: Link = { abort, opening: this.#connect(address, abort.signal) }
    this.#links.set(key, link)
    try {
      link.connection = await link.opening
      return link.connection
    } catch (error) {
      if (this.#links.get(key) === link) this.#links.delete(key)
      throw error
    }
  }

  async #connect(address: Address, signal: AbortSignal): Promise<BrokerConnection> {
    if (this.#isClosed) throw new ClusterUnreachableError('The client is closed', { retriable: false })
    const key = addressText(address)
    const isBrief = this.isService && this.#reached.size > 0 && !this.#slow.has(key)
    const mayBeSeveral = this.platform.network.addressesOf && this.#addresses.some((each) => addressText(each) === key)
    const connect = (options: ConnectionOptions) =>
      mayBeSeveral ? connectToBootstrap(options, askAnotherAfterMs) : BrokerConnection.connect(options)
    const connection = await connect({
      signal,
      ...address,
      security: this.#security,
      clientId: this.clientId,
      platform: this.platform,
      awake: this.awake,
      // A command may hold idle connections while it waits for a broker that hangs.
      onSilent: this.isService ? (silenceMs) => this.#onSilent(silenceMs) : undefined,
      timeoutMs: this.timeoutMs,
      ...(isBrief && { connectTimeoutMs: this.attemptMs }),
      ...this.#overridesFor?.(address),
    }).catch((error: unknown) => {
      if (isTimeout(error)) this.#slow.add(key)
      if (error instanceof SecurityError && this.isService) {
        // Settings that have worked are not wrong. A broker may not have loaded its users yet, or the token service is down.
        error.mayPass ||= error.step === 'login' ? this.#reached.size > 0 : this.#reached.has(key)
      }
      throw error
    })
    this.#reached.add(key)
    this.#slow.delete(key)
    return connection
  }
}

function isTimeout(error: unknown): boolean {
  return error instanceof NetworkError
    ? error.systemCode === 'ETIMEDOUT'
    : error instanceof KafkaClientError && error.isTimeout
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
