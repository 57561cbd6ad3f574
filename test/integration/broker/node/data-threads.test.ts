import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { parseTopicList, raftStorageOnDisk } from '../../../../src/broker/node/index.ts'
import { parseConfig } from '../../../../src/foundation/config/index.ts'
import { KafkaClientError } from '../../../../src/foundation/network/index.ts'
import { createRealPlatform } from '../../../../src/foundation/platform/index.ts'
import { apis, buildBatch } from '../../../../src/foundation/protocol/index.ts'
import { silentLogger } from '../../../../src/foundation/telemetry/index.ts'
import { startBroker } from '../../../../src/index.ts'
import { connect, readPartition } from '../../../support/clients/kafka-connection.ts'
import { produceBatch } from '../../../support/clients/producing.ts'
import { until } from '../../../support/condition.ts'
import { startNode } from '../../../support/in-process/start-node.ts'
import { BrokerProcess, type BrokerProcessOptions } from '../../../support/processes/broker-process.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'
import { testThreadCount, withThreads } from '../../../support/vitest/test-threads.ts'

const partitions = Array.from({ length: 12 }, (_, partition) => partition)
const topic = `orders:${partitions.length}`
const connectionCount = 8
const cleanMarker = '.kafka_cleanshutdown'

/** Keyed load: every request has a batch for each partition. It remembers the acknowledged records of all runs of a broker. */
class Load {
  /** By partition, then by offset. */
  readonly #acknowledged = partitions.map(() => new Map<number, string>())
  #sentCount = 0
  #responseCount = 0

  /** Resolves when the broker has closed all connections. */
  async run(address: string): Promise<void> {
    const clients = await Promise.all(Array.from({ length: connectionCount }, () => connect(address)))
    const writing = clients.map(async (client) => {
      for (;;) {
        const value = `order ${this.#sentCount++}`
        const partitionData = partitions.map((index) => ({
          index,
          records: buildBatch({ records: [{ timestamp: Date.now(), value: Buffer.from(`${value} in ${index}`) }] }),
        }))
        const topicData = [{ name: 'orders', partitionData }]
        const { responses } = await client.request(apis.Produce, 9, { acks: -1, timeoutMs: 30_000, topicData })
        for (const { index, errorCode, baseOffset } of responses[0]!.partitionResponses) {
          if (errorCode === 0) this.#acknowledged[index]!.set(baseOffset, `${value} in ${index}`)
        }
        this.#responseCount++
      }
    })
    for (const ended of await Promise.allSettled(writing)) {
      expect(ended).toMatchObject({ reason: expect.any(KafkaClientError) })
    }
  }

