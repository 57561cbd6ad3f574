import { KafkaClient } from '../../src/foundation/network/index.ts'
import { createRealPlatform } from '../../src/foundation/platform/index.ts'
import { apis, errorName } from '../../src/foundation/protocol/index.ts'
import { setTopicConfig } from '../../test/support/clients/requests.ts'
import { hostOf, kafkaPort } from './network.ts'

/** Requests to node 1, which every case leaves in the cluster. */
const platform = createRealPlatform()
const timeoutMs = 120_000

export type TopicConfigs = Readonly<Record<string, string | number>>

export interface PartitionState {
  readonly topic: string
  readonly index: number
  /** -1 if there is none. */
  readonly leaderId: number
  readonly leaderEpoch: number
  readonly isrSize: number
}

/** The number of brokers, and the partitions of one topic or of all. */
export async function describeCluster(topic?: string): Promise<{ brokers: number; partitions: PartitionState[] }> {
  const request = { topics: topic === undefined ? null : [{ name: topic }], allowAutoTopicCreation: false }
  const { brokers, topics } = await withClient((client) => client.request(apis.Metadata, 7, request))
  const partitions = topics.flatMap(({ name, partitions }) =>
    partitions.map(({ partitionIndex, leaderId, leaderEpoch, isrNodes }) => {
      return { topic: name ?? '', index: partitionIndex, leaderId, leaderEpoch, isrSize: isrNodes.length }
    }),
  )
  return { brokers: brokers.length, partitions: partitions.sort((a, b) => a.index - b.index) }
}

/** The topic gets the nodes' default number of replicas. */
export async function createTopic(name: string, numPartitions: number, topicConfigs: TopicConfigs): Promise<void> {
  const configs = Object.entries(topicConfigs).map(([key, value]) => ({ name: key, value: String(value) }))
  const topics = [{ name, numPartitions, replicationFactor: -1, assignments: [], configs }]
  const response = await withClient((client) => client.request(apis.CreateTopics, 5, { topics, timeoutMs }))
  const { errorCode, errorMessage } = response.topics[0]!
  if (errorCode !== 0) throw new Error(`Topic ${name} was not created: ${errorMessage ?? errorName(errorCode)}`)
}

export function alterTopic(topic: string, key: string, value: string): Promise<void> {
  return withClient((client) => setTopicConfig(client, topic, key, value))
}

async function withClient<Result>(use: (client: KafkaClient) => Promise<Result>): Promise<Result> {
  const client = await KafkaClient.connect({ platform, host: hostOf(1), port: kafkaPort, clientId: 'bench', timeoutMs })
  try {
    return await use(client)
  } finally {
    client.close()
  }
}
