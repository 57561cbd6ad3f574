import { assert, type Offset } from '../../../foundation/base/index.ts'
import type { Flusher } from '../appends/flusher.ts'
import type { LogHost } from '../environment.ts'
import type { JournaledLog } from '../journal/journaled-log.ts'
import type { LogState } from '../log-state.ts'
import type { LogRemover } from '../removal/log-remover.ts'
import type { SegmentStore } from '../segments/segment-store.ts'
import type { DeletionWatch, PartitionLog } from '../types.ts'
import type { CleaningTurn } from './cleaning-turn.ts'
import type { LogInCleaning } from './compaction.ts'

/** The `LocalLog` that is cleaned. */
interface CleanedLog
  extends Pick<LogInCleaning, 'disk' | 'directory' | 'config' | 'logStartOffset' | 'logEndOffset' | 'cleanedOffset'>,
    Pick<PartitionLog, 'highWatermark' | 'lastStableOffset' | 'flushedOffset' | 'flush'> {
  readonly host: LogHost
  readonly recoveryPoint: Offset
  readonly isRetentionPaused: boolean
  leavingSegmentCount: number
  exclusive(work: () => Promise<void>): Promise<void>
}

interface LogParts {
  readonly store: SegmentStore
  readonly state: LogState
  readonly flusher: Flusher
  readonly journaled: JournaledLog
  readonly remover: LogRemover
  readonly turn: CleaningTurn
  /** Undefined unless the replica leads. */
  deletionWatch(): DeletionWatch | undefined
}

/** A log as one compaction sees it: its offsets and closed segments of this moment, and the steps that change it. */
export function logInCleaning(log: CleanedLog, parts: LogParts, signal: AbortSignal): LogInCleaning {
  const { store, state, flusher, journaled, remover, turn, deletionWatch } = parts
  const { disk, directory, config, logStartOffset, logEndOffset, cleanedOffset } = log
  const closedSegments = store.closed
  return {
    disk,
    directory,
    config,
    logStartOffset,
    logEndOffset,
    cleanedOffset,
    signal,
    stableOffset: Math.min(log.lastStableOffset, flusher.syncedOffset),
    abortedIndexes: () => store.segments.map(({ aborted }) => aborted),
    closedSegments,
    openOffset: store.segments[closedSegments.length]?.baseOffset ?? logEndOffset,
    committedBatchesOf: (producerId) => state.producers.committedBatches(producerId, log.highWatermark),
    confirmRecoveryPoint: async (offset) => {
      assert(log.recoveryPoint >= offset, 'what is compacted was flushed')
      // Compaction acts on the outcome of transactions, so a crash must not take their markers.
      if (state.lastMarkerOffset >= log.flushedOffset) await log.flush()
      await log.host.checkpoints.recoveryPoints.run()
      signal.throwIfAborted()
    },
    deletionsKeptFrom: () => deletionWatch()?.keptFrom() ?? Number.POSITIVE_INFINITY,
    replaceSegments: async (old, cleaned, deletionsEnd) => {
      log.leavingSegmentCount = old.length
      try {
        await log.host.checkpoints.saveSegmentCounts()
        await log.exclusive(async () => {
          if (signal.aborted) return
          // The cleaned segment takes the file name of an old one.
          await journaled.fenced(async () => {
            if (log.isRetentionPaused) turn.abort()
            if (signal.aborted) return
            const onRemoving = () => deletionWatch()?.onRemoved(deletionsEnd)
            if (!(await remover.compact(old, cleaned, log.config.fileDeleteDelayMs, onRemoving))) turn.abort()
          })
        })
      } finally {
        log.leavingSegmentCount = 0
      }
      signal.throwIfAborted()
    },
  }
}
