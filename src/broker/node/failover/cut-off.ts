/**
 * Decides whether this broker is cut off: the cluster has probably replaced it as a leader, and its own metadata cannot show
 * that.
 *
 * Say that a network fault separates broker 1 from the other brokers, but not from its clients. The others elect new leaders.
 * Broker 1 still believes that it leads, so it keeps its clients, and acknowledges writes with `acks=1` that will all be lost.
 * It has to notice that by itself, and send its clients away.
 *
 * "The controller no longer confirms my heartbeats" would be too little evidence. That also happens when only the quorum is
 * lost, and leaders should then go on serving. So followers must have stopped fetching too. If a majority is still with this
 * broker, the silent follower may be a dead controller, and the broker first gives a successor the time to take over.
 *
 * In ZooKeeper mode a successor needs a whole ZooKeeper session, often 18 s. A broker that is cut off must not accept
 * writes for that long, so it waits for the successor only while ZooKeeper responds to its pings.
 *
 *     open --no heartbeat is confirmed and followers stop, or the broker steps back--> closed --10 s--> read-only
 *     closed, read-only --it is confirmed and unfenced, or all followers fetch--> open
 *
 * `closed` makes clients try other brokers. `read-only` then serves those that can reach no other.
 *
 * A busy cluster must not turn its clients away. So time is counted in timer ticks, and a pause of this event loop counts as
 * one tick. A pause of another data thread does not count at all, though it holds up heartbeats and fetches just like a cut. A
 * late event loop and slow heartbeats raise the limit, up to two sessions.
 */

import { type Coordination, RecentMaximum } from '../../../control-plane/coordination/index.ts'
import { type BrokerId, failureLimits } from '../../../foundation/base/index.ts'
import { type Clock, LoopClock, type Timer, type Timers } from '../../../foundation/platform/index.ts'
import type { ClientAccess } from '../../api/index.ts'
import type { FollowerWatch } from '../../replication/index.ts'

interface CutOffOptions {
  readonly brokerId: BrokerId
  readonly clock: Clock
  readonly timers: Timers
  readonly coordination: Pick<Coordination, 'brokerState' | 'image' | 'pingZooKeeper'>
  readonly followers: Pick<FollowerWatch, 'inSyncCount' | 'silentFor'>
  /** `broker.heartbeat.interval.ms`. */
  readonly heartbeatIntervalMs: number
  /** `broker.session.timeout.ms`. */
  readonly sessionTimeoutMs: number
  /** `zookeeper.session.timeout.ms`, in ZooKeeper mode. */
  readonly zookeeperSessionMs?: number | undefined
  /** `replica.fetch.wait.max.ms`. */
  readonly fetchWaitMs: number
  readonly onChange: (access: ClientAccess) => void
}

const tickMs = 250
/** A follower has stopped when its next fetch is this late. */
const fetchDelayMs = 1000
const closedMs = 10_000
const usualZooKeeperTickMs = 2000
/** A heartbeat takes several turns of the event loop, and each of them may be as late as the worst. */
const turnsPerHeartbeat = 8
const latenessMemoryMs = 10_000
/** The limit is at least this many times the longest recent wait for a confirmation that came. */
const waitFactor = 2
const waitMemoryMs = 60_000

export class CutOff {
  readonly #options: CutOffOptions
  readonly #lateness = new RecentMaximum()
  readonly #loop: LoopClock
  readonly #waits = new RecentMaximum()
  #access: ClientAccess = 'open'
  #confirmedAtMs: number | undefined
  #unconfirmedMs = 0
  /** The value of `#unconfirmedMs` at ZooKeeper's last response. */
  #zookeeperRespondedAfterMs = 0
  #isPinging = false
  #cutOffMs = 0
  #timer: Timer | undefined
  #isStopped = false

  constructor(options: CutOffOptions) {
    this.#options = options
    this.#loop = new LoopClock(options, (ms) => this.#lateness.add(ms, options.clock.monotonic() + latenessMemoryMs))
  }

  get isCutOff(): boolean {
    return this.#access !== 'open'
  }

  /** Call after each change of the metadata. The only broker of a cluster is never cut off, and runs no timer. */
  onMetadata(): void {
    if (this.#timer === undefined && this.#options.coordination.image.cluster.size > 1) this.#scheduleTick()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  #scheduleTick(): void {
    if (this.#isStopped) return
    this.#timer = this.#loop.set(tickMs, () => {
      this.#scheduleTick()
      this.#tick()
    })
  }

