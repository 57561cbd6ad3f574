import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { deferred } from '../../../../src/foundation/base/index.ts'
import { buildBatch } from '../../../../src/foundation/protocol/index.ts'
import type { Archive } from '../../../../src/operations/backup/archive.ts'
import { inventoryOf } from '../../../../src/operations/backup/format/index.ts'
import { SliceSink } from '../../../../src/operations/backup/slice-sink.ts'

test('a backup takes more batches while slices are written, up to its bound of memory', async () => {
  const written = deferred<void>()
  const archive = { clusterId: 'cluster', store: {}, put: () => written.promise } as unknown as Archive
  const sink = new SliceSink(archive, () => {})
  const batch = buildBatch({ records: [{ timestamp: 1, value: Buffer.alloc(4 * 1024 * 1024) }] })
  let count = 0
  const appending = (async () => {
    for (; count < 16; count++) {
      const topicPartition = { topic: 'orders', partition: count }
      sink.open(topicPartition, 'topic', inventoryOf('cluster', []))
      await sink.append([
        { ...topicPartition, fromOffset: 0, endOffset: 1, batches: Buffer.from(batch), followsDeletion: false },
      ])
    }
  })()
  await setImmediate()
  expect(count).toBe(12)
  written.resolve()
  await appending
  await sink.flush()
  expect(sink.storedBytes).toBe(16 * batch.length)
})
