import {
  listText,
  metadataTopic,
  suggested,
  type TopicPartition,
  type Uuid,
  zeroUuid,
} from '../../../foundation/base/index.ts'
import {
  apis,
  type DescribeQuorumResponse,
  ErrorCode,
  errorByCode,
  errorName,
} from '../../../foundation/protocol/index.ts'
import type { Cluster, TopicMetadata } from '../cluster.ts'
import type { BrokerConnection } from '../connection.ts'
import { ClusterUnreachableError, connectionErrorText, RequestRefusedError } from '../errors.ts'
import { latest, tryListOffsets } from '../offsets.ts'
import { isConnectionError } from '../retry-state.ts'
import { featuresOf } from './features.ts'
import { findFencedFullDisks } from './full-disks.ts'
import { findOverloadedLeader, type OverloadedLeader } from './leader-spread.ts'
import { findUnderReplicated } from './reassignments.ts'

export interface ClusterDescription {
  /** Null when the broker doesn't tell. */
  readonly clusterId: string | null
  /** Null if there is no controller, or the cluster hides it. */
  readonly controllerId: number | null
  /** Sorted by id. */
  readonly nodes: readonly NodeDescription[]
  readonly partitions: PartitionHealth
  /** Null for a cluster without a quorum, or one that doesn't tell. */
  readonly quorum: QuorumDescription | null
  /** Set when the quorum has no leader. The rest of the description may then be out of date. */
  readonly quorumFault: string | null
  /** Ids of fenced brokers and of silent voters, sorted. */
  readonly downNodes: readonly number[]
  /** Those of `downNodes` that run, and are fenced because their disk is full. Left out if there are none. */
  readonly fullNodes?: readonly number[]
  /** Ids of running nodes whose vote belongs to a data directory that they no longer have. */
  readonly nodesWithoutVote: readonly number[]
  readonly overloadedLeader: OverloadedLeader | null
}

export interface NodeDescription {
  readonly id: number
  readonly host: string
  readonly port: number
  readonly rack: string | null
  /** Partitions that it leads. */
  readonly leads: number
  /** Partitions that it has a replica of. */
  readonly replicas: number
  /** Why it can't be reached from here; null when it answers. */
  readonly fault: string | null
  /** The broker's release. Null for Kafka, and for a user who may not describe the cluster. */
  readonly version: string | null
  /** Oldest and newest served version of each API, by API name or number. */
  readonly versions: Readonly<Record<string, readonly [min: number, max: number]>>
  /** `metadata.version`: 30; empty when it tells none. */
  readonly features: Readonly<Record<string, number>>
}

export interface PartitionHealth {
  readonly topics: number
  readonly partitions: number
  /** `orders-0`: without a leader. */
  readonly offline: readonly string[]
  /** Partitions whose leader refuses to serve them because of a damaged log or a failed disk. */
  readonly failed: readonly { readonly partition: string; readonly errorName: string; readonly error: string }[]
  /** Partitions with a replica that is out of sync, other than one that a reassignment is adding. */
  readonly underReplicated: readonly string[]
}

export interface QuorumDescription {
  readonly leaderId: number
  readonly leaderEpoch: number
  readonly highWatermark: number
  readonly voters: readonly QuorumMember[]
  readonly observers: readonly QuorumMember[]
  /** When the leader answered, by its clock; -1 when it doesn't tell. */
  readonly leaderTimestamp: number
}

export interface QuorumMember {
  readonly id: number
  /** Directory id of its metadata log; null if the broker does not report it. */
  readonly directoryId: Uuid | null
  /** Its quorum endpoint; null if the broker does not report it, or the node is not a controller. */
  readonly address: { readonly host: string; readonly port: number } | null
  /** -1: not known. */
  readonly logEndOffset: number
  /** Milliseconds since 1970, by the leader's clock; -1: not known. */
  readonly lastFetchTimestamp: number
  readonly lastCaughtUpTimestamp: number
}

