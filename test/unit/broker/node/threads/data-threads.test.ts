import { describe, expect, onTestFinished, test } from 'vitest'
import { type BrokerParts, memoryRaftStorage, startNode } from '../../../../../src/broker/node/index.ts'
import type { DataThreads } from '../../../../../src/broker/node/threads/data-threads.ts'
import { parseConfig } from '../../../../../src/foundation/config/index.ts'
import { createMemoryFiles, createRealPlatform } from '../../../../../src/foundation/platform/index.ts'
import { apis, buildBatch, ErrorCode } from '../../../../../src/foundation/protocol/index.ts'
import { silentLogger } from '../../../../../src/foundation/telemetry/index.ts'
import { connect, readPartition } from '../../../../support/clients/kafka-connection.ts'
import { produceBatch } from '../../../../support/clients/producing.ts'
import { inlineThreads } from '../../../../support/in-process/inline-threads.ts'

const partitions = [0, 1, 2, 3, 4, 5]
const batchOf = (valueBytes: number) => ({ records: [{ timestamp: 1, value: Buffer.alloc(valueBytes, valueBytes) }] })
const sizeOf = (valueBytes: number) => buildBatch(batchOf(valueBytes)).length

/** Three threads whose messages are late, and a connection on each. */
async function threeThreads(overrides: Record<string, string | number> = {}) {
  const platform = { ...createRealPlatform(), files: createMemoryFiles() }
  let parts!: BrokerParts
  const node = await startNode({
    config: parseConfig({ overrides: { 'log.dirs': '/data', listeners: 'PLAINTEXT://127.0.0.1:0', ...overrides } }),
    platform,
    logger: silentLogger,
    openRaftStorage: memoryRaftStorage,
    topics: [{ name: 'orders', partitionCount: partitions.length, replicationFactor: 1, configs: new Map() }],
    dataThreads: { count: 3, threads: inlineThreads(platform, { delayMs: () => platform.random.int(2) }) },
    beforeServing: async (given) => {
      parts = given
    },
  })
  const clients = await Promise.all([0, 1, 2].map(() => connect(node.bootstrapServers)))
  onTestFinished(async () => {
    for (const client of clients) client.close()
    await node.stop()
  })
  return { node, clients, parts }
}

type Client = Awaited<ReturnType<typeof connect>>

async function fetchSizes(client: Client, limits: object, { partitionMaxBytes = 2 ** 20, fetchOffset = 0 } = {}) {
  const { responses } = await client.request(apis.Fetch, 12, {
    maxWaitMs: 0,
    minBytes: 1,
    maxBytes: 2 ** 30,
    ...limits,
    topics: [
      { topic: 'orders', partitions: partitions.map((partition) => ({ partition, fetchOffset, partitionMaxBytes })) },
    ],
    forgottenTopicsData: [],
    rackId: '',
  })
  return responses[0]!.partitions.map(({ records, errorCode }) => (errorCode === 0 ? records!.length : -errorCode))
}

