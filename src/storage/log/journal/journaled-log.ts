/**
 * One log's use of its directory's journal. For each commit it chooses between an entry in the journal and the log's own
 * segment.
 *
 * Sending everything through the journal would be simpler, but the journal writes each byte twice. That pays for a batch of 200
 * bytes, which shares one sync with hundreds of others. For a batch of 1 MB it would only halve the disk's throughput. So large
 * appends sync their own segment. `disk/commit-route.ts` sets the size from which they do.
 *
 * The two ways must add up to a log without holes. Say that a sync has covered the active segment up to byte 4,000, and the
 * segment now ends at 4,600. The next durable entry holds exactly the bytes from 4,000 to 4,600. A replay can then rebuild the
 * segment from what was synced, plus the entries in their order.
 *
 * That needs a segment which a sync has covered before, with its name. So a log's first append, and the first after a roll,
 * sync the segment directly. In return, a replay never has to create a file: if a segment is missing, it was deleted on
 * purpose.
 *
 * All that is for logs whose acknowledgements wait for a sync. For the others, an entry saves only a write. They use the
 * journal for small appends, and only when at least four logs share the commit.
 *
 * Any other change of the files, such as a truncation or a compaction, must run inside `fenced`, or a replay could undo it.
 */
import { assert, type Offset } from '../../../foundation/base/index.ts'
import type { FlushedLog, Flusher } from '../appends/flusher.ts'
import type { LogEnvironment } from '../environment.ts'
import type { LogHealth } from '../log-health.ts'
import type { Segment } from '../segments/segment.ts'
import type { SegmentStore } from '../segments/segment-store.ts'
import type { CheckpointStep, Journal, JournalMember, OpenCommit } from './journal.ts'
import type { LogWithBytesBehind } from './write-behind.ts'

/** Without a sync, a commit saves work only if it replaces at least this many writes. */
const minLogsPerUnsyncedCommit = 4
/** A log writes at once when this much is behind: a larger write is no cheaper for each byte. */
const maxBehindBytes = 1024 * 1024
/** A shorter write costs the event loop less than handing it to the thread pool. */
const maxBlockingWriteBytes = 64 * 1024
/** A commit may wait behind a whole sync of a log. So a log syncs at the first size, and most urgently at the second. */
const flushBytes = 2 * 1024 * 1024
const urgentFlushBytes = 6 * 1024 * 1024
/**
 * The weight of a log's earlier syncs beside its last one. Keyed batches arrive at random, so one sync may be small by chance.
 * A log that returned to the journal for that would stay there, because quick commits keep its entries small.
 */
const syncMemory = 0.8

export class JournaledLog implements JournalMember, LogWithBytesBehind {
  readonly key: Buffer
  readonly #log: FlushedLog
  readonly #environment: LogEnvironment
  readonly #store: SegmentStore
  readonly #flusher: Flusher
  readonly #health: LogHealth
  #journal: Journal
  /** The segment whose name is durable, and its position up to which a sync or a durable entry covers it. */
  #durableSegment: Segment | undefined
  #durablePosition = 0
  /** The size of the syncs since the last durable entry. It rises at once, and falls by `syncMemory`. */
  #recentSyncBytes = 0
  /** The segment of the last entry, durable or not, and the position where that entry ends. */
  #enteredSegment: Segment | undefined
  #enteredPosition = 0
  /** End offset of the last durable entry. A checkpoint syncs up to here. */
  #promisedOffset: Offset = 0
  #isWaiting: boolean = false
  #isQueuedToWrite: boolean = false
  #isFlushing: boolean = false
  #isFenced: boolean = false

  constructor(options: {
    readonly key: Buffer
    readonly log: FlushedLog
    readonly environment: LogEnvironment
    readonly journal: Journal
    readonly store: SegmentStore
    readonly flusher: Flusher
    readonly health: LogHealth
  }) {
    this.key = options.key
    this.#log = options.log
    this.#environment = options.environment
    this.#journal = options.journal
    this.#store = options.store
    this.#flusher = options.flusher
    this.#health = options.health
    // Loading has synced a segment with batches, and its name.
    const loaded = options.store.segments.at(-1)
    if (loaded !== undefined && loaded.sizeBytes > 0) this.noteSynced(loaded, loaded.sizeBytes)
  }

  get unsyncedBytes(): number {
    return this.#flusher.unsyncedBytes
  }

  /** True if an append may stay in memory. */
  get mayWriteBehind(): boolean {
    return this.#journal.isUsable && !this.#isFenced
  }

