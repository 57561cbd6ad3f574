import type { PartitionImage } from '../../../control-plane/metadata/index.ts'
import { type BrokerId, type LeaderEpoch, messageOf, type Offset } from '../../../foundation/base/index.ts'
import type { TopicConfig } from '../../../foundation/config/index.ts'
import { type Clock, pauseUnlessAborted, type Timers, within } from '../../../foundation/platform/index.ts'
import { buildMarkerBatch } from '../../../foundation/protocol/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'
import type { LogStartState, PartitionLog, Restore, StartOver } from '../../../storage/log/index.ts'
import type {
  TieredPartition,
  TieredReplica,
  TieredStorage,
  TieringPolicy,
  TieringStatus,
  UploadedHistory,
} from '../../../storage/tiered/index.ts'
import type { Partition } from '../partition.ts'
import { beforeElection } from '../partition-state.ts'
import type { PartitionTiering, StateLeader } from './partition-tiering.ts'
import { epochsFromLogStart } from './state-start.ts'
import { TieringEnd } from './tiering-end.ts'

interface ReplicaTieringOptions {
  readonly partition: Partition
  readonly storage: TieredStorage
  readonly generation: number
  readonly localId: BrokerId
  readonly timers: Timers
  readonly clock: Clock
  readonly logger: Logger
  /** The topic's settings now. */
  config(): TopicConfig
  startsAtLastState(): boolean
  isAlive(replica: BrokerId): boolean
  /** See `LogManager.isInDoubt`. */
  isInDoubt(): boolean
  /** The replica may lead now, or `isLeaving`. Apply its metadata again. */
  onChanged(): void
}

/** A leader that has probably lost nothing waits this long for the store. */
const maxDoubtWaitMs = 3000
const firstRetryMs = 100
const maxRetryMs = 5000

/**
 * Links a replica to its uploaded records, and replaces its log from them in two cases:
 *
 *   follower   its log ends below the leader's local start, or is empty: it starts at the newest state that the leader confirms
 *   leader     it was elected uncleanly or may have lost records: it takes what the store has beyond its log, and leads afterwards
 */
export class ReplicaTiering implements PartitionTiering, TieredReplica {
  readonly generation: number
  readonly log: PartitionLog
  readonly remote: TieredPartition
  readonly #options: ReplicaTieringOptions
  readonly #partition: Partition
  /** Never rejects: a log that fails reports that itself. */
  readonly #attached: Promise<void>
  #isAttached = false
  #isClosed = false
  /** Stands for the follower's search that may still change the log. */
  #search: object | undefined
  /** Settles when the log has started at a state. */
  #starting: Promise<void> | undefined
  #takeover: AbortController | undefined
  #isTakeoverDone = false
  #end: TieringEnd | undefined

  constructor(options: ReplicaTieringOptions) {
    this.#options = options
    this.#partition = options.partition
    this.log = options.partition.log
    this.generation = options.generation
    this.remote = options.storage.open(this)
    this.#attached = this.log.tiering.attachRemote(this.remote, this.generation).then(
      (isAttached) => {
        this.#isAttached = isAttached
        if (!this.#isClosed) this.remote.wake()
      },
      () => {},
    )
  }

  /** A leader with a full disk goes on uploading, because that frees space. */
  get isLeader(): boolean {
    return this.#isAttached && !this.isEnding && this.#partition.checkLeader(-1) === undefined
  }

  get hasCopies(): boolean {
    return this.#partition.inSync?.replicaCount !== 1
  }

  get leaderEpoch(): LeaderEpoch {
    return this.#partition.leaderEpoch
  }

  get lowWatermark(): Offset {
    return this.#partition.inSync?.lowWatermark(this.log.logStartOffset, this.#options.isAlive) ?? -1
  }

  get isRestoring(): boolean {
    return this.#takeover !== undefined || this.#starting !== undefined
  }

  get startsAtLastState(): boolean {
    return this.#options.startsAtLastState()
  }

  policy(): TieringPolicy {
    const { remoteLogCopyDisable: isCopyDisabled, cleanupPolicy, retentionMs, retentionBytes } = this.#options.config()
    const limitOf = (value: number) => (cleanupPolicy.delete && Number.isFinite(value) ? value : -1)
    return { isCopyDisabled, retentionMs: limitOf(retentionMs), retentionBytes: limitOf(retentionBytes) }
  }

