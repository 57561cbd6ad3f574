import { Kafka, logLevel, type Producer } from 'kafkajs'
import { expect, onTestFinished, test } from 'vitest'
import { apis, buildBatch, ErrorCode } from '../../../../../src/foundation/protocol/index.ts'
import { startBroker, startCluster } from '../../../../../src/index.ts'
import { connect, readPartition } from '../../../../support/clients/kafka-connection.ts'
import { BrokerProcess } from '../../../../support/processes/broker-process.ts'
import { copyDataFixture } from '../../../../support/storage/data-fixtures.ts'
import { temporaryFolder } from '../../../../support/temporary-folder.ts'
import { testThreadCount } from '../../../../support/vitest/test-threads.ts'

const topic = 'ledger'
const stateTopic = '__transaction_state'
const config = {
  'transaction.state.log.num.partitions': 1,
  'offsets.topic.num.partitions': 1,
  'group.initial.rebalance.delay.ms': 0,
}
const options = { config, topics: [topic] }
const longWait = { timeout: 60_000 }

/** kafkajs clients that disconnect before their broker stops. */
function clientsOf({ bootstrapServers }: { readonly bootstrapServers: string }) {
  const retry = { initialRetryTime: 50, maxRetryTime: 500, retries: 100 }
  const kafka = new Kafka({
    brokers: bootstrapServers.split(','),
    logLevel: logLevel.NOTHING,
    connectionTimeout: 30_000,
    retry,
  })
  const admin = kafka.admin()
  const clients: { disconnect(): Promise<void> }[] = [admin]
  return {
    admin,
    async producer(transactionalId = 'payments') {
      const producer = kafka.producer({
        transactionalId,
        maxInFlightRequests: 1,
        transactionTimeout: 600_000,
      })
      clients.push(producer)
      await producer.connect()
      return producer
    },
    /** Waits until a read_committed consumer has seen exactly `values`, and the group has committed `offset`. */
    async expectCommitted(values: readonly string[], offset: number) {
      const consumer = kafka.consumer({ groupId: `check-${clients.length}`, maxWaitTimeInMs: 50 })
      clients.push(consumer)
      const seen: string[] = []
      await consumer.subscribe({ topic, fromBeginning: true })
      await consumer.run({ eachMessage: async ({ message }) => void seen.push(String(message.value)) })
      await expect.poll(() => seen.toSorted(), longWait).toEqual(values)
      await expect.poll(() => this.offset(), longWait).toBe(offset)
      await consumer.disconnect()
    },
    /** The values that a read_committed consumer gets from `offset` on, up to the value 'last'. */
    async readFrom(offset: number) {
      const groupId = `from-${offset}`
      await admin.setOffsets({ groupId, topic, partitions: [{ partition: 0, offset: String(offset) }] })
      const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: 50 })
      clients.push(consumer)
      const seen: string[] = []
      await consumer.subscribe({ topic })
      await consumer.run({ eachMessage: async ({ message }) => void seen.push(String(message.value)) })
      await expect.poll(() => seen, longWait).toContain('last')
      return seen
    },
    async offset() {
      const [fetched] = await admin.fetchOffsets({ groupId: 'workers', topics: [topic] })
      return Number(fetched?.partitions.find(({ partition }) => partition === 0)?.offset)
    },
    async [Symbol.asyncDispose]() {
      await Promise.all(clients.map((client) => client.disconnect()))
    },
  }
}

/** Opens a transaction that writes `number` as a record and as the group's offset. */
async function begin(producer: Producer, number: number, partitions = [0]) {
  const transaction = await producer.transaction()
  const value = String(number)
  await transaction.send({ topic, messages: partitions.map((partition) => ({ partition, value })) })
  await transaction.sendOffsets({
    consumerGroupId: 'workers',
    topics: [{ topic, partitions: [{ partition: 0, offset: value }] }],
  })
  return transaction
}