  #tick(): void {
    const { confirmedAtMs, steppedBackFor, waitsForThreads } = this.#options.coordination.brokerState
    if (confirmedAtMs !== this.#confirmedAtMs) this.#onConfirmed()
    else if (!waitsForThreads) this.#unconfirmedMs += tickMs
    this.#confirmedAtMs = confirmedAtMs
    if (confirmedAtMs === undefined) return
    if (this.#options.zookeeperSessionMs !== undefined && this.#unconfirmedMs > this.#limitMs / 2) void this.#ping()
    const isCutOff = steppedBackFor !== undefined || (this.isCutOff ? !this.#isBack() : this.#isLeftOut())
    this.#cutOffMs = isCutOff ? this.#cutOffMs + tickMs : 0
    const phase = this.#cutOffMs <= closedMs ? 'closed' : 'read-only'
    const access = isCutOff ? phase : 'open'
    if (access === this.#access) return
    this.#access = access
    this.#options.onChange(access)
  }

  /** A wait that outlasted a session was a failure, and says nothing about the load. */
  #onConfirmed(): void {
    const { clock, sessionTimeoutMs } = this.#options
    const isLoad = this.#confirmedAtMs !== undefined && this.#unconfirmedMs <= sessionTimeoutMs
    if (isLoad) this.#waits.add(this.#unconfirmedMs, clock.monotonic() + waitMemoryMs)
    this.#unconfirmedMs = tickMs
    this.#zookeeperRespondedAfterMs = 0
  }

  async #ping(): Promise<void> {
    if (this.#isPinging) return
    this.#isPinging = true
    if (await this.#options.coordination.pingZooKeeper()) this.#zookeeperRespondedAfterMs = this.#unconfirmedMs
    this.#isPinging = false
  }

  get #minLimitMs(): number {
    const { heartbeatIntervalMs, sessionTimeoutMs } = this.#options
    return failureLimits.minUnconfirmed(sessionTimeoutMs, heartbeatIntervalMs)
  }

  get #limitMs(): number {
    const { clock, sessionTimeoutMs } = this.#options
    const nowMs = clock.monotonic()
    const busyMs = Math.max(turnsPerHeartbeat * this.#lateness.at(nowMs), waitFactor * this.#waits.at(nowMs))
    return Math.max(this.#minLimitMs, Math.min(busyMs, failureLimits.maxUnconfirmed(sessionTimeoutMs)))
  }

  get #silentCount(): number {
    return this.#options.followers.silentFor(this.#options.fetchWaitMs + fetchDelayMs).length
  }

  #isLeftOut(): boolean {
    if (this.#unconfirmedMs < this.#limitMs) return false
    const silentCount = this.#silentCount
    return silentCount > 0 && this.#unconfirmedMs >= this.#limitMs + this.#successionMs(silentCount)
  }

  /** The time that a successor gets, if a dead controller can explain the silence. Otherwise 0. */
  #successionMs(silentCount: number): number {
    const { followers, sessionTimeoutMs, zookeeperSessionMs } = this.#options
    const isInMajority = 2 * silentCount < followers.inSyncCount + 1
    const reachesZooKeeper = this.#unconfirmedMs - this.#zookeeperRespondedAfterMs < this.#limitMs
    if (zookeeperSessionMs === undefined || !reachesZooKeeper) return isInMajority ? sessionTimeoutMs : 0
    // ZooKeeper needs no majority of brokers to elect the next controller, so the only follower may be the dead one.
    if (!isInMajority && silentCount > 1) return 0
    // ZooKeeper ends the controller's session at its next tick after the timeout. No client knows that tick, but ZooKeeper makes
    // a session last at least two of them.
    return Math.max(sessionTimeoutMs, 1.5 * Math.max(zookeeperSessionMs, 2 * usualZooKeeperTickMs))
  }

  #isBack(): boolean {
    const { brokerId, coordination, followers } = this.#options
    if (followers.inSyncCount > 0 && this.#silentCount === 0) return true
    return this.#unconfirmedMs < this.#minLimitMs && coordination.image.cluster.broker(brokerId)?.fenced === false
  }
}
