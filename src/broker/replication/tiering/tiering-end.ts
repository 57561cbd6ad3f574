import type { BrokerId } from '../../../foundation/base/index.ts'
import type { TopicConfig } from '../../../foundation/config/index.ts'
import type { Clock, Timer, Timers } from '../../../foundation/platform/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'
import type { Partition } from '../partition.ts'

interface TieringEndOptions {
  readonly partition: Partition
  readonly timers: Timers
  readonly clock: Clock
  readonly logger: Logger
  config(): TopicConfig
  /** `isLeaving` has become true. */
  onChanged(): void
}

/** A follower waits this long for its leader's log start. */
const followerWaitMs = 3000
/** By then a leader knows the local starts of its followers. */
const leaderWaitMs = followerWaitMs + 1000
/** No replica can copy the log while its leader waits. */
const maxLeaderWaitMs = 30_000
const checkMs = 50

/**
 * Decides when a replica takes its local start as its log start, after tiering was switched off. The leader does so at once,
 * and its followers get that start.
 *
 * A replica is *short* if it lacks records that local retention would keep, as after a start at an uploaded state. The others
 * would delete those records if it led. So it keeps its old log start while it is in ISR or ELR, which also outlasts a restart.
 * A short follower reports its local start, and its leader makes it copy the log again. A short leader hands the partition
 * over if a follower has more, and waits for the replicas that it has not heard from. A replica that is outside the ISR
 * at the end of that wait sets its older records aside (`Partition.keepsCutPrefix`).
 */
export class TieringEnd {
  isLeaving = false
  readonly #options: TieringEndOptions
  readonly #onEnded: () => void
  /** The largest timestamp below the local start. */
  readonly #newestMs: number
  #timer: Timer | undefined
  #wasLeader = false
  /** The time in the current role. */
  #waitedMs = 0

  constructor(options: TieringEndOptions, newestMs: number, onEnded: () => void) {
    this.#options = options
    this.#newestMs = newestMs
    this.#onEnded = onEnded
  }

  /** May call `onEnded` at once. */
  check(): void {
    const { partition, timers, onChanged } = this.#options
    if (partition.isLeader !== this.#wasLeader) this.#waitedMs = 0
    this.#wasLeader = partition.isLeader
    const step = this.#nextStep()
    if (step === 'end') {
      this.#onEnded()
      return
    }
    this.#waitedMs += checkMs
    this.#timer = timers.set(checkMs, () => this.check())
    if (step === 'wait' || this.isLeaving) return
    this.isLeaving = true
    partition.following?.onLogStartMoved?.()
    onChanged()
  }

  cancel(): void {
    this.#timer?.cancel()
  }

  #nextStep(): 'wait' | 'leave' | 'end' {
    const { partition, logger } = this.#options
    const { log, inSync } = partition
    const { logStartOffset, localStartOffset } = log
    if (localStartOffset <= logStartOffset || partition.tiered?.isRestoring) return 'end'
    // A replica that was just opened has no role yet.
    if (partition.leaderEpoch < 0) return 'wait'
    if (!partition.isEligible) return 'end'
    if (inSync === undefined) return this.#waitedMs < followerWaitMs ? 'wait' : this.#isShort ? 'leave' : 'end'
    if (!this.#isShort || inSync.lowWatermark(localStartOffset, () => true) >= localStartOffset) return 'end'
    this.isLeaving &&= this.#waitedMs >= leaderWaitMs
    if (this.#waitedMs < leaderWaitMs) return 'wait'
    // A member of the ISR would delete its older records without a copy.
    const hasMore = (id: BrokerId) => inSync.mayFollow(id) && inSync.logStartOf(id) < localStartOffset
    if (this.#waitedMs < maxLeaderWaitMs || inSync.maximal.some(hasMore))
      return inSync.lowWatermark(localStartOffset, () => false) < localStartOffset ? 'leave' : 'wait'
    logger.warn({ logStartOffset, localStartOffset }, 'tiering is off: giving up records that another replica may have')
    partition.leadership!.nextLogStart = localStartOffset
    return 'end'
  }

  get #isShort(): boolean {
    const { partition, clock, config } = this.#options
    const { localRetentionMs, localRetentionBytes, segmentBytes } = config()
    const ageMs = clock.now() - this.#newestMs
    return ageMs <= localRetentionMs && partition.log.sizeBytes + segmentBytes <= localRetentionBytes
  }
}
