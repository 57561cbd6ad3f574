import type { LeaderEpoch, Offset } from '../../../foundation/base/index.ts'
import { nextTurn, type Offload, type Timers } from '../../../foundation/platform/index.ts'
import {
  BatchView,
  isUnreadableBatch,
  maxUnpackedBytes,
  openRecordBytesOff,
  RecordCursor,
} from '../../../foundation/protocol/index.ts'
import { largestTimestampOf, type TimeIndexEntry } from '../segments/indexes.ts'
import type { Segment } from '../segments/segment.ts'
import { checkedBatches, checkedTimestampOf, checkStepBytes, clockSkewMs } from '../segments/timestamp-check.ts'
import type { TimestampAndOffset } from '../types.ts'

/** A compressed batch can have millions of records. */
const recordsPerTurn = 100_000

/** The part of a log to search. */
export interface SearchedLog {
  readonly segments: readonly Segment[]
  readonly logStartOffset: Offset
  /** Exclusive. */
  readonly endOffset: Offset
  readonly offload: Offload
  readonly timers: Timers
  /** The search is done with the segment's indexes, if it has loaded them. A missing index is rebuilt in memory. */
  onVisited(segment: Segment): void
}

/** The first record whose timestamp is at least `timestamp`. */
export async function findTimestamp(log: SearchedLog, timestamp: number): Promise<TimestampAndOffset | undefined> {
  for (const segment of log.segments) {
    if (segment.baseOffset >= log.endOffset) return undefined
    if (segment.endOffset <= log.logStartOffset) continue
    await checkIfWrittenSince(segment, timestamp)
    const byHeader = await findInSegment(log, segment, timestamp)
    const found = (await findNewerRecord(log, segment, timestamp, byHeader?.offset ?? log.endOffset)) ?? byHeader
    if (found !== undefined) return found.offset < log.endOffset ? found : undefined
    log.onVisited(segment)
  }
  return undefined
}

async function checkIfWrittenSince(segment: Segment, timestamp: number): Promise<void> {
  const { timestampCheck, sizeBytes } = segment
  if (timestampCheck.isComplete) return
  if (sizeBytes <= checkStepBytes || (await segment.modifiedMs()) + clockSkewMs >= timestamp)
    await timestampCheck.complete()
}

/** The first record below `endOffset` that reaches `timestamp` although the header of its batch doesn't. */
async function findNewerRecord(
  log: SearchedLog,
  segment: Segment,
  timestamp: number,
  endOffset: Offset,
): Promise<TimestampAndOffset | undefined> {
  const newer = segment.timestampCheck.newerRecords.find((each) => each.timestamp >= timestamp)
  if (newer === undefined) return undefined
  let position = Math.max(newer.position, await segment.positionBefore(log.logStartOffset))
  while (position < segment.sizeBytes) {
    const batches = await segment.readBatches(position, checkStepBytes)
    for await (const [view, checked] of checkedBatches(batches, log)) {
      if (view.baseOffset >= endOffset) return undefined
      const found = checked < timestamp ? undefined : await findInBatch(view.bytes, timestamp, log.logStartOffset, log)
      if (found !== undefined) return found.offset < endOffset ? found : undefined
    }
    position += batches.length
  }
  return undefined
}

async function findInSegment(
  log: SearchedLog,
  segment: Segment,
  timestamp: number,
): Promise<TimestampAndOffset | undefined> {
  if ((await segment.largestTimestamp()).timestamp < timestamp) return undefined
  const before = (await segment.loadIndexes()).times.lastBefore(timestamp)
  let position = before && (await segment.confirms(before)) ? await segment.positionBefore(before.offset) : 0
  while (position < segment.sizeBytes) {
    const candidate = await nextBatch(segment, position, (view) => {
      return view.maxTimestamp >= timestamp && view.lastOffset >= log.logStartOffset
    })
    if (candidate === undefined) break
    const found = await findRecord(log, segment, candidate, timestamp)
    if (found !== undefined) return found
    position = candidate.position + candidate.sizeBytes
  }
  return undefined
}

/**
 * The first record that has the largest timestamp. As in Kafka that may be a record below the log start offset, as long as its
 * segment is there.
 */
export async function findMaxTimestamp(searched: SearchedLog): Promise<TimestampAndOffset | undefined> {
  const log = { ...searched, logStartOffset: 0 }
  let best = await findMaxByHeaders(log)
  for (const segment of log.segments.toReversed()) {
    await checkIfWrittenSince(segment, best?.timestamp ?? 0)
    const timestamp = await largestNewerTimestamp(log, segment)
    if (timestamp < (best?.timestamp ?? 0)) continue
    best =
      (await findNewerRecord(log, segment, timestamp, timestamp === best?.timestamp ? best.offset : log.endOffset)) ??
      best
  }
  return best
}

