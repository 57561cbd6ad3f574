/** Requests that each add one unit of some state to a broker. `id` makes the names differ. They resolve with the error code. */
import { createHash } from 'node:crypto'
import type { KafkaClient } from '../../../src/foundation/network/index.ts'
import { apis, buildBatch, ErrorCode } from '../../../src/foundation/protocol/index.ts'
import { until } from '../condition.ts'
import { creationOf, quotaEntry } from '../security/acls.ts'

type Client = Pick<KafkaClient, 'request'>

/** The topic that the makers read and write. It needs six partitions. */
export const stateTopic = 'orders'
const longSessionMs = 1_800_000

export function range(count: number, first = 0): number[] {
  return Array.from({ length: count }, (_, i) => first + i)
}

/** Like the names that applications make up for each run. */
export function randomName(id: number): string {
  return `app-${createHash('md5').update(String(id)).digest('hex')}`
}

/** Calls `make` with 0 to `count - 1`, `width` calls at a time. */
export async function makeMany(count: number, width: number, make: (id: number) => Promise<unknown>): Promise<void> {
  let next = 0
  await Promise.all(
    range(width).map(async () => {
      while (next < count) await make(next++)
    }),
  )
}

const notYet: readonly number[] = [
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.CONCURRENT_TRANSACTIONS,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
]

/** Repeats a maker while its coordinator or leader is not ready, and throws for any other error. */
export async function surely(make: () => Promise<number>): Promise<void> {
  let errorCode = 0
  await until(async () => {
    errorCode = await make()
    return !notYet.includes(errorCode)
  }, 'the broker takes the request')
  if (errorCode !== ErrorCode.NONE) throw new Error(`Error ${errorCode}`)
}

/** Creates the internal topics of groups and transactions. */
export async function findCoordinators(client: Client): Promise<void> {
  for (const keyType of [0, 1]) {
    await surely(async () => (await client.request(apis.FindCoordinator, 3, { key: 'any', keyType })).errorCode)
  }
}

export async function createTopics(client: Client, names: readonly string[], numPartitions = 1): Promise<number> {
  const topics = names.map((name) => ({ name, numPartitions, replicationFactor: -1, assignments: [], configs: [] }))
  return firstError((await client.request(apis.CreateTopics, 7, { topics, timeoutMs: 60_000 })).topics)
}

export async function commit(client: Client, groupId: string, partitionCount = 1, metadata = '', topic = stateTopic) {
  const partitions = range(partitionCount).map((partitionIndex) => ({
    partitionIndex,
    committedOffset: 123_456,
    committedMetadata: metadata,
  }))
  const body = { groupId, memberId: '', topics: [{ name: topic, partitions }] }
  return firstError((await client.request(apis.OffsetCommit, 8, body)).topics[0]!.partitions)
}

/** A classic group with one member, which has its assignment. */
export async function joinClassic(client: Client, groupId: string): Promise<number> {
  const protocols = [{ name: 'range', metadata: Buffer.alloc(30) }]
  const timeouts = { sessionTimeoutMs: longSessionMs, rebalanceTimeoutMs: 60_000 }
  const body = { groupId, ...timeouts, memberId: '', protocolType: 'consumer', protocols }
  const { errorCode, memberId, generationId } = await client.request(apis.JoinGroup, 3, body)
  if (errorCode !== ErrorCode.NONE) return errorCode
  const assignments = [{ memberId, assignment: Buffer.alloc(40) }]
  return (await client.request(apis.SyncGroup, 3, { groupId, generationId, memberId, assignments })).errorCode
}

export async function joinConsumer(client: Client, groupId: string, memberId = 'GlkQn2BXTxC7Jm9aWq3c5w') {
  const join = { memberEpoch: 0, rebalanceTimeoutMs: 60_000, subscribedTopicNames: [stateTopic], topicPartitions: [] }
  return (await client.request(apis.ConsumerGroupHeartbeat, 1, { groupId, memberId, ...join })).errorCode
}

export async function joinShare(client: Client, groupId: string): Promise<number> {
  const body = { groupId, memberId: 'GlkQn2BXTxC7Jm9aWq3c5w', memberEpoch: 0, subscribedTopicNames: [stateTopic] }
  return (await client.request(apis.ShareGroupHeartbeat, 1, body)).errorCode
}

/** Five ACLs for each topic and its user. */
export async function createAcls(client: Client, ids: readonly number[]): Promise<number> {
  const operations = ['read', 'write', 'create', 'describe', 'describeConfigs']
  const creations = ids.map((id) => {
    const team = Math.floor(id / 5)
    return creationOf(`allow app-${team} ${operations[id % 5]} topic team-topic-${team}`)
  })
  return firstError((await client.request(apis.CreateAcls, 3, { creations })).results)
}

/** A null rate removes them. */
export async function setQuotas(client: Client, names: readonly string[], rate: number | null = 1e6): Promise<number> {
  const entries = names.map((user) => quotaEntry({ user }, { producer_byte_rate: rate }))
  return firstError((await client.request(apis.AlterClientQuotas, 1, { entries, validateOnly: false })).entries)
}

export async function createUsers(client: Client, names: readonly string[]): Promise<number> {
  const secret = { mechanism: 1, iterations: 4096, salt: Buffer.alloc(16, 1), saltedPassword: Buffer.alloc(32, 2) }
  const body = { deletions: [], upsertions: names.map((name) => ({ name, ...secret })) }
  return firstError((await client.request(apis.AlterUserScramCredentials, 0, body)).results)
}

export async function setGroupSettings(client: Client, names: readonly string[], isRemoval = false): Promise<number> {
  const configs = [{ name: 'share.auto.offset.reset', configOperation: Number(isRemoval), value: 'earliest' }]
  const resources = names.map((resourceName) => ({ resourceType: 32, resourceName, configs }))
  const { responses } = await client.request(apis.IncrementalAlterConfigs, 1, { resources, validateOnly: false })
  return firstError(responses)
}

export async function initTransactional(client: Client, transactionalId: string): Promise<number> {
  return (await client.request(apis.InitProducerId, 4, { transactionalId, transactionTimeoutMs: 60_000 })).errorCode
}

/** The only record of a new producer. Its id is made up, which a partition cannot tell. */
export function produceOnce(
  client: Client,
  id: number,
  topicPartition: { topic: string; partition: number },
  timestamp: number,
) {
  return produceToEach(client, id, [topicPartition.partition], timestamp, topicPartition.topic)
}

/** As `produceOnce`, in each of the partitions. */
export async function produceToEach(
  client: Client,
  id: number,
  partitions: readonly number[],
  timestamp: number,
  topic = stateTopic,
): Promise<number> {
  const producer = { producerId: 1e9 + id, producerEpoch: 0, baseSequence: 0 }
  const records = buildBatch({ ...producer, records: [{ timestamp, value: Buffer.from('a small event') }] })
  const topicData = [{ name: topic, partitionData: partitions.map((index) => ({ index, records })) }]
  const { responses } = await client.request(apis.Produce, 9, { acks: -1, timeoutMs: 30_000, topicData })
  return firstError(responses[0]!.partitionResponses)
}

/** An Avro schema that differs for each id, with about `length` characters. */
export function schemaOf(id: number, length: number): { readonly schema: string } {
  return { schema: JSON.stringify({ type: 'record', name: `Event${id}`, doc: 'x'.repeat(length - 60), fields: [] }) }
}

function firstError(results: readonly { readonly errorCode: number }[]): number {
  return results.find(({ errorCode }) => errorCode !== ErrorCode.NONE)?.errorCode ?? ErrorCode.NONE
}
