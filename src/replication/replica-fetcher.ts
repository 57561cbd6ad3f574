import {
  type BrokerEpoch,
  type BrokerId,
  type LeaderEpoch,
  messageOf,
  partitionName,
  type Uuid,
} from '../base/index.ts'
import { StorageError } from '../log/index.ts'
import { type ClientSecurity, KafkaClient } from '../network/index.ts'
import type { Platform, Timer } from '../platform/index.ts'
import { apis, CorruptBatchError, ErrorCode, type FetchResponse } from '../protocol/index.ts'
import type { Counter, Logger } from '../telemetry/index.ts'
import { FetchSessionClient, type PartitionFetch } from './fetch-session-client.ts'
import type { Partition } from './partition.ts'
import { PartitionMap } from './partition-map.ts'
import type { ReplicationQuota } from './replication-quota.ts'
import { SilenceLimit } from './silence-limit.ts'
import { divergenceOf, outOfRangeOf, type Truncation } from './truncation.ts'

export interface FetcherSettings {
  /** `replica.fetch.wait.max.ms`. */
  readonly maxWaitMs: number
  /** `replica.fetch.min.bytes`. */
  readonly minBytes: number
  /** `replica.fetch.max.bytes`, of one partition. */
  readonly maxPartitionBytes: number
  /** `replica.fetch.response.max.bytes`. */
  readonly maxBytes: number
  /** `replica.fetch.backoff.ms`: the longest wait after a failure. */
  readonly backoffMs: number
  /** `replica.socket.timeout.ms`. */
  readonly requestTimeoutMs: number
}

export interface ReplicaFetcherOptions {
  readonly platform: Platform
  readonly logger: Logger
  readonly localId: BrokerId
  readonly leaderId: BrokerId
  /** This broker's epoch; undefined until it is registered. */
  readonly brokerEpoch: () => BrokerEpoch | undefined
  /** The leader's current address; undefined if unknown. */
  readonly endpoint: () => { readonly host: string; readonly port: number } | undefined
  readonly security?: ClientSecurity | undefined
  readonly settings: FetcherSettings
  /** Counts the answered fetches. */
  readonly fetches?: Counter | undefined
  /** Quota for throttled replicas, shared by all fetchers of this broker. */
  readonly quota: ReplicationQuota
}

/** A partition that is fetched, in the leader epoch in which it began to be. */
interface Followed {
  readonly topicId: Uuid
  readonly partition: Partition
  readonly leaderEpoch: LeaderEpoch
  /** Earliest monotonic time of the next fetch, after a refusal by the leader or during a truncation. */
  delayedUntilMs: number
  /** How often in a row the leader refused it. */
  refusals: number
  /** Its last fetch brought all that was committed: it is never throttled then, or it would fall behind again. */
  isCaughtUp: boolean
  /** Number of the last fetch that included it. */
  fetchNumber: number
}

type PartitionAnswer = FetchResponse['responses'][number]['partitions'][number]

const fetchVersion = 17
const listOffsetsVersion = 7
/** The first wait after a failure; doubled up to the setting. */
const firstBackoffMs = 25
/** The first wait after a leader refused a partition; doubled up to a quarter of the setting. */
const firstRefusedMs = 5
/** A new partition may cut a long poll short, but not more often than this. */
const interruptMs = 10
/** A longer attempt would wait in TCP's backoff after the network is repaired. */
const maxConnectMs = 5000

/**
 * Copies all partitions that this broker follows from one leader, one request at a time over one connection. Fetched
 * records are appended before the next request, and synced if acknowledgements wait for that. The next fetch offsets
 * are the only acknowledgement.
 *
 * An answer is valid only in the leader epoch of its request; the partition checks that. A fault of one partition (its
 * log, a bad batch, another leader) delays no other.
 */
