import { addressText, type Uuid, zeroUuid } from '../../foundation/base/index.ts'
import type { Clock } from '../../foundation/platform/index.ts'
import { ErrorCode, type MetadataResponse } from '../../foundation/protocol/index.ts'
import type { Address } from './metadata-brokers.ts'

export interface TopicMetadata {
  readonly name: string
  /** Changes when the topic is re-created. `zeroUuid` if the broker has no topic ids. */
  readonly topicId: Uuid
  readonly isInternal: boolean
  /** In the order of their numbers. */
  readonly partitions: readonly PartitionMetadata[]
}

interface PartitionMetadata {
  readonly partition: number
  /** -1: none at the moment. */
  readonly leaderId: number
  /** -1 if the broker does not tell it. */
  readonly leaderEpoch: number
  readonly replicas: readonly number[]
  readonly isr: readonly number[]
  /** Replicas that are on no broker that is up. */
  readonly offlineReplicas: readonly number[]
}

/** The circumstances of a Metadata response. */
export interface Origin {
  readonly source: Address
  /** The response lists all topics. */
  readonly isComplete: boolean
  /** The other brokers have nothing newer. */
  readonly isConfirmed: boolean
}

interface Entry {
  metadata: TopicMetadata
  /** False after `forget`. The entry then only guards against older epochs. */
  isCurrent: boolean
  /** The broker that has told the topic's state. */
  source: Address
  /** The time of the last response that named the topic. */
  toldAtMs: number
  /** That broker has said that the topic does not exist. */
  isMissing: boolean
  /** A partition has changed its leader without a new epoch. */
  readonly hasFloatingLeaders: boolean
  /** Start of the current run of responses that are older than `metadata`. */
  staleSinceMs: number | undefined
}

/** After this time, older epochs are believed if the brokers confirm them: a rescued cluster has really gone back. */
const maxStaleMs = 10_000
/** A topic that no response has named for this long is forgotten. Its next use asks again. */
const maxIdleMs = 600_000

