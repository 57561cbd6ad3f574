/** Compares offset and time indexes with their segment. Kafka's format gives them no checksum. */

import { join } from 'node:path'
import type { Offset } from '../../../foundation/base/index.ts'
import type { Files } from '../../../foundation/platform/index.ts'
import { BatchView, batchHeaderBytes } from '../../../foundation/protocol/index.ts'
import { scanBatches } from './batch-scan.ts'
import type { PooledFile } from './handle-pool.ts'
import {
  largestTimestampOf,
  OffsetIndex,
  offsetEntryBytes,
  type SegmentIndexes,
  TimeIndex,
  type TimeIndexEntry,
  timeEntryBytes,
} from './indexes.ts'
import { segmentFileName } from './partition-files.ts'
import type { ReadBuffers } from './read-buffers.ts'

/** The next index entry is usually within this distance. */
const chunkBytes = 16 * 1024
export const maxIndexFileBytes = 64 * 1024 * 1024

interface IndexedSegment {
  readonly baseOffset: Offset
  /** Infinite for an active segment that is being loaded. */
  readonly endOffset: Offset
  readonly sizeBytes: number
  readonly log: PooledFile
}

/** Contents of a segment's `.index` and `.timeindex`; undefined for a missing file. */
export function readIndexFiles(
  files: Files,
  directory: string,
  baseOffset: Offset,
): Promise<[offsets: Buffer | undefined, times: Buffer | undefined]> {
  const read = (extension: string) =>
    files.readFile(join(directory, segmentFileName(baseOffset, extension)), maxIndexFileBytes)
  return Promise.all([read('index'), read('timeindex')])
}

/** The highest offset that the index files of a closed segment name; -1 if they have no entry. */
export async function readLastIndexedOffset(
  files: Files,
  directory: string,
  baseOffset: Offset,
  endOffset: Offset,
): Promise<Offset> {
  const [offsets, times] = await readIndexFiles(files, directory, baseOffset)
  const byOffset = new OffsetIndex(baseOffset, offsets).floor(endOffset)
  return Math.max(byOffset?.offset ?? -1, new TimeIndex(baseOffset, times).last?.offset ?? -1)
}

/** The indexes of two files; undefined if one is missing, or if their last entries contradict the segment. */
export async function checkedIndexes(
  segment: IndexedSegment,
  buffers: ReadBuffers,
  offsetBytes?: Buffer,
  timeBytes?: Buffer,
): Promise<SegmentIndexes | undefined> {
  if (offsetBytes === undefined || timeBytes === undefined) return undefined
  if (offsetBytes.length % offsetEntryBytes !== 0 || timeBytes.length % timeEntryBytes !== 0) return undefined
  const offsets = new OffsetIndex(segment.baseOffset, offsetBytes)
  const times = new TimeIndex(segment.baseOffset, timeBytes)
  const { last } = times
  if (!offsets.isSane(segment.sizeBytes) || !times.isSane()) return undefined
  if (last !== undefined && last.offset >= segment.endOffset) return undefined
  // Each entry of the time index but the last was made together with one of the offset index.
  if (times.count - 1 > offsets.count) return undefined
  if (segment.sizeBytes === 0) return { offsets, times }
  if (offsets.count > 0 && !(await hasBatchAt(segment, offsets.lastPosition, offsets.lastOffset))) return undefined
  if (last !== undefined && !(await hasTimestamp(segment, buffers, offsets, last))) return undefined
  // A time index that has lost its end is too old for the last batches. That of an active segment ends at an offset entry.
  const isTooOld = await isContradicted(async (verifyCrc) => {
    let isNewer = false
    await scanFrom(segment, buffers, offsets.lastPosition, verifyCrc, (view) => {
      isNewer = largestTimestampOf(view) > (last?.timestamp ?? -1)
      return !isNewer && Number.isFinite(segment.endOffset)
    })
    return isNewer
  })
  return isTooOld ? undefined : { offsets, times }
}

/** The position of the last entry at or below `offset`; 0 if there is none. Wrong entries are removed on the way. */
export async function checkedPosition(segment: IndexedSegment, offsets: OffsetIndex, offset: Offset): Promise<number> {
  for (let entry = offsets.floor(offset); entry !== undefined; entry = offsets.floor(offset)) {
    if (await hasBatchAt(segment, entry.position, entry.offset)) return entry.position
    offsets.remove(entry.offset)
  }
  return 0
}

/** False if the entry's batch has another timestamp, or doesn't exist. A damaged batch proves nothing against an entry. */
export async function hasTimestamp(
  segment: IndexedSegment,
  buffers: ReadBuffers,
  offsets: OffsetIndex,
  { offset, timestamp }: TimeIndexEntry,
): Promise<boolean> {
  const from = await checkedPosition(segment, offsets, offset)
  return !(await isContradicted(async (verifyCrc) => {
    let isFound = false
    const { fault } = await scanFrom(segment, buffers, from, verifyCrc, (view) => {
      isFound = view.lastOffset === offset && largestTimestampOf(view) === timestamp
      return view.lastOffset < offset
    })
    return !isFound && fault === undefined
  }))
}

/** Only a sound batch can contradict an index. So CRCs are checked only after a scan of the headers has disagreed. */
async function isContradicted(disagrees: (verifyCrc: boolean) => Promise<boolean>): Promise<boolean> {
  return (await disagrees(false)) && (await disagrees(true))
}

/** True if `bytes` begin with the header of a batch that ends at `lastOffset`, and has `baseOffset` if that is given. */
export function beginsWithBatch(bytes: Buffer, lastOffset: Offset, baseOffset?: Offset): boolean {
  const view = new BatchView(bytes)
  if (bytes.length < batchHeaderBytes || view.magic !== 2) return false
  return view.lastOffset === lastOffset && (baseOffset === undefined || view.baseOffset === baseOffset)
}

async function hasBatchAt({ log }: IndexedSegment, position: number, lastOffset: Offset): Promise<boolean> {
  const header = Buffer.alloc(batchHeaderBytes)
  await log.read(header, position)
  return beginsWithBatch(header, lastOffset)
}

function scanFrom(
  { log, sizeBytes }: IndexedSegment,
  buffers: ReadBuffers,
  from: number,
  verifyCrc: boolean,
  visit: (view: BatchView) => boolean,
) {
  return scanBatches({ file: log, buffers, from, to: sizeBytes, chunkBytes, verifyCrc, visit })
}
