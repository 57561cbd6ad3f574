import { join } from 'node:path'
import { assert, type Offset } from '../../../foundation/base/index.ts'
import type { TopicConfig } from '../../../foundation/config/index.ts'
import { trustedNow } from '../../../foundation/platform/index.ts'
import { CorruptBatchError } from '../../../foundation/protocol/index.ts'
import { bytesFrom, countExpired } from '../cleaning/retention.ts'
import type { LogEnvironment } from '../environment.ts'
import type { EpochEntry } from '../epoch-cache.ts'
import type { LogState } from '../log-state.ts'
import { replayProducers, snapshotName } from '../producers/producer-replay.ts'
import { isSoundSnapshot, maxSnapshotBytes } from '../producers/producer-snapshot.ts'
import type { LogRemover } from '../removal/log-remover.ts'
import type { Restore, StartOver, StoreExpiry } from '../removal/removal.ts'
import { PartitionFiles } from '../segments/partition-files.ts'
import type { Segment } from '../segments/segment.ts'
import type { SegmentStore } from '../segments/segment-store.ts'
import type { ReadOptions, ReadResult } from '../types.ts'
import type { LogStartState, PendingRead, RemoteLog, TierableLog } from './remote-log.ts'
import { TieredReads, type TieredReadsParts } from './tiered-reads.ts'
import { type LoadedTiering, removeMarker, writeMarker } from './tiering-marker.ts'

/** The parts of a `LocalLog` that its tiering uses. */
interface LogTieringParts extends TieredReadsParts {
  readonly log: TieredReadsParts['log'] & {
    readonly config: TopicConfig
    readonly highWatermark: Offset
    readonly cleanedOffset: Offset
    readonly isOnline: boolean
    readonly isReadable: boolean
    flush(): Promise<void>
    ageStartOf(newestMs: number, lastWriteMs: number): number
  }
  readonly environment: LogEnvironment
  readonly store: SegmentStore
  readonly state: LogState
  readonly loaded: LoadedTiering | undefined
  /** Runs `work` under the log's mutex, also on a full disk. A failure takes the directory offline. */
  exclusive<T>(work: () => Promise<T>): Promise<T>
  /** See `checkExpiring`. */
  checkExpiring(nowMs: number, ageMs: number): Promise<void>
  /** Begins a new segment, durably. Only within `exclusive`. */
  roll(): Promise<void>
  /** As `exclusive`, for a log that is online, and after the appends that wait. */
  rewrite<T>(work: () => Promise<T>): Promise<T>
  /** Only within `exclusive` or `rewrite`. */
  readonly remover: LogRemover
}

/**
 * The tiering of one log: its marker, local retention, and the link to its uploaded records. A log gets one when it is first
 * used or loaded as tiered. Total retention is left to the leader's uploader, which sees both parts.
 */
export class LogTiering implements TierableLog {
  readonly reads: TieredReads
  /** The disk is nearly full. `freeUploaded` sets it. */
  isSpaceCritical = false
  readonly #parts: LogTieringParts
  #remote: RemoteLog | undefined
  /** The generation that holds the records below the local start; undefined if none does, or if the marker is lost. */
  #generation: number | undefined
  #hasMarker: boolean
  /** As in the marker. */
  #maxTimestamp: number | undefined
  /** Counts the calls of `attachRemote` and `detachRemote`. The last one wins. */
  #changeCount = 0
  #awaitedUploadOffset: Offset = -1
  /** The end of the segments that have waited for `remote.copy.lag.*`. */
  #laggedOffset: Offset = -1
  /** Segments that begin below it are removed for lack of space. */
  #spaceOffset: Offset = -1

  constructor(parts: LogTieringParts) {
    const { loaded } = parts
    this.#parts = parts
    this.#generation = loaded?.generation
    this.#hasMarker = loaded !== undefined
    this.#maxTimestamp = loaded?.maxTimestamp
    this.reads = new TieredReads(parts, parts.environment.platform.timers, () => this.#remote)
  }

  get generation(): number | undefined {
    return this.#generation
  }

  get awaitedUploadOffset(): Offset {
    return this.#awaitedUploadOffset
  }

  get delayedUploadOffset(): Offset {
    return this.#hasCopyLag ? Math.max(this.#laggedOffset, this.#awaitedUploadOffset) : Number.POSITIVE_INFINITY
  }

  /** Either limit lets a segment go up. */
  get #hasCopyLag(): boolean {
    const { remoteCopyLagMs, remoteCopyLagBytes } = this.#parts.log.config
    return remoteCopyLagMs > 0 && remoteCopyLagBytes > 0
  }

