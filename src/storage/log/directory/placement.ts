import { partitionName, type Uuid, zeroUuid } from '../../../foundation/base/index.ts'
import type { LogEnvironment } from '../environment.ts'
import { StorageError } from '../errors.ts'
import type { LocalLog } from '../local-log.ts'
import type { LogSpec, MoveResult } from '../manager-types.ts'
import type { StrayReason } from '../removal/stray-logs.ts'
import type { Claims } from './directory-claims.ts'
import { freeDirectories } from './foreign-entries.ts'
import { LetterCase } from './letter-case.ts'
import type { LogDirectory } from './log-directory.ts'
import { checkNotOlder } from './metadata-check.ts'
import { type LogMoves, maxMovableNameLength } from './moving/log-moves.ts'
import { dropNotes, removeSecondCopy } from './moving/move-settlement.ts'
import type { ReplicaIntegrity } from './replica-integrity.ts'
import type { OpenReplica } from './replicas.ts'

/** Limit on the directory requests kept for partitions that don't exist here yet. */
const maxPreferred = 10_000

interface PlacementOptions {
  readonly environment: LogEnvironment
  readonly claims: Claims
  readonly directories: readonly LogDirectory[]
  readonly integrity: ReplicaIntegrity
  readonly moves: LogMoves
  onPlaced(log: LocalLog, directoryId: Uuid): void
}

/**
 * Decides which directory has a partition: finds its log, chooses a directory for a new one, and removes logs of the same
 * name that belong to other topics. Calls for one partition must not overlap. `LogManager` describes them.
 */
export class Placement {
  readonly letterCase: LetterCase
  readonly #options: PlacementOptions
  readonly #directories: readonly LogDirectory[]
  /** The topic id last requested, by partition name. Logs of that name with another id belong to earlier topics. */
  readonly #topicIds = new Map<string, Uuid>()
  /** Requested directory paths for partitions that don't exist here yet, by partition name. */
  readonly #preferred = new Map<string, string>()
  /** Names of partitions that were asked for, and may be in a directory that could not be opened. */
  readonly #missing = new Set<string>()

  constructor(options: PlacementOptions) {
    this.#options = options
    this.#directories = options.directories
    this.letterCase = new LetterCase(options.environment.platform.files, options.directories)
  }

  /** The partitions that the node should have. */
  get assigned(): ReadonlyMap<string, Uuid> {
    return this.#topicIds
  }

  /**
   * Prefers a log of the requested topic id, then any log, then a faulty replica. Several directories have the partition
   * if one was away while the topic was recreated, or has failed in a move.
   */
  directoryOf(name: string): LogDirectory | undefined {
    return (
      this.#holderOf(name, this.#topicIds.get(name)) ??
      this.#directories.find(({ replicas }) => replicas.opened(name) !== undefined) ??
      this.#directories.find(({ replicas }) => replicas.has(name))
    )
  }

