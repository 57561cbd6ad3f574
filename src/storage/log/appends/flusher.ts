/**
 * Tracks how safe a log's records are, and runs the syncs of the log's own segments. There are three offsets, all exclusive:
 *
 *     syncedOffset <= flushedOffset <= writtenOffset <= log end offset
 *
 * - Written records have been handed to the system. They survive the end of the process.
 * - Flushed records survive a power loss, in the segments or in the journal.
 * - Synced records are durable in the segments, so the journal may forget them.
 *
 * Acknowledgements wait for `storedOffset`. That is the flushed offset, or the written one if the topic does not wait for
 * syncs.
 *
 * A sync for each append would allow only a few hundred appends a second on a usual disk. So one sync runs at a time, and
 * appends share the next one. Say that 40 batches arrive while a sync runs, or while it waits for its turn among the other
 * logs. They cost one more sync together. A sync counts only for the log end that it saw at its start, because later bytes may
 * have missed it.
 *
 * A failed sync is never retried. The system may have dropped the unwritten pages, so a second sync could succeed without
 * storing them. The log goes offline instead, and must be recovered.
 */
import { maxTimerMs, type Offset } from '../../../foundation/base/index.ts'
import type { Timer } from '../../../foundation/platform/index.ts'
import type { DiskScheduler } from '../disk/disk-scheduler.ts'
import type { LogEnvironment } from '../environment.ts'
import type { Mutex } from '../mutex.ts'

interface Waiter {
  readonly offset: Offset
  /** True: it waits for the synced offset. False: for the stored offset. */
  readonly needsSegments: boolean
  readonly done: PromiseWithResolvers<void>
}

export interface FlushedLog {
  readonly logEndOffset: Offset
  readonly isOnline: boolean
  /** True if acknowledgements wait for a sync. */
  readonly needsSync: boolean
  /** False if background work need not yield to this log's syncs. */
  readonly isLive: boolean
  readonly disk: DiskScheduler
}

interface FlusherOptions {
  readonly log: FlushedLog
  readonly environment: LogEnvironment
  /** Held during a sync, so that nothing else changes files meanwhile, apart from appends. */
  readonly mutex: Mutex
  readonly flushedOffset: Offset
  /** Makes durable, in the segments, all that the log holds when this is called. */
  syncSegments(): Promise<void>
  /** The flushed offset or the stored offset has moved. */
  onMoved(flushedOffset: Offset): void
  /** The synced offset has moved. */
  onSynced(): void
  /** A sync failed. Its data may never reach the disk. */
  onSyncFailed(error: unknown): void
}

export class Flusher {
  readonly #options: FlusherOptions
  readonly #log: FlushedLog
  #syncedOffset: Offset
  #flushedOffset: Offset
  #writtenOffset: Offset
  #unsyncedRecords = 0
  #unsyncedBytes = 0
  /** Acknowledgements wait for the next sync. */
  #isCommitWanted: boolean = false
  #isRunning: boolean = false
  #isWanted: boolean = false
  #timer: Timer | undefined
  #waiters: Waiter[] = []
  #stopError: Error | undefined

  constructor(options: FlusherOptions) {
    this.#options = options
    this.#log = options.log
    this.#syncedOffset = options.flushedOffset
    this.#flushedOffset = options.flushedOffset
    this.#writtenOffset = options.flushedOffset
  }

  get syncedOffset(): Offset {
    return this.#syncedOffset
  }

  get flushedOffset(): Offset {
    return this.#flushedOffset
  }

  /** Bytes appended since the last sync of the segments began. */
  get unsyncedBytes(): number {
    return this.#unsyncedBytes
  }

  /** See `PartitionLog.storedOffset`. */
  get storedOffset(): Offset {
    return this.#log.needsSync ? this.#flushedOffset : this.#writtenOffset
  }

