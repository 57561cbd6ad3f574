import type { Offset } from '../base/index.ts'
import { findInBatch, largestTimestampOf, type TimestampAndOffset } from '../log/index.ts'
import { BatchView } from '../protocol/index.ts'
import type { Extent } from './catalog.ts'
import type { Downloads } from './downloads.ts'
import type { TieredEnvironment } from './environment.ts'
import { cutBatches } from './slice-reader.ts'

/** The part of a partition to search. */
export interface SearchedSlices {
  readonly environment: TieredEnvironment
  readonly downloads: Downloads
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
    for await (const found of recordsIn(searched, extent, () => timestamp)) return found
  }
  return undefined
}

/** The first record that has the largest timestamp. */
export async function findMaxTimestamp(searched: SearchedSlices): Promise<TimestampAndOffset | undefined> {
  let best: TimestampAndOffset | undefined
  // A name's timestamp may belong to a record outside the searched part, so the first slice need not be the last to look at.
  for (const extent of searched.extents.toSorted((a, b) => b.slice.maxTimestamp - a.slice.maxTimestamp)) {
    const minTimestamp = () => (best === undefined ? 0 : best.timestamp + (extent.startOffset < best.offset ? 0 : 1))
    const isWhole =
      extent.slice.firstOffset >= Math.max(extent.startOffset, searched.logStartOffset) &&
      extent.slice.endOffset <= Math.min(extent.endOffset, searched.endOffset)
    let floor = Math.max(minTimestamp(), isWhole ? extent.slice.maxTimestamp : 0)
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
  const { environment, downloads, logStartOffset } = searched
  if (extent.slice.maxTimestamp < minTimestamp()) return
  const table = await environment.tables.fetch(downloads.table(extent.slice))
  const endOffset = Math.min(extent.endOffset, searched.endOffset)
  let offset = Math.max(extent.startOffset, logStartOffset)
  for (const block of table.blocks) {
    const startOffset = offset
    offset = Math.max(offset, block.endOffset)
    if (startOffset >= Math.min(offset, endOffset) || block.maxTimestamp < minTimestamp()) continue
    const { bytes } = cutBatches(
      await environment.blocks.fetch(downloads.block(extent.slice, table, block)),
      startOffset,
      endOffset,
    )
    const view = new BatchView(bytes)
    for (let at = 0; at < bytes.length; at += view.sizeBytes) {
      if (largestTimestampOf(view.moveTo(bytes, at)) < minTimestamp()) continue
      const timestamp = wanted === 'first' ? minTimestamp() : view.maxTimestamp
      const found = await findInBatch(view.bytes, timestamp, logStartOffset, environment.platform.offload)
      if (found !== undefined && found.offset < endOffset) yield found
    }
  }
}
