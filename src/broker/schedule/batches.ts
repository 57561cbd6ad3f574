import { batchHeaderBytes, encodedSizeOf, type RecordInput } from '../../foundation/protocol/index.ts'

/** An upper bound for the lengths and deltas of a record. */
const recordFramingBytes = 36
/** Building a larger batch would hold the event loop, and a compressed one may grow when the target repacks it. */
const maxFilledBytes = 256 * 1024
const filledShare = 0.75

/** An upper bound for the size of a record in a batch. */
export function sizeOf({ key, value, headers = [] }: Omit<RecordInput, 'timestamp'>): number {
  return recordFramingBytes + (key?.length ?? 0) + (value?.length ?? 0) + encodedSizeOf(headers)
}

/** Divides items into batches for a topic with this `max.message.bytes`. A large record gets a batch of its own. */
export function inBatches<T>(items: readonly T[], sizeOfItem: (item: T) => number, maxMessageBytes: number): T[][] {
  const limitBytes = Math.min(maxFilledBytes, filledShare * maxMessageBytes) - batchHeaderBytes
  const batches: T[][] = []
  let leftBytes = -1
  for (const item of items) {
    const sizeBytes = sizeOfItem(item)
    if (sizeBytes > leftBytes) {
      batches.push([])
      leftBytes = limitBytes
    }
    batches.at(-1)!.push(item)
    leftBytes -= sizeBytes
  }
  return batches
}
