import { appendFile, cp, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { apis, buildBatch, buildControlBatch } from '../../../../src/foundation/protocol/index.ts'
import { type BrokerRecord, startBroker } from '../../../../src/index.ts'
import { connect } from '../../../support/clients/kafka-connection.ts'
import { produceBatch } from '../../../support/clients/producing.ts'
import { until } from '../../../support/condition.ts'
import { rookery } from '../../../support/processes/rookery-process.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'

/** A data folder whose `orders-0` holds a plain record, and an aborted, a committed and an open transaction. */
let folder: Awaited<ReturnType<typeof temporaryFolder>>
const stem = 'orders-0/00000000000000000000'

beforeAll(async () => {
  folder = await temporaryFolder()
  const timestamp = Date.now()
  const recordsOf = (text: string) => [{ timestamp, value: Buffer.from(text) }]
  const broker = await startBroker({ storage: folder.path })
  const client = await connect(broker.bootstrapServers)
  const topics = [{ name: 'orders', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }]
  await client.request(apis.CreateTopics, 7, { topics, timeoutMs: 10_000 })
  await produceBatch(client, 'orders', 0, { records: recordsOf('plain') })
  client.close()
  await broker.stop()
  const batches = ['aborted', 'abort', 'committed', 'commit', 'open'].map((text, i) => {
    const header = { producerId: 7, producerEpoch: 0, leaderEpoch: 0, baseOffset: i + 1 }
    return text === 'abort' || text === 'commit'
      ? buildControlBatch({ ...header, type: text, coordinatorEpoch: 3, timestamp })
      : buildBatch({ ...header, records: recordsOf(text), baseSequence: i / 2, transactional: true })
  })
  await appendFile(join(folder.path, `${stem}.log`), Buffer.concat(batches))
  await rm(join(folder.path, '.kafka_cleanshutdown'))
  await (await startBroker({ storage: folder.path })).stop()
})

afterAll(() => folder[Symbol.asyncDispose]())

test('records() and waitForRecords() return committed records, or all on request', async () => {
  await using broker = await startBroker({ storage: folder.path })
  const texts = async (records: Promise<BrokerRecord[]>) => (await records).map(({ valueText }) => valueText).join()
  const all = { isolationLevel: 'read_uncommitted' } as const
  expect(await texts(broker.waitForRecords('orders', 2))).toBe('plain,committed')
  expect(await texts(broker.records('orders'))).toBe('plain,committed')
  expect(await texts(broker.records('orders', all))).toBe('plain,aborted,committed,open')
  expect(await broker.waitForRecords('orders', 4, all)).toHaveLength(4)
  await expect(broker.waitForRecords('orders', 3, { timeoutMs: 0 })).rejects.toThrow('open transaction from offset 5')
  await expect(broker.records('orders', { isolationLevel: 'all' as never })).rejects.toThrow(
    "isolationLevel must be read_committed or read_uncommitted, got 'all'",
  )
})

test('Fetch names aborted transactions to read_committed consumers only', async () => {
  await using broker = await startBroker({ storage: folder.path })
  const client = await connect(broker.bootstrapServers)
  const topics = [{ topic: 'orders', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 10_000 }] }]
  const answers = await Promise.all(
    [0, 1].map((isolationLevel) =>
      client.request(apis.Fetch, 11, {
        maxWaitMs: 10_000,
        minBytes: 1,
        isolationLevel,
        topics,
        forgottenTopicsData: [],
      }),
    ),
  )
  client.close()
  expect(answers.map(({ responses }) => responses[0]?.partitions[0])).toMatchObject([
    { highWatermark: 6, lastStableOffset: 5, abortedTransactions: null },
    { highWatermark: 6, lastStableOffset: 5, abortedTransactions: [{ producerId: 7, firstOffset: 1 }] },
  ])
})

async function pointAtCommit(path: string): Promise<void> {
  const bytes = await readFile(path)
  bytes.writeBigInt64BE(4n, 18)
  await writeFile(path, bytes)
}

test.each([
  ['an open transaction', async () => {}, 0, 'Producer 7 has an open transaction from offset 5'],
  ['a missing .txnindex', (path: string) => rm(path), 1, 'lacks the aborted transaction of producer 7, offsets 1 to 2'],
  ['an index entry without marker', pointAtCommit, 1, 'no abort marker at offset 4'],
])('rookery log verify reports %s', async (_, damage, code, message) => {
  await using copy = await temporaryFolder()
  await cp(folder.path, copy.path, { recursive: true })
  await damage(join(copy.path, `${stem}.txnindex`))
  expect(await rookery(['log', 'verify', copy.path, '--json'])).toMatchObject({
    code,
    stdout: expect.stringContaining(message),
  })
})

test('rookery log dump decodes the records of __transaction_state', async () => {
  await using data = await temporaryFolder()
  await using broker = await startBroker({ storage: data.path, config: { 'transaction.state.log.num.partitions': 1 } })
  const client = await connect(broker.bootstrapServers)
  await until(async () => {
    await client.request(apis.FindCoordinator, 3, { key: 'billing', keyType: 1 })
    const init = await client.request(apis.InitProducerId, 4, {
      transactionalId: 'billing',
      transactionTimeoutMs: 9000,
    })
    return init.errorCode === 0
  }, 'the producer has an id')
  client.close()
  const { stdout } = await rookery(['log', 'dump', join(data.path, '__transaction_state-0'), '--records'])
  expect(stdout).toMatch(/"transactionalId":"billing","state":"Empty",.*"timeoutMs":9000/)
})
