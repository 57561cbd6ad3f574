import {
  type BatchOptions,
  BatchView,
  buildBatch,
  encodeRecordKey,
  encodeVersioned,
  OffsetCommitKey,
  OffsetCommitValue,
} from '../../../../src/foundation/protocol/index.ts'
import type { FoundLog } from '../../../../src/operations/refill/found-logs.ts'

/** `5:2` is a batch with one record, at offset 5 and of leader epoch 2. The record's value is that text. */
export function batchOf(text: string, sizeBytes = 0): Buffer {
  const [baseOffset, leaderEpoch] = text.split(':').map(Number) as [number, number]
  const batch = buildBatch({ baseOffset, records: [{ timestamp: 1, value: Buffer.from(text.padEnd(sizeBytes)) }] })
  new BatchView(batch).stampLeaderEpoch(leaderEpoch as never)
  return batch
}

/** Each of `segments` has its batches with spaces between them. `edit` may damage the files. */
export function logOf(
  segments: string[],
  fields: Partial<FoundLog> = {},
  edit = (_files: Buffer[]): unknown => 0,
): FoundLog {
  const files: Buffer[] = segments.map((each) => Buffer.concat(each.split(' ').map((text) => batchOf(text))))
  edit(files)
  const all = segments.flatMap((each) => each.split(' ').map((text) => text.split(':').map(Number)))
  const firsts = all.filter(([, epoch], index) => epoch !== all[index - 1]?.[1])
  return {
    ...{ path: '/data/orders-0', topic: 'orders', partition: 0, topicId: null, brokerId: 1, discard: undefined },
    ...{
      kind: 'log' as const,
      isNamed: false,
      sizeBytes: 0,
      timeMs: -1,
      reason: '',
      tieringGeneration: -1,
      tailPosition: 0,
    },
    ...{ logStartOffset: -1, highWatermark: -1, recoveryPoint: -1 },
    epochs: firsts.map(([startOffset, epoch]) => ({ epoch: epoch!, startOffset: startOffset! })),
    segments: segments.map((each, index) => ({
      fileName: String(index),
      baseOffset: Number.parseInt(each, 10),
      sizeBytes: files[index]?.length ?? -1,
    })),
    read: async ({ fileName }, position, sizeBytes) =>
      files[Number(fileName)]!.subarray(position, position + sizeBytes),
    ...fields,
  }
}

const batchBytes = batchOf('0:0').length
export const flip = (file: Buffer, batch: number, at = batchBytes - 2) => {
  file[batch * batchBytes + at]! ^= 1
}

/** A log of one segment. Each batch has one record, and gets the next offset. */
export function logWith(batches: Buffer[], fields: Partial<FoundLog> = {}): FoundLog {
  for (const [offset, batch] of batches.entries()) {
    const view = new BatchView(batch)
    view.stampBaseOffset(offset)
    view.stampLeaderEpoch(0 as never)
  }
  return logOf(['0:0'], fields, (files) => files.fill(Buffer.concat(batches)))
}

/** A batch of `__consumer_offsets` in which group billing commits an offset of `orders-0`. */
export function commitOf(offset: number, options: Partial<BatchOptions> = {}): Buffer {
  const key = encodeRecordKey(OffsetCommitKey, { group: 'billing', topic: 'orders', partition: 0 })
  const value = encodeVersioned(OffsetCommitValue, 3, { offset, metadata: '', commitTimestamp: 1 })
  return buildBatch({ ...options, records: [{ timestamp: 1, key, value }] })
}
