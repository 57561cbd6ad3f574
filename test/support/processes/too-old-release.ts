import { expect, onTestFinished } from 'vitest'
import { apis } from '../../../src/foundation/protocol/index.ts'
import { ClusterWorkload } from '../workloads/cluster-workload.ts'
import { ClusterProcesses } from './cluster-processes.ts'
import { type Release, releasedCheckout } from './released.ts'

const topic = 'orders'
const partitionCount = 3

/** A cluster of 0.13 or older and this release refuse each other's nodes. Upgraded together, the nodes lose no record. */
export async function expectRefusedThenUpgraded(release: Release, mode: Readonly<Record<string, string>> = {}) {
  await using cluster = await ClusterProcesses.start({
    checkout: await releasedCheckout(release),
    config: {
      ...mode,
      'min.insync.replicas': 2,
      'offsets.topic.num.partitions': 1,
      'group.initial.rebalance.delay.ms': 0,
    },
  })
  const topics = [{ name: topic, numPartitions: partitionCount, replicationFactor: 3, assignments: [], configs: [] }]
  await cluster.with(1, (client) => client.request(apis.CreateTopics, 5, { topics, timeoutMs: 30_000 }))
  const addresses = cluster.ids.map((id) => cluster.address(id))
  const workload = await ClusterWorkload.start({ addresses, topic, partitionCount, groupId: 'billing' })
  onTestFinished(() => workload.stop())
  const untilHealthy = async () => {
    await workload.untilAllProgress()
    await cluster.untilInSync([topic, '__consumer_offsets'])
  }

  await untilHealthy()
  await expect(cluster.upgrade(3)).rejects.toThrow('runs Rookery 0.13 or older')
  await cluster.downgrade(3)
  await untilHealthy()

  await cluster.node(2).kill()
  await cluster.upgradeTogether()
  await untilHealthy()

  await expect(cluster.downgrade(3)).rejects.toThrow(/0\.13 or older|newer|schedule\.version/)
  await cluster.upgrade(3)
  await untilHealthy()
  await workload.stop()
  await workload.verify()
}
