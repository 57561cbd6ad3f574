import { RookeryError, suggested } from '../../foundation/base/index.ts'
import { apis, ErrorCode } from '../../foundation/protocol/index.ts'
import { type Cluster, createTopics, knownOrCreated, type TopicMetadata, UnknownTopicError } from '../engine/index.ts'
import { invalid } from './options.ts'

/** The topic of a queue, which is created if it is missing. With `partitions` it gets so many. */
export async function ensureQueueTopic(
  cluster: Cluster,
  name: string,
  partitions: number | undefined,
): Promise<TopicMetadata> {
  if (partitions === undefined) return (await knownOrCreated(cluster, name)).topic
  return await cluster.topic(name).catch(async (error: unknown) => {
    if (!(error instanceof UnknownTopicError)) throw error
    await cluster.retrying(async () => {
      const { error: refusal } = (
        await createTopics(cluster, [{ name, partitions, replicationFactor: -1, configs: {} }])
      )[0]!
      if (refusal !== undefined && refusal.errorCode !== ErrorCode.TOPIC_ALREADY_EXISTS) throw refusal
    })
    return await cluster.retrying(() => cluster.topic(name), { topicExists: true })
  })
}

/**
 * Tells the brokers that these topics are queues, so that they keep jobs which no worker has seen yet. Kafka ignores
 * that, and a queue works without it. `limitedGroup` has just got limits, of which the workers of other groups are then told.
 */
export async function markAsQueues(
  cluster: Cluster,
  queueTopics: readonly string[],
  limitedGroup: string | null = null,
): Promise<void> {
  try {
    await cluster.askAny(async (broker) => {
      if (broker.serves(apis.IncrementalAlterConfigs, 1))
        await broker.call(apis.IncrementalAlterConfigs, {
          resources: [],
          validateOnly: false,
          queueTopics,
          limitedGroup,
        })
    })
  } catch (error) {
    if (!(error instanceof RookeryError)) throw error
  }
}

/** Another count would map keys to other partitions, and multiply the limits of a group. */
export function requirePartitions({ name, partitions }: TopicMetadata, wanted: number | undefined): void {
  if (wanted === undefined || partitions.length === wanted) return
  const growth =
    partitions.length < wanted
      ? `, or run \`${suggested`rookery topics alter ${name} --partitions ${wanted}`}\` while no job waits`
      : ''
  throw invalid([`partitions is ${wanted}, but the topic ${name} has ${partitions.length}. Pass that number${growth}`])
}