/** A client's cache of topics. A broker with old metadata cannot take a partition back to an earlier leader epoch. */
export class KnownTopics {
  readonly #clock: Clock
  readonly #entries = new Map<string, Entry>()
  #dropAtMs = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get(name: string): TopicMetadata | undefined {
    const entry = this.#entries.get(name)
    return entry?.isCurrent === true ? entry.metadata : undefined
  }

  /** The last known state, even after `forget`. */
  last(name: string): TopicMetadata | undefined {
    return this.#entries.get(name)?.metadata
  }

  /** True where any broker takes any partition, and the metadata only spreads the load. A former leader still answers there. */
  hasFloatingLeaders(name: string): boolean {
    return this.#entries.get(name)?.hasFloatingLeaders === true
  }

  all(): TopicMetadata[] {
    return [...this.#entries.values()].filter(({ isCurrent }) => isCurrent).map(({ metadata }) => metadata)
  }

  forget(): void {
    for (const entry of this.#entries.values()) entry.isCurrent = false
  }

  expire(name: string, maxAgeMs: number): void {
    const entry = this.#entries.get(name)
    if (entry !== undefined && this.#clock.monotonic() - entry.toldAtMs > maxAgeMs) entry.isCurrent = false
  }

  sourceOf(name: string): Address | undefined {
    return this.#entries.get(name)?.source
  }

  /**
   * True if one broker's word is not enough for this response. Topic ids have no order, so a broker that differs from another
   * about a topic's id or existence may be ahead or behind. And epochs that stay older may mean that the cluster went back.
   */
  needsConfirmation({ topics }: MetadataResponse, source: Address, isComplete: boolean): boolean {
    const told = new Map(topics.map((topic) => [topic.name ?? '', topic]))
    return [...(isComplete ? this.#entries : told).keys()].some((name) => {
      const entry = this.#entries.get(name)
      if (entry === undefined) return false
      if (this.#isOverdue(entry)) return true
      const { errorCode = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, topicId } = told.get(name) ?? {}
      const differs =
        errorCode === ErrorCode.NONE
          ? entry.isMissing || topicId !== entry.metadata.topicId
          : errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION && !entry.isMissing
      return differs && addressText(entry.source) !== addressText(source)
    })
  }

  /** The topics of a response that `learn` has found old, with the newest partitions that are known. */
  corrected(topics: MetadataResponse['topics']): MetadataResponse['topics'] {
    return topics.map((topic) => {
      const partitions = this.get(topic.name ?? '')?.partitions.map((each) => ({
        errorCode: each.leaderId < 0 ? ErrorCode.LEADER_NOT_AVAILABLE : ErrorCode.NONE,
        partitionIndex: each.partition,
        leaderId: each.leaderId,
        leaderEpoch: each.leaderEpoch,
        replicaNodes: [...each.replicas],
        isrNodes: [...each.isr],
        offlineReplicas: [...each.offlineReplicas],
      }))
      return { ...topic, partitions: partitions ?? topic.partitions }
    })
  }

  /** Returns false if the response is older than the cache. */
  learn({ topics }: MetadataResponse, origin: Origin): boolean {
    const { source, isComplete } = origin
    const listed = new Set(topics.map(({ name }) => name))
    this.#dropIdle(listed)
    if (isComplete) for (const name of this.#entries.keys()) if (!listed.has(name)) this.#entries.delete(name)
    let isFresh = true
    for (const { name, topicId, errorCode, isInternal, partitions: responses } of topics) {
      if (name === null) continue
      if (errorCode !== 0) {
        const entry = this.#entries.get(name)
        if (entry === undefined) continue
        entry.isCurrent = false
        entry.isMissing = errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        entry.source = source
        entry.staleSinceMs = undefined
        continue
      }
      const partitions = responses.map((each) => ({
        partition: each.partitionIndex,
        leaderId: each.leaderId,
        leaderEpoch: each.leaderEpoch,
        replicas: each.replicaNodes,
        isr: each.isrNodes,
        offlineReplicas: each.offlineReplicas,
      }))
      partitions.sort((left, right) => left.partition - right.partition)
      if (!this.#merge({ name, topicId, isInternal, partitions }, origin)) isFresh = false
    }
    return isFresh
  }

  /** `named` are the topics of the present response. */
  #dropIdle(named: ReadonlySet<string | null>): void {
    const nowMs = this.#clock.monotonic()
    for (const name of named) {
      const entry = this.#entries.get(name ?? '')
      if (entry !== undefined) entry.toldAtMs = nowMs
    }
    if (nowMs < this.#dropAtMs) return
    this.#dropAtMs = nowMs + maxIdleMs
    for (const [name, { toldAtMs }] of this.#entries) if (nowMs - toldAtMs > maxIdleMs) this.#entries.delete(name)
  }

  #isOverdue({ staleSinceMs }: Entry): boolean {
    return staleSinceMs !== undefined && this.#clock.monotonic() - staleSinceMs >= maxStaleMs
  }

  #merge(told: TopicMetadata, { source, isConfirmed }: Origin): boolean {
    const entry = this.#entries.get(told.name)
    const known = told.topicId !== zeroUuid && entry?.metadata.topicId === told.topicId ? entry.metadata.partitions : []
    const isNewer = ({ partition, leaderEpoch }: PartitionMetadata) => {
      const toldEpoch = told.partitions[partition]?.leaderEpoch
      return toldEpoch === undefined || (toldEpoch >= 0 && toldEpoch < leaderEpoch)
    }
    if (entry !== undefined && known.some(isNewer)) {
      entry.staleSinceMs ??= this.#clock.monotonic()
      if (!isConfirmed || !this.#isOverdue(entry)) {
        const newest = known.map((each) => (isNewer(each) ? each : told.partitions[each.partition]!))
        entry.metadata = { ...told, partitions: [...newest, ...told.partitions.slice(known.length)] }
        entry.isCurrent = true
        entry.isMissing = false
        return false
      }
    }
    const floats = ({ partition, leaderId, leaderEpoch }: PartitionMetadata) => {
      const last = entry?.metadata.partitions[partition]
      return last?.leaderEpoch === leaderEpoch && last.leaderId !== leaderId && Math.min(last.leaderId, leaderId) >= 0
    }
    const hasFloatingLeaders =
      entry?.metadata.topicId === told.topicId && (entry.hasFloatingLeaders || told.partitions.some(floats))
    this.#entries.set(told.name, {
      metadata: told,
      toldAtMs: this.#clock.monotonic(),
      source,
      isCurrent: true,
      isMissing: false,
      hasFloatingLeaders,
      staleSinceMs: undefined,
    })
    return true
  }
}
