import { nextTurn, type Timers } from '../../../foundation/platform/index.ts'
import { BatchView } from '../../../foundation/protocol/index.ts'
import type { PartitionLog } from '../../../storage/log/index.ts'

const readBytes = 1024 * 1024
/** A replica that has lost its high watermark must not delay the election by reading its whole log. */
const maxCheckedBytes = 64 * readBytes

/**
 * Reads the batches above the high watermark, which may be the ones that win an election by length. Damage in them would
 * keep every follower out of the ISR. Throws `StorageError`, and the log reports any damage itself.
 */
export async function checkTail(log: PartitionLog, timers: Timers): Promise<void> {
  const options = { maxBytes: readBytes, minOneBatch: true, isLocalOnly: true, hasCopies: true }
  let fetchOffset = Math.max(log.highWatermark, log.localStartOffset)
  for (let bytes = 0; bytes < maxCheckedBytes && fetchOffset < log.logEndOffset; await nextTurn(timers)) {
    const read = await log.read({ ...options, fetchOffset, endOffset: log.logEndOffset })
    if ('outOfRange' in read) return
    for (const chunk of read.chunks) {
      const view = new BatchView(chunk)
      for (let at = 0; at < chunk.length; at += view.sizeBytes) fetchOffset = view.moveTo(chunk, at).lastOffset + 1
    }
    read.release()
    if (read.sizeBytes === 0) return
    bytes += read.sizeBytes
  }
}