test('kafkajs commits, aborts and fences', async () => {
  await using broker = await startBroker({ topics: [topic] })
  await using clients = clientsOf(broker)
  const producer = await clients.producer()
  await (await begin(producer, 1)).commit()
  await (await begin(producer, 2)).abort()
  const fenced = await begin(producer, 3)
  const last = await begin(await clients.producer(), 4)
  await expect(fenced.commit()).rejects.toThrow(/old epoch/)
  expect(await clients.offset()).toBe(1)
  await last.commit()
  await clients.expectCommitted(['1', '4'], 4)
})

test('kafkajs gets no record of overlapping aborted transactions, wherever it starts to read', {
  tags: 'long',
}, async () => {
  await using broker = await startBroker(options)
  await using clients = clientsOf(broker)
  const producers = await Promise.all(['a', 'b', 'c'].map((id) => clients.producer(id)))
  const [a, b, c] = await Promise.all(producers.map((producer) => producer.transaction()))
  const end = () => clients.admin.fetchTopicOffsets(topic).then(([partition]) => Number(partition?.high))
  for (const transaction of [a, b, c, c, b, a]) await transaction!.send({ topic, messages: [{ value: 'aborted' }] })
  // The markers are at offsets 6, 7 and 8.
  for (const transaction of [c, a, b]) await transaction!.abort()
  await expect.poll(end, longWait).toBe(9)
  const last = await producers[2]!.transaction()
  await last.send({ topic, messages: [{ value: 'last' }] })
  await last.commit()
  const offsets = [0, 1, 2, 3, 4, 5, 6, 7, 8]
  const seen = await Promise.all(offsets.map((offset) => clients.readFrom(offset)))
  expect(seen).toEqual(offsets.map(() => ['last']))
})

test('a manual clock times a transaction out, with its offsets', async () => {
  await using broker = await startBroker({ ...options, clock: 'manual' })
  await using clients = clientsOf(broker)
  const producer = await clients.producer()
  const inTime = await begin(producer, 1)
  await broker.clock.advance(599_999)
  await inTime.commit()
  const late = await begin(producer, 2)
  await broker.clock.advance(600_000)
  await expect(late.commit()).rejects.toThrow(/old epoch/)
  await clients.expectCommitted(['1'], 1)
})

test('reset() aborts open transactions, and an idle producer goes on', async () => {
  await using broker = await startBroker(options)
  await using clients = clientsOf(broker)
  const producer = await clients.producer()
  await (await begin(producer, 1)).commit()
  await broker.reset()
  await (await begin(producer, 2)).commit()
  await clients.expectCommitted(['2'], 2)
  const open = await begin(producer, 3)
  await broker.reset()
  await expect(open.commit()).rejects.toThrow(/old epoch/)
  expect(await clients.admin.fetchTopicOffsets(topic)).toMatchObject([{ high: '0' }])
  expect(await clients.offset()).toBe(-1)
})

test('committed offsets survive a restart, and the next producer aborts the open transaction', async () => {
  await using folder = await temporaryFolder()
  {
    await using broker = await startBroker({ ...options, storage: folder.path })
    await using clients = clientsOf(broker)
    const producer = await clients.producer()
    await (await begin(producer, 1)).commit()
    await begin(producer, 2)
  }
  await using broker = await startBroker({ ...options, storage: folder.path })
  await using clients = clientsOf(broker)
  const next = await begin(await clients.producer(), 3)
  expect(await clients.offset()).toBe(1)
  await next.commit()
  await clients.expectCommitted(['1', '3'], 3)
})

test('a transaction over three brokers commits after its coordinator was killed', async () => {
  await using cluster = await startCluster({ config, topics: [{ name: topic, partitions: 3 }] })
  await using clients = clientsOf(cluster)
  const producer = await clients.producer()
  await (await begin(producer, 1, [0, 1, 2])).abort()
  const open = await begin(producer, 2, [0, 1, 2])
  const resources = [{ type: 2, name: stateTopic, configNames: ['min.insync.replicas'] }]
  const described = await clients.admin.describeConfigs({ resources, includeSynonyms: false })
  expect(described.resources[0]?.configEntries).toMatchObject([{ configValue: '2' }])
  await cluster.waitForInSync({ timeoutMs: longWait.timeout })
  const coordinator = await cluster.waitForLeader(stateTopic, 0)
  await coordinator.kill()
  await coordinator.start()
  await cluster.waitForInSync({ timeoutMs: longWait.timeout })
  await open.commit()
  await using readers = clientsOf(cluster)
  await readers.expectCommitted(['2', '2', '2'], 2)
})

