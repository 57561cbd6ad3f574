import { expect, test } from 'vitest'
import type { RawPartition } from '../../../../src/client/engine/index.ts'
import { zeroUuid } from '../../../../src/foundation/base/index.ts'
import { BatchView, buildBatch } from '../../../../src/foundation/protocol/index.ts'
import { FollowedPartition } from '../../../../src/operations/copy/followed-partition.ts'
import { isSameBatch } from '../../../../src/operations/copy/index.ts'
import { adviceFor } from '../../../../src/operations/mirror/advice.ts'

const batchOf = (baseOffset: number, count = 1) =>
  buildBatch({ baseOffset, records: Array.from({ length: count }, () => ({ timestamp: 1 })) })

/** A partition whose copy ends at offset 5 takes one response. */
function afterFetch(records: Buffer, divergingEndOffset = -1) {
  const rules = { isCompacted: false, tombstoneLifeMs: 1000, caughtUpMs: 0, skipsDeleted: false }
  const partition = new FollowedPartition(
    { name: 'orders', topicId: zeroUuid, partitionCount: 1, identity: '', ...rules },
    0,
  )
  const sink = { startOffset: 0, endOffset: 5, lastBatch: undefined }
  partition.resumeAt({ sink, fetchOffset: 5, lastEpoch: 0, startOffset: 0, sourceEndOffset: 9 }, 0)
  const fetched = {
    records,
    highWatermark: 9,
    logStartOffset: 0,
    divergingEpoch: { epoch: 0, endOffset: divergingEndOffset },
  }
  return { chunk: partition.take(fetched as RawPartition, 0), stop: partition.stop }
}

const stopped = (cause: string, text: string) => ({
  chunk: undefined,
  stop: { cause, reason: expect.stringContaining(text) },
})

test('a partition stops if the source has lost copied records, or has a batch across the end of the copy', () => {
  expect(afterFetch(batchOf(5))).toMatchObject({ chunk: { endOffset: 6 }, stop: undefined })
  expect(afterFetch(batchOf(5), 3)).toEqual(stopped('diverged', 'lost its records from offset 3'))
  expect(afterFetch(batchOf(4, 2))).toEqual(stopped('diverged', 'within a batch'))
})

test('a partition stops at a batch with an old format or a damaged length', () => {
  const old = afterFetch(batchOf(5).fill(1, 16, 17))
  expect(old).toEqual(stopped('old-format', 'from before Kafka 0.11'))
  expect(adviceFor({ topic: 'orders', partition: 0 }, old.stop!)).toContain('mirror copy --since')
  expect(afterFetch(batchOf(5).fill(0, 8, 12))).toEqual(stopped('old-format', 'is damaged'))
})

test('batches that end at different offsets differ, although their common records are equal', () => {
  expect(isSameBatch(new BatchView(batchOf(4)), new BatchView(batchOf(4, 2)), true)).toBe(false)
})
