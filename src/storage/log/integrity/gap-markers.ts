/**
 * Writes the markers that were lost with a segment, or with a segment's end, back into the gap.
 *
 * Say that a producer writes offset 4, and its abort marker at 6 is lost with the segment from 5 to 9. The `.txnindex` of that
 * segment still hides offset 4 from this node's consumers. But a new replica, a mirror and a backup copy only batches, and there
 * the producer's next commit would cover the record. So the gap gets an abort marker at 6 again. A transaction that had ended by
 * the next snapshot, and is in no index, was committed, and gets its marker at a free offset.
 */
import { join } from 'node:path'
import type { Offset, ProducerId } from '../../../foundation/base/index.ts'
import type { Files } from '../../../foundation/platform/index.ts'
import { buildControlBatch } from '../../../foundation/protocol/index.ts'
import { readEpochs } from '../directory/checkpoint-files.ts'
import { isDamage } from '../errors.ts'
import { snapshotName } from '../producers/producer-replay.ts'
import { readProducerSnapshot } from '../producers/producer-snapshot.ts'
import { readAborted } from '../segments/aborted-file.ts'
import { AbortedIndex } from '../segments/aborted-index.ts'
import { segmentFileName } from '../segments/partition-files.ts'
import type { InspectedLog } from './evidence.ts'

export interface OpenTransaction {
  readonly producerId: ProducerId
  readonly firstOffset: Offset
  readonly producerEpoch: number
  /** Of its producer's last batch. The marker takes it, so that its segment expires no later than before. */
  readonly timestamp: number
}

export interface GapMarker extends OpenTransaction {
  readonly result: 'commit' | 'abort'
  readonly offset: Offset
  /** Base offset of the segment that takes the marker. */
  readonly segment: Offset
}

interface Gap {
  /** Base offset of the segment in which the gap begins. */
  readonly segment: Offset
  readonly startOffset: Offset
  /** Base offset of the next segment that has its `.log` file. */
  readonly endOffset: Offset
}

/** The transactions that a snapshot lists as open. Undefined if it is missing or damaged. */
export async function openInSnapshot(log: InspectedLog, offset: Offset): Promise<OpenTransaction[] | undefined> {
  const open = new Map<ProducerId, OpenTransaction>()
  const isSound = await readProducerSnapshot(log.files, join(log.directory, snapshotName(offset)), (entry) => {
    const { producerId, producerEpoch, timestamp, currentTxnFirstOffset: firstOffset } = entry
    if (firstOffset >= 0) open.set(producerId, { producerId, firstOffset, producerEpoch, timestamp })
  })
  return isSound ? [...open.values()] : undefined
}

/** The segments that have a transaction index, or its checksum. Their `.log` files may be lost. */
export function segmentsWithAborts({ listed }: InspectedLog): Offset[] {
  return [...new Set([...listed.offsetsOf('txnindex'), ...listed.offsetsOf('txnsum')])].sort((a, b) => a - b)
}

/** Undefined if the index is damaged. */
export async function readAbortedIndex(log: InspectedLog, segment: Offset): Promise<AbortedIndex | undefined> {
  const { bytes, state } = await readAborted(log.files, join(log.directory, segmentFileName(segment, '').slice(0, -1)))
  return state === 'damaged' ? undefined : new AbortedIndex(bytes)
}

/** The markers of the transactions that are `open` at the start of a gap and have ended in it, in offset order. */
export async function planGapMarkers(
  log: InspectedLog,
  gap: Gap,
  open: readonly OpenTransaction[],
): Promise<GapMarker[]> {
  if (open.length === 0) return []
  const lost = segmentsWithAborts(log).filter((base) => base > gap.segment && base < gap.endOffset)
  const segmentOf = (offset: Offset) => lost.findLast((base) => base <= offset) ?? gap.segment
  const markers = new Map<ProducerId, GapMarker>()
  const taken = new Set<Offset>()
  for (const segment of [gap.segment, ...lost]) {
    const index = await readAbortedIndex(log, segment)
    if (index === undefined) return []
    for (let i = index.countBelow(gap.startOffset); i < index.countBelow(gap.endOffset); i++) {
      const { producerId, firstOffset, lastOffset: offset } = index.at(i)
      const aborted = firstOffset < gap.startOffset ? open.find((each) => each.producerId === producerId) : undefined
      if (aborted !== undefined) markers.set(producerId, { ...aborted, result: 'abort', offset, segment })
      taken.add(offset)
    }
  }
  const stillOpen = await openInSnapshot(log, gap.endOffset)
  let offset = gap.startOffset
  for (const each of stillOpen === undefined ? [] : open) {
    const goesOn = stillOpen!.some(
      (later) => later.producerId === each.producerId && later.firstOffset < gap.startOffset,
    )
    if (goesOn || markers.has(each.producerId)) continue
    while (taken.has(offset)) offset++
    if (offset < gap.endOffset)
      markers.set(each.producerId, { ...each, result: 'commit', offset, segment: segmentOf(offset) })
    offset++
  }
  return [...markers.values()].sort((a, b) => a.offset - b.offset)
}

/** The batches of `markers`, each with the leader epoch of its offset. */
export async function gapMarkerBatches(
  files: Files,
  directory: string,
  markers: readonly GapMarker[],
): Promise<Buffer> {
  const epochs = await readEpochs(files, directory).catch((error: unknown) =>
    isDamage(error, true) ? [] : Promise.reject(error),
  )
  const batches = markers.map(({ result: type, offset: baseOffset, producerId, producerEpoch, timestamp }) => {
    const leaderEpoch = epochs.findLast(({ startOffset }) => startOffset <= baseOffset)?.epoch ?? 0
    return buildControlBatch({
      type,
      baseOffset,
      leaderEpoch,
      producerId,
      producerEpoch,
      coordinatorEpoch: 0,
      timestamp,
    })
  })
  return Buffer.concat(batches)
}
