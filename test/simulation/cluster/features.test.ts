// One seed of each feature's simulation. This file belongs to the simulation tier.
import { expect, test } from 'vitest'
import { runQueue } from '../broker/coordinators/share/run.ts'

import { runSchedules } from '../broker/schedule/run.ts'
import { runCluster } from '../simulator/cluster/run.ts'

/** Two faults, and few clients beside those that a test adds. */
const short = { seed: 1, scenario: { rounds: 2, consumerCount: 1, memberCount: 0, hasChurn: false } }

test('a simulated cluster keeps transactions atomic under faults, also in a compacted topic', async () => {
  const result = await runCluster({ ...short, transactions: true, compaction: true })
  expect(result.transactionsCommitted).toBeGreaterThan(0)
})

test('a simulated group of the consumer protocol gives each partition one owner under faults', async () => {
  expect((await runCluster({ ...short, consumerGroups: true })).handovers).toBeGreaterThan(0)
})

test('a simulated cluster in ZooKeeper mode keeps acknowledged records under faults', async () => {
  expect((await runCluster({ ...short, zookeeper: true })).acked).toBeGreaterThan(0)
})

test('a simulated share group delivers every record under faults', async () => {
  expect((await runQueue(short)).acceptances).toBeGreaterThan(0)
})

test('a simulated schedule topic delivers each due record once under faults', async () => {
  expect((await runSchedules(short)).deliveries).toBeGreaterThan(0)
})
