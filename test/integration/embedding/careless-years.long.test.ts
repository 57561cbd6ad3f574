/**
 * A script takes a fresh group, producer, transactional id and client id each minute. That is harmless on Kafka, so it must be
 * harmless here, although offsets stay for a year.
 */
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { KafkaClient } from '../../../src/foundation/network/index.ts'
import { createRealPlatform } from '../../../src/foundation/platform/index.ts'
import { memoryLimitsFor } from '../../../src/foundation/platform/memory-limits.ts'
import {
  apis,
  buildBatch,
  ConsumerProtocolSubscription,
  ErrorCode,
  encodeVersioned,
} from '../../../src/foundation/protocol/index.ts'
import { type BrokerLogger, startBroker, startCluster } from '../../../src/index.ts'
import { readPartition } from '../../support/clients/kafka-connection.ts'
import * as make from '../../support/clients/state-makers.ts'
import { until } from '../../support/condition.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

const { randomName, range, stateTopic, surely } = make
const dayMs = 86_400_000
const offsetsTopic = '__consumer_offsets'
const offsetsPartitions = range(50)
const endDays = 7 * Number(process.env.ROOKERY_AGING_WEEKS ?? 105)
const heapBytes = 2 ** 20 * Number(process.env.ROOKERY_AGING_HEAP_MB ?? 256)
const budgetOf = (bytes: number) => memoryLimitsFor(bytes, 2 * bytes).threadBytes
/** A smaller heap gets fewer runs in proportion. */
const runsPerDay = Math.round((1440 * budgetOf(heapBytes)) / budgetOf(256 * 2 ** 20))
const metadata = encodeVersioned(ConsumerProtocolSubscription, 0, { topics: [stateTopic], userData: null })

/** The defaults, but for the memory, syncs, and intervals: each check is a stop of the manual clock. */
const config = {
  'node.memory.bytes': 2 * heapBytes,
  'log.flush.interval.messages': 1_000_000,
  'group.initial.rebalance.delay.ms': 0,
  'offsets.topic.num.partitions': offsetsPartitions.length,
  'log.retention.check.interval.ms': dayMs,
  'offsets.retention.check.interval.ms': dayMs,
  'producer.id.expiration.check.interval.ms': dayMs,
  'transaction.remove.expired.transaction.cleanup.interval.ms': dayMs,
  'log.segment.delete.delay.ms': 0,
}

/** The connection sends each request with the client id that `clientId` returns then. */
function connect(address: string, clientId: () => string): Promise<KafkaClient> {
  const [host = '', port] = address.split(':')
  return KafkaClient.connect({
    platform: createRealPlatform(),
    host,
    port: Number(port),
    timeoutMs: 120_000,
    get clientId() {
      return clientId()
    },
  })
}

/** One member joins, commits six partitions and leaves. */
async function runGroup(client: KafkaClient, groupId: string, offset: number): Promise<number> {
  const protocol = { protocolType: 'consumer', protocols: [{ name: 'range', metadata }] }
  const join = { groupId, memberId: '', sessionTimeoutMs: 30_000, rebalanceTimeoutMs: 30_000, ...protocol }
  const { errorCode, memberId, generationId } = await client.request(apis.JoinGroup, 3, join)
  if (errorCode !== ErrorCode.NONE) return errorCode
  await client.request(apis.SyncGroup, 3, { groupId, generationId, memberId, assignments: [] })
  const partitions = range(6).map((partitionIndex) => ({ partitionIndex, committedOffset: offset }))
  const commit = { groupId, memberId, generationIdOrMemberEpoch: generationId }
  const { topics } = await client.request(apis.OffsetCommit, 8, {
    ...commit,
    topics: [{ name: stateTopic, partitions: partitions.map((each) => ({ ...each, committedMetadata: '' })) }],
  })
  await client.request(apis.LeaveGroup, 2, { groupId, memberId })
  return topics[0]!.partitions[0]!.errorCode
}

async function offsetOf(client: KafkaClient, groupId: string): Promise<number | undefined> {
  const topics = [{ name: stateTopic, partitionIndexes: [0] }]
  return (await client.request(apis.OffsetFetch, 7, { groupId, topics })).topics[0]?.partitions[0]?.committedOffset
}

/** Undefined while a partition is being loaded. */
async function groupCountOf(client: KafkaClient): Promise<number | undefined> {
  const { errorCode, groups } = await client.request(apis.ListGroups, 4, { statesFilter: [] })
  return errorCode === ErrorCode.NONE ? groups.length : undefined
}

function liveHeapBytes(): number {
  setFlagsFromString('--expose-gc')
  runInNewContext('gc')()
  return process.memoryUsage().heapUsed
}