  async expireBefore(offset: Offset): Promise<void> {
    if (!this.isLeader) return
    await this.log.remove({ cause: 'retention', offset: Math.min(offset, this.#partition.highWatermark) })
  }

  status(): TieringStatus {
    return this.remote.status()
  }

  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#end?.cancel()
    this.cancelStart()
    this.#endTakeover()
    this.remote.close()
  }

  // Switching off

  get isEnding(): boolean {
    return this.#end !== undefined
  }

  get isLeaving(): boolean {
    return this.#end?.isLeaving === true
  }

  end(onEnded: () => void): void {
    if (this.isEnding) return
    this.cancelStart()
    // The slices are about to be deleted, and may be gone already.
    const newestMs = this.remote.maxTimestampBelow(this.log.localStartOffset) || this.#options.clock.now()
    this.#end = new TieringEnd(this.#options, newestMs, onEnded)
    this.#end.check()
  }

  // As a follower

  async startAtState(leader: StateLeader): Promise<boolean> {
    const search = {}
    this.#search = search
    const { log } = this
    const { logEndOffset } = log
    const isWanted = () =>
      this.#search === search &&
      this.#partition.follows(leader.leaderEpoch) &&
      !this.#partition.isTruncating &&
      log.logEndOffset === logEndOffset
    await this.#attached
    if (!this.#isAttached || this.isEnding || this.#isClosed) return false
    for await (const state of this.remote.states()) {
      if (!isWanted() || state.offset <= Math.max(logEndOffset, leader.logStartOffset)) break
      const lastEpoch = state.epochs.at(-1)?.epoch
      const end = lastEpoch === undefined ? undefined : await leader.endOf(lastEpoch)
      if (end === undefined || end.leaderEpoch !== lastEpoch || end.endOffset < state.offset) continue
      const epochs = await epochsFromLogStart(leader, state.epochs)
      if (!isWanted()) break
      this.#options.logger.info({ offset: state.offset, own: logEndOffset }, 'starting the log from tiered storage')
      const { isEligible, keepsCutPrefix: keepsCopy } = this.#partition
      const removal = { cause: 'start-over', offset: state.offset, isEligible, keepsCopy } as const
      return await this.#start({ ...state, logStartOffset: leader.logStartOffset, epochs }, removal)
    }
    return false
  }

  cancelStart(): void {
    this.#search = undefined
  }

  /** The records from `divergesAt` on are set aside first. */
  async #start(state: LogStartState, removal: StartOver | Restore, divergesAt = Infinity): Promise<boolean> {
    const { log } = this
    let hasStarted = false
    const started = this.#partition.rewriteLog(async () => {
      if (divergesAt < log.logEndOffset) await log.remove({ cause: 'divergence', offset: divergesAt, keepsCopy: true })
      hasStarted = await log.tiering.startAtState(state, removal)
    })
    this.#starting = started.catch(() => {})
    await started.finally(() => {
      this.#starting = undefined
    })
    return hasStarted
  }

  // As a new leader

  roleOf(image: PartitionImage): PartitionImage {
    const { localId } = this.#options
    const { leaderId, leaderEpoch } = this.#partition
    const staysLeader = leaderId === localId && image.leaderEpoch <= leaderEpoch + 1
    if (image.leader !== localId) this.#endTakeover()
    else if (!staysLeader && !this.#isTakeoverDone && !this.#isClosed) this.#maybeBeginTakeover(image)
    this.#isTakeoverDone = false
    return this.#takeover === undefined ? image : beforeElection(image)
  }

  #maybeBeginTakeover({ leaderRecoveryState }: PartitionImage): void {
    this.cancelStart()
    if (this.#takeover !== undefined || this.#partition.wasEmptied || this.isEnding) return
    // The role is applied again after the truncation, when the log's end is known.
    if (this.#partition.isTruncating && this.#starting === undefined) return
    const isInDoubt = this.#options.isInDoubt()
    const isLost = isInDoubt && this.log.logEndOffset === this.log.logStartOffset
    const isRequired = leaderRecoveryState === 'recovering' || isLost || this.#starting !== undefined
    if (!isRequired && !isInDoubt) return
    this.#takeover = new AbortController()
    void this.#takeOver(isRequired, this.#takeover.signal)
  }

  #endTakeover(): void {
    this.#takeover?.abort()
    this.#takeover = undefined
  }

  async #takeOver(isRequired: boolean, signal: AbortSignal): Promise<void> {
    const { timers, logger } = this.#options
    await this.#attached
    for (let failures = 0; this.#isAttached && !signal.aborted; failures++) {
      try {
        await this.#starting
        const asking = this.#askStore()
        const found = await (isRequired ? asking : within(timers, maxDoubtWaitMs, asking))
        if (found === 'overdue') throw new Error(`No response within ${maxDoubtWaitMs} ms`)
        const { history, outcomes } = found
        if (outcomes !== undefined) await this.#endOpenTransactions(outcomes.aborted, signal, outcomes.endOffset)
        if (history === undefined || signal.aborted) break
        isRequired = true
        await this.#restore(history, signal)
        break
      } catch (error) {
        if (signal.aborted || !this.log.isOnline) break
        const message = isRequired
          ? 'partition has no leader until tiered storage responds'
          : 'leading without a check of tiered storage'
        if (failures === 0) logger.warn({ error: messageOf(error) }, message)
        if (!isRequired) break
        await pauseUnlessAborted(timers, Math.min(firstRetryMs * 2 ** failures, maxRetryMs), signal)
      }
    }
    // A failed log begins anew when it is opened again. As a leader it would tell the controller that it has recovered.
    if (signal.aborted || !this.log.isOnline) return
    this.#takeover = undefined
    this.#isTakeoverDone = true
    this.#options.onChanged()
  }

