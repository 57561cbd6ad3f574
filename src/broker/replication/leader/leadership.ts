import type { PartitionImage } from '../../../control-plane/metadata/index.ts'
import {
  assert,
  type BrokerEpoch,
  type BrokerId,
  type LeaderEpoch,
  type Offset,
} from '../../../foundation/base/index.ts'
import type { Platform } from '../../../foundation/platform/index.ts'
import type { PartitionLog } from '../../../storage/log/index.ts'
import { MissedDeletions } from '../follower/missed-deletions.ts'
import { effectiveMinIsr, highWatermarkAfter } from '../partition-state.ts'
import type { PartitionChanges } from '../reads/partition-changes.ts'
import { EpochEnds } from './epoch-ends.ts'
import { FollowerStarts } from './follower-starts.ts'
import { type FollowerFetch, InSyncReplicas, type IsrResult, type WantedIsr } from './in-sync-replicas.ts'
import { OffsetWaiters, type WaitOutcome } from './offset-waiters.ts'

/** The replica that leads. `Partition` implements it. */
interface Leader {
  readonly log: PartitionLog
  readonly highWatermark: Offset
  /** False once its log has failed. The ISR and the high watermark stay as they are then. */
  readonly isLeader: boolean
  readonly changes: PartitionChanges
  readonly tiered: { readonly isEnding: boolean } | undefined
  minInSyncReplicas(): number
  moveHighWatermark(offset: Offset): void
  requestIsr(inSync: InSyncReplicas): void
}

export interface LeadershipOptions {
  readonly localId: BrokerId
  readonly platform: Platform
  /** An ISR that was requested and not refused before the log was reopened. It may be in force. */
  readonly askedIsr?: WantedIsr | undefined
  /** True if the broker may join an ISR with the broker epoch of its last fetch. */
  readonly mayJoinIsr: (replica: BrokerId, brokerEpoch: BrokerEpoch | undefined) => boolean
  /** The leader has stored records that are not committed. */
  readonly onUncommitted?: (() => void) | undefined
  /** A follower has stored records that the leader has not. */
  readonly onOvertaken?: (() => void) | undefined
  /** The log has failed, or `isFailing` has become true. */
  readonly onFailing?: ((error: Error) => void) | undefined
  /** A follower has asked for retention. See `hasFullFollower`. */
  readonly onFullFollower?: (() => void) | undefined
  /** True if the log's gaps come from a mirror, and not from compaction. */
  readonly hasMirroredGaps?: (() => boolean) | undefined
}

/** Fewer repeats of a fetch are usual: a response may be lost with its connection. */
const suspectRepeats = 3
/** A leader is failing after this many storage errors over this time, without a pause of `errorPauseMs`. */
const failingErrorCount = 3
const failingMs = 1000
const errorPauseMs = 3000
/** A follower whose disk is nearly full repeats its request every 5 s. */
const fullFollowerMs = 15_000

/**
 * A replica's state as the leader of one leader epoch: the ISR, the followers' progress, and the requests that wait for
 * them. Each append that waits is answered exactly once: when its offset is reached, its time is up, or the epoch ends.
 */
export class Leadership {
  readonly epoch: LeaderEpoch
  readonly inSync: InSyncReplicas
  readonly deletionWatch: MissedDeletions
  readonly epochEnds: EpochEnds
  /** The LEO when this replica took over. No earlier leader had a higher high watermark. */
  readonly takeoverOffset: Offset
  readonly commitWaiters: OffsetWaiters = new OffsetWaiters()
  readonly flushWaiters: OffsetWaiters = new OffsetWaiters()
  readonly #leader: Leader
  readonly #starts: FollowerStarts
  /** The log start is about to move here, because tiering was switched off. */
  nextLogStart: Offset = 0
  readonly #options: LeadershipOptions
  /** The checks of waiting DeleteRecords requests. They pass to the next epoch of the same leader. */
  #progressChecks: Set<() => void> | undefined
  /** By follower: the committed offset that it was last sent batches from. */
  #served: Map<BrokerId, { readonly offset: Offset; repeats: number }> | undefined

  /** The monotonic time of the last `onFullFollower`. */
  #fullFollowerAtMs = Number.NEGATIVE_INFINITY

  /** The latest run of storage errors, with monotonic times. */
  #errors: { readonly firstMs: number; lastMs: number; count: number } | undefined
  /** The latest storage error was a write that hangs. */
  isStalled = false

