/**
 * Compacts one log: of the records with the same key, only the last stays.
 *
 * A map of every key of the log might not fit in memory. So there are two passes. The first reads only the *dirty* part, which
 * no compaction has seen, and notes the last offset of each key until the map is full. The second rewrites every segment up to
 * that point through `BatchFilter`, and merges small neighbours. The rest of the dirty part waits for the next run.
 *
 * Segments are replaced in order, from the oldest on. After any error, the replaced ones are valid and the others are
 * unchanged. Skipping a segment that cannot be read, and going on, would keep the log smaller, but would bring deleted data
 * back. Say that the skipped segment has `user-7 = Alice`, and a later one has the tombstone of `user-7`. The tombstone is
 * removed in time, and Alice is the current value again. So a damaged segment ends the compaction.
 *
 * Only a record that consumers can see may replace an older one. So the first pass leaves out aborted transactions, and batches
 * that cannot be decoded.
 */
import type { Offset } from '../../../foundation/base/index.ts'
import { trustedNow } from '../../../foundation/platform/index.ts'
import {
  type BatchView,
  maxUnpackedBytes,
  openRecordBytesOff,
  RecordCursor,
} from '../../../foundation/protocol/index.ts'
import type { DiskScheduler } from '../disk/disk-scheduler.ts'
import type { DiskUser } from '../disk/disk-types.ts'
import type { LogEnvironment } from '../environment.ts'
import type { CommittedBatches } from '../producers/producer-state.ts'
import type { AbortedIndex } from '../segments/aborted-index.ts'
import { BatchReader } from '../segments/batch-reader.ts'
import type { Segment } from '../segments/segment.ts'
import { AbortedWindow } from './aborted-window.ts'
import {
  BatchFilter,
  type CleanedTransactions,
  type DirtyKeys,
  recordUnits,
  staysUnreadable,
  type UnreadableBatches,
} from './batch-filter.ts'
import { CleanedSegment } from './cleaned-segment.ts'
import type { CleanerPace } from './cleaner-pace.ts'
import { type CleanableLog, type CleaningPlan, groupSegments } from './cleaning-plan.ts'
import type { OffsetMap } from './offset-map.ts'
import { ReadAhead } from './read-ahead.ts'

/** The least that the buffers for reading and writing take. */
const minBufferBytes = 4096
const maxPieceBytes = 1024 * 1024

/** A log while it is cleaned. */
export interface LogInCleaning extends CleanableLog {
  readonly disk: DiskScheduler
  readonly directory: string
  /** Aborted when the log needs its segments for something else: the cleaning ends at the next moment. */
  readonly signal: AbortSignal
  /** Undefined unless the producer may still write. */
  readonly committedBatchesOf: (producerId: number) => CommittedBatches | undefined
  /** The aborted indexes of all segments, in order. A transaction's marker may lie beyond the cleaned range. */
  abortedIndexes(): readonly AbortedIndex[]
  /**
   * Stores a recovery point of at least `offset`, so that recovery doesn't check the holes that compaction leaves below
   * it.
   */
  confirmRecoveryPoint(offset: Offset): Promise<void>
  /** See `DeletionWatch.keptFrom`. */
  deletionsKeptFrom(): Offset
  /**
   * Replaces the neighbours `old` with their compacted form, which lacks deletions below `deletionsEnd`. Durable when it
   * resolves.
   */
  replaceSegments(old: readonly Segment[], cleaned: Segment, deletionsEnd: Offset): Promise<void>
}

export interface Compaction {
  readonly environment: LogEnvironment
  readonly log: LogInCleaning
  readonly plan: CleaningPlan
  /** Empty. */
  readonly map: OffsetMap
  readonly pace: CleanerPace
  readonly diskUser: DiskUser
  /** Total size of the read and write buffers. */
  readonly bufferBytes: number
  /** False if each segment is to be rewritten by itself. */
  readonly mayMerge: boolean
}

