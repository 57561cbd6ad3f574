/** The refusals that applications meet, and one producer's way through one of them. */
import { expect } from 'vitest'
import { Cluster } from '../../../src/client/engine/index.ts'
import type { KafkaClient } from '../../../src/foundation/network/index.ts'
import { createRealPlatform } from '../../../src/foundation/platform/index.ts'
import { apis, errorName, resourceTypes } from '../../../src/foundation/protocol/index.ts'
import { connect } from '../../support/clients/kafka-connection.ts'
import { ProduceError, produceBatch } from '../../support/clients/producing.ts'
import { storedRecords } from '../../support/clients/stored-records.ts'
import { type ClusterOptions, ClusterProcesses } from '../../support/processes/cluster-processes.ts'
import { aclOf, creationOf, everyAcl, quotaEntry, standardAuthorizer } from '../../support/security/acls.ts'
import type { ClientName, Sender, SentRecord } from './senders.ts'

/**
 * Broker 2 leads every topic. Broker 3 is down, so that a topic can have too few replicas. Node 1 is the only controller: Kafka's
 * voters would have to be super users, and no ACL could then deny the clients anything.
 */
export async function startRefusingCluster(options: ClusterOptions = {}): Promise<ClusterProcesses> {
  const config = {
    ...standardAuthorizer,
    'allow.everyone.if.no.acl.found': 'true',
    'auto.create.topics.enable': 'false',
  }
  const cluster = await ClusterProcesses.start({ ...options, config, controllerCount: 1, startTimeoutMs: 90_000 })
  await cluster.node(3).stop()
  return cluster
}

/** An administrator of one topic. Partition 0 is the producer's, and partition 1 shows when a change has reached the broker. */
class Topic {
  readonly name: string
  readonly admin: KafkaClient

  constructor(name: string, admin: KafkaClient) {
    this.name = name
    this.admin = admin
  }

  async create(brokerIds = [2], cleanupPolicy = 'delete'): Promise<void> {
    const assignments = [0, 1].map((partitionIndex) => ({ partitionIndex, brokerIds }))
    const configs = Object.entries({ 'cleanup.policy': cleanupPolicy, 'min.insync.replicas': '1' }).map(
      ([name, value]) => ({ name, value }),
    )
    const topics = [{ name: this.name, numPartitions: -1, replicationFactor: -1, assignments, configs }]
    const create = async () =>
      (await this.admin.request(apis.CreateTopics, 7, { topics, timeoutMs: 30_000 })).topics[0]!
    await expect.poll(async () => errorName((await create()).errorCode)).toMatch(/NONE|TOPIC_ALREADY_EXISTS/)
    await this.untilWriteGets('NONE')
    await this.#untilProducersPartitionIsLed()
    await this.#untilEveryBrokerKnowsIt()
  }

  /** Kafka opens a topic's partitions one by one, and answers NOT_LEADER_OR_FOLLOWER for the others meanwhile. */
  async #untilProducersPartitionIsLed(): Promise<void> {
    const topics = [{ name: this.name, partitions: [{ partitionIndex: 0, timestamp: -1n }] }]
    const list = async () => (await this.admin.request(apis.ListOffsets, 5, { replicaId: -1, topics })).topics[0]!
    await expect.poll(async () => errorName((await list()).partitions[0]!.errorCode)).toBe('NONE')
  }

  /** A client may ask any broker, and one that lags would tell it that the topic is missing. */
  async #untilEveryBrokerKnowsIt(): Promise<void> {
    const request = { topics: [{ name: this.name }], allowAutoTopicCreation: false }
    const { brokers, topics } = await this.admin.request(apis.Metadata, 12, request)
    for (const { host, port } of brokers) {
      const broker = await connect(`${host}:${port}`, 60_000)
      using _closing = { [Symbol.dispose]: () => broker.close() }
      const known = async () => (await broker.request(apis.Metadata, 12, request)).topics[0]
      await expect.poll(known).toMatchObject({ errorCode: 0, topicId: topics[0]!.topicId })
    }
  }

  async set(name: string, value: string, error: string): Promise<void> {
    const configs = [{ name, value, configOperation: 0 }]
    const resources = [{ resourceType: resourceTypes.topic, resourceName: this.name, configs }]
    await this.admin.request(apis.IncrementalAlterConfigs, 1, { resources, validateOnly: false })
    await this.untilWriteGets(error)
  }

  /** The write is one record of 12 kB. */
  async untilWriteGets(error: string): Promise<void> {
    const records = [{ key: Buffer.from('probe'), value: Buffer.alloc(12_000), timestamp: Date.now() }]
    const write = () =>
      produceBatch(this.admin, this.name, 1, { records }).then(
        () => 'NONE',
        (fault: unknown) => (fault instanceof ProduceError ? errorName(fault.errorCode) : Promise.reject(fault)),
      )
    await expect.poll(write).toBe(error)
  }
}

interface Refusal {
  create?(topic: Topic): Promise<void>
  begin?(topic: Topic): Promise<void>
  /** Without it, the refusal concerns only the one batch. */
  end?(topic: Topic): Promise<void>
  /** Clients retry it, so they get a short timeout. */
  readonly isRetried?: true
  /** True if the client never gives up in this case. */
  isRetriedUntilEnd?(each: Case): boolean
}

const denial = (topic: Topic) => `deny ANONYMOUS write topic ${topic.name}`