export class ReplicaFetcher {
  readonly #options: ReplicaFetcherOptions
  /** By topic name. */
  readonly #followed = new PartitionMap<Followed>()
  /** Topic names by id, for the partitions of the fetch under way. */
  readonly #fetchedTopics = new Map<Uuid, string>()
  #fetchNumber = 0
  readonly #session = new FetchSessionClient()
  readonly #silence: SilenceLimit
  #client: KafkaClient | undefined
  #failures = 0
  #isRunning = false
  #isStopped = false
  /** A partition was added since the last search for due ones. */
  #hasNew = false
  /** Ends the pause of now. */
  #wake: (() => void) | undefined
  /** A long poll is under way. */
  #isPolling = false
  #interrupt: Timer | undefined

  constructor(options: ReplicaFetcherOptions) {
    this.#options = options
    this.#silence = new SilenceLimit(options.platform.timers, (ms) => this.#client?.abandon(`Silent for ${ms} ms`))
  }

  get isIdle(): boolean {
    return this.#followed.size === 0
  }

  /** A replica in the ISR is not throttled even for its first fetch, because producers wait for it. */
  follow(topicId: Uuid, partition: Partition, leaderEpoch: LeaderEpoch, isInSync = false): void {
    const followed = {
      topicId,
      partition,
      leaderEpoch,
      delayedUntilMs: 0,
      refusals: 0,
      isCaughtUp: isInSync,
      fetchNumber: -1,
    }
    this.#followed.set(partition.topic, partition.partition, followed)
    this.#hasNew = true
    this.#wake?.()
    this.#interruptPoll()
    if (!this.#isRunning) void this.#run()
  }

  /** True when it was followed here. */
  unfollow(partition: Partition): boolean {
    return this.#followed.delete(partition.topic, partition.partition)
  }

  stop(): void {
    this.#isStopped = true
    this.#followed.clear()
    this.#interrupt?.cancel()
    this.#silence.stop()
    this.#disconnect()
    this.#wake?.()
  }

  /** Abandons the request in flight, because the leader's process has ended or moved. */
  reconnect(): void {
    this.#disconnect()
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    try {
      while (!this.#isStopped && this.#followed.size > 0) {
        const due = await this.#prepare()
        if (due.length === 0) await this.#pause(this.#nextDelayMs())
        else if (!(await this.#fetchOnce(due))) await this.#pause(this.#backoffMs())
      }
    } finally {
      this.#isRunning = false
    }
    if (!this.#isStopped && this.#followed.size > 0)
      void this.#run() // one came while it ended
    else this.#disconnect()
  }

  /** Returns the partitions that may be fetched now, with their appends on disk. */
  async #prepare(): Promise<readonly Followed[]> {
    this.#hasNew = false
    const nowMs = this.#options.platform.clock.monotonic()
    const { isExceeded } = this.#options.quota
    const due = this.#followed
      .values()
      .filter((followed) => followed.delayedUntilMs <= nowMs && !(isExceeded && isThrottled(followed)))
    let hasWaited = false
    // The logs of a directory are stored together, so the first wait usually covers the others.
    for (const followed of due) {
      if (isStored(followed)) continue
      hasWaited = true
      try {
        await followed.partition.log.whenStored() // throws at once where the log is offline
      } catch (error) {
        this.#onPartitionFault(followed, error)
      }
    }
    if (!hasWaited) return due
    return due.filter((followed) => isStored(followed) && this.#isFollowed(followed))
  }

  /** False: nothing came of it, and the next attempt should wait. */
  async #fetchOnce(due: readonly Followed[]): Promise<boolean> {
    const client = await this.#connect()
    if (client === undefined) return false
    if (this.#hasNew) return true // more partitions may have come; a long poll without them would delay them
    const { localId, brokerEpoch, settings } = this.#options
    const maxWaitMs = this.#maxWaitMs(due)
    const request = this.#session.next(this.#beginFetch(due))
    let response: FetchResponse
    this.#isPolling = true
    this.#silence.begin(client, maxWaitMs)
    try {
      response = await client.request(
        apis.Fetch,
        fetchVersion,
        {
          replicaState: { replicaId: localId, replicaEpoch: brokerEpoch() ?? -1 },
          maxWaitMs,
          minBytes: settings.minBytes,
          maxBytes: settings.maxBytes,
          isolationLevel: 0,
          sessionId: request.sessionId,
          sessionEpoch: request.sessionEpoch,
          topics: byTopic(request.partitions).map(([topicId, partitions]) => ({ topicId, partitions })),
          forgottenTopicsData: byTopic(request.forgotten).map(([topicId, each]) => ({
            topicId,
            partitions: each.map(({ partition }) => partition),
          })),
          rackId: '',
        },
        { timeoutMs: maxWaitMs + settings.requestTimeoutMs },
      )
    } catch (error) {
      return this.#onRequestFault(client, error)
    } finally {
      this.#isPolling = false
      this.#silence.end(client.isOpen)
      this.#interrupt?.cancel()
      this.#interrupt = undefined
    }
    this.#failures = 0
    if (this.#options.fetches) this.#options.fetches.value++
    if (!this.#session.onAnswer(response.errorCode, response.sessionId)) return true
    await this.#onAnswers(response)
    client.releaseFetched()
    return true
  }

  /** A long poll ends when those that it leaves out may be fetched: they were delayed, or wait for the quota. */
  #maxWaitMs(due: readonly Followed[]): number {
    const { maxWaitMs } = this.#options.settings
    return due.length === this.#followed.size ? maxWaitMs : Math.min(maxWaitMs, Math.ceil(this.#nextDelayMs(due)))
  }

  /** Notes the partitions of a fetch, so that the response applies to no others. */
  #beginFetch(due: readonly Followed[]): PartitionFetch[] {
    this.#fetchNumber++
    this.#fetchedTopics.clear()
    let lastTopicId: Uuid | undefined
    return due.map((followed) => {
      if (followed.topicId !== lastTopicId) this.#fetchedTopics.set(followed.topicId, followed.partition.topic)
      lastTopicId = followed.topicId
      followed.fetchNumber = this.#fetchNumber
      return this.#fetchOf(followed)
    })
  }

  #fetchOf({ topicId, partition, leaderEpoch }: Followed): PartitionFetch {
    const { log } = partition
    return {
      topicId,
      partition: partition.partition,
      currentLeaderEpoch: leaderEpoch,
      fetchOffset: log.logEndOffset,
      lastFetchedEpoch: log.latestEpoch,
      logStartOffset: log.logStartOffset,
      partitionMaxBytes: this.#options.settings.maxPartitionBytes,
    }
  }

  async #onAnswers(response: FetchResponse): Promise<void> {
    const slow: Promise<void>[] = []
    for (const { topicId, partitions } of response.responses) {
      const topic = this.#fetchedTopics.get(topicId) ?? ''
      for (const answer of partitions) {
        const followed = this.#followed.get(topic, answer.partitionIndex)
        if (followed?.fetchNumber !== this.#fetchNumber || followed.topicId !== topicId) continue
        const work = this.#onAnswer(followed, answer)
        if (work !== undefined) slow.push(work.catch((error: unknown) => this.#onPartitionFault(followed, error)))
      }
    }
    await Promise.all(slow)
  }

  /** Appends synchronously. Returns a promise for any slower work. */
  #onAnswer(followed: Followed, answer: PartitionAnswer): Promise<void> | undefined {
    const { partition, leaderEpoch } = followed
    const { errorCode, divergingEpoch, records, highWatermark, logStartOffset } = answer
    if (errorCode !== ErrorCode.NONE) return this.#onRefused(followed, errorCode)
    followed.refusals = 0
    if (divergingEpoch.epoch >= 0) {
      const { epoch, endOffset } = divergingEpoch
      const message =
        endOffset === 0
          ? 'deleting the log to copy it again from the leader'
          : "truncating the log: it diverges from the leader's"
      const fields = { epoch, endOffset, own: partition.log.logEndOffset }
      const truncation = divergenceOf(partition.log, { epoch: epoch as LeaderEpoch, endOffset })
      return this.#cut(followed, truncation, (logger) => logger.info(fields, message))
    }
    // Replicas that are caught up count too, as in Kafka: the limit covers all listed replicas.
    if (partition.isThrottledAsFollower) this.#options.quota.record(records?.length ?? 0)
    if (partition.startsWithin(records)) return partition.appendFirst(leaderEpoch, records, highWatermark)
    try {
      if (!partition.appendFetched(leaderEpoch, records, highWatermark)) return undefined
      followed.isCaughtUp = highWatermark <= partition.log.logEndOffset
    } catch (error) {
      this.#onPartitionFault(followed, error)
      return undefined
    }
    return logStartOffset > partition.log.logStartOffset
      ? partition.followLogStart(leaderEpoch, logStartOffset)
      : undefined
  }

  #onRefused(followed: Followed, errorCode: number): Promise<void> | undefined {
    if (errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) return this.#startAnew(followed)
    // Leadership is moving, or one side's metadata lags, usually briefly. New metadata settles it.
    this.#delay(followed, firstRefusedMs * 2 ** followed.refusals++)
    this.#logOf(followed).debug({ errorCode }, 'leader rejected a fetch')
    return undefined
  }

  /** This replica's end is outside the leader's log, which began later, or ends earlier after an unclean election. */
  async #startAnew(followed: Followed): Promise<void> {
    const { log } = followed.partition
    const [startOffset, endOffset] = await Promise.all([
      this.#leaderOffset(followed, earliestTimestamp),
      this.#leaderOffset(followed, latestTimestamp),
    ])
    if (startOffset === undefined || endOffset === undefined) {
      this.#delay(followed)
      return
    }
    const fields = { startOffset, endOffset, own: log.logEndOffset }
    await this.#cut(followed, outOfRangeOf(log, startOffset, endOffset), (logger) =>
      logger.warn(fields, 'fetch offset is out of range at the leader, resetting the log'),
    )
  }

  /** Backs off if nothing was truncated, because the leader would repeat its answer at once. */
  async #cut(followed: Followed, truncation: Truncation, tell: (logger: Logger) => void): Promise<void> {
    const { partition, leaderEpoch } = followed
    const { log, isAhead: wasAhead, highWatermark } = partition
    const { logEndOffset, latestEpoch } = log
    const truncated = partition.truncateToLeader(leaderEpoch, truncation)
    if (!partition.isAhead) tell(this.#logOf(followed))
    else if (!wasAhead) {
      const fields = { offset: truncation.divergesAt, highWatermark }
      this.#logOf(followed).error(fields, 'leader lacks committed records: asking the controller to replace it')
    }
    await truncated
    if (log.logEndOffset === logEndOffset && log.latestEpoch === latestEpoch) this.#delay(followed)
  }

  async #leaderOffset({ topicId, partition, leaderEpoch }: Followed, timestamp: bigint): Promise<number | undefined> {
    const client = this.#client
    if (client === undefined || topicId === undefined) return undefined
    const answer = await client.request(apis.ListOffsets, listOffsetsVersion, {
      replicaId: this.#options.localId,
      isolationLevel: 0,
      topics: [
        {
          name: partition.topic,
          partitions: [{ partitionIndex: partition.partition, currentLeaderEpoch: leaderEpoch, timestamp }],
        },
      ],
    })
    const found = answer.topics[0]?.partitions[0]
    return found?.errorCode === ErrorCode.NONE ? found.offset : undefined
  }

