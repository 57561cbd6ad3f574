import { expect, test } from 'vitest'
import { startBroker } from '../../src/index.ts'
import { Clients, messagesOf } from './clients.ts'

test('a consumer reads a tiered topic from the store, and then from the disk', async () => {
  const topics = [{ name: 'orders', configs: { 'remote.storage.enable': 'true' } }]
  await using broker = await startBroker({ tieredStorage: 'memory', topics })
  await using clients = new Clients(broker)
  const producer = await clients.producer()
  await producer.send({ topic: 'orders', messages: messagesOf('old', 'older') })
  await broker.tier('orders')
  await producer.send({ topic: 'orders', messages: messagesOf('new') })
  expect(await clients.readUntil('orders', 'new')).toEqual(['old', 'older', 'new'])
})
