/**
 * A worker's jobs outlive their leader. Say that Ann runs job 7, and its leader stops. The handler goes on, and the job's
 * lock waits here. Ann's session with the next leader claims it, and acknowledges it there. That leader waits for the claim,
 * because Ann is on the partition's roster (`coordinators/share/roster.ts`). So she claims every partition, also without a job.
 *
 * Under a limit of one running job, Ann must give job 7 up before any leader hands out job 8. So she counts her lock from the
 * sending of its last confirmed renewal, and ends it a little early, whether or not her connection seems sound. The leader
 * counts from the receipt, and a new one waits for a whole lock.
 */

import type { Time, Timer } from '../../../foundation/platform/index.ts'
import { type BrokerReach, rulesOutOtherLeader } from './broker-reach.ts'
import { claimRetryMs } from './overlapping-tries.ts'
import { type ClaimedJob, type ClaimRefusals, PartitionLocks, type SharePartition } from './partition-locks.ts'

/** A session, as the claims see it. */
export interface ClaimHolder {
  readonly brokerId: number
  wake(): void
  /** Another leader has the partition now, or the same broker has it in a new leader epoch. */
  onDeposed(key: string): void
  /** This broker leads in a new epoch. It may have restarted without closing the session's connection. */
  onNewEpoch(): void
}

export interface ClaimsOptions {
  readonly time: Time
  readonly reach: Pick<BrokerReach, 'isSoleBroker' | 'probe'>
  readonly onSlotFree: () => void
  /** Called when a partition has found its leader, or is given up. */
  readonly onChange: () => void
}

export interface Claim {
  readonly leaderEpoch: number
  readonly jobs: readonly ClaimedJob[]
}

/** A partition on whose roster this worker is. */
interface Entry {
  readonly locks: PartitionLocks
  /** The epoch of the leader that has answered the last claim. */
  leaderEpoch: number
  /** The session with that leader. Undefined from the loss of either until the next response. */
  holder: ClaimHolder | undefined
  /** The broker that a claim goes to. Undefined if the last metadata names none. */
  leaderId: number | undefined
  /** The duration of a lock, as the last leader has told. */
  lockDurationMs: number
  /** Set without a holder, while there are locks and several brokers. */
  expiry: Timer | undefined
  /** With `exclusiveLockMs`, it ends the job that runs. */
  guard: Timer | undefined
  /** A probe has shown that no leader can free a job before this time. */
  safeUntilMs: number
  /** Set without a holder, once the worker stops and the handlers of the partition have ended. */
  stopTimer: Timer | undefined
}

const cutOffText = 'The worker has not reached a leader in time, and may be cut off from one'
/** With `exclusiveLockMs`, a handler has this part of the lock to heed its signal. */
const abortShare = 0.1
/** A stop waits this long for a leader to take the worker off its roster. It covers a failover, and not a cluster that is gone. */
const maxStopWaitMs = 3000
/** A job whose outcome is not sent runs again. So the stop then outlasts a broker's restart too. */
const maxOutcomeWaitMs = 10_000

/** The partitions that a worker has claimed, with their locks. All keys are those of `keyOf`. */
export class Claims {
  /** The duration of a lock, if the last response has said that the group runs one job at a time in each partition. */
  exclusiveLockMs: number | undefined
  readonly #options: ClaimsOptions
  readonly #entries = new Map<string, Entry>()
  /** Set until the end of the next probe of the brokers. */
  #probeTimer: Timer | undefined
  #isStopping = false

  constructor(options: ClaimsOptions) {
    this.#options = options
  }

  get isEmpty(): boolean {
    return this.#entries.size === 0
  }