/** As `TimestampCheck.largestTimestamp`, for the batches that end below the searched part's end. */
async function largestNewerTimestamp(log: SearchedLog, segment: Segment): Promise<number> {
  const { newerRecords, largestTimestamp } = segment.timestampCheck
  if (largestTimestamp < 0 || segment.endOffset <= log.endOffset) return largestTimestamp
  const end = await segment.positionOf(log.endOffset)
  const [last, previous] = newerRecords.filter(({ position }) => position < end).reverse()
  if (last === undefined) return -1
  const batches = await segment.readBatches(last.position, Math.min(checkStepBytes, end - last.position))
  return Math.max(previous?.timestamp ?? -1, await checkedTimestampOf(batches, log))
}

async function findMaxByHeaders(log: SearchedLog): Promise<TimestampAndOffset | undefined> {
  let largest: TimeIndexEntry | undefined
  let holder: Segment | undefined
  for (const segment of log.segments) {
    if (segment.baseOffset >= log.endOffset) break
    const isWhole = segment.endOffset <= log.endOffset
    const candidate = isWhole ? await segment.largestTimestamp() : await largestOfPart(log, segment)
    log.onVisited(segment)
    if (candidate.timestamp <= (largest?.timestamp ?? -1)) continue
    largest = candidate
    holder = segment
  }
  if (largest === undefined || holder === undefined) return undefined
  const { offset, timestamp } = largest
  const position = await holder.positionOf(offset)
  const batch = await nextBatch(holder, position, () => true)
  return batch === undefined ? undefined : await findRecord(log, holder, batch, timestamp)
}

/** The largest timestamp among the batches of `segment` that end below the searched part's end. */
async function largestOfPart(log: SearchedLog, segment: Segment): Promise<TimeIndexEntry> {
  let largest: TimeIndexEntry = { timestamp: -1, offset: segment.baseOffset }
  let position = 0
  const indexed = (await segment.loadIndexes()).times.lastBelow(log.endOffset)
  if (indexed !== undefined && (await segment.confirms(indexed))) {
    largest = indexed
    position = await segment.positionBefore(indexed.offset)
  }
  await segment.scan(
    position,
    (view) => {
      if (view.lastOffset >= log.endOffset) return false
      const timestamp = largestTimestampOf(view)
      if (timestamp > largest.timestamp) largest = { timestamp, offset: view.lastOffset }
      return true
    },
    { verifyCrc: true },
  )
  return largest
}

interface BatchLocation {
  readonly position: number
  readonly sizeBytes: number
}

async function nextBatch(
  segment: Segment,
  position: number,
  isWanted: (view: BatchView) => boolean,
): Promise<BatchLocation | undefined> {
  let found: BatchLocation | undefined
  await segment.scan(
    position,
    (view, at) => {
      if (!isWanted(view)) return true
      found = { position: at, sizeBytes: view.sizeBytes }
      return false
    },
    { verifyCrc: true },
  )
  return found
}

async function findRecord(
  log: SearchedLog,
  segment: Segment,
  location: BatchLocation,
  timestamp: number,
): Promise<TimestampAndOffset | undefined> {
  const bytes = Buffer.allocUnsafeSlow(location.sizeBytes)
  await segment.log.read(bytes, location.position)
  return await findInBatch(bytes, timestamp, log.logStartOffset, log)
}

/**
 * The first record of a batch with at least `timestamp`, or the batch's first if it can't be unpacked. The leader epoch
 * comes from the batch, because the log forgets the epochs of deleted records.
 */
export async function findInBatch(
  bytes: Buffer,
  timestamp: number,
  logStartOffset: Offset,
  { offload, timers }: Pick<SearchedLog, 'offload' | 'timers'>,
): Promise<TimestampAndOffset | undefined> {
  const view = new BatchView(bytes)
  const leaderEpoch = view.leaderEpoch as LeaderEpoch
  try {
    const recordBytes = await openRecordBytesOff(view, maxUnpackedBytes, offload)
    const record = new RecordCursor(view, recordBytes)
    for (let count = 1; record.next(false); count++) {
      if (count % recordsPerTurn === 0) await nextTurn(timers)
      if (record.timestamp >= timestamp && record.offset >= logStartOffset) {
        return { timestamp: record.timestamp, offset: record.offset, leaderEpoch }
      }
    }
    return undefined
  } catch (error) {
    if (!isUnreadableBatch(error)) throw error
    return {
      timestamp: Math.max(timestamp, view.maxTimestamp),
      offset: Math.max(view.baseOffset, logStartOffset),
      leaderEpoch,
    }
  }
}
