/**
 * Runs a checkout of Rookery, fills it, and keeps its data folder as a fixture that every later version must open.
 *
 *     node scripts/write-data-fixture.ts CHECKOUT NAME [--journal]
 *
 * With `--journal` the node is killed, and the last records of the topic `events` are only in the journal.
 */
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { cp, glob, truncate, writeFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import type { KafkaClient } from '../src/foundation/network/index.ts'
import { apis, buildBatch, ErrorCode } from '../src/foundation/protocol/index.ts'
import { connect } from '../test/support/clients/kafka-connection.ts'
import { initProducerId, produceBatch } from '../test/support/clients/producing.ts'
import { until } from '../test/support/condition.ts'
import { joinAndLeave } from '../test/support/groups/join-and-leave.ts'
import { BrokerProcess } from '../test/support/processes/broker-process.ts'
import { avroRecord } from '../test/support/schemas/registry.ts'
import { setPassword } from '../test/support/security/logins.ts'
import { securityRequests } from '../test/support/security/security-requests.ts'
import {
  brokerResource,
  contentsOf,
  dataFixtureNames,
  dataFixturesFolder,
  fixtureBatch,
  fixtureGroup,
  fixtureOptions,
  groupOffsetsOf,
  partitionOf,
  registryOf,
} from '../test/support/storage/data-fixtures.ts'
import { writeNewGroups } from '../test/support/storage/fixture-groups.ts'
import { temporaryFolder } from '../test/support/temporary-folder.ts'

const [checkout, name, option] = process.argv.slice(2)
if (
  checkout === undefined ||
  name === undefined ||
  (option ?? '--journal') !== '--journal' ||
  dataFixtureNames().includes(name)
) {
  console.error('Usage: node scripts/write-data-fixture.ts CHECKOUT NAME [--journal], with a NAME that no fixture has')
  process.exit(2)
}
await write(resolve(checkout), join(dataFixturesFolder, name))

async function write(checkout: string, target: string): Promise<void> {
  await using folder = await temporaryFolder()
  // The registry and the new groups came with the same release.
  const hasNewGroups = hasSource('share')
  const options = fixtureOptions(folder.path, hasNewGroups)
  const config = { ...options.config, 'log.cleaner.backoff.ms': 50 }
  await using broker = await BrokerProcess.start({ ...options, config, checkout })
  const client = await connect(broker.bootstrapServers)
  await writeOrders(client)
  await writeCompacted(client)
  await commitOffsets(client)
  await moveOrders(client, folder.path)
  // A release without transactions lets a client create this topic, but not write to it.
  await createTopic(client, '__transaction_state', 3, {})
  await maybeWriteTransactions(client)
  await writeSecurity(client)
  if (hasNewGroups) {
    await writeNewGroups(client)
    await (await registryOf(broker)).register('orders-value', avroRecord('order'))
  }
  if (hasSource('config/topic-state.ts')) await writeMovedTopics(client)
  if (existsSync(join(checkout, 'src/broker/coordinators/group/topic-start.ts'))) await writeGroupStarts(client)
  const configs = [{ name: 'message.max.bytes', configOperation: 0, value: '2000000' }]
  const resources = [{ resourceType: brokerResource, resourceName: '', configs }]
  await client.request(apis.IncrementalAlterConfigs, 1, { resources, validateOnly: false })
  if (option !== undefined) await writeEvents(client)
  await writeFile(join(folder.path, 'contents.json'), `${JSON.stringify(await contentsOf(client), null, 2)}\n`)
  client.close()
  if (option === undefined) assert.equal((await broker.stop()).exitCode, 0)
  else await losePower(broker, folder.path)
  // LevelDB's LOG is diagnostic text.
  await cp(folder.path, target, {
    recursive: true,
    filter: (path) => !/(LOG|LOG\.old|\.deleted|\.rookery-lock|\.rookery-reserve|\/\.lock)$/.test(path),
  })
}

async function createTopic(client: KafkaClient, name: string, numPartitions: number, settings: object): Promise<void> {
  const configs = Object.entries(settings).map(([key, value]) => ({ name: key, value: String(value) }))
  const topics = [{ name, numPartitions, replicationFactor: 1, assignments: [], configs }]
  await client.request(apis.CreateTopics, 5, { topics, timeoutMs: 30_000, validateOnly: false })
}

/** Partition 0 has an idempotent producer. Partition 1 has deleted records. */
async function writeOrders(client: KafkaClient): Promise<void> {
  await createTopic(client, 'orders', 2, { 'retention.ms': -1 })
  const { producerId } = await initProducerId(client)
  for (let i = 0; i < 3; i++) {
    const batch = fixtureBatch(`order=${i}`)
    await produceBatch(client, 'orders', 0, { ...batch, producerId, producerEpoch: 0, baseSequence: i })
    await produceBatch(client, 'orders', 1, { ...batch, codec: 'gzip' })
  }
  const topics = [{ name: 'orders', partitions: [{ partitionIndex: 1, offset: 1 }] }]
  await client.request(apis.DeleteRecords, 2, { topics, timeoutMs: 30_000 })
}

async function writeCompacted(client: KafkaClient): Promise<void> {
  const settings = { 'cleanup.policy': 'compact', 'segment.ms': 1000, 'min.cleanable.dirty.ratio': 0 }
  await createTopic(client, 'prices', 1, settings)
  // Old records, which the cleaner may take. The date of the last batch closes their segment.
  for (const pair of ['tea=1', 'rice=2', 'tea=3']) {
    const records = fixtureBatch(pair).records.map((record) => ({ ...record, timestamp: Date.UTC(2020, 0) }))
    await produceBatch(client, 'prices', 0, { records })
  }
  await produceBatch(client, 'prices', 0, fixtureBatch('salt=4'))
  await until(async () => (await partitionOf(client, 'prices', 0)).batches.length === 3, 'prices is compacted')
}

/** One aborted and one committed transaction, if the checkout has transactions. */
async function maybeWriteTransactions(client: KafkaClient): Promise<void> {
  const { apiKeys } = await client.request(apis.ApiVersions, 0, {})
  if (!apiKeys.some(({ apiKey }) => apiKey === apis.EndTxn.key)) return
  const transactionalId = 'cashier'
  await createTopic(client, 'payments', 1, { 'retention.ms': -1 })
  await client.request(apis.FindCoordinator, 3, { key: transactionalId, keyType: 1 })
  for (const committed of [false, true]) {
    const { producerId, producerEpoch } = await client.request(apis.InitProducerId, 5, {
      transactionalId,
      transactionTimeoutMs: 60_000,
    })
    const records = buildBatch({
      ...fixtureBatch(`paid=${committed}`),
      producerId,
      producerEpoch,
      baseSequence: 0,
      transactional: true,
    })
    const topicData = [{ name: 'payments', partitionData: [{ index: 0, records }] }]
    await client.request(apis.Produce, 12, { transactionalId, acks: -1, timeoutMs: 30_000, topicData })
    const ended = await client.request(apis.EndTxn, 5, { transactionalId, producerId, producerEpoch, committed })
    assert.equal(ended.errorCode, ErrorCode.NONE)
  }
}

/** The state that a finished move leaves, and a schedule topic that a move has paused. */
async function writeMovedTopics(client: KafkaClient): Promise<void> {
  const source = 'MkU3OEVBNTcwNTJENDM2Qg/Yxl6I1EPSiCTyrRY02kNmw'
  const promoted = { 'mirror.source': source, 'mirror.state': 'promoted', 'mirror.promoted.offsets': 0 }
  await createTopic(client, 'moved', 1, { ...promoted, 'mirror.finished.offsets': 0, 'retention.ms': -1 })
  await produceBatch(client, 'moved', 0, fixtureBatch('moved=1'))
  const paused = { 'schedule.target': 'moved', 'schedule.paused': true, 'mirror.paused.schedule': true }
  await createTopic(client, 'moved.scheduled', 1, { ...promoted, ...paused })
}

/** One user, one ACL and one quota. */
async function writeSecurity(client: KafkaClient): Promise<void> {
  await setPassword(client, 'app', 'secret')
  await client.request(apis.CreateAcls, 3, securityRequests.CreateAcls)
  await client.request(apis.AlterClientQuotas, 1, securityRequests.AlterClientQuotas)
}

async function commitOffsets(client: KafkaClient): Promise<void> {
  const partitions = [0, 1].map((i) => ({ partitionIndex: i, committedOffset: i + 1, committedMetadata: 'note' }))
  await until(async () => {
    await client.request(apis.FindCoordinator, 3, { key: fixtureGroup })
    const topics = [{ name: 'orders', partitions }]
    const answer = await client.request(apis.OffsetCommit, 8, { groupId: fixtureGroup, memberId: '', topics })
    return answer.topics[0]?.partitions[0]?.errorCode === ErrorCode.NONE
  }, 'the offsets are committed')
}

/** The group comes to two empty topics, and commits one partition of each. The second commit has its own retention. */
async function writeGroupStarts(client: KafkaClient): Promise<void> {
  const topics = ['refunds', 'returns']
  for (const name of topics) await createTopic(client, name, 2, { 'retention.ms': -1 })
  await joinAndLeave(client, fixtureGroup, topics, async (commit) => {
    await commit('refunds', 0)
    await commit('returns', 0, Number.MAX_SAFE_INTEGER)
    const zeros = async () => (await groupOffsetsOf(client)).filter((each) => /^re.*-1 0/.test(each))
    await until(async () => (await zeros()).length === 2, 'the group has its starts')
  })
  for (const name of topics) await produceBatch(client, name, 1, fixtureBatch('first=1'))
}

async function moveOrders(client: KafkaClient, path: string): Promise<void> {
  const home = async () => (await partitionOf(client, 'orders', 0)).directory
  const target = (await home()) === 'a' ? 'b' : 'a'
  const dirs = [{ path: join(path, target), topics: [{ name: 'orders', partitions: [0] }] }]
  await client.request(apis.AlterReplicaLogDirs, 2, { dirs })
  await until(async () => (await home()) === target, 'orders-0 has moved')
}

/** The first batch syncs its segment. The others go to the journal, which is open by now. */
async function writeEvents(client: KafkaClient): Promise<void> {
  await createTopic(client, 'events', 1, { 'retention.ms': -1 })
  for (let i = 0; i < 3; i++) await produceBatch(client, 'events', 0, fixtureBatch(`event=${i}`))
}

/** Kills the node, and drops the unsynced end of `events` as a power loss would. */
async function losePower(broker: BrokerProcess, path: string): Promise<void> {
  await broker.kill()
  for await (const segment of glob(join(path, '*/events-0/*.log'))) {
    await truncate(segment, buildBatch(fixtureBatch('event=0')).length)
  }
}

/** `path` is from before 0.12, which moved the folders. That release and all later ones have everything that is asked here. */
function hasSource(path: string): boolean {
  return existsSync(join(checkout!, 'src', path)) || existsSync(join(checkout!, 'src/broker'))
}