test('two careless years harm no other application, and one of three nodes can then load all groups', {
  timeout: 7_200_000,
}, async ({ annotate }) => {
  await using folder = await temporaryFolder()
  const errors: string[] = []
  let expiredCount = 0
  const logger: BrokerLogger = {
    child: () => logger,
    debug: () => undefined,
    info: ({ oneOff }, message) => {
      if (message === 'idle groups expire early') expiredCount += Number(oneOff)
    },
    warn: () => undefined,
    error: (_fields, message) => void errors.push(message),
  }
  // The years end today, so that the cluster, which has the real clock, finds the groups as old as the node left them.
  const clock = { startAt: Date.now() - endDays * dayMs }
  await using broker = await startBroker({ storage: folder.path, topics: [`${stateTopic}:6`], config, logger, clock })
  const shop = await connect(broker.bootstrapServers, () => 'shop')
  const clientIds = range(32).map(() => '')
  const scripts = await Promise.all(clientIds.map((_, i) => connect(broker.bootstrapServers, () => clientIds[i]!)))
  await make.findCoordinators(shop)
  let monthlyOffset = -1
  // Until its second run, the monthly job counts as one-off. Those last about 34 days, but a small heap's vary by more than 4.
  if (runsPerDay < 1440) await surely(() => runGroup(shop, 'monthly', monthlyOffset))
  for (let day = 0; day < endDays; day++) {
    const nowMs = broker.clock.now()
    const produce = (client: KafkaClient, id: number, topic = stateTopic) =>
      surely(() => make.produceOnce(client, id, { topic, partition: 0 }, nowMs))
    const ids = range(runsPerDay, day * runsPerDay).values()
    const runScripts = async (client: KafkaClient, i: number) => {
      for (const id of ids) {
        clientIds[i] = randomName(id)
        await surely(() => runGroup(client, randomName(id), 1))
        await surely(() => make.initTransactional(client, randomName(id)))
        await produce(client, id)
      }
    }
    await Promise.all(scripts.map(runScripts))

    await surely(() => make.createTopics(shop, [`day-${day}`]))
    await produce(shop, 1e8 + day, `day-${day}`)
    await surely(() => runGroup(shop, `shop-${day}`, 1))
    await shop.request(apis.DeleteTopics, 5, { topicNames: [`day-${day}`], timeoutMs: 60_000 })
    if (day % 30 === 0) {
      expect(await offsetOf(shop, 'monthly'), `the monthly job on day ${day}`).toBe(monthlyOffset)
      monthlyOffset = day
      await surely(() => runGroup(shop, 'monthly', day))
    }
    await broker.clock.advance(dayMs)
  }
  const figures = { runsPerDay, groupCount: await groupCountOf(shop), expiredCount, liveHeapBytes: liveHeapBytes() }
  await annotate(JSON.stringify(figures))
  expect(expiredCount).toBeGreaterThan(0)
  // The heap also has the clients and the test runner.
  expect(figures.liveHeapBytes).toBeLessThan(256 * 2 ** 20)

  // The worst election: node 1 leads every partition.
  await using cluster = await startCluster({ nodes: 3, topics: [`${stateTopic}:6`], config, logger })
  const openFirst = () => connect(`127.0.0.1:${cluster.node(1).port}`, () => '__admin_client')
  const admin = await openFirst()
  const assignments = offsetsPartitions.map((partitionIndex) => ({ partitionIndex, brokerIds: [1, 2, 3] }))
  const topics = [{ name: offsetsTopic, numPartitions: -1, replicationFactor: -1, assignments, configs: [] }]
  await admin.request(apis.CreateTopics, 7, { topics, timeoutMs: 60_000 })
  await cluster.waitForInSync({ timeoutMs: 120_000 })
  for (const index of offsetsPartitions) {
    const stored = (await readPartition(shop, offsetsTopic, index)).flatMap(({ records }) => records)
    for (let at = 0; at < stored.length; at += 2000) {
      const some = stored.slice(at, at + 2000).map(({ key, value }) => ({ key, value, timestamp: Date.now() }))
      const topicData = [{ name: offsetsTopic, partitionData: [{ index, records: buildBatch({ records: some }) }] }]
      await surely(async () => {
        const { responses } = await admin.request(apis.Produce, 9, { acks: -1, timeoutMs: 60_000, topicData })
        return responses[0]!.partitionResponses[0]!.errorCode
      })
    }
  }
  for (const client of [admin, shop, ...scripts]) client.close()
  await Promise.all(cluster.nodes.map((node) => node.stop()))
  await Promise.all(cluster.nodes.map((node) => node.start()))
  await cluster.waitForInSync({ timeoutMs: 120_000 })
  const first = await openFirst()
  const hasAll = async () => {
    await first.request(apis.ElectLeaders, 2, { electionType: 0, topicPartitions: null, timeoutMs: 60_000 })
    return (await groupCountOf(first)) === figures.groupCount
  }
  await until(hasAll, 'node 1 has loaded all groups', 300_000, 1000)
  expect(await offsetOf(first, 'monthly')).toBe(monthlyOffset)
  await surely(() => runGroup(first, 'newcomer', 1))
  first.close()
  expect(errors).toEqual([])
})
