import { maxTimerMs, partitionName } from '../../../foundation/base/index.ts'
import { apis, ErrorCode } from '../../../foundation/protocol/index.ts'
import { Alarm } from '../alarm.ts'
import { groupByTopic } from '../by-topic.ts'
import type { Cluster } from '../cluster.ts'
import type { BrokerConnection } from '../connection.ts'
import { fetchRaw, type RawPartition } from '../fetch-request.ts'
import { FetchSession } from '../fetch-session.ts'
import { latest } from '../offsets.ts'
import { maxSilenceMs } from '../outage.ts'
import { PassingRefusal, refusalOfRead } from '../passing-refusal.ts'
import { type Feed, LostPositionError, type Position, positionAt } from './feed.ts'
import { judgePosition } from './position-verdict.ts'

interface RequestPlan {
  readonly feeds: readonly Feed[]
  /** The long poll. */
  readonly waitMs: number
  /** True for a ListOffsets request, false for a Fetch. */
  readonly resolvesStarts: boolean
}

export interface LeaderLinkOptions {
  readonly cluster: Cluster
  /** Uses the cluster's connection. A long poll then delays the cluster's other requests to that broker. */
  readonly sharesConnections: boolean
  /** The buffer of each feed, and the most that one response holds for it. */
  partitionBytes(): number
  /** Empty while the leaders are not to name other replicas. */
  rackId(): string
  /** The feed is read from this broker because its leader has named it. */
  isFollowerOf(feed: Feed): boolean
  onRedirect(feed: Feed, nodeId: number): void
  /** The leader has answered for the feed. `hasChanged`: there is something new to read or to see. */
  onResponse(feed: Feed, hasChanged: boolean): void
  onError(feed: Feed, error: unknown): void
}

const fetchMaxBytes = 8 * 1024 * 1024
const maxWaitMs = 500
const minWaitMs = 2

/** Fetches for the feeds that one broker leads, or serves as the nearest replica, one request at a time. */
export class LeaderLink {
  /** Each feed's current leader epoch, in the order of the next request. */
  readonly feeds = new Map<Feed, number>()
  readonly #nodeId: number
  readonly #options: LeaderLinkOptions
  readonly #alarm: Alarm
  #session = new FetchSession()
  #connection: BrokerConnection | undefined
  /**
   * The long poll while some feed is full and left out. That feed must wait for the poll to end when it has room again, so the
   * poll starts short and grows only while no feed makes room.
   */
  #waitMs = minWaitMs
  #isClosed = false

  constructor(nodeId: number, options: LeaderLinkOptions) {
    this.#nodeId = nodeId
    this.#options = options
    this.#alarm = new Alarm(options.cluster.platform.timers)
    void this.#run()
  }

  readonly wake = (): void => {
    this.#waitMs = minWaitMs
    this.#alarm.wake()
  }

  close(): void {
    this.#isClosed = true
    this.feeds.clear()
    this.#alarm.wake()
    if (!this.#options.sharesConnections) this.#connection?.abandon('The partitions are no longer read here')
  }

  async #run(): Promise<void> {
    const { cluster, isFollowerOf } = this.#options
    while (!this.#isClosed) {
      const plan = this.#plan()
      const { feeds, waitMs } = plan
      if (feeds.length === 0) {
        await this.#alarm.sleep(maxTimerMs)
        continue
      }
      const role = { partitions: feeds.filter((feed) => !isFollowerOf(feed)) }
      try {
        await cluster.unlessReplaced(this.#nodeId, role, this.#ask(plan), waitMs)
      } catch (error) {
        this.#onFailure(feeds, error)
      }
    }
  }

  /** Feeds whose start is a time go first, in a request of their own. */
  #plan(): RequestPlan {
    const open = [...this.feeds.keys()].filter(({ isComplete }) => !isComplete)
    const maxBytes = this.#options.partitionBytes()
    const hungry = open.filter((feed) => feed.hasRoom(maxBytes, this.wake))
    const waitMs = hungry.length < open.length ? this.#waitMs : maxWaitMs
    this.#waitMs = Math.min(maxWaitMs, this.#waitMs * 2)
    if (open.some(isUnresolved)) return { feeds: open.filter(isUnresolved), waitMs: 0, resolvesStarts: true }
    return { feeds: hungry, waitMs, resolvesStarts: false }
  }

