/**
 * Removes records from an open log, in an order that is safe if the node crashes at any step. It owns the log start offset.
 *
 * When a node starts, it expects every record between the stored log start and the stored recovery point, and takes missing
 * ones for damage. So a removal always narrows that range in the checkpoints first, and changes the files afterwards.
 *
 * - Retention raises the log start from 0 to 5,000. The new start is stored first, and then the segments are removed. After a
 *   crash in between, the restarted node finishes the removal. In the other order, it would report offsets 0 to 4,999 as lost.
 * - A follower cuts its log at offset 900, with a recovery point of 1,000. The recovery point is lowered to 900 first, and the
 *   segments are then removed from the end. A crash leaves a log that is longer than wanted, but has no hole, and the follower
 *   cuts it again.
 *
 * A cut also runs inside a fence of the journal, whose replay would otherwise bring the records back. Records that may have
 * been acknowledged are copied aside before they are cut. `removal.ts` says who may remove what.
 */
import { assert, type Offset, partitionName } from '../../../foundation/base/index.ts'
import { trustedNow } from '../../../foundation/platform/index.ts'
import type { Flusher } from '../appends/flusher.ts'
import type { LogWriter } from '../appends/log-writer.ts'
import type { LogEnvironment, LogHost } from '../environment.ts'
import { StorageError } from '../errors.ts'
import { keepRecords } from '../integrity/cut-records.ts'
import type { JournaledLog } from '../journal/journaled-log.ts'
import type { LogState } from '../log-state.ts'
import type { LogTail } from '../reads/tail-cache.ts'
import type { Segment } from '../segments/segment.ts'
import type { SegmentStore } from '../segments/segment-store.ts'
import type { LogStartState } from '../tiering/remote-log.ts'
import {
  admit,
  type Divergence,
  type LocalRetention,
  type PrefixRemoval,
  type RemovalTarget,
  type Restore,
  type StartOver,
  type StoreExpiry,
} from './removal.ts'
import { setAsideAdvice } from './stray-logs.ts'

/** The `LocalLog` that a remover works on. */
interface ShrinkingLog extends RemovalTarget {
  readonly host: LogHost
  readonly config: { readonly localRetentionMs: number }
  readonly recoveryPoint: Offset
  readonly cleanedOffset: Offset
  readonly usedTiering:
    | { storeLogStart(offset: Offset): Promise<void>; onEmptied(state: LogStartState | undefined): Promise<void> }
    | undefined
  /** Lowers the high watermark and the cleaned offset to `endOffset`. */
  onEndLowered(endOffset: Offset): void
  onLogStartMoved(offset: Offset): void
  syncSegments(): Promise<void>
  rollDurably(): Promise<void>
}

interface LogParts {
  readonly environment: LogEnvironment
  readonly store: SegmentStore
  readonly state: LogState
  readonly tail: LogTail
  readonly flusher: Flusher
  readonly journaled: JournaledLog
}

/** No record is removed unless `admit` agrees, and a method returns false if it refuses. The caller has locked the log's mutex. */
export class LogRemover {
  readonly #log: ShrinkingLog
  readonly #parts: LogParts
  readonly #writer: LogWriter
  #logStartOffset: Offset
  /** The new log start offset, while it is being made durable. */
  #nextLogStart: Offset | undefined
  #recoveryPointCap: Offset = -1

  constructor(log: ShrinkingLog, parts: LogParts, writer: LogWriter, logStartOffset: Offset) {
    this.#log = log
    this.#parts = parts
    this.#writer = writer
    this.#logStartOffset = logStartOffset
  }

  get logStartOffset(): Offset {
    return this.#logStartOffset
  }

  /** The log start offset to write to the checkpoint. */
  get logStartToStore(): Offset {
    return this.#nextLogStart ?? this.#logStartOffset
  }

  /** The highest recovery point that may be stored while a truncation is under way; -1 at other times. */
  get recoveryPointCap(): Offset {
    return this.#recoveryPointCap
  }

  /** True from the first change of a truncation until its last. If it fails between them, the files no longer match the log. */
  get isTruncating(): boolean {
    return this.#recoveryPointCap >= 0
  }

