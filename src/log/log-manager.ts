import { assert, type BrokerEpoch, partitionName, type TopicPartition, type Uuid, zeroUuid } from '../base/index.ts'
import type { ParsedConfig, TopicConfig } from '../config/index.ts'
import { type Timer, type Timers, trustedNow } from '../platform/index.ts'
import { schemaRefusalOf } from './append-rules.ts'
import { CleanerPace } from './cleaning/cleaner-pace.ts'
import { LogCleaner } from './cleaning/log-cleaner.ts'
import { enforceRetention, enforceRetentionOfAll } from './cleaning/retention.ts'
import type { Claims, NewIdentity } from './directory-claims.ts'
import type { LogEnvironment, ScheduleCheck } from './environment.ts'
import { type DamagedSegmentError, StorageError, storageErrorOf } from './errors.ts'
import { freeDirectories } from './foreign-entries.ts'
import { IdleLogs } from './integrity/idle-logs.ts'
import { ReplicaIntegrity } from './integrity/replica-integrity.ts'
import { Scrubber, scrubCheckMs } from './integrity/scrubber.ts'
import { LetterCase } from './letter-case.ts'
import type { LocalLog } from './local-log.ts'
import { LogDirectory } from './log-directory.ts'
import type { PacedIo } from './log-share.ts'
import type {
  DirectoryIntegrity,
  LogDamage,
  LogDirectoryState,
  LogDirectoryStatus,
  LogManager,
  LogManagerListener,
  LogSpec,
  MoveAnswer,
} from './manager-types.ts'
import { LogMoves, maxMovableNameLength } from './moving/log-moves.ts'
import { dropNotes, settleLogs, supersede } from './moving/move-settlement.ts'
import { parsePartitionName } from './own-files.ts'
import { freeUploaded } from './tiering/free-space.ts'
import type { PartitionLog } from './types.ts'

/** Limit on the directory requests kept for partitions that don't exist here yet. */
const maxPreferred = 10_000

/** The `LogManager`. `openLogManager` makes one. */
export class DirectoryLogManager implements LogManager {
  readonly metadataDirectory: string
  readonly #environment: LogEnvironment
  readonly #config: ParsedConfig
  readonly #claims: Claims
  readonly #retentionTimers: Timers
  readonly #directories: LogDirectory[] = []
  #metadataDirectoryId: Uuid | undefined
  readonly #timers = new Set<Timer>()
  readonly #cleaner: LogCleaner
  readonly #integrity: ReplicaIntegrity
  readonly #scrubber: Scrubber
  readonly #letterCase: LetterCase
  readonly #moves: LogMoves
  readonly #movePace: CleanerPace
  /** Requested directory paths for partitions that don't exist here yet, by partition name. */
  readonly #preferred = new Map<string, string>()
  /** Names of partitions that were asked for, and may be in a directory that could not be opened. */
  readonly #missing = new Set<string>()
  #cleanerBackoffMs: number
  #minFreePercent: number
  /** The topic id last requested, by partition name. Logs of that name with another id belong to deleted topics. */
  readonly #topicIds = new Map<string, Uuid>()
  /**
   * Logs that have their topic's settings. The others have the broker's defaults, which may expire or compact records
   * that the topic keeps. A node can wait for its metadata for any time.
   */
  readonly #configured = new WeakSet<LocalLog>()
  /** Creation and deletion of one partition come one after the other. Keys are in lower case: see `LetterCase`. */
  readonly #changes = new Map<string, Promise<unknown>>()
  #clusterId = ''
  #isEmpty: boolean = true
  #listener: LogManagerListener | undefined
  #isClosed: boolean = false