  #ask({ feeds, waitMs, resolvesStarts }: RequestPlan): Promise<void> {
    const request = (connection: BrokerConnection, own: readonly Feed[]) =>
      resolvesStarts ? this.#resolveStarts(connection, own) : this.#fetch(connection, own, waitMs)
    if (this.#connection?.isOpen === true) return request(this.#connection, feeds)
    return this.#connect().then(async (connection) => {
      // Feeds may have left during the connect. With an open connection, no time has passed since the plan.
      const own = feeds.filter((feed) => this.feeds.has(feed))
      if (own.length > 0) await request(connection, own)
    })
  }

  #onFailure(feeds: readonly Feed[], error: unknown): void {
    const { sharesConnections, onError } = this.#options
    if (!sharesConnections) this.#connection?.abandon('A fetch has failed')
    // A request that was given up may still be answered.
    this.#session = new FetchSession()
    for (const feed of feeds) if (this.feeds.has(feed)) onError(feed, error)
  }

  async #connect(): Promise<BrokerConnection> {
    const { cluster, sharesConnections } = this.#options
    const opened = await (sharesConnections ? cluster.broker(this.#nodeId) : cluster.connectAlone(this.#nodeId))
    // An attempt that was given up may succeed after a later one.
    if (this.#connection?.isOpen !== true) this.#connection = opened
    else if (!sharesConnections) opened.close()
    if (this.#isClosed) this.close()
    return this.#connection
  }

  async #resolveStarts(connection: BrokerConnection, feeds: readonly Feed[]): Promise<void> {
    const { cluster, onResponse, onError } = this.#options
    const topics = groupByTopic(feeds).map((own) => ({
      name: own[0]!.topic,
      partitions: own.map((feed) => ({
        partitionIndex: feed.partition,
        currentLeaderEpoch: this.feeds.get(feed)!,
        timestamp: needsEnd(feed) ? latest : (feed.fetchFrom as bigint),
      })),
    }))
    const { isolationLevel } = cluster
    const response = await connection.call(apis.ListOffsets, { replicaId: -1, isolationLevel, topics })
    const byName = new Map(feeds.map((feed) => [feed.name, feed]))
    for (const { name: topic, partitions } of response.topics) {
      for (const { partitionIndex, errorCode, offset } of partitions) {
        const name = partitionName(topic, partitionIndex)
        const feed = byName.get(name)
        if (feed === undefined || !this.feeds.has(feed) || typeof feed.fetchFrom !== 'bigint') continue
        if (errorCode !== 0) onError(feed, refusalOfRead(`Offset of ${name}`, errorCode))
        else if (needsEnd(feed) && offset >= 0) feed.endBeforeSearch = offset
        else if (offset < 0 && feed.endBeforeSearch === undefined)
          onError(feed, refusalOfRead(`Offset of ${name}`, ErrorCode.OFFSET_NOT_AVAILABLE))
        else {
          feed.startAt(positionAt(offset < 0 ? feed.endBeforeSearch! : offset))
          onResponse(feed, true)
        }
      }
    }
  }

  async #fetch(connection: BrokerConnection, feeds: readonly Feed[], waitMs: number): Promise<void> {
    const { cluster, partitionBytes, rackId } = this.#options
    const positions = feeds.map((feed) => {
      const { topic, partition, name, topicId } = feed
      const from = feed.fetchFrom as Position
      // A leader that is behind the position must refuse, or it would report a truncation that never happened.
      const currentLeaderEpoch = Math.max(this.feeds.get(feed)!, from.leaderEpoch)
      const { offset: fetchOffset, leaderEpoch: lastFetchedEpoch } = from
      return { topic, partition, name, topicId, fetchOffset, lastFetchedEpoch, currentLeaderEpoch, feed, from }
    })
    // A broker has room for few sessions, so a reader of one partition or of a fixed range takes none.
    const isLasting = this.feeds.size > 1 && feeds[0]!.endOffset === Number.POSITIVE_INFINITY
    const limits = {
      isolationLevel: cluster.isolationLevel,
      maxWaitMs: waitMs,
      maxBytes: fetchMaxBytes,
      partitionMaxBytes: partitionBytes(),
      rackId: rackId(),
    }
    const responses = await fetchRaw(connection, positions, limits, isLasting ? this.#session : undefined)
    const untilMs = cluster.platform.clock.monotonic() + maxSilenceMs
    // For speed: `for...of` in an async function allocates an iterator and its results.
    positions.forEach(({ feed, from, currentLeaderEpoch }) => {
      if (!this.feeds.has(feed)) return
      if (!feed.hasJustFailed) feed.endKnownUntilMs = untilMs
      feed.hasJustFailed = false
      const response = responses.get(feed.name)
      if (response !== undefined && feed.fetchFrom === from) this.#take(feed, from, currentLeaderEpoch, response)
    })
  }

  #take(feed: Feed, from: Position, currentLeaderEpoch: number, response: RawPartition): void {
    const { cluster, isFollowerOf, onResponse, onError, onRedirect } = this.#options
    const { errorCode, divergingEpoch, records, abortedTransactions, preferredReadReplica } = response
    if (errorCode !== 0 || divergingEpoch.endOffset >= 0) {
      const what = `Fetch of ${feed.name}`
      // Only a leader can tell that a position is lost.
      const verdict = isFollowerOf(feed) ? 'ask again' : judgePosition(feed, from, this.feeds.get(feed)!, response)
      if (verdict instanceof LostPositionError) feed.error = verdict
      if (verdict === 'ask again') onError(feed, new PassingRefusal(what, errorCode || ErrorCode.OFFSET_NOT_AVAILABLE))
      else if (verdict === 'no matter of the position') onError(feed, refusalOfRead(what, errorCode))
      else onResponse(feed, true)
      return
    }
    feed.refusalCount = 0
    const hasGrown =
      records !== null && records.length > 0 && feed.append(records, abortedTransactions, currentLeaderEpoch)
    const endOffset = cluster.isolationLevel === 1 ? response.lastStableOffset : response.highWatermark
    if (endOffset >= 0) feed.knownEndOffset = endOffset
    if (hasGrown) {
      // Only the first partition with data may exceed the limits, so each must get its turn at the front.
      const leaderEpoch = this.feeds.get(feed)!
      this.feeds.delete(feed)
      this.feeds.set(feed, leaderEpoch)
    }
    onResponse(feed, hasGrown || feed.error !== undefined)
    if (preferredReadReplica >= 0 && preferredReadReplica !== this.#nodeId && this.feeds.has(feed))
      onRedirect(feed, preferredReadReplica)
  }
}

function isUnresolved({ fetchFrom }: Feed): boolean {
  return typeof fetchFrom === 'bigint'
}

/** The end is asked for before a search by time. Asked for after it, it would skip the records that arrive in between. */
function needsEnd({ fetchFrom, endBeforeSearch }: Feed): boolean {
  return (fetchFrom as bigint) >= 0n && endBeforeSearch === undefined
}
