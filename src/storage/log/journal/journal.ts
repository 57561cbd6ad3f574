/**
 * The journal of one log directory and thread. One write, with one sync, stores the new batches of all its logs.
 *
 * A record is acknowledged only when it is on disk. A producer of keyed records may send a small batch to each of 500
 * partitions in one request. Syncing each partition's own segment would take 500 syncs for that request. Instead, a *commit*
 * appends all 500 batches to one journal file, and syncs that. The batches reach their segments later, in larger writes. After
 * a crash, `replay.ts` copies them there.
 *
 * The journal must not grow for ever, so it has two files. Commits fill one. A *checkpoint* switches to the other, has the logs
 * sync their segments, and then reuses the first file. If the second file fills before that is done, logs sync their own
 * segments, which slows producers down. They also do so while the disk is nearly full, and the journal's files are then
 * removed.
 *
 * An entry says "these bytes belong at this position of this segment". After a truncation, a replay of such an entry would
 * bring the removed records back. So a log first writes a *fence*, which cancels all its earlier entries.
 *
 * These invariants hold, and are asserted:
 *
 * - One commit runs at a time. So does one of: the opening, a checkpoint, the removal of the files.
 * - No commit goes to the file that is being checkpointed, because that file is about to be reused.
 * - A log is told of a durable entry only after a sync has covered that entry.
 *
 * An error in any of these steps takes the directory offline, and leaves the files for a replay. So does a log that a bug has
 * stopped before its checkpoint.
 */
import { allFinished, assert, keepHiddenClass, type Offset } from '../../../foundation/base/index.ts'
import type { Timer } from '../../../foundation/platform/index.ts'
import type { DiskScheduler } from '../disk/disk-scheduler.ts'
import type { LogEnvironment } from '../environment.ts'
import { type StorageError, storageErrorOf } from '../errors.ts'
import { CommitBuilder, type CommitPosition, noCommit, padded } from './format.ts'
import { JournalFile, removeJournalFiles } from './journal-file.ts'

const maxCommitBytes = 4 * 1024 * 1024
/** A file takes commits until it is this full. The quarter above its limit leaves time to switch files. */
const maxFilledPart = 1.25
/** A checkpoint is most urgent when the other file has filled this much further than the checkpoint has come. */
const maxLag = 0.4
/** Interval of the checks of free space and age, while there are appends or entries. */
const checkIntervalMs = 1000
/** Age of a file's first entry at which the file is checkpointed, however small it is. */
const maxEntryAgeMs = 30_000

/** Resolves with the bytes that it has synced. */
export type CheckpointStep = () => Promise<number>

/** The journal's view of a log. */
export interface JournalMember {
  readonly key: Buffer
  /** The size of a sync of the log's segments. */
  readonly unsyncedBytes: number
  /** Adds the log's new batches to `commit`, or stores them in the segment itself. False: it waits for the next commit. */
  offer(commit: OpenCommit): boolean
  /** The log's entry, which ends at `endOffset`, was written. `isDurable` is that of the entry. */
  onCommitted(endOffset: Offset, isDurable: boolean): void
  /** Returns the step after which the segments keep every promise that the log's entries have made up to this call. */
  checkpointStep(): CheckpointStep
}

/** A commit that takes entries. */
export class OpenCommit {
  readonly journal: Journal
  /** Undefined if the journal is full or out of use. */
  readonly builder: CommitBuilder | undefined
  /** Logs that wait for this commit. */
  readonly logCount: number
  readonly members: JournalMember[] = []
  /** For each member: the end offset of its entry, and whether the entry must be durable. */
  readonly endOffsets: Offset[] = []
  readonly areDurable: boolean[] = []
  isDurable: boolean = false
  /** False if it has only fences, and entries of logs that are not live. See `FlushedLog.isLive`. */
  isAwaited: boolean = false

  constructor(journal: Journal, builder: CommitBuilder | undefined, logCount: number) {
    this.journal = journal
    this.builder = builder
    this.logCount = logCount
  }

  noteEntry(member: JournalMember, endOffset: Offset, isDurable: boolean): void {
    this.members.push(member)
    this.endOffsets.push(endOffset)
    this.areDurable.push(isDurable)
    this.isDurable ||= isDurable
  }
}

keepHiddenClass(new OpenCommit({} as Journal, undefined, 0))

/** The journal's view of its directory. */
interface JournalHost {
  readonly disk: DiskScheduler
  fail(error: StorageError): void
  markJournal(hasJournal: boolean): Promise<void>
}

interface Fence {
  readonly key: Buffer
  readonly done: PromiseWithResolvers<void>
}

