import { expect, test } from 'vitest'
import { startCluster } from '../../src/index.ts'
import { Clients, messagesOf } from './clients.ts'

const topic = 'orders'
const longWait = { timeoutMs: 60_000 }

test('three nodes on disk lose no record when the controller is killed and restarted', async () => {
  await using cluster = await startCluster({
    storage: 'temporary',
    topics: [{ name: topic, configs: { 'min.insync.replicas': 2 } }],
  })
  await using clients = new Clients(cluster)
  const producer = await clients.producer({ idempotent: true, maxInFlightRequests: 1 })
  await cluster.waitForInSync(longWait)
  await producer.send({ topic, messages: messagesOf('before') })

  await expect.poll(() => cluster.controllerId, { timeout: 60_000 }).toBeDefined()
  const controller = cluster.node(cluster.controllerId!)
  await controller.kill()
  await producer.send({ topic, messages: messagesOf('without the controller') })
  await controller.start()
  await cluster.waitForInSync(longWait)

  const values = await clients.readUntil(topic, 'without the controller')
  expect(values).toEqual(['before', 'without the controller'])
})

test('a reassignment moves a partition with its records to another node', async () => {
  await using cluster = await startCluster({ topics: [{ name: topic, replicationFactor: 1 }] })
  await using clients = new Clients(cluster)
  await (await clients.producer()).send({ topic, messages: messagesOf('latte') })
  const target = ((await cluster.waitForLeader(topic, 0, longWait)).id % 3) + 1
  const partitionAssignment = [{ partition: 0, replicas: [target] }]
  await (await clients.admin()).alterPartitionReassignments({ topics: [{ topic, partitionAssignment }] })
  await expect.poll(() => cluster.leaderOf(topic, 0), { timeout: 60_000 }).toBe(target)
  expect(await clients.readUntil(topic, 'latte')).toEqual(['latte'])
})
