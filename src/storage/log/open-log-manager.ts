import { resolve } from 'node:path'
import type { ParsedConfig } from '../../foundation/config/index.ts'
import type { Platform, Timers } from '../../foundation/platform/index.ts'
import { HeapBudget } from '../../foundation/platform/index.ts'
import type { Logger, Metrics } from '../../foundation/telemetry/index.ts'
import { FlushScheduler } from './appends/flush-scheduler.ts'
import { type Claims, DirectoryClaims, type NewIdentity } from './directory/directory-claims.ts'
import { DiskScheduler } from './disk/disk-scheduler.ts'
import { DiskTally } from './disk/disk-tally.ts'
import { PageCache } from './disk/page-cache.ts'
import type { LogEnvironment } from './environment.ts'
import { defaultJournalLimits, type JournalLimits } from './journal/limits.ts'
import { WriteBehind } from './journal/write-behind.ts'
import { DirectoryLogManager } from './log-manager.ts'
import type { LogShare } from './log-share.ts'
import type { LogManager } from './manager-types.ts'
import { LogMetrics } from './metrics.ts'
import { ProducerMemory } from './producers/producer-memory.ts'
import { TailCache } from './reads/tail-cache.ts'
import { HandlePool } from './segments/handle-pool.ts'
import { IndexCache } from './segments/index-cache.ts'
import { LateWrites } from './segments/late-writes.ts'
import { ReadBuffers } from './segments/read-buffers.ts'
import { maxSegmentBytes } from './segments/segment.ts'

/** Settings that have no Kafka key. Sizes are in bytes. */
export interface LogManagerSettings {
  /** Memory for the newest batches of all partitions; 0 for none. */
  readonly tailCacheBytes: number
  /** Files that stay open while nobody uses them. */
  readonly maxOpenFiles: number
  /** Memory for the indexes of segments that take no appends. */
  readonly indexCacheBytes: number
  /** Memory of read buffers that is kept for the next read. */
  readonly readBufferBytes: number
  /** Interval of the check whether a full disk has room again. */
  readonly diskFullProbeIntervalMs: number
  /** The largest segment that compaction may write. */
  readonly maxCompactedBytes: number
  readonly journal: Partial<JournalLimits>
}

/** Up to this many threads share the memory of one. With more, each keeps enough to work. */
const maxSharingThreads = 4

function defaultSettingsFor(threadCount: number): LogManagerSettings {
  const partOf = (bytes: number) => Math.floor(bytes / Math.min(threadCount, maxSharingThreads))
  return {
    tailCacheBytes: partOf(64 * 1024 * 1024),
    maxOpenFiles: 2048,
    indexCacheBytes: partOf(32 * 1024 * 1024),
    readBufferBytes: partOf(16 * 1024 * 1024),
    diskFullProbeIntervalMs: 5000,
    maxCompactedBytes: maxSegmentBytes,
    // A start reads the journals of all threads into memory.
    journal: { maxFileBytes: partOf(defaultJournalLimits.maxFileBytes) },
  }
}

/** One less than the default size of libuv's thread pool. */
const defaultConcurrentSyncs = 3

export interface LogManagerOptions {
  readonly platform: Platform
  /** Timers for retention and producer expiration; the platform's by default. Ages come from the platform's clock. */
  readonly retentionTimers?: Timers | undefined
  readonly logger: Logger
  readonly metrics: Metrics
  /** The thread's budget. By default the logs have one of their own. */
  readonly heap?: HeapBudget
  /** Directories, node id, cluster id, intervals; and the settings of topics, for partitions that are found, until `getOrCreate`. */
  readonly config: ParsedConfig
  /** Without it, a new metadata directory gets the configured or a random cluster id, and a random directory id. */
  readonly identity?: NewIdentity
  /** The directories, if the caller has locked them already. The manager releases them. */
  readonly claims?: Claims
  /** Set if other threads have logs in the same directories. */
  readonly share?: LogShare | undefined
  /** The process's, when others sync too; one of its own when left out. */
  readonly scheduler?: FlushScheduler
  /** From `createDiskTable`. The threads of a `share` need one to see each other's use of the disks. */
  readonly diskTable?: Float64Array
  readonly settings?: Partial<LogManagerSettings>
  /** A pool of the caller's, instead of one with `maxOpenFiles`. */
  readonly handles?: HandlePool
  readonly recordValidator?: LogEnvironment['recordValidator']
  readonly checkSchemas?: LogEnvironment['checkSchemas']
}

/**
 * Locks the directories, checks whose they are, and loads every partition; recovers them after a crash. Throws
 * `DirectoryLockedError`, `ClusterIdMismatchError`, or `StorageError` when no directory can be used; when only some can't,
 * they are offline from the start.
 */
export async function openLogManager(options: LogManagerOptions): Promise<LogManager> {
  const { platform, logger, config, share } = options
  const settings = { ...defaultSettingsFor(share?.count ?? 1), ...options.settings }
  const tailCache = new TailCache({ budgetBytes: settings.tailCacheBytes, mayGetSharedMemory: share !== undefined })
  const heap = options.heap ?? new HeapBudget(platform)
  const metrics = new LogMetrics(options.metrics)
  const scheduler = options.scheduler ?? new FlushScheduler({ maxConcurrent: defaultConcurrentSyncs })
  const { index: thread = 0, count: threadCount = 1 } = share ?? {}
  const journalLimits = { ...defaultJournalLimits, ...settings.journal }
  const disks = new Map(
    config.logDirs.map((path, directory) => {
      const tally = new DiskTally(options.diskTable && { table: options.diskTable, directory, thread, threadCount })
      const disk = new DiskScheduler({
        platform,
        metrics,
        tally,
        journalMode: config.values.logJournalMode,
        directSyncBytes: journalLimits.directSyncBytes,
        poolThreads: scheduler.maxConcurrent,
      })
      return [resolve(path), disk]
    }),
  )
  metrics.watchRoutes(Array.from(disks.values(), ({ route }) => route))
  const environment: LogEnvironment = {
    platform,
    logger,
    scheduler,
    diskOf: (directory) => disks.get(directory)!,
    pageCache: new PageCache(platform, threadCount),
    heap,
    metrics,
    handles: options.handles ?? new HandlePool(platform.files, { maxOpen: settings.maxOpenFiles }),
    buffers: new ReadBuffers({ maxIdleBytes: settings.readBufferBytes }),
    tailCache,
    writeBehind: new WriteBehind(tailCache, platform.timers),
    lateWrites: new LateWrites(config.values.logRetentionCheckIntervalMs),
    journalLimits,
    maxCompactedBytes: settings.maxCompactedBytes,
    indexCache: new IndexCache({ maxBytes: settings.indexCacheBytes }),
    producers: new ProducerMemory(
      { clock: platform.clock, timers: platform.timers, heap, logger, metrics },
      config.values,
    ),
    recordValidator: options.recordValidator,
    checkSchemas: options.checkSchemas,
    isInCluster: !config.isAlone,
    repairsItself: !config.isAlone && !isOnlyVoter(config),
    trustsPlausibleHeaders: config.values.compressedBatchValidation === 'suspect',
    openedMs: platform.clock.now(),
    share,
  }
  const claims = options.claims ?? (await DirectoryClaims.take(options))
  const manager = new DirectoryLogManager(environment, config, claims, options.retentionTimers)
  await manager.open(options.identity)
  manager.startTasks(settings.diskFullProbeIntervalMs)
  return manager
}

function isOnlyVoter({ quorumVoters, nodeId }: ParsedConfig): boolean {
  return quorumVoters.length === 1 && quorumVoters[0]?.nodeId === nodeId
}
