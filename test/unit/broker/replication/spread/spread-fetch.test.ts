import { expect, test } from 'vitest'
import { joinParts } from '../../../../../src/broker/replication/spread/spread-fetch.ts'
import { buildBatch } from '../../../../../src/foundation/protocol/index.ts'

const batch = buildBatch({ records: [{ timestamp: 0, key: null, value: Buffer.alloc(100) }] })

/** Fetches from one thread for each partition. Each thread reads three batches. */
async function fetchBatches(throttled: boolean[], maxBatchCount: number) {
  const sizeBytes = 3 * batch.length
  const parts = throttled.map((isThrottled, index) => {
    const partitions = [{ outcome: { ok: true }, chunks: [batch, batch, batch], sizeBytes }]
    const read = { partitions, sizeBytes, throttledIndexes: isThrottled ? [0] : [], throttledMs: 0, mustAnswer: false }
    return { part: { read: async () => read, close() {} }, indexes: [index] }
  })
  const partitions = throttled.map(() => ({ maxBytes: sizeBytes }))
  const request = { partitions, minBytes: 1, maxBytes: maxBatchCount * batch.length, maxWaitMs: 0 }
  const answer = await joinParts(request as never, parts as never).read(request.maxBytes)
  return {
    batchCounts: answer.partitions.map((each) => each.sizeBytes / batch.length),
    chargedCount: answer.throttledBytes / batch.length,
  }
}

test.each([
  { throttled: [false, false], limit: 4, batchCounts: [3, 1], chargedCount: 0 },
  { throttled: [true, false], limit: 4, batchCounts: [1, 3], chargedCount: 1 },
  { throttled: [true, true, false], limit: 7, batchCounts: [3, 1, 3], chargedCount: 4 },
  { throttled: [true, false], limit: 3, batchCounts: [0, 3], chargedCount: 0 },
])(
  'a fetch across threads serves throttled partitions last, and charges only the bytes sent: $throttled, $limit batches',
  async ({ throttled, limit, ...expected }) => {
    expect(await fetchBatches(throttled, limit)).toEqual(expected)
  },
)
