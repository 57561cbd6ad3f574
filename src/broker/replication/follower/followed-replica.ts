/**
 * A replica that follows one leader in one leader epoch. It applies the leader's responses, whether they were fetched or
 * pushed.
 *
 * Mostly that means appending records. The dangerous responses are those that ask the replica to give records up: "your log
 * diverges from mine at offset 900", or "your offset is outside my log". A follower that always obeyed would be simpler. But
 * then one leader with a wrong log, such as one whose disk was rolled back, would erase acknowledged records from every
 * replica.
 *
 * So a replica that could be elected, as a member of the ISR or of the eligible leader replicas (ELR), protects what it has:
 *
 * - Say that its high watermark is 1,000, and the leader wants a cut at 900. The replica keeps its log, and tells the
 *   controller that it is *ahead*. The controller can then make it the leader.
 * - Say that it would have to empty its log and copy it again. It first asks to leave the ISR and the ELR, as *incomplete*.
 *   Otherwise it could be elected while it is empty.
 *
 * A cut above the high watermark is the usual end of a change of leaders, and is made at once. A replica outside both sets
 * obeys too, and `log/removal/` keeps a copy of any committed records that it cuts.
 */
import { type LeaderEpoch, messageOf, type Offset, partitionName, type Uuid } from '../../../foundation/base/index.ts'
import { CorruptBatchError, ErrorCode } from '../../../foundation/protocol/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'
import { StorageError, startsWithin } from '../../../storage/log/index.ts'
import type { Partition } from '../partition.ts'
import { startAtUploadedState } from '../tiering/state-start.ts'
import type { LeaderOptions } from './leader-connection.ts'
import { divergenceOf, outOfRangeOf, removalOf, type Truncation } from './truncation.ts'

/** The first wait after a leader refused a partition; doubled up to a quarter of `replica.fetch.backoff.ms`. */
const firstRefusedMs = 5
/** That many take 2 s by default, which is longer than any move of a leadership. */
const lastingRefusals = 13
const restMs = 5000
/** The wait after a start from tiered storage has failed; doubled, because each attempt lists the store. */
const firstStoreRetryMs = 100
const maxStoreRetryMs = 10_000
/** A leader needs a moment to upload a state, so the first failures are usual. */
const quietStoreFailures = 4

/** A leader's response for one partition, fetched or pushed. */
interface LeaderResponse {
  readonly errorCode: number
  readonly divergingEpoch: { readonly epoch: number; readonly endOffset: Offset }
  readonly highWatermark: Offset
  readonly logStartOffset: Offset
  readonly records: Buffer | null
}

/** Work that a response has begun. Pass the errors of `done` to `onError`. */
interface Followup {
  /**
   * 'log-start': the records were appended, and the log start is moving. After the other kinds the replica must ask for
   * records anew, and for 'store' that may take long.
   */
  readonly kind: 'log-start' | 'position' | 'store'
  readonly done?: Promise<void>
}

export class FollowedReplica {
  readonly topicId: Uuid
  readonly partition: Partition
  readonly leaderEpoch: LeaderEpoch
  /** Earliest monotonic time of the next fetch or subscription, after a refusal or a failure. */
  delayedUntilMs = 0
  /** The last response brought all that was committed. It is never throttled then, or it would fall behind again. */
  isCaughtUp: boolean
  /** The log is offline and has reported that. A reopened log gets another `Partition`. */
  isOffline: boolean = false
  /**
   * Set while this member of ISR or ELR cannot follow, and keeps its log until the controller has acted. 'ahead': the leader lacks
   * committed records, so this replica asks to lead. 'incomplete': it has to copy the log again, and asks to leave first.
   */
  conflict: 'ahead' | 'incomplete' | undefined
  /** Set by the receiver of pushed records, whose requests name no idle partition otherwise. */
  onLogStartMoved: (() => void) | undefined
  /** From the leader's last response. */
  leaderHighWatermark: Offset = 0
  readonly #options: LeaderOptions
  /** How often in a row the leader refused it. */
  #refusals = 0
  /** Starts from tiered storage that failed in a row; undefined before the first attempt. */
  #storeFailures: number | undefined

  /** A replica in the ISR is not throttled even at first, because producers wait for it. */
  constructor(options: LeaderOptions, topicId: Uuid, partition: Partition, epoch: LeaderEpoch, isInSync: boolean) {
    this.#options = options
    this.topicId = topicId
    this.partition = partition
    this.leaderEpoch = epoch
    this.isCaughtUp = isInSync
    partition.following = this
    // This can't wait for a response: the first fetch may bring it into the ISR, and a reassignment then makes it the leader.
    partition.log.forgetCutTransactions('guessed')
    partition.tiered?.cancelStart()
  }

  get isStored(): boolean {
    const { log } = this.partition
    return log.storedOffset >= log.logEndOffset
  }

  get isRefused(): boolean {
    return this.#refusals >= lastingRefusals
  }

  get isThrottled(): boolean {
    return this.partition.isThrottledAsFollower && !this.isCaughtUp
  }

