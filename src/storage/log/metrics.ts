import type { Counter, Gauge, Histogram, Metrics } from '../../foundation/telemetry/index.ts'
import { type CommitRoute, routeStates } from './disk/commit-route.ts'
import { type DiskUse, diskUses } from './disk/disk-types.ts'

interface DiskUseCounters {
  readonly bytes: Counter
  readonly waitMs: Counter
}

/** The metrics of the logs of a node. */
export class LogMetrics {
  /** Bytes appended by leaders and followers. */
  readonly appendedBytes: Counter
  /** Bytes written to copies of partitions that move from one directory to another. */
  readonly movedBytes: Counter
  /** Partitions that move. */
  readonly movingPartitions: Gauge
  /** Bytes written to journals, padding included. */
  readonly journalBytes: Counter
  readonly journalCheckpoints: Counter
  /** Syncs of a journal or of a partition's segments, in microseconds from start to end. */
  readonly flushTimeUs: Histogram
  readonly tailReadBytes: Counter
  readonly fileReadBytes: Counter
  readonly offlineDirectories: Gauge
  /** Logs with known damage, offline or not. */
  readonly damagedLogs: Gauge
  /** Logs that are set aside. */
  readonly strayLogs: Gauge
  /** Damaged ranges that were patched, and damaged logs that were cut. */
  readonly repairs: Counter
  /** Truncations that removed committed records and kept them in files. */
  readonly keptTruncations: Counter
  readonly scrubbedBytes: Counter
  readonly recoveredSegments: Counter
  readonly partitionsToRecover: Gauge
  readonly segmentsToRecover: Gauge
  /** Read by compaction, in both passes. */
  readonly cleanerReadBytes: Counter
  /** Bytes of the segments that compaction put in place. */
  readonly cleanerWrittenBytes: Counter
  /** Batches that compaction kept because it could not open them. Each cleaning counts them again. */
  readonly cleanerUnreadableBatches: Counter
  /** Partitions that compaction gave up until the next start. */
  readonly uncleanablePartitions: Gauge
  /** The largest cleanable part of any log at the last check, in percent. */
  readonly maxDirtyPercent: Gauge
  /** Producers that the logs remember. One that writes to several partitions counts once for each. */
  readonly producerIds: Gauge
  /** Producers that were forgotten before they expired, because memory was short. */
  readonly forgottenProducers: Counter
  /** Bytes of the syncs that acknowledgements wait for. */
  readonly committedBytes: Counter
  /** By kind of background work: its bytes, and the time that its pieces have waited for their turns. */
  readonly diskUses: Readonly<Record<DiskUse, DiskUseCounters>>
  /** Reads on the event loop that had to wait for the disk. */
  readonly slowBlockingReads: Counter
  readonly #metrics: Metrics

  constructor(metrics: Metrics) {
    this.#metrics = metrics
    this.appendedBytes = metrics.counter('LogAppendedBytes')
    this.movedBytes = metrics.counter('ThrottledBytes,type=AlterLogDirsReplication')
    this.movingPartitions = metrics.gauge('MovingLogs')
    this.journalBytes = metrics.counter('LogJournalBytes')
    this.journalCheckpoints = metrics.counter('LogJournalCheckpoints')
    this.flushTimeUs = metrics.histogram('LogFlushRateAndTimeUs')
    this.tailReadBytes = metrics.counter('LogTailReadBytes')
    this.fileReadBytes = metrics.counter('LogFileReadBytes')
    this.offlineDirectories = metrics.gauge('OfflineLogDirectoryCount')
    this.damagedLogs = metrics.gauge('DamagedLogCount')
    this.strayLogs = metrics.gauge('StrayLogCount')
    this.repairs = metrics.counter('LogRepairs')
    this.keptTruncations = metrics.counter('LogKeptTruncations')
    this.scrubbedBytes = metrics.counter('LogScrubbedBytes')
    this.recoveredSegments = metrics.counter('LogRecoveredSegments')
    this.partitionsToRecover = metrics.gauge('remainingLogsToRecover')
    this.segmentsToRecover = metrics.gauge('remainingSegmentsToRecover')
    this.cleanerReadBytes = metrics.counter('LogCleanerReadBytes')
    this.cleanerWrittenBytes = metrics.counter('LogCleanerWrittenBytes')
    this.cleanerUnreadableBatches = metrics.counter('LogCleanerUnreadableBatches')
    this.uncleanablePartitions = metrics.gauge('uncleanable-partitions-count')
    this.maxDirtyPercent = metrics.gauge('max-dirty-percent')
    this.producerIds = metrics.gauge('ProducerIdCount')
    this.forgottenProducers = metrics.counter('LogForgottenProducers')
    this.committedBytes = metrics.counter('LogDiskBytes,use=commit')
    const countersOf = (use: DiskUse) => ({
      bytes: metrics.counter(`LogDiskBytes,use=${use}`),
      waitMs: metrics.counter(`LogDiskWaitMs,use=${use}`),
    })
    this.diskUses = Object.fromEntries(diskUses.map((use) => [use, countersOf(use)])) as LogMetrics['diskUses']
    this.slowBlockingReads = metrics.counter('LogSlowBlockingReads')
    // A metric without a series would be missing from a new node's scrape.
    metrics.counter('LogRemovals,cause=retention')
  }

  watchRoutes(routes: readonly CommitRoute[]): void {
    for (const state of routeStates) {
      this.#metrics.reading(
        `LogJournalState,state=${state}`,
        () => routes.filter((route) => route.state === state).length,
      )
    }
  }

  countRemoval(cause: string): void {
    this.#metrics.counter(`LogRemovals,cause=${cause}`).value++
  }
}

export interface RecoveryProgress {
  /** Partitions that were found and are not loaded yet. */
  readonly partitionsLeft: number
  /** Segments still to check in the partitions that are being recovered now. */
  readonly segmentsLeft: number
}

/** Progress of the `openLogManager` call that was given `metrics`. */
export function recoveryProgress(metrics: Metrics): RecoveryProgress {
  const { partitionsToRecover, segmentsToRecover } = new LogMetrics(metrics)
  return { partitionsLeft: partitionsToRecover.value, segmentsLeft: segmentsToRecover.value }
}

/** Adds `count` steps to a gauge while `work` runs. `work` reports each finished step; the rest go when it ends. */
export async function countingDown<T>(gauge: Gauge, count: number, work: (step: () => void) => Promise<T>): Promise<T> {
  let left = 0
  const setLeft = (steps: number) => {
    gauge.value += steps - left
    left = steps
  }
  setLeft(count)
  try {
    return await work(() => setLeft(Math.max(0, left - 1)))
  } finally {
    setLeft(0)
  }
}