test('a single node with data of release 0.1.0 turns transactions on', async () => {
  await using fixture = await copyDataFixture('0.1.0')
  await using broker = await BrokerProcess.start({
    ...fixture.options,
    config: { ...fixture.options.config, ...config },
  })
  await using clients = clientsOf(broker)
  await (await begin(await clients.producer(), 1)).commit()
  await clients.expectCommitted(['1'], 1)
})

test('transactions wait for their feature, then take over a topic that a client made and protect it', async () => {
  await using broker = await startBroker(options)
  await using clients = clientsOf(broker)
  const client = await connect(broker.bootstrapServers)
  onTestFinished(() => client.close())
  const setLevel = (maxVersionLevel: number) =>
    client.request(apis.UpdateFeatures, 2, {
      featureUpdates: [{ feature: 'transaction.version', maxVersionLevel, upgradeType: maxVersionLevel > 0 ? 1 : 2 }],
    })
  await setLevel(0)
  await clients.admin.createTopics({ topics: [{ topic: stateTopic, numPartitions: 3 }] })
  const found = await client.request(apis.FindCoordinator, 3, { key: 'payments', keyType: 1 })
  expect(found.errorMessage).toContain('transaction.version is 0')

  await setLevel(2)
  await (await begin(await clients.producer(), 1)).commit()
  const resources = [{ type: 2, name: stateTopic, configNames: ['cleanup.policy'] }]
  const described = await clients.admin.describeConfigs({ resources, includeSynonyms: false })
  expect(described.resources[0]?.configEntries).toMatchObject([{ configValue: 'compact' }])
  await expect(clients.admin.deleteTopics({ topics: [stateTopic] })).rejects.toHaveProperty('type', 'INVALID_REQUEST')
  await expect(
    clients.admin.createPartitions({ topicPartitions: [{ topic: stateTopic, count: 4 }] }),
  ).rejects.toHaveProperty('type', 'INVALID_PARTITIONS')
  expect((await setLevel(0)).errorCode).toBe(ErrorCode.INVALID_UPDATE_VERSION)
})

test('a Produce request adds all its partitions to a transaction with one __transaction_state record', async () => {
  const topics = Array.from({ length: 20 }, (_, i) => `${topic}-${i}`)
  await using broker = await startBroker({ config, topics })
  const client = await connect(broker.bootstrapServers)
  onTestFinished(() => client.close())
  const transactionalId = 'payments'
  const init = async () => {
    await client.request(apis.FindCoordinator, 3, { key: transactionalId, keyType: 1 })
    return await client.request(apis.InitProducerId, 2, { transactionalId, transactionTimeoutMs: 600_000 })
  }
  await expect.poll(init, longWait).toMatchObject({ errorCode: ErrorCode.NONE })
  const { producerId, producerEpoch } = await init()
  const countStateRecords = async () =>
    (await readPartition(client, stateTopic, 0)).flatMap(({ records }) => records).length
  const before = await countStateRecords()
  // A batch whose log is still opening would ask the coordinator later.
  for (const name of topics) await readPartition(client, name, 0)

  const batch = { producerId, producerEpoch, baseSequence: 0, transactional: true }
  const records = buildBatch({ ...batch, records: [{ timestamp: Date.now() }] })
  const topicData = topics.map((name) => ({ name, partitionData: [{ index: 0, records }] }))
  const produced = await client.request(apis.Produce, 12, { transactionalId, acks: -1, timeoutMs: 60_000, topicData })
  expect(produced.responses.map((each) => each.partitionResponses[0]?.errorCode)).toEqual(topics.map(() => 0))
  // Each data thread asks for its own partitions.
  const addedCount = (await countStateRecords()) - before
  expect(addedCount).toBeGreaterThan(0)
  expect(addedCount).toBeLessThanOrEqual(testThreadCount)
})
