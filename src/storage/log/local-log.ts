import {
  type LeaderEpoch,
  type Offset,
  type ProducerEpoch,
  type ProducerId,
  partitionName,
  type Uuid,
} from '../../foundation/base/index.ts'
import { offsetsTopic, type TopicConfig } from '../../foundation/config/index.ts'
import { trustedNow } from '../../foundation/platform/index.ts'
import { BatchView, CorruptBatchError } from '../../foundation/protocol/index.ts'
import { AppendQueue } from './appends/append-queue.ts'
import { checkReplicated, startsWithin } from './appends/batch-validator.ts'
import { Flusher } from './appends/flusher.ts'
import { LeaderAppends } from './appends/leader-appends.ts'
import { LogWriter } from './appends/log-writer.ts'
import { CleaningTurn } from './cleaning/cleaning-turn.ts'
import type { LogInCleaning } from './cleaning/compaction.ts'
import { logInCleaning } from './cleaning/log-in-cleaning.ts'
import { checkExpiring, hasExpiredBelow, removeUnlessHeld } from './cleaning/retention.ts'
import type { RetentionKeeper } from './cleaning/retention-keeper.ts'
import type { DiskScheduler } from './disk/disk-scheduler.ts'
import { RecentAppends } from './disk/page-cache.ts'
import type { LogEnvironment, LogHost } from './environment.ts'
import { DamagedSegmentError, type StorageError } from './errors.ts'
import type { SegmentReader } from './integrity/verify-segment.ts'
import { journalKey } from './journal/format.ts'
import type { Journal } from './journal/journal.ts'
import { JournaledLog } from './journal/journaled-log.ts'
import { LogHealth } from './log-health.ts'
import { LogState } from './log-state.ts'
import { Mutex } from './mutex.ts'
import { type LoadedLog, shortBytes } from './partition-loader.ts'
import { readWithAborted } from './reads/committed-reads.ts'
import { LogReader } from './reads/log-reader.ts'
import type { OffsetOutOfRange, ReadOptions, ReadResult, TimestampAndOffset } from './reads/read-types.ts'
import type { LogTail } from './reads/tail-cache.ts'
import { LogRemover } from './removal/log-remover.ts'
import type { LogRemoval } from './removal/removal.ts'
import type { BufferedFile } from './segments/buffered-file.ts'
import type { Segment } from './segments/segment.ts'
import { SegmentStore } from './segments/segment-store.ts'
import { LogTiering } from './tiering/log-tiering.ts'
import type { LoadedTiering } from './tiering/tiering-marker.ts'
import type { ActiveProducer, AppendOptions, AppendResult, LogListener, PartitionLog } from './types.ts'

/** The heap of a `Segment` with its parts, and of an `EpochEntry`. */
const segmentBytes = 700
const epochBytes = 50

interface LocalLogOptions {
  readonly environment: LogEnvironment
  readonly host: LogHost
  readonly journal: Journal
  readonly topic: string
  readonly topicId: Uuid
  readonly partition: number
  readonly directory: string
  readonly config: TopicConfig
  readonly loaded: LoadedLog
  readonly cleanedOffset: Offset
}

/**
 * `PartitionLog` over segments in a directory. It decides when files may change. `SegmentStore` holds the files,
 * `LeaderAppends` checks batches, `LogWriter` appends them, `JournaledLog` and `Flusher` make them durable, `LogState`
 * follows them, `LogReader` reads, `LogRemover` removes, and `LogHealth` judges errors.
 *
 * Sync, truncation, retention and close share one mutex. Compaction takes it only to put a segment in place. Truncation
 * and close abort a compaction first.
 */
