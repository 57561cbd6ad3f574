import { messageOf, type Offset, Slots } from '../../foundation/base/index.ts'
import { type Timer, within } from '../../foundation/platform/index.ts'
import type { Logger } from '../../foundation/telemetry/index.ts'
import {
  type LogStartState,
  type PendingRead,
  type ReadOptions,
  type ReadResult,
  RemoteStorageError,
  StorageError,
  type TimestampAndOffset,
} from '../log/index.ts'
import { Catalog, type Extent } from './catalog.ts'
import { Downloads } from './downloads.ts'
import type { TieredEnvironment } from './environment.ts'
import { storeError } from './errors.ts'
import { Expiry } from './expiry.ts'
import { HistoryCheck } from './history-check.ts'
import { PartitionKeys } from './keys.ts'
import type { TieredPartition, TieredReplica, TieringStatus, UploadedHistory } from './service.ts'
import { SliceReader } from './slice-reader.ts'
import { SliceTimes } from './slice-times.ts'
import { findMaxTimestamp, findTimestamp, type SearchedSlices } from './time-search.ts'
import { abortedAtEndOf, historyBeyond } from './uploaded-history.ts'
import { Uploader } from './uploader.ts'

/** The pause after a round with work. It doubles up to the task interval while nothing happens, or while the store fails. */
const minPauseMs = 500
/** Reads that find no slice cause at most one listing in this time. */
const relistMs = 2000
/** A failed read is reported for this long, unless another read succeeds. */
const readErrorMs = 10 * 60_000

type Task = 'list' | 'upload' | 'delete' | 'read'

/**
 * `TieredPartition` for one replica and generation. Its work runs in rounds, one at a time. A round looks at the log in
 * memory, and calls the store only if there is something to list, upload or delete. Reads do not wait for a round.
 */
export class UploadedPartition implements TieredPartition {
  readonly #environment: TieredEnvironment
  readonly #replica: TieredReplica
  readonly #logger: Logger
  readonly #onClose: () => void
  readonly #catalog: Catalog
  readonly #downloads: Downloads
  readonly #times: SliceTimes
  readonly #reader: SliceReader
  readonly #uploader: Uploader
  readonly #expiry: Expiry
  readonly #history: HistoryCheck
  readonly #turn = new Slots(1)
  /** The last error of each task, until that task succeeds. */
  readonly #errors = new Map<Task, string>()
  #timer: Timer | undefined
  #pauseMs = 0
  #isRunning = false
  #isWoken = false
  #isClosed = false
  /** The leader epoch in which this replica has last listed all objects. */
  #listedInEpoch = -1
  #listedAtMs = Number.NEGATIVE_INFINITY
  /** The awaited offset at the last listing for local retention. */
  #listedForOffset: Offset = -1
  /** A call has failed, so the store may differ from the catalog. */
  #needsListing = false
  #expiredAtMs = Number.NEGATIVE_INFINITY
  #readFailedAtMs = 0
  #seenEndOffset: Offset = -1
  /** The listing that readers wait for. It stays for `relistMs` after its end. */
  #relisting: { readonly done: Promise<void>; hasEnded: boolean; error?: unknown } | undefined

