// Each feature once, through a real client. `smoke/kafkajs.test.ts` and `smoke/platformatic.test.ts` are in the quick
// tier too: they cover topics, settings, compression, idempotence and consumer groups.

import { once } from 'node:events'
import { Consumer, stringDeserializers } from '@platformatic/kafka'
import { expect, onTestFinished, test } from 'vitest'
import { commitOffsets } from '../../src/client/engine/index.ts'
import { createRealPlatform } from '../../src/foundation/platform/index.ts'
import { startBroker } from '../../src/index.ts'
import { callConsole } from '../support/http/console.ts'
import { rookeryInProcess } from '../support/in-process/rookery-in-process.ts'
import { avroRecord, RegistryClient } from '../support/schemas/registry.ts'
import { clientOf } from '../support/storage/mirrors.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { startMemoryEnsemble } from '../support/zookeeper/memory-ensemble.ts'
import { Clients, messagesOf } from './clients.ts'

const topic = 'orders'
const longWait = { timeoutMs: 60_000 }
const hourMs = 3_600_000
const eventually = <T>(read: () => Promise<T>) => expect.poll(read, { timeout: 60_000 })

test('records and committed offsets survive a restart', async () => {
  await using directory = await temporaryFolder()
  {
    await using broker = await startBroker({ storage: directory.path, topics: [topic] })
    await using clients = new Clients(broker)
    await (await clients.producer()).send({ topic, messages: messagesOf('latte', 'tea') })
    await commitOffsets(await clientOf(broker), 'kitchen', [{ topic, partition: 0, offset: 1, metadata: null }])
  }
  await using broker = await startBroker({ storage: directory.path })
  await using clients = new Clients(broker)
  expect(await clients.readUntil(topic, 'tea')).toEqual(['latte', 'tea'])
  expect(await clients.readUntil(topic, 'tea', 'kitchen')).toEqual(['tea'])
})

test('a consumer reads committed transactions and skips aborted ones', async () => {
  await using broker = await startBroker({ topics: [topic] })
  await using clients = new Clients(broker)
  const producer = await clients.producer({ transactionalId: 'till', idempotent: true, maxInFlightRequests: 1 })
  for (const outcome of ['abort', 'commit'] as const) {
    const transaction = await producer.transaction()
    await transaction.send({ topic, messages: messagesOf(outcome) })
    await transaction[outcome]()
  }
  expect(await clients.readUntil(topic, 'commit')).toEqual(['commit'])
})

test('retention deletes old records', async () => {
  await using broker = await startBroker({
    clock: 'manual',
    topics: [{ name: topic, configs: { 'retention.ms': hourMs } }],
  })
  await using clients = new Clients(broker)
  await (await clients.producer()).send({ topic, messages: messagesOf('cold coffee') })
  await broker.clock.advance(2 * hourMs)
  const admin = await clients.admin()
  await eventually(() => admin.fetchTopicOffsets(topic)).toMatchObject([{ low: '1', high: '1' }])
})

test('compaction keeps the last value of each key', async () => {
  const configs = { 'cleanup.policy': 'compact', 'segment.ms': 60_000, 'min.cleanable.dirty.ratio': 0 }
  const config = { 'log.cleaner.backoff.ms': 50 }
  await using broker = await startBroker({ clock: 'manual', config, topics: [{ name: topic, configs }] })
  await using clients = new Clients(broker)
  const producer = await clients.producer()
  for (const [key, value] of [
    ['tea', '2 EUR'],
    ['tea', '3 EUR'],
    ['latte', '4 EUR'],
  ] as const) {
    await producer.send({ topic, messages: [{ key, value, timestamp: String(broker.clock.now()) }] })
    await broker.clock.advance(120_000)
  }
  await eventually(() => broker.records(topic, longWait)).toHaveLength(2)
  expect(await clients.readUntil(topic, '4 EUR')).toEqual(['3 EUR', '4 EUR'])
})

