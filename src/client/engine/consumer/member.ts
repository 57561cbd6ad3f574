import type { Timer } from '../../../foundation/platform/index.ts'
import { Alarm } from '../alarm.ts'
import type { Cluster } from '../cluster.ts'
import { leaveGroup, maxLeaveMs } from '../leave-group.ts'
import { maxSilenceMs } from '../outage.ts'
import { ClassicProtocol } from './classic-protocol.ts'
import { ConsumerProtocol } from './consumer-protocol.ts'
import type { Beat, GroupProtocol, MemberIdentity, ProtocolOptions } from './group-protocol.ts'
import { type Assigned, Ownership, type OwnershipChange } from './ownership.ts'
import type { Retries } from './retries.ts'

export interface MemberOptions extends ProtocolOptions {
  readonly cluster: Cluster
  /** Never tries the consumer protocol. */
  readonly isClassic: boolean
  readonly retries: Retries
  start(topicPartitions: readonly Assigned[]): void
  /** Resolves when the partition's handlers have ended and its last commit is over. Never rejects. */
  release(topicPartition: Assigned): Promise<void>
  /** The partitions may belong to others already. Their releases follow. */
  loseAll(): void
  /** Called after the starts and releases of each assignment, also of an empty one. */
  onAssignment(): void
}

/** The time for a leave when the stop has used up its own. */
const minLeaveMs = 3000
/** `renew` is content with a heartbeat whose age is less than this part of a session. */
const freshShare = 1 / 20

/** Keeps a consumer in its group, and tells it which partitions to start and to release. */
export class Member {
  readonly #options: MemberOptions
  readonly #ownership = new Ownership()
  readonly #alarm: Alarm
  readonly #hasReleasedAll = Promise.withResolvers<void>()
  #protocol: GroupProtocol
  /** Fires when the coordinator has not been heard for a whole session. */
  #session: Timer | undefined
  /** The monotonic time at which `#session` is due. */
  #sessionEndMs = Number.POSITIVE_INFINITY
  /** The start of the beat that is under way. */
  #askedAtMs = Number.POSITIVE_INFINITY
  /** The start of the last beat that was answered. */
  #renewedAtMs = Number.NEGATIVE_INFINITY
  /** Resolved by the response to the next beat that starts. */
  #nextRenewal: PromiseWithResolvers<void> | undefined
  #hasExpired = false
  #isLeaving = false

  constructor(options: MemberOptions) {
    const { timers, random } = options.cluster.platform
    this.#options = options
    this.#alarm = new Alarm(timers)
    this.#protocol = options.isClassic ? new ClassicProtocol(options) : new ConsumerProtocol(options, random.uuid())
  }

  get identity(): MemberIdentity {
    return this.#protocol.identity
  }

  get isRebalancing(): boolean {
    return this.#protocol.isRebalancing
  }

  /** A heartbeat is long overdue, though its request has not timed out yet. A join may rightly take longer. */
  get lacksResponse(): boolean {
    return !this.isRebalancing && this.#options.cluster.platform.clock.monotonic() - this.#askedAtMs >= maxSilenceMs
  }

  /** Beats until `leave`. Throws a failure that is not retried. */
  async run(): Promise<void> {
    const { retries } = this.#options
    while (!this.#isOver) {
      if (this.#hasExpired) this.#protocol.rejoin()
      this.#hasExpired = false
      try {
        const beat = await this.#beat()
        retries.reset()
        this.checkSession()
        // After an expiry the response belongs to partitions that were dropped.
        if (this.#isOver || this.#hasExpired) continue
        this.#follow(beat)
        await this.#alarm.sleep(beat.nextMs)
      } catch (error) {
        if (!this.#isOver) await retries.wait(error)
      }
    }
  }

  /** Beats now: something has changed, or a commit was refused. */
  wake(): void {
    this.#alarm.wake()
  }

  /** Resolves once a heartbeat of just now is over, so that the next handler has the whole session. */
  async renew(): Promise<void> {
    const { cluster, sessionTimeoutMs } = this.#options
    if (cluster.platform.clock.monotonic() - this.#renewedAtMs < sessionTimeoutMs * freshShare) return
    this.#nextRenewal ??= Promise.withResolvers()
    this.wake()
    await this.#nextRenewal.promise
  }

  /**
   * Drops the partitions if the session is over. After a pause of the process, its timer may fire later than the end of a
   * handler, or than a response that has waited in the socket.
   */
  checkSession(): void {
    if (this.#options.cluster.platform.clock.monotonic() >= this.#sessionEndMs) this.#expire()
  }

  /** Releases every partition, and then leaves the group. Never throws. `leftMs` tells the time that the caller has left. */
  async leave(leftMs: () => number): Promise<void> {
    const { cluster, coordinator } = this.#options
    this.#isLeaving = true
    this.#apply(this.#ownership.retarget([]))
    await this.#hasReleasedAll.promise
    this.#session?.cancel()
    this.#alarm.wake()
    await leaveGroup(cluster.platform, Math.max(minLeaveMs, Math.min(maxLeaveMs, leftMs())), () => {
      coordinator.interrupt()
      return this.#protocol.leave()
    })
  }

  get #isOver(): boolean {
    return this.#isLeaving && this.#ownership.isEmpty
  }

  async #beat(): Promise<Beat> {
    this.#askedAtMs = this.#options.cluster.platform.clock.monotonic()
    const renewal = this.#nextRenewal
    this.#nextRenewal = undefined
    try {
      const beat = await this.#protocol.beat(this.#ownership)
      this.#renewedAtMs = this.#askedAtMs
      return beat
    } finally {
      renewal?.resolve()
      this.#askedAtMs = Number.POSITIVE_INFINITY
    }
  }

  #follow({ target, isFenced }: Beat): void {
    const { cluster, sessionTimeoutMs, onAssignment } = this.#options
    if (isFenced === true) this.#lose()
    if (this.#protocol instanceof ConsumerProtocol && this.#protocol.isUnavailable) {
      this.#protocol = new ClassicProtocol(this.#options)
    }
    if (target !== undefined && !this.#isLeaving) {
      this.#apply(this.#ownership.retarget(target))
      onAssignment()
    }
    this.#session?.cancel()
    this.#session = cluster.platform.timers.set(sessionTimeoutMs, () => this.#expire())
    this.#sessionEndMs = cluster.platform.clock.monotonic() + sessionTimeoutMs
  }

  #expire(): void {
    this.#session?.cancel()
    this.#sessionEndMs = Number.POSITIVE_INFINITY
    if (this.#ownership.isEmpty) return
    this.#hasExpired = true
    this.#lose()
  }

  #lose(): void {
    this.#options.loseAll()
    this.#apply(this.#ownership.loseAll())
  }

  #apply({ start, release }: OwnershipChange): void {
    if (start.length > 0) this.#options.start(start)
    for (const topicPartition of release) void this.#release(topicPartition)
    if (this.#isOver) this.#hasReleasedAll.resolve()
  }

  async #release(topicPartition: Assigned): Promise<void> {
    await this.#options.release(topicPartition)
    this.#apply(this.#ownership.released(topicPartition))
    this.#alarm.wake()
  }
}
