/**
 * The transactions that a cut leaves without their markers. `log repair`, a node's own repair and a start all cut logs.
 *
 * Say that a producer writes offset 10, and aborts with a marker at 12. The log is cut at 11. The coordinator has long
 * forgotten that transaction, so the producer's next marker would end it, and that may be a commit. So before the cut, we find out
 * how each such transaction ended, and note that in the replica's marks. The replica appends the markers again when it next leads.
 * They are not appended at once, because the partition may have other replicas with other records at those offsets. A replica
 * that catches up with a leader gets that leader's markers, and drops the note.
 *
 * The transaction indexes tell the result if a snapshot behind the cut vouches for them. Otherwise the cut batches are searched
 * for the marker. If damage may hide it, the result is unknown, and the transaction may well be open, with its coordinator about to
 * commit. So a node notes only the results that it has found. `log repair` also notes the unknown ones, which are then aborted,
 * because it shows them to the operator first. A replica drops those as soon as it has a leader to follow.
 */
import type { Offset, ProducerId } from '../../../foundation/base/index.ts'
import { type BatchView, batchHeaderBytes, readMarker } from '../../../foundation/protocol/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'
import type { CutTransaction } from '../directory/replica-marks.ts'
import { scanBatches } from '../segments/batch-scan.ts'
import type { ReadBuffers } from '../segments/read-buffers.ts'
import type { InspectedLog } from './evidence.ts'
import { type OpenTransaction, openInSnapshot, readAbortedIndex, segmentsWithAborts } from './gap-markers.ts'
import { nextBatchAfter } from './last-batch.ts'
import { type PlannedSegment, planDirectory, type SegmentBytes } from './planned-segments.ts'
import type { SoundEnd } from './segment-check.ts'

/** Every marker has this size. */
const markerBytes = batchHeaderBytes + 17

/** Follows the transactions of a log, batch by batch. */
export class TransactionScan {
  readonly #open = new Map<ProducerId, OpenTransaction>()
  /** The last batch counts only once it is known to stay: see `SegmentCheck.visit`. */
  #last: { readonly batch: OpenTransaction; readonly isMarker: boolean } | undefined

  /** `open` has the transactions that are open before the first batch. */
  constructor(open: readonly OpenTransaction[] = []) {
    for (const each of open) this.#open.set(each.producerId, each)
  }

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
  readonly found: CutPoint
  /** Nothing shows that the cut batches were synced. A marker that a crash tore was not acknowledged, so its coordinator repeats it. */
  readonly isTorn: boolean
}

type CutPoint = Pick<SoundEnd, 'segment' | 'position' | 'endOffset'>

/** The known results, for a node's own cut. `log repair` has read the whole log anyway, and calls `resultsOf`. */
export async function transactionsAtCut(cut: Omit<Cut, 'segments'>, logger: Logger): Promise<CutTransaction[]> {
  const { log, buffers, found, isTorn } = cut
  const { segments: all } = await planDirectory(log.files, buffers, log.directory, [])
  const segments = all.filter(({ baseOffset }) => baseOffset >= found.segment)
  const [first] = segments
  // The usual tail after a power loss is one incomplete batch. It isn't worth a second pass over the segment.
  if (isTorn && segments.length === 1 && (log.listed.snapshots.at(-1) ?? -1) <= found.endOffset) {
    if ((await first!.use((file) => nextBatchAfter(file, found.position, first!.sizeBytes))) === undefined) return []
  }
  const before = all.filter(({ baseOffset }) => baseOffset <= found.segment)
  const results = await resultsOf(await openAt(cut, before), { ...cut, segments })
  for (const { producerId, firstOffset } of results.filter(({ result }) => result === 'unknown')) {
    const fields = { directory: log.directory, producerId, firstOffset }
    logger.warn(fields, 'transaction stays open, although its marker may have been cut off')
  }
  return results.filter(({ result }) => result === 'commit' || result === 'abort')
}

