import type { QuorumFacts, QuorumMember } from '../../../control-plane/coordination/index.ts'
import type { MetadataImage } from '../../../control-plane/metadata/index.ts'
import { listText, metadataTopic } from '../../../foundation/base/index.ts'
import { apis, type DescribeQuorumResponse, ErrorCode, type MessageInput } from '../../../foundation/protocol/index.ts'
import { defineApi, type RequestContext } from '../api.ts'
import { errorMessageOf } from '../errors.ts'
import { unlessOutage } from '../routing/outage.ts'

/**
 * DescribeQuorum, 0 to 2.
 *
 *   1  times of fetches     2  directory ids, error messages, endpoints of the voters
 *
 * Any broker takes it and asks the leader, who alone knows how far the others are. Offsets are those of the metadata log as
 * Kafka counts them, exclusive; times are of this broker's clock. The endpoints of voters are for people and for other nodes: the
 * quorum speaks Raft of its own there, which no Kafka client does. A request that asks for anything beside partition 0 of the
 * metadata topic is told about nothing.
 *
 * Differs from Kafka: without a majority REQUEST_TIMED_OUT comes at once, and its message names the missing voters.
 * In ZooKeeper mode, where Kafka does not serve it, the response is an error that says whether the ensemble is reached.
 */
export const describeQuorum = defineApi({
  api: apis.DescribeQuorum,
  versions: { min: 0, max: 2 },
  access: {
    list: { kind: 'topic', requestFields: ['topics'], responseField: 'topics', failsWhole: true },
    cluster: 'describe',
  },
  async handle({ topics }, context) {
    if (context.services.config.zookeeper !== undefined) return { body: withoutQuorum(context) }
    const [topic, ...others] = topics
    const asksThisAlone =
      others.length === 0 &&
      topic?.topicName === metadataTopic &&
      topic.partitions.length === 1 &&
      topic.partitions[0]?.partitionIndex === 0
    if (!asksThisAlone) {
      const errorCode = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
      const refusedTopics = topics.map(({ topicName, partitions }) => ({
        topicName,
        partitions: partitions.map(({ partitionIndex }) => refusedPartition(partitionIndex, errorCode, context)),
      }))
      return { body: { ...top(ErrorCode.NONE, context.apiVersion), topics: refusedTopics } }
    }
    return { body: await askLeader(context) }
  },
  errorResponse: (_request, errorCode, apiVersion) => ({ ...top(errorCode, apiVersion), topics: [] }),
})

type Body = MessageInput<typeof DescribeQuorumResponse>
type PartitionResponse = Body['topics'][number]['partitions'][number]

function withoutQuorum({ apiVersion, services }: RequestContext): Body {
  const reason = services.coordination.outage?.reason
  const errorCode = reason === undefined ? ErrorCode.UNSUPPORTED_VERSION : ErrorCode.REQUEST_TIMED_OUT
  const errorMessage = reason ?? 'This cluster has coordination=zookeeper, and no metadata quorum'
  return { errorCode, ...(apiVersion >= 2 ? { errorMessage } : {}), topics: [] }
}

async function askLeader(context: RequestContext): Promise<Body> {
  const { coordination, config, platform } = context.services
  const asked = coordination.admin.describeQuorum({ timeoutMs: config.values.requestTimeoutMs })
  for (;;) {
    const quorum = await unlessOutage(asked, coordination, platform.timers)
    if (quorum !== undefined) return responseOf(quorum, context)
    const errorMessage = await noMajorityText(context)
    if (errorMessage !== undefined) {
      return {
        errorCode: ErrorCode.REQUEST_TIMED_OUT,
        ...(context.apiVersion >= 2 ? { errorMessage } : {}),
        topics: [],
      }
    }
  }
}

/** Undefined while this node reaches enough voters for an election. */
async function noMajorityText({ services }: RequestContext): Promise<string | undefined> {
  const { outage } = services.coordination
  if (outage?.cause !== 'no-controller') return undefined
  const { voterCount, unreachedIds: ids } = await services.voterReach()
  const lacking = Math.floor(voterCount / 2) + 1 - (voterCount - ids.length)
  if (lacking <= 0 || ids.length === 0) return undefined
  const state = `unreachable since ${new Date(outage.sinceMs).toISOString()}`
  if (ids.length === 1) return `No majority: node ${ids[0]} is ${state}; start it`
  return `No majority: nodes ${listText(ids)} are ${state}; start ${lacking === 1 ? 'one' : lacking} of them`
}

function responseOf(quorum: QuorumFacts, { apiVersion, services }: RequestContext): Body {
  const nowMs = services.platform.clock.now()
  const memberResponse = ({ id, directoryId, logEndOffset, lastContactMs, lastCaughtUpMs }: QuorumMember) => ({
    replicaId: id,
    logEndOffset,
    lastFetchTimestamp: timeOf(lastContactMs, nowMs),
    lastCaughtUpTimestamp: timeOf(lastCaughtUpMs, nowMs),
    ...(apiVersion >= 2 ? { replicaDirectoryId: directoryId } : {}),
  })
  const partition = {
    ...none(0, ErrorCode.NONE, apiVersion),
    leaderId: quorum.leaderId,
    leaderEpoch: quorum.term,
    highWatermark: quorum.highWatermark,
    currentVoters: quorum.voters.map(memberResponse),
    observers: quorum.observers.map(memberResponse),
  }
  const nodes = apiVersion >= 2 ? { nodes: nodesOf(quorum, services.coordination.image) } : {}
  const topics = [{ topicName: metadataTopic, partitions: [partition] }]
  return { ...top(ErrorCode.NONE, apiVersion), topics, ...nodes }
}

/** The voters, where the membership has them, and the controllers that follow and registered. */
function nodesOf({ voters, observers }: QuorumFacts, image: MetadataImage): NonNullable<Body['nodes']> {
  const nodes = voters.map(({ id, endpoint }) => ({ nodeId: id as number, listeners: listenersOf(endpoint) }))
  for (const { controllerId, endpoints } of image.cluster.controllers()) {
    if (!observers.some(({ id }) => id === controllerId) || nodes.some(({ nodeId }) => nodeId === controllerId))
      continue
    nodes.push({ nodeId: controllerId, listeners: endpoints.map(({ name, host, port }) => ({ name, host, port })) })
  }
  return nodes
}

function timeOf(agoMs: number | null, nowMs: number): number {
  return agoMs === null ? -1 : nowMs - agoMs
}

/** `host:port`, an IPv6 address in brackets. */
function listenersOf(endpoint: string | null) {
  const colon = endpoint?.lastIndexOf(':') ?? -1
  if (endpoint === null || colon < 0) return []
  const host = endpoint.slice(0, colon).replace(/^\[(.*)\]$/, '$1')
  return [{ name: 'CONTROLLER', host, port: Number(endpoint.slice(colon + 1)) }]
}

function top(errorCode: ErrorCode, apiVersion: number) {
  return { errorCode, ...(apiVersion >= 2 ? { errorMessage: errorMessageOf(errorCode) ?? '' } : {}) }
}

function refusedPartition(partitionIndex: number, errorCode: ErrorCode, { apiVersion }: RequestContext) {
  return none(partitionIndex, errorCode, apiVersion)
}

function none(partitionIndex: number, errorCode: ErrorCode, apiVersion: number): PartitionResponse {
  return {
    partitionIndex,
    ...top(errorCode, apiVersion),
    leaderId: 0,
    leaderEpoch: 0,
    highWatermark: 0,
    currentVoters: [],
    observers: [],
  }
}
