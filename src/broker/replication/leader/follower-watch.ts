import type { MetadataDelta, PartitionImage } from '../../../control-plane/metadata/index.ts'
import type { BrokerId } from '../../../foundation/base/index.ts'
import type { Timer, Timers } from '../../../foundation/platform/index.ts'

interface Follower {
  /** Partitions that this broker leads with the follower in their ISR; 1 or more. */
  partitionCount: number
  /** Time since its last fetch arrived, or since it became an in-sync follower. */
  silentMs: number
}

const tickMs = 250
/** The ids come from requests. */
const maxLongerWaits = 1000

/**
 * Tracks whether the in-sync followers of this broker still fetch from it. There is one for the whole broker, on its first
 * thread. It counts by follower, so an idle partition costs nothing.
 *
 * Silence is counted in timer ticks. So a pause of this event loop counts as one tick, however long it was.
 */
export class FollowerWatch {
  readonly #localId: BrokerId
  readonly #timers: Timers
  readonly #followers = new Map<BrokerId, Follower>()
  readonly #ownWaitMs: number
  /** By follower: the time by which its long poll exceeds this broker's, as it does while that setting is being changed. */
  readonly #longerWaits = new Map<BrokerId, number>()
  /** By follower: the threads on which it is slow. */
  readonly #slowCounts = new Map<BrokerId, number>()
  /** Undefined while there is no in-sync follower. */
  #timer: Timer | undefined
  #isStopped = false

  /** `ownWaitMs` is this broker's `replica.fetch.wait.max.ms`, which the limits of all callers include. */
  constructor(localId: BrokerId, timers: Timers, ownWaitMs: number) {
    this.#ownWaitMs = ownWaitMs
    this.#localId = localId
    this.#timers = timers
  }

  /** The brokers that are in the ISR of a partition that this broker leads. */
  get inSyncCount(): number {
    return this.#followers.size
  }

  /** The in-sync followers that have sent no fetch for `limitMs`, give or take a tick. A longer poll gets longer. */
  silentFor(limitMs: number): BrokerId[] {
    return [...this.#followers].flatMap(([brokerId, { silentMs }]) =>
      silentMs >= limitMs + (this.#longerWaits.get(brokerId) ?? 0) ? brokerId : [],
    )
  }

  /** True if this broker has in-sync followers, and none has sent a fetch for `limitMs`. */
  isUnreachable(limitMs: number): boolean {
    return this.inSyncCount > 0 && this.silentFor(limitMs).length === this.inSyncCount
  }

  /** The followers that `SlowFollowers` keeps out of an ISR, in order. */
  get slowIds(): BrokerId[] {
    return [...this.#slowCounts.keys()].sort((a, b) => a - b)
  }

  /** Takes the report of one thread. Returns true if `slowIds` has changed. */
  onSlow(replica: BrokerId, isSlow: boolean): boolean {
    const count = (this.#slowCounts.get(replica) ?? 0) + (isSlow ? 1 : -1)
    if (count > 0) this.#slowCounts.set(replica, count)
    else this.#slowCounts.delete(replica)
    return count === (isSlow ? 1 : 0)
  }

  onProgress(replica: BrokerId, maxWaitMs: number): void {
    if (maxWaitMs <= this.#ownWaitMs) this.#longerWaits.delete(replica)
    else if (this.#longerWaits.size < maxLongerWaits) this.#longerWaits.set(replica, maxWaitMs - this.#ownWaitMs)
    const follower = this.#followers.get(replica)
    if (follower !== undefined) follower.silentMs = 0
  }

  applyDelta({ base, changedTopics, deletedTopics }: MetadataDelta): void {
    for (const { partitions } of deletedTopics.values()) for (const each of partitions) this.#count(each, -1)
    for (const [topicId, { topic, partitions }] of changedTopics) {
      const before = base.topics.byId(topicId)
      for (const index of partitions) {
        this.#count(before?.partitions[index], -1)
        this.#count(topic.partitions[index], 1)
      }
    }
    for (const [brokerId, { partitionCount }] of this.#followers) {
      if (partitionCount === 0) this.#followers.delete(brokerId)
    }
    if (this.#timer === undefined) this.#scheduleTick()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  #count(partition: PartitionImage | undefined, change: 1 | -1): void {
    if (partition?.leader !== this.#localId) return
    for (const replica of partition.isr) {
      if (replica === this.#localId) continue
      const follower = this.#followers.get(replica) ?? { partitionCount: 0, silentMs: 0 }
      follower.partitionCount += change
      this.#followers.set(replica, follower)
    }
  }

  #scheduleTick(): void {
    this.#timer = undefined
    if (this.#followers.size === 0 || this.#isStopped) return
    this.#timer = this.#timers.set(tickMs, () => {
      for (const follower of this.#followers.values()) follower.silentMs += tickMs
      this.#scheduleTick()
    })
  }
}
