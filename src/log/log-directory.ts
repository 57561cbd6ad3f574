import { join, sep } from 'node:path'
import {
  type BrokerEpoch,
  forEachBounded,
  type Offset,
  partitionName,
  type TopicPartition,
  type Uuid,
} from '../base/index.ts'
import type { TopicConfig } from '../config/index.ts'
import { FileError, isDiskFull, isOutOfFiles } from '../platform/index.ts'
import type { Logger } from '../telemetry/index.ts'
import {
  cleanerFile,
  highWatermarkFile,
  linesInTurns,
  logStartFile,
  readOffsets,
  readPartitionMetadata,
  recoveryPointFile,
} from './checkpoint-files.ts'
import { Coalesced } from './coalesced.ts'
import { brokerEpochOf, directoryFiles } from './directory-files.ts'
import type { LogEnvironment, LogHost } from './environment.ts'
import {
  DamagedLogError,
  type DamagedSegmentError,
  isDamage,
  JournalLossError,
  StorageError,
  storageErrorOf,
} from './errors.ts'
import { findOwnDirectories } from './foreign-entries.ts'
import { type DoubtReason, ReplicaMarks } from './integrity/replica-marks.ts'
import type { SoundEnd } from './integrity/segment-check.ts'
import { SyncNotes } from './integrity/sync-notes.ts'
import { Journal } from './journal/journal.ts'
import { replayJournal } from './journal/replay.ts'
import { LocalLog } from './local-log.ts'
import { type DirectoryFiles, ownsEntry, ownsJournalFile } from './log-share.ts'
import { MoveNotes } from './moving/move-notes.ts'
import { isPartitionFile, parsePartitionName, removeOwnDirectory, removeOwnFile, renameOwn } from './own-files.ts'
import { type LoadedLog, loadPartition } from './partition-loader.ts'
import { emptyLog, type FaultyPartition, hintOf, type LoadHint, type StoredOffsets } from './partition-states.ts'
import { countingDown } from './probe.ts'
import { Removals } from './segments/removals.ts'

/** Partitions that are loaded or closed at a time: as many as keep the thread pool busy. */
const maxConcurrentLogs = 8

export interface LogDirectoryEvents {
  onOffline(directory: LogDirectory, error: StorageError): void
  onDamage(directory: LogDirectory, log: TopicPartition, error: DamagedSegmentError): void
}

/**
 * One log directory: its partitions' logs and their checkpoints. With several threads, each has one for its own logs.
 *
 * States: online; offline after the first failed write or sync, with every log in it. If the disk is full, its logs can be
 * read. `reopen` brings it back, with new logs in place of the old ones.
 *
 *     meta.properties                       the cluster and node that own the folder
 *     .lock, .rookery-lock/                 the lock; see `DirectoryClaims`
 *     .rookery-reserve                      see `DiskReserve`
 *     .kafka_cleanshutdown                  only while no node runs, and after a clean shutdown
 *     recovery-point-offset-checkpoint      below it everything was synced
 *     log-start-offset-checkpoint           log start offsets other than 0
 *     replication-offset-checkpoint         high watermarks
 *     cleaner-offset-checkpoint             end of the last compaction, for compacted topics
 *     journal-<number>-<salt>.wal           see `Journal`; absent after a clean shutdown
 *     log-move-checkpoint                   see `MoveNotes`
 *     replica-marks-checkpoint              see `ReplicaMarks`
 *     .rookery-integrity                    see `directoryFiles`
 *     sync-notes-<thread>.<number>          see `SyncNotes`; absent after a clean shutdown
 *     cut-records/                          see `integrity/cut-records.ts`
 *     <topic>-<partition>/                  a partition
 *     <topic>-<partition>.<id>-future/      a copy, of a partition that moves here from another directory
 *     <topic>-<partition>.<uuid>-delete/    deleted, to be removed
 */
