import { partitionName, RookeryError, zeroUuid } from '../../../foundation/base/index.ts'
import { ErrorCode } from '../../../foundation/protocol/index.ts'
import { Alarm } from '../alarm.ts'
import { UnknownTopicError } from '../errors.ts'
import { refusalOfRead } from '../passing-refusal.ts'
import { type Feed, LostPositionError } from './feed.ts'
import { LeaderLink, type LeaderLinkOptions } from './leader-link.ts'
import { NearestReplicas } from './nearest-replicas.ts'
import type { Retries } from './retries.ts'
import { refreshMsFor } from './subscription.ts'

export interface PrefetcherOptions extends Pick<LeaderLinkOptions, 'cluster' | 'sharesConnections'> {
  readonly retries: Retries
  /** The client's rack, for reading from the nearest replica. */
  readonly rack?: string | undefined
  /** The feed has new batches, its start, or an error. */
  onChange(feed: Feed): void
  /** The retries have ended, and the prefetcher has closed itself. */
  onFailure(error: unknown): void
}

/** All feeds together. A feed fetches while it holds less than its part, so it may hold two parts, or one larger batch. */
const bufferBytes = 64 * 1024 * 1024
const maxPartitionBytes = 1024 * 1024
const minPartitionBytes = 16 * 1024
/** A leader that is cut off from its cluster answers without errors, so the routes are also checked at this interval. */
const recheckMs = 5000

/** Keeps feeds filled. It routes each to the link of its leader, and again after an error. */
export class Prefetcher {
  readonly #options: PrefetcherOptions
  readonly #alarm: Alarm
  /** Each feed's link. Undefined while it waits for metadata. */
  readonly #routes = new Map<Feed, LeaderLink | undefined>()
  readonly #links = new Map<number, LeaderLink>()
  /** The last error of each feed that has had no response since. The feed that has waited longest is first. */
  readonly #errors = new Map<Feed, unknown>()
  readonly #nearest: NearestReplicas
  #routedAtMs = Number.NEGATIVE_INFINITY
  #isClosed = false

