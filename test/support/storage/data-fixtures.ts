/**
 * Data folders written by releases, in `test/fixtures/data-folders/<release>/`. `scripts/write-data-fixture.ts` adds one.
 * A fixture has the log directories `a` (with the metadata) and `b`, and `contents.json`: the answers of the release itself.
 */
import { readdirSync } from 'node:fs'
import { cp, readFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { topicStateKeys } from '../../../src/foundation/config/index.ts'
import type { KafkaClient } from '../../../src/foundation/network/index.ts'
import { apis, type BatchOptions, ErrorCode } from '../../../src/foundation/protocol/index.ts'
import { readPartition } from '../clients/kafka-connection.ts'
import { until } from '../condition.ts'
import type { BrokerProcess, BrokerProcessOptions } from '../processes/broker-process.ts'
import { RegistryClient } from '../schemas/registry.ts'
import { securityRequests } from '../security/security-requests.ts'
import { temporaryFolder } from '../temporary-folder.ts'
import { newGroupsOf } from './fixture-groups.ts'

export const dataFixturesFolder = join(import.meta.dirname, '../../fixtures/data-folders')
export const fixtureGroup = 'billing'
const topicResource = 2
export const brokerResource = 4
/** Sources of a setting that a client made: for a topic, for one broker, for all brokers. */
const dynamicSources = [1, 2, 3]

type FixtureContents = Awaited<ReturnType<typeof contentsOf>>

export function dataFixtureNames(): string[] {
  return readdirSync(dataFixturesFolder).filter((name) => !name.startsWith('.'))
}

/** A temporary copy of a fixture. `BrokerProcess.start(fixture.options)` serves it. */
export async function copyDataFixture(name: string) {
  const folder = await temporaryFolder()
  await cp(join(dataFixturesFolder, name), folder.path, { recursive: true })
  const contents = JSON.parse(await readFile(join(folder.path, 'contents.json'), 'utf8')) as FixtureContents
  return { ...folder, contents, options: fixtureOptions(folder.path, hasSchemas(contents)) }
}

export function hasSchemas({ topics }: FixtureContents): boolean {
  return topics.some(({ name }) => name === '_schemas')
}

export function fixtureOptions(path: string, hasRegistry = false): BrokerProcessOptions {
  const config = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS;User:app',
    'offsets.topic.num.partitions': 1,
    'offsets.retention.minutes': 2 ** 31 - 1,
    'share.coordinator.state.topic.num.partitions': 1,
    'group.consumer.session.timeout.ms': 3_600_000,
    'group.share.session.timeout.ms': 3_600_000,
    ...(hasRegistry && { 'schema.registry.listeners': 'http://127.0.0.1:0' }),
    'log.message.timestamp.after.max.ms': Number.MAX_SAFE_INTEGER,
  }
  return { folder: `${join(path, 'a')},${join(path, 'b')}`, config }
}

/** A client of the registry of a broker that was started with one. `auth` is `user:password`. */
export async function registryOf(broker: BrokerProcess, auth?: string): Promise<RegistryClient> {
  const url = () => broker.logLines().findLast((line) => line.schemaRegistry !== undefined)?.schemaRegistry
  await until(() => url() !== undefined, 'the registry has an address')
  return new RegistryClient(String(url()), { auth })
}

/** A batch of `key=value` records. They are dated 2100, so that neither they nor their producer expire. */
export function fixtureBatch(...pairs: string[]): BatchOptions {
  const records = pairs.map((pair) => {
    const [key = '', value = ''] = pair.split('=')
    return { timestamp: Date.UTC(2100, 0), key: Buffer.from(key), value: Buffer.from(value) }
  })
  return { records }
}

