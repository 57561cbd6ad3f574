/** The rules of a topic that is a copy from another cluster. */
import type { LeaderEpoch, Offset } from '../../../foundation/base/index.ts'
import type { MirrorRule } from '../../../foundation/config/index.ts'
import { BatchView, CorruptBatchError, readMarker } from '../../../foundation/protocol/index.ts'
import type { Refused } from '../types.ts'
import { checkReplicated } from './batch-validator.ts'

/** No broker allocates ids from here on. A local producer with a copied id would have its first batch taken for a duplicate. */
export const firstCopiedProducerId = 2 ** 52

/** Checks a mirror's batches for a log that ends at `logEndOffset`, and stamps them in place. Their offsets stay. */
export function prepareCopiedBatches(
  records: Buffer,
  logEndOffset: Offset,
  leaderEpoch: LeaderEpoch,
): Refused | undefined {
  const corrupt = (message: string): Refused => ({ ok: false, reason: 'corrupt-message', message })
  try {
    if (checkReplicated(records, logEndOffset) < records.length) return corrupt('The last batch is incomplete')
  } catch (error) {
    if (!(error instanceof CorruptBatchError)) throw error
    return corrupt(error.message.replace('the leader', 'the mirror'))
  }
  const view = new BatchView(records)
  for (let at = 0; at < records.length; at += view.sizeBytes) {
    const { producerId, lastOffset } = view.moveTo(records, at)
    if (!Number.isSafeInteger(producerId) || !Number.isSafeInteger(lastOffset + 1)) {
      return corrupt(`The batch at offset ${view.baseOffset} has a producer id or an offset above 2^53`)
    }
    if (view.isControl && !hasReadableMarker(view)) return corrupt(`The marker at offset ${view.baseOffset} is damaged`)
    view.stampLeaderEpoch(leaderEpoch)
    if (producerId >= 0 && producerId < firstCopiedProducerId) view.stampProducerId(firstCopiedProducerId + producerId)
  }
  return undefined
}

/** The log reads each marker as it appends it, and so does every recovery. */
function hasReadableMarker(view: BatchView): boolean {
  try {
    readMarker(view)
    return true
  } catch (error) {
    if (error instanceof CorruptBatchError) return false
    throw error
  }
}

/** The response to a producer that is no mirror. */
export function refusalOfProducer(topic: string, { isPromoting }: MirrorRule): Refused {
  if (isPromoting) return { ok: false, reason: 'topic-promoting', message: `Topic ${topic} is being promoted` }
  const message = `Topic ${topic} is a copy from another cluster. It becomes writable with \`rookery mirror promote\``
  return { ok: false, reason: 'policy-violation', message }
}
