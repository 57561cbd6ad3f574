import { messageOf } from '../../../foundation/base/index.ts'
import type { ParsedConfig } from '../../../foundation/config/index.ts'
import { FileError, nextTurn, trustedNow } from '../../../foundation/platform/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'
import type { DiskUser } from '../disk/disk-types.ts'
import type { LogEnvironment } from '../environment.ts'
import { DamagedSegmentError } from '../errors.ts'
import type { LocalLog } from '../local-log.ts'
import { OversizedSegmentError } from './cleaned-segment.ts'
import { CleanerPace } from './cleaner-pace.ts'
import { type CleaningPlan, planCleaning } from './cleaning-plan.ts'
import { type CompactionResult, compact, type LogInCleaning } from './compaction.ts'
import { KeyHash } from './key-hash.ts'
import { OffsetMap } from './offset-map.ts'
import { enforceRetention } from './retention.ts'

/** The broker's settings for the cleaner. */
export type CleanerSettings = Pick<
  ParsedConfig['values'],
  | 'logCleanerEnable'
  | 'logCleanerThreads'
  | 'logCleanerDedupeBufferSize'
  | 'logCleanerIoBufferSize'
  | 'logCleanerIoBufferLoadFactor'
  | 'logCleanerIoMaxBytesPerSecond'
>

const plansPerTurn = 200
/** The growth of a smaller log is measured against this size, because its compaction is short anyway. */
const minUrgentBytes = 16 * 1024 * 1024
/** A compaction of distinct keys writes at least half as much as its two passes read. One that writes less frees space. */
const maxFruitfulPart = 0.45
/** While compaction frees no space, as in a log's first load, it is not worth slowing producers for. */
const maxFruitlessUrgency = 0.3

/**
 * Cleans the logs of a node whose `cleanup.policy` has `compact`, one at a time, the dirtiest first.
 *
 * A log with damage that can't be patched is left alone until the next start, so that it doesn't keep others from being
 * cleaned; one whose disk did not answer, or had no room, is tried again.
 */
export class LogCleaner {
  readonly #environment: LogEnvironment
  readonly #logger: Logger
  readonly #logs: () => readonly LocalLog[]
  readonly pace: CleanerPace
  readonly #hash: KeyHash
  readonly #uncleanable = new WeakSet<LocalLog>()
  /** Logs whose last compaction freed little space. */
  readonly #fruitless = new WeakSet<LocalLog>()
  /** Logs in which a group of segments has grown too large. Their next compaction merges none. */
  readonly #oversized = new WeakSet<LocalLog>()
  #settings: CleanerSettings
  #running: Promise<void> | undefined
  #isStopped: boolean = false

  /** `logs`: all there are at the time of the call. */
  constructor(options: {
    readonly environment: LogEnvironment
    readonly settings: CleanerSettings
    readonly logs: () => readonly LocalLog[]
  }) {
    const { clock, timers, random } = options.environment.platform
    this.#environment = options.environment
    this.#logger = options.environment.logger.child({ part: 'cleaner' })
    this.#logs = options.logs
    this.#settings = options.settings
    const maxBytesPerSecond = options.settings.logCleanerIoMaxBytesPerSecond
    const onIo = (bytes: number) => options.environment.share?.onIo('cleaning', bytes)
    this.pace = new CleanerPace({ clock, timers, maxBytesPerSecond, onIo })
    this.#hash = new KeyHash(random.bytes(16))
  }

  updateSettings(settings: CleanerSettings): void {
    this.#settings = settings
    this.pace.maxBytesPerSecond = settings.logCleanerIoMaxBytesPerSecond
  }

