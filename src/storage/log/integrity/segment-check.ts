import type { LeaderEpoch, Offset } from '../../../foundation/base/index.ts'
import type { BatchView } from '../../../foundation/protocol/index.ts'
import { offsetFaultOf, type Scan, scanBatches } from '../segments/batch-scan.ts'

/** The end of a log's last sound batch. */
export interface SoundEnd {
  /** Base offset of the segment that has `position`. */
  readonly segment: Offset
  readonly position: number
  /** Exclusive. */
  readonly endOffset: Offset
  /** -1 if it is unknown. */
  readonly leaderEpoch: LeaderEpoch
}

export interface SegmentCheck extends Pick<Scan, 'file' | 'buffers' | 'chunkBytes'> {
  readonly baseOffset: Offset
  readonly sizeBytes: number
  /** Base offset of the next segment; infinity if there is none. */
  readonly nextOffset: Offset
  /** If the segment reaches this offset, one of its batches ends exactly here. */
  readonly recoveryPoint: Offset
  /** The stored epochs, which cover the batches below the recovery point. Undefined: epochs are not checked. */
  readonly epochs: { epochAt(offset: Offset): number } | undefined
  /** Called for each batch that seems sound. A later batch may show that the last one visited was not. */
  visit?(view: BatchView, position: number): void
}

export interface CheckedSegment extends SoundEnd {
  /** The damage at `position`; undefined if the segment is sound. */
  readonly fault: string | undefined
  /**
   * The first skipped offset, if the last batch is above the recovery point and follows the segment's only gap. A mirror or
   * compaction leaves such a gap, and so does a flipped bit. See 'gap at the tail' in `verdicts.ts`.
   */
  readonly gapOffset: Offset | undefined
}

/** Checks every batch of a segment. The CRC covers neither base offset nor leader epoch, so their neighbours must agree. */
export async function checkSegment(check: SegmentCheck): Promise<CheckedSegment> {
  const { file, buffers, chunkBytes, baseOffset, recoveryPoint } = check
  let end = { position: 0, endOffset: baseOffset, leaderEpoch: -1 as LeaderEpoch }
  let previous = end
  let isAfterGap = false
  // A gap within a batch, or one that a later batch confirms, shows that the log was compacted once, whatever the topic's settings say now.
  let hasConfirmedGap = false
  let fault: string | undefined
  const visit = (view: BatchView, position: number): boolean => {
    fault = headerFaultOf(view, end, check)
    if (fault !== undefined) {
      // If the previous batch jumped ahead and this batch goes back, the previous batch has the flipped bit.
      const hasJumped = view.baseOffset < end.endOffset ? isAfterGap : end.leaderEpoch > previous.leaderEpoch
      const goesBack = view.baseOffset < end.endOffset || view.leaderEpoch < end.leaderEpoch
      if (goesBack && hasJumped && (isAfterGap || end.endOffset > recoveryPoint)) end = previous
      return false
    }
    check.visit?.(view, position)
    hasConfirmedGap ||= isAfterGap || view.recordCount <= view.lastOffsetDelta
    isAfterGap = view.baseOffset > end.endOffset
    previous = end
    const leaderEpoch = view.leaderEpoch as LeaderEpoch
    end = { position: position + view.sizeBytes, endOffset: view.lastOffset + 1, leaderEpoch }
    return true
  }
  const scan = await scanBatches({ file, buffers, chunkBytes, from: 0, to: check.sizeBytes, verifyCrc: true, visit })
  const isSuspect = isAfterGap && !hasConfirmedGap
  const gapOffset = isSuspect && end !== previous && end.endOffset > recoveryPoint ? previous.endOffset : undefined
  return { ...end, segment: baseOffset, fault: fault ?? scan.fault, gapOffset }
}

function headerFaultOf(
  view: BatchView,
  end: Pick<SoundEnd, 'endOffset' | 'leaderEpoch'>,
  { nextOffset, recoveryPoint, epochs }: SegmentCheck,
): string | undefined {
  const { baseOffset, lastOffset, leaderEpoch } = view
  const fault = offsetFaultOf(
    baseOffset,
    lastOffset,
    end.endOffset,
    offsetLimit(end.endOffset, nextOffset, recoveryPoint),
  )
  if (fault !== undefined || epochs === undefined) return fault
  if (lastOffset >= recoveryPoint) return leaderEpoch < end.leaderEpoch ? epochFault : undefined
  return hasWrongEpoch(view, epochs) ? epochFault : undefined
}

/**
 * The offset that a batch must stay below, if the previous batch ends at `endOffset` and the next segment begins at
 * `nextOffset`. A sync ends with a whole batch, so no batch reaches across the recovery point.
 */
export function offsetLimit(endOffset: Offset, nextOffset: Offset, recoveryPoint: Offset): Offset {
  return Math.min(nextOffset, endOffset < recoveryPoint ? recoveryPoint : Number.MAX_SAFE_INTEGER)
}

/** True if the stored epochs cover the batch, and give it another epoch than its header does. */
export function hasWrongEpoch(view: BatchView, epochs: { epochAt(offset: Offset): number }): boolean {
  const stored = epochs.epochAt(view.baseOffset)
  return stored >= 0 && stored !== view.leaderEpoch
}

export const epochFault = 'leader epoch'
export const lostEndFault = 'the last batches are missing'