export class LocalLog implements PartitionLog {
  readonly topic: string
  readonly topicId: Uuid
  readonly partition: number
  readonly #environment: LogEnvironment
  #host: LogHost
  readonly #mutex = new Mutex()
  readonly #logState: LogState
  readonly #leaderAppends: LeaderAppends
  readonly #writer: LogWriter
  readonly #journaled: JournaledLog
  readonly #tail: LogTail
  readonly #store: SegmentStore
  readonly #reader: LogReader
  readonly #appendQueue = new AppendQueue()
  readonly #cleaning = new CleaningTurn()
  readonly #flusher: Flusher
  readonly #health: LogHealth
  readonly #remover: LogRemover
  #tiering: LogTiering | undefined
  isCatchingUp: boolean = false
  #config: TopicConfig
  #listener: LogListener | undefined
  #highWatermark: Offset
  /** False once the marks have none. It spares each fetch a look at them. */
  #mayHaveCutTransactions = true
  /** The segments that a compaction is about to replace. */
  leavingSegmentCount = 0
  /** End offset of the last compaction, exclusive; -1 if there was none. */
  #cleanedOffset: Offset

  constructor(options: LocalLogOptions) {
    const { loaded } = options
    this.#environment = options.environment
    this.#host = options.host
    this.topic = options.topic
    this.topicId = options.topicId
    this.partition = options.partition
    this.#config = options.config
    this.#logState = new LogState(loaded.epochs, loaded.producers)
    const endOffset = loaded.segments.at(-1)?.endOffset ?? loaded.logStartOffset
    // A crash in a truncation leaves the checkpoint above the log end. The next records would pass for compacted.
    this.#cleanedOffset = Math.min(options.cleanedOffset, endOffset)
    this.#highWatermark =
      loaded.highWatermark < 0 ? 0 : Math.max(loaded.logStartOffset, Math.min(loaded.highWatermark, endOffset))
    const { environment, host, directory, topicId } = options
    const { segments, snapshotOffset } = loaded
    this.#health = new LogHealth(this, environment.logger, (error) => this.#host.fail(error))
    this.#store = new SegmentStore({
      environment,
      host,
      directory,
      topicId,
      segments,
      snapshotOffset,
      onSyncWanted: () => this.#flusher.request(),
      onRewriteFailed: (error) => this.#health.failRewrite(error, () => this.#release('offline')),
    })
    this.#tail = environment.tailCache.openTail()
    const recent = new RecentAppends(environment.pageCache)
    this.#reader = new LogReader({
      recent,
      log: this,
      health: this.#health,
      store: this.#store,
      tail: this.#tail,
      environment,
      onDamage: (error) => this.#host.onDamage(this, error),
    })
    const store = this.#store
    const flusher = new Flusher({
      log: this,
      environment,
      mutex: this.#mutex,
      flushedOffset: endOffset,
      syncSegments: () => this.syncSegments(),
      onMoved: (offset) => this.#listener?.onFlushed(offset),
      onSynced: () => this.#host.syncNotes.note(this),
      onSyncFailed: (error) => this.#health.fail(error),
    })
    const journaled = new JournaledLog({
      log: this,
      environment,
      journal: options.journal,
      store,
      flusher,
      key: journalKey(topicId, this.topic, this.partition),
      health: this.#health,
    })
    this.#flusher = flusher
    this.#journaled = journaled
    const parts = { environment, store, state: this.#logState, tail: this.#tail, flusher, journaled }
    this.#writer = new LogWriter({ ...parts, recent, topic: this.topic, health: this.#health }, this.#config, endOffset)
    this.#remover = new LogRemover(this, parts, this.#writer, loaded.logStartOffset)
    this.#leaderAppends = new LeaderAppends({
      log: this,
      environment,
      state: this.#logState,
      store: this.#store,
      queue: this.#appendQueue,
      health: this.#health,
      writer: this.#writer,
    })
    this.#tiering = loaded.tiering && this.#newTiering(loaded.tiering)
  }

  /** Undefined for a log that was never tiered. */
  get usedTiering(): LogTiering | undefined {
    return this.#tiering
  }

  get tiering(): LogTiering {
    this.#tiering ??= this.#newTiering()
    return this.#tiering
  }

  #newTiering(loaded?: LoadedTiering): LogTiering {
    return new LogTiering({
      log: this,
      environment: this.#environment,
      store: this.#store,
      state: this.#logState,
      reader: this.#reader,
      loaded,
      exclusive: (work) => this.exclusive(work, true),
      checkExpiring: (nowMs, ageMs) => checkExpiring(this, nowMs, ageMs),
      roll: () => this.rollDurably(),
      rewrite: (work) => this.#rewrite(work),
      remover: this.#remover,
    })
  }

  get host(): LogHost {
    return this.#host
  }

  get disk(): DiskScheduler {
    return this.#host.disk
  }

  /** The partition's directory. */
  get directory(): string {
    return this.#store.directory
  }

  get logStartOffset(): Offset {
    return this.#remover.logStartOffset
  }

  get localStartOffset(): Offset {
    return Math.max(this.logStartOffset, this.#tiering?.hasHistory ? (this.segments[0]?.baseOffset ?? 0) : 0)
  }

  /** The log start offset to write to the checkpoint. */
  get logStartToStore(): Offset {
    return this.#remover.logStartToStore
  }

  get logEndOffset(): Offset {
    return this.#writer.endOffset
  }

  get flushedOffset(): Offset {
    return this.#flusher.flushedOffset
  }

  get highWatermark(): Offset {
    return this.#highWatermark
  }

  get lastStableOffset(): Offset {
    return this.#logState.producers.transactions.lastStableOffset(this.#highWatermark, this.logStartOffset)
  }

  /** Offset of the last marker appended since the log was opened; -1 if there is none. */
  get lastMarkerOffset(): Offset {
    return this.#logState.lastMarkerOffset
  }

  get latestEpoch(): LeaderEpoch {
    return this.#logState.epochs.latestEpoch
  }

  get sizeBytes(): number {
    return this.#store.sizeBytes
  }

  /** The estimated heap of the segments and epochs. */
  get heapBytes(): number {
    return segmentBytes * this.segments.length + epochBytes * this.#logState.epochs.entries.length
  }

  /** The buffers of the aborted transactions and of the active segment's indexes. Other indexes are in a bounded cache. */
  get outsideBytes(): number {
    const indexBytes = this.segments.at(-1)?.indexBytes ?? 0
    return this.segments.reduce((sum, { aborted }) => sum + aborted.capacityBytes, indexBytes)
  }

  get storedOffset(): Offset {
    return this.#flusher.storedOffset
  }

  /** The files have all records below this offset. It is `storedOffset`, unless a truncation is half done. */
  get keptOffset(): Offset {
    return this.#remover.isTruncating ? this.recoveryPoint : this.storedOffset
  }

  /** True if acknowledgements wait for a sync. */
  get needsSync(): boolean {
    return this.#config.flushMessages === 1
  }

  /** A group commits its offsets while it reads a backlog, and must not slow its own reads by that. */
  get isLive(): boolean {
    return !this.isCatchingUp && this.topic !== offsetsTopic
  }

  get isOnline(): boolean {
    return this.#health.isOnline
  }

  get isReadable(): boolean {
    return this.#health.isReadable
  }

  /** True if the log has files, and so belongs in the checkpoints. */
  get hasFiles(): boolean {
    return this.#store.hasFiles
  }

  /** True if the directory exists, or its creation was attempted. */
  get hasDirectory(): boolean {
    return this.#store.hasDirectory
  }

  /** Everything below is synced in the segments and was checked: recovery begins here. */
  get recoveryPoint(): Offset {
    const { syncedOffset } = this.#flusher
    const { recoveryPointCap } = this.#remover
    return recoveryPointCap < 0 ? syncedOffset : Math.min(syncedOffset, recoveryPointCap)
  }

  /** End offset of the last compaction, exclusive; -1 if there was none. */
  get cleanedOffset(): Offset {
    return this.#cleanedOffset
  }

  /** A sync failed. Records above the flushed offset may never reach the disk, even if they can be read back. */
  get syncFailed(): boolean {
    return this.#health.syncFailed
  }

  setListener(listener: LogListener | undefined): void {
    this.#listener = listener
  }

  get config(): TopicConfig {
    return this.#config
  }

  updateConfig(config: TopicConfig): void {
    const { minCompactionLagMs, deleteRetentionMs } = this.#config
    this.#config = config
    this.#writer.updateConfig(config)
    const keepsMore = config.minCompactionLagMs > minCompactionLagMs || config.deleteRetentionMs > deleteRetentionMs
    if (!config.cleanupPolicy.compact || keepsMore) this.#cleaning.abort()
  }

  // Appending

  appendAsLeader(records: Buffer, options: AppendOptions): AppendResult | Promise<AppendResult> {
    return this.#leaderAppends.append(records, options)
  }

  appendAsFollower(records: Buffer): void {
    this.#health.requireOnline()
    this.#writer.appendReplicated(records)
  }

  // Flushing

  flush(): Promise<void> {
    this.#health.requireOnline()
    const { logEndOffset } = this
    return this.#flusher.syncedOffset >= logEndOffset ? Promise.resolve() : this.#flusher.whenSynced(logEndOffset)
  }

  whenStored(endOffset = this.logEndOffset): Promise<void> {
    this.#health.requireOnline()
    const offset = Math.min(endOffset, this.logEndOffset)
    return this.storedOffset >= offset ? Promise.resolve() : this.#flusher.whenStored(offset)
  }

  /** Makes all appends so far durable in the segments. Only under the mutex. */
  async syncSegments(): Promise<void> {
    const active = this.#store.segments.at(-1)
    const sizeBytes = active?.sizeBytes ?? 0
    await this.#store.sync(this.#store.hasFiles ? this.#logState.takeUnstoredEpochs(this.logEndOffset) : undefined)
    if (active !== undefined) this.#journaled.noteSynced(active, sizeBytes)
  }

  /** Bytes that are not in the segment yet. */
  get behindBytes(): number {
    return this.#store.segments.at(-1)?.log.behindBytes ?? 0
  }

  /** Writes those bytes, also if the log is offline. Throws `FileError`. */
  async writeBehind(): Promise<void> {
    const file = this.#store.segments.at(-1)?.log
    // Only a synced file can be closed again.
    await (file?.needsHandle ? file.sync() : file?.writeBehind())
  }

  // Reading

  read(options: ReadOptions): ReadResult | OffsetOutOfRange | Promise<ReadResult | OffsetOutOfRange> {
    if (this.#tiering !== undefined && !options.isLocalOnly) return this.#tiering.reads.read(options)
    return options.withAborted ? readWithAborted(this.#reader, this.#store, options) : this.#reader.read(options)
  }

  isInMemory(offset: Offset): boolean {
    return this.#reader.isInMemory(offset)
  }

  verify(offset: Offset, readerOf?: SegmentReader): Promise<void> {
    return this.#reader.verify(this, offset, readerOf)
  }

  offsetForTimestamp(timestamp: number, endOffset: Offset): Promise<TimestampAndOffset | undefined> {
    return (this.#tiering?.reads ?? this.#reader).findTimestamp(timestamp, endOffset)
  }

  offsetOfMaxTimestamp(endOffset: Offset): Promise<TimestampAndOffset | undefined> {
    return (this.#tiering?.reads ?? this.#reader).findMaxTimestamp(endOffset)
  }

  // Epochs and producers

  assignEpochStart(leaderEpoch: LeaderEpoch): void {
    if (leaderEpoch > this.latestEpoch) this.#logState.epochs.assign(leaderEpoch, this.logEndOffset)
    const { cutTransactions, cutEndOffset } = this.#host.cutOf(partitionName(this))
    if (cutEndOffset !== undefined) this.#leaderAppends.skipCutOffsets(cutEndOffset, leaderEpoch)
    if (cutTransactions !== undefined) this.#leaderAppends.endCutTransactions(cutTransactions, leaderEpoch)
  }

  forgetCutTransactions(which: 'guessed' | 'all'): void {
    this.#mayHaveCutTransactions &&= this.#host.forgetCutTransactions(partitionName(this), which)
  }

  endOffsetForEpoch(leaderEpoch: LeaderEpoch): { readonly leaderEpoch: LeaderEpoch; readonly endOffset: Offset } {
    return this.#logState.epochs.endOffsetFor(leaderEpoch, this.logEndOffset)
  }

  epochForOffset(offset: Offset): LeaderEpoch {
    return this.#logState.epochs.epochAt(offset)
  }

  activeProducers(): Iterable<ActiveProducer> {
    return this.#logState.producers.active()
  }

  hasProducer(producerId: ProducerId): boolean {
    return this.#logState.producers.has(producerId)
  }

  hasOpenTransaction(producerId: ProducerId, producerEpoch: ProducerEpoch): boolean {
    return this.#logState.producers.hasOpenTransaction(producerId, producerEpoch)
  }

  get hasOpenTransactions(): boolean {
    return this.#logState.producers.transactions.firstOpenOffset !== undefined
  }

  // Removing

  setHighWatermark(offset: Offset): void {
    this.#highWatermark = offset
    this.#logState.producers.transactions.settle(offset)
  }

  async remove(removal: LogRemoval): Promise<boolean> {
    const remover = this.#remover
    if (removal.cause === 'divergence') return await this.#rewrite(() => remover.removeSuffix(removal))
    if (removal.cause === 'start-over') return await this.#rewrite(() => remover.empty(removal))
    // Retention and the leader's log start free a full disk.
    const evenIfFull = removal.cause !== 'delete-records'
    if (!evenIfFull) this.#health.requireOnline()
    return await this.exclusive(() => remover.moveLogStart(removal), evenIfFull)
  }

  /** Runs `work` after the appends that wait, while nothing else uses the files. */
  async #rewrite<T>(work: () => Promise<T>): Promise<T> {
    this.#health.requireOnline()
    await this.#appendQueue.drained()
    return await this.#exclusiveWithoutCleaning(work)
  }

  async startWithin(records: Buffer): Promise<void> {
    this.#health.requireOnline()
    await this.#appendQueue.drained()
    const { baseOffset } = new BatchView(records)
    checkReplicated(records, baseOffset)
    if (!startsWithin(this, records)) {
      const range = `${this.logStartOffset} to ${this.logEndOffset}`
      throw new CorruptBatchError(`Batch at offset ${baseOffset} is not the first one of a log from offset ${range}`)
    }
    await this.#exclusiveWithoutCleaning(async () => {
      if (!startsWithin(this, records)) return // the log start moved meanwhile; the next fetch begins there
      await this.#remover.rewindEmpty(baseOffset)
      this.appendAsFollower(records)
    })
  }

  onEndLowered(endOffset: Offset): void {
    if (this.#highWatermark > endOffset) this.#highWatermark = endOffset
    if (this.#cleanedOffset > endOffset) this.#cleanedOffset = endOffset
  }

  onLogStartMoved(offset: Offset): void {
    this.#listener?.onLogStartMoved(offset)
  }

  get followsLogStart(): boolean {
    return this.#listener?.followsLogStart === true && this.isOnline
  }

  hasExpiredBelow(offset: Offset): Promise<boolean | undefined> {
    const { clock } = this.#environment.platform
    // This check deletes nothing. Before the clock is confirmed, followers would copy whole logs for nothing.
    return hasExpiredBelow(this, offset, trustedNow(clock) || clock.now(), this.#tiering?.ageStartBelow(offset))
  }

  ageStartOf(newestMs: number, lastWriteMs: number): number {
    const { lateWrites, platform } = this.#environment
    const nowMs = platform.clock.now()
    // A time in the future is from a wrong clock. One far ahead would keep this segment, and all behind it, until that time.
    if (lastWriteMs - nowMs > this.#config.retentionMs) return newestMs
    const writtenMs = Math.min(lastWriteMs, nowMs)
    return lateWrites.isLate(this.#config, newestMs, writtenMs) ? writtenMs : newestMs
  }

  /** Drops segments at the start that are too old, too much, or below the log start. Also on a full disk. */
  async enforceRetention(nowMs: number, onMovingStart?: () => void): Promise<void> {
    // A cleaning needs the segments, and retention follows it.
    if (!this.hasFiles || !this.isReadable || this.#cleaning.isTaken) return
    if (this.#config.remoteStorageEnable || this.#tiering?.hasHistory)
      return await this.tiering.enforceLocalRetention(nowMs)
    const config = this.#config
    const steps = {
      stableOffset: () => Math.min(this.#highWatermark, this.flushedOffset),
      roll: () => this.rollDurably(),
      remove: async (offset: Offset) => {
        // The disk must be freed even if the snapshot doesn't fit yet.
        if (!this.isOnline) await this.#keepProducersBelow(offset).catch((error: unknown) => this.#health.fail(error))
        await this.#remover.removeExpired(offset, this.#config.fileDeleteDelayMs)
      },
      areSettingsSame: () => this.#config === config,
      onMovingStart,
    }
    if (config.cleanupPolicy.delete) await checkExpiring(this, nowMs, config.retentionMs)
    const asking = this.retentionHolds()
    const holds = asking === undefined ? [] : await asking
    // The log may have changed during the wait.
    if (!this.hasFiles || !this.isReadable || this.#cleaning.isTaken || this.#config !== config) return
    const remove = () => removeUnlessHeld(this, steps, holds, nowMs)
    await this.#cleaning.without(() => this.exclusive(remove, !this.isOnline))
  }

  get retentionPause(): ReturnType<RetentionKeeper['pauseOf']> {
    return this.#environment.retentionKeeper?.pauseOf(this)
  }

  get isRetentionPaused(): boolean {
    return this.retentionPause !== undefined
  }

  retentionHolds(): ReturnType<RetentionKeeper['holdsOf']> {
    return this.#environment.retentionKeeper?.holdsOf(this)
  }

  /** Begins a new segment, durably. Only under the mutex. */
  rollDurably(): Promise<void> {
    this.#writer.roll(this.logEndOffset)
    return this.#environment.scheduler.run('log', () => this.syncSegments())
  }

  // Compaction

  /**
   * Runs `work` while the segments that are closed stay as they are. Undefined: it can't be now, or the log needed its
   * segments for something else before the work was done.
   */
  async whileCleaning<T>(work: (log: LogInCleaning) => Promise<T>): Promise<T | undefined> {
    if (!this.isOnline) return undefined
    const cleaned = this.#cleaning.take((signal) => work(this.#inCleaning(signal)))
    return await cleaned.catch((error: unknown) => {
      throw error instanceof DamagedSegmentError ? this.#reader.report(error) : error
    })
  }

  #inCleaning(signal: AbortSignal): LogInCleaning {
    const parts = { store: this.#store, state: this.#logState, flusher: this.#flusher, journaled: this.#journaled }
    const deletionWatch = () => this.#listener?.leadership?.deletionWatch
    return logInCleaning(this, { ...parts, remover: this.#remover, turn: this.#cleaning, deletionWatch }, signal)
  }

  /** Everything below `offset` was compacted. Durable when it resolves. */
  async noteCleaned(offset: Offset): Promise<void> {
    this.#cleanedOffset = offset
    await this.#host.checkpoints.cleanedOffsets.run()
  }

  // Access to the files

  get segments(): readonly Segment[] {
    return this.#store.segments
  }

  withoutCleaning<T>(work: () => Promise<T>): Promise<T> {
    return this.#cleaning.without(work)
  }

  /** Runs `work` while no sync, truncation or deletion does. Appends go on, and write only to `.log` files. */
  withFiles<T>(work: (store: SegmentStore) => Promise<T>): Promise<T> {
    return this.#mutex.run(() => {
      this.#health.requireOnline()
      return work(this.#store)
    })
  }

  /** Runs `work` while the segments have every append and the journal has none. Only within `withFiles`. */
  async withoutJournal<T>(work: () => Promise<T>): Promise<T> {
    let hasBegun = false
    try {
      return await this.#journaled.fenced(() => {
        hasBegun = true
        return work()
      })
    } catch (error) {
      throw hasBegun ? error : this.#health.fail(error)
    }
  }

  /** Goes on in a directory with the same contents. `logFiles` has one file for each segment. Only within `withoutJournal`. */
  useDirectory(host: LogHost, journal: Journal, directory: string, logFiles: readonly BufferedFile[]): void {
    this.#journaled.reset(journal)
    this.#host = host
    this.#store.useDirectory(host, directory, logFiles)
  }

  /** `exclusive`, for work on segments that a cleaning may be reading: it is aborted first. */
  async #exclusiveWithoutCleaning<T>(work: () => Promise<T>): Promise<T> {
    return await this.#cleaning.without(() => this.exclusive(work))
  }

  /** Syncs, and stores indexes and producer state, so that a start after a crash needn't read the active segment. */
  storeIdleState(): Promise<void> {
    const store = async () => {
      await this.#flusher.syncNow()
      if (this.#flusher.syncedOffset < this.logEndOffset) return
      await this.#store.storeIdleState(this.logEndOffset, this.#logState.snapshot())
    }
    return this.disk.run({ use: 'flush' }, this.#flusher.unsyncedBytes, () => this.exclusive(store))
  }

  /**
   * On a full disk a roll may not have stored its snapshot. Once retention has removed the segment before it, only memory knows
   * the producers of that segment, and the next load would take their retries for new batches. Throws `StorageError`.
   */
  async keepProducers(): Promise<void> {
    if (this.isReadable) await this.exclusive(() => this.#keepProducersBelow(this.segments[0]?.baseOffset ?? 0), true)
  }

  async #keepProducersBelow(offset: Offset): Promise<void> {
    if (this.isOnline || !this.#store.lacksSnapshotFrom(offset)) return
    await this.#store.storeLastSnapshot(this.logEndOffset, () => this.#logState.snapshot())
  }

  // The end

  /**
   * Syncs the log, and stores indexes and producer state, so that the next start needn't read records. `isOneOfMany` saves
   * those three files and their syncs for a short active segment, which a start reads anyway.
   */
  async close(isOneOfMany = false): Promise<void> {
    await this.#appendQueue.drained()
    if (!this.isOnline) return
    await this.#exclusiveWithoutCleaning(async () => {
      if (this.#store.hasFiles) {
        const { sizeBytes, aborted } = this.#store.active
        const storeState = () => this.#store.storeState(this.logEndOffset, () => this.#logState.snapshot())
        if (!isOneOfMany || sizeBytes > shortBytes || aborted.count > 0)
          await this.#environment.scheduler.run('log', storeState)
        await this.#flusher.syncNow()
      }
      this.#release('closed')
    })
  }

  /** Releases a log that is deleted, or whose directory is reopened. No call is under way when it resolves. */
  async abandon(): Promise<void> {
    if (this.isReadable) this.#release('closed')
    await this.#cleaning.ended()
    await this.#mutex.run(async () => {})
    this.#store.discardFiles()
  }

  /**
   * The log is being deleted, so checkpoints no longer wait for it. Call the result once the deletion is durable: it keeps
   * a replay from writing into a later log of the same partition.
   */
  leaveJournal(): () => Promise<void> {
    return this.#journaled.leave()
  }

  /** A write or sync failed somewhere in the directory. */
  goOffline(error: StorageError): void {
    if (!this.isOnline) return
    this.#release(error.isDiskFull ? 'full' : 'offline', error)
    this.#listener?.onFailed(error)
  }

  #release(state: 'full' | 'offline' | 'closed', fault?: StorageError): void {
    this.#health.become(state, fault)
    this.#cleaning.abort()
    this.#flusher.stop(this.#health.refusal)
    if (state !== 'closed') this.#store.segments.at(-1)?.log.releaseMemory()
    if (state === 'full') return
    this.#tail.clear()
    this.#store.forgetIndexes()
    // Work under the mutex may yet store a snapshot.
    void this.#mutex.run(async () => this.#logState.producers.release())
    if (state === 'closed') this.#store.discardFiles()
  }

  /** As `withFiles`, but a failure of `work` takes the directory offline, unless it met a damaged batch. */
  async exclusive<T>(work: (store: SegmentStore) => Promise<T>, evenIfFull = false): Promise<T> {
    return await this.#mutex.run(async () => {
      if (!evenIfFull || !this.isReadable) this.#health.requireOnline()
      try {
        return await work(this.#store)
      } catch (error) {
        if (!(error instanceof DamagedSegmentError)) throw this.#health.fail(error)
        // After half a truncation only a load makes the log's state match its files again.
        if (this.#remover.isTruncating) this.goOffline(error)
        throw this.#reader.report(error)
      }
    })
  }
}