test('a user logs in over TLS, and may write only to the topics that an ACL allows', async () => {
  await using broker = await startBroker({
    topics: [topic, 'prices'],
    security: { tls: 'self-signed', users: { app: 'secret' }, allow: [{ user: 'app', topic, operations: ['write'] }] },
  })
  const loginWith = (password: string) =>
    new Clients(broker, {
      ssl: { ca: broker.certificateAuthority },
      sasl: { mechanism: 'scram-sha-512', username: 'app', password },
    })
  await using app = loginWith('secret')
  const producer = await app.producer()
  await producer.send({ topic, messages: messagesOf('latte') })
  await expect(producer.send({ topic: 'prices', messages: messagesOf('free') })).rejects.toThrow('Not authorized')
  await using stranger = loginWith('wrong')
  await expect(stranger.producer()).rejects.toThrow(/authentication failed/i)
})

test('a quota from the command line throttles a producer', async () => {
  await using broker = await startBroker({ topics: [topic] })
  const quota = ['quotas', 'set', '--client-id', 'till', '--produce', '10KiB', '-b', broker.bootstrapServers]
  expect(await rookeryInProcess(...quota)).toMatchObject({ code: 0 })
  await using clients = new Clients(broker, { clientId: 'till' })
  await (await clients.producer()).send({ topic, messages: messagesOf('x'.repeat(115_000)) })
  const metrics = await (await fetch(new URL('/metrics', await broker.console()))).text()
  expect(Number(/^rookery_quota_throttle_seconds_total\{type="produce"\} (.+)$/im.exec(metrics)?.[1])).toBeGreaterThan(
    0,
  )
})

test('the command line, the console, the metrics and the health check show a broker with its records', async () => {
  await using broker = await startBroker({ topics: [topic] })
  await using clients = new Clients(broker)
  await (await clients.producer()).send({ topic, messages: messagesOf('latte') })
  const consume = ['consume', topic, '--from', 'beginning', '--exit', '-b', broker.bootstrapServers]
  expect((await rookeryInProcess(...consume)).stdout).toContain('latte')
  const address = await broker.console()
  const get = async (path: string) => await (await fetch(new URL(path, address))).text()
  expect(JSON.stringify(await callConsole(address, 'topics'))).toContain(`"${topic}"`)
  expect(await get('/metrics')).toMatch(/^kafka_server_brokertopicmetrics_messagesin\w*\{topic="orders"\} 1$/m)
  expect(await get('/readyz')).toMatch(/^ok/)
})

test('a member of a group with the consumer protocol gets its partition', async () => {
  await using broker = await startBroker({ topics: [topic] })
  await broker.produce(topic, [{ value: 'latte' }], longWait)
  const consumer = new Consumer({
    clientId: 'kitchen',
    bootstrapBrokers: broker.brokers,
    groupId: 'kitchen',
    groupProtocol: 'consumer',
    deserializers: stringDeserializers,
    maxWaitTime: 100,
  })
  try {
    const stream = await consumer.consume({ topics: [topic], mode: 'earliest', autocommit: false })
    expect(await once(stream, 'data')).toMatchObject([{ value: 'latte' }])
    await broker.waitForGroup('kitchen', 'Stable', { type: 'consumer', members: 1, ...longWait })
  } finally {
    await consumer.close(true)
  }
})

test('a record that is written with a registered schema is decoded', async () => {
  await using broker = await startBroker({ schemaRegistry: true, topics: [topic] })
  await new RegistryClient(broker.schemaRegistryUrl).register(`${topic}-value`, avroRecord('amount'))
  await broker.produce(topic, [{ value: { amount: 3 } }], { valueSchema: true, ...longWait })
  expect(await broker.records(topic, longWait)).toMatchObject([{ valueDecoded: { amount: 3 } }])
})

test('a broker in ZooKeeper mode serves a producer and a consumer', async () => {
  const ensemble = await startMemoryEnsemble({ platform: createRealPlatform(), tickMs: 2000 })
  onTestFinished(() => ensemble.stop())
  const config = { coordination: 'zookeeper', 'zookeeper.connect': ensemble.connectString }
  await using broker = await startBroker({ topics: [topic], config })
  await using clients = new Clients(broker)
  await (await clients.producer()).send({ topic, messages: messagesOf('latte') })
  expect(await clients.readUntil(topic, 'latte')).toEqual(['latte'])
})