  // ---- the connection ----

  async #connect(): Promise<KafkaClient | undefined> {
    if (this.#client?.isOpen) return this.#client
    const { platform, endpoint, localId, leaderId, settings, logger } = this.#options
    const target = endpoint()
    this.#session.reset()
    if (target === undefined) return undefined
    try {
      const client = await KafkaClient.connect({
        platform,
        ...target,
        security: this.#options.security,
        clientId: `broker-${localId}-fetcher`,
        timeoutMs: settings.requestTimeoutMs,
        connectTimeoutMs: Math.min(settings.requestTimeoutMs, maxConnectMs),
        reusesMemory: true,
      })
      if (this.#isStopped) {
        client.close()
        return undefined
      }
      this.#client = client
      return client
    } catch (error) {
      if (this.#failures === 0) logger.warn({ leaderId, error: messageOf(error) }, 'leader cannot be reached')
      return undefined
    }
  }

  #disconnect(): void {
    this.#client?.close()
    this.#client = undefined
  }

  /** True for a poll that was cut short on purpose. */
  #onRequestFault(client: KafkaClient, error: unknown): boolean {
    this.#session.reset()
    if (this.#isStopped || this.#client !== client) return true
    const { logger, leaderId } = this.#options
    if (this.#failures === 0) logger.warn({ leaderId, error: messageOf(error) }, 'fetch from the leader failed')
    this.#disconnect()
    return false
  }

  /** A new partition should not wait for the end of a poll that does not ask for it. */
  #interruptPoll(): void {
    if (!this.#isPolling || this.#interrupt !== undefined) return
    this.#interrupt = this.#options.platform.timers.set(interruptMs, () => {
      this.#interrupt = undefined
      if (this.#isPolling) this.#disconnect()
    })
  }

