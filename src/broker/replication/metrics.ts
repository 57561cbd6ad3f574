import type { PartitionImage } from '../../control-plane/metadata/index.ts'
import type { Counter, Gauge, Metrics } from '../../foundation/telemetry/index.ts'

/** The metrics of the fetch sessions, under Kafka's names. */
export class FetchSessionMetrics {
  readonly sessions: Gauge
  /** Over all sessions. */
  readonly partitions: Gauge
  /** Sessions that made room for others. */
  readonly evictions: Counter

  constructor(metrics: Metrics) {
    this.sessions = metrics.gauge('NumIncrementalFetchSessions')
    this.partitions = metrics.gauge('NumIncrementalFetchPartitionsCached')
    this.evictions = metrics.counter('IncrementalFetchSessionEvictionsPerSec')
  }
}

/** Counts the traffic and the ISR changes of the replicas on this broker. */
export class ReplicaMetrics {
  /** Includes deleted topics. */
  readonly allTopics: TopicTraffic = new TopicTraffic()
  /** By name. A topic enters with its first replica here, and leaves when it is deleted. */
  readonly topics: Map<string, TopicTraffic> = new Map()
  isrShrinks = 0
  isrExpands = 0

  trafficOf(topic: string): TopicTraffic {
    return this.topics.getOrInsertComputed(topic, () => new TopicTraffic(this.allTopics))
  }

  countIsrChange({ isr: before }: PartitionImage, { isr: after }: PartitionImage): void {
    if (before.some((replica) => !after.includes(replica))) this.isrShrinks++
    if (after.some((replica) => !before.includes(replica))) this.isrExpands++
  }
}

/** Refusals that only correct a client's view. They are part of normal operation, so they are no failures. */
const redirections: ReadonlySet<string> = new Set([
  'not-leader-or-follower',
  'unexpected-end-offset',
  'unknown-topic-or-partition',
  'inconsistent-topic-id',
  'fenced-leader-epoch',
  'unknown-leader-epoch',
  'offset-out-of-range',
  'concurrent-transactions',
])

/** The counters of a `TopicTraffic`. */
export type TrafficCounts = {
  readonly [Field in keyof TopicTraffic as TopicTraffic[Field] extends number ? Field : never]: number
}

/** Kafka's BrokerTopicMetrics. A request counts once for each partition. */
export class TopicTraffic {
  messagesIn = 0
  bytesIn = 0
  bytesOut = 0
  replicationBytesIn = 0
  replicationBytesOut = 0
  produces = 0
  failedProduces = 0
  fetches = 0
  failedFetches = 0
  readonly #total: TopicTraffic | undefined

  constructor(total?: TopicTraffic) {
    this.#total = total
  }

  countAppended(messages: number, bytes: number): void {
    this.messagesIn += messages
    this.bytesIn += bytes
    this.#total?.countAppended(messages, bytes)
  }

  countReplicated(bytes: number): void {
    this.replicationBytesIn += bytes
    this.#total?.countReplicated(bytes)
  }

  countSent(bytes: number, toConsumer: boolean): void {
    if (toConsumer) this.bytesOut += bytes
    else this.replicationBytesOut += bytes
    this.#total?.countSent(bytes, toConsumer)
  }

  countProduce(refusal: string | undefined): void {
    this.produces++
    if (refusal !== undefined && !redirections.has(refusal)) this.failedProduces++
    this.#total?.countProduce(refusal)
  }

  countFetch(): void {
    this.fetches++
    this.#total?.countFetch()
  }

  countRefusedFetch(refusal: string): void {
    if (!redirections.has(refusal)) this.failedFetches++
    this.#total?.countRefusedFetch(refusal)
  }
}
