import { basename, join, sep } from 'node:path'
import { type BrokerEpoch, forEachBounded, partitionName, type Uuid } from '../../../foundation/base/index.ts'
import type { TopicConfig } from '../../../foundation/config/index.ts'
import { FileError, isOutOfFiles, replaceFile } from '../../../foundation/platform/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'
import type { DiskScheduler } from '../disk/disk-scheduler.ts'
import type { LogEnvironment, LogHost } from '../environment.ts'
import {
  DamagedLogError,
  DamagedSegmentError,
  RemovedFilesError,
  RemovedSegmentsError,
  type StorageError,
  soundEndOf,
  storageErrorOf,
  unlessRemoved,
} from '../errors.ts'
import { transactionsAtCut } from '../integrity/cut-transactions.ts'
import { readInspectedLog } from '../integrity/evidence.ts'
import { countSegments } from '../integrity/removed-segments.ts'
import type { SoundEnd } from '../integrity/segment-check.ts'
import { SyncNotes } from '../integrity/sync-notes.ts'
import { Journal } from '../journal/journal.ts'
import { replayJournal } from '../journal/replay.ts'
import type { LocalLog } from '../local-log.ts'
import { type DirectoryFiles, ownsEntry, ownsJournalFile } from '../log-share.ts'
import { parsePartitionName } from '../own-files.ts'
import { DirectoryRemover } from '../removal/directory-remover.ts'
import { admit, type RemovalTarget, type ReplicaRemoval } from '../removal/removal.ts'
import type { StrayReason } from '../removal/stray-logs.ts'
import { PartitionFiles, segmentFileName } from '../segments/partition-files.ts'
import { tieringMarkerFile } from '../tiering/tiering-marker.ts'
import { Checkpoints } from './checkpoints.ts'
import { brokerEpochOf, directoryFiles } from './directory-files.ts'
import { hintOf, Loader, maxConcurrentLogs } from './loader.ts'
import { MoveNotes } from './moving/move-notes.ts'
import { type Assignment, type CutTransaction, type Marks, ReplicaMarks } from './replica-marks.ts'
import { type FaultyReplica, type OpenReplica, Replicas, type ReplicaView } from './replicas.ts'
import { StrayDirectories } from './stray-directories.ts'

/** Above this many logs, the syncs of their small files would take most of a shutdown. */
const manyLogs = 200

interface LogDirectoryOptions {
  readonly environment: LogEnvironment
  readonly path: string
  readonly clusterId: string
  readonly directoryId: Uuid
  /** Config for the partitions found on disk. */
  readonly defaultConfig: TopicConfig
  onOffline(error: StorageError): void
  readonly onDamage: LogHost['onDamage']
}

/**
 * One log directory, with the replicas in it. With several threads, each has one for its own replicas. It is online until
 * a write or sync fails, and then offline with all its logs. If the disk is only full, they can be read, and `reopen`
 * replaces them with new logs. `docs/internals/data-directory.md` lists the files.
 *
 * Invariant: a directory that is online again is in the same state as one that never failed. Replicas are deleted, trimmed
 * and moved away while their checkpoints can't be written, so `reopen` stores every checkpoint before the directory is online.
 */
export class LogDirectory implements LogHost {
  readonly path: string
  readonly directoryId: Uuid
  readonly disk: DiskScheduler
  readonly files: DirectoryFiles
  readonly checkpoints: Checkpoints
  readonly marks: ReplicaMarks
  readonly notes: MoveNotes
  readonly syncNotes: SyncNotes
  readonly remover: DirectoryRemover
  readonly strays: StrayDirectories
  readonly onDamage: LogHost['onDamage']
  readonly #environment: LogEnvironment
  readonly #logger: Logger
  readonly #clusterId: string
  readonly #onOffline: (error: StorageError) => void
  readonly #replicas = new Replicas()
  readonly #loader: Loader
  #journal: Journal
  #error: StorageError | undefined
  #isIntact = false
  #isMarkedIntact = false
  /** Set while `reopen` runs. */
  #reopening: PromiseWithResolvers<void> | undefined
  /** True during the last step of `reopen`, which writes although the directory is still offline. */
  #isSavingState = false
  /** The deletions that are changing files. They never reject. */
  readonly #deletions = new Set<Promise<unknown>>()
  /** Partitions whose deletion has failed, so their directories may still be there. `reopen` removes those. */
  readonly #undeleted = new Set<string>()
  #needsRestart = false
  #cleanMarker: string | undefined

