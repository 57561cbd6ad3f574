/** Whatever a node accepts must stay readable: by expiry, listings, consumers, compaction, a backup and the next start. */
import { expect, test } from 'vitest'
import { loadShareParts } from '../../../../../src/broker/coordinators/share/share-service.ts'
import { Cluster, describeGroup, listGroups } from '../../../../../src/client/engine/index.ts'
import type { KafkaClient } from '../../../../../src/foundation/network/index.ts'
import { walkTask } from '../../../../../src/foundation/protocol/compression/compressed-walk.ts'
import {
  apis,
  BatchView,
  maxUnpackedBytes,
  openRecordBytes,
  readRecords,
} from '../../../../../src/foundation/protocol/index.ts'
import { Backup, verifyBackup } from '../../../../../src/operations/backup/index.ts'
import { produceBatch } from '../../../../support/clients/producing.ts'
import { scaled } from '../../../../support/scale.ts'
import { seedsOf, seriesLength } from '../../../../support/seeds.ts'
import { faultyStore } from '../../../operations/copies/faulty-store.ts'
import { HandRunCluster } from '../../../simulator/cluster/hand-run-cluster.ts'
import { sharedTopic } from './conversations.ts'
import { errorsIn, Sender } from './sender.ts'

// Virtual time would pass while the module loads.
await loadShareParts()

const checkMs = 10_000
const settings = [
  ...['offsets.topic', 'transaction.state.log', 'share.coordinator.state.topic'].flatMap((topic) => [
    `${topic}.num.partitions=1`,
    `${topic}.replication.factor=1`,
  ]),
  ...[
    'offsets.retention.check',
    'log.retention.check',
    'producer.id.expiration.check',
    'transaction.remove.expired.transaction.cleanup',
  ].map((name) => `${name}.interval.ms=${checkMs}`),
  `log.cleaner.backoff.ms=${checkMs}`,
  'log.cleaner.min.cleanable.ratio=0',
  'log.cleanup.policy=compact',
  'transaction.state.log.min.isr=1',
  'share.coordinator.state.topic.min.isr=1',
  'group.initial.rebalance.delay.ms=0',
  'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users=User:ANONYMOUS',
]
const yearMs = 365 * 86_400_000

test.each(seedsOf(scaled(seriesLength(1, 3))))('a node stays usable after boundary values, seed %i', async (seed) => {
  const cluster = await HandRunCluster.start({ brokerIds: [1], settings, seed })
  const { simulation } = cluster
  const { platform } = simulation.host('client')
  const { topics } = await cluster.withClient(1, async (client) => {
    const metadata = await client.request(apis.Metadata, 12, {
      topics: [{ name: sharedTopic }],
      allowAutoTopicCreation: true,
    })
    for (const keyType of [0, 1]) await client.request(apis.FindCoordinator, 3, { key: 'any', keyType })
    await write(client, platform.clock.now(), 'first')
    return metadata
  })
  // A sweep may begin to write without end in any step.
  simulation.checkAfterEachEvent(() => {
    const sizeBytes = cluster.node(1) && cluster.parts.logs.get('__consumer_offsets', 0)?.sizeBytes
    if ((sizeBytes ?? 0) > 64 * 2 ** 20) throw new Error('The node writes to __consumer_offsets without end')
  })
  await simulation.run(new Sender(platform, topics[0]!.topicId).send(seriesLength(1, 3)))
  // The batches are still in the active segment, as the leader stored them.
  for (const { bytes, codecId } of await cluster.withClient(1, readBatches)) {
    const limits = { maxBytes: maxUnpackedBytes, maxRecordBytes: maxUnpackedBytes }
    if (codecId !== 0)
      expect(walkTask.run({ bytes: new Uint8Array(bytes), limits })).toMatchObject({ ok: true, flaw: undefined })
  }
  await expectListings(cluster)
  await expectBackup(cluster)
  await expectIdle(cluster)

  // A single node believes its clock at a start, so every retention and expiry has passed.
  cluster.kill([1])
  for (const host of [cluster.host(1), simulation.host('client')]) host.jumpClock(yearMs)
  await cluster.serve([1])
  await cluster.withClient(1, (client) => write(client, platform.clock.now(), 'last'))
  await expectIdle(cluster)
  await expectListings(cluster)
  await cluster.withClient(1, expectExpired)
  const keys = (await cluster.withClient(1, readBatches))
    .filter(({ isControl }) => !isControl)
    .flatMap((batch) => Array.from(readRecords(batch, openRecordBytes(batch, maxUnpackedBytes)), ({ key }) => `${key}`))
  expect(keys.toSorted(), 'the keys after compaction').toEqual(['first', 'key', 'last'])

  await cluster.stop([1])
  await cluster.serve([1])
  await expectListings(cluster)
  expect(
    cluster.lines.filter(({ level, message }) => level === 'error' || (/compact/.test(message) && level === 'warn')),
  ).toEqual([])
})

function write(client: KafkaClient, timestamp: number, key: string): Promise<number> {
  return produceBatch(client, sharedTopic, 0, {
    records: [{ timestamp, key: Buffer.from(key), value: Buffer.from('value') }],
  })
}

