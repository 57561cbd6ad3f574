import { expect, test } from 'vitest'
import { startCluster } from '../../../src/index.ts'
import { Clients } from '../../smoke/clients.ts'

const dayMs = 86_400_000
const config = {
  'log.initial.task.delay.ms': 0,
  'log.retention.check.interval.ms': 100,
  'offsets.retention.check.interval.ms': 100,
}

test('a leader whose clock is 8 days off deletes nothing, takes writes, and hands its partition over', {
  tags: 'long',
}, async () => {
  await using cluster = await startCluster({ config, topics: ['orders'] })
  await using clients = new Clients(cluster)
  const producer = await clients.producer({ idempotent: true })
  const values: string[] = []
  const send = (value: string) => {
    values.push(value)
    return producer.send({ topic: 'orders', messages: [{ value }] })
  }
  await send('before')
  for (const days of [8, -8]) {
    const leader = await cluster.waitForLeader('orders', 0)
    leader.setClockOffset(days * dayMs)
    await send(`at ${days} days`)
    await expect.poll(() => cluster.leaderOf('orders', 0), { timeout: 60_000 }).not.toBe(leader.id)
    leader.setClockOffset(0)
    await cluster.waitForInSync({ timeoutMs: 60_000 })
  }
  await send('after')
  expect(await clients.readUntil('orders', 'after')).toEqual(values)
  expect(() => cluster.node(1).setClockOffset(0.5)).toThrow('setClockOffset: 0.5 ms: expected a whole number')
})
