import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { type Cluster, startCluster } from '../../../src/index.ts'
import { until } from '../../support/condition.ts'

const inTime = { timeoutMs: 60_000 }
let cluster: Cluster

beforeAll(async () => {
  cluster = await startCluster({ topics: ['orders'], config: { 'min.insync.replicas': 2 } })
})
beforeEach(() => cluster.reset())
afterAll(() => cluster.stop())

async function roles() {
  const leader = await cluster.waitForLeader('orders', 0, inTime)
  return { leader, followers: cluster.nodes.filter(({ id }) => id !== leader.id) }
}

test('a write waits for slow disks until they are healed', async () => {
  for (const node of cluster.nodes) node.slowDisk(3_600_000)
  await expect(cluster.produce('orders', { value: 'tea' }, { timeoutMs: 300 })).rejects.toThrow('were not written')
  for (const node of cluster.nodes) node.healDisk()
  expect(await cluster.waitForRecords('orders', 1, inTime)).toMatchObject([{ valueText: 'tea' }])
  expect(() => cluster.node(1).slowDisk(Number.NaN)).toThrow('slowDisk: NaN ms: expected more than 0')
})

test('a leader with a stalled disk is replaced, and can be killed', async () => {
  const { leader } = await roles()
  leader.stallDisk()
  await cluster.produce('orders', { value: 'tea' }, inTime)
  expect(cluster.leaderOf('orders', 0)).not.toBe(leader.id)
  await leader.kill()
})

test('a one-way cut stops only the connections of its first node', { tags: 'long' }, async () => {
  const { leader, followers } = await roles()
  for (const { id } of followers) cluster.cutLink(id, leader.id, { oneWay: true })
  await until(() => (cluster.leaderOf('orders', 0) ?? leader.id) !== leader.id, 'a follower leads')
  await cluster.produce('orders', { value: 'tea' }, inTime)
  // Its own connections work, so it copies from the new leader.
  await cluster.waitForInSync(inTime)
})
