/**
 * A client's knowledge of brokers, leaders and coordinators. Every question that any broker could answer goes through it.
 *
 * The simple way is to keep asking the one broker that answers. But a broker that is cut off from its cluster answers too, with
 * old metadata. Say that broker 1 is cut off, and broker 2 now leads a partition. Broker 1 still names itself as the leader,
 * and has no new records. A consumer that believed it would get no error at all: it would read nothing, and report a lag of 0.
 *
 * So no single broker is trusted for long:
 *
 * - The view remembers which broker has named each leader and coordinator. If a call to that leader or coordinator fails, the
 *   next question goes to another broker.
 * - At most every 10 s, or every second after failures, a second broker is asked in the background. If it lists other brokers
 *   than the first, all are compared, and the one with the newest metadata is asked from then on.
 * - An answer with an older leader epoch than the cache does not simply replace the cache. It is not simply ignored either,
 *   because a cluster may really have been restored. All brokers are compared, and it counts only if they confirm it.
 *
 * Commands that must not act on old metadata, such as a backup, call `confirm` first. A cluster of one broker has nobody to
 * compare with, and is believed.
 */
import { addressText, partitionName, RookeryError, type TopicPartition } from '../../foundation/base/index.ts'
import type { Clock, Time } from '../../foundation/platform/index.ts'
import { apis, ErrorCode, errorName, type MetadataResponse } from '../../foundation/protocol/index.ts'
import { type BrokerView, type Comparison, compareViews, lists } from './broker-views.ts'
import { type BrokerConnection, clientSoftware } from './connection.ts'
import {
  ClusterUnreachableError,
  connectionErrorText,
  expectNoError,
  RequestRefusedError,
  UnconfirmedViewError,
} from './errors.ts'
import { firstResponse } from './first-response.ts'
import { KnownTopics, type Origin } from './known-topics.ts'
import { type Address, type MetadataBroker, MetadataBrokers } from './metadata-brokers.ts'
import { SecurityError } from './security-errors.ts'

/**
 * The reason for which a broker was called: it leads these partitions, coordinates this group or transactional id, or is
 * just listed in the metadata.
 */
export type Role = { readonly partitions: readonly TopicPartition[] } | CoordinatorRole | 'listed'

export interface CoordinatorRole {
  readonly kind: 'group' | 'transaction'
  readonly key: string
}

/** The connections of a `Cluster`, as its view needs them. */
interface ViewHost {
  readonly clock: Clock
  readonly timers: Time['timers']
  readonly bootstrap: readonly Address[]
  /** Addresses at which a broker has answered. */
  readonly reached: ReadonlySet<string>
  isClosed(): boolean
  connection(address: Address): Promise<BrokerConnection>
  askAt<T>(address: Address, ask: (connection: BrokerConnection) => Promise<T>): Promise<T>
  retireAll(): void
}

/** Another broker is asked after this much silence. */
export const askAnotherAfterMs = 400
/** Listing all topics of a large cluster takes a while. */
const listingSilenceMs = 2000
/** The least time between two checks of the broker that is asked: while all is well, and after a failure. */
const crossCheckMs = { routine: 10_000, failure: 1000 }
/** Transactional ids may be made up for each use. */
const maxCoordinatorSources = 1000

export class ClusterView {
  /** By node id, as the last metadata told. */
  readonly brokers = new Map<number, Address>()
  readonly topics: KnownTopics
  readonly metadataBrokers: MetadataBrokers
  clusterId: string | null = null
  metadataResponses = 0
  /** The broker that has named each coordinator, by kind and key. */
  readonly #coordinatorSources = new Map<string, Address>()
  #crossCheckedAtMs: number
  #probeCount = 0
  readonly #host: ViewHost

  constructor(host: ViewHost) {
    this.#host = host
    this.topics = new KnownTopics(host.clock)
    this.metadataBrokers = new MetadataBrokers(host.clock, host.bootstrap)
    this.#crossCheckedAtMs = host.clock.monotonic()
  }