  /** Calls `end` under load, after each of `threadCount` threads has opened its journal and used it. */
  async runUntil(address: string, folder: string, threadCount: number, end: () => Promise<unknown>): Promise<void> {
    const ending = async () => {
      await until(() => journalsIn(folder).length === 2 * threadCount, `${threadCount} threads have a journal`)
      const before = this.#responseCount
      await until(() => this.#responseCount > before + 100, 'records are acknowledged')
      expect(journalsIn(folder)).toHaveLength(2 * threadCount)
      await end()
    }
    await Promise.all([this.run(address), ending()])
  }

  async expectAllAt(address: string): Promise<void> {
    const client = await connect(address)
    onTestFinished(() => client.close())
    for (const [partition, acknowledged] of this.#acknowledged.entries()) {
      const stored = (await readPartition(client, 'orders', partition)).map(({ records }) => `${records[0]!.value}`)
      expect(acknowledged.size).toBeGreaterThan(50)
      expect([...acknowledged].filter(([offset, value]) => stored[offset] !== value)).toEqual([])
      expect(new Set(stored).size).toBe(stored.length)
    }
  }
}

const journalsIn = (folder: string) => readdirSync(folder).filter((name) => name.endsWith('.wal'))
const metaVersionIn = (folder: string) =>
  /^version=(\d+)$/m.exec(readFileSync(`${folder}/meta.properties`, 'utf8'))?.[1]

function startWith(threadCount: number, options: BrokerProcessOptions): Promise<BrokerProcess> {
  return BrokerProcess.start({ ...options, args: ['--threads', String(threadCount), '--topic', topic] })
}

test('a directory keeps all acknowledged records through SIGKILL at 4 threads, SIGKILL at 1, and a clean stop at 4', async () => {
  await using directory = await temporaryFolder()
  const folder = directory.path
  const load = new Load()

  await using first = await startWith(4, { folder })
  await load.runUntil(first.bootstrapServers, folder, 4, () => first.kill())
  expect(metaVersionIn(folder)).toBe('2')

  await using second = await startWith(1, { folder })
  await load.expectAllAt(second.bootstrapServers)
  await load.runUntil(second.bootstrapServers, folder, 1, () => second.kill())

  await using third = await startWith(4, { folder })
  await load.expectAllAt(third.bootstrapServers)
  await load.runUntil(third.bootstrapServers, folder, 4, () => third.stop())
  expect(await third.program.ended()).toMatchObject({ exitCode: 0, stderr: '' })
  expect(readdirSync(folder)).toContain(cleanMarker)
  expect(journalsIn(folder)).toEqual([])
  expect(metaVersionIn(folder)).toBe('1')
  const recoveryPoints = readFileSync(join(folder, 'recovery-point-offset-checkpoint'), 'utf8')
  expect(recoveryPoints.match(/^orders \d+ [1-9]/gm)).toHaveLength(partitions.length)

  await using embedded = await startBroker({ storage: folder })
  await load.expectAllAt(embedded.bootstrapServers)
})

test.each([
  ['exception', 'Data thread 2 has ended: Error: Injected fault\n    at '],
  ['exit', 'Data thread 2 has ended'],
])('a data thread that ends by an %s stops the node with an error, and loses no record', async (way, message) => {
  await using directory = await temporaryFolder()
  const folder = directory.path
  const nodeOptions = ['--import', new URL('../../../support/faults/end-thread-on-signal.ts', import.meta.url).href]
  await using broker = await startWith(3, { folder, nodeOptions, env: { ROOKERY_TEST_THREAD_END: way } })
  const load = new Load()
  await load.runUntil(broker.bootstrapServers, folder, 3, async () => broker.program.kill('SIGUSR2'))
  const { exitCode, stderr, output } = await broker.program.ended()
  expect(exitCode, output).toBe(1)
  expect(stderr).toContain(message)
  expect(readdirSync(folder)).not.toContain(cleanMarker)

  await using embedded = await startBroker({ storage: folder })
  await load.expectAllAt(embedded.bootstrapServers)
})

test('a fetch over several threads fills its size limit with whole batches, in the order of the request', async () => {
  await using broker = await withThreads(3, () => startBroker({ topics: [{ name: 'orders', partitions: 3 }] }))
  const client = await connect(broker.bootstrapServers)
  onTestFinished(() => client.close())
  const batch = { records: [{ timestamp: Date.now(), value: Buffer.from('order') }] }
  const batchBytes = buildBatch(batch).length
  for (const partition of [0, 0, 1, 1, 1, 2]) await produceBatch(client, 'orders', partition, batch)
  const asked = [0, 1, 2].map((partition) => ({ partition, fetchOffset: 0, partitionMaxBytes: 100_000 }))
  const { responses } = await client.request(apis.Fetch, 12, {
    maxWaitMs: 0,
    minBytes: 0,
    maxBytes: 4 * batchBytes + 10,
    topics: [{ topic: 'orders', partitions: asked }],
    forgottenTopicsData: [],
    rackId: '',
  })
  expect(responses[0]!.partitions.map(({ records }) => (records?.length ?? 0) / batchBytes)).toEqual([2, 2, 0])
})

describe(`ROOKERY_TEST_THREADS gives ${testThreadCount} data threads to`, () => {
  const starts = {
    'a node in a child process': (folder: string) => BrokerProcess.start({ folder, args: ['--topic', topic] }),
    'an embedded broker': (storage: string) =>
      startBroker({ storage, topics: [{ name: 'orders', partitions: partitions.length }] }),
    'a node that a test starts with startNode': (folder: string) =>
      startNode({
        config: parseConfig({ overrides: { 'log.dirs': folder, listeners: 'PLAINTEXT://127.0.0.1:0' } }),
        platform: createRealPlatform(),
        logger: silentLogger,
        openRaftStorage: raftStorageOnDisk,
        topics: parseTopicList(topic, 'the test'),
      }),
  }

  test.each(Object.entries(starts))('%s', async (_kind, start) => {
    await using folder = await temporaryFolder()
    const node = await start(folder.path)
    onTestFinished(async () => void (await node.stop()))
    await new Load().runUntil(node.bootstrapServers, folder.path, testThreadCount, () => node.stop())
  })
})
