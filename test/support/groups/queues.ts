import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { alterConfigs, Cluster, createTopics, TopicWriter } from '../../../src/client/engine/index.ts'
import { createRealPlatform } from '../../../src/foundation/platform/index.ts'
import { apis } from '../../../src/foundation/protocol/index.ts'
import { until } from '../condition.ts'

type Settings = Readonly<Record<string, string | number | boolean>>

/** The broker settings that `queueScenarios` needs, on Rookery and on Kafka. */
export const queueBrokerConfig = {
  'group.share.min.record.lock.duration.ms': 1000,
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1,
}

/** Sets up and observes queues through Kafka's protocol alone, so that a test runs against any broker. */
export class QueueAdmin implements AsyncDisposable {
  readonly cluster: Cluster
  readonly #kafka: Kafka

  static async connect(bootstrapServers: string): Promise<QueueAdmin> {
    const cluster = await Cluster.connect({ platform: createRealPlatform(), bootstrapServers, timeoutMs: 60_000 })
    return new QueueAdmin(cluster, bootstrapServers)
  }

  private constructor(cluster: Cluster, bootstrapServers: string) {
    this.cluster = cluster
    const retry = { retries: 30, initialRetryTime: 50, maxRetryTime: 500 }
    this.#kafka = new Kafka({ brokers: bootstrapServers.split(','), logLevel: logLevel.NOTHING, retry })
  }

  async createTopic(name: string, partitions: number, configs: Record<string, string> = {}): Promise<void> {
    const [created] = await createTopics(this.cluster, [{ name, partitions, replicationFactor: -1, configs }])
    if (created?.error !== undefined) throw created.error
    const exists = async () => (await this.cluster.allTopics()).some((topic) => topic.name === name)
    await until(exists, `topic ${name} exists`)
  }

  async configureGroup(group: string, settings: Settings): Promise<void> {
    const changes = Object.entries(settings).map(([key, value]) => ({
      operation: 'set' as const,
      key,
      value: `${value}`,
    }))
    const error = await alterConfigs(this.cluster, { kind: 'group', name: group }, changes, false)
    if (error !== undefined) throw error
  }

  producer(transactionalId?: string) {
    const transactional = transactionalId === undefined ? {} : { transactionalId }
    return this.#kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner, ...transactional })
  }

  /** Spreads the values evenly over the partitions. */
  async produce(topic: string, values: readonly string[]): Promise<void> {
    const producer = await TopicWriter.open(this.cluster, { topic })
    for (const [index, value] of values.entries()) {
      producer.add({ timestamp: Date.now(), key: null, value: Buffer.from(value) }, index % producer.partitionCount)
    }
    await producer.flush()
  }

  /** The lag of each partition, which is -1 while it is unknown. */
  async lags(groupId: string): Promise<number[]> {
    const coordinator = await this.cluster.coordinatorOf(groupId)
    const { groups } = await coordinator.call(apis.DescribeShareGroupOffsets, { groups: [{ groupId, topics: null }] })
    return groups[0]!.topics.flatMap(({ partitions }) => partitions.map(({ lag }) => lag))
  }

  /** Waits until every record is accepted or archived. */
  async untilWorkedOff(groupId: string, timeoutMs?: number): Promise<void> {
    const isDone = async () => {
      const lags = await this.lags(groupId).catch(() => [])
      return lags.length > 0 && lags.every((lag) => lag === 0)
    }
    await until(isDone, `group ${groupId} has no lag`, timeoutMs, 100)
  }

  async memberCount(groupId: string): Promise<number> {
    const coordinator = await this.cluster.coordinatorOf(groupId)
    const { groups } = await coordinator.call(apis.ShareGroupDescribe, {
      groupIds: [groupId],
      includeAuthorizedOperations: false,
    })
    return groups[0]!.members.length
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.cluster.close()
  }
}

/** `['job-0', 'job-1', ...]` */
export function jobValues(count: number, first = 0): string[] {
  return Array.from({ length: count }, (_, index) => `job-${first + index}`)
}
