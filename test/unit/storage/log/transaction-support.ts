import { assert, type Offset } from '../../../../src/foundation/base/index.ts'
import { BatchView, readMarker } from '../../../../src/foundation/protocol/index.ts'
import type { PartitionLog } from '../../../../src/storage/log/index.ts'
import { type ReadRecord, recordsOf } from './support.ts'

/**
 * Reads as a read_committed consumer does. It knows only the producer and first offset of an aborted transaction, and drops
 * that producer's batches until it sees the abort marker.
 */
export async function readCommitted(
  log: PartitionLog,
  maxBytes = 1 << 20,
  from: Offset = log.logStartOffset,
): Promise<ReadRecord[]> {
  const records: ReadRecord[] = []
  const endOffset = log.lastStableOffset
  for (let fetchOffset = from; fetchOffset < endOffset;) {
    const read = await log.read({ fetchOffset, endOffset, maxBytes, minOneBatch: true, withAborted: true })
    assert('chunks' in read, `offset ${fetchOffset} is in range`)
    const bytes = Buffer.concat(read.chunks)
    read.release()
    if (bytes.length === 0) break
    const ahead = (read.abortedTransactions ?? []).toSorted((a, b) => a.firstOffset - b.firstOffset)
    const aborting = new Set<number>()
    const view = new BatchView(bytes)
    for (let at = 0; at < bytes.length; at += view.sizeBytes) {
      view.moveTo(bytes, at)
      while (ahead[0] !== undefined && ahead[0].firstOffset <= view.lastOffset) aborting.add(ahead.shift()!.producerId)
      if (readMarker(view)?.result === 'abort') aborting.delete(view.producerId)
      if (!view.isTransactional || !aborting.has(view.producerId)) records.push(...recordsOf([view.bytes]))
      fetchOffset = view.lastOffset + 1
    }
  }
  return records
}