/** Follows the transactions from the last usable snapshot up to the cut, which lies in the last of `segments`. */
async function openAt(
  { log, buffers, found }: Omit<Cut, 'segments'>,
  segments: readonly PlannedSegment[],
): Promise<OpenTransaction[]> {
  let scan = new TransactionScan()
  let startOffset = 0
  for (const { baseOffset } of segments.toReversed()) {
    const open = log.listed.has(baseOffset, 'snapshot') ? await openInSnapshot(log, baseOffset) : undefined
    // Compaction may have removed the marker of a transaction that was open there.
    if (open === undefined || (open.length > 0 && baseOffset < log.cleanedOffset)) continue
    scan = new TransactionScan(open)
    startOffset = baseOffset
    break
  }
  const visit = (view: BatchView) => {
    scan.visit(view)
    return true
  }
  for (const { baseOffset, sizeBytes, use } of segments.filter((each) => each.baseOffset >= startOffset)) {
    const to = baseOffset === found.segment ? found.position : sizeBytes
    await use((file) => scanBatches({ file, buffers, from: 0, to, verifyCrc: false, visit }))
  }
  return scan.openBelow(found.endOffset)
}

/** True if the cut's segment has nothing behind the cut, so that the records there are missing rather than damaged. */
function isCutShort({ segments, found }: Cut): boolean {
  return found.position >= (segments[0]?.sizeBytes ?? 0)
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

async function resultsByIndexes(open: ReadonlyMap<ProducerId, Offset>, cut: Cut): Promise<Results> {
  const { log, found } = cut
  const { listed } = log
  const results: Results = new Map()
  const snapshotOffset = listed.snapshots.at(-1) ?? -1
  if (snapshotOffset <= found.endOffset) return results
  const inSnapshot = await openInSnapshot(log, snapshotOffset)
  if (inSnapshot === undefined) return results
  const stillOpen = new Set(inSnapshot.flatMap((each) => (each.firstOffset < found.endOffset ? each.producerId : [])))
  for (const producerId of open.keys()) if (!stillOpen.has(producerId)) results.set(producerId, 'commit')
  for (const segment of segmentsWithAborts(log).filter((base) => base >= found.segment)) {
    const index = await readAbortedIndex(log, segment)
    if (index === undefined) return new Map()
    for (let i = index.countBelow(found.endOffset); i < index.count; i++) {
      const { producerId, firstOffset } = index.at(i)
      if (open.has(producerId) && firstOffset < found.endOffset) results.set(producerId, 'abort')
    }
  }
  // A segment that is gone with all its files has taken its aborts along.
  const lacksSegment = listed.snapshots.some(
    (at) => at > found.segment && at < snapshotOffset && !listed.has(at, 'log'),
  )
  return lacksSegment || isCutShort(cut) ? new Map([...results].filter(([, result]) => result === 'abort')) : results
}

async function resultsByMarkers(open: ReadonlyMap<ProducerId, Offset>, cut: Cut): Promise<Results> {
  const { log, buffers, segments, found, isTorn } = cut
  const results: Results = new Map()
  let endOffset = found.endOffset
  let hasSkipped = isCutShort(cut)
  const wroteAfterSkip = new Set<number>()
  const giveUp = () => {
    for (const producerId of open.keys()) if (!results.has(producerId)) results.set(producerId, 'unknown')
  }
  const visit = (view: BatchView) => {
    if (hasSkipped && !isTorn) giveUp()
    endOffset = view.lastOffset + 1
    const marker = readMarker(view)
    if (marker === undefined) {
      if (hasSkipped && view.isTransactional) wroteAfterSkip.add(view.producerId)
    } else if (open.has(marker.producerId) && !results.has(marker.producerId)) {
      // A commit follows the sync of its records. So the skipped bytes were synced too, and may have had an earlier marker.
      const isUnsure = marker.result === 'commit' && wroteAfterSkip.has(marker.producerId)
      results.set(marker.producerId, isUnsure ? 'unknown' : marker.result)
    }
    return results.size < open.size
  }
  for (const { baseOffset, sizeBytes: to, use } of segments) {
    await use(async (file) => {
      for (let from = baseOffset === found.segment ? found.position : 0; from < to && results.size < open.size;) {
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
