import { expect, test } from 'vitest'
import { joinParts } from '../../../../../src/broker/replication/sharded/sharded-fetch.ts'
import { buildBatch } from '../../../../../src/foundation/protocol/index.ts'

const batch = buildBatch({ records: [{ timestamp: 0, key: null, value: Buffer.alloc(100) }] })

/** Fetches from one thread for each partition. Each thread reads three batches. */
test('a fetch across threads keeps its limit, in the order of the request', async () => {
  const sizeBytes = 3 * batch.length
  const parts = [0, 1].map((index) => {
    const partitions = [{ outcome: { ok: true }, chunks: [batch, batch, batch], sizeBytes }]
    return {
      part: { read: async () => ({ partitions, sizeBytes, unreadBytes: 7, mustRespond: false }), close() {} },
      indexes: [index],
    }
  })
  const request = { partitions: parts.map(() => ({ maxBytes: sizeBytes })), minBytes: 1 }
  const answer = await joinParts(request as never, parts as never).read(4 * batch.length)
  expect(answer.partitions.map((each) => each.sizeBytes / batch.length)).toEqual([3, 1])
  expect(answer.unreadBytes).toBe(14)
})