export class LogDirectory implements LogHost {
  readonly path: string
  readonly directoryId: Uuid
  readonly #environment: LogEnvironment
  readonly #logger: Logger
  readonly #events: LogDirectoryEvents
  readonly #defaultConfig: TopicConfig
  /** By partition name. Offline ones stay until the directory is reopened. */
  readonly logs = new Map<string, LocalLog>()
  readonly notes: MoveNotes
  readonly marks: ReplicaMarks
  readonly syncNotes: SyncNotes
  /** See `DirectoryIntegrity`. */
  isIntact = false
  #isMarkedIntact = false
  /** Replaced when the directory is reopened. */
  journal: Journal
  readonly files: DirectoryFiles
  /** A log that is about to come here: the checkpoints include it. */
  arriving: LocalLog | undefined
  /** Partitions whose folder is damaged, or may be outdated; none of them is in `logs`. */
  readonly faults = new Map<string, FaultyPartition>()
  #reopening: ReadonlySet<string> = new Set()
  readonly #recoveryPoints: Coalesced
  readonly #logStarts: Coalesced
  readonly #highWatermarks: Coalesced
  readonly #cleanedOffsets: Coalesced
  /** Makes the renames of deleted folders durable and drops them from the checkpoints. Concurrent deletions share a run. */
  readonly #deletions: Coalesced
  readonly #removals: Removals
  #error: StorageError | undefined
  #needsRestart = false
  #wasClean = false
  #isLoading = false
  #savedRecoverySum = 0
  #savedWatermarkSum = 0

  constructor(options: {
    readonly environment: LogEnvironment
    readonly events: LogDirectoryEvents
    readonly path: string
    readonly directoryId: Uuid
    /** Config for the partitions found on disk. */
    readonly defaultConfig: TopicConfig
  }) {
    this.#defaultConfig = options.defaultConfig
    this.#environment = options.environment
    this.#events = options.events
    this.path = options.path
    this.directoryId = options.directoryId
    this.#logger = options.environment.logger.child({ directory: options.path })
    this.files = options.environment.share?.filesOf(this.path) ?? directoryFiles(options.environment, this.path)
    this.syncNotes = new SyncNotes(options.environment, this.path)
    this.marks = new ReplicaMarks(this.files, options.environment.platform.timers, (write) =>
      this.#isLoading ? write() : this.#write(write, this.path, this.isFull),
    )
    this.#recoveryPoints = this.#checkpoint(recoveryPointFile, (log) => log.recoveryPoint, this.syncNotes)
    // Stored even if it equals the first segment's offset: renames of earlier segments may not be durable yet.
    this.#logStarts = this.#checkpoint(logStartFile, (log) => (log.logStartToStore > 0 ? log.logStartToStore : -1))
    this.#highWatermarks = this.#checkpoint(highWatermarkFile, (log) => log.highWatermark)
    this.#cleanedOffsets = this.#checkpoint(cleanerFile, (log) => log.cleanedOffset)
    this.journal = this.#newJournal()
    this.notes = new MoveNotes(this.files, (write) => this.guard(write))
    this.#deletions = new Coalesced(async () => {
      await options.environment.platform.files.syncDirectory(this.path)
      await Promise.all([this.#recoveryPoints.run(), this.#logStarts.run(), this.#highWatermarks.run()])
    })
    this.#removals = new Removals(options.environment.platform, this.#logger)
  }

