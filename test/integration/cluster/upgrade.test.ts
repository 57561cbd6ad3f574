import { globSync, readFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { createRealPlatform } from '../../../src/foundation/platform/index.ts'
import { apis } from '../../../src/foundation/protocol/index.ts'
import { openStoredLogs } from '../../../src/storage/log/index.ts'
import { produceBatch } from '../../support/clients/producing.ts'
import { queueBrokerConfig } from '../../support/groups/queues.ts'
import { rookeryInProcess } from '../../support/in-process/rookery-in-process.ts'
import { ClusterProcesses } from '../../support/processes/cluster-processes.ts'
import { type Release, releasedCheckout } from '../../support/processes/released.ts'
import { expectTieredUpgrade } from '../../support/storage/tiered-upgrade.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'
import { ClusterWorkload } from '../../support/workloads/cluster-workload.ts'
import { startJobLoad } from '../../support/workloads/job-load.ts'
import { TransactionalLoad } from '../../support/workloads/transactional-load.ts'

const topic = 'orders'
const partitionCount = 3

const patient = { timeout: 60_000 }

async function startReleased(release: Release, config = {}, args: string[] = []): Promise<ClusterProcesses> {
  return await ClusterProcesses.start({
    checkout: await releasedCheckout(release),
    args,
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
  const untilInSync = () => cluster.untilInSync([topic, '__consumer_offsets'])
  const upgrade = async (id: number) => {
    await untilInSync()
    await workload.untilAllProgress()
    await cluster.upgrade(id)
    await workload.untilAllProgress()
    await untilInSync()
  }
  return { workload, upgrade }
}

/** A node restarts with the other release. A killed node then replays a journal that the first release has written. */
type Restart = { direction: 'upgrade' | 'downgrade'; id: number; isKilled: boolean }

const roundOf = (direction: Restart['direction'], killedId?: number): Restart[] =>
  [1, 2, 3].map((id) => ({ direction, id, isKilled: id === killedId }))

test(
  'a cluster of 0.12 is upgraded and one node is taken back, under transactions, groups and jobs',
  { timeout: 600_000 },
  () => expectRestartsUnderLoad('0.12', [...roundOf('upgrade', 2), { direction: 'downgrade', id: 2, isKilled: true }]),
)

test.for(['0.12', '0.11'] as const)(
  'a cluster of %s is upgraded, taken back and upgraded again, under transactions, groups and jobs',
  { tags: 'long', timeout: 600_000 },
  (release) =>
    expectRestartsUnderLoad(release, [...roundOf('upgrade', 2), ...roundOf('downgrade', 2), ...roundOf('upgrade')]),
)

async function expectRestartsUnderLoad(release: Release, restarts: readonly Restart[]) {
  const config = {
    ...queueBrokerConfig,
    'default.replication.factor': 3,
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS',
  }
  await using cluster = await startReleased(release, config)
  const { workload } = await putUnderLoad(cluster)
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
    await cluster[direction](id)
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

test('a node that goes back to 0.10 ignores a newer key in its settings file', { tags: 'long' }, async () => {
  await using folder = await temporaryFolder()
  const settingsFile = join(folder.path, 'node.properties')
  await writeFile(settingsFile, 'node.generation=1\n')
  await using cluster = await startReleased('0.10', {}, ['--config', settingsFile])
  const isIgnored = () =>
    cluster
      .node(1)
      .logLines()
      .some(({ msg, keys }) => msg === 'these Kafka settings have no effect' && `${keys}`.includes('node.generation'))
  await cluster.upgrade(1)
  expect(isIgnored()).toBe(false)
  await cluster.downgrade(1)
  expect(isIgnored()).toBe(true)
})

test('records that 0.11 deletes between two runs of this version stay deleted', { timeout: 300_000 }, async () => {
  await using cluster = await startReleased('0.11')
  const records = Array.from({ length: 10 }, () => ({ key: null, value: Buffer.from('tea'), timestamp: Date.now() }))
  const leaderId = async () => (await cluster.partitions(1, topic))[0]!.leader
  const createAndTrim = async () => {
    const topics = [{ name: topic, numPartitions: 1, replicationFactor: 3, assignments: [], configs: [] }]
    await cluster.with(1, (client) => client.request(apis.CreateTopics, 7, { topics, timeoutMs: 30_000 }))
    await cluster.untilInSync([topic])
    const produce = async () => cluster.with(await leaderId(), (client) => produceBatch(client, topic, 0, { records }))
    await expect.poll(produce, patient).toBeDefined()
    const trim = { topics: [{ name: topic, partitions: [{ partitionIndex: 0, offset: 7 }] }], timeoutMs: 30_000 }
    const response = await cluster.with(await leaderId(), (client) => client.request(apis.DeleteRecords, 2, trim))
    expect(response.topics[0]!.partitions[0]).toMatchObject({ errorCode: 0, lowWatermark: 7 })
  }
  const storedStarts = () =>
    globSync('*/log-start-offset-checkpoint', { cwd: cluster.folder }).map(
      (path) => /^orders 0 (\d+)$/m.exec(readFileSync(join(cluster.folder, path), 'utf8'))?.[1],
    )
  await cluster.upgrade(1)
  await createAndTrim()
  await cluster.downgrade(1)

  // The new topic gets the same line as the old one, while the file of ids still names the old one.
  await cluster.with(1, (client) => client.request(apis.DeleteTopics, 5, { topicNames: [topic], timeoutMs: 30_000 }))
  await expect.poll(storedStarts, patient).toEqual([undefined, undefined, undefined])
  await createAndTrim()
  expect(globSync('*/log-start-offset-checkpoint.ids', { cwd: cluster.folder })).toHaveLength(1)

  // A leader would give the node its log start back, so the files are read first.
  for (const id of cluster.ids) await cluster.node(id).kill()
  const [idsFile] = globSync('*/log-start-offset-checkpoint.ids', { cwd: cluster.folder })
  const { files } = createRealPlatform()
  const stored = await openStoredLogs(files, join(cluster.folder, dirname(idsFile!)))
  expect(stored.filter((log) => log.topic === topic)).toMatchObject([{ logStartOffset: 7 }])
  await Promise.all([cluster.upgrade(1), cluster.launch(2).whenServing(), cluster.launch(3).whenServing()])
  await cluster.untilInSync([topic])
  expect([storedStarts(), globSync('*/cut-records', { cwd: cluster.folder })]).toEqual([['7', '7', '7'], []])
})

for (const release of ['0.10', '0.9', '0.8', '0.7', '0.6'] as const) {
  test(`a cluster of ${release} is upgraded node by node under load, and a killed node replays its old journal`, {
    tags: 'long',
    timeout: 300_000,
  }, async () => {
    await using cluster = await startReleased(release)
    const { workload, upgrade } = await putUnderLoad(cluster)
    await upgrade(1)
    await cluster.node(2).kill()
    await cluster.upgrade(2)
    expect(cluster.node(2).logLines()).toContainEqual(expect.objectContaining({ msg: 'journal replayed' }))
    await upgrade(3)
    await workload.stop()
    await workload.verify()
  })
}

test('a cluster of 0.5 is upgraded node by node under load, and frees the disk of deleted topics throughout', {
  timeout: 300_000,
  tags: 'long',
}, async () => {
  await using cluster = await startReleased('0.5')
  const { workload, upgrade } = await putUnderLoad(cluster)
  const names = ['old-1', 'old-2', 'old-3']
  const topics = names.map((name) => ({ name, numPartitions: 1, replicationFactor: 3, assignments: [], configs: [] }))
  await cluster.with(1, (client) => client.request(apis.CreateTopics, 7, { topics, timeoutMs: 30_000 }))
  await cluster.untilInSync(names)
  const records = [{ key: null, value: Buffer.from('tea'), timestamp: Date.now() }]
  for (const name of names) {
    const leaderId = (await cluster.partitions(1, name))[0]!.leader
    await expect
      .poll(() => cluster.with(leaderId, (client) => produceBatch(client, name, 0, { records })), patient)
      .toBeDefined()
  }
  const directories = (pattern: string) => globSync(`*/${pattern}`, { cwd: cluster.folder })
  expect(directories('old-*')).toHaveLength(9)
  const remove = (name: string) =>
    cluster.with(1, (client) => client.request(apis.DeleteTopics, 5, { topicNames: [name], timeoutMs: 30_000 }))

  for (const id of [1, 2]) {
    await upgrade(id)
    await remove(`old-${id}`)
    await expect.poll(() => directories(`old-${id}-*`), patient).toEqual([])
  }
  await upgrade(3)
  await cluster.node(3).stop()
  await remove('old-3')
  await cluster.launch(3).whenServing()
  await expect.poll(() => directories('old-*'), patient).toEqual([])
  await workload.untilAllProgress()
  await workload.stop()
  await workload.verify()
  expect(directories('*-stray')).toEqual([])
})

test('a cluster of 0.3 is upgraded node by node under load, and gets over a hung old node on the way', {
  timeout: 300_000,
  tags: 'long',
}, async () => {
  await using cluster = await startReleased('0.3')
  const { workload, upgrade } = await putUnderLoad(cluster)
  const raiseMetadataVersion = async () => {
    const request = { timeoutMs: 10_000, featureUpdates: [{ feature: 'metadata.version', maxVersionLevel: 5 }] }
    return (await cluster.with(1, (client) => client.request(apis.UpdateFeatures, 2, request))).errorMessage
  }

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
  'a cluster of 0.4 with a tiered topic is upgraded node by node under load',
  { timeout: 300_000, tags: 'long' },
  () => expectTieredUpgrade({}),
)
