/** Gathers the evidence for `judge` from a log that is not open: at a start, and in `log repair` and `log verify`. */

import type { Offset } from '../../../foundation/base/index.ts'
import type { Files } from '../../../foundation/platform/index.ts'
import type { KnownOffsets } from '../directory/known-offsets.ts'
import { isDamage } from '../errors.ts'
import { readLastIndexedOffset } from '../segments/index-check.ts'
import type { PartitionFiles } from '../segments/partition-files.ts'
import { maxRelativeOffset } from '../segments/segment.ts'
import { localStartOf, readMarker, tieringMarkerFile } from '../tiering/tiering-marker.ts'
import type { CheckedSegment } from './segment-check.ts'
import type { Evidence } from './verdicts.ts'

export interface InspectedLog
  extends Pick<KnownOffsets, 'recoveryPoint' | 'lacksRecoveryPoint' | 'highWatermark' | 'cleanedOffset'> {
  readonly files: Files
  /** The partition's directory. */
  readonly directory: string
  readonly listed: PartitionFiles
  /** Records below this offset were deleted, or are only in tiered storage. -1 if it is unknown. */
  readonly localStartOffset: Offset
}

/** Adds the local start of a tiered log to its known offsets. A damaged `tiering-checkpoint` is ignored, as at a start. */
export async function readInspectedLog(
  files: Files,
  directory: string,
  listed: PartitionFiles,
  known: KnownOffsets,
): Promise<InspectedLog> {
  const ignoreDamage = (error: unknown) => (isDamage(error, true) ? undefined : Promise.reject(error))
  const isTiered = listed.names.includes(tieringMarkerFile)
  const marker = isTiered ? await readMarker(files, directory).catch(ignoreDamage) : undefined
  return { ...known, files, directory, listed, localStartOffset: localStartOf(marker, known.logStartOffset) }
}

/** The evidence at the end of a segment's sound batches. `nextOffset` is infinite for the last segment. */
export async function evidenceAtEnd(
  log: InspectedLog,
  { segment, endOffset, fault }: Pick<CheckedSegment, 'segment' | 'endOffset' | 'fault'>,
  nextOffset: Offset,
): Promise<Evidence> {
  const isSynced = endOffset < syncedBelow(log)
  if (fault !== undefined) return { finding: 'bad batch', isSynced }
  if (nextOffset === Number.POSITIVE_INFINITY) return { finding: 'end of log', isSynced }
  if (endOffset >= nextOffset || nextOffset <= log.localStartOffset) return { finding: 'nothing' }
  // If a batch is too far from the log end for an index entry, its segment begins at the batch. The snapshot of that roll
  // is written after the previous segment is synced, so it proves that the previous segment was complete.
  const isFarRoll = nextOffset - endOffset >= maxRelativeOffset / 2 && log.listed.has(nextOffset, 'snapshot')
  const wasComplete = isFarRoll || nextOffset <= completeBelow(log)
  // The indexes of an incomplete segment prove nothing: they may date from before a truncation.
  const isIndexed =
    wasComplete && (await readLastIndexedOffset(log.files, log.directory, segment, nextOffset)) >= endOffset
  if (isFarRoll && !isIndexed) return { finding: 'gap' }
  return { finding: 'short segment', isSynced, wasComplete, isIndexed }
}

/** The evidence on one of `listed.orphans`. */
export function evidenceOfOrphan(log: InspectedLog, baseOffset: Offset): Evidence {
  const { listed, localStartOffset } = log
  const { segments } = listed
  const nextOffset = segments.find((next) => next > baseOffset)
  if (nextOffset === undefined) return { finding: 'missing segment', wasComplete: false }
  // Retention and compaction remove a segment's `.log` file first, so a crash may leave its indexes.
  const isBeingReplaced = listed.offsetsOf('log.swap').some((swap) => swap <= baseOffset)
  if (nextOffset <= localStartOffset || isBeingReplaced) return { finding: 'nothing' }
  // A lost first segment counts as complete. Otherwise the log would seem to start at the second one.
  return { finding: 'missing segment', wasComplete: baseOffset < Math.max(completeBelow(log), segments[0]!) }
}

/** The evidence on a log that has no segment at all. */
export function evidenceWithoutSegments(known: Pick<KnownOffsets, 'recoveryPoint' | 'logStartOffset'>): Evidence {
  return { finding: 'end of log', isSynced: known.recoveryPoint > Math.max(0, known.logStartOffset) }
}

/**
 * True if records behind `end` were committed or synced, although the recovery point doesn't say so. A log that `skipsSyncs`
 * commits first, so its high watermark proves nothing. Nor does a snapshot behind sound batches: a truncation may have left it.
 */
export function showsSync(
  { highWatermark, listed }: InspectedLog,
  end: Pick<CheckedSegment, 'segment' | 'endOffset' | 'fault'>,
  skipsSyncs: boolean,
): boolean {
  if (!skipsSyncs && highWatermark > end.endOffset) return true
  return end.fault !== undefined && listed.segments.some((base) => base > end.segment && listed.has(base, 'snapshot'))
}

/** Compaction takes only synced segments, so its end still vouches for them if the recovery point is lost. */
function completeBelow(log: InspectedLog): Offset {
  return Math.max(syncedBelow(log), log.cleanedOffset)
}

/**
 * The recovery point, or else the last roll that has a producer snapshot: that is written after the earlier segments are synced.
 * A stored recovery point is not raised like that. It may have been lowered for a truncation that a crash then interrupted.
 */
export function syncedBelow({ recoveryPoint, lacksRecoveryPoint, listed }: InspectedLog): Offset {
  if (lacksRecoveryPoint !== true) return recoveryPoint
  const lastRoll = listed.segments.slice(1).findLast((baseOffset) => listed.has(baseOffset, 'snapshot'))
  return Math.max(recoveryPoint, lastRoll ?? 0)
}
