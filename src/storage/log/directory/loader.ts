import { join } from 'node:path'
import { forEachBounded, type LeaderEpoch, type Offset, type Uuid } from '../../../foundation/base/index.ts'
import type { TopicConfig } from '../../../foundation/config/index.ts'
import { isDiskFull, replaceFile } from '../../../foundation/platform/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'
import type { LogEnvironment, LogHost } from '../environment.ts'
import { isDamage, JournalLossError, RemovedFilesError, StorageError, soundEndOf, storageErrorOf } from '../errors.ts'
import { type LogEnd, lastBatchIn } from '../integrity/last-batch.ts'
import { minSegmentCountOf } from '../integrity/removed-segments.ts'
import type { Journal } from '../journal/journal.ts'
import { LocalLog } from '../local-log.ts'
import { ownsEntry } from '../log-share.ts'
import { countingDown } from '../metrics.ts'
import { parsePartitionName } from '../own-files.ts'
import { type LoadedLog, loadPartition } from '../partition-loader.ts'
import { ProducerState } from '../producers/producer-state.ts'
import type { DirectoryRemover } from '../removal/directory-remover.ts'
import { hasRecords, PartitionFiles } from '../segments/partition-files.ts'
import {
  logStartFile,
  partitionMetadataFile,
  partitionMetadataText,
  readPartitionMetadata,
} from './checkpoint-files.ts'
import { findOwnDirectories } from './foreign-entries.ts'
import { type CheckpointedOffsets, type KnownOffsets, knownOffsetsOf } from './known-offsets.ts'
import type { CutTransaction, DoubtReason, ReplicaMarks } from './replica-marks.ts'
import type { OpenReplica, Replicas } from './replicas.ts'
import type { StrayDirectories } from './stray-directories.ts'

/** Partitions that are loaded or closed at a time: as many as keep the thread pool busy. */
export const maxConcurrentLogs = 8

/** The facts about a partition that are known before it is loaded. */
interface LoadHint extends KnownOffsets {
  readonly config: TopicConfig
  /** Topic id of the previous log, if there was one. */
  readonly topicId?: Uuid | undefined
  /** End of the records that the previous log may have acknowledged, if there was one. */
  readonly storedOffset?: Offset | undefined
  /** Checkpoints were removed, so a recovery point of 0 does not show that nothing was synced. */
  readonly hasLostMarks?: boolean
  /** The log opens without its removed segments. */
  readonly acceptsRemoval?: boolean
}

/** `topicId` is the one in the partition's directory; undefined if it can't be read. */
type HintFor = (name: string, topicId: Uuid | undefined) => LoadHint

interface LoadingDirectory extends LogHost {
  readonly journal: Journal
  readonly marks: ReplicaMarks
  readonly remover: DirectoryRemover
  readonly strays: StrayDirectories
  readonly isIntact: boolean
  markInDoubt(): Promise<void>
}

interface LoaderOptions {
  readonly environment: LogEnvironment
  readonly logger: Logger
  readonly directory: LoadingDirectory
  readonly replicas: Replicas
  /** Config for the partitions found on disk. */
  readonly defaultConfig: TopicConfig
}

/** Turns the partitions' directories in a log directory into open or faulty replicas. Damage fails one replica; an I/O error throws. */
export class Loader {
  readonly #options: LoaderOptions
  #isLoading = false
  /** The start found a sound checkpoint of log starts. A damaged one is gone by then. */
  #hasFoundLogStarts = false

  constructor(options: LoaderOptions) {
    this.#options = options
  }

  /** True while all partitions are being loaded. The directory is not online yet, but must store its marks. */
  get isLoading(): boolean {
    return this.#isLoading
  }

