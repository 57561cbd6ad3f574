/** Compares offset and time indexes with their segment. Kafka's format gives them no checksum. */
import type { Offset } from '../../base/index.ts'
import { BatchView, batchHeaderBytes } from '../../protocol/index.ts'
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
import type { ReadBuffers } from './read-buffers.ts'

/** The next index entry is usually within this distance. */
const chunkBytes = 16 * 1024

interface IndexedSegment {
  readonly baseOffset: Offset
  /** Infinite for an active segment that is being loaded. */
  readonly endOffset: Offset
  readonly sizeBytes: number
  readonly log: PooledFile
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
  let isTooOld = false
  await scanSound(segment, buffers, offsets.lastPosition, (view) => {
    isTooOld = largestTimestampOf(view) > (last?.timestamp ?? -1)
    return !isTooOld && Number.isFinite(segment.endOffset)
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
  let isFound = false
  const { fault } = await scanSound(segment, buffers, await checkedPosition(segment, offsets, offset), (view) => {
    isFound = view.lastOffset === offset && largestTimestampOf(view) === timestamp
    return view.lastOffset < offset
  })
  return isFound || fault !== undefined
}

/** True if `bytes` begin with the header of a batch that ends at `lastOffset`. */
export function beginsWithBatch(bytes: Buffer, lastOffset: Offset): boolean {
  const view = new BatchView(bytes)
  return bytes.length >= batchHeaderBytes && view.magic === 2 && view.lastOffset === lastOffset
}

async function hasBatchAt({ log }: IndexedSegment, position: number, lastOffset: Offset): Promise<boolean> {
  const header = Buffer.alloc(batchHeaderBytes)
  await log.read(header, position)
  return beginsWithBatch(header, lastOffset)
}

function scanSound(
  { log, sizeBytes }: IndexedSegment,
  buffers: ReadBuffers,
  from: number,
  visit: (view: BatchView) => boolean,
) {
  return scanBatches({ file: log, buffers, from, to: sizeBytes, chunkBytes, verifyCrc: true, visit })
}

/** Compares every entry of a closed segment's indexes with its batches, which are visited in order. */
export class IndexCheck {
  readonly #indexes: SegmentIndexes
  #offsetCount = 0
  #timeCount = 0
  #largest = -1

  constructor(indexes: SegmentIndexes) {
    this.#indexes = indexes
  }

  visit(view: BatchView, position: number): void {
    const { offsets, times } = this.#indexes
    const { lastOffset } = view
    const byOffset = offsets.floor(lastOffset)
    if (byOffset?.offset === lastOffset && byOffset.position === position) this.#offsetCount++
    this.#largest = Math.max(this.#largest, largestTimestampOf(view))
    const byTime = this.#timeCount < times.count ? times.entry(this.#timeCount) : undefined
    if (byTime?.offset === lastOffset && byTime.timestamp === this.#largest) this.#timeCount++
  }

  /** Valid after the last batch. */
  get isSound(): boolean {
    const { offsets, times } = this.#indexes
    const hasLargest = (times.last?.timestamp ?? -1) === this.#largest
    return this.#offsetCount === offsets.count && this.#timeCount === times.count && hasLargest
  }
}