  /**
   * True if an append must not open the segment. On a node with more logs than open files, a burst over all of them
   * would wait for thousands of opens and syncs. The journal alone stores such batches at first.
   */
  get staysClosed(): boolean {
    return this.#environment.handles.isFull && this.#log.needsSync
  }

  /** Has the appends so far stored: synced if the log needs that, and otherwise handed to the system. */
  store(): void {
    if (this.#isWaiting) return
    if (this.mayWriteBehind) {
      this.#isWaiting = true
      this.#journal.enqueue(this)
      return
    }
    // The first record of a partition should not wait for the files of a journal.
    if (this.#durableSegment !== undefined || !this.#log.needsSync) this.#journal.noteWanted()
    this.#storeDirectly()
  }

  /** A batch was appended in memory only. */
  noteBehind(): void {
    if (this.#isQueuedToWrite) return
    this.#isQueuedToWrite = true
    this.#environment.writeBehind.add(this, this.#store.active.log.needsHandle)
  }

  /** A sync has covered `segment` up to `position`, with its name and all segments before it. */
  noteSynced(segment: Segment, position: number): void {
    const isSame = segment === this.#durableSegment
    const sizeBytes = isSame ? Math.max(0, position - this.#durablePosition) : 0
    this.#recentSyncBytes = Math.max(sizeBytes, syncMemory * this.#recentSyncBytes + (1 - syncMemory) * sizeBytes)
    this.#durablePosition = isSame ? Math.max(position, this.#durablePosition) : position
    this.#durableSegment = segment
  }

  offer(commit: OpenCommit): boolean {
    this.#isWaiting = false
    const { builder } = commit
    const { needsSync, isOnline } = this.#log
    if (!isOnline) return true
    const sizeBytes = this.#isFenced || commit.journal !== this.#journal ? -1 : this.#newBytes(needsSync)
    if (sizeBytes === 0 && needsSync) return true
    if (builder === undefined || sizeBytes <= 0 || this.#isCheaperDirectly(sizeBytes, needsSync, commit.logCount)) {
      this.#storeDirectly()
      return true
    }
    if (!builder.hasSpaceFor(this.key, sizeBytes)) {
      this.#isWaiting = true
      return false
    }
    const { active } = this.#store
    const position = active.sizeBytes - sizeBytes
    assert(position >= 0, 'a journal entry lies within its segment')
    assert(!this.#isFenced, 'a log has no entry while its files are changed')
    const continuesSync = active === this.#durableSegment && position === this.#durablePosition
    assert(continuesSync || !needsSync, 'a durable entry begins where the durable bytes end')
    active.log.copyEnd(
      builder.buffer,
      builder.add(this.key, active.baseOffset, position, sizeBytes),
      position,
      sizeBytes,
    )
    commit.noteEntry(this, this.#log.logEndOffset, needsSync)
    this.#enteredSegment = active
    this.#enteredPosition = active.sizeBytes
    if (needsSync) {
      commit.isAwaited ||= this.#log.isLive
      this.#durablePosition = active.sizeBytes
      this.#recentSyncBytes = 0
      this.#promisedOffset = this.#log.logEndOffset
    }
    if (active.log.behindBytes >= maxBehindBytes && !active.log.isWriting) void this.#writeOrSync()
    this.#flushIfLarge()
    return true
  }

  /** Bytes at the end of the active segment that an entry must hold; -1 if only a sync of the segments will do. */
  #newBytes(needsSync: boolean): number {
    const { active } = this.#store
    if (needsSync) return active === this.#durableSegment ? active.sizeBytes - this.#durablePosition : -1
    const entered = active === this.#enteredSegment ? this.#enteredPosition : 0
    return Math.min(active.log.behindBytes, active.sizeBytes - entered)
  }

  /** An entry writes its bytes a second time, which pays only for small ones. */
  #isCheaperDirectly(sizeBytes: number, needsSync: boolean, logCount: number): boolean {
    const { directWriteBytes } = this.#environment.journalLimits
    if (!needsSync) return sizeBytes >= directWriteBytes || logCount < minLogsPerUnsyncedCommit
    const hasBytesBehind = this.#store.active.log.behindBytes > 0
    return this.#log.disk.route.choosesOwnSync(sizeBytes, this.#recentSyncBytes, hasBytesBehind, logCount)
  }

  #storeDirectly(): void {
    if (this.#log.needsSync) {
      if (this.#flusher.flushedOffset < this.#log.logEndOffset) this.#flusher.requestCommit()
      return
    }
    this.#flushIfLarge()
    const file = this.#store.segments.at(-1)?.log
    if (file !== undefined && (file.behindBytes > maxBlockingWriteBytes || file.needsHandle)) {
      void this.#writeOrSync()
      return
    }
    try {
      file?.writeBehindSync()
    } catch (error) {
      this.#health.fail(error)
      return
    }
    this.#flusher.moveWrittenTo(this.#log.logEndOffset)
  }

  /** Without commits on the disk nobody would wait behind a large sync, so a log without syncs keeps its speed. */
  #flushIfLarge(): void {
    const flusher = this.#flusher
    const { disk } = this.#log
    if (flusher.unsyncedBytes < flushBytes || this.#isFlushing || !disk.hasCommits) return
    this.#isFlushing = true
    const user = {
      use: 'flush' as const,
      limit: urgentFlushBytes - flushBytes,
      get backlog() {
        return flusher.unsyncedBytes - flushBytes
      },
    }
    void disk
      .turn(user, () => flusher.unsyncedBytes)
      .then(async (turn) => {
        const { unsyncedBytes } = flusher
        const isDue = unsyncedBytes >= flushBytes && flusher.syncedOffset < this.#log.logEndOffset
        // The flusher reports a failure.
        if (isDue) await flusher.whenSynced(this.#log.logEndOffset).catch(() => {})
        this.#isFlushing = false
        turn.end(isDue ? unsyncedBytes : 0)
      })
  }

  onCommitted(endOffset: Offset, isDurable: boolean): void {
    if (!this.#log.isOnline) return
    if (isDurable) this.#flusher.moveFlushedTo(endOffset)
    else this.#flusher.moveWrittenTo(endOffset)
  }

  writeBehind(): Promise<void> {
    this.#isQueuedToWrite = false
    return this.#writeOrSync()
  }

  /**
   * If no more files may stay open, the write is part of a sync, whose failure the flusher reports. Not under the log's
   * mutex, which the sync needs.
   */
  #writeOrSync(): Promise<void> {
    const needsHandle = this.#store.segments.at(-1)?.log.needsHandle === true
    if (!needsHandle || !this.#environment.handles.wouldForceSync) return this.#write()
    return this.#flusher.whenSynced(this.#log.logEndOffset).catch(() => {})
  }

  async #write(): Promise<void> {
    const file = this.#store.segments.at(-1)?.log
    if (file === undefined || file.behindBytes === 0 || !this.#log.isOnline) return
    const endOffset = this.#log.logEndOffset
    try {
      await file.writeBehind()
    } catch (error) {
      this.#health.fail(error)
      return
    }
    if (this.#log.isOnline && !this.#log.needsSync) this.#flusher.moveWrittenTo(endOffset)
  }

  checkpointStep(): CheckpointStep {
    const promisedOffset = this.#promisedOffset
    return async () => {
      const flusher = this.#flusher
      // A truncation may have lowered the promise meanwhile.
      const offset = Math.min(promisedOffset, this.#promisedOffset)
      const sizeBytes = flusher.syncedOffset < offset ? flusher.unsyncedBytes : 0
      if (flusher.syncedOffset < offset) await flusher.whenSynced(offset)
      // The bytes behind a closed segment came after that sync.
      const entered = this.#enteredSegment
      if (entered === this.#store.segments.at(-1) && entered?.log.isOpen) await entered.log.writeBehind()
      return sizeBytes
    }
  }

  /**
   * Runs `work`, which changes the log's files in another way than by appends, while no entry of the log counts. A replay
   * would undo such a change. The caller holds the log's mutex. Throws `StorageError` or `FileError`.
   */
  async fenced<T>(work: () => Promise<T>): Promise<T> {
    this.#isFenced = true
    try {
      await this.#cancelEntries()
      return await work()
    } finally {
      this.#isFenced = false
    }
  }

  async #cancelEntries(): Promise<void> {
    const journal = this.#journal
    if (journal.hasEntriesOf(this)) {
      await this.#flusher.syncNow()
      this.#health.requireOnline() // an offline log skips the sync
      journal.forget(this)
      await journal.fence(this)
    } else {
      await this.#write()
      this.#health.requireOnline()
    }
    this.#promisedOffset = 0
    this.#enteredSegment = undefined
  }

  /** See `LocalLog.leaveJournal`. */
  leave(): () => Promise<void> {
    const journal = this.#journal
    const hasEntries = journal.hasEntriesOf(this)
    journal.forget(this)
    return () => (hasEntries ? journal.fence(this) : Promise.resolve())
  }

  /** The active segment was truncated or has moved, so its positions must be learned again from a sync. Only within `fenced`. */
  reset(journal: Journal = this.#journal): void {
    this.#journal = journal
    this.#durableSegment = undefined
  }
}