  // ---- waiting ----

  #backoffMs(): number {
    const { platform, settings } = this.#options
    const delayMs = Math.min(firstBackoffMs * 2 ** this.#failures++, settings.backoffMs)
    return delayMs * (0.75 + platform.random.float() / 2)
  }

  /** Until the first of those that are not `due` may be fetched. */
  #nextDelayMs(due: readonly Followed[] = []): number {
    const { platform, quota } = this.#options
    const nowMs = platform.clock.monotonic()
    const isDue = new Set(due)
    let nextMs = maxDelayMs
    for (const followed of this.#followed.values()) {
      if (isDue.has(followed)) continue
      const quotaMs = isThrottled(followed) ? quota.waitMs : 0
      nextMs = Math.min(nextMs, Math.max(followed.delayedUntilMs - nowMs, quotaMs))
    }
    return Math.max(1, nextMs)
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#options.platform.timers.set(ms, () => this.#wake?.())
      this.#wake = () => {
        timer.cancel()
        this.#wake = undefined
        resolve()
      }
    })
  }

  // ---- faults of one partition ----

  #isFollowed(followed: Followed): boolean {
    return this.#followed.get(followed.partition.topic, followed.partition.partition) === followed
  }

  /** Pauses fetching the partition for at most `delayMs`. */
  #delay(followed: Followed, delayMs = Number.POSITIVE_INFINITY): void {
    const { platform, settings } = this.#options
    followed.delayedUntilMs = platform.clock.monotonic() + Math.min(delayMs, settings.backoffMs / 4)
  }

  #onPartitionFault(followed: Followed, error: unknown): void {
    this.#delay(followed)
    if (error instanceof StorageError) {
      // A lack of file handles fails only this append.
      if (error.isOutOfFiles && followed.partition.log.isOnline) return
      // The log is offline and has reported that. The partition may have another log by now.
      if (this.#isFollowed(followed)) this.unfollow(followed.partition)
      return
    }
    const isDamage = error instanceof CorruptBatchError
    this.#logOf(followed).error(
      { error },
      isDamage ? 'leader sent a damaged batch' : 'replica cannot follow its leader',
    )
  }

  #logOf({ partition }: Followed): Logger {
    return this.#options.logger.child({ partition: nameOf(partition), leaderId: this.#options.leaderId })
  }
}

function isStored({ partition: { log } }: Followed): boolean {
  return log.storedOffset >= log.logEndOffset
}

function isThrottled({ partition, isCaughtUp }: Followed): boolean {
  return partition.isThrottledAsFollower && !isCaughtUp
}

/** A limit may be lifted while a fetcher waits for it. */
const maxDelayMs = 1000
const latestTimestamp = -1n
const earliestTimestamp = -2n

function nameOf({ topic, partition }: Partition): string {
  return partitionName(topic, partition)
}

function byTopic<T extends { readonly topicId: Uuid }>(each: readonly T[]): [Uuid, T[]][] {
  const topics = new Map<Uuid, T[]>()
  for (const item of each) {
    const items = topics.get(item.topicId)
    if (items === undefined) topics.set(item.topicId, [item])
    else items.push(item)
  }
  return [...topics]
}
