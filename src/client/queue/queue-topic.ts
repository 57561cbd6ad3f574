import { suggested } from '../../foundation/base/index.ts'
import { ErrorCode } from '../../foundation/protocol/index.ts'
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

/** Another count would map keys to other partitions, and multiply the limits of a group. */
export function requirePartitions({ name, partitions }: TopicMetadata, wanted: number | undefined): void {
  if (wanted === undefined || partitions.length === wanted) return
  const growth =
    partitions.length < wanted
      ? `, or run \`${suggested`rookery topics alter ${name} --partitions ${wanted}`}\` while no job waits`
      : ''
  throw invalid([`partitions is ${wanted}, but the topic ${name} has ${partitions.length}. Pass that number${growth}`])
}
