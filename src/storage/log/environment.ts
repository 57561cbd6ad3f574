import type { TopicPartition } from '../../foundation/base/index.ts'
import type { AppendRules } from '../../foundation/config/index.ts'
import type { HeapBudget, HeapClient, Platform } from '../../foundation/platform/index.ts'
import type { KafkaRecord } from '../../foundation/protocol/index.ts'
import type { Logger } from '../../foundation/telemetry/index.ts'
import type { FlushScheduler } from './appends/flush-scheduler.ts'
import type { RetentionKeeper } from './cleaning/retention-keeper.ts'
import type { Marks } from './directory/replica-marks.ts'
import type { DiskScheduler } from './disk/disk-scheduler.ts'
import type { PageCache } from './disk/page-cache.ts'
import type { DamagedSegmentError, StorageError } from './errors.ts'
import type { SyncNotes } from './integrity/sync-notes.ts'
import type { JournalLimits } from './journal/limits.ts'
import type { WriteBehind } from './journal/write-behind.ts'
import type { LogShare } from './log-share.ts'
import type { LogMetrics } from './metrics.ts'
import type { ProducerMemory } from './producers/producer-memory.ts'
import type { TailCache } from './reads/tail-cache.ts'
import type { DeletionJudge } from './removal/removal.ts'
import type { HandlePool } from './segments/handle-pool.ts'
import type { IndexCache } from './segments/index-cache.ts'
import type { LateWrites } from './segments/late-writes.ts'
import type { ReadBuffers } from './segments/read-buffers.ts'
import type { Refused } from './types.ts'

/** Resources shared by all logs of a thread. */
export interface LogEnvironment {
  readonly platform: Platform
  readonly logger: Logger
  readonly metrics: LogMetrics
  readonly heap: HeapBudget
  readonly scheduler: FlushScheduler
  /** The scheduler of a log directory's disk. */
  diskOf(directory: string): DiskScheduler
  readonly pageCache: PageCache
  readonly handles: HandlePool
  readonly buffers: ReadBuffers
  readonly tailCache: TailCache
  readonly indexCache: IndexCache
  readonly producers: ProducerMemory
  readonly writeBehind: WriteBehind
  readonly lateWrites: LateWrites
  readonly journalLimits: JournalLimits
  /** See `LogManagerSettings`. */
  readonly maxCompactedBytes: number
  /** Other nodes may have copies of the logs. */
  readonly isInCluster: boolean
  /** A start goes on after a damaged journal or checkpoint. Not on a quorum's only voter, which may have no peer. */
  readonly repairsItself: boolean
  /** `compressed.batch.validation=suspect`. */
  readonly trustsPlausibleHeaders: boolean
  /** The wall clock time at which the logs were opened. */
  readonly openedMs: number
  /** Undefined if one thread has all logs. */
  readonly share?: LogShare | undefined
  /** Returns undefined while this broker serves no schema registry. */
  readonly recordValidator?: (() => RecordValidator | undefined) | undefined
  /** Replaces `recordValidator` if the registry is on another thread. It runs `schemaRefusalOf` there. Never rejects. */
  readonly checkSchemas?: SchemaCheckCall | undefined
  /** See `LogManager.setScheduleCheck`. */
  checkScheduled?: ScheduleCheck
  retentionKeeper?: RetentionKeeper
  /** See `LogManager.setDeletionJudge`. */
  deletionJudge?: DeletionJudge
  /** Called with the directory of records that were cut, once it is complete. */
  onCut?: (path: string) => void
}

/** Checks a client's records for a partition of a schedule topic. Resolves with undefined if they may be appended. */
export type ScheduleCheck = (
  topic: string,
  partition: number,
  records: Iterable<KafkaRecord>,
  client: HeapClient | undefined,
) => Promise<Refused | undefined>

type SchemaCheckCall = (batch: Buffer, topic: string, rules: AppendRules) => Promise<Refused | undefined>

/** Checks the schema ids of records, for topics that ask for it. */
export interface RecordValidator {
  /** The reason to reject the record, judged by the schemas that are known now. */
  errorOf(topic: string, parts: readonly ('key' | 'value')[], record: KafkaRecord): string | undefined
  /** Resolves with true once all schemas that were registered before the call are known, or soon with false. */
  refresh(): Promise<boolean>
  /** A batch was rejected. */
  onRejected(): void
}

/** The log directory that a log lies in. */
export interface LogHost {
  readonly path: string
  readonly disk: DiskScheduler
  readonly syncNotes: SyncNotes
  /** A read or the scrubber found damage. Returns true if it is being patched. */
  onDamage(log: TopicPartition, error: DamagedSegmentError): boolean
  cutOf(name: string): Pick<Marks, 'cutTransactions' | 'cutEndOffset'>
  /** See `PartitionLog.forgetCutTransactions`. Returns true if some are left. */
  forgetCutTransactions(name: string, which: 'guessed' | 'all'): boolean
  /** A write or sync failed: every log of the directory goes offline, in this turn. */
  fail(error: StorageError): void
  /** Removes files that are out of use, after a while and in the background. */
  readonly remover: { removeLater(paths: readonly string[], delayMs: number): void }
  /** Each `run` stores the offsets as they are then, durably. */
  readonly checkpoints: Readonly<
    Record<'recoveryPoints' | 'logStarts' | 'cleanedOffsets', { run(): Promise<void> }>
  > & {
    saveSegmentCounts(): Promise<void>
  }
}
