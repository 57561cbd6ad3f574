import { BrokerLinks, type NodeView } from '../../broker/node/index.ts'
import { noLeader, type TopicImage } from '../../control-plane/metadata/index.ts'
import type { BrokerId } from '../../foundation/base/index.ts'
import { type Pacer, type Platform, pause } from '../../foundation/platform/index.ts'
import { apis, ErrorCode } from '../../foundation/protocol/index.ts'
import type { TimeLimit } from './time-limit.ts'

/** High watermarks by topic and partition; undefined while unknown. */
export type Ends = Map<TopicImage, Map<number, number | undefined>>

interface Wanted {
  readonly topic: string
  readonly partition: number
  readonly leaderEpoch: number
  readonly ends: Map<number, number | undefined>
}

/** Keeps encoding and decoding short, here and on the leader. */
const partitionsPerRequest = 1000
const linkTimeoutMs = 10_000
/** A new leader usually knows its high watermark after one fetch of each follower. */
const retryDelayMs = 100
const maxRetries = 3
/** The time after which a leader that denied ListOffsets is asked again. Each denial is logged and counted there. */
const denialMs = 3_600_000

/**
 * Finds the ends of partitions for consumer lag. Other leaders are asked with this broker's inter-broker credentials. If
 * one does not answer, the replica on this broker stands in, which may be behind. If a new leader doesn't know the end
 * yet, it is asked again, and the end stays unknown after that.
 */
export class EndOffsets {
  readonly #node: NodeView
  readonly #platform: Platform
  readonly #limit: TimeLimit
  #links: BrokerLinks | undefined
  #deniedUntilMs = Number.NEGATIVE_INFINITY
  #isStopped = false

  constructor(node: NodeView, platform: Platform, limit: TimeLimit) {
    this.#node = node
    this.#platform = platform
    this.#limit = limit
  }

  async fill(all: Ends, pacer: Pacer): Promise<void> {
    const byLeader = new Map<BrokerId, Wanted[]>()
    for (const [{ name: topic, partitions }, ends] of all) {
      for (const partition of ends.keys()) {
        if (pacer.isSpent) await pacer.nextTurn()
        const { leader, leaderEpoch } = partitions[partition]!
        const wanted = { topic, partition, leaderEpoch, ends }
        const isKnown = this.#readLocal(wanted)
        if (leader === noLeader || (leader === this.#node.config.nodeId && isKnown)) continue
        byLeader.getOrInsertComputed(leader, () => []).push(wanted)
      }
    }
    await Promise.all(
      [...byLeader].map(([id, wanted]) => this.#limit.run(`broker ${id}`, () => this.#askUntilKnown(id, wanted))),
    )
  }

  stop(): void {
    this.#isStopped = true
    this.#links?.stop()
  }

  /** Returns false if the replica here is a new leader that doesn't know the end yet. */
  #readLocal({ topic, partition, ends }: Wanted): boolean {
    const replica = this.#node.instruments.replicas?.hosted(topic, partition)?.partition
    const isKnown = replica?.isEndKnown !== false
    ends.set(partition, isKnown ? replica?.highWatermark : undefined)
    return isKnown
  }

  async #askUntilKnown(leader: BrokerId, wanted: readonly Wanted[]): Promise<void> {
    const isLocal = leader === this.#node.config.nodeId
    let left = wanted
    for (let retries = 0; ; retries++) {
      left = isLocal ? left.filter((each) => !this.#readLocal(each)) : await this.#ask(leader, left)
      if (left.length === 0 || retries === maxRetries || this.#isStopped) return
      await pause(this.#platform.timers, retryDelayMs)
      if (isLocal) await this.#node.instruments.replicas?.refresh?.()
    }
  }

  /** Returns the partitions whose end the leader doesn't know yet. */
  async #ask(leader: BrokerId, wanted: readonly Wanted[]): Promise<Wanted[]> {
    const { config, brokerAccess } = this.#node
    const { clock } = this.#platform
    if (brokerAccess === undefined || this.#isStopped) return []
    this.#links ??= new BrokerLinks({
      platform: this.#platform,
      localId: config.nodeId,
      listenerName: config.interBrokerListenerName,
      security: brokerAccess.security,
      broker: (brokerId) => this.#node.image?.cluster.broker(brokerId),
      timeoutMs: linkTimeoutMs,
    })
    const notAvailable: Wanted[] = []
    for (let from = 0; from < wanted.length; from += partitionsPerRequest) {
      const byTopic = Map.groupBy(wanted.slice(from, from + partitionsPerRequest), ({ topic }) => topic)
      if (clock.monotonic() >= this.#deniedUntilMs) {
        if (await readHighWatermarks(this.#links, leader, byTopic, notAvailable)) continue
        this.#deniedUntilMs = clock.monotonic() + denialMs
      }
      await readLogEnds(this.#links, leader, byTopic)
    }
    return notAvailable
  }
}

type ByTopic = ReadonlyMap<string, readonly Wanted[]>

/** Returns false if this broker may not describe one of the topics. Adds to `notAvailable`. */
async function readHighWatermarks(
  links: BrokerLinks,
  leader: BrokerId,
  byTopic: ByTopic,
  notAvailable: Wanted[],
): Promise<boolean> {
  const topics = [...byTopic].map(([name, wanted]) => ({
    name,
    partitions: wanted.map(({ partition, leaderEpoch }) => ({
      partitionIndex: partition,
      currentLeaderEpoch: leaderEpoch,
      timestamp: -1n,
    })),
  }))
  for (const { name, partitions } of (await links.ask(leader, apis.ListOffsets, 6, { replicaId: -1, topics })).topics) {
    for (const { partitionIndex, errorCode, offset } of partitions) {
      if (errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED) return false
      if (errorCode === ErrorCode.NONE) byTopic.get(name)?.[0]?.ends.set(partitionIndex, offset)
      if (errorCode !== ErrorCode.OFFSET_NOT_AVAILABLE) continue
      const wanted = byTopic.get(name)?.find(({ partition }) => partition === partitionIndex)
      if (wanted === undefined) continue
      wanted.ends.set(partitionIndex, undefined)
      notAvailable.push(wanted)
    }
  }
  return true
}

/** Needs only ClusterAction, which every broker has. A log's end includes records that are still being replicated. */
async function readLogEnds(links: BrokerLinks, leader: BrokerId, byTopic: ByTopic): Promise<void> {
  const topics = [...byTopic].map(([topic, wanted]) => ({
    topic,
    partitions: wanted.map(({ partition, leaderEpoch }) => ({ partition, leaderEpoch })),
  }))
  for (const { topic, partitions } of (await links.ask(leader, apis.OffsetForLeaderEpoch, 4, { topics })).topics) {
    for (const { partition, errorCode, endOffset } of partitions) {
      if (errorCode === ErrorCode.NONE && endOffset >= 0) byTopic.get(topic)?.[0]?.ends.set(partition, endOffset)
    }
  }
}