  /** `previous` is set if the replica has led until now. Call `applyImage` next. */
  constructor(leader: Leader, options: LeadershipOptions, image: PartitionImage, previous: Leadership | undefined) {
    const { logEndOffset } = leader.log
    const { clock } = options.platform
    this.#leader = leader
    this.#options = options
    this.epoch = image.leaderEpoch
    this.inSync = new InSyncReplicas(image, options.localId, logEndOffset, clock.monotonic(), options.askedIsr)
    // In a skipped epoch another replica may have led.
    const continued = previous?.epoch === image.leaderEpoch - 1 ? previous : undefined
    this.takeoverOffset = continued?.takeoverOffset ?? logEndOffset
    this.epochEnds = new EpochEnds(leader.log, this.takeoverOffset)
    const removedBelow = options.hasMirroredGaps?.() === true ? 0 : logEndOffset
    this.deletionWatch = continued?.deletionWatch ?? new MissedDeletions(clock, removedBelow)
    this.#starts = new FollowerStarts(leader.log, () => leader.changes.onStateChanged())
    if (previous !== undefined) this.#progressChecks = previous.#progressChecks
  }

  /** True if an append with acks=-1 is accepted: the ISR has min.insync.replicas, or every replica there is. */
  get hasEnoughInSync(): boolean {
    const { committed, replicaCount } = this.inSync
    return committed.length >= effectiveMinIsr(this.#leader.minInSyncReplicas(), replicaCount)
  }

  /** Applies metadata of this leader epoch. */
  applyImage(image: PartitionImage): void {
    this.inSync.applyImage(image)
    if (this.inSync.recover()) this.#leader.requestIsr(this.inSync)
    this.maybeCommit()
    this.checkProgress()
  }

  /** Records a follower's progress, which may bring it into the ISR. */
  onFollowerFetch(fetch: FollowerFetch, nowMs: number): void {
    const { inSync } = this
    const { isLeader, log, highWatermark } = this.#leader
    if (!isLeader) return
    inSync.onProgress(fetch, log.logEndOffset, nowMs)
    this.deletionWatch.onProgress(fetch, highWatermark)
    if (fetch.fetchOffset > log.storedOffset) this.#options.onOvertaken?.()
    this.#starts.note(fetch.replica, fetch.logStartOffset)
    if (inSync.expand(fetch.replica, highWatermark, this.#mayJoinIsr)) this.#leader.requestIsr(inSync)
    this.maybeCommit()
    this.checkProgress()
  }

  /** The first offset that a new member of the ISR must have. After tiering is switched off, only the members' disks count. */
  get #neededOffset(): Offset {
    const { log, tiered } = this.#leader
    return tiered?.isEnding ? this.inSync.lowWatermark(log.localStartOffset, () => false) : log.logStartOffset
  }

  readonly #mayJoinIsr = (replica: BrokerId) =>
    // A follower with an earlier log start would bring back deleted records if it became the leader.
    this.inSync.logStartOf(replica) >= Math.max(this.#leader.log.logStartOffset, this.nextLogStart) &&
    // A member of the ELR may be elected anyway, and must not lose its log while the ISR is short.
    (this.inSync.mayLead(replica) || this.#starts.isComplete(replica, this.#neededOffset) === true) &&
    this.#options.mayJoinIsr(replica, this.inSync.brokerEpochOf(replica))

  /**
   * Undefined unless the follower has to copy the log again: it lacks the first records, or `chunks`, which were read for it
   * from `fetchOffset`, may skip a deletion. A member of ISR or ELR is never told to start over. It leaves first, one at a time.
   */
  recopyStep(replica: BrokerId, fetchOffset: Offset, chunks: readonly Buffer[]): 'leave' | 'start-over' | undefined {
    const { inSync } = this
    // A member has all committed records, and compaction removes no others.
    const hasDeletions = fetchOffset >= this.#leader.highWatermark && inSync.mayLead(replica)
    const wouldMiss = !hasDeletions && this.deletionWatch.wouldMiss(replica, fetchOffset, chunks)
    // A leader that has yet to move its log start cannot serve a new copy.
    if (!wouldMiss && (this.#leader.tiered?.isEnding || this.#starts.isComplete(replica) !== false)) return undefined
    if (!inSync.mayLead(replica)) return 'start-over'
    const isNext =
      inSync.hasSpare(this.#leader.minInSyncReplicas()) && this.#starts.worstOf(inSync.committed) === replica
    return wouldMiss || isNext ? 'leave' : undefined
  }

  /** True while requests keep failing or hanging although the log is online, for example for lack of file descriptors. */
  get isFailing(): boolean {
    if (this.#errors === undefined) return false
    const { firstMs, lastMs, count } = this.#errors
    const isRecent = this.#options.platform.clock.monotonic() - lastMs < errorPauseMs
    return isRecent && count >= failingErrorCount && lastMs - firstMs >= failingMs
  }

  onStorageError(error: Error, { isStall = false } = {}): void {
    this.isStalled = isStall
    const wasFailing = this.isFailing
    const nowMs = this.#options.platform.clock.monotonic()
    if (this.#errors === undefined || nowMs - this.#errors.lastMs >= errorPauseMs) {
      this.#errors = { firstMs: nowMs, lastMs: nowMs, count: 0 }
    }
    this.#errors.lastMs = nowMs
    this.#errors.count++
    if (!wasFailing && this.isFailing) this.#options.onFailing?.(error)
  }

  /**
   * Notes that a follower was sent committed batches from `offset`. One that keeps asking for the same ones rejects them, so the
   * leader verifies them. The log reports any damage itself.
   */
  noteServed(replica: BrokerId, offset: Offset): void {
    this.#served ??= new Map()
    const last = this.#served.get(replica)
    if (last?.offset !== offset) this.#served.set(replica, { offset, repeats: 0 })
    else if (++last.repeats === suspectRepeats) void this.#leader.log.verify(offset)
  }

  /** True while a follower needs retention to run, even during a pause. See `FullFollowers`. */
  get hasFullFollower(): boolean {
    return this.#options.platform.clock.monotonic() - this.#fullFollowerAtMs < fullFollowerMs
  }

  onFullFollower(): void {
    this.#fullFollowerAtMs = this.#options.platform.clock.monotonic()
    this.#options.onFullFollower?.()
  }

  /** Removes followers that lag from the ISR. */
  shrinkIsr(maxLagMs: number): void {
    const { isLeader, log } = this.#leader
    const nowMs = this.#options.platform.clock.monotonic()
    if (isLeader && this.inSync.shrink(log.logEndOffset, nowMs, maxLagMs)) this.#leader.requestIsr(this.inSync)
  }

  /** The controller's decision on `wanted`. */
  onIsrResult(wanted: WantedIsr, result: IsrResult): void {
    this.inSync.onResponse(wanted, result)
    this.maybeCommit()
  }

  /** Advances the high watermark as far as the ISR allows. */
  maybeCommit(): void {
    const leader = this.#leader
    const { inSync } = this
    const localOffset = leader.log.storedOffset
    if (!leader.isLeader || localOffset <= leader.highWatermark) return
    const offset = highWatermarkAfter({
      current: leader.highWatermark,
      localOffset,
      localId: this.#options.localId,
      maximalIsr: inSync.maximal,
      committedIsrCount: inSync.committed.length,
      followers: inSync,
      minInSyncReplicas: leader.minInSyncReplicas(),
      replicaCount: inSync.replicaCount,
    })
    assert(offset <= localOffset, 'a leader commits only what it has stored')
    if (offset > leader.highWatermark) leader.moveHighWatermark(offset)
    if (offset < localOffset && inSync.replicaCount > 1) this.#options.onUncommitted?.()
  }

  /** Resolves with the first result of `check`, which runs now and whenever followers or the ISR change. Never once `overdue`. */
  whenProgress<T>(check: () => T | undefined, overdue: AbortSignal | undefined): Promise<T> {
    this.#progressChecks ??= new Set()
    const checks = this.#progressChecks
    return new Promise((resolve) => {
      const run = (): void => {
        const result = check()
        if (result === undefined) return
        checks.delete(run)
        resolve(result)
      }
      if (overdue?.aborted !== true) checks.add(run)
      overdue?.addEventListener('abort', () => checks.delete(run), { once: true })
      run()
    })
  }

  /** Runs the checks of `whenProgress`. */
  checkProgress(): void {
    if (this.#progressChecks?.size) for (const run of [...this.#progressChecks]) run()
  }

  /** Answers all that wait, because the epoch has ended or the log has failed. */
  interrupt(outcome: Exclude<WaitOutcome, 'reached'>): void {
    this.commitWaiters.settleAll(outcome)
    this.flushWaiters.settleAll(outcome)
    this.checkProgress()
  }
}
