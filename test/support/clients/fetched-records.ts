import {
  type AbortedTransactions,
  batchesOf,
  type Slice,
  slicesOf,
} from '../../../src/client/engine/consumer/batches.ts'
import type { TopicPartition } from '../../../src/foundation/base/index.ts'

/** All records of fetched bytes, without markers and aborted records. */
export function recordsOf(bytes: Buffer, partition: TopicPartition, aborted: AbortedTransactions = null): Slice {
  const slices = [...slicesOf(batchesOf(bytes, partition, aborted), partition)]
  return { records: slices.flatMap(({ records }) => records), nextOffset: slices.at(-1)!.nextOffset }
}
