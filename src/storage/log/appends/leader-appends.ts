import type { LeaderEpoch, Offset, ProducerId } from '../../../foundation/base/index.ts'
import type { TopicConfig } from '../../../foundation/config/index.ts'
import { BatchView, buildEmptyBatch, buildMarkerBatch } from '../../../foundation/protocol/index.ts'
import type { CutTransaction } from '../directory/replica-marks.ts'
import type { LogEnvironment } from '../environment.ts'
import { StorageError } from '../errors.ts'
import type { LogHealth } from '../log-health.ts'
import type { LogState } from '../log-state.ts'
import type { SegmentStore } from '../segments/segment-store.ts'
import type { AppendOptions, AppendResult, PartitionLog, Refused } from '../types.ts'
import type { AppendQueue } from './append-queue.ts'
import { checkAppendRules } from './append-rules.ts'
import { type Validation, validateBatch } from './batch-validator.ts'
import { firstCopiedProducerId, prepareCopiedBatches, refusalOfProducer } from './copied-batches.ts'
import type { LogWriter } from './log-writer.ts'

interface LeaderAppendsOptions {
  readonly log: Pick<PartitionLog, 'topic' | 'partition' | 'logStartOffset' | 'logEndOffset' | 'latestEpoch'> & {
    readonly config: TopicConfig
  }
  readonly environment: LogEnvironment
  readonly state: LogState
  readonly store: SegmentStore
  readonly queue: AppendQueue
  readonly health: LogHealth
  readonly writer: LogWriter
}

/** Decides which batches a leader appends, and in which order. Producer checks and the write share one turn. */
export class LeaderAppends {
  readonly #environment: LogEnvironment
  readonly #state: LogState
  readonly #store: SegmentStore
  readonly #queue: AppendQueue
  readonly #health: LogHealth
  readonly #writer: LogWriter
  readonly #log: LeaderAppendsOptions['log']

  constructor(options: LeaderAppendsOptions) {
    this.#environment = options.environment
    this.#state = options.state
    this.#store = options.store
    this.#queue = options.queue
    this.#health = options.health
    this.#writer = options.writer
    this.#log = options.log
  }

  /** See `PartitionLog.appendAsLeader`. */
  append(records: Buffer, options: AppendOptions): AppendResult | Promise<AppendResult> {
    this.#health.requireOnline()
    const queue = this.#queue
    if (options.mirrorSource !== undefined) return queue.push(this.#appendCopiedInTurn(records, options))
    // A coordinator replays its batch in the same turn, so it skips the queue.
    if (!queue.isEmpty && options.origin === 'client') return queue.push(this.#appendInTurn(records, options))
    const validation = this.#validate(records, options)
    if (validation instanceof Promise) return queue.push(this.#appendWhenValidated(validation, options))
    const result = this.#appendWithRoom(validation, options)
    return result instanceof Promise ? queue.push(result) : result
  }

  /**
   * Fills the offsets that a repair has cut off with an empty batch, so that none is used twice. This waits until the log leads:
   * before that, the batch would make it look longer than a replica that still has the records.
   */
  skipCutOffsets(endOffset: Offset, leaderEpoch: LeaderEpoch): void {
    // A mirror copies the records from its source again.
    if (this.#log.config.mirror !== undefined) return
    try {
      for (let offset = this.#log.logEndOffset; offset < endOffset; offset = this.#log.logEndOffset) {
        const batch = buildEmptyBatch(offset, Math.min(endOffset - offset, 2 ** 30))
        new BatchView(batch).stampLeaderEpoch(leaderEpoch)
        this.#writer.appendChecked(batch, batch.length)
      }
    } catch (error) {
      // The directory reports its own fault. The log that it opens next tries again.
      if (!(error instanceof StorageError)) throw error
    }
  }

  /** Appends the markers that a repair or a start has cut off, before a producer's next transaction can take over their records. */
  endCutTransactions(transactions: readonly CutTransaction[], leaderEpoch: LeaderEpoch): void {
    const { producers } = this.#state
    const { logger, platform } = this.#environment
    const { topic, partition, config } = this.#log
    const due = transactions.filter(
      ({ producerId, firstOffset }) =>
        (producers.transactions.firstOffsetOf(producerId) ?? Number.POSITIVE_INFINITY) <= firstOffset,
    )
    // A mirror copies the markers from its source again.
    if (due.length === 0 || config.mirror !== undefined) return
    for (const { producerId, producerEpoch, coordinatorEpoch } of [...producers.active()]) {
      const cut = due.find((each) => each.producerId === producerId)
      if (cut === undefined) continue
      const result = cut.result === 'commit' ? 'commit' : 'abort'
      const marker = buildMarkerBatch({ producerId, producerEpoch, coordinatorEpoch, result }, platform.clock.now())
      try {
        void this.append(marker, { leaderEpoch, origin: 'coordinator' })
      } catch (error) {
        // The directory reports its own fault. The log that it opens next tries again.
        if (error instanceof StorageError) return
        throw error
      }
      logger.warn({ topic, partition, producerId, result }, 'transaction ended again, because its marker was cut off')
    }
  }

  // The slow paths have methods of their own: V8 would allocate the context of a closure for every batch.

  async #appendInTurn(records: Buffer, options: AppendOptions): Promise<AppendResult> {
    await this.#queue.drained()
    const { clock } = this.#environment.platform
    const startMs = clock.monotonic()
    const validation = this.#validate(records, options)
    options.account?.charge(clock.monotonic() - startMs)
    return await this.#appendWhenValidated(validation, options)
  }

  async #appendCopiedInTurn(records: Buffer, options: AppendOptions): Promise<AppendResult> {
    const { handles } = this.#environment
    await this.#queue.drained()
    const append = () => this.#appendCopied(records, options)
    return await (handles.hasRoom || this.#store.isActiveOpen ? append() : handles.whenRoom(append))
  }

  /** Without batches it appends nothing, and the caller waits for the records that are there. */
  #appendCopied(records: Buffer, options: AppendOptions): AppendResult {
    this.#health.requireOnline()
    const { topic, config, logEndOffset: baseOffset } = this.#log
    if (config.mirror?.writer !== options.mirrorSource) {
      const message = `Topic ${topic} takes no copies from ${options.mirrorSource}: see its mirror.source and mirror.state`
      return { ok: false, reason: 'policy-violation', message }
    }
    if (options.expectedEndOffset === undefined) {
      return { ok: false, reason: 'invalid-record', message: 'Copied batches must name the end that they continue' }
    }
    const refused =
      this.#epochRefusal(options) ??
      this.#endRefusal(options) ??
      prepareCopiedBatches(records, baseOffset, options.leaderEpoch)
    if (refused !== undefined) return refused
    this.#writer.appendChecked(records, records.length)
    return this.#resultUpToEnd(baseOffset)
  }

  #resultUpToEnd(baseOffset: Offset): AppendResult {
    const { logStartOffset, logEndOffset } = this.#log
    const duplicate = baseOffset === logEndOffset
    return { ok: true, baseOffset, lastOffset: logEndOffset - 1, logAppendTimeMs: -1, logStartOffset, duplicate }
  }

  #epochRefusal({ leaderEpoch, replica }: AppendOptions): Refused | undefined {
    if (replica?.leads(leaderEpoch) === false) {
      return { ok: false, reason: 'not-leader-or-follower', message: `Leader epoch ${leaderEpoch} has ended` }
    }
    const { latestEpoch } = this.#log
    if (leaderEpoch >= latestEpoch) return undefined
    const message = `Leader epoch ${leaderEpoch} is older than ${latestEpoch}, which the log holds`
    return { ok: false, reason: 'fenced-leader-epoch', message }
  }