  #newJournal(): Journal {
    return new Journal(this.#environment, this.path, {
      fail: (error) => this.fail(error),
      markJournal: (hasJournal) => this.files.markJournal(hasJournal),
    })
  }

  /** Why it is offline; undefined when it isn't. */
  get error(): StorageError | undefined {
    return this.#error
  }

  get isOnline(): boolean {
    return this.#error === undefined
  }

  /** True if the partition is here, usable or not. */
  holds(name: string): boolean {
    return this.logs.has(name) || this.faults.has(name)
  }

  get partitionCount(): number {
    return this.logs.size + this.faults.size
  }

  get sizeBytes(): number {
    let total = 0
    for (const log of this.logs.values()) total += log.sizeBytes
    return total
  }

  /** Broker epoch of the previous run, if it shut down cleanly and recorded one; null otherwise. */
  cleanBrokerEpoch: BrokerEpoch | null = null

  /** Loads every partition in the folder. A damaged one is logged and left out. An unreadable disk throws. */
  async load(): Promise<void> {
    const { files } = this.#environment.platform
    const isOwn = (name: string) => ownsEntry(this.#environment.share, name)
    const { marker, isIntact } = await this.files.open(this.#environment.repairsItself)
    const isClean = marker !== undefined
    this.isIntact = isIntact
    this.#wasClean = isClean
    this.cleanBrokerEpoch = brokerEpochOf(marker)
    const [recoveryPoints, logStarts, highWatermarks, cleanedOffsets] = await Promise.all([
      readOffsets(files, this.path, recoveryPointFile),
      readOffsets(files, this.path, logStartFile),
      readOffsets(files, this.path, highWatermarkFile),
      readOffsets(files, this.path, cleanerFile),
      this.notes.read(files, this.path, isOwn),
      this.marks.read(files, this.path, isOwn),
    ])
    if (!isClean)
      for (const name of this.marks.names()) if (this.marks.get(name).isUnsynced) this.marks.doubt(name, 'unsynced')
    const hadRecords = [...recoveryPoints, ...highWatermarks].filter(([name, offset]) => offset > 0 && isOwn(name))
    const wasHere = (name: string) => recoveryPoints.has(name)
    await this.#loadAll(isClean, wasHere, new Map(hadRecords).keys(), (name) => ({
      recoveryPoint: recoveryPoints.get(name) ?? 0,
      logStartOffset: logStarts.get(name) ?? -1,
      highWatermark: highWatermarks.get(name) ?? -1,
      cleanedOffset: cleanedOffsets.get(name) ?? -1,
      config: this.#defaultConfig,
    }))
    if (isClean) await this.files.markInUse()
    // A deleted partition's line would be applied to a later partition of the same name.
    const isKnown = (name: string) => this.holds(name) || !isOwn(name)
    if (![...recoveryPoints.keys()].every(isKnown)) await this.saveRecoveryPoints()
    // An older release stores too high a start for a tiered log, and only this load can recognize it.
    const isTooHigh = ([name, offset]: [string, Offset]) => offset > (this.logs.get(name)?.logStartOffset ?? offset)
    if (![...logStarts.keys()].every(isKnown) || [...logStarts].some(isTooHigh)) await this.saveLogStarts()
    if (![...highWatermarks.keys()].every(isKnown)) await this.saveHighWatermarks()
    if (![...cleanedOffsets.keys()].every(isKnown)) await this.saveCleanedOffsets()
    if (this.logs.size > 0) this.#logger.info({ partitions: this.logs.size, clean: isClean }, 'logs loaded')
  }

  async #loadAll(
    isClean: boolean,
    wasHere: (name: string) => boolean,
    hadRecords: Iterable<string>,
    hintFor: (name: string) => LoadHint,
  ): Promise<void> {
    const { files } = this.#environment.platform
    const found = await findOwnDirectories(
      this.#environment,
      this.path,
      (name) => this.faults.has(name) || wasHere(name),
    )
    for (const name of found.deleted) await removeOwnDirectory(this.#environment, join(this.path, name))
    const names = found.partitions.filter((name) => !this.faults.has(name))
    const present = new Set([...found.partitions, ...found.deleted.map((name) => name.replace(/\.[\w-]+$/, ''))])
    for (const name of hadRecords) {
      if (present.has(name)) continue
      this.#logger.warn({ partition: name }, 'directory of a partition is missing')
      this.marks.doubt(name, 'files-missing')
    }
    if (!this.isIntact) for (const name of names) this.marks.doubt(name, 'directory')
    this.#isLoading = true
    try {
      await countingDown(this.#environment.probe.partitionsToRecover, names.length, (step) =>
        forEachBounded(names, maxConcurrentLogs, (name) => this.#loadOrHold(name, isClean, hintFor(name)).then(step)),
      )
      if (this.isIntact) await this.#saveDoubts()
    } finally {
      this.#isLoading = false
    }
    // Folders of partitions that a killed process had made, and not yet synced.
    if (!isClean) await files.syncDirectory(this.path)
  }

  /** Damaged data fails only this partition. An I/O error is thrown, and fails the whole directory. */
  async #loadOrHold(name: string, isClean: boolean, hint: LoadHint): Promise<void> {
    try {
      await this.#loadOne(name, isClean, hint)
      this.faults.delete(name)
    } catch (error) {
      if (!(error instanceof StorageError) || error.cause !== undefined) throw storageErrorOf(error, this.path)
      const topicId = (await this.#topicIdOf(name)) ?? hint.topicId
      const isDamaged = isDamage(error, this.#environment.isInCluster)
      this.faults.set(name, { error, isDamaged, topicId, offsets: { ...hint, logStartToStore: hint.logStartOffset } })
      if (error instanceof JournalLossError) return
      this.marks.doubt(name, 'damaged')
      this.#logger.error({ partition: name, error }, 'partition is damaged')
    }
  }

  /** A disk without room for the marks is in doubt as a whole. */
  async #saveDoubts(): Promise<void> {
    await this.marks.save().catch(async (error: unknown) => {
      if (!this.#isLoading || !(error instanceof StorageError ? error.isDiskFull : isDiskFull(error))) throw error
      this.isIntact = this.#isMarkedIntact = false
      await this.files.markIntact(false)
    })
  }

  /** Stores the marks, and the promise that they name every replica in doubt. */
  async markIntact(): Promise<void> {
    await this.marks.save(!this.#isMarkedIntact)
    if (!this.#isMarkedIntact) await this.guard(() => this.files.markIntact(true))
    this.isIntact = this.#isMarkedIntact = true
  }

  onDamage(log: TopicPartition, error: DamagedSegmentError): void {
    this.#events.onDamage(this, log, error)
  }

  /** Replaces an offline log with a fault that knows its last sound batch. */
  async reloadDamaged(name: string, error: StorageError): Promise<void> {
    const hint = hintOf(this.logs.get(name)!)
    await this.withhold(name, error, true)
    const fault = this.faults.get(name)!
    await this.#loadOrHold(name, false, hint)
    // The page cache or a new index has mended it. Its owner has given it up, and goes the way of a repair.
    const log = this.logs.get(name)
    if (log === undefined) return
    const { baseOffset: segment, sizeBytes: position, endOffset } = log.segments.at(-1)!
    const end = { segment, position, endOffset, leaderEpoch: log.epochForOffset(endOffset - 1) }
    await this.withhold(name, new DamagedLogError(fault.error.message, fault.error.path, end), true)
  }

  /** Lowers the checkpoints of a damaged partition to `end`, runs `cut` on its directory, and loads what is left. */
  async reloadCut(name: string, end: SoundEnd | undefined, cut: (path: string) => Promise<void>): Promise<void> {
    const fault = this.faults.get(name)!
    const { highWatermark, cleanedOffset, logStartToStore } = fault.offsets
    const endOffset = end?.endOffset ?? -1
    const offsets = {
      recoveryPoint: end?.segment ?? -1,
      highWatermark: Math.min(highWatermark, endOffset),
      cleanedOffset: Math.min(cleanedOffset, endOffset),
      logStartToStore: end === undefined ? -1 : logStartToStore,
    }
    this.faults.set(name, { ...fault, offsets })
    this.marks.set(name, { doubt: 'damaged', damagedSegment: undefined })
    await this.marks.save()
    await this.saveCheckpoints()
    await cut(join(this.path, name))
    if (end === undefined) this.faults.delete(name)
    else await this.reload(name)
  }

  /** Tries again to load a partition of `faults`. */
  async reload(name: string): Promise<void> {
    const { recoveryPoint, highWatermark, cleanedOffset, logStartToStore } = this.faults.get(name)!.offsets
    const offsets = { recoveryPoint, highWatermark, cleanedOffset, logStartOffset: logStartToStore }
    await this.#loadOrHold(name, false, { ...offsets, config: this.#defaultConfig })
  }

  async #loadOne(name: string, isClean: boolean, hint: LoadHint): Promise<void> {
    const { files } = this.#environment.platform
    const directory = join(this.path, name)
    if (this.marks.get(name).awaitsRepair) throw new JournalLossError(this.path, name)
    const topicId = await readPartitionMetadata(files, directory)
    const doubt = async (reason: DoubtReason, endOffset: Offset, gapOffset?: Offset) => {
      if (endOffset >= (hint.storedOffset ?? Number.POSITIVE_INFINITY)) return
      this.marks.doubt(name, reason)
      if (gapOffset !== undefined) this.marks.set(name, { gapOffset })
      if (this.isIntact) await this.#saveDoubts()
    }
    if (topicId === undefined) {
      const entries = (await files.list(directory)) ?? []
      if (
        entries.some((entry) => isPartitionFile(entry.name) && entry.name.endsWith('.log')) &&
        (isClean || hint.recoveryPoint > 0)
      ) {
        throw new StorageError(`Directory ${directory} has a log but no partition.metadata`, directory)
      }
      // Half-made: no sync is known to have covered it.
      await doubt('files-missing', 0)
      await this.#removeUnused(name)
      return
    }
    const { topicId: markedId = topicId, damagedSegment: checkFrom } = this.marks.get(name)
    if (markedId !== topicId) this.marks.doubt(name, 'files-missing')
    const loaded = await loadPartition({
      ...hint,
      environment: this.#environment,
      directory,
      isClean,
      checkFrom,
      doubt,
    })
    this.marks.set(name, { damagedSegment: undefined })
    this.#add(name, topicId, loaded, hint.config, hint.cleanedOffset)
  }

  /** Removes a directory without acknowledged records. Foreign entries move aside with it, so that the name is free. */
  async #removeUnused(name: string): Promise<void> {
    const { files } = this.#environment.platform
    const directory = join(this.path, name)
    if ((await files.kindOf(directory)) !== 'directory') return
    const renamed = this.deletedFolder(name)
    await renameOwn(files, directory, renamed)
    await files.syncDirectory(this.path)
    await removeOwnDirectory(this.#environment, renamed)
  }

  /** Topic id of a damaged partition, if its folder still has one. */
  async #topicIdOf(name: string): Promise<Uuid | undefined> {
    try {
      return await readPartitionMetadata(this.#environment.platform.files, join(this.path, name))
    } catch (error) {
      if (error instanceof StorageError) return undefined
      throw storageErrorOf(error, this.path)
    }
  }

  #add(name: string, topicId: Uuid, loaded: LoadedLog, config: TopicConfig, cleanedOffset = -1): LocalLog {
    const log = new LocalLog({
      ...parsePartitionName(name)!,
      environment: this.#environment,
      host: this,
      journal: this.journal,
      topicId,
      directory: join(this.path, name),
      config,
      loaded,
      cleanedOffset,
    })
    if (this.marks.get(name).topicId !== topicId) this.marks.set(name, { topicId: undefined })
    this.logs.set(name, log)
    return log
  }

  /** A new partition: nothing on disk, until its first append. */
  create(topic: string, topicId: Uuid, partition: number, config: TopicConfig): LocalLog {
    return this.#add(partitionName(topic, partition), topicId, emptyLog(), config)
  }

  /** Takes a log out of use for this run, and keeps its files. */
  async withhold(name: string, error: StorageError, isDamaged = false): Promise<void> {
    const log = this.logs.get(name)!
    this.logs.delete(name)
    this.faults.set(name, { error, isDamaged, topicId: log.topicId, offsets: log })
    if (!isDamaged) this.#logger.error({ partition: name, error }, 'log of a partition may be outdated')
    await log.abandon()
  }

  /** A new path for a partition's folder that is to be removed. */
  deletedFolder(name: string): string {
    const suffix = `.${this.#environment.platform.random.uuid()}-delete`
    return join(this.path, `${name.slice(0, 255 - suffix.length)}${suffix}`)
  }

  /** Renames a folder, durably, and removes it after `delayMs`. */
  async removeFolder(directory: string, name: string, delayMs: number): Promise<void> {
    const renamed = this.deletedFolder(name)
    await renameOwn(this.#environment.platform.files, directory, renamed)
    await this.dispose(renamed, delayMs)
  }

  /** The same for a folder that has its `deletedFolder` name already. */
  async dispose(renamed: string, delayMs: number): Promise<void> {
    const remove = () => removeOwnDirectory(this.#environment, renamed)
    try {
      await this.#deletions.run()
      this.#removals.add(delayMs, remove)
    } catch (error) {
      if (!this.isFull) throw error
      // The checkpoints need the space of the files.
      await this.#environment.platform.files.syncDirectory(this.path)
      await remove()
      await this.#deletions.run()
    }
  }

  /** Takes a partition out of use; its folder is removed after `delayMs`. Durable when it resolves. */
  async delete(name: string, delayMs: number): Promise<void> {
    const log = this.logs.get(name)
    const wasOnDisk = this.faults.has(name) || log?.hasFiles === true
    this.logs.delete(name)
    this.faults.delete(name)
    const hadMarks = this.marks.set(name, { damagedSegment: undefined, awaitsRepair: undefined, gapOffset: undefined })
    this.marks.set(name, { topicId: undefined })
    const { journal } = this
    const fence = log?.leaveJournal()
    await log?.abandon()
    const directory = join(this.path, name)
    try {
      if (wasOnDisk) await this.removeFolder(directory, name, delayMs)
      else if (log?.hasFolder !== false) await this.#removeUnused(name)
      // An offline directory removes its journal before it takes another append.
      if (this.isOnline && journal === this.journal) await fence?.()
      if (hadMarks) await this.marks.save()
      if (!wasOnDisk) return
      this.#logger.info({ partition: name, sizeBytes: log?.sizeBytes, delayMs }, 'partition deleted')
      if (log === undefined || log.cleanedOffset >= 0) await this.#cleanedOffsets.run()
    } catch (error) {
      const failure = storageErrorOf(error, directory)
      this.fail(failure)
      throw failure
    }
  }

  removeLater(paths: readonly string[], delayMs: number): void {
    for (const path of paths) this.#removals.add(delayMs, () => removeOwnFile(this.#environment, path))
  }

  fail(error: StorageError): void {
    this.#noteFault(error)
    if (this.#error !== undefined) return
    this.#error = error
    this.#logger.error({ error, partitions: this.logs.size }, 'log directory is offline')
    this.journal.fail(error)
    // At once, because a metadata log on this disk is about to record the failure.
    if (error.isDiskFull) void this.files.releaseReserve().catch(() => {})
    for (const log of this.logs.values()) log.goOffline(error)
    this.#events.onOffline(this, error)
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

  async saveCheckpoints(): Promise<void> {
    const checkpoints = [this.#recoveryPoints, this.#logStarts, this.#highWatermarks, this.#cleanedOffsets]
    await Promise.all(checkpoints.map((checkpoint) => checkpoint.run()))
  }

  saveRecoveryPoints(): Promise<void> {
    return this.#recoveryPoints.run()
  }

  saveLogStarts(): Promise<void> {
    return this.#logStarts.run()
  }

  saveCleanedOffsets(): Promise<void> {
    return this.#cleanedOffsets.run()
  }

  saveHighWatermarks(): Promise<void> {
    return this.#highWatermarks.run()
  }

  /** Saves only after a change, so that an idle node writes nothing. */
  async saveChangedRecoveryPoints(): Promise<void> {
    const sum = this.#sum((log) => log.recoveryPoint)
    if (sum === this.#savedRecoverySum) return
    await this.saveRecoveryPoints()
    this.#savedRecoverySum = sum
  }

  /** Saves only after a change, so that an idle node writes nothing. */
  async saveChangedHighWatermarks(): Promise<void> {
    const sum = this.#sum((log) => log.highWatermark)
    if (sum === this.#savedWatermarkSum) return
    for (const [name, { topicId, hasFiles }] of this.logs) {
      if (hasFiles && this.marks.get(name).topicId === undefined) this.marks.set(name, { topicId })
    }
    await this.marks.save()
    await this.saveHighWatermarks()
    this.#savedWatermarkSum = sum
  }

  /** The sum changes whenever an offset rises. Lowering an offset saves a checkpoint anyway. */
  #sum(offsetOf: (log: LocalLog) => Offset): number {
    let sum = 0
    for (const log of this.logs.values()) if (log.hasFiles) sum += offsetOf(log)
    return sum
  }

  /** Writes one offset for each partition that is on disk. -1 is left out. */
  #checkpoint(file: string, offsetOf: (offsets: StoredOffsets) => Offset, notes?: SyncNotes): Coalesced {
    const write = async () => {
      const offsets = new Map<string, Offset>()
      const add = (name: string, each: StoredOffsets) => offsetOf(each) >= 0 && offsets.set(name, offsetOf(each))
      for (const [name, log] of this.logs) if (log.hasFiles) add(name, log)
      if (this.arriving?.hasFiles) add(partitionName(this.arriving.topic, this.arriving.partition), this.arriving)
      for (const [name, fault] of this.faults) add(name, fault.offsets)
      const lines = await linesInTurns(this.#environment.platform.timers, offsets)
      await this.files.saveLines({ name: file, version: 0, isRemovedIfEmpty: false }, lines)
    }
    const save = notes === undefined ? write : () => notes.replaceBy(write)
    return new Coalesced(() => this.#write(save, join(this.path, file), this.isFull))
  }

  /** Whether there is room again on a disk that was full, and files can be opened. */
  hasRoom(): Promise<boolean> {
    return this.files.hasRoom(this.#sum((log) => log.behindBytes))
  }

  /** True while it is offline only for lack of space. Deletion and retention go on then, with their checkpoints. */
  get isFull(): boolean {
    return this.#error?.isDiskFull === true && this.canReopen && this.#reopening.size === 0
  }

  /** Removes the files that wait for `file.delete.delay.ms`. */
  removeNow(): Promise<void> {
    return this.#removals.runAll()
  }

  /**
   * True if it went offline for lack of space or file descriptors. Any failed sync needs a restart, because the system
   * may then show data that never reached the disk.
   */
  get canReopen(): boolean {
    return (
      (this.#error?.isDiskFull === true || this.#error?.isOutOfFiles === true) &&
      !this.#needsRestart &&
      ![...this.logs.values()].some((log) => log.syncFailed)
    )
  }

  #noteFault({ cause }: StorageError): void {
    if (cause instanceof FileError && cause.operation === 'sync' && !isOutOfFiles(cause)) this.#needsRestart = true
  }

  /** True while the partition is being reopened. It may be missing from `logs` and `faults` meanwhile. */
  isReopening(name: string): boolean {
    return this.#reopening.has(name)
  }

  /** Opens every log anew, as after a crash at this moment. Faulty partitions stay so. Throws when the disk fails again. */
  async reopen(): Promise<void> {
    this.#reopening = new Set([...this.logs.keys(), ...this.faults.keys()])
    try {
      await this.#reopen()
    } catch (error) {
      this.#noteFault(storageErrorOf(error, this.path))
      throw error
    } finally {
      this.#reopening = new Set()
    }
  }

  async #reopen(): Promise<void> {
    const before = new Map(this.logs)
    const faultsBefore = new Map(this.faults)
    // Followers may have copied these batches, so the logs must not come back without them.
    await forEachBounded(before.values(), maxConcurrentLogs, (log) => log.writeBehind())
    await this.journal.close()
    for (const log of before.values()) await log.abandon()
    this.logs.clear()
    try {
      const isWanted = (number: number) => ownsJournalFile(this.#environment.share, number)
      await replayJournal(this.#environment, this.path, { isWanted })
      await this.files.markJournal(false)
      this.journal = this.#newJournal()
      const wasHere = (name: string) => before.get(name)?.hasFiles === true
      await this.#loadAll(false, wasHere, [], (name) => {
        const log = before.get(name)
        const unknown = { logStartOffset: -1, highWatermark: -1, cleanedOffset: -1, config: this.#defaultConfig }
        return log === undefined ? { ...unknown, recoveryPoint: 0 } : hintOf(log)
      })
    } catch (error) {
      for (const log of this.logs.values()) await log.abandon()
      this.logs.clear()
      for (const [name, log] of before) this.logs.set(name, log)
      this.faults.clear()
      for (const [name, fault] of faultsBefore) this.faults.set(name, fault)
      throw error
    }
    for (const [name, log] of before) {
      if (!this.holds(name)) this.#add(name, log.topicId, emptyLog(), log.config)
    }
    this.#error = undefined
    this.#logger.info({ partitions: this.logs.size }, 'log directory is online again')
  }

  /** Clean shutdown of the run with `brokerEpoch`. A node that never served leaves the mark only if it found one. */
  async close(brokerEpoch: BrokerEpoch | null, hasServed: boolean): Promise<void> {
    if (!hasServed) brokerEpoch ??= this.cleanBrokerEpoch
    this.#removals.cancel()
    // A damaged partition, and a log that a bug stopped, must be looked at by the next start.
    const isSound = this.faults.size === 0 && [...this.logs.values()].every((log) => log.isOnline)
    try {
      await forEachBounded(this.logs.values(), maxConcurrentLogs, (log) => log.close())
      await this.journal.close()
      if (this.#error === undefined) {
        await Promise.all([this.saveRecoveryPoints(), this.saveLogStarts(), this.saveHighWatermarks()])
        await this.marks.save()
        const marker = JSON.stringify({ version: 0, brokerEpoch: brokerEpoch ?? -1 })
        if (isSound && (hasServed || this.#wasClean)) await this.files.markClean(marker)
      }
    } catch (error) {
      this.#logger.error({ error }, 'log directory was not shut down cleanly')
      await this.journal.close()
    }
    for (const log of this.logs.values()) await log.abandon()
    this.syncNotes.close()
  }
}
