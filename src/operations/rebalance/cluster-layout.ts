import type { Cluster, TopicMetadata } from '../../client/engine/index.ts'
import {
  askQuorum,
  clientSoftware,
  isPermissionError,
  listReassignments,
  type OngoingReassignment,
  type Placement,
  type ReplicaSizes,
  RequestRefusedError,
  registeredBrokers,
  replicaSizes,
} from '../../client/engine/index.ts'
import { partitionName } from '../../foundation/base/index.ts'
import { apis, ErrorCode } from '../../foundation/protocol/index.ts'
import type { PlanBroker } from './planner/reassignment-plan.ts'

/** A partition that is being reassigned has its target in `replicas`. */
export interface PartitionLayout extends Placement {
  /** The replicas before a running reassignment; otherwise equal to `replicas`. */
  readonly original: readonly number[]
  readonly isReassigning: boolean
  /** -1 if the partition is offline. */
  readonly leaderId: number
  readonly isr: readonly number[]
  /** The size of a new replica; 0 if no broker reports it. */
  readonly bytes: number
}

/** The input of a plan: the brokers, and the replicas on them. */
export interface ClusterLayout {
  /** The registered brokers, sorted by id. One without a working log directory counts as down. */
  readonly brokers: readonly PlanBroker[]
  readonly partitions: readonly PartitionLayout[]
  /** Of all topics. */
  readonly reassignments: readonly OngoingReassignment[]
  readonly sizes: ReplicaSizes
}

/** A plan is made without the sizes of a broker that hangs. */
const sizesTimeoutMs = 10_000

/** Reads the layout of `topics`, or of all topics for null, internal ones included. */
export async function readLayout(cluster: Cluster, topics: readonly string[] | null): Promise<ClusterLayout> {
  await cluster.tryConfirmView(topics)
  const { metadata, reassignments } = await readReplicas(cluster, topics)
  const registered = await registeredBrokers(cluster)
  const sizes = await cluster.withTimeout(sizesTimeoutMs, (brief) => replicaSizes(brief, null))
  const brokers = registered
    .map(({ id, rack }) => ({ id, rack, isDown: !cluster.addresses.has(id) || hasNoDisk(sizes, id) }))
    .sort((left, right) => left.id - right.id)
  const running = new Map(reassignments.map((each) => [partitionName(each), each]))
  const partitions = metadata.flatMap(({ name: topic, partitions }) =>
    partitions.map(({ partition, leaderId, isr, replicas: known }): PartitionLayout => {
      const topicPartition = { topic, partition }
      const { replicas = known, adding = [], removing = [] } = running.get(partitionName(topicPartition)) ?? {}
      return {
        topic,
        partition,
        replicas: replicas.filter((id) => !removing.includes(id)),
        original: replicas.filter((id) => !adding.includes(id)),
        isReassigning: adding.length + removing.length > 0,
        leaderId,
        isr,
        bytes: sizes.ofNewReplica(topicPartition) ?? 0,
      }
    }),
  )
  return { brokers, partitions, reassignments, sizes }
}

/**
 * `confirmView` for a command that needs only metadata, and so also works through a tunnel to one broker. That broker is
 * believed if it reaches the quorum's leader, and has all that the leader has committed.
 */
export async function confirmLayout(cluster: Cluster): Promise<void> {
  if ((await cluster.tryConfirmView()) === undefined) return
  const { quorum } = await askQuorum(cluster)
  if (quorum === null) return await cluster.confirmView()
  await cluster.retrying(async () => {
    const { finalizedFeaturesEpoch } = await (await cluster.any()).callVersion(apis.ApiVersions, 3, clientSoftware)
    if (finalizedFeaturesEpoch < quorum.highWatermark - 1)
      throw new RequestRefusedError('Metadata', ErrorCode.LEADER_NOT_AVAILABLE, 'The broker is behind the controller')
  })
}

/** True if all log directories of the broker have failed or are full. */
export function hasNoDisk({ logDirs }: ReplicaSizes, brokerId: number): boolean {
  const directories = logDirs.get(brokerId) ?? []
  return directories.length > 0 && directories.every(({ isOffline }) => isOffline)
}

/**
 * Metadata lists both the old and the new replicas of a running reassignment. If one ended while the metadata was read, that
 * list would pass for the replica count, so the metadata is read again.
 */
async function readReplicas(cluster: Cluster, topics: readonly string[] | null) {
  const list = () =>
    cluster
      .retrying(() => listReassignments(cluster))
      .catch((error: unknown) => {
        if (isPermissionError(error)) return []
        throw error
      })
  for (let before = await list(); ;) {
    const all = await cluster.allTopics()
    const metadata: TopicMetadata[] = topics === null ? [...all] : []
    for (const name of topics ?? []) metadata.push(await cluster.topic(name))
    const reassignments = await list()
    const running = new Set(reassignments.map(partitionName))
    if (before.every((each) => running.has(partitionName(each)))) return { metadata, reassignments }
    before = reassignments
  }
}

/**
 * Metadata omits the topics that a user may not describe, so a broker could seem empty. The permission is tested with a name
 * that no ACL is likely to have. Throws `RequestRefusedError`.
 */
export async function expectAllTopicsVisible(cluster: Cluster): Promise<void> {
  const request = { topics: [{ name: '0-rookery-permission-check' }], allowAutoTopicCreation: false }
  const { topics } = await cluster.retrying(async () => (await cluster.any()).call(apis.Metadata, request))
  if (topics[0]?.errorCode !== ErrorCode.TOPIC_AUTHORIZATION_FAILED) return
  const reason = "The command must see every replica, which needs Describe on topic '*'"
  throw new RequestRefusedError('Topics', ErrorCode.TOPIC_AUTHORIZATION_FAILED, reason)
}