/** Throws `ClusterUnreachableError` when no broker answers at all. */
export async function describeCluster(cluster: Cluster): Promise<ClusterDescription> {
  const metadata = await cluster.refresh([])
  const topics = await cluster.allTopics()
  const { quorum, quorumFault: quorumProblem } = await askQuorum(cluster)
  const nodes = await Promise.all(
    metadata.brokers.map(async ({ nodeId: id, host, port, rack }): Promise<NodeDescription> => {
      const all = topics.flatMap(({ partitions }) => partitions)
      const leads = all.filter(({ leaderId }) => leaderId === id).length
      const replicas = all.filter((each) => each.replicas.includes(id)).length
      const listing = { id, host, port, rack, leads, replicas }
      try {
        const connection = await cluster.whileListed(id)
        const features = Object.fromEntries((await featuresOf(connection)).finalized)
        return {
          ...listing,
          fault: null,
          version: await releaseOf(connection),
          versions: versionsOf(connection),
          features,
        }
      } catch (error) {
        return { ...listing, fault: connectionErrorText(error), version: null, versions: {}, features: {} }
      }
    }),
  )
  const controllerId = quorumProblem === null ? (quorum?.leaderId ?? metadata.controllerId) : -1
  const downNodes = await findDownNodes(cluster, quorum)
  const fullNodes = downNodes.length === 0 ? [] : await findFullNodes(cluster)
  return {
    clusterId: metadata.clusterId,
    // A broker of a cluster with separate controllers names any broker, which passes requests on.
    controllerId: controllerId < 0 ? null : controllerId,
    nodes: nodes.sort((left, right) => left.id - right.id),
    partitions: await describeHealth(cluster, topics),
    quorum,
    quorumFault: quorumProblem,
    downNodes,
    ...(fullNodes.length > 0 && { fullNodes }),
    nodesWithoutVote: findNodesWithoutVote(quorum),
    overloadedLeader: findOverloadedLeader(topics),
  }
}

/** A voter that the leader has not heard for so long counts as down. */
const silentVoterMs = 5000

export async function findDownNodes(cluster: Cluster, quorum: QuorumDescription | null): Promise<readonly number[]> {
  const fenced = (await registeredBrokers(cluster)).map(({ id }) => id).filter((id) => !cluster.addresses.has(id))
  const running = findNodesWithoutVote(quorum)
  const silent = quorum?.voters.filter((voter) => isSilent(quorum, voter) && !running.includes(voter.id)) ?? []
  return [...new Set([...fenced, ...silent.map(({ id }) => id)])].sort((left, right) => left - right)
}

/** A voter that has started with an empty directory follows the quorum as an observer. */
export function findNodesWithoutVote(quorum: QuorumDescription | null): number[] {
  if (quorum === null) return []
  const replaces = (observer: QuorumMember, voter: QuorumMember) =>
    observer.id === voter.id &&
    observer.directoryId !== voter.directoryId &&
    observer.lastFetchTimestamp > voter.lastFetchTimestamp
  const observers = quorum.observers.filter((observer) => !isSilent(quorum, observer))
  return quorum.voters.filter((voter) => observers.some((observer) => replaces(observer, voter))).map(({ id }) => id)
}

function isSilent({ leaderTimestamp }: QuorumDescription, { lastFetchTimestamp }: QuorumMember): boolean {
  return leaderTimestamp - lastFetchTimestamp > silentVoterMs
}

export function missingVoteText(id: number): { readonly summary: string; readonly advice: string } {
  return {
    summary: `Node ${id} has no vote, because its data directory was replaced`,
    advice: `Run \`${suggested`rookery quorum add-voter ${id} --replace`}\``,
  }
}

/** Ids of the brokers that are fenced because their disk is full. */
export async function findFullNodes(cluster: Cluster): Promise<readonly number[]> {
  return [...new Set((await findFencedFullDisks(cluster)).map(({ brokerId }) => brokerId))]
}

/** `Node 1 is down`, `Nodes 1 and 2 are down`, `Node 3 is fenced: disk full` */
export function downNodesText(ids: readonly number[], fullIds: readonly number[] = []): string {
  const sentence = (some: readonly number[], state: string) =>
    some.length === 0
      ? []
      : [some.length === 1 ? `Node ${some[0]} is ${state}` : `Nodes ${listText(some)} are ${state}`]
  const [full, down] = [true, false].map((isFull) => ids.filter((id) => fullIds.includes(id) === isFull))
  return [...sentence(down!, 'down'), ...sentence(full!, 'fenced: disk full')].join('. ')
}

/** All brokers, up or down. */
export async function registeredBrokers(cluster: Cluster): Promise<readonly { id: number; rack: string | null }[]> {
  const connection = await cluster.any()
  const { brokers: up } = await cluster.refresh([])
  if (connection.serves(apis.DescribeCluster, 2)) {
    const request = { includeClusterAuthorizedOperations: false, includeFencedBrokers: true }
    const { errorCode, brokers } = await connection.call(apis.DescribeCluster, request)
    if (errorCode === ErrorCode.NONE) return brokers.map(({ brokerId: id, rack }) => ({ id, rack }))
  }
  // Before Kafka 4.0 a fenced broker shows only in the lists of replicas.
  const partitions = (await cluster.allTopics()).flatMap((topic) => topic.partitions)
  const ids = new Set([...cluster.addresses.keys(), ...partitions.flatMap(({ replicas }) => replicas)])
  return [...ids].map((id) => ({ id, rack: up.find(({ nodeId }) => nodeId === id)?.rack ?? null }))
}