export interface CompactionResult {
  /** Everything below was compared; exclusive. */
  readonly endOffset: Offset
  readonly keys: number
  readonly readBytes: number
  readonly writtenBytes: number
  readonly unreadable: UnreadableBatches
}

/** Throws the signal's reason if the log aborts it, `DamagedSegmentError` for a damaged batch, and `OversizedSegmentError`. */
export async function compact(compaction: Compaction): Promise<CompactionResult> {
  const { environment, log, plan } = compaction
  const readBefore = environment.metrics.cleanerReadBytes.value
  const aborted = log.abortedIndexes()
  const keys = await collectKeys(compaction, new AbortedWindow(aborted))
  const endOffset = keys.latestOffset + 1
  const last = plan.segments.findLastIndex((segment) => segment.baseOffset < endOffset)
  const segments = plan.segments.slice(0, last + 1)
  const segmentsEnd = plan.segments[last + 1]?.baseOffset ?? plan.upTo
  await log.confirmRecoveryPoint(segmentsEnd)
  const nowMs = environment.platform.clock.now()
  const transactions = { aborted: new AbortedWindow(aborted), open: new Set<number>() }
  const unreadable = { count: 0 }
  let writtenBytes = 0
  const groups = compaction.mayMerge ? groupSegments(segments, segmentsEnd, log.config) : segments.map((each) => [each])
  for (const group of groups) {
    writtenBytes += await rewriteGroup(compaction, keys, group, nowMs, transactions, unreadable)
  }
  const readBytes = environment.metrics.cleanerReadBytes.value - readBefore
  return { endOffset, keys: compaction.map.size, readBytes, writtenBytes, unreadable }
}

/** The keys of the dirty part from its start on, until the map is full. */
async function collectKeys(compaction: Compaction, aborted: AbortedWindow): Promise<DirtyKeys> {
  const { environment, map, plan } = compaction
  let latestOffset = plan.firstDirtyOffset - 1
  for (const [index, segment] of plan.segments.entries()) {
    const endOffset = plan.segments[index + 1]?.baseOffset ?? plan.upTo
    if (endOffset <= plan.firstDirtyOffset) continue
    const from = segment.baseOffset < plan.firstDirtyOffset ? await segment.positionOf(plan.firstDirtyOffset) : 0
    environment.indexCache.touchIfLoaded(segment)
    const hasAll = await eachBatch(compaction, segment, from, async (view) => {
      latestOffset = aborted.find(view) === undefined ? await collectBatchKeys(compaction, view) : view.lastOffset
      return latestOffset === view.lastOffset
    })
    if (!hasAll) break
    // This also skips a hole at the segment's end.
    latestOffset = endOffset - 1
  }
  return { map, latestOffset }
}

/** Returns the last offset whose key is in the map. It lies before the batch's end if the map is full. */
async function collectBatchKeys(compaction: Compaction, view: BatchView): Promise<Offset> {
  const { log, map, pace, plan } = compaction
  const recordBytes = view.isControl || view.recordCount === 0 ? undefined : await openWhole(compaction, view)
  if (recordBytes === undefined) return view.lastOffset
  const cursor = new RecordCursor(view, recordBytes)
  // `openWhole` has checked the headers.
  while (cursor.next(false)) {
    const turn = pace.spend(recordUnits + cursor.end - cursor.start)
    if (turn !== undefined) {
      await turn
      log.signal.throwIfAborted()
    }
    const { offset, keyBytes } = cursor
    if (keyBytes < 0 || offset < plan.firstDirtyOffset) continue
    if (!map.put(cursor.bytes, cursor.keyStart, keyBytes, offset)) return offset - 1
  }
  return view.lastOffset
}

