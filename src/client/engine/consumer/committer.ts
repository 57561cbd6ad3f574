/**
 * Commits a consumer's progress in all its partitions: as offsets, or in one transaction with the handlers' outputs.
 *
 * Letting each handler commit its own record would be simple, but wrong in two ways. Handlers run side by side, so record 12
 * may finish before record 10, and a commit of 13 would skip record 10 after a crash. So the position is the end of the
 * unbroken run of finished records (`window.ts`). And two commits in flight could overtake each other, which would move the
 * offset back. So there is one loop, with one request or transaction at a time. It commits every 200 ms, or at once if somebody
 * waits for it.
 *
 * A rebalance adds a third trap. Say that the consumer notes offset 500 of a partition, waits for something, and meanwhile
 * loses the partition and joins the next generation. Sent with the new identity, that commit would be accepted, and would
 * overwrite the new owner's progress. So positions, outputs and the member's identity are read in one step, without an `await`
 * between them.
 *
 * If a transaction fails, its outputs may or may not be stored. The committer does not guess. It tells the consumer to start
 * those partitions again at the offsets that the group has, and their records are handled again from there.
 */
import { maxTimerMs, messageOf, partitionName } from '../../../foundation/base/index.ts'
import { type Platform, pause } from '../../../foundation/platform/index.ts'
import { ErrorCode } from '../../../foundation/protocol/index.ts'
import { Alarm } from '../alarm.ts'
import { ClientError, refusalOf } from '../client-error.ts'
import type { TransactionWriter } from '../producer/index.ts'
import type { Backlog } from './backlog.ts'
import type { Coordinator } from './coordinator.ts'
import type { Position } from './feed.ts'
import { commitPositions, type PartitionCommit, staleMemberCodes } from './group-offsets.ts'
import type { Member } from './member.ts'
import type { Attempt, Output, OwnedPartition } from './owned-partition.ts'
import { blockingAdvice, type Pacing } from './pacing.ts'
import type { Retries } from './retries.ts'

/** The moment of a record's commit: after its handler, before it, never, or in one transaction with its outputs. */
export type CommitMode = 'after' | 'before' | 'never' | Pick<TransactionWriter, 'commit'>

export interface CommitterOptions {
  readonly platform: Pick<Platform, 'clock' | 'timers'>
  readonly mode: CommitMode
  readonly coordinator: Coordinator
  readonly member: Pick<Member, 'identity' | 'wake'>
  readonly retries: Retries
  readonly backlog: Backlog
  readonly pacing: Pick<Pacing, 'recentBlockMs' | 'onLostWork'>
  /** A transaction has begun. `ended` never rejects. */
  onTransaction(ended: Promise<unknown>): void
  /** Outputs were taken or dropped, so there is room for more. */
  onRoom(): void
  /** The partition's transaction has failed, or its outcome is unknown. Only the group's stable offset tells where to go on. */
  onUnknownOutcome(partition: OwnedPartition): void
}

interface Commit extends PartitionCommit {
  readonly owned: OwnedPartition
  /** The group has this offset already. So a failure leaves no outcome unknown, and is not retried. */
  readonly isRepeat: boolean
  /** The first of the partition's `commitWaiters`, which this commit satisfies. */
  readonly waiterCount: number
}

/** The least time between two commits, unless one is waited for. */
const commitIntervalMs = 200
/** Readers see the outputs only after their transaction, so transactions follow each other faster. */
const transactionIntervalMs = 25
const refusedRetryMs = 100
/** A rebalance may abort a transaction or two. */
const abortsToReport = 3

/** After these errors a new transaction may succeed. */
const abortCodes: readonly number[] = [
  ...staleMemberCodes,
  ErrorCode.PRODUCER_FENCED,
  ErrorCode.INVALID_PRODUCER_EPOCH,
  ErrorCode.INVALID_PRODUCER_ID_MAPPING,
  ErrorCode.INVALID_TXN_STATE,
  ErrorCode.TRANSACTION_ABORTABLE,
  ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
  ErrorCode.UNKNOWN_PRODUCER_ID,
]

export class Committer {
  /** Resolves when the commit that is under way is over. */
  settled: Promise<unknown> = Promise.resolve()
  /** The failure of the last commit, if it has failed. */
  lastError: unknown
  readonly #options: CommitterOptions
  readonly #alarm: Alarm
  /** Partitions whose last transaction has failed. The outage lasts until each of them has committed its `untilOffset`. */
  readonly #failing = new Map<string, { readonly count: number; readonly untilOffset: number }>()
  #dirty: OwnedPartition[] = []
  #isUrgent = false
  #isClosed = false

  constructor(options: CommitterOptions) {
    this.#options = options
    this.#alarm = new Alarm(options.platform.timers)
  }