export class Journal {
  readonly #environment: LogEnvironment
  readonly #directory: string
  readonly #host: JournalHost
  #builder: CommitBuilder | undefined
  /** Oldest first. Commits go to `#current`; the other one is being checkpointed, or is empty. */
  #files: JournalFile[] = []
  #current: JournalFile | undefined
  #openedCount = 0
  #lastSynced: CommitPosition = noCommit
  /** Logs with entries in the current file, and in the file that is being checkpointed. */
  #members = new Set<JournalMember>()
  #sealedMembers = new Set<JournalMember>()
  #firstEntryMs = 0
  #waiting: JournalMember[] = []
  #fences: Fence[] = []
  #isScheduled: boolean = false
  #committing: Promise<void> | undefined
  #maintaining: Promise<void> | undefined
  #removing: Promise<void> | undefined
  #timer: Timer | undefined
  #isUsable: boolean = false
  #isStopped: boolean = false
  #error: StorageError | undefined

  constructor(environment: LogEnvironment, directory: string, host: JournalHost) {
    this.#environment = environment
    this.#directory = directory
    this.#host = host
    this.#isStopped = environment.platform.files.isVolatile || host.disk.route.mode === 'never'
  }

  /** False before the first appends, and while the disk is nearly full. Logs then write and sync their own segments. */
  get isUsable(): boolean {
    return this.#isUsable
  }