describe('a broker with three data threads', () => {
  test.each([10, 5000])(
    'answers a Produce of %i-byte values for all threads in the order of the request',
    async (bytes) => {
      const { clients } = await threeThreads()
      const indexes = [5, 0, 9, 3, 0, 1, 2, 4]
      const partitionData = indexes.map((index, i) => ({ index, records: buildBatch(batchOf(bytes + i)) }))
      for (const [round, client] of clients.entries()) {
        const body = { acks: -1, timeoutMs: 30_000, topicData: [{ name: 'orders', partitionData }] }
        const { responses } = await client.request(apis.Produce, 9, body)
        const answers = responses[0]!.partitionResponses
        expect(answers.map(({ index }) => index)).toEqual(indexes)
        expect(answers.map(({ baseOffset }) => baseOffset)).toEqual([
          round,
          2 * round,
          -1,
          round,
          2 * round + 1,
          round,
          round,
          round,
        ])
        expect(answers[2]!.errorCode).toBe(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
      }
      for (const client of clients) {
        const values = (await readPartition(client, 'orders', 3)).map(({ records }) => records[0]!.value)
        expect(values).toEqual(clients.map(() => batchOf(bytes + 3).records[0]!.value))
      }
    },
  )

  test('keeps the order of the pipelined appends of one connection', async () => {
    const { clients } = await threeThreads()
    for (const [partition, client] of [...clients, ...clients].entries()) {
      const offsets = await Promise.all(
        [...Array(20).keys()].map((i) => produceBatch(client, 'orders', partition, batchOf(i * 500))),
      )
      expect(offsets).toEqual([...Array(20).keys()])
    }
  })

  test('lets only the first batch of a Fetch response exceed the size limits', async () => {
    const { clients } = await threeThreads()
    for (const partition of partitions.slice(1)) await produceBatch(clients[0]!, 'orders', partition, batchOf(1000))
    const size = sizeOf(1000)
    for (const client of clients) {
      expect(await fetchSizes(client, { maxBytes: 1 })).toEqual([0, size, 0, 0, 0, 0])
      expect(await fetchSizes(client, {}, { partitionMaxBytes: 1 })).toEqual([0, size, 0, 0, 0, 0])
      expect(await fetchSizes(client, { maxBytes: Math.floor(3.5 * size) })).toEqual([0, size, size, size, 0, 0])
    }
  })

  test('ends a long poll when the partitions of all threads together have min_bytes', async () => {
    const { node, clients } = await threeThreads()
    const producer = await connect(node.bootstrapServers)
    const size = sizeOf(100)
    // A poll that missed its wake-up would outlast the client's timeout.
    const polls = clients.map((client) => fetchSizes(client, { minBytes: 5 * size, maxWaitMs: 100_000 }))
    for (const partition of [0, 0, 1, 2, 0]) await produceBatch(producer, 'orders', partition, batchOf(100))
    expect(await Promise.all(polls)).toEqual(clients.map(() => [3 * size, size, size, 0, 0, 0]))
    producer.close()
  })

  test('ends a long poll at once for an error, and at max_wait_ms without records', async () => {
    const { clients } = await threeThreads()
    for (const client of clients) {
      expect(await fetchSizes(client, { maxWaitMs: 5 })).toEqual(partitions.map(() => 0))
      const outOfRange = await fetchSizes(client, { maxWaitMs: 100_000 }, { fetchOffset: 1 })
      expect(outOfRange).toEqual(partitions.map(() => -ErrorCode.OFFSET_OUT_OF_RANGE))
    }
  })

  test('frees the shared memory of frames and reads, also of a long poll whose client has gone', async () => {
    const { clients, parts } = await threeThreads()
    for (const client of clients)
      for (const partition of partitions) await produceBatch(client, 'orders', partition, batchOf(9000))
    for (const client of clients) {
      await fetchSizes(client, {})
      fetchSizes(client, { minBytes: 1e6, maxWaitMs: 100_000 }).catch(() => undefined)
    }
    await expect.poll(() => (parts.threads as DataThreads).loop.arena.takenCount).toBe(0)
    for (const client of clients) client.close()
    await expect.poll(() => (parts.threads as DataThreads).loop.arena.takenCount).toBe(0)
  })

  test('counts the connections of all threads against max.connections', async () => {
    const { node, clients } = await threeThreads({ 'max.connections': 3 })
    const isServed = async () => {
      const client = await connect(node.bootstrapServers)
      return await client
        .request(apis.ApiVersions, 0, {})
        .then(
          () => true,
          () => false,
        )
        .finally(() => client.close())
    }
    for (const client of clients) await client.request(apis.ApiVersions, 0, {})
    expect(await isServed().catch(() => false)).toBe(false)
    // Each close frees a place, whichever thread had the connection.
    for (const client of clients) {
      client.close()
      await expect.poll(isServed).toBe(true)
    }
  })

  test('describes the partitions of all threads in a log directory', async () => {
    const { clients } = await threeThreads()
    for (const partition of partitions) await produceBatch(clients[0]!, 'orders', partition, batchOf(partition))
    for (const client of clients) {
      const { results } = await client.request(apis.DescribeLogDirs, 4, { topics: null })
      const sizes = results[0]!.topics[0]!.partitions.map((each) => [each.partitionIndex, each.partitionSize]).sort()
      expect(sizes).toEqual(partitions.map((partition) => [partition, sizeOf(partition)]))
    }
  })
})
