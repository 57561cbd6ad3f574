import type { Offset } from '../../foundation/base/index.ts'
import { BatchView, checkedMaxTimestamp } from '../../foundation/protocol/index.ts'
import type { Cut, Slice } from './format/index.ts'

export interface Prefix {
  readonly sizeBytes: number
  /** Exclusive; 0 without a batch. */
  readonly endOffset: Offset
  /** The first offset of the batch that follows, or the slice's end. */
  readonly nextOffset: Offset
  /** -1 without a record. */
  readonly lastTimeMs: number
  readonly isWhole: boolean
}

/** A slice's name has its timestamp from the headers of the batches, which may be older than their records. */
export function isSurelyBefore({ maxTimestamp, modifiedMs, endOffset }: Slice, cut: Cut): boolean {
  const [firstLeftOut = Infinity] = cut.leftOut ?? []
  return Math.max(maxTimestamp, modifiedMs) <= cut.untilMs && endOffset <= Math.min(cut.maxEndOffset, firstLeftOut)
}

/** The batches of a slice that lie before the cut. */
export async function prefixUntil(slice: Slice, batches: Buffer, cut: Cut): Promise<Prefix> {
  const view = new BatchView(batches)
  const prefix = { sizeBytes: 0, endOffset: 0, lastTimeMs: -1 }
  while (prefix.sizeBytes < batches.length) {
    const timestamp = await checkedMaxTimestamp(view.moveTo(batches, prefix.sizeBytes))
    const { baseOffset } = view
    if (baseOffset >= cut.maxEndOffset || (timestamp > cut.untilMs && baseOffset >= cut.minEndOffset)) {
      // Compaction may have left a gap before this batch.
      const endOffset = Math.max(prefix.endOffset, Math.min(baseOffset, cut.minEndOffset))
      return { ...prefix, endOffset, nextOffset: baseOffset, isWhole: false }
    }
    prefix.sizeBytes += view.sizeBytes
    prefix.endOffset = view.lastOffset + 1
    if (!cut.leftOut?.has(baseOffset)) prefix.lastTimeMs = Math.max(prefix.lastTimeMs, timestamp)
  }
  const endOffset = Math.max(prefix.endOffset, Math.min(slice.endOffset, cut.maxEndOffset))
  return { ...prefix, endOffset, nextOffset: slice.endOffset, isWhole: true }
}

/**
 * True if the prefix may lack records from before the cut's time, because a producer's clock was ahead. Then a later batch of the
 * slice has an earlier timestamp, or the batch that ended the prefix claims to be younger than the slice.
 */
export function endsEarly({ modifiedMs }: Slice, batches: Buffer, { sizeBytes }: Prefix, cut: Cut): boolean {
  const view = new BatchView(batches)
  for (let at = sizeBytes; at < batches.length; at += view.sizeBytes) {
    const { baseOffset, maxTimestamp } = view.moveTo(batches, at)
    if (baseOffset >= cut.maxEndOffset) break
    const isFromFuture = modifiedMs > 0 && maxTimestamp > modifiedMs + storeClockToleranceMs
    if (at === sizeBytes ? isFromFuture : maxTimestamp >= 0 && maxTimestamp <= cut.untilMs) return true
  }
  return false
}

/** S3 rounds an object's time down to a second, and its clock is not the producers'. */
const storeClockToleranceMs = 5000

export function withoutLeftOut(batches: Buffer, { leftOut }: Cut): Buffer {
  if (leftOut === undefined || leftOut.size === 0) return batches
  const view = new BatchView(batches)
  const kept: Buffer[] = []
  for (let at = 0; at < batches.length; at += view.sizeBytes)
    if (!leftOut.has(view.moveTo(batches, at).baseOffset)) kept.push(batches.subarray(at, at + view.sizeBytes))
  return Buffer.concat(kept)
}

export function withoutBatchesBelow(batches: Buffer, offset: Offset): Buffer {
  const view = new BatchView(batches)
  let at = 0
  while (at < batches.length && view.moveTo(batches, at).lastOffset < offset) at += view.sizeBytes
  return batches.subarray(at)
}