  /** A log could have used the journal. Opens it in the background, if there is space. */
  noteWanted(): void {
    if (this.#timer === undefined && this.#maintaining === undefined) this.#maintain(() => this.#check())
  }

  /** Calls `member.offer` for the next commit. Only while the journal is usable. */
  enqueue(member: JournalMember): void {
    assert(this.#isUsable, 'only a usable journal takes entries')
    this.#waiting.push(member)
    this.#schedule()
  }

  /** True if a replay could apply entries of the log. */
  hasEntriesOf(member: JournalMember): boolean {
    return this.#members.has(member) || this.#sealedMembers.has(member)
  }

  /** Checkpoints no longer wait for the log. It was synced, or is being deleted. `fence` must follow. */
  forget(member: JournalMember): void {
    this.#members.delete(member)
    this.#sealedMembers.delete(member)
  }

  /** Cancels the log's entries, durably. Throws `StorageError`. */
  fence(member: JournalMember): Promise<void> {
    if (this.#error !== undefined) return Promise.reject(this.#error)
    if (this.#current === undefined) return this.#removing ?? Promise.resolve()
    const fence = { key: member.key, done: Promise.withResolvers<void>() }
    this.#fences.push(fence)
    this.#schedule()
    return fence.done.promise
  }

  /** The directory went offline. */
  fail(error: StorageError): void {
    this.#error ??= error
    this.#stop()
    for (const { done } of this.#fences.splice(0)) done.reject(error)
  }

  /** Removes the files if the logs have stored everything. Otherwise the files stay for a replay. Never rejects. */
  async close(): Promise<void> {
    this.#stop()
    await this.#maintaining
    if (this.#error === undefined && this.#current !== undefined) await this.#retire().catch(this.#onError)
    await this.#committed()
    for (const file of this.#files) await file.close()
  }

  #stop(): void {
    this.#isStopped = true
    this.#isUsable = false
    this.#timer?.cancel()
  }

  readonly #onError = (error: unknown): void => {
    const failure = storageErrorOf(error, this.#directory)
    this.fail(failure)
    this.#host.fail(failure)
  }

  // Commits

  #schedule(): void {
    if (this.#isScheduled || this.#committing !== undefined) return
    this.#isScheduled = true
    this.#environment.platform.timers.defer(this.#onEndOfTurn)
  }

  readonly #onEndOfTurn = (): void => {
    this.#isScheduled = false
    this.#commit()
  }

  #commit(): void {
    if (this.#committing !== undefined || this.#error !== undefined) return
    const fences: Fence[] = []
    try {
      const commit = this.#build(fences)
      if (this.#waiting.length > 0 || this.#fences.length > 0) this.#schedule()
      const file = this.#current
      if (file === undefined || this.#builder === undefined || this.#builder.isEmpty) return
      const { position } = file
      const bytes = this.#builder.finish(file.salt, position, this.#lastSynced)
      this.#environment.metrics.journalBytes.value += bytes.length
      if (commit.isDurable) {
        this.#committing = this.#writeDurably(file, bytes, commit, fences).catch(this.#onError)
      } else {
        file.append(bytes)
        notify(commit, false)
      }
      if (this.#isCheckpointDue) this.#maintain(() => this.#checkpoint())
      else if (this.#timer === undefined) this.#checkLater()
    } catch (error) {
      this.#fences.push(...fences)
      this.#onError(error)
    }
  }

  /** Fills the builder. Moves the fences that fit into `fences`. */
  #build(fences: Fence[]): OpenCommit {
    const builder = this.#builder
    const waiting = this.#waiting
    this.#waiting = []
    const hasSpace = this.#isUsable && this.#filledPart < maxFilledPart
    const commit = new OpenCommit(this, hasSpace ? builder : undefined, waiting.length)
    for (const fence of this.#fences) {
      if (builder?.hasSpaceFor(fence.key, 0) !== true) break
      builder.addFence(fence.key)
      fences.push(fence)
      commit.isDurable = true
    }
    if (fences.length > 0) this.#fences = this.#fences.slice(fences.length)
    for (const member of waiting) if (!member.offer(commit)) this.#waiting.push(member)
    if (this.#members.size === 0) this.#firstEntryMs = this.#environment.platform.clock.monotonic()
    for (const member of commit.members) this.#members.add(member)
    return commit
  }

  async #writeDurably(file: JournalFile, bytes: Buffer, commit: OpenCommit, fences: readonly Fence[]): Promise<void> {
    assert(this.#committing === undefined, 'one commit runs at a time')
    const { platform, metrics, scheduler } = this.#environment
    const startedMs = platform.clock.monotonic()
    const sync = scheduler.watch?.begin()
    const { disk } = this.#host
    const running = commit.isAwaited ? disk.beginCommit() : undefined
    const { position } = file
    try {
      await file.appendDurably(bytes)
      if (this.#error !== undefined) throw this.#error
    } catch (error) {
      this.#committing = undefined
      this.#fences.push(...fences)
      this.#onError(error)
      return
    } finally {
      if (sync !== undefined) scheduler.watch?.end(sync)
      if (running !== undefined) disk.endCommit(running, bytes.length)
    }
    metrics.flushTimeUs.record((platform.clock.monotonic() - startedMs) * 1000)
    this.#lastSynced = { fileNumber: file.number, position }
    this.#committing = undefined
    // The disk works on the next commit while the responses of this one are sent.
    if (this.#waiting.length > 0 || this.#fences.length > 0) this.#commit()
    for (const { done } of fences) done.resolve()
    notify(commit, true)
  }

  /** Resolves when no commit runs and no fence waits. Only while the journal takes no entries. */
  async #committed(): Promise<void> {
    while (this.#committing !== undefined || this.#fences.length > 0) {
      this.#commit()
      await this.#committing
    }
  }

  // Opening, checkpoints and removal

  get #isCheckpointDue(): boolean {
    const { bytesPerLog, minFileBytes, maxFileBytes } = this.#environment.journalLimits
    const dueBytes = Math.min(maxFileBytes, Math.max(minFileBytes, this.#members.size * bytesPerLog))
    return this.#current !== undefined && this.#current.position >= dueBytes
  }

  #maintain(work: () => Promise<void>): void {
    if (this.#maintaining !== undefined || this.#isStopped) return
    this.#maintaining = work()
      .catch(this.#onError)
      .then(() => {
        this.#maintaining = undefined
        if (this.#isCheckpointDue) this.#maintain(() => this.#checkpoint())
        // While the journal is closed, the timer keeps `noteWanted` from measuring the disk at every append.
        if (this.#timer === undefined && (this.#members.size > 0 || !this.#isUsable)) this.#checkLater()
      })
  }

  #checkLater(): void {
    if (this.#isStopped) return
    this.#timer = this.#environment.platform.timers.set(checkIntervalMs, () => {
      this.#timer = undefined
      if (!this.#isUsable) return
      if (this.#sealedMembers.size === 0) return this.#maintain(() => this.#check())
      // A checkpoint that yields to the commits may take long, and the disk may fill meanwhile.
      void this.#hasSpace()
      this.#checkLater()
    })
  }

  async #check(): Promise<void> {
    const hasSpace = await this.#hasSpace()
    if (this.#isStopped) return
    if (this.#current === undefined) {
      if (hasSpace) await this.#open()
    } else if (!hasSpace) {
      await this.#retire()
    } else if (this.#members.size > 0) {
      const ageMs = this.#environment.platform.clock.monotonic() - this.#firstEntryMs
      if (ageMs >= maxEntryAgeMs) await this.#checkpoint()
    }
  }

  async #hasSpace(): Promise<boolean> {
    const { platform, logger, journalLimits } = this.#environment
    // A file system that can't tell its space gets no journal.
    const { freeBytes } = await platform.files.space(this.#directory).catch(() => ({ freeBytes: 0 }))
    const ownBytes = this.#files.reduce((sum, file) => sum + file.sizeBytes, 0)
    const isShort = freeBytes + ownBytes < journalLimits.minFreeBytes
    if (isShort && !this.#host.disk.route.isShortOfSpace) {
      const fields = { directory: this.#directory, freeBytes, minFreeBytes: journalLimits.minFreeBytes }
      logger.info(fields, 'journal is off because the disk has little free space: each partition syncs its own segment')
    }
    this.#host.disk.route.isShortOfSpace = isShort
    return !isShort
  }

  async #open(): Promise<void> {
    const { platform, journalLimits } = this.#environment
    const commitBytes = Math.min(maxCommitBytes, padded(journalLimits.maxFileBytes))
    this.#builder ??= new CommitBuilder(platform.files.allocateAligned(commitBytes))
    for (let i = 0; i < 2; i++) this.#files.push(await JournalFile.open(platform, this.#directory, this.#nextNumber()))
    // After the files, because a start takes a mark without both files for a lost journal. They are empty until then.
    await this.#host.markJournal(true)
    this.#current = this.#files[0]
    this.#lastSynced = noCommit
    this.#isUsable = !this.#isStopped
  }

  /** Threads take numbers in turn; see `ownsJournalFile`. */
  #nextNumber(): number {
    const { index = 0, count = 1 } = this.#environment.share ?? {}
    return 1 + index + count * this.#openedCount++
  }

  async #checkpoint(): Promise<void> {
    const [sealed, next] = this.#files as [JournalFile, JournalFile]
    assert(sealed === this.#current && this.#sealedMembers.size === 0, 'one checkpoint runs at a time')
    this.#current = next
    this.#sealedMembers = this.#members
    this.#members = new Set()
    if (this.#timer === undefined) this.#checkLater()
    await this.#committing
    const { position } = sealed
    await this.#checkpointLogs(this.#sealedMembers)
    assert(sealed.position === position, 'a file takes no commits during its checkpoint')
    await sealed.close()
    const reused = await JournalFile.open(this.#environment.platform, this.#directory, this.#nextNumber(), sealed)
    this.#files = [next, reused]
    this.#sealedMembers = new Set()
    this.#environment.metrics.journalCheckpoints.value++
    // Checkpoints may follow each other for as long as the load lasts, and then no other check runs.
    if (!this.#isStopped && !(await this.#hasSpace())) await this.#retire()
  }

  async #checkpointLogs(members: ReadonlySet<JournalMember>): Promise<void> {
    const memberCount = members.size
    let doneCount = 0
    const lagNow = () => this.#lagAt(doneCount / memberCount)
    const user = {
      use: 'checkpoint' as const,
      limit: maxLag,
      get backlog() {
        return lagNow()
      },
    }
    const checkpoint = async (member: JournalMember): Promise<void> => {
      const step = member.checkpointStep()
      const turn = await this.#host.disk.turn(user, () => member.unsyncedBytes)
      let sizeBytes = 0
      try {
        if (this.#error === undefined) sizeBytes = await step()
      } catch (error) {
        if (members.has(member)) throw error
      } finally {
        doneCount++
        turn.end(sizeBytes)
      }
    }
    await allFinished([...members].map(checkpoint))
    if (this.#error !== undefined) throw this.#error
  }

  /** A checkpoint must end before the other file is full. So it keeps pace with that file, and producers slow down evenly. */
  #lagAt(donePart: number): number {
    const isOverdue = !this.#isUsable || this.#host.disk.route.isShortOfSpace || this.#filledPart >= 1
    return isOverdue ? maxLag : this.#filledPart - donePart
  }

  get #filledPart(): number {
    return this.#current!.position / this.#environment.journalLimits.maxFileBytes
  }

  /** Takes the journal out of use, and removes its files. */
  async #retire(): Promise<void> {
    this.#isUsable = false
    await this.#checkpointLogs(this.#members)
    while (this.#committing !== undefined || this.#fences.length > 0) await this.#committed()
    if (this.#error !== undefined) throw this.#error
    this.#current = undefined
    this.#removing = this.#removeFiles()
    await this.#removing
    this.#removing = undefined
  }

  async #removeFiles(): Promise<void> {
    assert(this.#committing === undefined && this.#fences.length === 0, 'a journal is removed only when it is idle')
    for (const file of this.#files) await file.close()
    const names = this.#files.map(({ name }) => name)
    await removeJournalFiles(this.#environment, this.#directory, names)
    this.#files = []
    this.#members.clear()
    await this.#host.markJournal(false)
  }
}

function notify({ members, endOffsets, areDurable }: OpenCommit, isSynced: boolean): void {
  for (let i = 0; i < members.length; i++) {
    assert(isSynced || !areDurable[i], 'a log is told of a durable entry only after a sync')
    members[i]!.onCommitted(endOffsets[i]!, areDurable[i]!)
  }
}