  #endRefusal({ expectedEndOffset }: AppendOptions): Refused | undefined {
    if (expectedEndOffset === undefined) return undefined
    const { logEndOffset } = this.#log
    if (expectedEndOffset === logEndOffset) return undefined
    const message = `The log ends at offset ${logEndOffset}, but the batch expects ${expectedEndOffset}`
    return { ok: false, reason: 'unexpected-end-offset', message, logEndOffset }
  }

  async #appendWhenValidated(
    validation: Validation | Promise<Validation>,
    options: AppendOptions,
  ): Promise<AppendResult> {
    return await this.#appendWithRoom(await validation, options)
  }

  #appendWhenRoom(validation: Validation, options: AppendOptions): AppendResult | Promise<AppendResult> {
    return this.#environment.handles.whenRoom(() => this.#appendValidated(validation, options))
  }

  /** A client's append waits while the node has too many open files. A coordinator's uses the reserve. */
  #appendWithRoom(validation: Validation, options: AppendOptions): AppendResult | Promise<AppendResult> {
    const mustWait = !this.#environment.handles.hasRoom && !this.#store.isActiveOpen && options.origin === 'client'
    return mustWait ? this.#appendWhenRoom(validation, options) : this.#appendValidated(validation, options)
  }

  #validate(records: Buffer, options: AppendOptions): Validation | Promise<Validation> {
    const environment = this.#environment
    const { clock } = environment.platform
    const { config } = this.#log
    const validation = validateBatch(records, options, config, clock.now(), environment)
    if (config.appendRules === undefined || options.origin !== 'client') return validation
    return checkAppendRules(validation, this.#log, config.appendRules, options, environment)
  }

  /** True for the marker of a transaction that wrote here before the topic became a copy. */
  #endsLocalTransaction({ isControl, producerId }: BatchView): boolean {
    const isLocalMarker = isControl && producerId < firstCopiedProducerId
    return isLocalMarker && this.#state.producers.transactions.firstOffsetOf(producerId as ProducerId) !== undefined
  }

  #appendValidated(validation: Validation, options: AppendOptions): AppendResult {
    this.#health.requireOnline()
    if (!(validation instanceof BatchView)) return validation
    const view = validation
    const fenced = this.#epochRefusal(options)
    if (fenced !== undefined) return fenced
    const { mirror } = this.#log.config
    if (mirror !== undefined && !this.#endsLocalTransaction(view)) {
      // The marker of a transaction without local records would take the offset of the source's next record.
      return view.isControl ? this.#resultUpToEnd(this.#log.logEndOffset) : refusalOfProducer(this.#log.topic, mirror)
    }
    const logAppendTimeMs = this.#log.config.timestampType === 'LogAppendTime' ? view.maxTimestamp : -1
    if (view.producerId >= 0) {
      const verdict = this.#state.producers.check(view, options)
      if (verdict.kind === 'duplicate') {
        const { baseOffset, lastOffset, timestamp } = verdict
        const logStartOffset = this.#log.logStartOffset
        return { ok: true, baseOffset, lastOffset, logAppendTimeMs: timestamp, logStartOffset, duplicate: true }
      }
      if (verdict.kind !== 'append') return { ok: false, reason: verdict.kind, message: verdict.message }
    }
    const baseOffset = this.#log.logEndOffset
    const moved = this.#endRefusal(options)
    if (moved !== undefined) return moved
    view.stampBaseOffset(baseOffset)
    view.stampLeaderEpoch(options.leaderEpoch)
    this.#writer.appendOne(view)
    const logStartOffset = this.#log.logStartOffset
    return { ok: true, baseOffset, lastOffset: view.lastOffset, logAppendTimeMs, logStartOffset, duplicate: false }
  }
}
