import { globSync } from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import { apis } from '../../../src/foundation/protocol/index.ts'
import { queueBrokerConfig } from '../../support/groups/queues.ts'
import { rookeryInProcess } from '../../support/in-process/rookery-in-process.ts'
import { ClusterProcesses } from '../../support/processes/cluster-processes.ts'
import { type Release, releasedCheckout } from '../../support/processes/released.ts'
import { expectRefusedThenUpgraded } from '../../support/processes/too-old-release.ts'
import { expectTieredUpgrade } from '../../support/storage/tiered-upgrade.ts'
import { ClusterWorkload } from '../../support/workloads/cluster-workload.ts'
import { startJobLoad } from '../../support/workloads/job-load.ts'
import { TransactionalLoad } from '../../support/workloads/transactional-load.ts'

const topic = 'orders'
const partitionCount = 3

const patient = { timeout: 60_000 }

async function startReleased(release: Release, config = {}): Promise<ClusterProcesses> {
  return await ClusterProcesses.start({
    checkout: await releasedCheckout(release),
    config: {
      'min.insync.replicas': 2,
      'offsets.topic.num.partitions': 1,
      'group.initial.rebalance.delay.ms': 0,
      'log.segment.delete.delay.ms': 0,
      ...config,
    },
  })
}

async function putUnderLoad(cluster: ClusterProcesses) {
  const topics = [{ name: topic, numPartitions: partitionCount, replicationFactor: 3, assignments: [], configs: [] }]
  await cluster.with(1, (client) => client.request(apis.CreateTopics, 7, { topics, timeoutMs: 30_000 }))
  const addresses = cluster.ids.map((id) => cluster.address(id))
  const workload = await ClusterWorkload.start({ addresses, topic, partitionCount, groupId: 'billing' })
  onTestFinished(() => workload.stop())
  return workload
}

/** A node restarts with the other release. A killed node then replays a journal that the first release has written. */
type Restart = { direction: 'upgrade' | 'downgrade' | 'upgradeTogether'; id: number; isKilled: boolean }

const roundOf = (direction: Restart['direction'], killedId?: number): Restart[] =>
  [1, 2, 3].map((id) => ({ direction, id, isKilled: id === killedId }))

test(
  'a cluster of 0.15 is upgraded and one node is taken back, under transactions, groups and jobs',
  { timeout: 600_000 },
  () => expectRestartsUnderLoad('0.15', [...roundOf('upgrade', 2), { direction: 'downgrade', id: 2, isKilled: true }]),
)

test(
  'a cluster of 0.15 is upgraded, taken back and upgraded again, under transactions, groups and jobs',
  { tags: 'long', timeout: 600_000 },
  () => expectRestartsUnderLoad('0.15', [...roundOf('upgrade', 2), ...roundOf('downgrade', 2), ...roundOf('upgrade')]),
)

test.for(['0.14', '0.11'] as const)(
  'a cluster of %s is upgraded as a whole, under transactions, groups and jobs',
  { tags: 'long', timeout: 600_000 },
  (release) => expectRestartsUnderLoad(release, [{ direction: 'upgradeTogether', id: 2, isKilled: true }]),
)

async function expectRestartsUnderLoad(release: Release, restarts: readonly Restart[]) {
  const config = {
    ...queueBrokerConfig,
    'default.replication.factor': 3,
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS',
  }
  await using cluster = await startReleased(release, config)
  const workload = await putUnderLoad(cluster)
  const topics = ['payments', 'jobs'].map((name) => ({
    name,
    numPartitions: 2,
    replicationFactor: 3,
    assignments: [],
    configs: [],
  }))
  await cluster.with(1, (client) => client.request(apis.CreateTopics, 7, { topics, timeoutMs: 30_000 }))
  await cluster.untilInSync(['payments', 'jobs'])
  await using transactions = await TransactionalLoad.start(cluster.bootstrapServers, 'payments')
  await using jobs = await startJobLoad(cluster.bootstrapServers, 'jobs')
  const internal = ['__consumer_offsets', '__transaction_state', '__share_group_state']
  const untilHealthy = async () => {
    await cluster.untilInSync([topic, 'payments', 'jobs', 'jobs.scheduled', ...internal])
    await Promise.all([transactions.untilProgress(), jobs.untilProgress()])
    await workload.untilAllProgress()
  }

  for (const { direction, id, isKilled } of restarts) {
    await untilHealthy()
    if (isKilled) await cluster.node(id).kill()
    await (direction === 'upgradeTogether' ? cluster.upgradeTogether() : cluster[direction](id))
    if (isKilled)
      expect(cluster.node(id).logLines()).toContainEqual(expect.objectContaining({ msg: 'journal replayed' }))
  }
  await untilHealthy()
  await Promise.all([workload.stop(), transactions.stop(), jobs.drain()])
  await workload.verify()
  const numbersIn = async (name: string) => {
    const args = ['consume', name, '--exit', '--isolation', 'read_committed', '-b', cluster.bootstrapServers]
    const numbers = (await rookeryInProcess(...args)).stdout.trim().split('\n').map(Number)
    return numbers.sort((left, right) => left - right)
  }
  // The last markers are written after the response to EndTxn.
  await expect
    .poll(() => numbersIn('payments'), patient)
    .toEqual(transactions.committed.flatMap((each) => [each, each]))
  expect(await numbersIn('jobs'), 'each job was stored or delivered once').toEqual(jobs.added)
  expect(globSync('*/*-stray', { cwd: cluster.folder })).toEqual([])
}

test(
  '0.14 and this release refuse each other by name, and its cluster is upgraded as a whole',
  { timeout: 300_000 },
  () => expectRefusedThenUpgraded('0.14'),
)

test('this release refuses a cluster whose upgrade to 0.15 has left out a broker, and joins once that has stopped', {
  tags: 'long',
  timeout: 300_000,
}, async () => {
  await using cluster = await ClusterProcesses.start({
    checkout: await releasedCheckout('0.14'),
    controllerCount: 1,
    config: { 'broker.session.timeout.ms': 60_000 },
  })
  await cluster.downgrade(1, await releasedCheckout('0.15'))

  await expect(cluster.upgrade(2)).rejects.toThrow('Node 3 runs Rookery 0.14 or older')
  await cluster.node(3).stop()
  await cluster.upgrade(2)
})

test.for(['0.13', '0.12', '0.10', '0.9', '0.8', '0.7', '0.6', '0.5', '0.4', '0.3', '0.2', '0.1'] as const)(
  '%s and this release refuse each other by name, and its cluster is upgraded as a whole',
  { tags: 'long', timeout: 300_000 },
  (release) => expectRefusedThenUpgraded(release),
)

test('a cluster of 0.4 with a tiered topic is upgraded as a whole under load', { timeout: 300_000, tags: 'long' }, () =>
  expectTieredUpgrade({}),
)