  async askAny<T>(
    ask: (connection: BrokerConnection) => Promise<T>,
    silenceMs: number,
  ): Promise<MetadataBroker & { readonly value: T }> {
    const before = this.metadataBrokers.current
    let callError: unknown
    const askOn = async (connection: BrokerConnection) => {
      try {
        return { connection, value: await ask(connection) }
      } catch (error) {
        callError ??= error
        throw error
      }
    }
    const result = await firstResponse(this.#host.timers, this.#candidates(), silenceMs, (address) =>
      this.#host.askAt(address, askOn),
    )
    if ('response' in result) {
      const response = { address: result.candidate, ...result.response }
      // A late response must not undo a choice that was made meanwhile.
      if (!this.#host.isClosed() && this.metadataBrokers.current === before) this.metadataBrokers.onResponse(response)
      return response
    }
    callError ??= result.errors.find((error) => error instanceof SecurityError)
    const text = [...new Set(result.errors.map(connectionErrorText))].join('; ')
    throw callError ?? new ClusterUnreachableError(text, { retriable: true, errors: result.errors })
  }

  /** Like `askAny`. A broker that refuses may be cut off, so the next question goes to another. */
  async askWilling<T extends { readonly errorCode: number } | undefined>(
    ask: (connection: BrokerConnection) => Promise<T>,
  ): Promise<{ readonly address: Address; readonly value: T }> {
    const response = await this.askAny(ask, askAnotherAfterMs)
    if (response.value !== undefined && response.value.errorCode !== ErrorCode.NONE)
      this.metadataBrokers.distrust(response.address)
    return response
  }

  /** Asks once. Afterwards `brokers` has the coordinator's address. */
  async coordinatorIdOf(key: string, kind: CoordinatorRole['kind'] = 'group'): Promise<number> {
    const { address, value: response } = await this.askWilling((connection) =>
      findCoordinator(connection, { kind, key }),
    )
    expectNoError(`Coordinator of ${kind} ${key}`, response.errorCode, response.errorMessage)
    this.brokers.set(response.nodeId, { host: response.host, port: response.port })
    if (this.#coordinatorSources.size >= maxCoordinatorSources) this.#coordinatorSources.clear()
    this.#coordinatorSources.set(`${kind} ${key}`, address)
    return response.nodeId
  }

  distrustSourceOf(subject: { readonly topic: string } | CoordinatorRole): void {
    const source =
      'topic' in subject
        ? this.topics.sourceOf(subject.topic)
        : this.#coordinatorSources.get(`${subject.kind} ${subject.key}`)
    if (source !== undefined) this.metadataBrokers.distrust(source)
    this.crossCheck('failure')
  }

  async fetchMetadata(names: readonly string[] | null, create: boolean): Promise<MetadataResponse> {
    const silenceMs = names === null ? listingSilenceMs : askAnotherAfterMs
    const ask = (connection: BrokerConnection) => askMetadata(connection, names, create)
    let response = await this.askAny(ask, silenceMs)
    if (response.value.errorCode === ErrorCode.REBOOTSTRAP_REQUIRED) {
      // KIP-1102: the bootstrap addresses now lead elsewhere.
      this.#host.retireAll()
      this.brokers.clear()
      response = await this.askAny(ask, silenceMs)
    }
    const metadata = await this.#accept(response.address, response.value, names)
    this.crossCheck('routine')
    return metadata
  }

  /** Asks one broker for the metadata of these topics. */
  async refreshAt(connection: BrokerConnection, names: readonly string[]): Promise<MetadataResponse> {
    const metadata = await askMetadata(connection, names, false)
    await this.#accept(connection.address, metadata, names)
    return metadata
  }

  /** Turns to the broker with the newest metadata. Returns the reason if that metadata may still be old. */
  async confirm(
    names: readonly string[] | null,
    timeoutMs = listingSilenceMs,
  ): Promise<UnconfirmedViewError | undefined> {
    const { newest, isConfirmed, silentIds } = await this.#compareViews(names, listingSilenceMs, timeoutMs)
    const { address: source, metadata } = newest
    const isFresh = this.#learn(metadata, { source, isComplete: names === null, isConfirmed })
    return isConfirmed && isFresh
      ? undefined
      : new UnconfirmedViewError(addressText(source), isConfirmed ? [] : silentIds)
  }

  async learnNewest(names: readonly string[] | null): Promise<MetadataResponse> {
    const { newest, isConfirmed } = await this.#compareViews(names, askAnotherAfterMs, listingSilenceMs)
    return this.#learnOrCorrect(newest.metadata, { source: newest.address, isComplete: names === null, isConfirmed })
  }

  get isSoleBroker(): boolean {
    return this.#host.bootstrap.length === 1 && this.brokers.size <= 1
  }

  /**
   * A broker that is cut off may cause no failure at all: it names itself as leader, and has no new records. So a second
   * broker is asked now and then, in the background. If it lists other brokers, all are compared. A broker that was fenced
   * before its cut lists only the others, as they do. So after a failure all are also compared if the broker that is asked is not listed.
   */
  crossCheck(cause: keyof typeof crossCheckMs): void {
    const nowMs = this.#host.clock.monotonic()
    if (nowMs - this.#crossCheckedAtMs < crossCheckMs[cause] || this.isSoleBroker || this.#host.isClosed()) return
    this.#crossCheckedAtMs = nowMs
    // Two take turns, so that a client of a large cluster does not connect to every broker.
    const others = this.#candidates()
      .filter((each) => !this.metadataBrokers.isDropped(each))
      .slice(1, 3)
    if (others.length === 0) return
    const check = async () => {
      const connection = await this.#host.connection(others[this.#probeCount++ % others.length]!)
      const metadata = await askMetadata(connection, [], false)
      const { brokers } = metadata
      const { current } = this.metadataBrokers
      const differs = brokers.length !== this.brokers.size || !brokers.every(({ nodeId }) => this.brokers.has(nodeId))
      if (differs || (cause === 'failure' && current !== undefined && !lists(metadata, current.address)))
        await this.#compareViews([], listingSilenceMs)
    }
    check().catch(() => undefined) // the calls that need these brokers report their errors
  }

  /** Asks the next one of the other brokers. Returns the end of a sentence if `nodeId` has lost the role. */
  async findLostRole(nodeId: number, role: Role): Promise<string | undefined> {
    const others = [...this.brokers].filter(([id]) => id !== nodeId)
    if (others.length === 0) return undefined
    const [, address] = others[this.#probeCount++ % others.length]!
    try {
      const connection = await this.#host.connection(address)
      let lost: string | undefined
      if (role === 'listed') {
        await this.refreshAt(connection, [])
        if (!this.brokers.has(nodeId)) lost = 'serves the cluster'
      } else if ('key' in role) {
        const response = await findCoordinator(connection, role)
        if (response.errorCode === 0 && response.nodeId !== nodeId) lost = `coordinates ${role.kind} ${role.key}`
      } else {
        const names = [...new Set(role.partitions.map(({ topic }) => topic))]
        await this.refreshAt(connection, names)
        const isListed = this.brokers.has(nodeId)
        const leaderOf = ({ topic, partition }: TopicPartition) =>
          isListed && this.topics.hasFloatingLeaders(topic)
            ? nodeId
            : this.topics.last(topic)?.partitions[partition]?.leaderId
        const moved = role.partitions.find((topicPartition) => (leaderOf(topicPartition) ?? nodeId) !== nodeId)
        if (moved !== undefined) lost = `leads ${partitionName(moved)}`
      }
      // The questions that follow go to the broker that knows of the change.
      if (lost !== undefined && !this.#host.isClosed()) this.metadataBrokers.onResponse({ address, connection })
      return lost
    } catch {
      return undefined // the pending call has its own timeout
    }
  }

  #candidates(): Address[] {
    return this.metadataBrokers.inOrder(this.brokers.values(), this.#host.reached)
  }

  /** Finds the broker with the newest metadata, and makes it the one that is asked. */
  async #compareViews(names: readonly string[] | null, waitMs: number, timeoutMs = waitMs): Promise<Comparison> {
    const { value: first } = await this.askAny(
      (connection) => askView(connection, names),
      names === null ? listingSilenceMs : askAnotherAfterMs,
    )
    if (this.isSoleBroker && first.metadata.brokers.length <= 1)
      return { newest: first, views: [first], silentIds: [], isConfirmed: true }
    const comparison = await compareViews(first, {
      timers: this.#host.timers,
      addresses: this.#candidates(),
      silenceMs: waitMs,
      timeoutMs,
      ask: (address) =>
        this.#host
          .askAt(address, (connection) => askView(connection, names))
          .catch((error: unknown) => (error instanceof RookeryError ? undefined : Promise.reject(error))),
    })
    const { newest, views } = comparison
    for (const { address } of views)
      if (!lists(newest.metadata, address)) this.metadataBrokers.distrust(address, { isDropped: true })
    if (!this.#host.isClosed()) this.metadataBrokers.trust(newest)
    return comparison
  }

  /** Learns from one broker's response, or from all brokers if it may be outdated. Returns the newest that is known. */
  async #accept(
    source: Address,
    metadata: MetadataResponse,
    names: readonly string[] | null,
  ): Promise<MetadataResponse> {
    const isComplete = names === null
    const isConfirmed = this.isSoleBroker && metadata.brokers.length <= 1
    const isComparable = !isConfirmed && metadata.errorCode === ErrorCode.NONE && metadata.clusterId === this.clusterId
    if (
      isComparable &&
      (this.metadataBrokers.isDropped(source) || this.topics.needsConfirmation(metadata, source, isComplete))
    )
      return await this.learnNewest(names)
    return this.#learnOrCorrect(metadata, { source, isComplete, isConfirmed })
  }

  #learnOrCorrect(metadata: MetadataResponse, origin: Origin): MetadataResponse {
    if (this.#learn(metadata, origin)) return metadata
    this.metadataBrokers.distrust(origin.source)
    const listed = new Map(metadata.brokers.map((broker) => [broker.nodeId, broker]))
    const brokers = [...this.brokers].map(
      ([nodeId, address]) => listed.get(nodeId) ?? { nodeId, ...address, rack: null },
    )
    return { ...metadata, brokers, topics: this.topics.corrected(metadata.topics) }
  }

  /** Returns false if the response is older than the cache. A refusal of the whole request throws a retriable error. */
  #learn(metadata: MetadataResponse, origin: Origin): boolean {
    if (metadata.errorCode !== ErrorCode.NONE) {
      const reason = `The broker answers ${errorName(metadata.errorCode)}`
      throw new RequestRefusedError('Metadata', ErrorCode.LEADER_NOT_AVAILABLE, reason)
    }
    this.clusterId = metadata.clusterId
    this.metadataResponses++
    const isFresh = this.topics.learn(metadata, origin)
    // An old response may lack a leader that the cache names.
    if (isFresh) this.brokers.clear()
    for (const { nodeId, host, port } of metadata.brokers) {
      if (!this.brokers.has(nodeId)) this.brokers.set(nodeId, { host, port })
    }
    return isFresh
  }
}

function askMetadata(connection: BrokerConnection, names: readonly string[] | null, create: boolean) {
  const topics = names?.map((name) => ({ name })) ?? null
  return connection.call(apis.Metadata, { topics, allowAutoTopicCreation: create })
}

async function askView(connection: BrokerConnection, names: readonly string[] | null): Promise<BrokerView> {
  const tellsOffset = connection.serves(apis.ApiVersions, 3)
  // A missing login is explained by the failure of Metadata, so that one is thrown.
  const [versions, metadata] = await Promise.all([
    tellsOffset ? connection.callVersion(apis.ApiVersions, 3, clientSoftware).catch(() => undefined) : undefined,
    askMetadata(connection, names, false),
  ])
  return { address: connection.address, connection, metadata, metadataOffset: versions?.finalizedFeaturesEpoch ?? -1 }
}

function findCoordinator(connection: BrokerConnection, { kind, key }: CoordinatorRole) {
  return connection.call(apis.FindCoordinator, { key, keyType: kind === 'group' ? 0 : 1 })
}
