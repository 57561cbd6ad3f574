/**
 * The transactions that a repair's cut leaves without their markers.
 *
 * Say that a producer writes offset 10, and aborts with a marker at 12. A repair cuts the log at 11. The coordinator has long
 * forgotten that transaction, so the producer's next marker would end it, and that may be a commit. So the repair finds out how
 * each such transaction ended, and notes that in the replica's marks. The replica appends the markers again when it next leads.
 * The repair doesn't append them itself, because the partition may have other replicas with other records at those offsets.
 *
 * The transaction indexes tell the result if a snapshot behind the cut vouches for them. Otherwise the cut batches are searched
 * for the marker. If damage may hide it, the transaction is aborted: that serves no record that should stay unseen.
 */
import { join } from 'node:path'
import type { Offset, ProducerId } from '../../../foundation/base/index.ts'
import { type BatchView, batchHeaderBytes, readMarker } from '../../../foundation/protocol/index.ts'
import type { CutTransaction } from '../directory/replica-marks.ts'
import { snapshotName } from '../producers/producer-replay.ts'
import { readProducerSnapshot } from '../producers/producer-snapshot.ts'
import { readAborted } from '../segments/aborted-file.ts'
import { AbortedIndex } from '../segments/aborted-index.ts'
import { scanBatches } from '../segments/batch-scan.ts'
import { segmentFileName } from '../segments/partition-files.ts'
import type { ReadBuffers } from '../segments/read-buffers.ts'
import type { InspectedLog } from './evidence.ts'
import type { OpenTransaction } from './gap-markers.ts'
import { nextBatchAfter } from './last-batch.ts'
import type { PlannedSegment, SegmentBytes } from './planned-segments.ts'
import type { CheckedSegment } from './segment-check.ts'

/** Every marker has this size. */
const markerBytes = batchHeaderBytes + 17

/** Follows the transactions of a log, batch by batch. */
export class TransactionScan {
  readonly #open = new Map<ProducerId, OpenTransaction>()
  /** The last batch counts only once it is known to stay: see `SegmentCheck.visit`. */
  #last: { readonly batch: OpenTransaction; readonly isMarker: boolean } | undefined

  visit(view: BatchView): void {
    this.#settle()
    if (!view.isTransactional || view.recordCount === 0) return
    const { producerEpoch, baseOffset: firstOffset, maxTimestamp: timestamp } = view
    const batch = { producerId: view.producerId as ProducerId, firstOffset, producerEpoch, timestamp }
    this.#last = { batch, isMarker: view.isControl }
  }

  /** Notes a marker that the repair will write into a gap. */
  end(producerId: ProducerId): void {
    this.#open.delete(producerId)
  }