  get waitsForSpace(): boolean {
    return this.isSpaceCritical && this.uploadedEndOffset < this.#awaitedUploadOffset
  }

  get uploadedEndOffset(): Offset {
    return this.#currentRemote?.uploadedEndOffset ?? -1
  }

  get #removableEndOffset(): Offset {
    return this.#currentRemote?.removableEndOffset(this.isSpaceCritical) ?? -1
  }

  /** Settings change before the remote log does, so an earlier generation must not count. */
  get #currentRemote(): RemoteLog | undefined {
    const { remoteStorageEnable, tieringGeneration } = this.#parts.log.config
    return remoteStorageEnable && tieringGeneration === this.#generation ? this.#remote : undefined
  }

  get isAttached(): boolean {
    return this.#remote !== undefined
  }

  /** True if the log may start below its first segment. */
  get hasHistory(): boolean {
    return this.#hasMarker
  }

  get segments(): readonly Segment[] {
    return this.#parts.store.segments
  }

  leaderEpochs(): readonly EpochEntry[] {
    return this.#parts.state.epochs.entries
  }

  readRemote(options: ReadOptions): ReadResult | PendingRead {
    return this.reads.readRemote(options)
  }

  async attachRemote(remote: RemoteLog, generation: number): Promise<boolean> {
    const changeCount = ++this.#changeCount
    const { log, exclusive } = this.#parts
    this.#remote = undefined
    const isCurrent = await exclusive(async () => {
      if (this.#isOutdated(generation)) return false
      if (generation !== (this.#generation ?? generation)) await this.#forgetHistory()
      const isMarkerLost = this.#hasMarker && this.#generation === undefined
      this.#generation = generation
      if (isMarkerLost && log.isOnline) await this.#writeMarker(log.logStartOffset, log.localStartOffset)
      return true
    })
    if (isCurrent && changeCount === this.#changeCount) this.#remote = remote
    return isCurrent
  }

  async detachRemote(generation: number): Promise<void> {
    this.#changeCount++
    this.#remote = undefined
    await this.#parts.exclusive(async () => {
      if (!this.#isOutdated(generation)) await this.#forgetHistory()
    })
  }

  /** Settings from before the stored generation say nothing about its records. */
  #isOutdated(generation: number): boolean {
    if (!this.#hasMarker || generation >= (this.#generation ?? generation)) return false
    const fields = { directory: this.#parts.store.directory, generation, stored: this.#generation }
    this.#parts.environment.logger.warn(
      fields,
      "tiered log is newer than its topic's settings, and keeps its log start",
    )
    return true
  }

  async #forgetHistory(): Promise<void> {
    const { log, environment, store, remover } = this.#parts
    await remover.moveLogStart({ cause: 'tiering-off', offset: log.localStartOffset })
    if (this.#hasMarker) await removeMarker(environment, store.directory)
    this.#hasMarker = false
    this.#generation = undefined
    this.#awaitedUploadOffset = this.#spaceOffset = -1
  }

  /**
   * Call it before the checkpoint gets a new log start. A full disk must still let the log start move, so the marker is then
   * written only for a log start that `loadedTiering` would not believe without it: one that equals the local start.
   */
  async storeLogStart(offset: Offset): Promise<void> {
    const { log } = this.#parts
    const isNeeded = log.isOnline || offset === log.localStartOffset
    if (this.#generation !== undefined && isNeeded) await this.#writeMarker(offset, log.localStartOffset)
  }

  async #writeMarker(logStartOffset: Offset, localStartOffset: Offset, allEpochs = this.leaderEpochs()): Promise<void> {
    const { environment, store } = this.#parts
    const generation = this.#generation
    assert(generation !== undefined, 'only an attached log starts below its segments')
    const epochs = allEpochs.filter(({ startOffset }) => startOffset < localStartOffset)
    const marker = { generation, logStartOffset, localStartOffset, maxTimestamp: this.#maxTimestamp, epochs }
    this.#hasMarker = true
    await writeMarker(environment.platform.files, store.directory, marker)
  }

  // Local retention

  removeUploaded(): Promise<void> {
    return this.enforceLocalRetention(trustedNow(this.#parts.environment.platform.clock), this.#parts.log.logEndOffset)
  }

  /**
   * Removes the segments that are below the log start, or that are uploaded and have expired or begin below `spaceOffset`.
   * The others of those wait for their upload. `spaceOffset` holds until it is given again.
   */
  async enforceLocalRetention(nowMs: number, spaceOffset?: Offset): Promise<void> {
    const { log, store, exclusive } = this.#parts
    this.#spaceOffset = spaceOffset ?? this.#spaceOffset
    if (!store.hasFiles || !log.isReadable) return
    const { localRetentionMs, remoteCopyLagMs, remoteCopyLagBytes } = log.config
    await this.#parts.checkExpiring(
      nowMs,
      Math.min(localRetentionMs, this.#hasCopyLag ? remoteCopyLagMs : localRetentionMs),
    )
    await exclusive(async () => {
      if (this.#hasCopyLag) this.#laggedOffset = await this.#endBeyond(nowMs, remoteCopyLagMs, remoteCopyLagBytes)
      await this.#removeFirst(await this.#countUnwanted(nowMs))
    })
    if (Math.max(this.#removableEndOffset, log.localStartOffset) < this.#awaitedUploadOffset) this.#remote?.wake()
  }

  /** True if `enforceLocalRetention` has left segments for later. */
  get hasSegmentsDue(): boolean {
    return this.#awaitedUploadOffset > this.#parts.log.localStartOffset
  }

  async #countUnwanted(nowMs: number): Promise<number> {
    const { config } = this.#parts.log
    const expiredCount = await this.#countExpired(nowMs, config.localRetentionMs, config.localRetentionBytes)
    const isWanted = ({ baseOffset, sizeBytes }: Segment) => baseOffset < this.#spaceOffset && sizeBytes > 0
    return Math.max(expiredCount, this.segments.findLastIndex(isWanted) + 1)
  }

  /** The end of the segments that are beyond either limit; 0 without any. */
  async #endBeyond(nowMs: number, limitMs: number, limitBytes: number): Promise<Offset> {
    const endOffsets = this.segments.map(({ endOffset }) => endOffset)
    return endOffsets[(await this.#countExpired(nowMs, limitMs, limitBytes)) - 1] ?? 0
  }

  #countExpired(nowMs: number, retentionMs: number, retentionBytes: number): Promise<number> {
    const { log, store } = this.#parts
    const config = { ...log.config, cleanupPolicy: { delete: true, compact: false }, retentionMs, retentionBytes }
    const { logStartOffset, logEndOffset, highWatermark, isOnline } = log
    const { segments, sizeBytes } = store
    const ageStartOf = log.ageStartOf.bind(log)
    const retained = { config, segments, sizeBytes, logStartOffset, logEndOffset, isOnline, isTiered: true, ageStartOf }
    return countExpired(retained, Math.max(highWatermark, logStartOffset), nowMs)
  }

  async #removeFirst(unwantedCount: number): Promise<void> {
    const { log, store, roll, remover } = this.#parts
    if (unwantedCount === store.segments.length && log.isOnline) await roll()
    const { segments } = store
    this.#awaitedUploadOffset = unwantedCount === 0 ? -1 : (segments[unwantedCount] ?? store.active).baseOffset
    const safeOffset = Math.max(log.logStartOffset, Math.min(this.#removableEndOffset, log.highWatermark))
    // The snapshot of the segment that becomes the first must be stored.
    let count = Math.min(unwantedCount, store.closed.length)
    while (count > 0 && segments[count]!.baseOffset > safeOffset) count--
    if (count === 0) return
    const { baseOffset: offset } = segments[count]!
    if (offset > log.logStartOffset && store.hasLostSnapshot(offset)) await this.#rebuildSnapshot(offset)
    const removal = { cause: 'local-retention', offset, uploadedEndOffset: this.#removableEndOffset } as const
    const delayMs = segments[0]!.baseOffset < this.#spaceOffset ? 0 : log.config.fileDeleteDelayMs
    await remover.removeUploaded(removal, delayMs, () => {
      this.#maxTimestamp = this.#currentRemote?.maxTimestampBelow(offset)
      return this.#writeMarker(log.logStartOffset, offset)
    })
  }

  /** Once the segments below `offset` are gone, only its snapshot knows their producers. The marker's sync makes its name durable. */
  async #rebuildSnapshot(offset: Offset): Promise<void> {
    const { log, store, environment } = this.#parts
    const { directory } = store
    const { snapshots } = await PartitionFiles.list(environment.platform.files, directory)
    const { producers } = await replayProducers({
      environment,
      directory,
      segments: store.segments.slice(0, store.indexOf(offset)),
      upTo: offset,
      snapshots: snapshots.filter((each) => each < offset),
      highWatermark: log.highWatermark,
      cleanedOffset: log.cleanedOffset,
      verifyCrcBelow: environment.isInCluster ? offset : 0,
    })
    try {
      await environment.handles.store(join(directory, snapshotName(offset)), producers.snapshot())
    } finally {
      producers.release()
    }
  }

  // For the uploader

  admitExpiry(removal: StoreExpiry): boolean {
    return this.#parts.remover.admitExpiry(removal)
  }

  areHeadersRight(startOffset: Offset, endOffset: Offset): boolean {
    const { store } = this.#parts
    const segments = store.segments.slice(store.indexOf(startOffset), store.indexOf(endOffset - 1) + 1)
    return segments.every(({ timestampCheck }) => timestampCheck.areHeadersRight)
  }

  /** The time from which the records below `offset` age, as far as they are only in the store. */
  ageStartBelow(offset: Offset): number | undefined {
    return this.#currentRemote?.maxTimestampBelow(Math.min(offset, this.#parts.log.localStartOffset))
  }

  async expiredOffset(nowMs: number): Promise<Offset> {
    const { log, store, exclusive } = this.#parts
    await this.#parts.checkExpiring(nowMs, log.config.retentionMs)
    return await exclusive(async () => {
      const { cleanupPolicy, retentionMs, retentionBytes } = log.config
      const hasOlder = log.localStartOffset > log.logStartOffset
      const isOlderExpired = nowMs - (this.#maxTimestamp ?? nowMs) > retentionMs || store.sizeBytes >= retentionBytes
      if (!cleanupPolicy.delete || (hasOlder && !isOlderExpired)) return log.logStartOffset
      return Math.max(log.logStartOffset, await this.#endBeyond(nowMs, retentionMs, retentionBytes))
    })
  }

  async bytesFrom(offset: Offset): Promise<number> {
    const { log, store, exclusive } = this.#parts
    if (offset >= log.logEndOffset || !store.hasFiles) return 0
    return await exclusive(() => bytesFrom(store, offset))
  }

  // States

  async stateAtSegmentStart(after: Offset, atMost: Offset): Promise<LogStartState | undefined> {
    const { log, store, environment, exclusive } = this.#parts
    const starts = () =>
      store.segments
        .map(({ baseOffset }) => baseOffset)
        .filter((offset) => offset > Math.max(after, log.logStartOffset) && offset <= atMost)
    if (starts().length === 0) return undefined
    // The sync after a roll stores the snapshot.
    if (log.isOnline && store.closed.length < store.segments.length - 1) await log.flush()
    return await exclusive(async () => {
      for (const offset of starts().reverse()) {
        const path = join(store.directory, snapshotName(offset))
        const producerSnapshot = await environment.platform.files.readFile(path, maxSnapshotBytes)
        if (producerSnapshot === undefined || !isSoundSnapshot(producerSnapshot)) continue
        const epochs = this.leaderEpochs().filter(({ startOffset }) => startOffset < offset)
        return { offset, logStartOffset: log.logStartOffset, epochs, producerSnapshot }
      }
      return undefined
    })
  }

  async startAtState(state: LogStartState, removal: StartOver | Restore): Promise<boolean> {
    assert(state.logStartOffset <= state.offset && state.offset === removal.offset, 'a state lies within its log')
    if (!isSoundSnapshot(state.producerSnapshot)) {
      throw new CorruptBatchError(`The producer snapshot of the state at offset ${state.offset} is damaged`)
    }
    const remote = this.#remote
    return await this.#parts.rewrite(async () => {
      // The state belongs to the generation that was attached at the call.
      return remote !== undefined && remote === this.#remote && (await this.#parts.remover.empty(removal, state))
    })
  }

  /**
   * The log has removed all its segments, and creates the first new one next. The old segments must be gone durably before
   * the marker changes, and the files of `state` must be durable before the new segment can be.
   */
  async onEmptied(state: LogStartState | undefined): Promise<void> {
    const { environment, store } = this.#parts
    const { files } = environment.platform
    this.#awaitedUploadOffset = this.#spaceOffset = -1
    this.#maxTimestamp = undefined
    if (state === undefined && !this.#hasMarker) return
    await files.syncDirectory(store.directory)
    if (state === undefined) {
      await removeMarker(environment, store.directory)
      this.#hasMarker = false
      return
    }
    await store.storeSnapshot(state.offset, state.producerSnapshot)
    await store.storeEpochs(state.epochs)
    await this.#writeMarker(state.logStartOffset, state.offset, state.epochs)
  }
}