/** Undefined unless every record can be read. A key from a batch that consumers cannot read must not replace an older record. */
async function openWhole({ environment, pace }: Compaction, view: BatchView): Promise<Buffer | undefined> {
  try {
    const recordBytes = await openRecordBytesOff(view, maxUnpackedBytes, environment.platform.offload)
    for (const cursor = new RecordCursor(view, recordBytes); cursor.next();) {
      const turn = pace.spend(recordUnits / 4)
      if (turn !== undefined) await turn
    }
    return recordBytes
  } catch (error) {
    if (staysUnreadable(error)) return undefined
    throw error
  }
}

/** Rewrites `group` as one segment, and returns its size. */
async function rewriteGroup(
  compaction: Compaction,
  keys: DirtyKeys,
  group: readonly Segment[],
  nowMs: number,
  transactions: CleanedTransactions,
  unreadable: UnreadableBatches,
): Promise<number> {
  const { environment, log, plan, pace, diskUser, bufferBytes } = compaction
  const { config, signal, committedBatchesOf } = log
  const { offload } = environment.platform
  const deletionsKeptFrom = log.deletionsKeptFrom()
  const times = { nowMs, expiryMs: Math.min(nowMs, trustedNow(environment.platform.clock)) }
  const options = {
    keys,
    unreadable,
    logStartOffset: log.logStartOffset,
    config,
    committedBatchesOf,
    upTo: plan.upTo,
    deletionsKeptFrom,
    ...times,
    offload,
    pace,
    signal,
  }
  const cleaned = new CleanedSegment({
    environment,
    log,
    diskUser,
    baseOffset: group[0]!.baseOffset,
    bufferBytes: Math.max(minBufferBytes, bufferBytes >> 1),
    pace,
  })
  const filter = new BatchFilter(options, transactions, cleaned.segment.aborted)
  try {
    for (const segment of group) {
      await eachBatch(compaction, segment, 0, async (view) => {
        const kept = await filter.filter(view)
        if (kept !== undefined) await cleaned.append(kept)
        return true
      })
    }
    await cleaned.finish()
    signal.throwIfAborted()
  } catch (error) {
    await cleaned.abandon()
    throw error
  }
  await log.replaceSegments(group, cleaned.segment, filter.deletionsEnd).catch(async (error: unknown) => {
    // The file may be what has filled the disk.
    await cleaned.removeFile()
    throw error
  })
  environment.metrics.cleanerWrittenBytes.value += cleaned.segment.sizeBytes
  return cleaned.segment.sizeBytes
}

/** Visits whole batches from position `from` on, until `visit` returns false. Returns true if it never did. */
async function eachBatch(
  compaction: Compaction,
  segment: Segment,
  from: number,
  visit: (view: BatchView) => Promise<boolean>,
): Promise<boolean> {
  const { environment, log, pace, diskUser } = compaction
  const { disk, signal } = log
  const bufferBytes = Math.max(minBufferBytes, compaction.bufferBytes >> 1)
  const range = { from, end: segment.sizeBytes }
  const pieces = { pieceBytes: Math.min(maxPieceBytes, 4 * bufferBytes), buffers: environment.buffers }
  const file = new ReadAhead({ file: segment.log, ...range, ...pieces, disk, diskUser, signal })
  const reader = new BatchReader({ file, ...range, offsets: segment, bufferBytes })
  try {
    for (;;) {
      signal.throwIfAborted()
      const count = await reader.fill()
      if (count === 0) break
      environment.metrics.cleanerReadBytes.value += count
      environment.pageCache.add(count)
      await pace.io(count, signal)
      for (let view = reader.take(); view !== undefined; view = reader.take()) {
        const turn = pace.spend(view.sizeBytes)
        if (turn !== undefined) {
          await turn
          signal.throwIfAborted()
        }
        if (!(await visit(view))) return false
      }
    }
  } finally {
    await file.close()
  }
  // Compaction replaces the indexes, which are the only proof that a segment was cut. So the verdict comes first.
  if (from === 0) await segment.judgeEnd(reader.nextOffset, environment.isInCluster)
  return true
}
