import type {
  BrokerCondition,
  BrokerEpoch,
  LeaderEpoch,
  Offset,
  TopicPartition,
  Uuid,
} from '../../foundation/base/index.ts'
import type { AppendRules, ParsedConfig, TopicConfig } from '../../foundation/config/index.ts'
import type { RetentionKeeper } from './cleaning/retention-keeper.ts'
import type { PartitionCopy } from './directory/moving/log-moves.ts'
import type { Assignment } from './directory/replica-marks.ts'
import type { ScheduleCheck } from './environment.ts'
import type { LogRemains, StorageError } from './errors.ts'
import type { LogEnd } from './integrity/last-batch.ts'
import type { BatchSource } from './integrity/patch.ts'
import type { PacedIo } from './log-share.ts'
import type { DeletionJudge } from './removal/removal.ts'
import type { StrayReason } from './removal/stray-logs.ts'
import type { PartitionLog, Refused } from './types.ts'

/** Events of whole directories. The logs notify their own listeners first. */
export interface LogManagerListener {
  onDirectoryOffline(path: string, error: StorageError): void
  /** The directory works again. Its logs are new objects, and the earlier ones stay offline. */
  onDirectoryOnline(path: string): void
  /** A log was opened in this directory, or has moved into it; then it is the same object as before. */
  onPlaced(log: PartitionLog, directoryId: Uuid): void
  /** Called every few seconds while a disk is full. */
  onStillFull?(): void
  /** The sources that may have a sound copy of a damaged range, the best first. See `directory/damage.ts`. */
  sourcesOf?(topic: string, partition: number): readonly BatchSource[]
  /** True if damage that can't be patched may take the log offline. Otherwise only reads of that range fail. */
  canSpare?(topic: string, partition: number): boolean
  /** Such a log is offline now, and waits for `repair`. Damage that a start finds is not announced. */
  onDamaged?(damage: LogDamage): void
}

/** Which replicas of an online directory may have lost records that they acknowledged. */
export interface DirectoryIntegrity {
  readonly directoryId: Uuid
  /** False: any of them, because the directory is new, has lost part of its journal, or doesn't say. */
  readonly isIntact: boolean
  /** The exceptions in an intact directory. It may also name partitions of other directories. */
  readonly inDoubt: readonly TopicPartition[]
}

export interface DamagedPartition {
  /** `<topic>-<partition>`. */
  readonly name: string
  readonly message: string
  /** False: only reads of the damaged batches fail. */
  readonly isOffline: boolean
}

/** A damaged log that is offline, and not cut yet. */
export interface LogDamage extends TopicPartition {
  /** Undefined if unknown. */
  readonly topicId: Uuid | undefined
  readonly error: StorageError
  /** Leader epoch and end offset of the last sound batch; -1 and 0 if there is none. */
  readonly leaderEpoch: LeaderEpoch
  readonly endOffset: Offset
  /** As it was last known; 0 if its checkpoint is lost. It may be above `endOffset`. */
  readonly highWatermark: Offset
  /** False if not even the position of the damage is known, so that a repair would keep nothing. */
  readonly isReadable: boolean
  /** False if the log has only lost files. A repair then removes nothing, so it need not wait for a leader. */
  readonly needsCut: boolean
  /** The end of its last batch behind the damage. Undefined if damage hides the end. */
  readonly formerEnd: LogEnd | undefined
  /** Set if the log is sound but for removed segments. `acceptRemoval` opens it. */
  readonly remains?: LogRemains | undefined
}

export interface LogDirectoryState {
  readonly path: string
  readonly directoryId: Uuid | undefined
  /** Undefined: online. */
  readonly error: StorageError | undefined
}

export interface LogDirectoryStatus extends LogDirectoryState {
  readonly sizeBytes: number
  readonly partitions: readonly PartitionLog[]
  readonly damaged: readonly DamagedPartition[]
  /** Partitions that move here, as far as they are. */
  readonly copies: readonly PartitionCopy[]
}

/** 'there': the partition stays in that directory. 'not-here': this broker has no such partition yet. */
export type MoveResult =
  'moving' | 'there' | 'not-here' | 'directory-not-found' | 'directory-offline' | 'partition-offline' | 'name-too-long'

export interface LogSpec {
  readonly topic: string
  readonly topicId: Uuid
  readonly partition: number
  readonly config: TopicConfig
  /** The partition came to this node after the start, so it can't be in a missing directory. False by default. */
  readonly isNew?: boolean
  /** The directory that it is in as far as the metadata knows; `zeroUuid`, or left out, when it doesn't. */
  readonly directoryId?: Uuid
  /** The partition has no other replica. After a damaged journal it then stays offline until `log repair`. */
  readonly isOnlyCopy?: boolean
  /** The partition's current one. A log from before the start that has a later epoch is damaged. */
  readonly leaderEpoch?: LeaderEpoch
}

