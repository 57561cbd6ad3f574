import type { Offset } from '../../../foundation/base/index.ts'
import type { TopicConfig } from '../../../foundation/config/index.ts'
import { batchHeaderBytes } from '../../../foundation/protocol/index.ts'
import { offsetEntryBytes, timeEntryBytes } from '../segments/indexes.ts'
import { maxRelativeOffset, type Segment } from '../segments/segment.ts'

/** The cleaner's view of a log. */
export interface CleanableLog {
  readonly config: TopicConfig
  readonly logStartOffset: Offset
  readonly logEndOffset: Offset
  /** End offset of the last cleaning; exclusive. */
  readonly cleanedOffset: Offset
  /** The lower of the last stable offset and the flushed offset; exclusive. */
  readonly stableOffset: Offset
  /** In offset order, without those that may still change. */
  readonly closedSegments: readonly Segment[]
  /** Base offset of the first segment that may still change. */
  readonly openOffset: Offset
}

/** The range to clean in a log, and its urgency. */
export interface CleaningPlan {
  /** Segments up to `upTo`, in order. */
  readonly segments: readonly Segment[]
  /** Records from here on were never compared with those before them. */
  readonly firstDirtyOffset: Offset
  /** End of the range to clean, always a segment's base offset; exclusive. */
  readonly upTo: Offset
  /** The part of the log, 0 to 1, that is dirty, as far as it may be cleaned. */
  readonly dirtyRatio: number
  /** The dirty ratio or the age of the oldest dirty record has reached its limit. */
  readonly isDue: boolean
}

/** Undefined when nothing may be cleaned. */
export async function planCleaning(log: CleanableLog, nowMs: number): Promise<CleaningPlan | undefined> {
  const { config } = log
  const isKnown = log.cleanedOffset >= log.logStartOffset && log.cleanedOffset <= log.logEndOffset
  const firstDirtyOffset = isKnown ? log.cleanedOffset : log.logStartOffset
  const segments: Segment[] = []
  let cleanBytes = 0
  let dirtyBytes = 0
  let earliest = Number.POSITIVE_INFINITY
  let upTo = log.closedSegments[0]?.baseOffset ?? log.openOffset
  for (const [index, segment] of log.closedSegments.entries()) {
    const endOffset = log.closedSegments[index + 1]?.baseOffset ?? log.openOffset
    if (endOffset > log.stableOffset) break
    if (endOffset > firstDirtyOffset) {
      if (config.minCompactionLagMs > 0) {
        const isYoung = async () => (await segment.newestTimestamp()) > nowMs - config.minCompactionLagMs
        if (!(await isYoung())) await segment.timestampCheck.complete()
        if (await isYoung()) break
      }
      if (config.maxCompactionLagMs !== Number.POSITIVE_INFINITY) {
        const timestamp = await segment.firstTimestamp()
        if (timestamp > 0) earliest = Math.min(earliest, timestamp)
      }
      dirtyBytes += segment.sizeBytes
    } else {
      cleanBytes += segment.sizeBytes
    }
    segments.push(segment)
    upTo = endOffset
  }
  if (dirtyBytes === 0) return undefined
  const dirtyRatio = dirtyBytes / (cleanBytes + dirtyBytes)
  const isOverdue = earliest < nowMs - config.maxCompactionLagMs
  const isDue = isOverdue || dirtyRatio > config.minCleanableDirtyRatio
  return { segments, firstDirtyOffset, upTo, dirtyRatio, isDue }
}

/**
 * Groups neighbours that fit into one segment, measured before cleaning. `endOffset` is the exclusive end of the last
 * segment.
 */
export function groupSegments(segments: readonly Segment[], endOffset: Offset, config: TopicConfig): Segment[][] {
  const groups: Segment[][] = []
  let group: Segment[] = []
  let bytes = 0
  for (const [index, segment] of segments.entries()) {
    const first = group[0]
    const lastOffset = (segments[index + 1]?.baseOffset ?? endOffset) - 1
    const fits =
      first !== undefined &&
      bytes + segment.sizeBytes <= config.segmentBytes &&
      mostIndexBytes(bytes + segment.sizeBytes, config) <= config.segmentIndexBytes &&
      lastOffset - first.baseOffset <= maxRelativeOffset
    if (!fits) {
      group = []
      groups.push(group)
      bytes = 0
    }
    group.push(segment)
    bytes += segment.sizeBytes
  }
  return groups
}

/** The most that the larger index of a segment of `sizeBytes` takes. */
function mostIndexBytes(sizeBytes: number, config: TopicConfig): number {
  const entries = Math.ceil(sizeBytes / Math.max(batchHeaderBytes, config.indexIntervalBytes + 1))
  return (entries + 1) * Math.max(offsetEntryBytes, timeEntryBytes)
}