/** Once sessions and transactions have timed out and the sweeps have run, the node writes nothing. */
async function expectIdle({ simulation, parts }: HandRunCluster): Promise<void> {
  const logs = [...parts.coordination.image.topics.all()].flatMap(({ name, partitions }) =>
    partitions.map(({ partition }) => parts.logs.get(name, partition)!),
  )
  const ends = () => logs.reduce((sum, log) => sum + log.logEndOffset, parts.coordination.image.index)
  // Endless work may take no virtual time.
  const [endMs, maxEvents] = [simulation.nowMs + 9 * checkMs, simulation.eventCount + 40_000]
  await simulation.runUntil(() => simulation.nowMs >= endMs || simulation.eventCount > maxEvents, {
    maxVirtualMs: endMs,
  })
  expect(simulation.nowMs, 'the node falls idle').toBeGreaterThanOrEqual(endMs)
  const before = ends()
  await simulation.runFor(2 * checkMs)
  expect(ends() - before, 'records that the idle node wrote').toBe(0)
  const hanging = logs.filter((log) => log.lastStableOffset < log.highWatermark)
  expect(
    hanging.map(({ topic }) => [topic, parts.coordination.image.configs.of('topic', topic)]),
    'open transactions',
  ).toEqual([])
}

async function expectListings(cluster: HandRunCluster): Promise<void> {
  await cluster.withClient(1, async (client) => {
    const ask: KafkaClient['request'] = async (api, version, body) => {
      const response = await client.request(api, version, body)
      expect(errorsIn(response), api.name).toEqual([])
      return response
    }
    const { topics } = await ask(apis.Metadata, 12, { topics: null })
    await ask(apis.DescribeProducers, 0, { topics: topics.map(({ name }) => ({ name: name!, partitionIndexes: [0] })) })
    await ask(apis.DescribeLogDirs, 4, { topics: null })
    await ask(apis.DescribeUserScramCredentials, 0, { users: null })
    await ask(apis.DescribeClientQuotas, 1, { components: [], strict: false })
    const anyName = { resourceNameFilter: null, principalFilter: null, hostFilter: null }
    await ask(apis.DescribeAcls, 3, {
      ...anyName,
      resourceTypeFilter: 1,
      patternTypeFilter: 1,
      operation: 1,
      permissionType: 1,
    })
    const { transactionStates } = await ask(apis.ListTransactions, 0, { stateFilters: [], producerIdFilters: [] })
    await ask(apis.DescribeTransactions, 0, { transactionalIds: transactionStates.map((each) => each.transactionalId) })
    const { configResources } = await ask(apis.ListConfigResources, 1, { resourceTypes: [] })
    const resources = configResources.map((each) => ({ ...each, configurationKeys: null }))
    const { results } = await ask(apis.DescribeConfigs, 4, { resources, includeSynonyms: true })
    const cut = results.flatMap(({ configs }) => configs).filter(({ value }) => value?.includes('(cut from'))
    expect(
      cut.map(({ name }) => name),
      'settings that no response can hold',
    ).toEqual([])
  })
  await withCluster(cluster, async (client) => {
    for (const { groupId } of await listGroups(client)) await describeGroup(client, groupId)
  })
}

function expectBackup(cluster: HandRunCluster): Promise<void> {
  return withCluster(cluster, async (source) => {
    const store = faultyStore(new Map(), cluster.simulation.host('client').platform, () => false)
    const backup = await Backup.open({ source, store, topics: [], keepMs: yearMs, onNotice: () => undefined })
    expect((await backup.once()).topics).toContain(sharedTopic)
    expect(await verifyBackup({ store, topics: [] }, source.platform.timers)).toMatchObject({
      problems: [],
      isNewestIntact: true,
    })
  })
}

/** Share groups never expire. A group that never had members may have asked for a retention of ages. */
async function expectExpired(client: KafkaClient): Promise<void> {
  const { groups } = await client.request(apis.ListGroups, 5, { typesFilter: ['classic', 'consumer'] })
  const empty = groups.filter(({ groupState, protocolType }) => groupState === 'Empty' && protocolType !== '')
  expect(
    empty.map(({ groupId }) => groupId.slice(0, 20)),
    'groups that have not expired',
  ).toEqual([])
  const { transactionStates } = await client.request(apis.ListTransactions, 0, {
    stateFilters: [],
    producerIdFilters: [],
  })
  expect(transactionStates.length, 'transactional ids that have not expired').toBe(0)
}

async function readBatches(client: KafkaClient): Promise<BatchView[]> {
  const batches: BatchView[] = []
  for (let fetchOffset = 0; ;) {
    const topics = [{ topic: sharedTopic, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1 }] }]
    const { responses } = await client.request(apis.Fetch, 12, { maxWaitMs: 0, minBytes: 0, topics })
    const { records } = responses[0]!.partitions[0]!
    if (!records?.length) return batches
    const batch = new BatchView(records)
    batches.push(batch)
    fetchOffset = batch.lastOffset + 1
  }
}

async function withCluster({ simulation }: HandRunCluster, use: (client: Cluster) => Promise<void>): Promise<void> {
  const { platform } = simulation.host('client')
  const client = await simulation.run(Cluster.connect({ platform, bootstrapServers: 'n1:9092', timeoutMs: 30_000 }))
  await simulation.run(use(client).finally(() => client.close()))
}
