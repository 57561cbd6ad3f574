import type { Clock, Random } from '../../../foundation/platform/index.ts'
import type { Metrics } from '../../../foundation/telemetry/index.ts'
import { FetchSessionMetrics } from '../metrics.ts'
import type { FetchedPartition } from '../service.ts'
import {
  type AskedPartition,
  FetchSession,
  type FetchSessionId,
  nextFetchEpoch,
  type PartitionIdentity,
  type SessionPartition,
} from './fetch-session.ts'

export interface FetchSessionsOptions {
  /** `max.incremental.fetch.session.cache.slots`; 0: no sessions. */
  readonly maxSessions: number
  readonly clock: Pick<Clock, 'monotonic'>
  readonly random: Pick<Random, 'int'>
  readonly metrics: Metrics
  /** Memory limit for all sessions together; 64 MiB by default. */
  readonly maxBytes?: number
  /** Each thread has sessions of its own, and an equal part of both limits. */
  readonly threadCount?: number
}

/** Contents of an incremental fetch. */
export interface ResumeRequest {
  readonly sessionId: number
  readonly epoch: number
  readonly usesTopicIds: boolean
  /** Partitions that are new in the session, or asked for in another way than before. */
  readonly changed: readonly AskedPartition[]
  readonly forgotten: readonly PartitionIdentity[]
}

export type FetchSessionRefusal =
  'fetch-session-id-not-found' | 'invalid-fetch-session-epoch' | 'fetch-session-topic-id-error'

/** Result of resuming a session: it continues with the next epoch, it has become empty, or the request is refused. */
export type ResumeOutcome =
  | { readonly ok: true; readonly session: FetchSession; readonly nextEpoch: number }
  | { readonly ok: true; readonly session: undefined }
  | { readonly ok: false; readonly reason: FetchSessionRefusal }

/** A session that was not used for this long makes room for another; one that lasted this long may have to (KIP-227). */
const evictionMs = 120_000
const defaultMaxBytes = 64 * 1024 * 1024

/**
 * The fetch sessions of one broker. A client whose session is missing gets an error and opens another. One that gets no
 * session fetches without. So sessions may be evicted at any moment. Both their number and their bytes are limited,
 * because a client may name any number of topics, even unknown ones.
 *
 * A session outlives its connection: the client resumes it, or it is evicted when idle.
 */
export class FetchSessions {
  readonly #maxSessions: number
  readonly #maxBytes: number
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #random: Pick<Random, 'int'>
  readonly #metrics: FetchSessionMetrics
  /** Least recently used first. */
  readonly #sessions = new Map<number, FetchSession>()
  #sizeBytes = 0

  constructor(options: FetchSessionsOptions) {
    const { maxSessions, maxBytes = defaultMaxBytes, threadCount = 1 } = options
    this.#maxSessions = Math.ceil(maxSessions / threadCount)
    this.#maxBytes = maxBytes / threadCount
    this.#clock = options.clock
    this.#random = options.random
    this.#metrics = new FetchSessionMetrics(options.metrics)
  }

  /** A session's partitions; empty for an unknown session. Does not count as a use of it. */
  partitionsOf(sessionId: number): Iterable<SessionPartition> {
    return this.#sessions.get(sessionId)?.partitions ?? []
  }

  /** Ends a session, if there is one. */
  close(sessionId: number): void {
    const session = this.#sessions.get(sessionId)
    if (session !== undefined) this.#remove(session)
  }