  /** Loads every partition at a start. */
  async start(isClean: boolean, stored: CheckpointedOffsets, hasLostMarks: boolean): Promise<void> {
    const { environment, directory, defaultConfig: config } = this.#options
    this.#hasFoundLogStarts = (await environment.platform.files.stat(join(directory.path, logStartFile))) !== undefined
    const { recoveryPoints, highWatermarks } = stored
    const checkpointed = [...recoveryPoints, ...highWatermarks].flatMap(([name, { offset }]) =>
      offset > 0 ? name : [],
    )
    // The checkpoints may have been removed together with the directory.
    const { marks } = directory
    const marked = highWatermarks.size > 0 ? [] : marks.names().filter((name) => marks.get(name).topicId !== undefined)
    const hadRecords = [...checkpointed, ...marked].filter((name) => ownsEntry(environment.share, name))
    const hintFor: HintFor = (name, topicId) => ({ ...knownOffsetsOf(stored, name, topicId), config, hasLostMarks })
    await this.#loadAll(isClean, (name) => recoveryPoints.has(name), new Set(hadRecords), hintFor)
  }

  /** Loads every partition as after a crash. `before` has the logs that were open. Faulty replicas stay so. */
  async reopen(before: ReadonlyMap<string, LocalLog>): Promise<void> {
    const { replicas, defaultConfig: config } = this.#options
    const unknown = { recoveryPoint: 0, logStartOffset: -1, highWatermark: -1, cleanedOffset: -1, config }
    const hintFor = (name: string) => (before.has(name) ? hintOf(before.get(name)!) : unknown)
    for (const [name, log] of before) if (log.hasFiles) await this.#restoreTopicId(name, log.topicId)
    await this.#loadAll(false, (name) => before.get(name)?.hasFiles === true, [], hintFor)
    for (const [name, log] of before) {
      if (replicas.stateOf(name) === 'reopening') this.create(name, log.topicId, log.config)
      await this.#failIfShorter(name, log)
    }
  }