/** The logs of a node or of one of its threads, over all its log directories. */
export interface LogManager {
  /** The configured id, else the one stored in the directories, else a new one. */
  readonly clusterId: string
  /** Ids of the log directories that could be opened. */
  readonly directoryIds: readonly Uuid[]
  /** Absolute path of the metadata log's directory. It is locked and labelled like the others. */
  readonly metadataDirectory: string
  readonly metadataDirectoryId: Uuid
  /** No partition was found at the start, not even a damaged one. */
  readonly isEmpty: boolean
  setListener(listener: LogManagerListener | undefined): void
  /** Call it before a schedule topic takes appends. */
  setScheduleCheck(check: ScheduleCheck): void
  /** Call it before a log gets its topic's settings. */
  setRetentionKeeper(keeper: RetentionKeeper): void
  /** Without a judge, only empty logs are deleted. */
  setDeletionJudge(judge: DeletionJudge): void
  /** Validates the schema ids of a valid batch, as an append to `topic` would. */
  checkSchemas(batch: Buffer, topic: string, rules: AppendRules): Promise<Refused | undefined>
  /** Undefined when there is none or its directory is damaged. May be offline. */
  get(topic: string, partition: number): PartitionLog | undefined
  /** Why a partition that is on disk can't be used; undefined when it can, or isn't there. */
  faultOf(topic: string, partition: number): StorageError | undefined
  /**
   * Every partition found here, including damaged ones, unfinished copies and those of deleted topics. The caller knows
   * the topics, and deletes the strays.
   */
  partitions(): readonly TopicPartition[]
  /**
   * Opens a log, or creates an empty one: in the directory given to `move`, else in `directoryId`, else in the one with
   * the fewest partitions. Any log of the same name with another topic id goes first, as in `delete`.
   *
   * Throws `StorageError` if no directory is online, the partition's log directory is offline, its own directory is damaged, it
   * may be in a directory that could not be opened, or its directory's name is taken. Throws `OlderMetadataError`.
   */
  getOrCreate(spec: LogSpec): Promise<PartitionLog>
  /** True if a log directory is on a disk that doesn't tell `orders` from `Orders`. */
  ignoresCase(): boolean
  /** The error that `getOrCreate` would throw because a foreign entry has the name of the partition's directory. */
  collisionOf(topic: string, partition: number): Promise<StorageError | undefined>
  /**
   * Moves a partition into the directory `path`, in the background, through restarts; ends a move to another one. One that isn't
   * here yet will be made there.
   */
  move(topic: string, partition: number, path: string): Promise<MoveResult>
  /**
   * Takes a partition out of use for ever, damaged or not; nothing happens when there is none. For the cause 'deletion', the
   * default, it is set aside unless the judge has evidence. Durable when it resolves. Rejects when a directory fails; from the
   * others it is gone all the same.
   */
  delete(topic: string, partition: number, cause?: 'deletion' | 'reset'): Promise<void>
  /** Removes the files of deleted logs and segments without waiting for `file.delete.delay.ms`. */
  removeDeletedFiles(): Promise<void>
  /** The metadata assigns the replica to this broker. The judge gets the position back, also in later runs. */
  noteAssigned(topic: string, partition: number, assignment: Assignment): void
  /** True if the replica has such a note. */
  wasAssigned(topic: string, partition: number): boolean
  /** Like `delete`, but always keeps the partition's directory. See `removal/stray-logs.ts`. */
  setAside(topic: string, partition: number, reason: StrayReason): Promise<void>
  /** One entry for each online directory. `mergeIntegrity` joins those of several threads. */
  integrity(): readonly DirectoryIntegrity[]
  /** True if the replica may have lost records that it acknowledged. That lasts through restarts, until `clearDoubt`. */
  isInDoubt(topic: string, partition: number): boolean
  /** The replica is in sync. Removes its mark, and those records that `repair` kept and it has again. Throws `StorageError`. */
  clearDoubt(topic: string, partition: number): Promise<void>
  /**
   * Call once every replica of the node was given to `getOrCreate`. The doubt of a whole directory passes to those
   * replicas, and the directory is intact from then on. Never rejects.
   */
  settleDoubts(): Promise<void>
  /** Undefined unless the partition is offline because its files are damaged. */
  damageOf(topic: string, partition: number): LogDamage | undefined
  /**
   * Patches a damaged log, or cuts it after its last sound batch and keeps the rest in `cut-records/`. `getOrCreate` then
   * returns a new log, which is in doubt. `isEligible` says whether the replica is in the ISR or the ELR, which refuses
   * a cut. It is called right before the cut, because a failed patch can take long. Throws `StorageError`.
   */
  repair(topic: string, partition: number, isEligible: () => boolean): Promise<void>
  /**
   * Gives up the removed segments of a replica that was elected without them. `getOrCreate` then returns the rest. A tiered log may
   * still read them from the store. Throws `StorageError`.
   */
  acceptRemoval(topic: string, partition: number, log: { readonly isTiered: boolean }): Promise<void>
  /** Applies new configs by topic name to the logs of `partitions`. Other logs keep theirs, and are not visited. */
  updateTopicConfigs(configs: ReadonlyMap<string, TopicConfig>, partitions: readonly TopicPartition[]): void
  /** Applies the broker's dynamic settings. */
  updateBrokerConfig(values: ParsedConfig['values']): void
  /** Takes a directory offline that failed on another thread. */
  failDirectory(path: string, error: StorageError): void
  /** Counts I/O of another thread against the broker's limit. */
  countIo(kind: PacedIo, bytes: number): void
  /** The disks that are a limit now. Only the first thread's manager reports them, for all threads. */
  conditions(): BrokerCondition[]
  /** Runs retention now. Like compaction, it leaves out logs that `getOrCreate` has not given their settings yet. */
  enforceRetention(): Promise<void>
  /** Checks every log that is due for the scrubber, now. */
  scrub(): Promise<void>
  /** Compacts every log that is due, now. */
  clean(): Promise<void>
  /** Visits no log, so each heartbeat can call it. */
  directoryStates(): readonly LogDirectoryState[]
  directories(): readonly LogDirectoryStatus[]
  /** Epoch of the previous run, if it shut down every directory cleanly; null otherwise (KIP-966). */
  readonly cleanBrokerEpoch: BrokerEpoch | null
  /** Clean shutdown, of the run that has `brokerEpoch`. No call on any log may be under way. `hasServed` is true by default. */
  close(brokerEpoch?: BrokerEpoch, hasServed?: boolean): Promise<void>
}