  /** Commits until `close`. Throws a failure that is not retried. */
  async run(): Promise<void> {
    const { platform, mode, retries } = this.#options
    const intervalMs = typeof mode === 'object' ? transactionIntervalMs : commitIntervalMs
    for (let dueMs = 0; !this.#isClosed;) {
      const waitMs = this.#dirty.length === 0 ? maxTimerMs : this.#isUrgent ? 0 : dueMs - platform.clock.monotonic()
      if (waitMs > 0) {
        await this.#alarm.sleep(waitMs)
        continue
      }
      dueMs = platform.clock.monotonic() + intervalMs
      const committing = this.#commitDirty()
      this.settled = committing.catch(() => undefined)
      try {
        const isAccepted = await committing
        this.lastError = undefined
        if (this.#failing.size === 0) retries.reset()
        if (!isAccepted) await pause(platform.timers, refusedRetryMs)
      } catch (error) {
        this.lastError = error
        if (!this.#isClosed) await retries.wait(error)
        if (this.#dirty.length === 0 && this.#failing.size === 0) retries.reset()
      }
    }
  }

  /** The partition has progress to commit. */
  touch(partition: OwnedPartition): void {
    if (partition.isDirty) return
    partition.isDirty = true
    if (this.#dirty.push(partition) === 1) this.#alarm.wake()
  }

  /** Commits the position once more, because Kafka lets the offset of an idle partition expire. */
  repeat(partition: OwnedPartition): void {
    partition.isRepeatDue = true
    this.touch(partition)
  }

  /** Resolves when the partition's present progress is committed, or the partition is lost or no longer exists. */
  flush(partition: OwnedPartition): Promise<void> {
    const { offset } = this.positionOf(partition)
    const isStored = offset === partition.committed?.offset && offset === partition.sentOffset
    if (partition.isLost || isStored) return Promise.resolve()
    this.touch(partition)
    this.#isUrgent = true
    this.#alarm.wake()
    return new Promise((resolve) => partition.commitWaiters.push(resolve))
  }

  /** Resolves when the commit has passed the attempt's records, or their partition is lost. */
  async claim({ partition, entry }: Attempt): Promise<void> {
    const { offset } = entry
    do await this.flush(partition)
    while (!partition.isLost && (partition.committed?.offset ?? -1) < offset)
  }

  /** Commits nothing more for the partition. */
  drop(partition: OwnedPartition): void {
    partition.isLost = true
    if (partition.takeOutputs().outputs.length > 0) this.#options.platform.timers.defer(this.#options.onRoom)
    for (const resolve of partition.commitWaiters.splice(0)) resolve()
  }

  /** Like `drop`, for a partition that this consumer does not start again. */
  release(partition: OwnedPartition): void {
    this.drop(partition)
    this.#failing.delete(partitionName(partition.topicPartition))
  }

  close(): void {
    this.#isClosed = true
    this.#alarm.wake()
  }

  /** The position that is safe to commit. */
  positionOf({ window }: OwnedPartition): Position {
    return this.#options.mode === 'before' ? window.started : window.finished
  }

  /** Returns false if the coordinator has refused something that may succeed soon. */
  async #commitDirty(): Promise<boolean> {
    const { mode, backlog } = this.#options
    const dirty = this.#dirty
    this.#dirty = []
    this.#isUrgent = false
    const commits: Commit[] = []
    const outputs: Output[] = []
    /** Partitions with outputs that the transaction has no room for. Those that have got none of it come first. */
    const [waiting, begun]: [OwnedPartition[], OwnedPartition[]] = [[], []]
    let sizeBytes = 0
    for (const owned of dirty) {
      owned.isDirty = false
      const taken = typeof mode === 'object' ? owned.takeOutputs(backlog.maxBytes - sizeBytes) : undefined
      const position = taken === undefined ? this.positionOf(owned) : taken.position
      if (position === undefined) {
        waiting.push(owned)
        continue
      }
      if (taken?.isAll === false) begun.push(owned)
      const isRepeat = position.offset === owned.committed?.offset
      const isWanted = position.offset >= 0 && (!isRepeat || owned.isRepeatDue) && !owned.isLost && mode !== 'never'
      owned.isRepeatDue = false
      if (!isWanted || isRepeat) for (const resolve of owned.commitWaiters.splice(0)) resolve()
      if (!isWanted) continue
      const waiterCount = taken?.isAll === false ? 0 : owned.commitWaiters.length
      commits.push({ ...owned.topicPartition, topicId: owned.topicId, ...position, owned, isRepeat, waiterCount })
      owned.sentOffset = position.offset
      for (const output of taken?.outputs ?? []) outputs.push(output)
      sizeBytes += taken?.sizeBytes ?? 0
    }
    for (const owned of [...waiting, ...begun]) this.touch(owned)
    if (commits.length === 0) return true
    return await (typeof mode === 'object' ? this.#transact(mode, commits, outputs, sizeBytes) : this.#commit(commits))
  }

  async #commit(commits: readonly Commit[]): Promise<boolean> {
    const { coordinator, member } = this.#options
    let outcome: Awaited<ReturnType<typeof commitPositions>> = 'stale'
    try {
      outcome = await commitPositions(coordinator, member.identity, commits)
    } finally {
      for (const commit of commits.filter(({ isRepeat }) => !isRepeat)) {
        const { owned, waiterCount } = commit
        const isStored = outcome !== 'stale' && !outcome.has(partitionName(commit))
        owned.committed = isStored ? commit : undefined
        if (isStored) owned.storedOffset = commit.offset
        else this.touch(owned)
        if (outcome === 'stale') this.#isUrgent = true
        else for (const resolve of owned.commitWaiters.splice(0, waiterCount)) resolve()
      }
    }
    if (outcome === 'stale') member.wake()
    return outcome !== 'stale' && outcome.size === 0
  }

  async #transact(
    writer: Pick<TransactionWriter, 'commit'>,
    commits: readonly Commit[],
    outputs: readonly Output[],
    sizeBytes: number,
  ): Promise<boolean> {
    const { platform, member, backlog, onRoom, onTransaction } = this.#options
    const startMs = platform.clock.monotonic()
    const writing = writer.commit(outputs, commits, member.identity, backlog.timeoutMs)
    onTransaction(writing.catch(() => undefined))
    onRoom()
    try {
      await writing
    } catch (error) {
      return this.#onAborted(error, commits, sizeBytes, platform.clock.monotonic() - startMs)
    }
    const nowMs = platform.clock.monotonic()
    backlog.onCommitted(sizeBytes, nowMs - startMs, nowMs)
    for (const commit of commits) {
      const { owned, offset, waiterCount } = commit
      owned.committed = commit
      owned.storedOffset = offset
      if (offset >= (this.#failing.get(partitionName(commit))?.untilOffset ?? 0))
        this.#failing.delete(partitionName(commit))
      for (const resolve of owned.commitWaiters.splice(0, waiterCount)) resolve()
    }
    onRoom()
    return true
  }

  /** Throws unless the next transaction is likely to succeed, so that no series of failures goes unreported. */
  #onAborted(error: unknown, commits: readonly Commit[], sizeBytes: number, durationMs: number): false {
    const { platform, member, backlog, pacing, onUnknownOutcome } = this.#options
    const { timeoutMs } = backlog
    const errorCode = refusalOf(error)?.errorCode ?? ErrorCode.NONE
    const isAbort = abortCodes.includes(errorCode)
    // The coordinator may have been first to notice the timeout.
    const isLate = isAbort ? durationMs >= timeoutMs : (error as ClientError).code === 'TRANSACTION_TIMED_OUT'
    let failureCount = 0
    // A partition that is gone would never end the outage.
    for (const commit of commits.filter(({ isRepeat, owned }) => !isRepeat && !owned.isLost)) {
      const { owned, offset } = commit
      const count = 1 + (this.#failing.get(partitionName(commit))?.count ?? 0)
      this.#failing.set(partitionName(commit), { count, untilOffset: Math.min(offset, owned.storedOffset + 1) })
      failureCount = Math.max(failureCount, count)
      onUnknownOutcome(owned)
    }
    if (isAbort) member.wake()
    if (isLate) {
      if (failureCount > 0) backlog.onTimedOut(sizeBytes, platform.clock.monotonic())
      if (failureCount > 0) pacing.onLostWork()
      throw lateError(timeoutMs, sizeBytes, pacing.recentBlockMs, error)
    }
    if (errorCode === ErrorCode.INVALID_TRANSACTION_TIMEOUT && backlog.onTimeoutRefused()) return false
    if (!isAbort) throw error
    if (failureCount < abortsToReport) return false
    const message = `${failureCount} transactions in a row were aborted, and their records are handled again: ${messageOf(error)}`
    throw new ClientError('TRANSACTION_ABORTED', message, { cause: error })
  }
}

function lateError(timeoutMs: number, sizeBytes: number, blockMs: number, cause: unknown): ClientError {
  const advice =
    blockMs >= timeoutMs / 4
      ? blockingAdvice(blockMs)
      : "If this goes on, look for an output topic without a leader, a quota or a slow link. The outputs of one handler's call cannot be divided, and must be written within a minute"
  const message = `A transaction with ${sizeBytes} bytes of outputs has not ended within ${timeoutMs} ms. Its records are handled again, in smaller transactions. ${advice}`
  return new ClientError('TRANSACTION_TIMED_OUT', message, { cause })
}
