import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { type NodeView, raftStorageOnDisk, startNode } from '../../../src/broker/node/index.ts'
import { createRealPlatform, createRealThreads } from '../../../src/foundation/platform/index.ts'
import { apis, buildBatch } from '../../../src/foundation/protocol/index.ts'
import { silentLogger } from '../../../src/foundation/telemetry/index.ts'
import { withThreads } from '../../../src/http/metrics/thread-values.ts'
import { connect } from '../../support/clients/kafka-connection.ts'
import { produceBatch } from '../../support/clients/producing.ts'
import { until } from '../../support/condition.ts'
import { callConsole, commit } from '../../support/http/console.ts'
import { Scraped } from '../../support/http/scraped.ts'
import { inlineDataThreads, partitionOn, startThreadedNode } from '../../support/in-process/threaded-node.ts'
import { BrokerProcess } from '../../support/processes/broker-process.ts'
import { freePorts } from '../../support/processes/free-ports.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'
import { replaceFiles } from '../../unit/storage/log/support.ts'

const traffic = 'kafka_server_brokertopicmetrics'
const orders = { topic: 'orders' }
const partitions = [0, 1, 2]
const batchOf = (count: number) => ({
  records: Array.from({ length: count }, () => ({ timestamp: Date.now(), value: Buffer.alloc(10) })),
})
const sizes = partitions.map((partition) => buildBatch(batchOf(partition + 1)).length)
const bytes = sizes.reduce((sum, size) => sum + size)

test('metrics and the console cover the connections and partitions of all data threads', async () => {
  const { node, address, open } = await startThreadedNode('orders:3', inlineDataThreads(3))
  for (const partition of partitions) {
    const client = await open() // each on another thread
    await produceBatch(client, 'orders', partition, batchOf(partition + 1))
    const topics = [{ ...orders, partitions: [{ partition, fetchOffset: 0, partitionMaxBytes: 1e6 }] }]
    await client.request(apis.Fetch, 12, { maxWaitMs: 0, minBytes: 1, topics })
    await client.request(apis.ListGroups, 4, {})
  }
  let seen = await Scraped.from(address)
  expect(seen.sum('rookery_data_threads')).toBe(3)
  expect(seen.all(`${traffic}_messagesinpersec_total`)).toEqual([6, 6])
  expect(seen.all(`${traffic}_bytesoutpersec_total`)).toEqual([bytes, bytes])
  expect(seen.all('kafka_log_log_size', orders)).toEqual(sizes)
  expect(seen.all('kafka_topic_partition_current_offset', orders)).toEqual([1, 2, 3])
  expect(seen.sum('kafka_server_replicamanager_leadercount')).toBe(3)
  expect(seen.sum('kafka_server_socket_server_metrics_connection_count')).toBe(3)
  expect(seen.sum('kafka_server_socket_server_metrics_connections')).toBe(3)
  for (const request of ['Produce', 'ListGroups']) {
    expect(seen.sum('kafka_network_requestmetrics_requestspersec_total', { request })).toBe(3)
    expect(seen.sum('kafka_network_requestmetrics_totaltimems_count', { request })).toBe(3)
  }

  await commit(node, ['readers'], 'orders', [0, 0, 1])
  seen = await Scraped.from(address)
  expect(seen.all('kafka_consumergroup_lag')).toEqual([1, 2, 2])
  await produceBatch(await open(), 'orders', partitionOn(2, 'orders'), batchOf(1))
  const usage = await callConsole(`http://${address}/`, 'topicUsage')
  expect(usage).toMatchObject([{ name: 'orders', messages: 7, bytes: bytes + sizes[0]! }])
})

