import type { Offset } from '../../../foundation/base/index.ts'
import { BatchView, endOffsetOf } from '../../../foundation/protocol/index.ts'
import type { SegmentStore } from '../segments/segment-store.ts'
import type { AbortedTransaction, OffsetOutOfRange, ReadOptions, ReadResult } from '../types.ts'
import type { LogReader } from './log-reader.ts'

type Read = ReadResult | OffsetOutOfRange

/** Reads batches together with the aborted transactions that overlap them. */
export function readWithAborted(reader: LogReader, store: SegmentStore, options: ReadOptions): Read | Promise<Read> {
  const { rewrites } = store
  const [oldest] = store.segments
  const read = reader.read(options)
  if (!(read instanceof Promise)) return withAborted(read, store, options.fetchOffset)
  return read.then((done) => {
    if (store.rewrites === rewrites && store.segments[0] === oldest)
      return withAborted(done, store, options.fetchOffset)
    // The index entries of these batches may have gone with their segments.
    if ('release' in done) done.release()
    return readWithAborted(reader, store, options)
  })
}

function withAborted(read: Read, store: SegmentStore, fetchOffset: Offset): Read {
  if ('outOfRange' in read || read.sizeBytes === 0) return read
  const found = findAborted(store, fetchOffset, () => endOffsetOf(read.chunks.at(-1)!))
  if (found.length === 0) return read
  // The read may have skipped a lost segment. A client that never meets the marker would drop its producer's later records.
  const { baseOffset } = new BatchView(read.chunks[0]!)
  const aborted = baseOffset > fetchOffset ? found.filter(({ lastOffset }) => lastOffset >= baseOffset) : found
  const abortedTransactions = aborted.length === 1 ? aborted : inReadingOrder(aborted, read.chunks)
  return { chunks: read.chunks, sizeBytes: read.sizeBytes, abortedTransactions, release: () => read.release() }
}

/**
 * Orders transactions by their first record or marker in `chunks`. For those that begin there, this is the order of their
 * first offsets. kafkajs takes at most one entry off the list for each record, so any other order shows it aborted records.
 * `aborted` is in marker order, which for one producer is also the order of the first offsets.
 */
export function inReadingOrder(
  aborted: readonly AbortedTransaction[],
  chunks: readonly Buffer[],
): AbortedTransaction[] {
  const byProducer = Map.groupBy(aborted, ({ producerId }): number => producerId)
  const ordered: AbortedTransaction[] = []
  for (const chunk of chunks) {
    const view = new BatchView(chunk)
    for (let at = 0; at < chunk.length && ordered.length < aborted.length; at += view.sizeBytes) {
      view.moveTo(chunk, at)
      // Compaction leaves empty batches, which a client skips.
      const ahead = view.recordCount === 0 ? undefined : byProducer.get(view.producerId)
      while (ahead?.[0] !== undefined && ahead[0].firstOffset <= view.lastOffset) ordered.push(ahead.shift()!)
    }
  }
  const unseen = [...byProducer.values()].flat().sort((a, b) => a.firstOffset - b.firstOffset)
  return ordered.concat(unseen)
}

/** The aborted transactions that overlap a range, in marker order. The exclusive end is computed only if needed. */
function findAborted(store: SegmentStore, startOffset: Offset, findEnd: () => Offset): AbortedTransaction[] {
  const found: AbortedTransaction[] = []
  const { segments } = store
  let endOffset: Offset | undefined
  for (let segment = store.indexOf(startOffset); segment < segments.length; segment++) {
    const { aborted } = segments[segment]!
    for (let index = aborted.countBelow(startOffset); index < aborted.count; index++) {
      const entry = aborted.at(index)
      endOffset ??= findEnd()
      if (entry.firstOffset < endOffset) found.push(entry)
      // Every transaction that began in the range had ended by then.
      if (entry.lastStableOffset >= endOffset) return found
    }
  }
  return found
}
