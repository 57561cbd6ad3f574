import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { buildBatch } from '../../../../src/foundation/protocol/index.ts'
import type { Archive } from '../../../../src/operations/backup/archive.ts'
import {
  ArchiveError,
  footerOf,
  inventoryOf,
  lastBatchRangeOf,
  maxSliceBytes,
} from '../../../../src/operations/backup/format/index.ts'
import { SliceSink } from '../../../../src/operations/backup/slice-sink.ts'
import { bug, memoryArchive, outage, refusal, topicId } from './memory-archive.ts'

test('a backup takes more batches while slices are written, up to its bound of memory', async () => {
  const written = Promise.withResolvers<void>()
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

const orders = { topic: 'orders', partition: 0 }

function chunkAt(fromOffset: number, valueBytes = 1, partition = 0) {
  const batches = buildBatch({ records: [{ timestamp: 1, value: Buffer.alloc(valueBytes) }] })
  return { ...orders, partition, fromOffset, endOffset: fromOffset + 1, batches, followsDeletion: false }
}

/** A sink for `orders-0`, which goes on after one stored slice. */
async function openSink() {
  const memory = memoryArchive()
  memory.addSlice()
  const damage: string[] = []
  const sink = new SliceSink(memory.archive, (_, reason) => damage.push(reason))
  sink.open(orders, topicId, await memory.archive.readInventory())
  const storedEnds = async () => (await memory.archive.readInventory()).of(topicId, 0).map(({ endOffset }) => endOffset)
  return { ...memory, sink, damage, storedEnds }
}

test('the records in memory of a topic that is dropped are still written, and later calls for it do nothing', async () => {
  const { sink, storedEnds } = await openSink()
  await sink.append([chunkAt(1)])
  sink.retain(new Set())
  expect(await sink.locate([orders])).toEqual(new Map())
  expect(await sink.append([chunkAt(2)])).toMatchObject([{ ok: false, isRetriable: true }])
  await sink.deleteBefore([{ ...orders, beforeOffset: 1 }])
  await sink.flush()
  expect(await storedEnds()).toEqual([1, 2])
})

test('a chunk is not taken if a generation has begun during its append, or if it leaves a gap', async () => {
  const { sink } = await openSink()
  const appending = sink.append([chunkAt(1)])
  sink.beginGeneration(orders)
  for (const results of [await appending, await sink.append([chunkAt(5)])])
    expect(results).toMatchObject([{ ok: false, isRetriable: true }])
  await sink.flush()
  expect(sink.storedBytes).toBe(0)
})

test('a corrupt batch of the source is refused', async () => {
  const { sink } = await openSink()
  const chunk = chunkAt(1)
  chunk.batches.fill(0xff, chunk.batches.length - 1)
  expect(await sink.append([chunk])).toEqual([
    { ok: false, isRetriable: false, reason: expect.stringContaining('corrupt') },
  ])
})

test('a partition takes no chunks after the store has refused its slice', async () => {
  const { sink, store } = await openSink()
  store.put = () => Promise.reject(refusal)
  await sink.append([chunkAt(1)])
  expect(await sink.flush()).toEqual(new Map([[topicId, refusal]]))
  expect(await sink.append([chunkAt(1)])).toEqual([{ ok: false, isRetriable: false, reason: refusal.message }])
})

test.for([outage, bug])('a write that fails with "$message" keeps its records for the next flush', async (error) => {
  const { sink, store, storedEnds } = await openSink()
  const { put } = store
  store.put = () => Promise.reject(error)
  await sink.append([chunkAt(1)])
  await expect(sink.flush()).rejects.toBe(error)
  store.put = put
  await sink.flush()
  expect(await storedEnds()).toEqual([1, 2])
})

test('a chunk that is larger than a slice gets a slice of its own', async () => {
  const { sink, storedEnds } = await openSink()
  await sink.append([chunkAt(1, maxSliceBytes), chunkAt(2)])
  await sink.flush()
  expect(await storedEnds()).toEqual([1, 2, 3])
})

test('a full slice whose write fails in the background is written by the next flush', async () => {
  const { sink, store, storedEnds } = await openSink()
  const { put } = store
  store.put = () => Promise.reject(outage)
  await sink.append([chunkAt(1)])
  expect(await sink.append([chunkAt(2, maxSliceBytes)])).toEqual([{ ok: true }])
  await setImmediate()
  store.put = put
  await sink.flush()
  expect(await storedEnds()).toEqual([1, 2, 3])
})

test('with its memory full, a sink passes on an outage as worth a retry, and throws a bug', async () => {
  const { sink, store } = await openSink()
  store.put = () => Promise.reject(outage)
  const large = chunkAt(0, 13 * 2 ** 20)
  const chunks = [1, 2, 3, 4].map((partition) => ({ ...large, partition }))
  for (const chunk of chunks) sink.open(chunk, topicId, inventoryOf('shop', []))
  await sink.append(chunks)
  expect(await sink.append([chunkAt(1)])).toEqual([{ ok: false, isRetriable: true, reason: outage.message }])
  store.put = () => Promise.reject(bug)
  await expect(sink.append([chunkAt(1)])).rejects.toBe(bug)
})

test('a last slice that cannot be read for now begins no generation', async () => {
  const { sink, archive } = await openSink()
  for (const error of [outage, new ArchiveError('A newer format')]) {
    archive.read = () => Promise.reject(error)
    expect((await sink.locate([orders])).get('orders-0')).toBe(error)
  }
  archive.read = () => Promise.reject(bug)
  await expect(sink.locate([orders])).rejects.toBe(bug)
  expect(sink.streamOf(orders)!.generation).toBe(0)
})

test('a missing last slice does not end a generation that began while it was read', async () => {
  const { sink, objects, damage } = await openSink()
  objects.clear()
  const reading = sink.locate([orders])
  sink.beginGeneration(orders)
  expect([await reading, sink.streamOf(orders)!.generation, damage]).toEqual([new Map(), 1, []])
})

test('a slice whose footer points beyond its end is damaged', () => {
  expect(() => lastBatchRangeOf('key', footerOf([], 500), 100)).toThrow('its footer points beyond its end')
})
