import {
  assert,
  type BrokerCondition,
  type BrokerEpoch,
  partitionName,
  type TopicPartition,
  type Uuid,
} from '../../foundation/base/index.ts'
import type { ParsedConfig, TopicConfig } from '../../foundation/config/index.ts'
import { type Timer, type Timers, trustedNow } from '../../foundation/platform/index.ts'
import { schemaRefusalOf } from './appends/append-rules.ts'
import { CleanerPace } from './cleaning/cleaner-pace.ts'
import { LogCleaner } from './cleaning/log-cleaner.ts'
import { enforceRetention, enforceRetentionOfAll } from './cleaning/retention.ts'
import type { RetentionKeeper } from './cleaning/retention-keeper.ts'
import { CutCopyCount } from './directory/cut-copy-count.ts'
import { DamageResponse } from './directory/damage.ts'
import type { Claims, NewIdentity } from './directory/directory-claims.ts'
import { freeDirectories } from './directory/foreign-entries.ts'
import { LogDirectory } from './directory/log-directory.ts'
import { LogMoves } from './directory/moving/log-moves.ts'
import { settleLogs } from './directory/moving/move-settlement.ts'
import { Placement } from './directory/placement.ts'
import { ReplicaIntegrity } from './directory/replica-integrity.ts'
import type { Assignment } from './directory/replica-marks.ts'
import { DiskWatch } from './disk/disk-watch.ts'
import type { LogEnvironment, ScheduleCheck } from './environment.ts'
import { type StorageError, storageErrorOf } from './errors.ts'
import { IdleLogs } from './integrity/idle-logs.ts'
import { Scrubber, scrubCheckMs } from './integrity/scrubber.ts'
import type { LocalLog } from './local-log.ts'
import type { PacedIo } from './log-share.ts'
import type {
  DirectoryIntegrity,
  LogDamage,
  LogDirectoryState,
  LogDirectoryStatus,
  LogManager,
  LogManagerListener,
  LogSpec,
  MoveResult,
} from './manager-types.ts'
import { parsePartitionName } from './own-files.ts'
import type { DeletionJudge } from './removal/removal.ts'
import type { StrayReason } from './removal/stray-logs.ts'
import { freeUploaded } from './tiering/free-space.ts'
import type { PartitionLog } from './types.ts'

/** Interval of the checks for busy disks, and for set-aside logs that were removed. */
const reportMs = 5000
/** Interval at which segments are reported to the memory budget, and idle producers make room. */
const memoryCheckMs = 30_000