  openBelow(endOffset: Offset): OpenTransaction[] {
    if (this.#last !== undefined && this.#last.batch.firstOffset < endOffset) this.#settle()
    return [...this.#open.values()]
  }

  #settle(): void {
    if (this.#last === undefined) return
    const { batch, isMarker } = this.#last
    const { firstOffset } = this.#open.get(batch.producerId) ?? batch
    if (isMarker) this.#open.delete(batch.producerId)
    else this.#open.set(batch.producerId, { ...batch, firstOffset })
    this.#last = undefined
  }
}

interface Cut {
  readonly log: InspectedLog
  readonly buffers: ReadBuffers
  /** The segment with the cut, and all later ones. */
  readonly segments: readonly PlannedSegment[]
  readonly found: CheckedSegment
  /** The cut lies above the recovery point. A marker that a crash tore was not acknowledged, so its coordinator repeats it. */
  readonly isTorn: boolean
}

export async function resultsOf(transactions: readonly OpenTransaction[], cut: Cut): Promise<CutTransaction[]> {
  const open = new Map(transactions.map(({ producerId, firstOffset }) => [producerId, firstOffset]))
  if (open.size === 0) return []
  const indexed = await resultsByIndexes(open, cut)
  const marked = indexed.size < open.size ? await resultsByMarkers(open, cut) : indexed
  return [...open].map(([producerId, firstOffset]) => {
    return { producerId, firstOffset, result: indexed.get(producerId) ?? marked.get(producerId) ?? 'open' }
  })
}

type Results = Map<ProducerId, CutTransaction['result']>

async function resultsByIndexes(open: ReadonlyMap<ProducerId, Offset>, { log, found }: Cut): Promise<Results> {
  const { files, directory, listed } = log
  const results: Results = new Map()
  const snapshotOffset = listed.snapshots.at(-1) ?? -1
  if (snapshotOffset <= found.endOffset) return results
  const stillOpen = new Set<ProducerId>()
  const isSound = await readProducerSnapshot(files, join(directory, snapshotName(snapshotOffset)), (entry) => {
    const { producerId, currentTxnFirstOffset: firstOffset } = entry
    if (firstOffset >= 0 && firstOffset < found.endOffset) stillOpen.add(producerId)
  })
  if (!isSound) return results
  for (const producerId of open.keys()) if (!stillOpen.has(producerId)) results.set(producerId, 'commit')
  const bases = new Set([...listed.offsetsOf('txnindex'), ...listed.offsetsOf('txnsum')])
  for (const baseOffset of [...bases].filter((base) => base >= found.segment)) {
    const { bytes, state } = await readAborted(files, join(directory, segmentFileName(baseOffset, '').slice(0, -1)))
    if (state === 'damaged') return new Map()
    const index = new AbortedIndex(bytes)
    for (let i = index.countBelow(found.endOffset); i < index.count; i++) {
      const { producerId, firstOffset } = index.at(i)
      if (open.has(producerId) && firstOffset < found.endOffset) results.set(producerId, 'abort')
    }
  }
  // A segment that is gone with all its files has taken its aborts along.
  const lacksSegment = listed.snapshots.some(
    (at) => at > found.segment && at < snapshotOffset && !listed.has(at, 'log'),
  )
  const isCutShort = found.fault === undefined
  return lacksSegment || isCutShort ? new Map([...results].filter(([, result]) => result === 'abort')) : results
}

async function resultsByMarkers(open: ReadonlyMap<ProducerId, Offset>, cut: Cut): Promise<Results> {
  const { log, buffers, segments, found, isTorn } = cut
  const results: Results = new Map()
  let endOffset = found.endOffset
  let hasSkipped = found.fault === undefined
  const giveUp = () => {
    for (const producerId of open.keys()) if (!results.has(producerId)) results.set(producerId, 'unknown')
  }
  const visit = (view: BatchView) => {
    if (hasSkipped) giveUp()
    endOffset = view.lastOffset + 1
    const marker = readMarker(view)
    if (marker !== undefined && open.has(marker.producerId) && !results.has(marker.producerId))
      results.set(marker.producerId, marker.result)
    return results.size < open.size
  }
  for (const { baseOffset, sizeBytes: to, use } of segments) {
    await use(async (file) => {
      for (let from = baseOffset === found.segment ? found.position : 0; from < to && results.size < open.size; ) {
        const { endPosition, fault } = await scanBatches({ file, buffers, from, to, verifyCrc: true, visit })
        if (fault === undefined) return
        const next = await nextBatchAfter(file, endPosition, to)
        from = typeof next === 'number' ? next : to
        hasSkipped ||= !(await isOneDataBatch(file, endPosition, from))
      }
    })
  }
  if (!isTorn && (hasSkipped || endOffset < log.recoveryPoint)) giveUp()
  return results
}

/** True if the damaged bytes in this range are a single batch by their length field, and too long or short for a marker. */
async function isOneDataBatch(file: SegmentBytes, from: number, to: number): Promise<boolean> {
  const prefix = Buffer.alloc(12)
  await file.read(prefix, from)
  return to - from !== markerBytes && prefix.length + prefix.readInt32BE(8) === to - from
}
