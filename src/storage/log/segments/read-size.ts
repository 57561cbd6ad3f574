import type { Offset } from '../../../foundation/base/index.ts'
import { batchHeaderBytes } from '../../../foundation/protocol/index.ts'
import type { OffsetIndex } from './indexes.ts'
import type { WantedBatches } from './select-batches.ts'

/** Extra bytes to read, because the wanted batch usually begins within this distance of its index entry. */
const lookAheadBytes = 8 * 1024
/** Reading this many bytes in vain is cheaper than a second read. */
const maxWastedBytes = 32 * 1024

/**
 * The number of bytes to read at `position`, where a batch begins. The batch after a large one always has an index
 * entry, so the index shows the large batches that would be read and not served. A wrong entry costs only another read.
 */
export function readSizeAt(position: number, wanted: WantedBatches, index: OffsetIndex, segmentBytes: number): number {
  const usualBytes = Math.max(batchHeaderBytes, wanted.maxBytes) + lookAheadBytes
  const first = index.spanAt(position, segmentBytes)
  if (first.from === position && first.to - position > maxWastedBytes) {
    // The batch may end before the fetch offset, or may not fit. Its header tells.
    if (first.offset < wanted.fetchOffset || first.to - position > usualBytes) return batchHeaderBytes
  }
  if (position + usualBytes >= segmentBytes) return usualBytes
  const fittingBytes = index.spanAt(position + usualBytes, segmentBytes).from + lookAheadBytes - position
  // With a large `index.interval.bytes`, the last span may hold small batches that would fit.
  return usualBytes - fittingBytes > maxWastedBytes && fittingBytes > usualBytes / 2 ? fittingBytes : usualBytes
}

/**
 * The index entry of the batch that probably begins at `fetchOffset`, if a large batch seems to end just before. Starting
 * there saves the read of that batch's header. The guess is wrong if the entry before covers a small batch and a large one.
 */
export function guessedEntry(
  fetchOffset: Offset,
  index: OffsetIndex,
  segmentBytes: number,
): ReturnType<OffsetIndex['floor']> {
  const { from, to, offset } = index.spanAt(index.lookup(fetchOffset), segmentBytes)
  if (offset !== fetchOffset - 1 || to - from <= maxWastedBytes || to >= segmentBytes) return undefined
  return { offset: index.spanAt(to, segmentBytes).offset, position: to }
}