  /** If the log lacks no record, it may still lack markers: the node may have died in `#restore`, just before it wrote them. */
  async #askStore() {
    const history = await this.remote.recordsBeyondLog()
    const mayLackMarkers = history === undefined && this.log.hasOpenTransactions
    return { history, outcomes: mayLackMarkers ? await this.remote.outcomesAtUploadedEnd() : undefined }
  }

  async #restore(history: UploadedHistory, signal: AbortSignal): Promise<void> {
    const { state } = history
    const { log } = this
    const partition = this.#partition
    const { logStartOffset, logEndOffset: own } = log
    // Asked first: once the log has all uploaded records, a retry would find nothing to restore.
    const aborted = await history.abortedAtEnd()
    if (signal.aborted) return
    await this.#start(state, { cause: 'restore', offset: state.offset }, divergenceFrom(log, state))
    for await (const records of history.batches()) {
      if (signal.aborted) return
      partition.appendFetched(partition.leaderEpoch, records, 0)
      // Only committed records are uploaded.
      partition.appendFetched(partition.leaderEpoch, null, log.logEndOffset)
      await log.flush()
    }
    await this.#endOpenTransactions(aborted, signal)
    if (signal.aborted) return
    await log.remove({ cause: 'leader-log-start', offset: Math.min(logStartOffset, log.logEndOffset) })
    this.#options.logger.warn({ own, logEndOffset: log.logEndOffset }, 'log restored from tiered storage')
  }

  /**
   * The uploads may end between a transaction's records and its marker, because a later transaction held the last stable offset
   * there. The coordinator has finished such a transaction, and sends no marker again. Without one, `read_committed` readers
   * would wait for ever, or the producer's next marker would decide the outcome of these records too.
   */
  async #endOpenTransactions(
    aborted: ReadonlySet<number>,
    signal: AbortSignal,
    uploadedEndOffset = Infinity,
  ): Promise<void> {
    const { log } = this
    const { config, clock, logger } = this.#options
    // A mirror copies the markers from its source, at their offsets.
    if (!log.hasOpenTransactions || config().mirror?.hasSource === true) return
    const open = [...log.activeProducers()].filter(
      ({ transactionStartOffset: start }) => start >= 0 && start < uploadedEndOffset,
    )
    for (const { producerId, producerEpoch, coordinatorEpoch } of open) {
      if (signal.aborted) return
      const result = aborted.has(producerId) ? 'abort' : 'commit'
      const marker = buildMarkerBatch({ producerId, producerEpoch, coordinatorEpoch, result }, clock.now())
      // Until the takeover ends, the partition has the epoch before the election.
      const leaderEpoch = (this.#partition.leaderEpoch + 1) as LeaderEpoch
      const appended = await log.appendAsLeader(marker, { leaderEpoch, origin: 'coordinator' })
      const fields = { producerId, result }
      if (appended.ok) logger.warn(fields, 'transaction ended as it had before: its marker was not in tiered storage')
      else
        logger.warn(
          { ...fields, error: appended.message },
          'transaction stays open after a restore from tiered storage',
        )
    }
    await log.flush()
  }
}

/** The first offset at which the log may differ from the history of `state`; infinite if there is none. */
function divergenceFrom(log: PartitionLog, state: LogStartState): Offset {
  const from = Math.max(log.logStartOffset, state.logStartOffset)
  const starts = [...state.epochs, ...log.tiering.leaderEpochs()].map(({ startOffset }) => Math.max(from, startOffset))
  const epochAt = (offset: Offset) => state.epochs.findLast(({ startOffset }) => startOffset <= offset)?.epoch
  return Math.min(...starts.filter((offset) => log.epochForOffset(offset) !== epochAt(offset)))
}
