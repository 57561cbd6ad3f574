import { expect, test } from 'vitest'
import { startCluster } from '../../../src/index.ts'
import { Clients } from '../../smoke/clients.ts'
import { until } from '../../support/condition.ts'

const longWait = { timeoutMs: 60_000 }

test('a write does not wait for a follower behind a cut link, and an isolated leader sends its clients away', async () => {
  const config = { 'replica.lag.time.max.ms': 3_600_000 }
  await using cluster = await startCluster({ nodes: 3, topics: ['orders'], config })
  await using clients = new Clients(cluster)
  const producer = await clients.producer()
  const send = (value: string, acks: number) => producer.send({ topic: 'orders', acks, messages: [{ value }] })
  const leader = await cluster.waitForLeader('orders', 0, longWait)
  await send('first', -1)

  // Both stay in touch with the controller, unless the leader is the controller. Then the follower is fenced later.
  const follower = cluster.nodes.find(({ id }) => id !== leader.id && id !== cluster.controllerId)!
  cluster.cutLink(leader.id, follower.id)
  await send('without a follower', -1)

  // The old leader would acknowledge acks=1 for ever, and the cluster would never get a record.
  cluster.isolate(leader.id)
  await until(() => ![leader.id, undefined].includes(cluster.leaderOf('orders', 0)), 'a new leader')
  await until(async () => {
    await send('after', 1)
    return (await cluster.records('orders', longWait)).some(({ value }) => value?.toString() === 'after')
  }, 'a write to reach the new leader')
  const values = (await cluster.records('orders', longWait)).map(({ value }) => value?.toString())
  expect([...new Set(values)]).toEqual(['first', 'without a follower', 'after'])
})