  get hasLocks(): boolean {
    return [...this.#entries.values()].some(({ locks }) => !locks.isEmpty)
  }

  /**
   * True while a claim is on its way to a new leader. No session may be closed then. An old leader that does not know of its
   * successor would take that for the worker's end, and store that its jobs are free.
   */
  get isMoving(): boolean {
    return [...this.#entries.values()].some(({ holder, leaderId }) => holder === undefined && leaderId !== undefined)
  }

  locksOf(key: string): PartitionLocks | undefined {
    return this.#entries.get(key)?.locks
  }

  /** The broker to use for a partition. That is the one in the metadata, unless the worker has seen a later leader. */
  route(key: string, leaderId: number | undefined, leaderEpoch: number): number | undefined {
    const entry = this.#entries.get(key)
    if (entry === undefined) return leaderId
    entry.leaderId = leaderId
    const { holder } = entry
    if (holder !== undefined && leaderEpoch > entry.leaderEpoch) {
      if (holder.brokerId === leaderId) holder.onNewEpoch()
      entry.holder?.onDeposed(key)
    }
    return entry.holder?.brokerId ?? leaderId
  }

  claimOf(key: string): Claim {
    const entry = this.#entries.get(key)
    return { leaderEpoch: entry?.leaderEpoch ?? -1, jobs: entry?.locks.claimedJobs ?? [] }
  }

  /** Returns the locks that `holder` has from now on. Undefined if another leader has answered since `sent` was made. */
  onResponse(
    key: string,
    partition: SharePartition,
    holder: ClaimHolder,
    sent: Claim,
    response: ClaimRefusals & {
      readonly leaderEpoch: number
      readonly lockDurationMs: number
      readonly sinceMs: number
    },
  ): PartitionLocks | undefined {
    const entry = this.#entries.get(key) ?? this.#add(key, partition, sent.leaderEpoch)
    if (entry.holder !== undefined || entry.leaderEpoch !== sent.leaderEpoch) return undefined
    cancelTimers(entry)
    entry.holder = holder
    entry.leaderId = holder.brokerId
    entry.leaderEpoch = response.leaderEpoch
    entry.lockDurationMs = response.lockDurationMs
    entry.locks.onClaimed(response, response.sinceMs, response.lockDurationMs)
    this.guard(key)
    this.#options.onChange()
    return entry.locks
  }

  /** With `exclusiveLockMs`, gives up the partition's jobs just before their locks expire. Call it after each response. */
  guard(key: string): void {
    const [entry, lockDurationMs] = [this.#entries.get(key), this.exclusiveLockMs]
    if (lockDurationMs === undefined || entry === undefined || !entry.locks.isRunning) return
    entry.guard?.cancel()
    const { clock, timers } = this.#options.time
    const endMs = Math.max(entry.locks.firstExpiryMs, entry.safeUntilMs) - abortShare * lockDurationMs
    const leftMs = endMs - clock.monotonic()
    // A response may have been so long on its way that its job must not even begin.
    if (leftMs < 1) entry.locks.loseAll(cutOffText)
    else entry.guard = timers.set(leftMs, () => this.guard(key))
  }

  /**
   * The partition has lost its session. Its locks wait for the next leader, but end when they expire, because that leader may
   * be out of this worker's reach. They last longer only while `broker-reach.ts` rules that out.
   */
  onLeft(key: string): void {
    const entry = this.#entries.get(key)
    if (entry === undefined) return
    const { time, reach } = this.#options
    entry.holder = undefined
    entry.locks.dropGaps()
    if (!entry.locks.isEmpty && (!reach.isSoleBroker || this.exclusiveLockMs !== undefined)) {
      this.#expireIn(key, entry, entry.locks.firstExpiryMs - time.clock.monotonic())
      this.#planProbe()
    }
    this.#limitStop(key, entry)
  }

  #expireIn(key: string, entry: Entry, delayMs: number): void {
    entry.expiry?.cancel()
    entry.expiry = this.#options.time.timers.set(Math.max(0, delayMs), () => {
      entry.expiry = undefined
      entry.locks.loseAll(cutOffText)
      this.#limitStop(key, entry)
    })
  }

  /** A failover is over before the first probe. */
  #planProbe(): void {
    const { time, reach } = this.#options
    const expiring = () => [...this.#entries].filter(([, { expiry }]) => expiry !== undefined)
    if (this.#probeTimer !== undefined || expiring().length === 0) return
    // A lock is renewed after a third of its duration. A pause and a probe then take half of what is left.
    const pauseMs = expiring().reduce((ms, [, entry]) => Math.min(ms, entry.lockDurationMs / 6), claimRetryMs)
    const probe = async () => {
      const startMs = time.clock.monotonic()
      const reaches = expiring().length === 0 ? new Map() : await reach.probe(pauseMs)
      for (const [key, entry] of expiring()) {
        if (!rulesOutOtherLeader(reaches, entry.leaderId)) continue
        this.#expireIn(key, entry, entry.lockDurationMs)
        // The lock at a leader that runs goes on expiring until the claim has reached it.
        if (reaches.get(entry.leaderId ?? -1) !== 'answers') entry.safeUntilMs = startMs + entry.lockDurationMs
      }
      this.#stopProbing()
      this.#planProbe()
    }
    this.#probeTimer = time.timers.set(pauseMs, () => void probe())
  }

  #stopProbing(): void {
    this.#probeTimer?.cancel()
    this.#probeTimer = undefined
  }

  /** The worker is off the roster, or cannot claim any more. */
  remove(key: string, reason: unknown): void {
    const entry = this.#entries.get(key)
    if (entry === undefined) return
    this.#entries.delete(key)
    cancelTimers(entry)
    entry.holder?.onDeposed(key)
    entry.locks.loseAll(reason)
    if (this.isEmpty) this.#stopProbing()
    this.#options.onChange()
  }

  removeAll(reason: unknown, matches: (locks: PartitionLocks, isHeld: boolean) => boolean = () => true): void {
    for (const [key, { locks, holder }] of this.#entries)
      if (matches(locks, holder !== undefined)) this.remove(key, reason)
  }

  stop(): void {
    this.#isStopping = true
    for (const [key, entry] of this.#entries) this.#limitStop(key, entry)
  }

  #limitStop(key: string, entry: Entry): void {
    if (!this.#isStopping || entry.holder !== undefined || entry.locks.isRunning) return
    const giveUp = () => this.remove(key, 'The worker has stopped, and no leader has taken the outcome')
    entry.stopTimer ??= this.#options.time.timers.set(entry.locks.isEmpty ? maxStopWaitMs : maxOutcomeWaitMs, giveUp)
  }

  #add(key: string, partition: SharePartition, leaderEpoch: number): Entry {
    const { onSlotFree } = this.#options
    const onSettled = () => (entry.holder === undefined ? this.#limitStop(key, entry) : entry.holder.wake())
    const locks = new PartitionLocks(partition, { onSettled, onSlotFree })
    const entry: Entry = {
      locks,
      leaderEpoch,
      holder: undefined,
      leaderId: undefined,
      lockDurationMs: 0,
      expiry: undefined,
      guard: undefined,
      safeUntilMs: 0,
      stopTimer: undefined,
    }
    this.#entries.set(key, entry)
    return entry
  }
}

function cancelTimers(entry: Entry): void {
  entry.expiry?.cancel()
  entry.guard?.cancel()
  entry.stopTimer?.cancel()
  entry.guard = undefined
  entry.expiry = undefined
  entry.stopTimer = undefined
}
