import { type Cluster, expectNoError, isPermissionError } from '../../client/engine/index.ts'
import { conditionalAppendProblem, type PartitionImage, type TopicImage } from '../../control-plane/metadata/index.ts'
import { type BrokerId, messageOf } from '../../foundation/base/index.ts'
import { isSchemaStore, schemaStoreSettings, schemasTopic } from '../../foundation/config/index.ts'
import { apis } from '../../foundation/protocol/index.ts'
import type { SchemaRegistryHost } from '../node/index.ts'
import { RegistryError } from './errors.ts'

const timeLimit = { timeoutMs: 5000 }
const maxReplicationFactor = 3

/** An attempt failed, and the next one may succeed. */
export class TransientError extends Error {}

/**
 * Creates `_schemas`, or takes over one that exists. A cluster that lacks conditional appends is left unchanged, so the
 * result may be undefined there. Reads need the topic too: without asking the controller, this broker cannot know that
 * another has not just created it.
 */
export async function prepareTopic(host: SchemaRegistryHost): Promise<TopicImage | undefined> {
  const { image, admin } = host.coordination
  const topic = image.topics.byName(schemasTopic)
  if (topic !== undefined && topic.partitions.length !== 1) {
    const remedy = 'delete it if it holds no schemas, and the registry creates it again'
    const message = `Topic ${schemasTopic} has ${topic.partitions.length} partitions, but the registry needs 1: ${remedy}`
    throw new RegistryError('store-failed', message)
  }
  if (isSchemaStore(image.configs.of('topic', schemasTopic)) || conditionalAppendProblem(image)) return topic
  const changes = new Map(schemaStoreSettings)
  const [result] = await (topic === undefined
    ? admin.createTopics([creation(host)], timeLimit)
    : admin.alterConfigs([{ resourceType: 'topic', resourceName: schemasTopic, changes, replaces: false }], timeLimit))
  if (result?.ok && topic !== undefined) host.logger.info({ topic: schemasTopic }, 'existing topic taken over')
  if (host.coordination.image !== image) return await prepareTopic(host)
  throw new TransientError(result?.ok === false ? result.message : `Topic ${schemasTopic} is being created`)
}

/** The controller adds replicas as brokers join. */
function creation({ coordination, config }: SchemaRegistryHost) {
  const replicationFactor = Math.min(coordination.image.cluster.size, maxReplicationFactor)
  const configs = new Map([
    ...schemaStoreSettings,
    ['compression.type', 'producer'],
    // The largest schema, written as a JSON string.
    ['max.message.bytes', String(8 * 1024 * 1024)],
    ['segment.bytes', String(100 * 1024 * 1024)],
  ])
  if (replicationFactor === maxReplicationFactor && config.values.minInsyncReplicas < 2) {
    configs.set('min.insync.replicas', '2')
  }
  return { name: schemasTopic, partitionCount: 1, replicationFactor, configs }
}

/**
 * A leader that was paused or cut off may not know that it has been replaced, and its log's end is then too low. So another
 * replica that could be elected must confirm the epoch. One is enough: with three replicas, a write under a new leader needs both
 * of the others. Throws `TransientError`.
 *
 * The last node of a cluster whose other nodes were stopped in order has nobody to ask. It serves what it has, because nothing can
 * have changed unless those nodes have started again while this one is cut off.
 */
export async function confirmLeader(
  client: Cluster,
  partition: PartitionImage,
  { config, coordination }: Pick<SchemaRegistryHost, 'config' | 'coordination'>,
): Promise<void> {
  const followers = partition.isr.filter((id) => id !== partition.leader)
  // If the ISR is only the leader, the controller elects a replica of the ELR.
  const successors = followers.length > 0 ? followers : partition.elr
  if (successors.length === 0 || followers.includes(config.nodeId)) return
  const epochAt = async (id: BrokerId) => {
    const request = { topics: [{ name: schemasTopic }], allowAutoTopicCreation: false }
    const [topic] = (await (await client.broker(id)).call(apis.Metadata, request)).topics
    expectNoError(`Topic ${schemasTopic}`, topic?.errorCode ?? -1)
    return topic!.partitions[0]!.leaderEpoch
  }
  // The replicas of the ELR are usually down, so the controller is asked too.
  const epochInQuorum = async () => {
    if (!(await coordination.catchUp())) throw new TransientError('No controller answers')
    return coordination.image.topics.byName(schemasTopic)?.partitions[0]?.leaderEpoch ?? Number.POSITIVE_INFINITY
  }
  const asked = [...successors.map(epochAt), ...(followers.length === 0 ? [epochInQuorum()] : [])]
  const wasStopped = (id: BrokerId) => coordination.image.cluster.broker(id)?.inControlledShutdown === true
  const leaderEpoch = await Promise.any(asked).catch(({ errors: [error] }: AggregateError) => {
    client.forgetTopics() // the followers' addresses come with the topic's metadata
    if (followers.length === 0 && successors.every(wasStopped)) return partition.leaderEpoch
    throw isPermissionError(error) ? error : new TransientError(`No follower confirms the leader: ${messageOf(error)}`)
  })
  if (leaderEpoch > partition.leaderEpoch) throw new TransientError("This broker's metadata is behind")
}
