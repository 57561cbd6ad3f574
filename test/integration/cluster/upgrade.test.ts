import { expect, onTestFinished, test } from 'vitest'
import { apis } from '../../../src/protocol/index.ts'
import { ClusterProcesses } from '../../support/cluster-processes.ts'
import { ClusterWorkload } from '../../support/cluster-workload.ts'
import { releasedCheckout } from '../../support/released.ts'
import { expectTieredUpgrade } from '../../support/tiered-upgrade.ts'

const topic = 'orders'
const partitionCount = 3

test('a cluster of 01d13cab is upgraded node by node under load, and gets over a hung old node on the way', {
  timeout: 300_000,
}, async () => {
  await using cluster = await ClusterProcesses.start({
    checkout: await releasedCheckout('01d13cab'),
    config: { 'min.insync.replicas': 2, 'offsets.topic.num.partitions': 1, 'group.initial.rebalance.delay.ms': 0 },
  })
  const topics = [{ name: topic, numPartitions: partitionCount, replicationFactor: 3, assignments: [], configs: [] }]
  await cluster.with(1, (client) => client.request(apis.CreateTopics, 7, { topics, timeoutMs: 30_000 }))
  const addresses = cluster.ids.map((id) => cluster.address(id))
  const workload = await ClusterWorkload.start({ addresses, topic, partitionCount, groupId: 'billing' })
  onTestFinished(() => workload.stop())
  const untilInSync = () => cluster.untilInSync([topic, '__consumer_offsets'])
  const upgrade = async (id: number) => {
    await untilInSync()
    await workload.untilAllProgress()
    await cluster.upgrade(id)
    await workload.untilAllProgress()
    await untilInSync()
  }
  const raiseMetadataVersion = async () => {
    const request = { timeoutMs: 10_000, featureUpdates: [{ feature: 'metadata.version', maxVersionLevel: 5 }] }
    return (await cluster.with(1, (client) => client.request(apis.UpdateFeatures, 2, request))).errorMessage
  }
  const patient = { timeout: 60_000 }

  await upgrade(1)
  await upgrade(2)
  await expect.poll(raiseMetadataVersion, patient).toMatch(/supports metadata.version from level 1 to 4, not 5/)

  const { program } = cluster.node(3)
  program.kill('SIGSTOP')
  try {
    const listedBrokers = () =>
      cluster.with(1, async (client) => (await client.request(apis.Metadata, 12, { topics: [] })).brokers.length)
    await expect.poll(listedBrokers, patient).toBe(2)
  } finally {
    program.kill('SIGCONT')
  }

  await upgrade(3)
  await expect.poll(raiseMetadataVersion, patient).toBeFalsy()
  await workload.untilAllProgress()
  await workload.stop()
  await workload.verify()
})

test(
  'a cluster of 2d1f5ea4 with a tiered topic is upgraded node by node under load',
  { timeout: 300_000, tags: 'long' },
  () => expectTieredUpgrade({}),
)
