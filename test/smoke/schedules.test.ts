import { expect, test } from 'vitest'
import { startBroker } from '../../src/index.ts'
import { Clients } from './clients.ts'

test("a record for tomorrow is delivered when the broker's clock gets there", async () => {
  const topics = ['emails', { name: 'emails.scheduled', configs: { 'schedule.target': 'emails' } }]
  await using broker = await startBroker({ clock: 'manual', topics })
  await using clients = new Clients(broker)
  const producer = await clients.producer()
  const messages = [{ key: 'order-7', value: 'reminder', headers: { 'deliver-after': '1d' } }]
  await producer.send({ topic: 'emails.scheduled', messages })
  await broker.clock.advance(24 * 3_600_000 - 1)
  expect(await broker.records('emails', { timeoutMs: 60_000 })).toEqual([])
  await broker.clock.advance(1)
  expect(await broker.records('emails', { timeoutMs: 60_000 })).toHaveLength(1)
  expect(await clients.readUntil('emails', 'reminder')).toEqual(['reminder'])
})
