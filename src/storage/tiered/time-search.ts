import type { Offset } from '../../foundation/base/index.ts'
import { checkedBatches, clockSkewMs, findInBatch, type TimestampAndOffset } from '../log/index.ts'
import type { Extent } from './catalog.ts'
import type { Downloads } from './downloads.ts'
import type { TieredEnvironment } from './environment.ts'
import { cutBatches } from './slice-reader.ts'
import type { SliceTimes } from './slice-times.ts'

/** The part of a partition to search. */
export interface SearchedSlices {
  readonly environment: TieredEnvironment
  readonly downloads: Downloads
  readonly times: SliceTimes
  /** Without a hole between them. */
  readonly extents: readonly Extent[]
  readonly logStartOffset: Offset
  /** Exclusive. */
  readonly endOffset: Offset
}

/** The first record whose timestamp is at least `timestamp`. */
export async function findTimestamp(
  searched: SearchedSlices,
  timestamp: number,
): Promise<TimestampAndOffset | undefined> {
  for (const extent of searched.extents) {
    const { slice } = extent
    // Records may be deleted up to the result, so no slice that was uploaded late enough is passed on a guess.
    if (slice.modifiedMs + clockSkewMs >= timestamp) await searched.times.check(slice)
    for await (const found of recordsIn(searched, extent, () => timestamp)) return found
  }
  return undefined
}

/** The first record that has the largest timestamp. */
export async function findMaxTimestamp(searched: SearchedSlices): Promise<TimestampAndOffset | undefined> {
  const { times, extents } = searched
  let largest = extents.reduce((max, { slice }) => Math.max(max, times.ofSlice(slice)), 0)
  for (const { slice } of extents.toReversed()) {
    if (slice.modifiedMs + clockSkewMs >= largest) await times.check(slice)
    largest = Math.max(largest, times.ofSlice(slice))
  }
  let best: TimestampAndOffset | undefined
  // A name's timestamp may belong to a record outside the searched part, so the first slice need not be the last to look at.
  for (const extent of extents.toSorted((a, b) => times.ofSlice(b.slice) - times.ofSlice(a.slice))) {
    const minTimestamp = () => (best === undefined ? 0 : best.timestamp + (extent.startOffset < best.offset ? 0 : 1))
    const isWhole =
      extent.slice.firstOffset >= Math.max(extent.startOffset, searched.logStartOffset) &&
      extent.slice.endOffset <= Math.min(extent.endOffset, searched.endOffset)
    let floor = Math.max(minTimestamp(), isWhole ? times.ofSlice(extent.slice) : 0)
    for await (const found of recordsIn(searched, extent, () => floor, 'largest')) {
      best = found
      floor = found.timestamp + 1
    }
  }
  return best
}

/** For each batch that reaches `minTimestamp`, its first record that does, or the first with its largest timestamp. */
async function* recordsIn(
  searched: SearchedSlices,
  extent: Extent,
  minTimestamp: () => number,
  wanted: 'first' | 'largest' = 'first',
): AsyncIterable<TimestampAndOffset> {
  const { environment, downloads, times, logStartOffset } = searched
  if (times.ofSlice(extent.slice) < minTimestamp()) return
  const table = await environment.tables.fetch(downloads.table(extent.slice))
  const endOffset = Math.min(extent.endOffset, searched.endOffset)
  let offset = Math.max(extent.startOffset, logStartOffset)
  for (const [index, block] of table.blocks.entries()) {
    const maxTimestamp = times.ofBlock(extent.slice, index) ?? block.maxTimestamp
    const startOffset = offset
    offset = Math.max(offset, block.endOffset)
    if (startOffset >= Math.min(offset, endOffset) || maxTimestamp < minTimestamp()) continue
    const { bytes } = cutBatches(
      await environment.blocks.fetch(downloads.block(extent.slice, table, block)),
      startOffset,
      endOffset,
    )
    for await (const [view, largest] of checkedBatches(bytes, environment.platform)) {
      if (largest < minTimestamp()) continue
      const timestamp = wanted === 'first' ? minTimestamp() : largest
      const found = await findInBatch(view.bytes, timestamp, logStartOffset, environment.platform)
      if (found !== undefined && found.offset < endOffset) yield found
    }
  }
}