/** The stored state that a client can see, as plain JSON. */
export async function contentsOf(client: KafkaClient) {
  const metadata = await client.request(apis.Metadata, 12, { topics: null })
  const topics = []
  for (const { name, topicId, partitions } of metadata.topics.toSorted((a, b) => (a.name! < b.name! ? -1 : 1))) {
    if (name === null || name === '__consumer_offsets' || name === '__share_group_state') continue
    topics.push({
      name,
      topicId,
      settings: await settingsOf(client, topicResource, name),
      partitions: await Promise.all(partitions.map((_, partition) => partitionOf(client, name, partition))),
    })
  }
  const settings = await settingsOf(client, brokerResource, '')
  const groupOffsets = await groupOffsetsOf(client)
  return {
    clusterId: metadata.clusterId,
    settings,
    topics,
    groupOffsets,
    ...(await securityOf(client)),
    ...(await newGroupsOf(client)),
  }
}

/** Empty lists are left out, as in fixtures of releases without security. */
async function securityOf(client: KafkaClient): Promise<{ users?: unknown[]; acls?: unknown[]; quotas?: unknown[] }> {
  const lists = {
    users: (await client.request(apis.DescribeUserScramCredentials, 0, { users: null })).results,
    acls: (await client.request(apis.DescribeAcls, 3, securityRequests.DescribeAcls)).resources,
    quotas: (await client.request(apis.DescribeClientQuotas, 1, securityRequests.DescribeClientQuotas)).entries,
  }
  return Object.fromEntries(Object.entries(lists).filter(([, list]) => list?.length))
}

export async function partitionOf(client: KafkaClient, topic: string, partition: number) {
  const listed = await client.request(apis.ListOffsets, 5, {
    replicaId: -1,
    topics: [{ name: topic, partitions: [{ partitionIndex: partition, timestamp: -2n }] }],
  })
  const logStartOffset = listed.topics[0]!.partitions[0]!.offset
  const { results } = await client.request(apis.DescribeLogDirs, 2, { topics: [{ topic, partitions: [partition] }] })
  const homes = results.filter(({ topics }) => topics.some(({ partitions }) => partitions.length > 0))
  // The leader of a schedule topic stores a new epoch of its transactional id at every start.
  const batches = (await readPartition(client, topic, partition, logStartOffset)).filter(
    ({ records }) => !records.some(({ key }) => `${key}`.includes('__schedule-')),
  )
  const topics = [{ topic, partitions: [{ partition, fetchOffset: logStartOffset, partitionMaxBytes: 1 << 20 }] }]
  const fetched = await client.request(apis.Fetch, 11, { maxWaitMs: 0, minBytes: 0, isolationLevel: 1, topics })
  const aborted = fetched.responses[0]?.partitions[0]?.abortedTransactions ?? []
  return {
    ...(aborted.length > 0 ? { aborted } : {}),
    directory: homes.map(({ logDir }) => basename(logDir)).join(),
    logStartOffset,
    batches: batches.map(({ producerId, records }) => ({
      producerId,
      records: records.map(({ offset, key, value }) => `${offset} ${key}=${value}`),
    })),
  }
}

async function settingsOf(client: KafkaClient, resourceType: number, resourceName: string) {
  const describe = async (configurationKeys: readonly string[] | null) => {
    const resources = [{ resourceType, resourceName, configurationKeys }]
    return (await client.request(apis.DescribeConfigs, 4, { resources })).results[0]!.configs
  }
  // After a finished move, a topic shows its state only to a request that names the keys.
  const set = [...(await describe(null)), ...(await describe(topicStateKeys))].filter(({ configSource }) =>
    dynamicSources.includes(configSource),
  )
  return Object.fromEntries(set.map(({ name, value }) => [name, value]))
}

export async function groupOffsetsOf(client: KafkaClient): Promise<string[]> {
  const fetch = () => client.request(apis.OffsetFetch, 7, { groupId: fixtureGroup, topics: null })
  await until(async () => (await fetch()).errorCode === ErrorCode.NONE, 'the group is loaded')
  const offsets = (await fetch()).topics.flatMap(({ name, partitions }) =>
    partitions.map((each) => `${name}-${each.partitionIndex} ${each.committedOffset} ${each.metadata}`),
  )
  return offsets.sort()
}