  /** True if records that were read from `offset` leave no hole. The log cannot tell, because compaction leaves gaps too. */
  continuesAt(offset: Offset): boolean {
    return offset === this.partition.log.logEndOffset && !this.partition.isTruncating
  }

  /**
   * Applies a response whose records were read from `offset`. With OFFSET_OUT_OF_RANGE, `offset` is the leader's log end.
   * Returns undefined if it was appended and nothing more is to do. Pass its exceptions to `onError`.
   */
  onResponse(response: LeaderResponse, offset: Offset): Followup | undefined {
    const { errorCode, divergingEpoch, records, highWatermark, logStartOffset } = response
    if (errorCode === ErrorCode.OFFSET_OUT_OF_RANGE)
      return { kind: 'position', done: this.#reset(logStartOffset, offset) }
    if (errorCode === ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE) {
      return { kind: 'store', done: this.#startFromStore(logStartOffset, true) }
    }
    if (errorCode !== ErrorCode.NONE) {
      if (errorCode === ErrorCode.INELIGIBLE_REPLICA) this.#leave()
      else this.#onRefused(errorCode)
      return { kind: 'position' }
    }
    if (divergingEpoch.epoch >= 0) return { kind: 'position', done: this.#onDiverged(divergingEpoch, logStartOffset) }
    if (!this.continuesAt(offset)) return { kind: 'position' }
    if (this.#prefersStore(highWatermark)) return { kind: 'store', done: this.#startFromStore(logStartOffset, false) }
    return this.append(records, highWatermark, logStartOffset)
  }

  append(records: Buffer | null, highWatermark: Offset, logStartOffset: Offset): Followup | undefined {
    const { partition } = this
    const { log } = partition
    // A failed partition drops records without an error, and the leader would send them again and again.
    if (partition.hasFailed && records?.length) {
      const error = new StorageError('The log is offline', partitionName(partition.topic, partition.partition))
      return { kind: 'log-start', done: Promise.reject(error) }
    }
    this.#refusals = 0
    // Replicas that are caught up count too, as in Kafka: the limit covers all listed replicas.
    if (partition.isThrottledAsFollower) this.#options.quota.record(records?.length ?? 0)
    if (records !== null && startsWithin(log, records)) {
      // The append outlasts the response's memory.
      return { kind: 'position', done: this.#appendFirst(Buffer.from(records), highWatermark) }
    }
    if (!partition.appendFetched(this.leaderEpoch, records, highWatermark)) return undefined
    this.leaderHighWatermark = highWatermark
    this.isCaughtUp = highWatermark <= log.logEndOffset
    if (this.isCaughtUp) log.forgetCutTransactions('all')
    if (logStartOffset > log.logStartOffset) return { kind: 'log-start', done: this.followLogStart(logStartOffset) }
    partition.onLogStartReached()
    return undefined
  }

  /** The leader deleted the records below `logStartOffset`. */
  async followLogStart(logStartOffset: Offset): Promise<void> {
    const { log, highWatermark, keepsCutPrefix: keepsCopy } = this.partition
    if (!this.partition.follows(this.leaderEpoch)) return
    await log.remove({ cause: 'leader-log-start', offset: Math.min(logStartOffset, highWatermark), keepsCopy })
  }

  /** This replica is empty, and starts inside the first batch, as the leader's log does. */
  async #appendFirst(records: Buffer, highWatermark: Offset): Promise<void> {
    const { partition, leaderEpoch } = this
    if (!partition.follows(leaderEpoch)) return
    await partition.rewriteLog(() => partition.log.startWithin(records))
    partition.traffic?.countReplicated(records.length)
    partition.changes.onAppended(partition.log.logEndOffset, records.length)
    if (partition.appendFetched(leaderEpoch, null, highWatermark)) this.leaderHighWatermark = highWatermark
  }

  /** Truncates the log after a response with a diverging epoch. */
  #onDiverged({ epoch, endOffset }: LeaderResponse['divergingEpoch'], logStartOffset: Offset): Promise<void> {
    const { log } = this.partition
    this.#refusals = 0
    const message =
      endOffset === 0
        ? 'deleting the log to copy it again from the leader'
        : "truncating the log: it diverges from the leader's"
    const fields = { epoch, endOffset, own: log.logEndOffset }
    const truncation = divergenceOf(log, { epoch: epoch as LeaderEpoch, endOffset }, logStartOffset)
    // After a change of leaders, every idle partition drops an epoch without records.
    const keepsAll = truncation.restartOffset === undefined && truncation.divergesAt >= log.logEndOffset
    return this.#cut(truncation, (logger) => logger[keepsAll ? 'debug' : 'info'](fields, message))
  }

  /** This replica's end is outside the leader's log, which began later, or ends earlier after an unclean election. */
  #reset(startOffset: Offset, endOffset: Offset): Promise<void> {
    const { log } = this.partition
    const fields = { startOffset, endOffset, own: log.logEndOffset }
    return this.#cut(outOfRangeOf(log, startOffset, endOffset), (logger) =>
      logger.warn(fields, 'fetch offset is out of range at the leader, resetting the log'),
    )
  }

  /** True if this replica is new, and should look for an uploaded state before it copies the leader's whole log (KIP-1023). */
  #prefersStore(highWatermark: Offset): boolean {
    const { tiered, log } = this.partition
    if (tiered === undefined || this.isCaughtUp || this.#storeFailures !== undefined) return false
    return log.logEndOffset === log.logStartOffset && log.logEndOffset < highWatermark && tiered.startsAtLastState
  }

  /**
   * Starts the log at an uploaded state, if one fits. The replica is delayed meanwhile. `isRequired`: the leader no longer has
   * the next records.
   */
  async #startFromStore(logStartOffset: Offset, isRequired: boolean): Promise<void> {
    const { partition, leaderEpoch } = this
    const { tiered } = partition
    // This broker's metadata is behind the leader's, or ahead of it.
    if (tiered === undefined) return this.#onRefused(ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE)
    if (isRequired && partition.isEligible) return this.#leave()
    this.delayedUntilMs = Number.POSITIVE_INFINITY
    const start = { partition, tiered, leaderEpoch, logStartOffset, isRequired }
    const problem = await startAtUploadedState(this.#options, start).then(
      (hasStarted) => (hasStarted ? undefined : "The store has no state that fits the leader's log"),
      (error: unknown) => {
        if (error instanceof StorageError) throw error
        return messageOf(error)
      },
    )
    const failures = problem === undefined || !isRequired ? 0 : (this.#storeFailures ?? 0) + 1
    this.#storeFailures = failures
    const delayMs = failures === 0 ? 0 : Math.min(firstStoreRetryMs * 2 ** (failures - 1), maxStoreRetryMs)
    this.delayedUntilMs = this.#options.platform.clock.monotonic() + delayMs
    if (failures === quietStoreFailures) this.#logger.warn({ error: problem }, 'replica waits for tiered storage')
  }

  /** Leadership is moving, or one side's metadata lags, usually briefly. New metadata settles it. */
  #onRefused(errorCode: number): void {
    this.delay(firstRefusedMs * 2 ** this.#refusals++)
    this.#logger.debug({ errorCode }, 'leader rejected a fetch')
    if (this.isRefused) this.#options.onRefusals?.()
  }

  onError(error: unknown): void {
    this.delay()
    if (error instanceof StorageError) {
      // A lack of file handles fails only this append, and damage is being patched.
      if (!this.partition.log.isOnline) this.isOffline = true
      return
    }
    const isDamage = error instanceof CorruptBatchError
    this.#logger.error({ error }, isDamage ? 'leader sent a damaged batch' : 'replica cannot follow its leader')
  }

  /** For a replica that has failed as the leader. It has all records, so it would rejoin the ISR at once and stall the next write. */
  rest(): void {
    this.delayedUntilMs = this.#options.platform.clock.monotonic() + restMs
  }

  /** Pauses the replica for at most `delayMs`. */
  delay(delayMs = Number.POSITIVE_INFINITY): void {
    const { platform, settings } = this.#options
    this.delayedUntilMs = platform.clock.monotonic() + Math.min(delayMs, settings.backoffMs / 4)
  }

  /**
   * Drops the records that the leader lacks. A member of ISR or ELR keeps its committed records, and has a `conflict` instead.
   * Backs off if nothing was truncated, because the leader would repeat its response at once.
   */
  async #cut(truncation: Truncation, tell: (logger: Logger) => void): Promise<void> {
    const { partition } = this
    const { log, highWatermark, isEligible } = partition
    const { logEndOffset, latestEpoch } = log
    const removal = removalOf(truncation, partition)
    if (!partition.follows(this.leaderEpoch)) return this.delay()
    if (isEligible && removal.cause === 'start-over') return this.#leave()
    const wasAhead = this.conflict === 'ahead'
    if (isEligible && removal.offset < highWatermark) {
      this.#report('ahead')
      const fields = { offset: removal.offset, highWatermark }
      if (!wasAhead) this.#logger.error(fields, 'leader lacks committed records: asking the controller to replace it')
    } else {
      this.conflict = undefined
      tell(this.#logger)
      await partition.rewriteLog(() => log.remove(removal))
    }
    if (log.logEndOffset === logEndOffset && log.latestEpoch === latestEpoch) this.delay()
  }

  #leave(): void {
    this.delay()
    if (this.conflict === 'incomplete' || !this.partition.follows(this.leaderEpoch)) return
    const { logStartOffset, logEndOffset } = this.partition.log
    this.#logger.warn({ logStartOffset, logEndOffset }, 'replica lacks records: leaving the ISR to copy the log again')
    this.#report('incomplete')
  }

  #report(conflict: 'ahead' | 'incomplete'): void {
    this.conflict = conflict
    this.#options.onConflict?.(this.partition)
  }

  get #logger(): Logger {
    const { logger, leaderId } = this.#options
    return logger.child({ partition: partitionName(this.partition.topic, this.partition.partition), leaderId })
  }
}
