import { basename } from 'node:path'
import { type LeaderEpoch, partitionName, type Uuid, zeroUuid } from '../../../foundation/base/index.ts'
import type { TopicConfig } from '../../../foundation/config/index.ts'
import type { LogEnvironment } from '../environment.ts'
import { RemovedFilesError, RemovedSegmentsError, soundEndOf } from '../errors.ts'
import { releaseDamaged } from '../integrity/cut-records.ts'
import type { DamagedPartition, DirectoryIntegrity, LogDamage, LogSpec } from '../manager-types.ts'
import { parsePartitionName } from '../own-files.ts'
import type { LogDirectory } from './log-directory.ts'
import { checkAgainstMetadata, mayContradictMetadata } from './metadata-check.ts'
import type { OpenReplica } from './replicas.ts'

/**
 * Keeps track of which replicas of a thread may have lost acknowledged records, and of damaged ones.
 * A mark in any directory counts, because a partition may have changed directories.
 */
export class ReplicaIntegrity {
  readonly #environment: LogEnvironment
  readonly #directories: readonly LogDirectory[]

  constructor(environment: LogEnvironment, directories: readonly LogDirectory[]) {
    this.#environment = environment
    this.#directories = directories
  }

  get #online(): LogDirectory[] {
    return this.#directories.filter(({ isOnline }) => isOnline)
  }

  #openIn(name: string): LogDirectory | undefined {
    return this.#directories.find(({ replicas }) => replicas.log(name) !== undefined)
  }

  #faultyIn(name: string, state: 'damaged' | 'awaiting-repair'): LogDirectory | undefined {
    return this.#directories.find(({ replicas }) => replicas.fault(name)?.state === state)
  }

  report(): DirectoryIntegrity[] {
    const doubted = new Set(
      this.#directories.flatMap(({ marks }) => marks.names()).filter((name) => this.isInDoubt(name)),
    )
    // The metadata may name any directory for a partition, and one that left for a lost directory has only its note here.
    for (const name of this.#directories.flatMap(({ notes }) => notes.names())) {
      if (!this.#directories.some((each) => each.replicas.has(name))) doubted.add(name)
    }
    const inDoubt = [...doubted].flatMap((name) => parsePartitionName(name) ?? [])
    return this.#online.map(({ directoryId, isIntact }) => ({ directoryId, isIntact, inDoubt }))
  }

  isInDoubt(name: string): boolean {
    return this.#directories.some(({ marks }) => marks.get(name).doubt !== undefined)
  }

  async clearDoubt(name: string): Promise<void> {
    if (this.#directories.some(({ replicas }) => replicas.fault(name) !== undefined)) return
    const marked = this.#directories.filter(({ marks }) => marks.get(name).doubt !== undefined)
    const repaired = marked.filter(({ marks }) => marks.get(name).doubt === 'damaged')
    for (const { marks } of marked) marks.clearDoubt(name)
    const log = this.#openIn(name)?.replicas.log(name)
    for (const directory of marked.filter(({ isOnline }) => isOnline)) {
      if (log !== undefined && repaired.includes(directory))
        await directory.guard(() => releaseDamaged(this.#environment, directory.path, name, log))
      await directory.marks.save()
    }
  }

  /** True if the replica is not loaded, because the journal of its directory was damaged. */
  awaitsRepair(name: string): boolean {
    return this.#directories.some(({ marks }) => marks.get(name).awaitsRepair)
  }

  /**
   * Loads a replica that waits after a damaged journal. Only for one that has others to copy from, because recovery cuts
   * it at the first lost batch. Throws `StorageError` if its directory fails.
   */
  async loadAwaiting(name: string): Promise<void> {
    const directory = this.#faultyIn(name, 'awaiting-repair')
    // A move may have left a newer log in another directory.
    if (directory?.isOnline !== true || this.#openIn(name) !== undefined) return
    directory.marks.stopAwaitingRepair(name)
    await directory.guard(() => directory.reload(name))
    if (directory.replicas.fault(name) === undefined) this.#environment.metrics.damagedLogs.value--
  }

  /** True if the replica is offline only because some of its files were removed. */
  hasRemovedFiles(name: string): boolean {
    const error = this.#faultyIn(name, 'damaged')?.replicas.fault(name)?.error
    return error instanceof RemovedFilesError || error instanceof RemovedSegmentsError
  }

  /** Only for a replica that has no better copy to wait for. Throws `StorageError` if its directory fails. */
  async acceptRemoval(name: string, keepsStart = false): Promise<void> {
    const directory = this.#faultyIn(name, 'damaged')!
    await directory.guard(() => directory.acceptRemoval(name, keepsStart))
    this.countDamaged()
  }

  /** See `checkAgainstMetadata`. Undefined if there is nothing to do. Throws `StorageError` if a directory fails. */
  checkLoaded(name: string, spec: LogSpec): Promise<void> | undefined {
    const directory = this.#openIn(name)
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
    const isHere = (name: string) => this.#directories.some((each) => each.replicas.has(name) || each.isReopening(name))
    const unopened = [...assigned.keys()].filter((name) => !isHere(name))
    const settled = this.#online.map((directory) => {
      const { marks, isIntact } = directory
      for (const name of marks.names()) if (!assigned.has(name) && !isHere(name)) marks.forget(name)
      if (!isIntact) for (const name of unopened) marks.doubt(name, 'directory')
      return directory.markIntact()
    })
    // A directory reports its own fault.
    await Promise.allSettled(settled)
  }

  /** The partition has left. Records that a repair has cut go too if it `isDeleted`. */
  async forget(name: string, isDeleted: boolean): Promise<void> {
    for (const directory of this.#directories) {
      const { marks, isOnline, path } = directory
      if (marks.get(name).doubt === 'damaged' && isOnline && isDeleted)
        await directory.guard(() => releaseDamaged(this.#environment, path, name, 'deleted'))
      marks.forget(name)
    }
    if (this.#environment.metrics.damagedLogs.value > 0) this.countDamaged()
  }

  /**
   * Gives a log its config. One that is to acknowledge without syncing goes on syncing until its mark is durable. Never
   * rejects, since a directory reports its own fault.
   */
  configure(replica: OpenReplica, config: TopicConfig): Promise<unknown> | undefined {
    const { log } = replica
    const name = partitionName(log.topic, log.partition)
    const isMarked = ({ marks }: LogDirectory) => marks.get(name).isUnsynced === true
    replica.wantedConfig = config
    if (config.flushMessages === 1) {
      log.updateConfig(config)
      if (log.isOnline && this.#directories.some(isMarked)) void this.#unmarkOnceSynced(replica, name, config)
      return undefined
    }
    const holder = this.#directories.find(({ replicas }) => replicas.log(name) === log)
    const wasUnsynced = !log.needsSync && holder !== undefined && isMarked(holder)
    log.updateConfig(wasUnsynced ? config : { ...config, flushMessages: 1 })
    // In all directories, because the log may be moving.
    for (const { marks } of this.#directories) marks.beginUnsynced(name)
    return Promise.allSettled(this.#online.map(({ marks }) => marks.save())).then(() => {
      if (!wasUnsynced && replica.wantedConfig === config) log.updateConfig(config)
    })
  }

  async #unmarkOnceSynced(replica: OpenReplica, name: string, config: TopicConfig): Promise<void> {
    const { log } = replica
    const isSynced = await log.flush().then(
      () => true,
      () => false,
    )
    if (!isSynced || replica.wantedConfig !== config || !log.isOnline) return
    for (const { marks } of this.#directories) marks.endUnsynced(name)
  }

  damageOf(name: string): LogDamage | undefined {
    const fault = this.#faultyIn(name, 'damaged')?.replicas.fault(name)
    if (fault === undefined) return undefined
    const { error, topicId, offsets, formerEnd } = fault
    const end = soundEndOf(error)
    const { leaderEpoch = -1 as LeaderEpoch, endOffset = 0 } = end ?? {}
    const isReadable = end !== undefined
    const highWatermark = Math.max(0, offsets.highWatermark)
    return {
      ...parsePartitionName(name)!,
      topicId,
      error,
      leaderEpoch,
      endOffset,
      highWatermark,
      isReadable,
      needsCut: !(error instanceof RemovedFilesError),
      formerEnd,
      remains: error instanceof RemovedSegmentsError ? error.remains : undefined,
    }
  }

  /** The scrubber has checked an open replica in a pass that began at `scrubbedMs`. `saveMarks` stores that. */
  noteScrubbed({ marks }: LogDirectory, name: string, replica: OpenReplica, scrubbedMs: number): void {
    replica.scrubbedMs = scrubbedMs
    if (replica.damage === undefined) marks.noteScrubbed(name, scrubbedMs)
  }

  async saveMarks(): Promise<void> {
    for (const { marks, isOnline } of this.#directories) if (isOnline) await marks.save()
  }

  /** The damage of a directory's logs, offline or not. Damage in a segment that was removed since is over. */
  damagedIn({ replicas }: LogDirectory): DamagedPartition[] {
    const offline = replicas.faults().filter(([, { state }]) => state === 'damaged' || state === 'awaiting-repair')
    const damaged = offline.map(([name, { error }]) => ({ name, message: error.message, isOffline: true }))
    for (const [name, replica] of replicas.allOpened()) {
      const { log, damage } = replica
      if (damage === undefined) continue
      if (log.segments.some(({ logName }) => logName === basename(damage.path))) {
        damaged.push({ name, message: damage.message, isOffline: false })
      } else replica.damage = undefined
    }
    return damaged
  }

  countDamaged(): void {
    this.#environment.metrics.damagedLogs.value = this.#directories.flatMap((each) => this.damagedIn(each)).length
  }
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
