/**
 * Finds segments that were removed with all their files, as by an operator who frees a disk. Such a segment leaves no index behind.
 *
 * - The oldest ones: every real removal stores the log start first. So the first segment must not begin above the stored start.
 * - One in the middle: a new segment begins at the log end, so only compaction leaves a gap between two segments. A clean stop notes
 *   the number of segments. If that differs or is missing, the end of each segment is read. The gaps of a log that may have been
 *   compacted prove nothing by themselves, so such a log keeps a lower bound of that number while it runs. The bound names its
 *   last segment, or each later one would make up for one that was removed.
 * - The newest ones are not looked for here. The log then ends below its recovery point, which is damage.
 */
import type { Offset } from '../../../foundation/base/index.ts'
import type { Marks, SegmentCount } from '../directory/replica-marks.ts'
import type { RemovedRange } from '../errors.ts'
import type { SegmentRecords } from '../load-options.ts'
import type { Segment } from '../segments/segment.ts'
import { evidenceAtEnd, type InspectedLog } from './evidence.ts'

/** The number for `Marks.segmentCount`. */
export function countSegments(segments: readonly Segment[], localStartOffset: Offset): number {
  return segments.filter(
    ({ sizeBytes }, i) => sizeBytes > 0 && (segments[i + 1]?.baseOffset ?? Infinity) > localStartOffset,
  ).length
}

/** The `LocalLog` whose segments are counted. */
interface OpenLog extends Readonly<Record<'recoveryPoint' | 'localStartOffset' | 'cleanedOffset', Offset>> {
  readonly segments: readonly Segment[]
  readonly leavingSegmentCount: number
  readonly usedTiering: object | undefined
}

/**
 * `Marks.segmentCount` of an open log: no crash leaves it fewer segments. There is none if its gaps show a removal anyway. The start of
 * a tiered log moves without a checkpoint, so it has no such bound.
 */
export function minSegmentCountOf(log: OpenLog, { mayHaveGaps }: Marks): SegmentCount {
  const { segments, recoveryPoint } = log
  if (segments.length <= 2 || (mayHaveGaps !== true && log.cleanedOffset < 0) || log.usedTiering) return {}
  const synced = segments.filter(({ baseOffset }) => baseOffset < recoveryPoint)
  const startOffset = log.localStartOffset
  const isLastDeleted = (segments[synced.length]?.baseOffset ?? Infinity) <= startOffset
  const segmentCount = isLastDeleted ? 0 : Math.max(0, countSegments(synced, startOffset) - log.leavingSegmentCount)
  return { segmentCount, lastCountedOffset: synced.at(-1)?.baseOffset }
}

/** `segments` are those from the local start on. */
export async function findRemovedRanges(
  log: InspectedLog,
  segments: readonly Segment[],
  records: SegmentRecords,
  readsAfterCrash: boolean,
): Promise<RemovedRange[]> {
  const { segmentCount, lastCountedOffset = Infinity, mayHaveGaps } = records
  const counted = segments.filter(({ baseOffset }) => baseOffset <= lastCountedOffset)
  const mayLackSegments =
    segmentCount === undefined
      ? readsAfterCrash && mayHaveGaps === false && log.cleanedOffset < 0
      : countSegments(counted, log.localStartOffset) < segmentCount
  const ranges = [...rangeBefore(log, segments[0]!, records), ...(mayLackSegments ? await gapsIn(log, segments) : [])]
  // A segment that has left its indexes gets a verdict of its own.
  return ranges.filter(({ startOffset }) => !log.listed.orphans.includes(startOffset))
}

function rangeBefore(log: InspectedLog, first: Segment, records: SegmentRecords): RemovedRange[] {
  if (log.localStartOffset < 0 && !records.hasAllLogStarts) return []
  const startOffset = Math.max(0, log.localStartOffset, records.uploadedOffset ?? 0)
  // A follower that starts over at a lower offset stores that start while its old first segment is still there. But by then it
  // has emptied that segment, and lowered its recovery point.
  const isStartingOver = first.sizeBytes === 0 && startOffset >= log.recoveryPoint
  return !isStartingOver && startOffset < first.baseOffset ? [{ startOffset, endOffset: first.baseOffset }] : []
}

async function gapsIn(log: InspectedLog, segments: readonly Segment[]): Promise<RemovedRange[]> {
  const gaps: RemovedRange[] = []
  for (const [index, segment] of segments.slice(0, -1).entries()) {
    const [startOffset, endOffset] = [await segment.readEndOffset(), segments[index + 1]!.baseOffset]
    if (startOffset === undefined) continue
    const end = { segment: segment.baseOffset, endOffset: startOffset, fault: undefined }
    const { finding, wasComplete, isIndexed } = await evidenceAtEnd(log, end, endOffset)
    // The other short segments are torn or damaged, and can be cut or patched.
    if (finding === 'short segment' && wasComplete && !isIndexed) gaps.push({ startOffset, endOffset })
  }
  return gaps
}