  /** A log with a flipped bit in its id would be set aside as another topic's, and an empty one would be elected in its place. */
  async #restoreTopicId(name: string, topicId: Uuid): Promise<void> {
    const { environment, logger, directory } = this.#options
    const { files } = environment.platform
    const path = join(directory.path, name)
    // The load reports a file that cannot be read.
    const stored = await readPartitionMetadata(files, path).catch(() => undefined)
    if (stored === undefined || stored === topicId) return
    await replaceFile(files, path, partitionMetadataFile, partitionMetadataText(topicId))
    logger.warn({ partition: name, stored, topicId }, 'topic id restored, because it has changed on the disk')
  }

  /**
   * A start tells the controller which replicas are in doubt, but a running node has no such message. The controller would
   * elect the shortened log, and the other replicas would cut theirs to match. So it counts as damaged, which is reported.
   */
  async #failIfShorter(name: string, before: LocalLog): Promise<void> {
    const { logger, directory, replicas } = this.#options
    const log = replicas.log(name)
    if (log === undefined || log.logEndOffset >= before.keptOffset) return
    const path = join(directory.path, name)
    const [last, endOffset] = [log.segments.at(-1), log.logEndOffset]
    const leaderEpoch = log.epochForOffset(endOffset - 1)
    const end = last && { segment: last.baseOffset, position: last.sizeBytes, endOffset, leaderEpoch }
    const missing = `from offset ${Math.max(endOffset, before.logStartOffset)} to ${before.keptOffset}`
    const error = new RemovedFilesError(`Log ${path} has lost its records ${missing}: files are missing`, path, end)
    replicas.quarantine(name, 'damaged', error)
    directory.marks.doubt(name, 'files-missing')
    logger.error({ partition: name, error }, 'partition is damaged')
    await log.abandon()
  }

  /** Tries again to load a faulty replica. */
  reload(name: string, hint?: Partial<LoadHint>): Promise<void> {
    const { replicas, defaultConfig: config } = this.#options
    const { recoveryPoint, highWatermark, cleanedOffset, logStartToStore, isLogStartUnverified } =
      replicas.fault(name)!.offsets
    const logStart = { logStartOffset: logStartToStore, isLogStartUnverified }
    const known = { recoveryPoint, highWatermark, cleanedOffset, ...logStart, config, ...hint }
    return this.#loadOrFail(name, false, () => known)
  }

  /** Opens an empty log. It has no files until its first append. */
  create(name: string, topicId: Uuid, config: TopicConfig): OpenReplica {
    const producers = new ProducerState(this.#options.environment.producers)
    const empty = { segments: [], logStartOffset: 0, epochs: [], producers, snapshotOffset: -1, highWatermark: -1 }
    return this.#open(name, topicId, empty, config, -1)
  }

  async #loadAll(
    isClean: boolean,
    wasHere: (name: string) => boolean,
    hadRecords: Iterable<string>,
    hintFor: HintFor,
  ): Promise<void> {
    const { environment, logger, directory, replicas } = this.#options
    const { path, marks, remover } = directory
    const isFaulty = (name: string) => replicas.fault(name) !== undefined
    const found = await findOwnDirectories(environment, path, (name) => isFaulty(name) || wasHere(name))
    for (const name of found.deleted) await remover.finishDeletion(join(path, name))
    directory.strays.onFound(found.strays)
    const names = found.partitions.filter((name) => !isFaulty(name))
    const present = new Set([...found.partitions, ...found.deleted.map((name) => name.replace(/\.[\w-]+$/, ''))])
    for (const name of hadRecords) {
      if (present.has(name)) continue
      logger.warn({ partition: name }, 'directory of a partition is missing')
      marks.doubt(name, 'files-missing')
    }
    if (!directory.isIntact) for (const name of names) marks.doubt(name, 'directory')
    this.#isLoading = true
    try {
      await countingDown(environment.metrics.partitionsToRecover, names.length, (step) =>
        forEachBounded(names, maxConcurrentLogs, (name) => this.#loadOrFail(name, isClean, hintFor).then(step)),
      )
      // The counts of segments must be gone before a log changes.
      await this.#saveDoubts()
    } finally {
      this.#isLoading = false
    }
    // A killed process may have made directories that it had not synced yet.
    if (!isClean) await environment.platform.files.syncDirectory(path)
  }

  async #loadOrFail(name: string, isClean: boolean, hintFor: HintFor): Promise<void> {
    const { environment, logger, directory, replicas } = this.#options
    try {
      await this.#load(name, isClean, hintFor)
      // The directory was half made, and is gone.
      if (replicas.fault(name) !== undefined) replicas.remove(name)
    } catch (error) {
      if (!(error instanceof StorageError) || error.cause !== undefined) throw storageErrorOf(error, directory.path)
      const storedId = await this.#topicIdOf(name)
      const hint = hintFor(name, storedId)
      const topicId = storedId ?? hint.topicId
      const offsets = { ...hint, logStartToStore: hint.logStartOffset }
      if (error instanceof JournalLossError)
        return replicas.fail(name, { state: 'awaiting-repair', error, topicId, offsets })
      const state = isDamage(error, environment.isInCluster) ? 'damaged' : 'foreign'
      const formerEnd = soundEndOf(error) && (await this.#endBehindDamage(name, hint))
      replicas.fail(name, { state, error, topicId, offsets, formerEnd })
      directory.marks.doubt(name, 'damaged')
      logger.error({ partition: name, error }, 'partition is damaged')
    }
  }

  /** The checkpoints may be late or lost, so the files are read. They add only the records that the files no longer show. */
  async #endBehindDamage(name: string, { highWatermark, recoveryPoint }: LoadHint): Promise<LogEnd | undefined> {
    const { environment, directory } = this.#options
    const last = await lastBatchIn(environment, join(directory.path, name)).catch(() => 'unknown' as const)
    if (last === 'unknown') return undefined
    const knownEndOffset = Math.max(0, highWatermark, last !== 'none' && last.isTorn ? recoveryPoint : 0)
    if (last === 'none' || knownEndOffset > last.endOffset)
      return { endOffset: knownEndOffset, leaderEpoch: -1 as LeaderEpoch }
    return { endOffset: last.endOffset, leaderEpoch: last.leaderEpoch }
  }

  async #load(name: string, isClean: boolean, hintFor: HintFor): Promise<void> {
    const { environment, directory: host } = this.#options
    const { marks } = host
    const { files } = environment.platform
    const directory = join(host.path, name)
    if (marks.get(name).awaitsRepair) throw new JournalLossError(host.path, name)
    const topicId = await readPartitionMetadata(files, directory)
    const hint = hintFor(name, topicId)
    const keepsAcknowledged = (endOffset: Offset) => endOffset >= (hint.storedOffset ?? Number.POSITIVE_INFINITY)
    const noteCut = async (transactions: readonly CutTransaction[], endOffset: Offset) => {
      if (keepsAcknowledged(endOffset)) return
      marks.doubt(name, 'cut')
      marks.noteCutTransactions(name, transactions)
      await this.#saveDoubts()
    }
    const doubt = async (reason: DoubtReason, endOffset: Offset, gapOffset?: Offset) => {
      if (keepsAcknowledged(endOffset)) return
      marks.doubt(name, reason)
      if (gapOffset !== undefined) marks.deferGap(name, gapOffset)
      if (host.isIntact) await this.#saveDoubts()
    }
    if (topicId === undefined) {
      const { segments } = await PartitionFiles.list(files, directory)
      // A first append that could not open `partition.metadata` leaves only an empty segment.
      const hasLog = hint.recoveryPoint > 0 ? segments.length > 0 : await hasRecords(files, directory, segments)
      // An earlier start that found the file missing has removed the marker of the clean shutdown.
      const wasRefused = marks.get(name).doubt === 'damaged'
      if (hasLog && (isClean || hint.recoveryPoint > 0 || hint.hasLostMarks === true || wasRefused)) {
        throw new StorageError(`Directory ${directory} has a log but no partition.metadata with a topic id`, directory)
      }
      // No sync is known to have covered the directory.
      await doubt('files-missing', 0)
      return await host.remover.keepUnidentified(name)
    }
    const { topicId: markedId = topicId, damagedSegment: checkFrom } = marks.get(name)
    if (markedId !== topicId) {
      marks.doubt(name, 'files-missing')
      marks.forgetProgress(name)
    }
    const skipsSyncs = marks.get(name).isUnsynced === true
    const isOfLog = markedId === topicId && hint.acceptsRemoval !== true
    const segmentRecords = isOfLog
      ? { ...marks.get(name), hasAllLogStarts: host.isIntact || this.#hasFoundLogStarts }
      : undefined
    const options = { ...hint, environment, directory, isClean, checkFrom, skipsSyncs, segmentRecords, doubt, noteCut }
    const loaded = await loadPartition(options)
    marks.endCheck(name)
    const { log } = this.#open(name, topicId, loaded, hint.config, hint.cleanedOffset)
    marks.noteSegmentCount(name, minSegmentCountOf(log, marks.get(name)))
  }

  /** A disk without room for the marks is in doubt as a whole. */
  async #saveDoubts(): Promise<void> {
    const { directory } = this.#options
    await directory.marks.save().catch(async (error: unknown) => {
      if (!this.#isLoading || !(error instanceof StorageError ? error.isDiskFull : isDiskFull(error))) throw error
      await directory.markInDoubt()
    })
  }

  /** Topic id of a faulty replica, if its directory still has one. */
  async #topicIdOf(name: string): Promise<Uuid | undefined> {
    const { environment, directory } = this.#options
    try {
      return await readPartitionMetadata(environment.platform.files, join(directory.path, name))
    } catch (error) {
      if (error instanceof StorageError) return undefined
      throw storageErrorOf(error, directory.path)
    }
  }

  #open(name: string, topicId: Uuid, loaded: LoadedLog, config: TopicConfig, cleanedOffset: Offset): OpenReplica {
    const { environment, directory: host, replicas } = this.#options
    const site = { ...parsePartitionName(name)!, host, journal: host.journal, directory: join(host.path, name) }
    if (loaded.segments.length === 0) host.marks.forgetCutTransactions(name)
    const log = new LocalLog({ ...site, environment, topicId, config, loaded, cleanedOffset })
    if (host.marks.get(name).topicId !== topicId) host.marks.forgetTopicId(name)
    return replicas.open(name, log)
  }
}

export function hintOf(log: LocalLog): LoadHint {
  const { topicId, recoveryPoint, logStartOffset, highWatermark, cleanedOffset, config, storedOffset } = log
  return { topicId, recoveryPoint, logStartOffset, highWatermark, cleanedOffset, config, storedOffset }
}