  /** `isWritten`: the segment has all batches up to `endOffset`. The caller of the append sees that without an event. */
  noteAppended(records: number, sizeBytes: number, endOffset: Offset, isWritten: boolean): void {
    this.#unsyncedRecords += records
    this.#unsyncedBytes += sizeBytes
    if (!isWritten) return
    this.#writtenOffset = endOffset
    if (this.#waiters.length > 0) this.#resolveWaiters()
  }

  /** After an append: syncs after `flushMessages` records, or `flushMs` after the first of them. */
  requestWhenDue(flushMessages: number, flushMs: number): void {
    if (this.#unsyncedRecords >= flushMessages) {
      this.request()
    } else if (this.#unsyncedRecords > 0 && flushMs <= maxTimerMs && this.#timer === undefined) {
      this.#timer = this.#options.environment.platform.timers.set(flushMs, () => {
        this.#timer = undefined
        this.request()
      })
    }
  }

  /** Syncs the segments soon. */
  request(): void {
    this.#isWanted = true
    if (this.#isRunning) return
    this.#isRunning = true
    void this.#run()
  }

  /** As `request`, for appends that wait for the sync. The disk's scheduler goes by the times of such syncs. */
  requestCommit(): void {
    if (this.#log.isLive) this.#isCommitWanted = true
    this.request()
  }

  /** Syncs the segments, and resolves when the synced offset has reached `offset`. */
  whenSynced(offset: Offset): Promise<void> {
    this.request()
    return this.#wait(offset, true)
  }

  whenStored(offset: Offset): Promise<void> {
    return this.#wait(offset, false)
  }

  #wait(offset: Offset, needsSegments: boolean): Promise<void> {
    if (this.#stopError !== undefined) return Promise.reject(this.#stopError)
    const waiter = { offset, needsSegments, done: Promise.withResolvers<void>() }
    this.#waiters.push(waiter)
    return waiter.done.promise
  }

  async #run(): Promise<void> {
    try {
      // Take the mutex first, so that waiting for it does not hold up the syncs of other logs.
      while (this.#isWanted && this.#log.isOnline) await this.#options.mutex.run(() => this.syncNow())
    } catch (error) {
      this.#options.onSyncFailed(error)
    } finally {
      this.#isRunning = false
    }
  }

  /** Syncs the segments. The caller holds the mutex, and handles a failure. */
  syncNow(): Promise<void> {
    const { scheduler, platform, metrics } = this.#options.environment
    return scheduler.run('log', async () => {
      if (!this.#log.isOnline) return
      const startedMs = platform.clock.monotonic()
      const target = this.#log.logEndOffset
      const { disk } = this.#log
      const sizeBytes = this.#unsyncedBytes
      const commit = this.#isCommitWanted ? disk.beginCommit() : undefined
      this.beginSync()
      try {
        await this.#options.syncSegments()
      } finally {
        if (commit !== undefined) disk.endCommit(commit, sizeBytes)
      }
      metrics.flushTimeUs.record((platform.clock.monotonic() - startedMs) * 1000)
      if (this.#log.isOnline) this.moveSyncedTo(target)
    })
  }

  /** A sync begins that covers all that was appended: nothing is left to ask for one. */
  beginSync(): void {
    this.#isWanted = false
    this.#isCommitWanted = false
    this.#unsyncedRecords = 0
    this.#unsyncedBytes = 0
    this.#timer?.cancel()
    this.#timer = undefined
  }

  moveSyncedTo(offset: Offset): void {
    if (offset <= this.#syncedOffset) return
    this.#syncedOffset = offset
    this.#options.onSynced()
    if (offset > this.#flushedOffset) this.moveFlushedTo(offset)
    else this.#resolveWaiters()
  }

  moveFlushedTo(offset: Offset): void {
    if (offset <= this.#flushedOffset) return
    this.#flushedOffset = offset
    if (offset > this.#writtenOffset) this.#writtenOffset = offset
    this.announce()
  }

  moveWrittenTo(offset: Offset): void {
    if (offset <= this.#writtenOffset) return
    this.#writtenOffset = offset
    this.announce()
  }

  /** Tells waiters and the listener of the offsets. The stored offset also moves when `needsSync` changes. */
  announce(): void {
    if (this.#waiters.length > 0) this.#resolveWaiters()
    this.#options.onMoved(this.#flushedOffset)
  }

  #resolveWaiters(): void {
    this.#waiters = this.#waiters.filter(({ offset, needsSegments, done }) => {
      const isDue = offset <= (needsSegments ? this.#syncedOffset : this.storedOffset)
      if (isDue) done.resolve()
      return !isDue
    })
  }

  /** The log ends at `endOffset` now. */
  truncateTo(endOffset: Offset): void {
    this.#syncedOffset = Math.min(this.#syncedOffset, endOffset)
    this.#flushedOffset = Math.min(this.#flushedOffset, endOffset)
    this.#writtenOffset = Math.min(this.#writtenOffset, endOffset)
  }

  /** Rejects all pending waits. */
  rejectWaiters(error: Error): void {
    for (const waiter of this.#waiters.splice(0)) waiter.done.reject(error)
  }

  /** The log takes no appends any more. */
  stop(error: Error): void {
    this.#stopError = error
    this.#isWanted = false
    this.#timer?.cancel()
    this.#timer = undefined
    this.rejectWaiters(error)
  }
}