  constructor(options: PrefetcherOptions) {
    this.#options = options
    this.#nearest = new NearestReplicas(options.rack)
    this.#alarm = new Alarm(options.cluster.platform.timers)
    this.#run().catch((error: unknown) => {
      if (this.#isClosed) return
      this.close()
      options.onFailure(error)
    })
  }

  add(feed: Feed): void {
    if (feed.isComplete) return
    this.#routes.set(feed, undefined)
    this.#alarm.wake()
  }

  /** A response that is under way no longer reaches the feed. */
  remove(feed: Feed): void {
    this.#routes.get(feed)?.feeds.delete(feed)
    this.#routes.delete(feed)
    this.#nearest.forget(feed)
    this.#clearError(feed)
  }

  close(): void {
    this.#isClosed = true
    for (const link of this.#links.values()) link.close()
    this.#alarm.wake()
  }

  async #run(): Promise<void> {
    for (;;) {
      await this.#alarm.sleep(recheckMs)
      const failed = [...this.#errors].find(([feed]) => this.#routes.get(feed) === undefined)
      if (failed !== undefined && !this.#isClosed) await this.#options.retries.wait(failed[1])
      if (this.#isClosed) return
      if (this.#routes.size > 0 && (await this.#isRoutingDue())) await this.#routeAll()
      for (const [nodeId, link] of this.#links) {
        if (link.feeds.size > 0) continue
        link.close()
        this.#links.delete(nodeId)
      }
    }
  }

  get #nowMs(): number {
    return this.#options.cluster.platform.clock.monotonic()
  }

  /** The metadata of many partitions is large. In between, the list of brokers shows one that the cluster has given up. */
  async #isRoutingDue(): Promise<boolean> {
    const hasUnrouted = [...this.#routes.values()].includes(undefined)
    const intervalMs = refreshMsFor(this.#routes.size)
    if (hasUnrouted || intervalMs <= recheckMs || this.#nowMs - this.#routedAtMs >= intervalMs) return true
    const { brokers = [] } = await this.#options.cluster.refresh([]).catch(() => ({ brokers: undefined }))
    const isListed = (id: number) => brokers.some(({ nodeId }) => nodeId === id)
    return !this.#isClosed && ![...this.#links.keys()].every(isListed)
  }

  async #routeAll(): Promise<void> {
    this.#routedAtMs = this.#nowMs
    const feeds = [...this.#routes.keys()]
    let errorCodes: ReadonlyMap<string | null, number>
    try {
      const { topics } = await this.#options.cluster.refresh([...new Set(feeds.map(({ topic }) => topic))])
      errorCodes = new Map(topics.map(({ name, errorCode }) => [name, errorCode]))
    } catch (error) {
      if (!(error instanceof RookeryError)) throw error
      for (const [feed, link] of this.#routes) if (link === undefined) this.#fail(feed, error)
      return
    }
    if (this.#isClosed) return
    for (const feed of feeds) if (this.#routes.has(feed)) this.#route(feed, errorCodes.get(feed.topic))
  }

  #route(feed: Feed, topicErrorCode: number | undefined): void {
    const topic = this.#options.cluster.cachedTopic(feed.topic)
    const topicId = topic === undefined || topic.topicId === zeroUuid ? feed.topicId : topic.topicId
    feed.topicId ??= topicId
    if (topicId !== feed.topicId) {
      const offset = typeof feed.fetchFrom === 'bigint' ? -1 : feed.fetchFrom.offset
      feed.error = new LostPositionError('TOPIC_RECREATED', feed, offset)
      this.#onResponse(feed, true)
      return
    }
    const previous = this.#routes.get(feed)
    const partition = topic?.partitions[feed.partition]
    if (partition === undefined || partition.leaderId < 0) {
      if (previous === undefined) this.#fail(feed, noLeaderError(feed, topicErrorCode))
      return
    }
    this.#moveTo(feed, this.#nearest.sourceOf(feed, partition, this.#nowMs), partition.leaderEpoch)
  }

  #moveTo(feed: Feed, nodeId: number, leaderEpoch: number): void {
    const previous = this.#routes.get(feed)
    const link = this.#links.get(nodeId) ?? this.#openLink(nodeId)
    link.feeds.set(feed, leaderEpoch)
    if (link === previous) return
    previous?.feeds.delete(feed)
    this.#routes.set(feed, link)
    link.wake()
  }

  #openLink(nodeId: number): LeaderLink {
    const { cluster, sharesConnections } = this.#options
    const link: LeaderLink = new LeaderLink(nodeId, {
      cluster,
      sharesConnections,
      partitionBytes: () => {
        const partBytes = Math.floor(bufferBytes / 2 / this.#routes.size)
        return Math.max(minPartitionBytes, Math.min(maxPartitionBytes, partBytes))
      },
      rackId: () => this.#nearest.rackId(this.#nowMs),
      isFollowerOf: (feed) => this.#nearest.has(feed),
      onRedirect: (feed, replicaId) => {
        this.#nearest.choose(feed, replicaId, this.#nowMs)
        this.#moveTo(feed, replicaId, link.feeds.get(feed)!)
      },
      onResponse: (feed, hasChanged) => this.#onResponse(feed, hasChanged),
      onError: (feed, error) => this.#fail(feed, error),
    })
    this.#links.set(nodeId, link)
    return link
  }

  #onResponse(feed: Feed, hasChanged: boolean): void {
    if (feed.isComplete) this.remove(feed)
    else this.#clearError(feed)
    if (hasChanged) this.#options.onChange(feed)
  }

  #fail(feed: Feed, error: unknown): void {
    this.#routes.get(feed)?.feeds.delete(feed)
    this.#routes.set(feed, undefined)
    this.#errors.set(feed, error)
    feed.endKnownUntilMs = 0
    feed.hasJustFailed = true
    this.#options.cluster.distrustSourceOf(feed)
    this.#nearest.onError(feed, this.#nowMs)
    this.#alarm.wake()
  }

  /** Responses for other feeds do not extend the time that the retries give to the first. */
  #clearError(feed: Feed): void {
    if (!this.#errors.has(feed)) return
    if (this.#errors.keys().next().value === feed) this.#options.retries.reset()
    this.#errors.delete(feed)
  }
}

function noLeaderError(feed: Feed, topicErrorCode: number = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION): RookeryError {
  if (topicErrorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return new UnknownTopicError(feed.topic, undefined)
  return refusalOfRead(`Partition ${partitionName(feed)}`, topicErrorCode || ErrorCode.LEADER_NOT_AVAILABLE)
}