  get #firstSegmentOffset(): Offset {
    return this.#parts.store.segments[0]?.baseOffset ?? this.#logStartOffset
  }

  // Prefixes

  /**
   * Raises the log start, and leaves the segments below it to retention. The checkpoint comes first, so that a start after
   * a crash removes those segments instead of reporting them missing.
   */
  async moveLogStart(removal: PrefixRemoval): Promise<boolean> {
    const { offset } = removal
    const { environment, store, state } = this.#parts
    const log = this.#log
    if (offset <= this.#logStartOffset) return true
    if (!admit(environment, log, removal)) return false
    if (removal.keepsCopy === true) await this.#keepBelow(offset)
    if (log.localStartOffset > this.#logStartOffset) await log.usedTiering?.storeLogStart(offset)
    this.#nextLogStart = offset
    try {
      if (store.hasFiles) await log.host.checkpoints.logStarts.run()
    } finally {
      this.#nextLogStart = undefined
    }
    this.#logStartOffset = offset
    state.startAt(offset)
    log.onLogStartMoved(offset)
    return true
  }

  async #keepBelow(endOffset: Offset): Promise<void> {
    const { environment, store } = this.#parts
    const oldestMs = trustedNow(environment.platform.clock) - this.#log.config.localRetentionMs
    let offset = this.#logStartOffset
    for (const segment of store.segments) {
      const timestamp = await segment.newestTimestamp()
      // An unchecked segment may have records that are newer than their headers say.
      if (!segment.timestampCheck.isComplete || timestamp < 0 || timestamp >= oldestMs) break
      offset = Math.max(offset, segment.endOffset)
    }
    if (offset >= endOffset) return
    const keptIn = await keepRecords(environment, store.segments, 'tiering-off', offset, endOffset)
    if (keptIn === undefined) return
    const fields = { partition: partitionName(this.#log), offset, endOffset, keptIn, advice: setAsideAdvice }
    environment.logger.warn(fields, 'tiering is off, and the leader lacks the oldest records: a copy is kept')
  }

  /** Raises the log start to `offset`, the base offset of a segment. The files below it are removed after `delayMs`. */
  async removeExpired(offset: Offset, delayMs: number): Promise<void> {
    const { store } = this.#parts
    if (await this.moveLogStart({ cause: 'retention', offset })) await store.removeFirst(store.indexOf(offset), delayMs)
  }

  /** `storeLocalStart` makes the new local start durable. The files are removed after `delayMs`. */
  async removeUploaded(removal: LocalRetention, delayMs: number, storeLocalStart: () => Promise<void>): Promise<void> {
    const { environment, store } = this.#parts
    if (removal.offset > this.#logStartOffset) {
      if (!admit(environment, this.#log, removal)) return
      await storeLocalStart()
    }
    await store.removeFirst(store.indexOf(removal.offset), delayMs)
  }

  /** The caller deletes the slices, and needs no lock. */
  admitExpiry(removal: StoreExpiry): boolean {
    return admit(this.#parts.environment, this.#log, removal)
  }

  // Compaction

  /** See `SegmentStore.replace`. `onRemoving` runs before any read can see the change. Only within a fence of the journal. */
  async compact(old: readonly Segment[], cleaned: Segment, delayMs: number, onRemoving: () => void): Promise<boolean> {
    const { environment, store, tail } = this.#parts
    if (!admit(environment, this.#log, { cause: 'compaction', offset: old.at(-1)!.endOffset })) return false
    onRemoving()
    const replaced = store.replace(old, cleaned, delayMs)
    tail.dropBelow(cleaned.endOffset)
    await replaced
    return true
  }

  // Suffixes

  async removeSuffix(removal: Divergence): Promise<boolean> {
    const { offset, restartOffset } = removal
    const { environment, state } = this.#parts
    const log = this.#log
    if (offset >= log.logEndOffset && restartOffset === undefined) {
      // Only an epoch without records goes: the new leader need not know it.
      state.endAt(log.logEndOffset)
      return true
    }
    if (!admit(environment, log, removal)) return false
    const isCommitted = offset < Math.min(log.highWatermark, log.logEndOffset)
    if (isCommitted || removal.keepsCopy === true) await this.#keepFrom(offset, isCommitted)
    if (isCommitted || restartOffset === undefined) await this.#truncateTo(offset)
    if (restartOffset !== undefined) await this.#restartAt(restartOffset)
    return true
  }

  async #keepFrom(offset: Offset, isCommitted: boolean): Promise<void> {
    const { environment, store } = this.#parts
    const { logger, metrics } = environment
    const keptIn = await keepRecords(environment, store.segments, 'truncated', offset)
    if (keptIn === undefined) return
    const fields = {
      partition: partitionName(this.#log),
      offset,
      highWatermark: this.#log.highWatermark,
      keptIn,
      advice: setAsideAdvice,
    }
    if (!isCommitted) return logger.warn(fields, 'records truncated that may have been acknowledged: a copy is kept')
    metrics.keptTruncations.value++
    logger.warn(fields, 'committed records truncated, because the leader lacks them: a copy is kept')
  }

  /** With `state`, the log gets its log start, epochs and producers. */
  async empty(removal: StartOver | Restore, state?: LogStartState): Promise<boolean> {
    if (!admit(this.#parts.environment, this.#log, removal)) return false
    if (removal.cause === 'start-over' && removal.keepsCopy)
      await this.#keepBelow(state?.logStartOffset ?? removal.offset)
    if (state === undefined) await this.#restartAt(removal.offset)
    else await this.#startAfresh(removal.offset, state.logStartOffset, state)
    return true
  }

  /** Lets an empty log take its next append at `offset`, which is below its log start. */
  async rewindEmpty(offset: Offset): Promise<void> {
    assert(this.#log.logEndOffset === this.#logStartOffset, 'the log has no records')
    await this.#startAfresh(offset, this.#logStartOffset)
  }

  #restartAt(offset: Offset): Promise<void> {
    return offset === 0 && this.#logStartOffset === 0 ? this.#truncateTo(0) : this.#startAfresh(offset)
  }

  async #truncateTo(offset: Offset): Promise<void> {
    const { environment, store, state, journaled } = this.#parts
    const log = this.#log
    if (offset >= log.logEndOffset) return state.endAt(log.logEndOffset)
    // A tiered log goes back to its log start. A start at `offset` would give up the uploaded records below it.
    if (offset < this.#firstSegmentOffset)
      return await this.#startAfresh(Math.max(0, Math.min(offset, this.#logStartOffset)))
    await journaled.fenced(async () => {
      // A segment that begins at the offset stays, empty: after a compaction hole, only its name records the log end.
      const cut = store.segments.findLast((segment) => segment.baseOffset <= offset)
      assert(cut !== undefined, 'the first segment begins below the offset')
      const end = await cut.endBefore(offset)
      await this.#lowerRecoveryPoint(end.endOffset)
      const logStartBefore = this.#logStartOffset
      await this.#whileTruncating(async () => {
        await store.truncateTo(cut, end)
        this.#endAt(end.endOffset)
      })
      await state.rebuildProducers(environment, store, log)
      await this.#finishTruncation()
      if (this.#logStartOffset !== logStartBefore) await log.host.checkpoints.logStarts.run()
    })
  }

  /**
   * Empties the log. The log start is stored first, and segments go from the end. So a crash finds the old log, a shorter
   * one, or an empty one at `logStartOffset`. The next append gets `offset`.
   */
  async #startAfresh(offset: Offset, logStartOffset = offset, startState?: LogStartState): Promise<void> {
    const { store, state, journaled } = this.#parts
    const log = this.#log
    const tiering = log.usedTiering
    if (!store.hasFiles && startState !== undefined) await log.rollDurably()
    if (!store.hasFiles && logStartOffset === 0) return
    // After a crash, records behind a gap at the stored log start would look as if somebody had removed the oldest segments.
    if (logStartOffset < Math.min(this.#logStartOffset, this.#firstSegmentOffset))
      await this.#truncateTo(this.#firstSegmentOffset)
    await journaled.fenced(async () => {
      await this.#lowerRecoveryPoint(Math.min(offset, logStartOffset, this.#firstSegmentOffset))
      await this.#whileTruncating(async () => {
        this.#logStartOffset = logStartOffset
        await log.host.checkpoints.logStarts.run()
        await store.startAfresh(offset, tiering && (() => tiering.onEmptied(startState)))
        this.#endAt(offset)
        this.#logStartOffset = logStartOffset
      })
      await state.clear(this.#parts.environment, startState)
      await this.#finishTruncation()
    })
    await log.host.checkpoints.logStarts.run()
    log.onLogStartMoved(logStartOffset)
  }

  /** Lowers the stored recovery point before records below it are removed. */
  async #lowerRecoveryPoint(offset: Offset): Promise<void> {
    const before = this.#log.recoveryPoint
    this.#recoveryPointCap = offset
    if (before > offset) await this.#log.host.checkpoints.recoveryPoints.run()
  }

  #whileTruncating(cut: () => Promise<void>): Promise<void> {
    const { store, journaled, tail } = this.#parts
    journaled.reset()
    tail.clear()
    return store.whileTruncating(cut)
  }

  #endAt(endOffset: Offset): void {
    this.#writer.endOffset = endOffset
    this.#parts.flusher.truncateTo(endOffset)
    if (this.#logStartOffset > endOffset) this.#logStartOffset = endOffset
    this.#log.onEndLowered(endOffset)
    this.#parts.state.endAt(endOffset)
  }

  async #finishTruncation(): Promise<void> {
    const { store, state, flusher } = this.#parts
    const log = this.#log
    if (log.cleanedOffset >= 0) await log.host.checkpoints.cleanedOffsets.run()
    await store.storeEpochs(state.takeEpochs(log.logEndOffset))
    flusher.beginSync()
    await log.syncSegments()
    this.#recoveryPointCap = -1
    flusher.moveSyncedTo(log.logEndOffset)
    flusher.rejectWaiters(new StorageError(`Records of ${log.topic}-${log.partition} were truncated`, store.directory))
  }
}