export const refusals = {
  'too-large': { begin: (topic) => topic.set('max.message.bytes', '10000', 'MESSAGE_TOO_LARGE') },
  // One record of the first send has no key.
  'invalid-record': { create: (topic) => topic.create([2], 'compact') },
  'unknown-topic': {
    async begin(topic) {
      await topic.admin.request(apis.DeleteTopics, 5, { topicNames: [topic.name], timeoutMs: 30_000 })
      await topic.untilWriteGets('UNKNOWN_TOPIC_OR_PARTITION')
    },
    end: (topic) => topic.create(),
    isRetried: true,
    isRetriedUntilEnd: ({ client }: Case): boolean => client === 'platformatic',
  },
  denied: {
    async begin(topic) {
      const creations = [`allow ANONYMOUS all topic ${topic.name}`, denial(topic)].map(creationOf)
      await topic.admin.request(apis.CreateAcls, 3, { creations })
      await topic.untilWriteGets('TOPIC_AUTHORIZATION_FAILED')
    },
    async end(topic) {
      const filter = {
        ...everyAcl,
        resourceNameFilter: topic.name,
        permissionType: aclOf(denial(topic)).permissionType,
      }
      await topic.admin.request(apis.DeleteAcls, 3, { filters: [filter] })
      await topic.untilWriteGets('NONE')
    },
  },
  'too-few-replicas': {
    create: (topic) => topic.create([2, 3]),
    begin: (topic) => topic.set('min.insync.replicas', '2', 'NOT_ENOUGH_REPLICAS'),
    end: (topic) => topic.set('min.insync.replicas', '1', 'NONE'),
    isRetried: true,
    isRetriedUntilEnd: ({ client }: Case): boolean => client === 'aiokafka' || client === 'platformatic',
  },
  // The sends exceed it by enough for a throttle of about a second.
  quota: {
    async begin({ name, admin }) {
      const entries = [quotaEntry({ 'client-id': name }, { producer_byte_rate: 1750 })]
      await admin.request(apis.AlterClientQuotas, 1, { entries, validateOnly: false })
      const components = [{ entityType: 'client-id', matchType: 0, match: name }]
      const describe = () => admin.request(apis.DescribeClientQuotas, 1, { components, strict: true })
      await expect.poll(async () => (await describe()).entries).toHaveLength(1)
    },
  },
} satisfies Record<string, Refusal>

export interface Case {
  readonly client: ClientName
  readonly refusal: keyof typeof refusals
  /** Whether the producer has written to the partition before. */
  readonly position: 'first' | 'later'
}

export interface Result {
  /** Each record's name and outcome, in the order of the sends. */
  readonly outcomes: readonly (readonly [name: string, outcome: string])[]
  readonly stored: readonly string[]
  /** The time of the sends that meet the refusal. Undefined if that depends on the client's timeout. */
  readonly refusedMs: number | undefined
  readonly nextMs: number
}

const record = (name: string, sizeBytes: number, hasKey = true): SentRecord => ({ name, sizeBytes, hasKey })
let topicCount = 0

/**
 * A send of 15 kB, which fills a batch, meets the refusal. Two smaller sends are in flight behind it. When all three have ended, the
 * refusal ends, and the producer sends once more.
 */
export async function runCase(servers: string, sender: Sender, each: Case): Promise<Result> {
  const { client, refusal: name, position } = each
  const refusal: Refusal = refusals[name]
  const admin = await connect(servers, 60_000)
  using _closing = { [Symbol.dispose]: () => admin.close() }
  const topic = new Topic(`${client}-${name}-${position}-${topicCount++}`, admin)
  const outcomes: [string, string][] = []
  const send = async (...sends: SentRecord[][]) => {
    const startMs = performance.now()
    const results = await sender.send(topic.name, refusal.isRetried ? 4000 : 60_000, sends)
    outcomes.push(...sends.flat().map(({ name }, index): [string, string] => [name, results[index]!]))
    return Math.round(performance.now() - startMs)
  }

  await (refusal.create?.(topic) ?? topic.create())
  if (position === 'later') await send([record('before', 10)])
  await refusal.begin?.(topic)
  const large = Array.from({ length: 15 }, (_, index) =>
    record(`a${index}`, 1000, index !== 7 || name !== 'invalid-record'),
  )
  const retryCount = sender.retryCountOf(topic.name)
  const refused = send(large, [record('b', 2000)], [record('c', 2000)])
  // Such a client succeeds however long the refusal lasts. There are three sends, and each may retry by itself.
  if (refusal.isRetriedUntilEnd?.(each))
    await expect.poll(() => sender.retryCountOf(topic.name) - retryCount).toBeGreaterThanOrEqual(3)
  else await refused
  await refusal.end?.(topic)
  const refusedMs = await refused
  const nextMs = await send([record('next', 10)])
  return {
    outcomes,
    stored: await storedIn(servers, topic.name),
    refusedMs: refusal.isRetried ? undefined : refusedMs,
    nextMs,
  }
}

async function storedIn(bootstrapServers: string, topic: string): Promise<string[]> {
  const cluster = await Cluster.connect({ platform: createRealPlatform(), bootstrapServers, timeoutMs: 60_000 })
  const records = await storedRecords(cluster, topic).finally(() => cluster.close())
  return records.filter(({ partition }) => partition === 0).map(({ value }) => String(value).trim())
}

/** A result as text: `a0..a14 MESSAGE_TOO_LARGE, b..next ok; stored b c next`. */
export function textOf({ outcomes, stored }: Pick<Result, 'outcomes' | 'stored'>): string {
  const runs = outcomes.flatMap(([name, outcome], index) => {
    if (outcomes[index - 1]?.[1] === outcome) return []
    const end = outcomes.findIndex((each, other) => other > index && each[1] !== outcome)
    const last = outcomes.at(end < 0 ? -1 : end - 1)![0]
    return `${last === name ? name : `${name}..${last}`} ${outcome}`
  })
  const all = Array.from({ length: 15 }, (_, index) => `a${index}`).join(' ')
  return `${runs.join(', ')}; stored ${stored.join(' ').replace(all, 'a0..a14') || 'nothing'}`
}
