import type { Offset } from '../../base/index.ts'
import { BatchView, checkedMaxTimestamp } from '../../protocol/index.ts'
import type { Slice } from './format/index.ts'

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
export function isSurelyBefore({ maxTimestamp, modifiedMs }: Slice, untilMs: number): boolean {
  return Math.max(maxTimestamp, modifiedMs) <= untilMs
}

/** The batches of a slice before the first one with a record after `untilMs`. */
export async function prefixUntil(slice: Slice, batches: Buffer, untilMs: number): Promise<Prefix> {
  const view = new BatchView(batches)
  const prefix = { sizeBytes: 0, endOffset: 0, lastTimeMs: -1 }
  while (prefix.sizeBytes < batches.length) {
    const timestamp = await checkedMaxTimestamp(view.moveTo(batches, prefix.sizeBytes))
    if (timestamp > untilMs) return { ...prefix, nextOffset: view.baseOffset, isWhole: false }
    prefix.sizeBytes += view.sizeBytes
    prefix.endOffset = view.lastOffset + 1
    prefix.lastTimeMs = Math.max(prefix.lastTimeMs, timestamp)
  }
  return { ...prefix, endOffset: slice.endOffset, nextOffset: slice.endOffset, isWhole: true }
}