  constructor(options: LogDirectoryOptions) {
    const { environment, path, directoryId, defaultConfig, onOffline, onDamage } = options
    this.#clusterId = options.clusterId
    this.#environment = environment
    this.path = path
    this.directoryId = directoryId
    this.#onOffline = onOffline
    this.onDamage = onDamage
    const logger = environment.logger.child({ directory: path })
    const files = environment.share?.filesOf(path) ?? directoryFiles(environment, path)
    const guard = (write: () => Promise<void>, file = path) =>
      this.#write(write, file, this.isFull || this.#isSavingState)
    this.#logger = logger
    this.disk = environment.diskOf(path)
    this.files = files
    this.syncNotes = new SyncNotes(environment, path)
    this.marks = new ReplicaMarks(files, environment.platform.timers, (write) =>
      this.#loader.isLoading ? write() : guard(write),
    )
    const { marks, syncNotes } = this
    this.checkpoints = new Checkpoints({ environment, path, files, replicas: this.#replicas, marks, syncNotes, guard })
    this.#journal = this.#newJournal()
    this.notes = new MoveNotes(files, (write) => this.#write(write, path, this.#isSavingState))
    this.remover = new DirectoryRemover(environment, logger, this)
    this.strays = new StrayDirectories(environment, logger, path)
    this.#loader = new Loader({ environment, logger, directory: this, replicas: this.#replicas, defaultConfig })
  }

  #newJournal(): Journal {
    return new Journal(this.#environment, this.path, {
      disk: this.disk,
      fail: (error) => this.fail(error),
      markJournal: (hasJournal) => this.files.markJournal(hasJournal),
    })
  }

  get replicas(): ReplicaView {
    return this.#replicas
  }

  get journal(): Journal {
    return this.#journal
  }

  /** The reason why the directory is offline; undefined if it is online. */
  get error(): StorageError | undefined {
    return this.#error
  }

  get isOnline(): boolean {
    return this.#error === undefined
  }

  /** See `DirectoryIntegrity`. */
  get isIntact(): boolean {
    return this.#isIntact
  }

  /** Broker epoch of the previous run, if it shut down cleanly and recorded one; null otherwise. */
  get cleanBrokerEpoch(): BrokerEpoch | null {
    return brokerEpochOf(this.#cleanMarker)
  }

  /** Loads every partition. A damaged one is logged and stays faulty. Throws if the disk can't be read. */
  async load(): Promise<void> {
    const { platform, share, repairsItself } = this.#environment
    const { marks } = this
    const isOwn = (name: string) => ownsEntry(share, name)
    const { marker, isIntact, hasLostMarks } = await this.files.open(repairsItself)
    const isClean = marker !== undefined
    this.#isIntact = isIntact
    this.#cleanMarker = marker
    const [stored] = await Promise.all([
      this.checkpoints.read(),
      this.notes.read(platform.files, this.path, isOwn),
      marks.read(platform.files, this.path, isOwn),
    ])
    if (!isClean) for (const name of marks.names()) if (marks.get(name).isUnsynced) marks.doubt(name, 'unsynced')
    await this.#loader.start(isClean, stored, hasLostMarks)
    if (isClean) await this.files.markInUse()
    await this.checkpoints.correct(stored)
    const partitions = this.#replicas.logs().length
    if (partitions > 0) this.#logger.info({ partitions, clean: isClean }, 'logs loaded')
  }

  /** Stores the marks, and the promise that they name every replica in doubt. */
  async markIntact(): Promise<void> {
    // The next start takes a missing file of log starts for a lost one.
    if (!this.#isMarkedIntact && this.#environment.isInCluster) await this.checkpoints.logStarts.run()
    await this.marks.save(!this.#isMarkedIntact)
    if (!this.#isMarkedIntact) await this.guard(() => this.files.markIntact(true))
    this.#isIntact = this.#isMarkedIntact = true
  }

  markInDoubt(): Promise<void> {
    this.#isIntact = this.#isMarkedIntact = false
    return this.files.markIntact(false)
  }

  // Replicas

  create(name: string, topicId: Uuid, config: TopicConfig): OpenReplica {
    return this.#loader.create(name, topicId, config)
  }

  /** Tries again to load a faulty replica. */
  reload(name: string): Promise<void> {
    return this.#loader.reload(name)
  }

  /** Takes an open log out of use, and keeps its files. Any move of it must have ended. Throws `StorageError`. */
  async quarantine(name: string, cause: 'damaged' | 'outdated', error: StorageError): Promise<void> {
    const log = this.#replicas.log(name)!
    const damagedSegment = error instanceof DamagedSegmentError ? Number.parseInt(basename(error.path), 10) : undefined
    if (cause === 'damaged') {
      this.marks.doubt(name, 'damaged')
      this.marks.checkFrom(name, damagedSegment)
      await this.marks.save()
      // A replay of its journal entries would undo the repair. A truncation that took the log offline has cancelled them.
      const close = () => log.withFiles(() => log.withoutJournal(async () => log.goOffline(error)))
      await log.withoutCleaning(close).catch((cause: unknown) => {
        if (log.isOnline) throw cause
      })
      if (this.#error !== undefined) throw this.#error
    }
    const hint = hintOf(log)
    this.#replicas.quarantine(name, cause, error)
    await log.abandon()
    if (damagedSegment === undefined) return
    // A read knows only the damaged byte. A load finds the last sound batch.
    await this.guard(() => this.#loader.reload(name, hint))
    const loaded = this.#replicas.log(name)
    if (loaded === undefined) return
    // The load succeeded, but the replica is already marked damaged, so repair it anyway.
    const { baseOffset: segment, sizeBytes: position, endOffset } = loaded.segments.at(-1)!
    const end = { segment, position, endOffset, leaderEpoch: loaded.epochForOffset(endOffset - 1) }
    this.#replicas.quarantine(name, cause, new DamagedLogError(error.message, error.path, end))
    await loaded.abandon()
  }

  /**
   * Cuts a damaged replica after its last sound batch, lowers its checkpoints to there, and loads the rest. Returns 'no-room'
   * if the copy of the cut records doesn't fit. The replica then stays damaged, and the directory online.
   */
  async repair(name: string, isEligible: boolean): Promise<'no-room' | undefined> {
    const fault = this.#replicas.fault(name)!
    const end = soundEndOf(fault.error)
    const endOffset = end?.endOffset ?? -1
    if (!admit(this.#environment, targetOf(name, fault), { cause: 'repair', offset: endOffset, isEligible }))
      return undefined
    const offsets = {
      recoveryPoint: end?.segment ?? -1,
      highWatermark: Math.min(fault.offsets.highWatermark, endOffset),
      cleanedOffset: Math.min(fault.offsets.cleanedOffset, endOffset),
      logStartToStore: end === undefined ? -1 : fault.offsets.logStartToStore,
      isLogStartUnverified: fault.offsets.isLogStartUnverified,
    }
    this.marks.doubt(name, 'damaged')
    this.marks.noteSegmentCount(name, {})
    if (end !== undefined) this.marks.noteCutTransactions(name, await this.#transactionsAt(name, fault, end))
    await this.marks.save()
    const hasDirectory = (await this.#environment.platform.files.kindOf(join(this.path, name))) !== undefined
    if (hasDirectory && !(await this.remover.cutDamaged(name, fault.error))) return 'no-room'
    if (end === undefined) this.#replicas.remove(name)
    else this.#replicas.fail(name, { ...fault, offsets })
    this.marks.endCheck(name)
    await this.marks.save()
    await this.checkpoints.saveAll()
    if (end !== undefined) await this.reload(name)
    this.#environment.metrics.repairs.value++
    return undefined
  }

  /**
   * Call before a repair. An operator may have removed the damaged segment or the whole directory since the damage was found. The
   * replica then has no sound end to patch or cut at, so all of it is copied again.
   */
  async checkDamagedFiles(name: string): Promise<void> {
    const fault = this.#replicas.fault(name)!
    if (fault.error instanceof RemovedFilesError) return
    const end = soundEndOf(fault.error)
    const path = join(this.path, name, end === undefined ? '' : segmentFileName(end.segment, 'log'))
    if ((await this.#environment.platform.files.kindOf(path)) !== undefined) return
    const error = new DamagedLogError(`${path} was removed after its damage was found`, path, undefined)
    this.#replicas.fail(name, { ...fault, error })
  }

  async #transactionsAt(name: string, { offsets }: FaultyReplica, found: SoundEnd): Promise<CutTransaction[]> {
    const { platform, buffers } = this.#environment
    const directory = join(this.path, name)
    const known = { ...offsets, logStartOffset: offsets.logStartToStore }
    const log = await readInspectedLog(
      platform.files,
      directory,
      await PartitionFiles.list(platform.files, directory),
      known,
    )
    return await transactionsAtCut({ log, buffers, found, isTorn: false }, this.#logger)
  }

  cutOf(name: string): Pick<Marks, 'cutTransactions' | 'cutEndOffset'> {
    return this.marks.get(name)
  }

  forgetCutTransactions(name: string, which: 'guessed' | 'all'): boolean {
    const noted = this.cutOf(name).cutTransactions ?? []
    const kept = which === 'all' ? [] : noted.filter(({ result }) => result !== 'unknown')
    if (kept.length < noted.length) {
      this.marks.forgetCutTransactions(name, kept)
      // The directory reports its own fault.
      this.marks.save().catch(() => {})
    }
    return kept.length > 0
  }

  /**
   * Opens what is left of a replica that has failed with `RemovedFilesError` or `RemovedSegmentsError`. It stays in doubt. With
   * `keepsStart`, an empty segment stands in for the oldest ones. A leader's higher log start would make followers delete records.
   */
  async acceptRemoval(name: string, keepsStart = false): Promise<void> {
    const { error, offsets } = this.#replicas.fault(name)!
    this.#logger.warn({ partition: name, error: error.message }, 'partition goes on without its removed files')
    if (error instanceof RemovedSegmentsError) {
      const { files } = this.#environment.platform
      const { startOffset, endOffset } = error.remains.removed[0]!
      const { segments, names } = await PartitionFiles.list(files, error.path)
      // Recovery would take an empty segment that reaches above the recovery point for a torn one.
      const isFillable = endOffset === segments[0] && endOffset <= offsets.recoveryPoint
      if (keepsStart && isFillable && !names.includes(tieringMarkerFile))
        await replaceFile(files, error.path, segmentFileName(startOffset, 'log'), Buffer.alloc(0))
      this.marks.noteGaps(name, true)
      await this.#loader.reload(name, { acceptsRemoval: true })
      await this.marks.save()
    } else if (soundEndOf(error) === undefined) this.#replicas.remove(name)
    else await this.reload(name)
  }

  /** Runs the switch of a move to this directory. The checkpoints have `log` meanwhile, and `work` may call `adopt`. */
  async whileArriving<T>(name: string, log: LocalLog, source: LogDirectory, work: () => Promise<T>): Promise<T> {
    this.#replicas.expect(name, log)
    try {
      this.marks.copyFrom(name, source.marks)
      const note = { peer: source.directoryId }
      await Promise.all([this.checkpoints.saveAll(), this.marks.save(), this.notes.set(name, note)])
      return await work()
    } finally {
      if (this.#replicas.stateOf(name) === 'arriving') {
        this.#replicas.remove(name)
        // The lines of the log must go again. If that fails, the directory is offline, and `reopen` stores them.
        await this.checkpoints.saveAll().catch(() => {})
      }
    }
  }

  /** Takes an arriving replica, with its marks, from `source`. */
  adopt(name: string, source: LogDirectory): void {
    this.marks.copyFrom(name, source.marks)
    source.marks.forgetTopicId(name)
    this.#replicas.adopt(name, source.#replicas.release(name))
  }

  /** The last of `noteAssigned` for this replica, and not for an earlier one of its name. */
  assignmentOf(name: string): Assignment | undefined {
    const { assignment } = this.marks.get(name)
    const topicId = this.#replicas.get(name)?.topicId ?? assignment?.topicId
    return assignment?.topicId === topicId ? assignment : undefined
  }

  /** The first assignment of a replica is stored at once, in the background. Later ones are stored with other marks. */
  noteAssigned(name: string, assignment: Assignment): void {
    if (this.#replicas.get(name)?.topicId !== assignment.topicId) return
    const before = this.assignmentOf(name)
    this.marks.noteAssigned(name, assignment)
    // The directory reports its own fault.
    if (before === undefined && this.isOnline) this.marks.save().catch(() => {})
  }

  /** Deletes a replica that the metadata does not assign, or else sets it aside. Resolves with true if it is deleted. */
  async deleteUnassigned(name: string, delayMs: number): Promise<boolean> {
    const judge = this.#environment.deletionJudge
    const { topicId } = this.#replicas.get(name)!
    const replica = { ...parsePartitionName(name)!, topicId, assignedAt: this.assignmentOf(name)?.position }
    const evidence = this.#replicas.log(name)?.logEndOffset === 0 ? 'no-records' : judge?.evidenceFor(replica)
    if (await this.delete(name, { cause: 'deletion', evidence }, delayMs)) return true
    await this.setAside(name, judge?.strayReasonOf(replica) ?? 'unknown-topic')
    return false
  }

  /** Deletes an open or faulty replica, unless `admit` refuses. Its directory is removed after `delayMs`. Durable when it resolves. */
  async delete(name: string, removal: ReplicaRemoval, delayMs: number): Promise<boolean> {
    const replica = this.#replicas.get(name)
    if (replica === undefined) return true
    if (!admit(this.#environment, targetOf(name, replica), removal)) return false
    const deletion = this.#deleteAdmitted(name, delayMs)
    const ended = deletion.catch(() => this.#undeleted.add(name))
    this.#deletions.add(ended)
    await deletion.finally(() => this.#deletions.delete(ended))
    return true
  }

  async #deleteAdmitted(name: string, delayMs: number): Promise<void> {
    const log = this.#replicas.log(name)
    const wasOnDisk = log?.hasFiles ?? true
    this.#replicas.remove(name)
    const hadMarks = this.marks.noteDeleted(name)
    const { journal } = this
    const fence = log?.leaveJournal()
    await log?.abandon()
    const directory = join(this.path, name)
    const remove = async () => {
      if (wasOnDisk) await this.remover.removeDirectory(directory, name, delayMs)
      else if (log?.hasDirectory) await this.remover.removeAtOnce(name)
      // An offline directory removes its journal before it takes another append.
      if (this.isOnline && journal === this.#journal) await fence?.()
      if (hadMarks) await this.marks.save()
      if (!wasOnDisk) return
      this.#logger.info({ partition: name, sizeBytes: log?.sizeBytes, delayMs }, 'partition deleted')
      if (log === undefined || log.cleanedOffset >= 0) await this.checkpoints.cleanedOffsets.run()
    }
    await this.#write(remove, directory, true)
  }

  /** Takes an open or faulty replica out of use, and keeps its directory under another name. Throws `StorageError`. */
  async setAside(name: string, reason: StrayReason): Promise<void> {
    const replica = this.#replicas.get(name)
    if (replica === undefined) return
    const log = this.#replicas.log(name)
    if (log?.hasFiles === false) return void (await this.delete(name, { cause: 'deletion', evidence: 'no-records' }, 0))
    await this.guard(async () => {
      // The checkpoints keep the replica until it is renamed, since a start after a crash loads it again.
      await log?.close()
      if (this.#error !== undefined) throw this.#error
      await log?.leaveJournal()()
      await log?.abandon()
      const { logStartOffset, highWatermark } = targetOf(name, replica)
      const { recoveryPoint } = replica.state === 'open' ? replica.log : replica.offsets
      const origin = { clusterId: this.#clusterId, timeMs: this.#environment.platform.clock.now(), reason }
      await this.strays.setAside(name, { ...origin, logStartOffset, highWatermark, recoveryPoint })
      this.#replicas.remove(name)
      this.marks.forget(name)
      await Promise.all([this.checkpoints.saveAll(), this.marks.save()])
    })
  }

  // Faults of the disk

  fail(error: StorageError): void {
    this.#noteFault(error)
    if (this.#error !== undefined) return
    this.#error = error
    const logs = this.#replicas.logs()
    this.#logger.error({ error, partitions: logs.length }, 'log directory is offline')
    this.#journal.fail(error)
    // At once, because a metadata log on this disk is about to record the failure.
    if (error.isDiskFull) void this.files.releaseReserve().catch(() => {})
    for (const log of logs) log.goOffline(error)
    this.#onOffline(error)
  }

  /** The directory failed on another thread. If that one can't reopen it, this one must not either. */
  followFailure(error: StorageError): void {
    if (!error.isDiskFull && !error.isOutOfFiles) this.#needsRestart = true
    this.fail(error)
  }

  /** Goes offline, and returns true, if `error` is a disk fault in this directory. */
  failIfAtFault(error: unknown): boolean {
    const isHere = error instanceof FileError && `${error.path}${sep}`.startsWith(`${this.path}${sep}`)
    if (!isHere || isOutOfFiles(error)) return false
    this.fail(storageErrorOf(error, error.path))
    return true
  }

  /** Runs `work` if the directory is online, and takes it offline if `work` fails. Throws `StorageError`. */
  guard(work: () => Promise<void>): Promise<void> {
    return this.#write(work, this.path, false)
  }

  async #write(work: () => Promise<void>, path: string, evenIfOffline: boolean): Promise<void> {
    if (this.#error !== undefined && !evenIfOffline) throw this.#error
    try {
      await work()
    } catch (error) {
      const failure = storageErrorOf(error, path)
      this.fail(failure)
      throw failure
    }
  }

  #noteFault({ cause }: StorageError): void {
    if (cause instanceof FileError && cause.operation === 'sync' && !isOutOfFiles(cause)) this.#needsRestart = true
  }

  /** True if a disk that was full has room again, and files can be opened. */
  hasRoom(): Promise<boolean> {
    return this.files.hasRoom(this.#replicas.logs().reduce((sum, log) => sum + log.behindBytes, 0))
  }

  /** True if it has logs, and none can be read or trimmed: after a lack of file descriptors, or after a failed `reopen`. */
  get hasOnlyClosedLogs(): boolean {
    const logs = this.#replicas.logs()
    return logs.length > 0 && logs.every((log) => !log.isReadable)
  }

  /** True while it is offline only for lack of space. Deletion and retention go on then, with their checkpoints. */
  get isFull(): boolean {
    return this.#error?.isDiskFull === true && this.canReopen && this.#reopening === undefined
  }

  /**
   * True if it went offline for lack of space or file descriptors. Any failed sync needs a restart, because the system
   * may then show data that never reached the disk.
   */
  get canReopen(): boolean {
    const isPassing = this.#error?.isDiskFull === true || this.#error?.isOutOfFiles === true
    return isPassing && !this.#needsRestart && !this.#replicas.logs().some((log) => log.syncFailed)
  }

  /** True if the directory is being reopened, and has the partition in any state. */
  isReopening(name: string): boolean {
    return this.#reopening !== undefined && this.#replicas.stateOf(name) !== 'none'
  }

  /** A replica must not be removed while `reopen` loads it: a failed `reopen` would bring it back. Never rejects. */
  async whenReopenEnds(): Promise<void> {
    await this.#reopening?.promise
  }

  /** Opens every log anew, as after a crash at this moment. Throws if the disk fails again. */
  async reopen(): Promise<void> {
    // The load must not find a directory that is about to be renamed.
    while (this.#deletions.size > 0) await Promise.all(this.#deletions)
    if (!this.canReopen) throw this.#error
    const reopening = Promise.withResolvers<void>()
    this.#reopening = reopening
    const before = new Map(this.#replicas.allOpened().map(([name, { log }]) => [name, log]))
    let undo: (() => void) | undefined
    try {
      // Followers may have copied these batches, so the logs must not come back without them.
      // The load notices a log whose directory was removed, and the other logs must not wait for that one.
      await forEachBounded(before.values(), maxConcurrentLogs, (log) => log.writeBehind().catch(unlessRemoved))
      await forEachBounded(before.values(), maxConcurrentLogs, (log) => log.keepProducers().catch(unlessRemoved))
      await this.#journal.close()
      for (const log of before.values()) await log.abandon()
      for (const name of this.#undeleted) await this.remover.removeAtOnce(name)
      this.#undeleted.clear()
      undo = this.#replicas.beginReopen()
      const isWanted = (number: number) => ownsJournalFile(this.#environment.share, number)
      await replayJournal(this.#environment, this.path, { isWanted })
      await this.files.markJournal(false)
      this.#journal = this.#newJournal()
      await this.#loader.reopen(before)
      await this.#saveState()
      this.#error = undefined
      this.#logger.info({ partitions: this.#replicas.logs().length }, 'log directory is online again')
    } catch (error) {
      if (undo !== undefined) for (const log of this.#replicas.logs()) await log.abandon()
      undo?.()
      this.#noteFault(storageErrorOf(error, this.path))
      throw error
    } finally {
      this.#reopening = undefined
      reopening.resolve()
    }
  }

  /** Makes every checkpoint equal to memory. Otherwise a line of a deleted partition would stay until the next start. */
  async #saveState(): Promise<void> {
    this.#isSavingState = true
    try {
      await this.checkpoints.saveAll()
      // Other partitions' deletions go on changing these two, and don't save them for a directory that is offline.
      while (this.notes.hasUnsavedChanges || this.marks.hasUnsavedChanges) {
        await this.notes.save()
        await this.marks.save()
      }
    } finally {
      this.#isSavingState = false
    }
  }

  /** Clean shutdown of the run with `brokerEpoch`. A node that never served leaves the marker only if it found one. */
  async close(brokerEpoch: BrokerEpoch | null, hasServed: boolean): Promise<void> {
    if (!hasServed) brokerEpoch ??= this.cleanBrokerEpoch
    this.remover.cancel()
    const logs = this.#replicas.logs()
    // The next start must check a faulty replica, and a log that a bug stopped.
    const sound = logs.filter((log) => log.isOnline)
    const isSound = this.#replicas.faults().length === 0 && sound.length === logs.length
    try {
      await forEachBounded(logs, maxConcurrentLogs, (log) => log.close(logs.length > manyLogs))
      await this.#journal.close()
      if (this.#error === undefined) {
        await this.checkpoints.saveBounds()
        for (const log of sound) {
          const segmentCount = countSegments(log.segments, log.localStartOffset)
          if (log.segments.length > 2) this.marks.noteSegmentCount(partitionName(log), { segmentCount })
        }
        await this.checkpoints.saveMarks()
        const marker = JSON.stringify({ version: 0, brokerEpoch: brokerEpoch ?? -1 })
        if (isSound && (hasServed || this.#cleanMarker !== undefined)) await this.files.markClean(marker)
      }
    } catch (error) {
      this.#logger.error({ error }, 'log directory was not shut down cleanly')
      await this.#journal.close()
    }
    for (const log of logs) await log.abandon()
    this.syncNotes.close()
  }
}

/** The checkpoints have all that is known of a faulty replica. */
function targetOf(name: string, replica: OpenReplica | FaultyReplica): RemovalTarget {
  if (replica.state === 'open') return replica.log
  const { highWatermark, recoveryPoint, logStartToStore } = replica.offsets
  const logStartOffset = Math.max(0, logStartToStore)
  const ends = { highWatermark, lastStableOffset: highWatermark, logEndOffset: Math.max(highWatermark, recoveryPoint) }
  return { ...parsePartitionName(name)!, ...ends, logStartOffset, localStartOffset: logStartOffset, isOnline: false }
}