  /** Cleans until no log is due. Concurrent callers share one run. */
  run(): Promise<void> {
    this.#running ??= this.#cleanAllDue().finally(() => {
      this.#running = undefined
    })
    return this.#running
  }

  /** Begins no other cleaning. The logs abort the one under way when they are closed. */
  stop(): void {
    this.#isStopped = true
  }

  async #cleanAllDue(): Promise<void> {
    const { logCleanerEnable, logCleanerThreads } = this.#settings
    if (!logCleanerEnable || logCleanerThreads === 0) return
    // Each log is tried once per run, because something like a truncation may abort every attempt.
    const tried = new Set<LocalLog>()
    // Planning visits every log, so one plan serves all that are due.
    for (let due = await this.#due(tried); due.length > 0; due = await this.#due(tried)) {
      for (const log of due) {
        if (this.#isStopped) return
        if (!this.#mayClean(log) || (await this.#clean(log)) === undefined) tried.add(log)
      }
    }
  }

  #mayClean(log: LocalLog): boolean {
    return log.config.cleanupPolicy.compact && !log.isRetentionPaused && !this.#uncleanable.has(log)
  }

  /** The logs that are due, the dirtiest first. */
  async #due(tried: ReadonlySet<LocalLog>): Promise<LocalLog[]> {
    if (this.#isStopped) return []
    const { clock, timers } = this.#environment.platform
    const nowMs = trustedNow(clock)
    const due: { readonly log: LocalLog; readonly dirtyRatio: number }[] = []
    let maxRatio = 0
    let plannedCount = 0
    for (const log of this.#logs()) {
      if (!this.#mayClean(log) || tried.has(log)) continue
      if (++plannedCount % plansPerTurn === 0) await nextTurn(timers)
      const plan = await this.#guarded(log, (view) => planCleaning(view, nowMs))
      maxRatio = Math.max(maxRatio, plan?.dirtyRatio ?? 0)
      if (plan?.isDue === true) due.push({ log, dirtyRatio: plan.dirtyRatio })
    }
    this.#environment.metrics.maxDirtyPercent.value = Math.round(maxRatio * 100)
    return due.sort((a, b) => b.dirtyRatio - a.dirtyRatio).map(({ log }) => log)
  }

  /** Returns the end offset of the cleaning; undefined if it did not finish. */
  async #clean(log: LocalLog): Promise<number | undefined> {
    const { clock } = this.#environment.platform
    const startedMs = clock.monotonic()
    const result = await this.#guarded(log, async (view) => {
      const plan = await planCleaning(view, trustedNow(clock))
      if (plan?.isDue !== true) return undefined
      const compaction = await this.#compact(view, plan, this.#diskUserOf(log), !this.#oversized.has(log))
      this.#oversized.delete(log)
      if (compaction.writtenBytes > maxFruitfulPart * compaction.readBytes) this.#fruitless.add(log)
      else this.#fruitless.delete(log)
      await log.noteCleaned(compaction.endOffset)
      return compaction
    })
    if (result === undefined) return undefined
    const { topic, partition } = log
    const tookMs = Math.round(clock.monotonic() - startedMs)
    const { unreadable, ...figures } = result
    this.#logger.info({ topic, partition, ...figures, tookMs }, 'log compacted')
    if (unreadable.count > 0) {
      this.#environment.metrics.cleanerUnreadableBatches.value += unreadable.count
      this.#logger.warn(
        { topic, partition, batches: unreadable.count, ...unreadable.first },
        'compaction cannot open a batch, so it keeps the batch and all later tombstones',
      )
    }
    if (log.config.cleanupPolicy.delete) await enforceRetention(log, trustedNow(clock))
    return result.endOffset
  }

  /** A log stays bounded only if it is compacted before it has doubled. So the work is most urgent once it has grown by half. */
  #diskUserOf(log: LocalLog): DiskUser {
    const { logEndOffset, sizeBytes, segments } = log
    // The size falls as segments are replaced, so the growth is estimated from the offsets and the newest records.
    const sample = segments.findLast((segment) => segment.sizeBytes > 0)
    const recordBytes = sample === undefined ? 0 : sample.sizeBytes / (sample.endOffset - sample.baseOffset)
    const limit = Math.max(minUrgentBytes, sizeBytes) / 2
    const maxBacklog = this.#fruitless.has(log) ? maxFruitlessUrgency * limit : limit
    return {
      use: 'compaction',
      limit,
      get backlog() {
        return Math.min(maxBacklog, (log.logEndOffset - logEndOffset) * recordBytes)
      },
    }
  }

  #compact(log: LogInCleaning, plan: CleaningPlan, diskUser: DiskUser, mayMerge: boolean): Promise<CompactionResult> {
    const { logCleanerDedupeBufferSize, logCleanerIoBufferLoadFactor, logCleanerIoBufferSize } = this.#settings
    const map = new OffsetMap({
      hash: this.#hash,
      maxBytes: Math.ceil(logCleanerDedupeBufferSize / (this.#environment.share?.count ?? 1)),
      loadFactor: logCleanerIoBufferLoadFactor,
    })
    const environment = this.#environment
    const { pace } = this
    return compact({ environment, log, plan, map, pace, diskUser, mayMerge, bufferBytes: logCleanerIoBufferSize })
  }

  async #guarded<T>(log: LocalLog, work: (view: LogInCleaning) => Promise<T>): Promise<T | undefined> {
    try {
      return await log.whileCleaning(work)
    } catch (error) {
      const { topic, partition } = log
      const isBeingPatched = error instanceof Error && error.cause instanceof DamagedSegmentError
      const mayFitUnmerged = error instanceof OversizedSegmentError && !this.#oversized.has(log)
      if (mayFitUnmerged) this.#oversized.add(log)
      if (error instanceof FileError || isBeingPatched || mayFitUnmerged || !log.isOnline) {
        this.#logger.warn({ topic, partition, error: messageOf(error) }, 'log cannot be compacted now')
        return undefined
      }
      this.#uncleanable.add(log)
      this.#environment.metrics.uncleanablePartitions.value++
      this.#logger.error(
        { topic, partition, error },
        'compaction of this log failed, and is disabled until the next start',
      )
      return undefined
    }
  }
}
