import { expect, onTestFinished } from 'vitest'
import { apis } from '../../../src/foundation/protocol/index.ts'
import { until } from '../condition.ts'
import { ClusterWorkload } from '../workloads/cluster-workload.ts'
import type { BrokerProcess } from './broker-process.ts'
import { ClusterProcesses } from './cluster-processes.ts'
import { type Release, releasedCheckout } from './released.ts'

const topic = 'orders'
const partitionCount = 3

/** A cluster of 0.14 or older and this release refuse each other's nodes. Upgraded together, the nodes lose no record. */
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
  await expect(cluster.upgrade(3)).rejects.toThrow('runs Rookery 0.14 or older')
  await cluster.downgrade(3)
  await untilHealthy()

  await cluster.node(2).kill()
  await cluster.upgradeTogether()
  await untilHealthy()

  // An old node exits or stays up, but never serves.
  const upgraded = cluster.node(3)
  const started = cluster.downgrade(3).then(
    () => 'serves',
    () => 'is refused',
  )
  const saysWhy = ({ program }: BrokerProcess) =>
    /0\.14 or older|newer|schedule\.version/.test(program.stdout + program.stderr)
  await until(() => cluster.node(3) !== upgraded && saysWhy(cluster.node(3)), 'the old node says why it is refused')
  await cluster.node(3).kill()
  expect(await started).toBe('is refused')
  await cluster.upgrade(3)
  await untilHealthy()
  await workload.stop()
  await workload.verify()
}