test('gauges that each thread has for the whole broker are not added up', () => {
  const valuesOf = (dirty: number) =>
    new Map(Object.entries({ OfflineLogDirectoryCount: 1, 'max-dirty-percent': dirty, 'ReplicaFetches,leader=2': 5 }))
  expect(Object.fromEntries(withThreads(valuesOf(30), [{ thread: 1, isLate: false, values: valuesOf(40) }]))).toEqual({
    OfflineLogDirectoryCount: 1,
    'max-dirty-percent': 40,
    'ReplicaFetches,leader=2': 5,
    'ReplicaFetches,leader=2,thread=1': 5,
  })
})

test('a node that recovers the logs of a data thread is live, and reports their progress', async () => {
  const { node, open, folder } = await startThreadedNode('orders:3', {})
  await produceBatch(await open(), 'orders', partitionOn(2, 'orders'), batchOf(1))
  await node.stop()
  await rm(join(folder, '.kafka_cleanshutdown'))
  const platform = createRealPlatform()
  const mayRead = Promise.withResolvers<void>()
  const files = replaceFiles(platform.files, {}, (handle) => ({
    read: (...args) => mayRead.promise.then(() => handle.read(...args)),
  }))
  let view: NodeView | undefined
  const starting = startNode({
    config: node.config,
    platform,
    logger: silentLogger,
    openRaftStorage: raftStorageOnDisk,
    ...inlineDataThreads(3, { ...platform, files }),
    openConsole: async (given) => {
      view = given
      return undefined
    },
  })
  await expect
    .poll(() => view?.health('live'), { timeout: 60_000 })
    .toMatchObject({ ok: true, state: 'recovering', recovery: { partitionsLeft: 1, segmentsLeft: 1 } })
  mayRead.resolve()
  await (await starting).stop()
})

test.runIf(createRealThreads().canGiveSockets)(
  'a hung data thread fails the health checks, gets its broker fenced, and keeps its counters',
  { tags: 'long' },
  async () => {
    await using folder = await temporaryFolder()
    const [port] = await freePorts(1)
    const address = `127.0.0.1:${port}`
    await using broker = await BrokerProcess.start({
      folder: folder.path,
      config: {
        'http.host': '127.0.0.1',
        'http.port': port!,
        'broker.session.timeout.ms': 3000,
        'broker.heartbeat.interval.ms': 200,
      },
      args: ['--threads', '3', '--topic', 'orders:3'],
      nodeOptions: ['--import', new URL('../../support/faults/hang-data-thread.ts', import.meta.url).href],
    })
    const get = (path: string) => fetch(`http://${address}${path}`).then((response) => response.text())
    const eventually = <T>(read: () => Promise<T>) => expect.poll(read, { timeout: 60_000 })
    const client = await connect(broker.bootstrapServers)
    for (const partition of partitions) {
      await eventually(() => produceBatch(client, 'orders', partition, batchOf(partition + 1))).toBe(0)
    }
    client.close()
    const late = async () => (await Scraped.from(address)).sum('rookery_data_threads_late')
    const recordsIn = async () => (await Scraped.from(address)).sum(`${traffic}_messagesinpersec_total`, orders)
    await eventually(late).toBe(0)
    await eventually(recordsIn).toBe(6)

    broker.program.kill('SIGUSR2')
    await eventually(() => get('/livez')).toBe('Data thread 2 has not responded for 2 s\n')
    await eventually(() => get('/readyz')).toBe('Data thread 2 has not responded for 2 s\nThe broker is fenced\n')
    const seen = await Scraped.from(address)
    expect(seen.sum('rookery_data_threads_late')).toBeGreaterThan(0)
    expect(seen.sum(`${traffic}_messagesinpersec_total`, orders)).toBe(6)
    expect(seen.sum('kafka_network_socketserver_networkprocessoravgidlepercent')).toBe(0)

    broker.program.kill('SIGUSR2')
    await until(async () => (await get('/readyz')) === 'ok\n', 'the broker is ready again')
    const maxDelay = async () => (await Scraped.from(address)).sum('nodejs_eventloop_lag_max_seconds')
    await eventually(maxDelay).toBeGreaterThan(1.5)
  },
)
