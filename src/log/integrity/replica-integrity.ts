import { basename, join } from 'node:path'
import {
  type LeaderEpoch,
  type Offset,
  partitionName,
  type TopicPartition,
  type Uuid,
  zeroUuid,
} from '../../base/index.ts'
import type { TopicConfig } from '../../config/index.ts'
import { leaderEpochFile } from '../checkpoint-files.ts'
import type { LogEnvironment } from '../environment.ts'
import {
  DamagedLogError,
  type DamagedSegmentError,
  EpochMismatchError,
  JournalLossError,
  type StorageError,
} from '../errors.ts'
import type { LocalLog } from '../local-log.ts'
import type { LogDirectory } from '../log-directory.ts'
import type { DamagedPartition, DirectoryIntegrity, LogDamage, LogSpec } from '../manager-types.ts'
import { parsePartitionName, removeOwnFile } from '../own-files.ts'
import { cutPartition, releaseDamaged } from './cut-records.ts'
import { checkAgainstMetadata, mayContradictMetadata } from './metadata-check.ts'

/**
 * Keeps track of which replicas of a thread may have lost acknowledged records, and holds and repairs damaged logs.
 * A mark in any directory counts, because a partition may have changed directories.
 */
export class ReplicaIntegrity {
  readonly #environment: LogEnvironment
  readonly #directories: readonly LogDirectory[]
  /** The latest config of each log that waits for its mark. */
  readonly #wanted = new WeakMap<LocalLog, TopicConfig>()
  /** Damage in logs that are still online. */
  readonly #found = new WeakMap<TopicPartition, DamagedSegmentError>()

  constructor(environment: LogEnvironment, directories: readonly LogDirectory[]) {
    this.#environment = environment
    this.#directories = directories
  }