  constructor(
    environment: LogEnvironment,
    config: ParsedConfig,
    claims: Claims,
    retentionTimers = environment.platform.timers,
  ) {
    this.#environment = environment
    this.#claims = claims
    this.#retentionTimers = retentionTimers
    this.#config = config
    this.metadataDirectory = claims.metadataDirectory
    this.#cleaner = new LogCleaner({ environment, settings: config.values, logs: () => this.#configuredLogs() })
    this.#integrity = new ReplicaIntegrity(environment, this.#directories)
    this.#letterCase = new LetterCase(environment.platform.files, this.#directories)
    this.#scrubber = new Scrubber({
      ...{ environment, directories: this.#directories, integrity: this.#integrity },
      intervalMs: config.values.logScrubIntervalMs,
      maxBytesPerSecond: config.values.logScrubIoMaxBytesPerSecond,
    })
    this.#cleanerBackoffMs = config.values.logCleanerBackoffMs
    this.#minFreePercent = config.values.logLocalMinFreePercent
    const { clock, timers } = environment.platform
    const maxBytesPerSecond = config.values.replicaAlterLogDirsIoMaxBytesPerSecond
    const onIo = (bytes: number) => environment.share?.onIo('moving', bytes)
    this.#movePace = new CleanerPace({ clock, timers, maxBytesPerSecond, onIo })
    this.#moves = new LogMoves({
      environment,
      directories: this.#directories,
      pace: this.#movePace,
      onMoved: (log, directoryId) => this.#listener?.onPlaced(log, directoryId),
    })
  }

  get clusterId(): string {
    return this.#clusterId
  }

  get directoryIds(): readonly Uuid[] {
    return this.#directories.map((directory) => directory.directoryId)
  }

  get metadataDirectoryId(): Uuid {
    assert(this.#metadataDirectoryId !== undefined, 'the manager is open')
    return this.#metadataDirectoryId
  }

  get isEmpty(): boolean {
    return this.#isEmpty
  }

  get cleanBrokerEpoch(): BrokerEpoch | null {
    const epochs = new Set(this.#directories.map((directory) => directory.cleanBrokerEpoch))
    return epochs.size === 1 && this.#claims.unopened.size === 0 ? [...epochs][0]! : null
  }

  async open(identity: NewIdentity | undefined): Promise<void> {
    try {
      const { clusterId, directoryIds } = await this.#claims.label(identity)
      this.#clusterId = clusterId
      this.#metadataDirectoryId = directoryIds.get(this.metadataDirectory)
      for (const [path, directoryId] of directoryIds) {
        if (this.#claims.logDirectories.includes(path)) await this.#openDirectory(path, directoryId)
      }
      const areAllOpen = this.#claims.unopened.size === 0
      await settleLogs(this.#directories, areAllOpen, this.#environment.logger)
      await Promise.allSettled(
        this.#directories.map((each) => each.guard(() => this.#moves.findCopies(each, areAllOpen))),
      )
    } catch (error) {
      await this.close(undefined, false)
      throw error
    }
    for (const { topic, partition } of this.partitions()) this.#letterCase.add(partitionName(topic, partition))
    this.#isEmpty = this.#directories.every(({ logs, faults }) => logs.size === 0 && faults.size === 0)
    this.#countOffline()
  }

  /** Starts the periodic tasks, among them the check whether a full disk has room again. */
  startTasks(diskFullProbeIntervalMs: number): void {
    const { values } = this.#config
    const { clock } = this.#environment.platform
    this.#every(
      values.logRetentionCheckIntervalMs,
      values.logInitialTaskDelayMs,
      () => this.enforceRetention(),
      this.#retentionTimers,
    )
    this.#every(values.logFlushOffsetCheckpointIntervalMs, values.logInitialTaskDelayMs, () =>
      this.#onEachOnline((directory) => directory.saveChangedRecoveryPoints()),
    )
    const idleLogs = new IdleLogs()
    if (!this.#environment.platform.files.isVolatile) {
      const idleMs = values.logFlushOffsetCheckpointIntervalMs
      this.#every(idleMs, values.logInitialTaskDelayMs, () => idleLogs.storeStates(this.#allLogs()))
      const scrubMs = Math.min(values.logScrubIntervalMs, scrubCheckMs)
      if (scrubMs > 0) this.#every(scrubMs, scrubMs, () => this.scrub())
    }
    const watermarkIntervalMs = values.replicaHighWatermarkCheckpointIntervalMs
    this.#every(watermarkIntervalMs, watermarkIntervalMs, () =>
      this.#onEachOnline((directory) => directory.saveChangedHighWatermarks()),
    )
    const expirationIntervalMs = values.producerIdExpirationCheckIntervalMs
    const expire = async () => {
      for (const log of this.#allLogs()) log.expireProducers(trustedNow(clock))
    }
    this.#every(expirationIntervalMs, expirationIntervalMs, expire, this.#retentionTimers)
    this.#every(diskFullProbeIntervalMs, diskFullProbeIntervalMs, () => this.#reopenFullDisks())
    const backoffMs = () => Math.max(1, this.#cleanerBackoffMs)
    this.#every(backoffMs, backoffMs(), () => this.clean())
  }

  async #openDirectory(path: string, directoryId: Uuid): Promise<void> {
    const directory = new LogDirectory({
      environment: this.#environment,
      events: {
        onOffline: (failed, error) => this.#onOffline(failed, error),
        onDamage: (holder, log, error) => this.#onDamage(holder, log, error),
      },
      path,
      directoryId,
      defaultConfig: this.#config.topicDefaults,
    })
    try {
      const { files } = this.#environment.platform
      await (files.withBlockingReads?.(() => directory.load()) ?? directory.load())
      this.#directories.push(directory)
    } catch (error) {
      this.#claims.leaveOut(path, error)
      directory.fail(storageErrorOf(error, path))
      await directory.close(null, false)
    }
  }

  setListener(listener: LogManagerListener | undefined): void {
    this.#listener = listener
  }

  setScheduleCheck(check: ScheduleCheck): void {
    this.#environment.checkScheduled = check
  }

  checkSchemas(...batch: Parameters<LogManager['checkSchemas']>): ReturnType<LogManager['checkSchemas']> {
    return this.#environment.checkSchemas?.(...batch) ?? schemaRefusalOf(...batch, this.#environment)
  }

  get(topic: string, partition: number): PartitionLog | undefined {
    const name = partitionName(topic, partition)
    return this.#holderOf(name)?.logs.get(name)
  }

  faultOf(topic: string, partition: number): StorageError | undefined {
    const name = partitionName(topic, partition)
    const holder = this.#holderOf(name)
    return holder?.error ?? (holder?.logs.has(name) ? undefined : holder?.faults.get(name)?.error)
  }

  partitions(): readonly TopicPartition[] {
    const names = this.#directories.flatMap(({ logs, faults }) => [...logs.keys(), ...faults.keys()])
    return [...new Set([...names, ...this.#moves.names()])].map((name) => parsePartitionName(name)!)
  }

  getOrCreate(spec: LogSpec): Promise<PartitionLog> {
    const name = partitionName(spec.topic, spec.partition)
    return this.#inTurn(name, async () => {
      // Later in a run, an assignment may still be on its way to the metadata.
      const isFirst = !this.#topicIds.has(name)
      const assignedId = isFirst ? spec.directoryId : undefined
      this.#topicIds.set(name, spec.topicId)
      this.#checkReopened(name)
      if (spec.isOnlyCopy !== true && this.#integrity.awaitsRepair(name)) await this.#integrity.loadHeld(name)
      const checked = isFirst && spec.isNew !== true ? this.#integrity.checkLoaded(name, spec) : undefined
      if (checked !== undefined) await checked
      const holder =
        this.#directories.find(({ logs }) => logs.get(name)?.topicId === spec.topicId) ??
        this.#directories.find((directory) => mayHold(directory, name, spec))
      if (holder?.error !== undefined) throw holder.error
      const present = holder?.logs.get(name)
      if (holder !== undefined && present !== undefined) {
        // Another directory reports its own fault, which doesn't affect this log.
        await this.#discardOthers(name, spec).catch(() => {})
        await this.#integrity.configure(present, spec.config)
        if (present.usedTiering?.hasHistory && !spec.config.remoteStorageEnable)
          await present.tiering.detachRemote(spec.config.tieringGeneration)
        this.#configured.add(present)
        if (assignedId !== undefined) await dropNotes(name, this.#directories, assignedId)
        await this.#moves.resume(name, present, holder)
        this.#listener?.onPlaced(present, holder.directoryId)
        return present
      }
      if (holder !== undefined) throw holder.faults.get(name)?.error
      const assigned = this.#directories.find(({ directoryId }) => directoryId === spec.directoryId)
      this.#checkCanBeNew(name, spec, assigned)
      this.#letterCase.claim(name)
      await this.#moves.forget(name)
      await this.#discardOthers(name, spec)
      const free = await freeDirectories(this.#environment.platform.files, this.#directories, name)
      const preferred = this.#preferred.get(name)
      this.#preferred.delete(name)
      const directory = free.find(({ path, isOnline }) => path === preferred && isOnline)
      const home = directory ?? (assigned?.isOnline && free.includes(assigned) ? assigned : this.#emptiest(free))
      if (assigned?.isOnline && home !== assigned) await assigned.notes.set(name, { peer: home.directoryId })
      await this.#integrity.beforeCreate(name, spec, home)
      const log = home.create(spec.topic, spec.topicId, spec.partition, spec.config)
      await this.#integrity.configure(log, spec.config)
      this.#configured.add(log)
      this.#listener?.onPlaced(log, home.directoryId)
      return log
    })
  }

  ignoresCase(): boolean {
    return this.#letterCase.isIgnored
  }

  async collisionOf(topic: string, partition: number): Promise<StorageError | undefined> {
    const name = partitionName(topic, partition)
    if (parsePartitionName(name) === undefined) return undefined
    return await freeDirectories(this.#environment.platform.files, this.#directories, name).then(
      () => undefined,
      (error: unknown) => storageErrorOf(error, name),
    )
  }

  /** Throws while the partition's log is being reopened: a new empty log would be taken for its replacement. */
  #checkReopened(name: string): void {
    const reopening = this.#directories.find((directory) => directory.isReopening(name))
    if (reopening !== undefined) throw reopening.error ?? noDirectory()
  }

  /**
   * Throws if the partition may be in a missing directory. A new empty log would count as newer when that directory
   * returns, and acknowledged records would be deleted. A partition without records has no files, so only the metadata
   * distinguishes it from a missing one.
   */
  #checkCanBeNew(name: string, { isNew, directoryId }: LogSpec, assigned: LogDirectory | undefined): void {
    // After a restart, a log made elsewhere could not be distinguished from one still in the assigned directory.
    if (isNew !== true && assigned?.error !== undefined) throw assigned.error
    const mayBeElsewhere =
      assigned === undefined || assigned.notes.get(name) !== undefined || this.#moves.isMoving(name)
    if (this.#claims.unopened.size > 0 && isNew !== true && mayBeElsewhere) {
      this.#missing.add(name)
      throw missingLog(name, [...this.#claims.unopened.keys()])
    }
    this.#missing.delete(name)
    const wasKnown = directoryId !== undefined && directoryId !== zeroUuid
    if (isNew === true || !wasKnown || assigned !== undefined) return
    this.#environment.logger.warn(
      { partition: name, directoryId },
      'partition starts empty: its log directory is no longer in log.dirs',
    )
  }

  /** Deletes logs of this name with another topic id. In a failed directory, this happens at the latest when it is back. */
  async #discardOthers(name: string, spec: LogSpec): Promise<void> {
    for (const directory of this.#directories) {
      const log = directory.logs.get(name)
      const found = log ?? directory.faults.get(name)
      if (found === undefined || mayHold(directory, name, spec)) continue
      const { topic, topicId: newTopicId } = spec
      const { isOnline } = directory
      this.#environment.logger.info({ topic, topicId: found.topicId, newTopicId }, 'log of a deleted topic discarded')
      const { fileDeleteDelayMs } = log?.config ?? spec.config
      await directory.delete(name, fileDeleteDelayMs).catch((error: unknown) => {
        if (isOnline) throw error
      })
    }
  }

  move(topic: string, partition: number, path: string): Promise<MoveAnswer> {
    const name = partitionName(topic, partition)
    return this.#inTurn(name, async () => {
      if (name.length > maxMovableNameLength) return 'name-too-long'
      const target = this.#directories.find((directory) => directory.path === path)
      if (target === undefined) return this.#claims.unopened.has(path) ? 'directory-offline' : 'directory-not-found'
      if (!target.isOnline) return 'directory-offline'
      const holder = this.#holderOf(name)
      if (holder === undefined) {
        if (this.#missing.has(name) || this.#directories.some((each) => each.isReopening(name)))
          return 'partition-offline'
        this.#preferred.delete(name)
        this.#preferred.set(name, path)
        if (this.#preferred.size > maxPreferred) this.#preferred.delete(this.#preferred.keys().next().value!)
        return 'not-here'
      }
      const log = holder.logs.get(name)
      if (log === undefined || !log.isOnline) return 'partition-offline'
      return await this.#moves.start(name, log, target)
    })
  }

  #emptiest(candidates: readonly LogDirectory[]): LogDirectory {
    let emptiest: LogDirectory | undefined
    // A thread counts only its own partitions. If all broke ties alike, small topics would fill the first directory.
    const first = (this.#environment.share?.index ?? 0) % candidates.length
    for (const directory of [...candidates.slice(first), ...candidates.slice(0, first)]) {
      if (!directory.isOnline) continue
      if (emptiest === undefined || directory.partitionCount < emptiest.partitionCount) emptiest = directory
    }
    if (emptiest !== undefined) return emptiest
    throw this.#directories.find((directory) => directory.error !== undefined)?.error ?? noDirectory()
  }

  delete(topic: string, partition: number): Promise<void> {
    const name = partitionName(topic, partition)
    return this.#inTurn(name, async () => {
      const failures: unknown[] = []
      await this.#moves.forget(name).catch((error) => failures.push(error))
      this.#preferred.delete(name)
      this.#missing.delete(name)
      this.#topicIds.delete(name)
      this.#letterCase.delete(name)
      for (const directory of this.#directories) {
        const log = directory.logs.get(name)
        if (log === undefined && !directory.faults.has(name)) continue
        await directory.delete(name, log?.config.fileDeleteDelayMs ?? 0).catch((error) => failures.push(error))
      }
      await this.#integrity.forget(name).catch((error) => failures.push(error))
      if (failures.length > 0) throw failures[0]
    })
  }

  integrity(): readonly DirectoryIntegrity[] {
    return this.#integrity.report()
  }

  isInDoubt(topic: string, partition: number): boolean {
    return this.#integrity.isInDoubt(partitionName(topic, partition))
  }

  async clearDoubt(topic: string, partition: number): Promise<void> {
    const name = partitionName(topic, partition)
    if (this.#integrity.isInDoubt(name)) await this.#inTurn(name, () => this.#integrity.clearDoubt(name))
  }

  async settleDoubts(): Promise<void> {
    await Promise.all(this.#changes.values())
    if (!this.#isClosed) await this.#inTurn('', () => this.#integrity.settle(this.#topicIds))
  }

  damageOf(topic: string, partition: number): LogDamage | undefined {
    return this.#integrity.damageOf(partitionName(topic, partition))
  }

  repair(topic: string, partition: number): Promise<void> {
    const name = partitionName(topic, partition)
    return this.#inTurn(name, () => this.#integrity.repair(name))
  }

  #onDamage(directory: LogDirectory, log: TopicPartition, error: DamagedSegmentError): void {
    const name = partitionName(log.topic, log.partition)
    this.#integrity.noteDamage(log, error)
    if (this.#isClosed || this.#listener?.hasOtherReplicas?.(log.topic, log.partition) !== true) return
    const hold = async () => {
      if (directory.logs.get(name) !== log || !directory.isOnline) return
      await this.#moves.forget(name)
      if (directory.logs.get(name) !== log) return // it has moved, and the next read tells again
      await this.#integrity.hold(name, directory, error)
      const damage = this.#integrity.damageOf(name)
      if (damage !== undefined) this.#listener?.onDamaged?.(damage)
    }
    this.#inTurn(name, hold).catch((cause: unknown) => directory.fail(storageErrorOf(cause, directory.path)))
  }

  updateTopicConfigs(configs: ReadonlyMap<string, TopicConfig>, partitions: readonly TopicPartition[]): void {
    for (const { topic, partition } of partitions) {
      const config = configs.get(topic)
      if (config === undefined) continue
      for (const { logs } of this.#directories) {
        const log = logs.get(partitionName(topic, partition))
        if (log !== undefined) void this.#integrity.configure(log, config)
      }
    }
  }

  updateBrokerConfig(values: ParsedConfig['values']): void {
    this.#environment.producerIdExpirationMs = values.producerIdExpirationMs
    this.#cleanerBackoffMs = values.logCleanerBackoffMs
    this.#minFreePercent = values.logLocalMinFreePercent
    this.#cleaner.updateSettings(values)
    this.#movePace.maxBytesPerSecond = values.replicaAlterLogDirsIoMaxBytesPerSecond
  }

  failDirectory(path: string, error: StorageError): void {
    this.#directories.find((directory) => directory.path === path)?.followFailure(error)
  }

  countIo(kind: PacedIo, bytes: number): void {
    const pace = kind === 'cleaning' ? this.#cleaner.pace : this.#movePace
    pace.count(bytes)
  }

  enforceRetention(): Promise<void> {
    return enforceRetentionOfAll(this.#configuredLogs(), this.#environment.platform)
  }

  scrub(): Promise<void> {
    return this.#scrubber.run()
  }

  clean(): Promise<void> {
    return this.#cleaner.run()
  }

  directoryStates(): readonly LogDirectoryState[] {
    const opened = this.#directories.map(({ path, directoryId, error }) => ({ path, directoryId, error }))
    return [...opened, ...this.#unopenedStates()]
  }

  directories(): readonly LogDirectoryStatus[] {
    const opened = this.#directories.map((directory) => {
      const { path, directoryId, error, sizeBytes, logs } = directory
      const copies = this.#moves.copiesIn(directory)
      const damaged = this.#integrity.damagedIn(directory)
      return { path, directoryId, error, sizeBytes, partitions: [...logs.values()], damaged, copies }
    })
    const empty = { sizeBytes: 0, partitions: [], damaged: [], copies: [] }
    return [...opened, ...this.#unopenedStates().map((state) => ({ ...state, ...empty }))]
  }

  #unopenedStates(): LogDirectoryState[] {
    return [...this.#claims.unopened].map(([path, error]) => ({ path, directoryId: undefined, error }))
  }

  async close(brokerEpoch?: BrokerEpoch, hasServed = true): Promise<void> {
    this.#isClosed = true
    this.#cleaner.stop()
    for (const timer of this.#timers) timer.cancel()
    await this.#scrubber.stop()
    await Promise.all(this.#changes.values())
    await this.#moves.stop()
    for (const directory of this.#directories) await directory.close(brokerEpoch ?? null, hasServed)
    this.#environment.writeBehind.stop()
    await this.#environment.handles.drained()
    await this.#claims.release()
  }

  #configuredLogs(): LocalLog[] {
    return this.#allLogs().filter((log) => this.#configured.has(log))
  }

  #allLogs(): LocalLog[] {
    return this.#directories.flatMap((directory) => [...directory.logs.values()])
  }

  /**
   * The directory that holds the partition. Prefers a log of the requested topic id, then any log, then a damaged
   * folder. Several exist only if a directory was away while the topic was recreated.
   */
  #holderOf(name: string): LogDirectory | undefined {
    const directories = this.#directories
    const topicId = this.#topicIds.get(name)
    return (
      directories.find(({ logs }) => logs.has(name) && logs.get(name)?.topicId === topicId) ??
      directories.find(({ logs }) => logs.has(name)) ??
      directories.find(({ faults }) => faults.has(name))
    )
  }

  #onOffline(directory: LogDirectory, error: StorageError): void {
    this.#countOffline()
    this.#listener?.onDirectoryOffline(directory.path, error)
  }

  #countOffline(): void {
    const offline = this.#directories.filter((directory) => !directory.isOnline)
    this.#integrity.countDamaged()
    this.#environment.probe.offlineDirectories.value = this.#claims.unopened.size + offline.length
  }

  /** Any other fault needs a person, and a restart. */
  async #reopenFullDisks(): Promise<void> {
    for (const directory of this.#directories) {
      if (directory.isOnline)
        await directory.files.keepReserve().catch((error: unknown) => directory.failIfAtFault(error))
      const tiered = [...directory.logs.values()].flatMap(({ usedTiering }) =>
        usedTiering?.isAttached ? usedTiering : [],
      )
      if (tiered.length > 0) await freeUploaded(this.#environment.platform, directory, tiered, this.#minFreePercent)
      if (!directory.canReopen) continue
      await this.#moves.dropCopies(directory)
      if (directory.isFull) await this.#freeSpace(directory)
      if (!directory.canReopen || !(await directory.hasRoom())) continue
      await directory.reopen()
      await this.#settleReopened(directory)
      this.#countOffline()
      this.#listener?.onDirectoryOnline(directory.path)
    }
  }

  /** Removes everything from a full disk that is due or expired, without waiting for the usual delays. */
  async #freeSpace(directory: LogDirectory): Promise<void> {
    await directory.files.releaseReserve()
    await directory.removeNow()
    this.#listener?.onStillFull?.()
    for (const log of [...directory.logs.values()]) {
      if (this.#configured.has(log)) await enforceRetention(log, trustedNow(this.#environment.platform.clock))
      // The roll of the next log needs space for its indexes.
      await directory.removeNow()
    }
  }

  /** Deletes the logs of a reopened directory that were replaced meanwhile or belong to deleted topics. */
  async #settleReopened(directory: LogDirectory): Promise<void> {
    const topicIdOf = (name: string) => directory.logs.get(name)?.topicId ?? directory.faults.get(name)?.topicId
    const isOfDeleted = (name: string) => {
      const topicId = topicIdOf(name)
      return topicId !== undefined && topicId !== (this.#topicIds.get(name) ?? topicId)
    }
    const replacementOf = (name: string) =>
      this.#directories.find((other) => other !== directory && other.logs.get(name)?.topicId === topicIdOf(name))
    const settled = [...directory.logs.keys(), ...directory.faults.keys()].map((name) =>
      this.#inTurn(name, async () => {
        const kept = directory.logs.has(name) ? replacementOf(name) : undefined
        if (isOfDeleted(name)) await directory.delete(name, 0)
        else if (kept !== undefined) await supersede(name, directory, kept)
      }),
    )
    await Promise.all(settled)
  }

  async #onEachOnline(work: (directory: LogDirectory) => Promise<void>): Promise<void> {
    for (const directory of this.#directories) {
      if (!directory.isOnline) continue
      await work(directory).catch((error: unknown) => {
        if (directory.isOnline) throw error
      })
    }
  }

  /** Repeats `work`, pausing for the current `intervalMs` after each run. Disk faults are reported at their source. */
  #every(
    intervalMs: number | (() => number),
    delayMs: number,
    work: () => Promise<void>,
    timers = this.#environment.platform.timers,
  ): void {
    const timer = timers.set(Math.min(delayMs, 2 ** 31 - 1), () => {
      this.#timers.delete(timer)
      work()
        .catch((error: unknown) => this.#environment.logger.warn({ error }, 'periodic log task failed'))
        .finally(() => {
          const nextMs = typeof intervalMs === 'number' ? intervalMs : intervalMs()
          if (!this.#isClosed) this.#every(intervalMs, nextMs, work, timers)
        })
    })
    this.#timers.add(timer)
  }

  #inTurn<T>(name: string, work: () => Promise<T>): Promise<T> {
    const key = name.toLowerCase()
    const result = (this.#changes.get(key) ?? Promise.resolve()).then(work)
    const settled = result.then(
      () => {},
      () => {},
    )
    this.#changes.set(key, settled)
    void settled.then(() => {
      if (this.#changes.get(key) === settled) this.#changes.delete(key)
    })
    return result
  }
}

/**
 * True if the directory's log or damaged folder of this name may belong to the topic. A folder with an unknown topic id
 * can't belong to a partition that came after the start, because the directory knows the ids of those.
 */
function mayHold({ logs, faults }: LogDirectory, name: string, { topicId, isNew }: LogSpec): boolean {
  const found = logs.get(name) ?? faults.get(name)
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

function noDirectory(): StorageError {
  return new StorageError('No log directory is online', '')
}
