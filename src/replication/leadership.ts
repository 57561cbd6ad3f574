import type { BrokerEpoch, BrokerId, LeaderEpoch, Offset } from '../base/index.ts'
import type { PartitionLog } from '../log/index.ts'
import type { PartitionImage } from '../metadata/index.ts'
import type { Platform } from '../platform/index.ts'
import { type FollowerFetch, InSyncReplicas, type IsrAnswer, type WantedIsr } from './in-sync-replicas.ts'
import { MissedDeletions } from './missed-deletions.ts'
import { OffsetWaiters, type WaitOutcome } from './offset-waiters.ts'
import { effectiveMinIsr, highWatermarkAfter } from './partition-state.ts'

/** The replica that leads. `Partition` implements it. */
interface Leader {
  readonly log: PartitionLog
  readonly highWatermark: Offset
  /** False once its log has failed. The ISR and the high watermark stay as they are then. */
  readonly isLeader: boolean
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
}

/** Fewer repeats of a fetch are usual: a response may be lost with its connection. */
const suspectRepeats = 3

/**
 * A replica's state as the leader of one leader epoch: the ISR, the followers' progress, and the requests that wait for
 * them. Each append that waits is answered exactly once: when its offset is reached, its time is up, or the epoch ends.
 */
export class Leadership {
  readonly epoch: LeaderEpoch
  readonly inSync: InSyncReplicas
  readonly deletionWatch: MissedDeletions
  /** The LEO when this replica took over. No earlier leader had a higher high watermark. */
  readonly takeoverOffset: Offset
  readonly commitWaiters: OffsetWaiters = new OffsetWaiters()
  readonly flushWaiters: OffsetWaiters = new OffsetWaiters()
  readonly #leader: Leader
  readonly #options: LeadershipOptions
  /** The checks of waiting DeleteRecords requests. They pass to the next epoch of the same leader. */
  #progressChecks: Set<() => void> | undefined
  /** By follower: the committed offset that it was last sent batches from. */
  #served: Map<BrokerId, { readonly offset: Offset; repeats: number }> | undefined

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
    this.deletionWatch = continued?.deletionWatch ?? new MissedDeletions(clock, logEndOffset)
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
    inSync.onFetch(fetch, log.logEndOffset, nowMs)
    this.deletionWatch.onFetch(fetch, highWatermark)
    if (inSync.expand(fetch.replica, highWatermark, this.#mayJoinIsr)) this.#leader.requestIsr(inSync)
    this.maybeCommit()
    this.checkProgress()
  }

  readonly #mayJoinIsr = (replica: BrokerId) => this.#options.mayJoinIsr(replica, this.inSync.brokerEpochOf(replica))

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

  /** Removes followers that lag from the ISR. */
  shrinkIsr(maxLagMs: number): void {
    const { isLeader, log } = this.#leader
    const nowMs = this.#options.platform.clock.monotonic()
    if (isLeader && this.inSync.shrink(log.logEndOffset, nowMs, maxLagMs)) this.#leader.requestIsr(this.inSync)
  }

  /** The controller's answer to `wanted`. */
  onIsrAnswer(wanted: WantedIsr, answer: IsrAnswer): void {
    this.inSync.onAnswer(wanted, answer)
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
    if (offset > leader.highWatermark) leader.moveHighWatermark(offset)
    if (offset < localOffset && inSync.replicaCount > 2) this.#options.onUncommitted?.()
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
  interrupt(outcome: WaitOutcome): void {
    this.commitWaiters.answerAll(outcome)
    this.flushWaiters.answerAll(outcome)
    this.checkProgress()
  }
}