  /** A directory that opens again may load an outdated copy, which stays until `settleReopened`. So the log in use comes first. */
  #holderOf(name: string, topicId: Uuid | undefined): LogDirectory | undefined {
    const holders = this.#directories.filter(
      ({ replicas }) => topicId !== undefined && replicas.log(name)?.topicId === topicId,
    )
    return holders.find(({ replicas }) => replicas.opened(name)?.isConfigured) ?? holders[0]
  }

  async getOrCreate(spec: LogSpec): Promise<LocalLog> {
    const { integrity } = this.#options
    const name = partitionName(spec.topic, spec.partition)
    const isFirst = !this.#topicIds.has(name)
    this.#topicIds.set(name, spec.topicId)
    // A new empty log would be taken for the replacement of one that is being reopened.
    const reopening = this.#directories.find((directory) => directory.isReopening(name))
    if (reopening !== undefined) throw reopening.error
    if (spec.isOnlyCopy !== true && integrity.awaitsRepair(name)) await integrity.loadAwaiting(name)
    if (spec.isOnlyCopy === true && integrity.hasRemovedFiles(name)) await integrity.acceptRemoval(name)
    for (const directory of this.#directories) checkNotOlder(directory, name, spec)
    const checked = isFirst && spec.isNew !== true ? integrity.checkLoaded(name, spec) : undefined
    if (checked !== undefined) await checked
    const directory = this.#holderOf(name, spec.topicId) ?? this.#directories.find((each) => mayHave(each, name, spec))
    if (directory === undefined) return await this.#create(name, spec)
    if (directory.error !== undefined) throw directory.error
    const replica = directory.replicas.get(name)!
    if (replica.state !== 'open') throw replica.error
    // Later in a run, an assignment may still be on its way to the metadata.
    return await this.#reuse(name, spec, directory, replica, isFirst ? spec.directoryId : undefined)
  }

  async #reuse(name: string, spec: LogSpec, directory: LogDirectory, replica: OpenReplica, assignedId?: Uuid) {
    const { integrity, moves, onPlaced } = this.#options
    const { log } = replica
    // Another directory reports its own fault, which doesn't affect this log.
    await this.#discardOthers(name, spec).catch(() => {})
    await integrity.configure(replica, spec.config)
    // Only replication can tell when a log may give up records that other replicas have on disk.
    if (log.usedTiering?.hasHistory && !spec.config.remoteStorageEnable && log.localStartOffset === log.logStartOffset)
      await log.tiering.detachRemote(spec.config.tieringGeneration)
    replica.isConfigured = true
    if (assignedId !== undefined) await dropNotes(name, this.#directories, assignedId)
    await moves.resume(name, log, directory)
    onPlaced(log, directory.directoryId)
    return log
  }

  async #create(name: string, spec: LogSpec): Promise<LocalLog> {
    const { environment, integrity, moves, onPlaced } = this.#options
    const assigned = this.#directories.find(({ directoryId }) => directoryId === spec.directoryId)
    this.#checkCanBeNew(name, spec, assigned)
    this.letterCase.claim(name)
    await moves.forget(name)
    await this.#discardOthers(name, spec)
    const free = await freeDirectories(environment.platform.files, this.#directories, name)
    const preferred = this.#preferred.get(name)
    this.#preferred.delete(name)
    const directory = free.find(({ path, isOnline }) => path === preferred && isOnline)
    const home = directory ?? (assigned?.isOnline && free.includes(assigned) ? assigned : this.#emptiest(free))
    if (assigned?.isOnline && home !== assigned) await assigned.notes.set(name, { peer: home.directoryId })
    await integrity.beforeCreate(name, spec, home)
    const replica = home.create(name, spec.topicId, spec.config)
    await integrity.configure(replica, spec.config)
    replica.isConfigured = true
    onPlaced(replica.log, home.directoryId)
    return replica.log
  }

  /**
   * Throws if the partition may be in a missing directory. A new empty log would count as newer when that directory
   * returns, and acknowledged records would be deleted. A partition without records has no files, so only the metadata
   * distinguishes it from a missing one.
   */
  #checkCanBeNew(name: string, { isNew, directoryId }: LogSpec, assigned: LogDirectory | undefined): void {
    const { environment, claims, moves } = this.#options
    // After a restart, a log made elsewhere could not be distinguished from one still in the assigned directory.
    if (isNew !== true && assigned?.error !== undefined) throw assigned.error
    const mayBeElsewhere = assigned === undefined || assigned.notes.get(name) !== undefined || moves.isMoving(name)
    if (claims.unopened.size > 0 && isNew !== true && mayBeElsewhere) {
      this.#missing.add(name)
      throw missingLog(name, [...claims.unopened.keys()])
    }
    this.#missing.delete(name)
    const wasKnown = directoryId !== undefined && directoryId !== zeroUuid
    if (isNew === true || !wasKnown || assigned !== undefined) return
    environment.logger.warn(
      { partition: name, directoryId },
      'partition starts empty: its log directory is no longer in log.dirs',
    )
  }

  #emptiest(candidates: readonly LogDirectory[]): LogDirectory {
    let emptiest: LogDirectory | undefined
    // A thread counts only its own partitions. If all broke ties alike, small topics would fill the first directory.
    const first = (this.#options.environment.share?.index ?? 0) % candidates.length
    for (const directory of [...candidates.slice(first), ...candidates.slice(0, first)]) {
      if (!directory.isOnline) continue
      if (emptiest === undefined || directory.replicas.count < emptiest.replicas.count) emptiest = directory
    }
    if (emptiest !== undefined) return emptiest
    throw this.#directories.find((directory) => directory.error !== undefined)!.error
  }

  /** Removes logs of this name with another topic id. In a failed directory, this happens at the latest when it is back. */
  async #discardOthers(name: string, spec: LogSpec): Promise<void> {
    for (const directory of this.#directories) {
      if (directory.isReopening(name)) await directory.whenReopenEnds()
      const found = directory.replicas.get(name)
      if (found === undefined || mayHave(directory, name, spec)) continue
      const { isOnline } = directory
      const fields = { topic: spec.topic, topicId: found.topicId, newTopicId: spec.topicId }
      this.#options.environment.logger.info(fields, 'log belongs to an earlier topic')
      const { fileDeleteDelayMs } = found.state === 'open' ? found.log.config : spec.config
      await directory.deleteUnassigned(name, fileDeleteDelayMs).catch((error: unknown) => {
        if (isOnline) throw error
      })
    }
  }

  async move(name: string, path: string): Promise<MoveResult> {
    const { claims, moves } = this.#options
    if (name.length > maxMovableNameLength) return 'name-too-long'
    const target = this.#directories.find((directory) => directory.path === path)
    if (target === undefined) return claims.unopened.has(path) ? 'directory-offline' : 'directory-not-found'
    if (!target.isOnline) return 'directory-offline'
    const source = this.directoryOf(name)
    if (source !== undefined) {
      const log = source.replicas.log(name)
      return log?.isOnline ? await moves.start(name, log, target) : 'partition-offline'
    }
    if (this.#missing.has(name) || this.#directories.some((each) => each.isReopening(name))) return 'partition-offline'
    this.#preferred.delete(name)
    this.#preferred.set(name, path)
    if (this.#preferred.size > maxPreferred) this.#preferred.delete(this.#preferred.keys().next().value!)
    return 'not-here'
  }

  delete(name: string, cause: 'deletion' | 'reset'): Promise<void> {
    return this.#giveUp(name, (directory) => {
      const delayMs = directory.replicas.log(name)?.config.fileDeleteDelayMs ?? 0
      return cause === 'reset' ? directory.delete(name, { cause }, delayMs) : directory.deleteUnassigned(name, delayMs)
    })
  }

  setAside(name: string, reason: StrayReason): Promise<void> {
    return this.#giveUp(name, (directory) => directory.setAside(name, reason).then(() => false))
  }

  /** Forgets a partition. `remove` takes its replica out of a directory, and resolves with true if that is deleted. */
  async #giveUp(name: string, remove: (directory: LogDirectory) => Promise<boolean>): Promise<void> {
    const { integrity, moves } = this.#options
    const failures: unknown[] = []
    await moves.forget(name).catch((error) => failures.push(error))
    this.#preferred.delete(name)
    this.#missing.delete(name)
    this.#topicIds.delete(name)
    this.letterCase.delete(name)
    let isDeleted = true
    for (const directory of this.#directories) {
      if (directory.isReopening(name)) await directory.whenReopenEnds()
      if (!directory.replicas.has(name)) continue
      if ((await remove(directory).catch((error) => failures.push(error))) !== true) isDeleted = false
    }
    await integrity.forget(name, isDeleted).catch((error) => failures.push(error))
    if (failures.length > 0) throw failures[0]
  }

  /** Removes a replica of a reopened directory if it was replaced meanwhile, or belongs to an earlier topic. */
  async settleReopened(directory: LogDirectory, name: string): Promise<void> {
    const { topicId, state } = directory.replicas.get(name) ?? {}
    if (topicId === undefined) return
    if (topicId !== (this.#topicIds.get(name) ?? topicId)) return void (await directory.deleteUnassigned(name, 0))
    const kept = this.#directories.find((other) => other !== directory && other.replicas.log(name)?.topicId === topicId)
    if (kept === undefined) return
    // Only a loaded log can be compared with the one that is in use.
    if (state === 'outdated') await directory.guard(() => directory.reload(name))
    if (directory.replicas.log(name) !== undefined) await removeSecondCopy(name, directory, kept)
  }
}

/**
 * True if the directory's replica of this name may belong to the topic. A partition's directory with an unknown topic id
 * can't belong to a partition that came after the start, because the directory knows the ids of those.
 */
function mayHave({ replicas }: LogDirectory, name: string, { topicId, isNew }: LogSpec): boolean {
  const found = replicas.get(name)
  if (found === undefined) return false
  return found.topicId === undefined ? isNew !== true : found.topicId === topicId
}

function missingLog(name: string, paths: readonly string[]): StorageError {
  const [where, them] =
    paths.length === 1
      ? ['a log directory that cannot be opened', 'that directory']
      : ['one of the log directories that cannot be opened', 'those directories']
  const message =
    `Partition ${name} may be in ${where}, ${paths.join(', ')}: it is offline until the node starts with ${them}, ` +
    `or starts empty when ${paths.length === 1 ? 'that is' : 'those are'} removed from log.dirs`
  return new StorageError(message, paths[0]!)
}