/** The `LogManager`: opens the directories, runs the periodic tasks, and orders the changes of each partition. */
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
  readonly #moves: LogMoves
  readonly #movePace: CleanerPace
  readonly #placement: Placement
  readonly #damage: DamageResponse
  #diskWatches: readonly DiskWatch[] = []
  readonly #cutCopies: CutCopyCount
  #cleanerBackoffMs: number
  #minFreePercent: number
  /** Creation and deletion of one partition come one after the other. Keys are in lower case: see `LetterCase`. */
  readonly #changes = new Map<string, Promise<unknown>>()
  /** The latest run of `#checkDisks`. It may be loading logs, which must end before the directories are unlocked. */
  #diskCheck: Promise<void> | undefined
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
    const directories = this.#directories
    const integrity = new ReplicaIntegrity(environment, directories)
    this.#integrity = integrity
    this.#scrubber = new Scrubber({
      environment,
      directories,
      integrity,
      intervalMs: config.values.logScrubIntervalMs,
      maxBytesPerSecond: config.values.logScrubIoMaxBytesPerSecond,
    })
    this.#cleanerBackoffMs = config.values.logCleanerBackoffMs
    this.#minFreePercent = config.values.logLocalMinFreePercent
    const { clock, timers } = environment.platform
    const maxBytesPerSecond = config.values.replicaAlterLogDirsIoMaxBytesPerSecond
    const onIo = (bytes: number) => environment.share?.onIo('moving', bytes)
    this.#movePace = new CleanerPace({ clock, timers, maxBytesPerSecond, onIo })
    const onPlaced = (log: LocalLog, directoryId: Uuid) => this.#listener?.onPlaced(log, directoryId)
    this.#moves = new LogMoves({ environment, directories, pace: this.#movePace, onMoved: onPlaced })
    this.#placement = new Placement({ environment, claims, directories, integrity, moves: this.#moves, onPlaced })
    this.#cutCopies = new CutCopyCount(environment, {
      logOf: ({ topic, partition }) => this.get(topic, partition),
      isBeingRepaired: (name) => directories.some(({ marks }) => marks.get(name).doubt === 'damaged'),
    })
    environment.onCut = (path) => this.#cutCopies.onCut(path)
    this.#damage = new DamageResponse({
      environment,
      directories,
      integrity,
      moves: this.#moves,
      listener: () => (this.#isClosed ? undefined : this.#listener),
      inTurn: (name, work) => this.#inTurn(name, work),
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
    for (const { topic, partition } of this.partitions())
      this.#placement.letterCase.add(partitionName(topic, partition))
    this.#isEmpty = this.#directories.every(({ replicas }) => replicas.count === 0)
    this.#countOffline()
  }

  /** Starts the periodic tasks, among them the check whether a full disk has room again. */
  startTasks(diskFullProbeIntervalMs: number): void {
    const { values } = this.#config
    const { producers, heap } = this.#environment
    this.#every(
      values.logRetentionCheckIntervalMs,
      values.logInitialTaskDelayMs,
      () => this.enforceRetention(),
      this.#retentionTimers,
    )
    this.#every(values.logFlushOffsetCheckpointIntervalMs, values.logInitialTaskDelayMs, () =>
      this.#onEachOnline((directory) => directory.checkpoints.saveChangedRecoveryPoints()),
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
      this.#onEachOnline((directory) => directory.checkpoints.saveChangedHighWatermarks()),
    )
    const expirationIntervalMs = values.producerIdExpirationCheckIntervalMs
    const hasManualClock = this.#retentionTimers !== this.#environment.platform.timers
    const expire = () => producers.expire({ hasManualClock })
    this.#every(expirationIntervalMs, expirationIntervalMs, expire, this.#retentionTimers)
    const segments = heap.open('segments')
    const buffers = heap.openOutside('segments')
    this.#every(memoryCheckMs, memoryCheckMs, () => {
      const logs = this.#allLogs()
      segments.set(logs.reduce((sum, log) => sum + log.heapBytes, 0))
      buffers.set(logs.reduce((sum, log) => sum + log.outsideBytes, 0))
      return producers.forgetIdle()
    })
    this.#every(diskFullProbeIntervalMs, diskFullProbeIntervalMs, () => {
      this.#diskCheck = this.#checkDisks()
      return this.#diskCheck
    })
    const { platform, share } = this.#environment
    // The first thread reports for all.
    if ((share?.index ?? 0) === 0)
      this.#diskWatches = this.#directories.map(({ path, disk }) => new DiskWatch(path, disk.tally, platform.clock))
    this.#every(reportMs, reportMs, async () => {
      for (const watch of this.#diskWatches) watch.check()
      await this.#onEachOnline(({ strays }) => strays.recount())
      await this.#cutCopies.recount(this.#directories.map(({ path }) => path))
    })
    const backoffMs = () => Math.max(1, this.#cleanerBackoffMs)
    this.#every(backoffMs, backoffMs(), () => this.clean())
  }

  conditions(): BrokerCondition[] {
    return this.#diskWatches.flatMap(({ condition }) => condition ?? [])
  }

  async #openDirectory(path: string, directoryId: Uuid): Promise<void> {
    const directory: LogDirectory = new LogDirectory({
      environment: this.#environment,
      onOffline: (error) => {
        this.#countOffline()
        this.#listener?.onDirectoryOffline(path, error)
      },
      onDamage: (log, error) => this.#damage.onDamage(directory, log, error),
      path,
      clusterId: this.#clusterId,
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

  setRetentionKeeper(keeper: RetentionKeeper): void {
    this.#environment.retentionKeeper = keeper
  }

  setDeletionJudge(judge: DeletionJudge): void {
    this.#environment.deletionJudge = judge
  }

  setScheduleCheck(check: ScheduleCheck): void {
    this.#environment.checkScheduled = check
  }

  checkSchemas(...batch: Parameters<LogManager['checkSchemas']>): ReturnType<LogManager['checkSchemas']> {
    return this.#environment.checkSchemas?.(...batch) ?? schemaRefusalOf(...batch, this.#environment)
  }

  get(topic: string, partition: number): PartitionLog | undefined {
    const name = partitionName(topic, partition)
    return this.#placement.directoryOf(name)?.replicas.log(name)
  }

  faultOf(topic: string, partition: number): StorageError | undefined {
    const name = partitionName(topic, partition)
    const directory = this.#placement.directoryOf(name)
    return directory?.error ?? directory?.replicas.fault(name)?.error
  }

  partitions(): readonly TopicPartition[] {
    const names = this.#directories.flatMap(({ replicas }) => replicas.names())
    return [...new Set([...names, ...this.#moves.names()])].map((name) => parsePartitionName(name)!)
  }

  getOrCreate(spec: LogSpec): Promise<PartitionLog> {
    return this.#inTurn(partitionName(spec.topic, spec.partition), () => this.#placement.getOrCreate(spec))
  }

  ignoresCase(): boolean {
    return this.#placement.letterCase.isIgnored
  }

  async collisionOf(topic: string, partition: number): Promise<StorageError | undefined> {
    const name = partitionName(topic, partition)
    if (parsePartitionName(name) === undefined) return undefined
    return await freeDirectories(this.#environment.platform.files, this.#directories, name).then(
      () => undefined,
      (error: unknown) => storageErrorOf(error, name),
    )
  }

  move(topic: string, partition: number, path: string): Promise<MoveResult> {
    const name = partitionName(topic, partition)
    return this.#inTurn(name, () => this.#placement.move(name, path))
  }

  delete(topic: string, partition: number, cause: 'deletion' | 'reset' = 'deletion'): Promise<void> {
    const name = partitionName(topic, partition)
    return this.#inTurn(name, () => this.#placement.delete(name, cause))
  }

  async removeDeletedFiles(): Promise<void> {
    for (const { remover } of this.#directories) await remover.removeNow()
  }

  noteAssigned(topic: string, partition: number, assignment: Assignment): void {
    if (this.#isClosed) return
    for (const directory of this.#directories) directory.noteAssigned(partitionName(topic, partition), assignment)
  }

  wasAssigned(topic: string, partition: number): boolean {
    return this.#directories.some((directory) => directory.assignmentOf(partitionName(topic, partition)) !== undefined)
  }

  setAside(topic: string, partition: number, reason: StrayReason): Promise<void> {
    const name = partitionName(topic, partition)
    return this.#inTurn(name, () => this.#placement.setAside(name, reason))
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
    if (!this.#isClosed) await this.#inTurn('', () => this.#integrity.settle(this.#placement.assigned))
  }

  damageOf(topic: string, partition: number): LogDamage | undefined {
    return this.#integrity.damageOf(partitionName(topic, partition))
  }

  repair(topic: string, partition: number, isEligible: () => boolean): Promise<void> {
    const name = partitionName(topic, partition)
    return this.#inTurn(name, () => this.#damage.repair({ topic, partition }, isEligible))
  }

  acceptRemoval(topic: string, partition: number, { isTiered }: { readonly isTiered: boolean }): Promise<void> {
    const name = partitionName(topic, partition)
    return this.#inTurn(name, async () => {
      if (this.#integrity.hasRemovedFiles(name)) await this.#integrity.acceptRemoval(name, !isTiered)
    })
  }

  updateTopicConfigs(configs: ReadonlyMap<string, TopicConfig>, partitions: readonly TopicPartition[]): void {
    let losesSource = false
    for (const { topic, partition } of partitions) {
      const config = configs.get(topic)
      if (config === undefined) continue
      for (const { replicas } of this.#directories) {
        const replica = replicas.opened(partitionName(topic, partition))
        if (replica === undefined) continue
        losesSource ||= replica.log.config.mirror?.hasSource === true && config.mirror?.hasSource === false
        void this.#integrity.configure(replica, config)
      }
    }
    // Such a copy may have held expired records through many checks.
    if (losesSource)
      this.enforceRetention().catch((error: unknown) => this.#environment.logger.warn({ error }, 'retention failed'))
  }

  updateBrokerConfig(values: ParsedConfig['values']): void {
    this.#environment.producers.settings = values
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
      const { path, directoryId, error } = directory
      const partitions = directory.replicas.logs()
      const sizeBytes = partitions.reduce((sum, log) => sum + log.sizeBytes, 0)
      const copies = this.#moves.copiesIn(directory)
      const damaged = this.#integrity.damagedIn(directory)
      return { path, directoryId, error, sizeBytes, partitions, damaged, copies }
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
    await this.#diskCheck
    await Promise.all(this.#changes.values())
    await this.#moves.stop()
    for (const directory of this.#directories) await directory.close(brokerEpoch ?? null, hasServed)
    this.#environment.writeBehind.stop()
    await this.#environment.handles.drained()
    await this.#claims.release()
  }

  #configuredLogs(): LocalLog[] {
    return this.#directories
      .flatMap(({ replicas }) => replicas.allOpened())
      .flatMap(([, { log, isConfigured }]) => (isConfigured ? log : []))
  }

  #allLogs(): LocalLog[] {
    return this.#directories.flatMap(({ replicas }) => replicas.logs())
  }

  #countOffline(): void {
    const offline = this.#directories.filter((directory) => !directory.isOnline)
    this.#integrity.countDamaged()
    this.#environment.metrics.offlineDirectories.value = this.#claims.unopened.size + offline.length
  }

  /** Never rejects: a directory that keeps failing must not keep the others offline. */
  async #checkDisks(): Promise<void> {
    for (const directory of this.#directories) {
      if (this.#isClosed) return
      await this.#checkDisk(directory).catch((error: unknown) =>
        this.#environment.logger.warn({ directory: directory.path, error }, 'periodic log task failed'),
      )
    }
  }

  /** Keeps space free, and reopens a directory that lacked space or file descriptors. Any other fault needs a restart. */
  async #checkDisk(directory: LogDirectory): Promise<void> {
    if (directory.isOnline)
      await directory.files.keepReserve().catch((error: unknown) => directory.failIfAtFault(error))
    const tiered = directory.replicas.logs().flatMap(({ usedTiering }) => (usedTiering?.isAttached ? usedTiering : []))
    if (tiered.length > 0) await freeUploaded(this.#environment.platform, directory, tiered, this.#minFreePercent)
    if (!directory.canReopen) return
    await this.#moves.dropCopies(directory)
    if (directory.isFull) await this.#freeSpace(directory)
    if (!directory.canReopen) return
    if (!(await directory.hasRoom())) {
      // Retention can free the disk only with open logs. So closed ones are loaded without room, as at a start.
      if (!directory.hasOnlyClosedLogs) return
      await directory.files.releaseReserve()
    }
    if (this.#isClosed) return
    await directory.reopen()
    const settle = (name: string) => this.#inTurn(name, () => this.#placement.settleReopened(directory, name))
    await Promise.all(directory.replicas.names().map(settle))
    this.#countOffline()
    if (this.#isClosed) return
    for (const [name] of directory.replicas.faults()) {
      if (this.#integrity.hasRemovedFiles(name)) this.#listener?.onDamaged?.(this.#integrity.damageOf(name)!)
    }
    this.#listener?.onDirectoryOnline(directory.path)
  }

  /** Removes everything from a full disk that is due or expired, without waiting for the usual delays. */
  async #freeSpace(directory: LogDirectory): Promise<void> {
    await directory.files.releaseReserve()
    await directory.remover.removeNow()
    this.#listener?.onStillFull?.()
    for (const [, { log, isConfigured }] of directory.replicas.allOpened()) {
      if (isConfigured) await enforceRetention(log, trustedNow(this.#environment.platform.clock))
      // The roll of the next log needs space for its indexes.
      await directory.remover.removeNow()
      // If the snapshot doesn't fit yet, `reopen` stores it.
      await log.keepProducers().catch(() => {})
    }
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