/** Combines the metadata with each leader's own response, because a broker may lead a partition that it cannot read. */
export async function describeHealth(cluster: Cluster, topics: readonly TopicMetadata[]): Promise<PartitionHealth> {
  const offline: string[] = []
  const usersFirst = topics.toSorted((left, right) => Number(left.isInternal) - Number(right.isInternal))
  const led: TopicPartition[] = []
  let count = 0
  for (const { name, partitions } of usersFirst) {
    count += partitions.length
    for (const { partition, leaderId } of partitions) {
      if (leaderId < 0) offline.push(`${name}-${partition}`)
      else led.push({ topic: name, partition })
    }
  }
  const [results, underReplicated] = await Promise.all([
    tryListOffsets(cluster, led, latest),
    findUnderReplicated(cluster, usersFirst),
  ])
  // An unreachable broker is reported once, not for each partition.
  const failed = [...results].flatMap(([partition, result]) =>
    result instanceof RequestRefusedError
      ? [{ partition, errorName: errorName(result.errorCode), error: result.message }]
      : [],
  )
  return { topics: topics.length, partitions: count, offline, failed, underReplicated: [...underReplicated] }
}

type QuorumResponse = Pick<ClusterDescription, 'quorum' | 'quorumFault'> & { readonly isDenied?: true }

export async function askQuorum(cluster: Cluster): Promise<QuorumResponse> {
  // Every broker passes the question on to the leader.
  const connection = await cluster.any()
  if (!connection.serves(apis.DescribeQuorum)) return { quorum: null, quorumFault: null }
  const topics = [{ topicName: metadataTopic, partitions: [{ partitionIndex: 0 }] }]
  const silence = 'The metadata quorum does not respond; check that a majority of the controllers is running'
  try {
    const response = await connection.call(apis.DescribeQuorum, { topics })
    if (response.errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
      return { quorum: null, quorumFault: null, isDenied: true }
    if (response.errorCode !== ErrorCode.REQUEST_TIMED_OUT) return { quorum: quorumOf(response), quorumFault: null }
    const isExplained = response.errorMessage !== errorByCode(response.errorCode)?.message
    return { quorum: null, quorumFault: (isExplained && response.errorMessage) || silence }
  } catch (error) {
    if (!isConnectionError(error)) throw error
    return { quorum: null, quorumFault: `${error.message}. ${silence}` }
  }
}

/** Null if the cluster tells of no quorum. Throws `ClusterUnreachableError` if the quorum has no leader. */
export async function describeQuorum(cluster: Cluster): Promise<QuorumDescription | null> {
  const { quorum, quorumFault: quorumProblem, isDenied } = await askQuorum(cluster)
  if (isDenied) throw new RequestRefusedError('Quorum', ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
  if (quorumProblem !== null) throw new ClusterUnreachableError(quorumProblem, { retriable: true })
  return quorum
}

function quorumOf({ topics: results, nodes }: DescribeQuorumResponse): QuorumDescription | null {
  const result = results[0]?.partitions[0]
  if (result === undefined || result.errorCode !== 0) return null
  const { leaderId, leaderEpoch, highWatermark, currentVoters, observers } = result
  const memberOf = (member: (typeof currentVoters)[number]): QuorumMember => {
    const { replicaId: id, replicaDirectoryId, logEndOffset, lastFetchTimestamp, lastCaughtUpTimestamp } = member
    const directoryId = replicaDirectoryId === zeroUuid ? null : replicaDirectoryId
    const listener = nodes.find(({ nodeId }) => nodeId === id)?.listeners[0]
    const address = listener === undefined ? null : { host: listener.host, port: listener.port }
    return { id, directoryId, address, logEndOffset, lastFetchTimestamp, lastCaughtUpTimestamp }
  }
  const voters = currentVoters.map(memberOf)
  const leaderTimestamp = voters.find(({ id }) => id === leaderId)?.lastCaughtUpTimestamp ?? -1
  return { leaderId, leaderEpoch, highWatermark, voters, observers: observers.map(memberOf), leaderTimestamp }
}

async function releaseOf(connection: BrokerConnection): Promise<string | null> {
  if (!connection.serves(apis.DescribeCluster)) return null
  const request = { includeClusterAuthorizedOperations: false, describesRelease: true }
  return (await connection.call(apis.DescribeCluster, request)).release || null
}

function versionsOf(connection: BrokerConnection): NodeDescription['versions'] {
  const names = new Map(Object.values(apis).map(({ key, name }) => [key, name]))
  const sorted = [...connection.served].sort(([left], [right]) => left - right)
  return Object.fromEntries(sorted.map(([key, { min, max }]) => [names.get(key) ?? `api ${key}`, [min, max]]))
}
