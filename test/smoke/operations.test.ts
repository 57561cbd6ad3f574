import { expect, test } from 'vitest'
import { startBroker, startCluster } from '../../src/index.ts'
import { rookeryInProcess } from '../support/in-process/rookery-in-process.ts'
import { startMirror } from '../support/storage/mirrors.ts'
import { Clients, messagesOf } from './clients.ts'

const topic = 'orders'
const longWait = { timeoutMs: 60_000 }

test('a mirror copies a topic, which takes writes only after its promotion', async () => {
  await using source = await startBroker({ topics: [topic] })
  await using target = await startBroker()
  await source.produce(topic, [{ value: 'latte' }], longWait)
  const mirror = await startMirror(source, target)
  await target.waitForRecords(topic, 1, longWait)
  await expect(target.produce(topic, [{ value: 'too early' }], longWait)).rejects.toThrow(/mirror/)
  await mirror.stop()

  const promote = ['mirror', 'promote', '--from', source.bootstrapServers, '-b', target.bootstrapServers]
  expect(await rookeryInProcess(...promote)).toMatchObject({ code: 0 })
  await target.produce(topic, [{ value: 'tea' }], longWait)
  expect(await target.records(topic, longWait)).toMatchObject([{ valueText: 'latte' }, { valueText: 'tea' }])
})

test('a drained broker has no replica, and its records are on the others', async () => {
  await using cluster = await startCluster({ topics: [{ name: topic, replicationFactor: 1 }] })
  await using clients = new Clients(cluster)
  await (await clients.producer()).send({ topic, messages: messagesOf('latte') })
  const { id } = await cluster.waitForLeader(topic, 0, longWait)
  const drained = await rookeryInProcess('brokers', 'drain', `${id}`, '--execute', '-b', cluster.bootstrapServers)
  expect(drained).toMatchObject({ code: 0, stderr: expect.stringContaining(`No replica is left on broker ${id}`) })
  await cluster.node(id).stop()
  expect(await cluster.waitForRecords(topic, 1, longWait)).toMatchObject([{ valueText: 'latte' }])
})