  get #online(): LogDirectory[] {
    return this.#directories.filter(({ isOnline }) => isOnline)
  }

  report(): DirectoryIntegrity[] {
    const doubted = new Set(
      this.#directories.flatMap(({ marks }) => marks.names()).filter((name) => this.isInDoubt(name)),
    )
    // The metadata may name any directory for a partition, and one that left for a lost directory has only its note here.
    for (const name of this.#directories.flatMap(({ notes }) => notes.names())) {
      if (!this.#directories.some((each) => each.holds(name))) doubted.add(name)
    }
    const inDoubt = [...doubted].flatMap((name) => parsePartitionName(name) ?? [])
    return this.#online.map(({ directoryId, isIntact }) => ({ directoryId, isIntact, inDoubt }))
  }

  isInDoubt(name: string): boolean {
    return this.#directories.some(({ marks }) => marks.get(name).doubt !== undefined)
  }

  async clearDoubt(name: string): Promise<void> {
    if (this.#directories.some(({ faults }) => faults.has(name))) return
    const marked = this.#directories.filter(({ marks }) => marks.get(name).doubt !== undefined)
    const repaired = marked.filter(({ marks }) => marks.get(name).doubt === 'damaged')
    for (const { marks } of marked) marks.set(name, { doubt: undefined })
    const log = this.#directories.find(({ logs }) => logs.has(name))?.logs.get(name)
    for (const directory of marked.filter(({ isOnline }) => isOnline)) {
      if (log !== undefined && repaired.includes(directory))
        await directory.guard(() => releaseDamaged(this.#environment, directory.path, name, log))
      await directory.marks.save()
    }
  }

  /** True if the replica is held unloaded, because the journal of its directory was damaged. */
  awaitsRepair(name: string): boolean {
    return this.#directories.some(({ marks }) => marks.get(name).awaitsRepair)
  }

  /**
   * Loads a replica that waits after a damaged journal. Only for one that has others to copy from, because recovery cuts
   * it at the first lost batch. Throws `StorageError` if its directory fails.
   */
  async loadHeld(name: string): Promise<void> {
    const directory = this.#directories.find(({ faults }) => faults.get(name)?.error instanceof JournalLossError)
    // A move may have left a newer log in another directory.
    if (directory?.isOnline !== true || this.#directories.some(({ logs }) => logs.has(name))) return
    directory.marks.set(name, { awaitsRepair: undefined })
    await directory.guard(() => directory.reload(name))
    if (directory.logs.has(name) || !directory.faults.has(name)) this.#environment.probe.damagedLogs.value--
  }

  /** See `checkAgainstMetadata`. Undefined if there is nothing to do. Throws `StorageError` if a directory fails. */
  checkLoaded(name: string, spec: LogSpec): Promise<void> | undefined {
    const directory = this.#directories.find(({ logs }) => logs.has(name))
    if (directory?.isOnline !== true || !mayContradictMetadata(directory, name, spec)) return undefined
    return directory.guard(async () => {
      await checkAgainstMetadata(this.#environment, directory, name, spec)
      this.countDamaged()
    })
  }

  /** Call before an empty log is made in `home`. It is in doubt if the replica may have had records. */
  async beforeCreate(name: string, { isNew, directoryId }: LogSpec, home: LogDirectory): Promise<void> {
    const isKnown = directoryId !== undefined && directoryId !== zeroUuid
    const former = this.#directories.filter((each) => !isKnown || each.directoryId === directoryId)
    const mayBeLost = former.length === 0 || former.some(({ isIntact, notes }) => !isIntact || notes.get(name))
    if (!this.isInDoubt(name) && (isNew === true || !mayBeLost)) return
    home.marks.doubt(name, 'directory')
    if (home.isIntact) await home.marks.save()
  }

  /** `assigned` has the names of all partitions that the node should have. */
  async settle(assigned: ReadonlyMap<string, Uuid>): Promise<void> {
    const isHeld = (name: string) => this.#directories.some((each) => each.holds(name) || each.isReopening(name))
    const unopened = [...assigned.keys()].filter((name) => !isHeld(name))
    const settled = this.#online.map((directory) => {
      const { marks, isIntact } = directory
      for (const name of marks.names()) if (!assigned.has(name) && !isHeld(name)) marks.forget(name)
      if (!isIntact) for (const name of unopened) marks.doubt(name, 'directory')
      return directory.markIntact()
    })
    // A directory reports its own fault.
    await Promise.allSettled(settled)
  }

  /** The partition is deleted. */
  async forget(name: string): Promise<void> {
    for (const directory of this.#directories) {
      const { marks, isOnline, path } = directory
      if (marks.get(name).doubt === 'damaged' && isOnline)
        await directory.guard(() => releaseDamaged(this.#environment, path, name, 'deleted'))
      marks.forget(name)
    }
    if (this.#environment.probe.damagedLogs.value > 0) this.countDamaged()
  }

  /**
   * Gives a log its config. One that is to acknowledge without syncing goes on syncing until its mark is durable. Never
   * rejects, since a directory reports its own fault.
   */
  configure(log: LocalLog, config: TopicConfig): Promise<unknown> | undefined {
    const name = partitionName(log.topic, log.partition)
    const isMarked = ({ marks }: LogDirectory) => marks.get(name).isUnsynced === true
    this.#wanted.set(log, config)
    if (config.flushMessages === 1) {
      log.updateConfig(config)
      if (log.isOnline && this.#directories.some(isMarked)) void this.#unmarkOnceSynced(log, name, config)
      return undefined
    }
    const holder = this.#directories.find(({ logs }) => logs.get(name) === log)
    const wasUnsynced = !log.needsSync && holder !== undefined && isMarked(holder)
    log.updateConfig(wasUnsynced ? config : { ...config, flushMessages: 1 })
    // In all directories, because the log may be moving.
    for (const { marks } of this.#directories) marks.set(name, { isUnsynced: true })
    return Promise.allSettled(this.#online.map(({ marks }) => marks.save())).then(() => {
      if (!wasUnsynced && this.#wanted.get(log) === config) log.updateConfig(config)
    })
  }

  async #unmarkOnceSynced(log: LocalLog, name: string, config: TopicConfig): Promise<void> {
    const isSynced = await log.flush().then(
      () => true,
      () => false,
    )
    if (!isSynced || this.#wanted.get(log) !== config || !log.isOnline) return
    for (const { marks } of this.#directories) marks.set(name, { isUnsynced: undefined })
  }

  damageOf(name: string): LogDamage | undefined {
    const holder = this.#holderOfDamaged(name)
    if (holder === undefined) return undefined
    const { error, topicId, offsets } = holder.faults.get(name)!
    const { leaderEpoch = -1 as LeaderEpoch, endOffset = 0 } = soundEndOf(error) ?? {}
    const highWatermark = Math.max(0, offsets.highWatermark)
    return { ...parsePartitionName(name)!, topicId, error, leaderEpoch, endOffset, highWatermark }
  }

  /** A log that waits after a damaged journal was never read, so nothing says where to cut it. */
  #holderOfDamaged(name: string): LogDirectory | undefined {
    return this.#directories.find(({ faults }) => {
      const fault = faults.get(name)
      return fault?.isDamaged && !(fault.error instanceof JournalLossError)
    })
  }

  /** Damage that was found in a log that is still online. */
  damageIn(log: TopicPartition): DamagedSegmentError | undefined {
    return this.#found.get(log)
  }

  noteDamage(log: TopicPartition, error: DamagedSegmentError): void {
    if (this.#found.has(log)) return
    this.#found.set(log, error)
    this.countDamaged()
  }

  /** The damage of a directory's logs, offline or not. Damage in a segment that was removed since is over. */
  damagedIn({ faults, logs }: LogDirectory): DamagedPartition[] {
    const held = [...faults].filter(([, { isDamaged }]) => isDamaged)
    const damaged = held.map(([name, { error }]) => ({ name, message: error.message, isOffline: true }))
    for (const [name, log] of logs) {
      const error = this.#found.get(log)
      if (error === undefined) continue
      if (log.segments.some(({ logName }) => logName === basename(error.path))) {
        damaged.push({ name, message: error.message, isOffline: false })
      } else this.#found.delete(log)
    }
    return damaged
  }

  countDamaged(): void {
    this.#environment.probe.damagedLogs.value = this.#directories.flatMap((each) => this.damagedIn(each)).length
  }

  /** Takes a log in which a read found damage offline. Throws `StorageError` if its directory fails. */
  async hold(name: string, directory: LogDirectory, error: DamagedSegmentError): Promise<void> {
    const log = directory.logs.get(name)!
    const damagedSegment: Offset = Number.parseInt(basename(error.path), 10)
    directory.marks.set(name, { doubt: 'damaged', damagedSegment })
    await directory.marks.save()
    // A replay of its journal entries would undo the cut.
    await log.withoutCleaning(() => log.withFiles(() => log.withoutJournal(async () => log.goOffline(error))))
    await directory.guard(() => directory.reloadDamaged(name, error))
  }

  /** Cuts a damaged log and loads the rest. Throws `StorageError`. */
  async repair(name: string): Promise<void> {
    const directory = this.#holderOfDamaged(name)
    if (directory === undefined) return
    const { error } = directory.faults.get(name)!
    const end = soundEndOf(error)
    await directory.guard(() =>
      directory.reloadCut(name, end, async (path) => {
        const keptIn = await cutPartition(this.#environment, path, end, 'damaged')
        // The load rebuilds the file from the batches.
        if (error instanceof EpochMismatchError) await removeOwnFile(this.#environment, join(path, leaderEpochFile))
        const fields = { partition: name, logEndOffset: end?.endOffset ?? 0, keptIn, error: error.message }
        this.#environment.logger.warn(fields, 'damaged log truncated, to be copied from its leader')
      }),
    )
    this.#environment.probe.repairs.value++
    this.countDamaged()
  }
}

function soundEndOf(error: StorageError) {
  return error instanceof DamagedLogError ? error.soundEnd : undefined
}

/** Joins the reports of all threads. A directory counts only if it is online on each. */
export function mergeIntegrity(reports: readonly (readonly DirectoryIntegrity[])[]): DirectoryIntegrity[] {
  return [...Map.groupBy(reports.flat(), ({ directoryId }) => directoryId)]
    .filter(([, parts]) => parts.length === reports.length)
    .map(([directoryId, parts]) => ({
      directoryId,
      isIntact: parts.every(({ isIntact }) => isIntact),
      inDoubt: parts.flatMap(({ inDoubt }) => inDoubt),
    }))
}