  constructor(environment: TieredEnvironment, replica: TieredReplica, onClose: () => void) {
    const { topic, topicId, partition } = replica.log
    const keys = new PartitionKeys(environment.root, topicId, partition, replica.generation)
    this.#environment = environment
    this.#replica = replica
    this.#logger = environment.logger.child({ topic, partition })
    this.#onClose = onClose
    this.#catalog = new Catalog(environment, keys, replica.log)
    this.#downloads = new Downloads(environment, keys, topic, {
      onDownloaded: () => this.#noteSuccess('read'),
      onDownloadFailed: (error, isStale) => {
        this.#noteError('read', error)
        this.#readFailedAtMs = environment.platform.clock.monotonic()
        if (isStale) this.#relist()
      },
    })
    this.#reader = new SliceReader(environment, this.#catalog, this.#downloads)
    this.#times = new SliceTimes(environment, this.#downloads)
    this.#uploader = new Uploader(environment, replica, this.#catalog, this.#times)
    this.#expiry = new Expiry(environment, replica, this.#catalog, this.#times)
    this.#history = new HistoryCheck(environment, replica, this.#catalog)
    this.#schedule(0)
  }

  get uploadedEndOffset(): Offset {
    return this.#catalog.isListed ? this.#catalog.uploadedEndOffset : -1
  }

  removableEndOffset(isUrgent: boolean): Offset {
    const trustsListing = isUrgent && this.#environment.marker.problem === undefined
    const listedOffset = trustsListing ? Number.POSITIVE_INFINITY : this.#listedForOffset
    return Math.min(this.uploadedEndOffset, this.#catalog.checkedEndOffset, listedOffset)
  }

  maxTimestampBelow(offset: Offset): number {
    let largest = 0
    for (const { slice, startOffset } of this.#catalog.extentsFrom(this.#replica.log.logStartOffset)) {
      if (startOffset >= offset) break
      largest = Math.max(largest, this.#times.ageStartOf(slice, this.#replica.log))
    }
    return largest
  }

  status(): TieringStatus {
    const { isLeader, log } = this.#replica
    const [hole] = isLeader && this.#catalog.isListed ? this.#catalog.holes() : []
    return {
      remoteSizeBytes: this.#catalog.sizeBytes,
      copyLagBytes: isLeader ? this.#uploader.lagBytes : 0,
      overdueSinceMs: isLeader ? this.#uploader.dueSinceMs : undefined,
      deleteOverdueSinceMs: isLeader ? this.#expiry.overdueSinceMs : undefined,
      hole,
      missesUploads: !this.#catalog.isListed && log.logStartOffset < log.localStartOffset,
      error: [...this.#errors.values()].at(-1) ?? (hole && this.#noSliceError(hole.startOffset).message),
    }
  }

  // Reading

  read(options: ReadOptions): ReadResult | PendingRead {
    const read = this.#reader.read(options, this.#replica.log.localStartOffset)
    if (read !== undefined) return read
    const relisting = this.#relist()
    if (!relisting.hasEnded) return { pending: relisting.done }
    throw relisting.error ?? this.#noSliceError(options.fetchOffset)
  }

  offsetForTimestamp(timestamp: number, endOffset: Offset): Promise<TimestampAndOffset | undefined> {
    return this.#search(endOffset, async (searched, hole) => {
      const found = await findTimestamp(searched, timestamp)
      if (found === undefined && hole !== undefined) throw hole
      return found
    })
  }

  offsetOfMaxTimestamp(endOffset: Offset): Promise<TimestampAndOffset | undefined> {
    return this.#search(endOffset, (searched, hole) => (hole ? Promise.reject(hole) : findMaxTimestamp(searched)))
  }

  async *states(): AsyncIterable<LogStartState> {
    await this.#tried('list', () => this.#catalog.listAll())
    const states = this.#catalog.objects('state').sort((a, b) => b.offset - a.offset || b.leaderEpoch - a.leaderEpoch)
    for (const object of states) {
      const state = await this.#downloads.state(object)
      if (state !== undefined) yield state
    }
  }

  async recordsBeyondLog(): Promise<UploadedHistory | undefined> {
    await this.#tried('list', () => this.#catalog.listAll())
    // The leader is about to give the offsets of any uploads to new records, so one empty listing is not enough.
    if (this.#catalog.objects('slice').length === 0) await this.#tried('list', () => this.#catalog.listAll())
    const source = { environment: this.#environment, catalog: this.#catalog, downloads: this.#downloads }
    return await historyBeyond(source, this.#replica)
  }

  async outcomesAtUploadedEnd(): ReturnType<TieredPartition['outcomesAtUploadedEnd']> {
    const { logStartOffset, logEndOffset } = this.#replica.log
    const isOwnEnd = ({ slice, endOffset }: Extent) => endOffset === slice.endOffset && endOffset <= logEndOffset
    const slice = [...this.#catalog.extentsFrom(logStartOffset)].findLast(isOwnEnd)?.slice
    if (slice === undefined) return undefined
    const aborted = await abortedAtEndOf({ environment: this.#environment, downloads: this.#downloads }, slice)
    return { endOffset: slice.endOffset, aborted }
  }

  /** `find` gets the slices up to the first hole, and the error for that hole. */
  async #search<T>(
    endOffset: Offset,
    find: (searched: SearchedSlices, hole: RemoteStorageError | undefined) => Promise<T>,
  ): Promise<T> {
    const environment = this.#environment
    const cover = () => {
      const { logStartOffset } = this.#replica.log
      const extents: Extent[] = []
      let covered = logStartOffset
      for (const extent of this.#catalog.extentsFrom(covered)) {
        if (covered >= endOffset || extent.startOffset > covered) break
        extents.push(extent)
        covered = extent.endOffset
      }
      const hole = covered < endOffset ? (this.#relisting?.error ?? this.#noSliceError(covered)) : undefined
      const searched = {
        environment,
        downloads: this.#downloads,
        times: this.#times,
        extents,
        logStartOffset,
        endOffset,
      }
      return [searched, hole as RemoteStorageError | undefined] as const
    }
    const search = async () => {
      if (cover()[1] !== undefined) await this.#relist().done
      return await find(...cover())
    }
    const timeoutMs = environment.settings.listOffsetsTimeoutMs
    const found = await within(environment.platform.timers, timeoutMs, search())
    if (found !== 'overdue') return found
    const message = `A look-up in ${environment.store.url} took more than ${timeoutMs} ms`
    throw new RemoteStorageError(message, { isDamage: false, isTimeout: true })
  }

  #relist(): { readonly done: Promise<void>; readonly hasEnded: boolean; readonly error?: unknown } {
    if (this.#relisting !== undefined) return this.#relisting
    const end = (error?: unknown) => {
      Object.assign(relisting, { hasEnded: true, error })
      this.#environment.platform.timers.set(relistMs, () => {
        this.#relisting = undefined
      })
      // The listing may show that the log start is outdated.
      if (error === undefined) this.wake()
    }
    const relisting = { hasEnded: false, done: this.#tried('list', () => this.#catalog.listAll()).then(end, end) }
    this.#relisting = relisting
    return relisting
  }

  #noSliceError(offset: Offset): RemoteStorageError {
    return storeError(
      `No slice under ${this.#catalog.keys.prefix} in ${this.#environment.store.url} has offset ${offset}`,
    )
  }

  // Rounds

  wake(): void {
    this.#expiredAtMs = Number.NEGATIVE_INFINITY
    this.#pauseMs = 0
    if (this.#isRunning) this.#isWoken = true
    else this.#schedule(0)
  }

  catchUp(): Promise<void> {
    return this.#turn.run(async () => {
      const { lastStableOffset } = this.#replica.log
      await this.#list(true, lastStableOffset)
      while (await this.#checkHistory(lastStableOffset));
      while (this.#isLeading && (await this.#upload(lastStableOffset)) && this.uploadedEndOffset < lastStableOffset);
    })
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
    this.#catalog.close()
    this.#onClose()
  }

  get #isLeading(): boolean {
    return !this.#isClosed && this.#replica.isLeader && this.#replica.log.isReadable
  }

  /** The end of the committed records that local retention wants to remove; -1 without any. */
  get #awaitedOffset(): Offset {
    const { tiering, lastStableOffset, localStartOffset } = this.#replica.log
    const offset = Math.min(tiering.awaitedUploadOffset, lastStableOffset)
    return offset > localStartOffset ? offset : -1
  }

  #schedule(delayMs: number): void {
    this.#timer?.cancel()
    if (!this.#isClosed) this.#timer = this.#environment.platform.timers.set(delayMs, () => void this.#runRound())
  }

  async #runRound(): Promise<void> {
    this.#isRunning = true
    this.#isWoken = false
    const hasMore = await this.#turn.run(() => this.#round())
    this.#isRunning = false
    const { logEndOffset } = this.#replica.log
    const isFailing = this.#errors.has('list') || this.#errors.has('upload')
    // A follower that waits for its leader's upload pays a request for each round.
    const isBusy = hasMore || (logEndOffset !== this.#seenEndOffset && !isFailing && this.#isLeading)
    this.#seenEndOffset = logEndOffset
    this.#pauseMs = Math.min(
      this.#environment.settings.taskIntervalMs,
      Math.max(minPauseMs, isBusy ? 0 : 2 * this.#pauseMs),
    )
    this.#schedule(!isFailing && (hasMore || this.#isWoken) ? 0 : this.#pauseMs)
  }

  /** True if the next round should follow at once. One task that fails does not stop the others. */
  async #round(): Promise<boolean> {
    const { log } = this.#replica
    if (this.#isClosed || !log.isReadable || log.logEndOffset === 0) return false
    if (this.#environment.platform.clock.monotonic() - this.#readFailedAtMs > readErrorMs) this.#errors.delete('read')
    const awaitedOffset = this.#awaitedOffset
    this.#listedForOffset = Math.min(this.#listedForOffset, awaitedOffset)
    if (!this.#replica.isLeader) return await this.#survived(() => this.#follow(awaitedOffset))
    const hasUploaded = await this.#survived(async () => {
      // This comes first, so that an upload is overdue also while the listing fails.
      await this.#uploader.isDue(-1)
      if (this.#listedForOffset < awaitedOffset) await this.#list(false, awaitedOffset)
      if (this.#listedInEpoch !== this.#replica.leaderEpoch || this.#needsListing) await this.#list(false)
      const hasMoreToCheck = await this.#checkHistory(awaitedOffset)
      return this.#isLeading && ((await this.#upload(-1)) || hasMoreToCheck)
    })
    const nowMs = this.#environment.platform.clock.monotonic()
    if (!this.#isLeading || nowMs - this.#expiredAtMs < this.#environment.settings.taskIntervalMs) return hasUploaded
    this.#expiredAtMs = nowMs
    const hasMoreToDelete = await this.#survived(async () => {
      await this.#expiry.applyRetention()
      return this.#isLeading && (await this.#tried('delete', () => this.#expiry.deleteExpired()))
    })
    if (hasMoreToDelete) this.#expiredAtMs = Number.NEGATIVE_INFINITY
    return hasUploaded || hasMoreToDelete
  }

  async #follow(awaitedOffset: Offset): Promise<boolean> {
    const { settings, platform } = this.#environment
    const { log } = this.#replica
    this.#uploader.rest()
    this.#expiry.rest()
    for (const task of ['upload', 'delete'] as const) this.#errors.delete(task)
    const { uploadedEndOffset } = this
    const mayGrow = !this.#replica.policy().isCopyDisabled
    const isAwaited =
      this.#listedForOffset < awaitedOffset ||
      this.#catalog.checkedEndOffset < awaitedOffset ||
      (mayGrow && uploadedEndOffset < awaitedOffset)
    // This listing keeps the sizes current, and frees the memory of expired slices.
    const isOutdated =
      mayGrow &&
      uploadedEndOffset < log.lastStableOffset &&
      platform.clock.monotonic() - this.#listedAtMs >= Math.max(settings.copyIntervalMs, settings.taskIntervalMs)
    if (this.#catalog.isListed && !isAwaited && !isOutdated) {
      this.#errors.delete('list')
      return false
    }
    await this.#list(false, isAwaited ? awaitedOffset : -1)
    if (!this.#replica.isLeader) this.#catalog.forgetBelow(log.logStartOffset)
    if (this.uploadedEndOffset > uploadedEndOffset) this.#pauseMs = 0
    return await this.#checkHistory(awaitedOffset)
  }

  /**
   * A new leader lists everything: it must know all that it is to delete. With `awaitedOffset` it lists the slices of the
   * segments that are to go, since the store may have lost them or been replaced after their upload.
   */
  async #list(isUrgent: boolean, awaitedOffset: Offset = -1): Promise<void> {
    const list = async () => {
      if (this.#isClosed) return
      const { isLeader, leaderEpoch } = this.#replica
      if (isLeader && this.#listedInEpoch !== leaderEpoch) await this.#catalog.listAll()
      else await (awaitedOffset < 0 ? this.#catalog.listNew() : this.#catalog.listLocal(awaitedOffset))
      this.#listedForOffset = Math.max(this.#listedForOffset, awaitedOffset)
      this.#listedInEpoch = isLeader ? leaderEpoch : -1
      this.#listedAtMs = this.#environment.platform.clock.monotonic()
      this.#needsListing = false
    }
    await this.#tried('list', () => (isUrgent ? list() : this.#environment.chores.run(list)))
  }

  /** True if more slices are left to check. */
  #checkHistory(endOffset: Offset): Promise<boolean> {
    return this.#tried('list', async () => {
      try {
        return !this.#isClosed && (await this.#history.run(endOffset))
      } catch (error) {
        this.#listedForOffset = -1
        this.#needsListing = true
        throw error
      }
    })
  }

  /** Uploads a slice if one is due, and a state. True if it has uploaded a slice. */
  #upload(wantedOffset: Offset): Promise<boolean> {
    return this.#tried('upload', async () => {
      try {
        const hasUploaded = (await this.#uploader.isDue(wantedOffset)) && (await this.#uploader.uploadSlice())
        if (this.#isLeading) await this.#uploader.uploadState()
        if (hasUploaded && this.#isLeading) await this.#uploader.isDue(-1)
        return hasUploaded
      } catch (error) {
        this.#needsListing = true
        throw error
      }
    })
  }

  // Errors

  async #tried<T>(task: Task, work: () => Promise<T>): Promise<T> {
    try {
      const result = await work()
      this.#noteSuccess(task)
      return result
    } catch (error) {
      this.#noteError(task, error)
      throw error
    }
  }

  /** The log reports its own faults, and `#tried` those of the store. Any other error is a bug. */
  async #survived(work: () => Promise<boolean>): Promise<boolean> {
    try {
      return await work()
    } catch (error) {
      if (error instanceof RemoteStorageError || error instanceof StorageError || this.#isClosed) return false
      throw error
    }
  }

  #noteSuccess(task: Task): void {
    if (this.#errors.delete(task)) this.#logger.info({ task }, 'tiered storage works again')
  }

  #noteError(task: Task, error: unknown): void {
    if (this.#isClosed) return
    if (!this.#errors.has(task)) this.#logger.warn({ task, error: messageOf(error) }, 'tiered storage has failed')
    this.#errors.set(task, messageOf(error))
  }
}