  /**
   * Creates a session from a full fetch. `fetched` has one response for each of `asked`. Returns 0 if there is no room;
   * the client then fetches without a session.
   */
  create(
    usesTopicIds: boolean,
    asked: readonly AskedPartition[],
    fetched: readonly FetchedPartition[],
  ): FetchSessionId | 0 {
    const nowMs = this.#clock.monotonic()
    if (this.#sessions.size >= this.#maxSessions && !this.#makeRoom(asked.length, nowMs)) return 0
    const session = new FetchSession(this.#newId(), usesTopicIds, nowMs)
    for (const [index, partition] of asked.entries()) {
      if (!this.#freeBytes(session.sizeBytes, nowMs)) return 0
      session.tell(session.add(partition), fetched[index]!)
    }
    this.#sessions.set(session.id, session)
    this.#count(session.sizeBytes, session.size)
    return session.id
  }

  /** Applies the client's changes to its session, and uses up this epoch. */
  resume(request: ResumeRequest): ResumeOutcome {
    const { sessionId, epoch, usesTopicIds, changed, forgotten } = request
    const session = this.#sessions.get(sessionId)
    if (session === undefined) return { ok: false, reason: 'fetch-session-id-not-found' }
    if (session.epoch !== epoch) return { ok: false, reason: 'invalid-fetch-session-epoch' }
    if (session.usesTopicIds !== usesTopicIds) return { ok: false, reason: 'fetch-session-topic-id-error' }
    session.lastUsedMs = this.#clock.monotonic()
    this.#sessions.delete(sessionId)
    this.#sessions.set(sessionId, session)
    const { sizeBytes, size } = session
    let isTooLarge = false
    for (const partition of changed) {
      isTooLarge = !this.#freeBytes(session.sizeBytes - sizeBytes, session.lastUsedMs)
      if (isTooLarge) break
      session.add(partition)
    }
    for (const partition of forgotten) session.forget(partition)
    this.#count(session.sizeBytes - sizeBytes, session.size - size)
    if (isTooLarge) {
      // The client then sends a full fetch, and gets no session for it.
      this.#evict(session)
      return { ok: false, reason: 'fetch-session-id-not-found' }
    }
    if (session.size === 0) {
      this.#remove(session)
      return { ok: true, session: undefined }
    }
    session.epoch = nextFetchEpoch(epoch)
    return { ok: true, session, nextEpoch: session.epoch }
  }

  /**
   * Whether one session went, for a new one of `size` partitions: one that is idle, else the smallest of those that have
   * lasted, if it is smaller. A large session saves more than a small one, and none is to be pushed out before it was of use.
   */
  #makeRoom(size: number, nowMs: number): boolean {
    const [leastUsed] = this.#sessions.values()
    if (leastUsed === undefined) return false
    let victim: FetchSession | undefined
    if (nowMs - leastUsed.lastUsedMs > evictionMs) victim = leastUsed
    else {
      for (const session of this.#sessions.values()) {
        const hasLasted = session.lastUsedMs - session.createdMs > evictionMs
        if (hasLasted && session.size < (victim?.size ?? size)) victim = session
      }
    }
    if (victim === undefined) return false
    this.#evict(victim)
    return true
  }

  /** Evicts idle sessions until `bytes` more fit. Returns false if there are too few. */
  #freeBytes(bytes: number, nowMs: number): boolean {
    while (this.#sizeBytes + bytes > this.#maxBytes) {
      const [leastUsed] = this.#sessions.values()
      if (leastUsed === undefined || nowMs - leastUsed.lastUsedMs <= evictionMs) return false
      this.#evict(leastUsed)
    }
    return true
  }

  #evict(session: FetchSession): void {
    this.#remove(session)
    this.#metrics.evictions.value++
  }

  #remove(session: FetchSession): void {
    this.#sessions.delete(session.id)
    session.close()
    this.#count(-session.sizeBytes, -session.size)
  }

  #count(sizeBytes: number, partitions: number): void {
    this.#sizeBytes += sizeBytes
    this.#metrics.sessions.value = this.#sessions.size
    this.#metrics.partitions.value += partitions
  }

  #newId(): FetchSessionId {
    for (;;) {
      const id = 1 + this.#random.int(2 ** 31 - 1)
      if (!this.#sessions.has(id)) return id as FetchSessionId
    }
  }
}
