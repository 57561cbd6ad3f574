import type { TopicPartition } from '../../foundation/base/index.ts'
import {
  apis,
  ConsumerProtocolAssignment,
  decodeVersioned,
  ErrorCode,
  MalformedRequestError,
} from '../../foundation/protocol/index.ts'
import type { Cluster } from './cluster.ts'
import { expectNoError } from './errors.ts'

/** The state and members of a group of any type. */
export interface Membership {
  /** `classic`, `consumer` (KIP-848) or `share`. */
  readonly type: string
  /** Set if the members are no consumers, and so share other work than partitions: `connect` for Kafka Connect. */
  readonly protocolType?: string
  readonly state: string
  /** The assignor, `range`; empty for a classic group without members. */
  readonly assignor: string
  /** Null for a classic group, as is the next field. */
  readonly groupEpoch: number | null
  /** The group epoch for which the targets were computed. */
  readonly assignmentEpoch: number | null
  readonly members: readonly DescribedMember[]
}

export interface DescribedMember {
  readonly memberId: string
  readonly clientId: string
  readonly host: string
  readonly partitions: readonly TopicPartition[]
  /** Null in a classic group. */
  readonly memberEpoch: number | null
  /** The partitions that it will have after the rebalance. Null unless the group's type is `consumer`. */
  readonly targetPartitions: readonly TopicPartition[] | null
  /** The member has not moved to the assignment epoch: it has partitions to release, or has sent no heartbeat since. */
  readonly holdsUpRebalance: boolean
  /** The member speaks the classic protocol, which it can also do in a group of the type `consumer`. */
  readonly isClassic: boolean
}

interface Assignment {
  readonly topicPartitions: readonly { readonly topicName: string; readonly partitions: readonly number[] }[]
}

/** A member in the response of ConsumerGroupDescribe or, without the optional fields, of ShareGroupDescribe. */
interface AssignedMember extends Record<'memberId' | 'clientId' | 'clientHost', string> {
  readonly memberEpoch: number
  readonly assignment: Assignment
  readonly targetAssignment?: Assignment
  readonly memberType?: number
}

const classicMemberType = 0
/** The group has another type or does not exist, or the cluster has this type switched off. */
const absenceCodes: readonly number[] = [
  ErrorCode.GROUP_ID_NOT_FOUND,
  ErrorCode.INVALID_GROUP_ID,
  ErrorCode.UNSUPPORTED_VERSION,
]

/**
 * Each type has its own API, which reports the other types as missing. They are tried in turn, because ListGroups would
 * read all groups to tell the type of one. Throws `RequestRefusedError`. A missing group is a `Dead` classic one.
 */
export function describeMembership(cluster: Cluster, groupId: string): Promise<Membership> {
  return cluster.retrying(async () => {
    const classic = await describeClassic(cluster, groupId)
    if (classic.state !== 'Dead') return classic
    return (
      (await describeNew(cluster, groupId, 'consumer')) ?? (await describeNew(cluster, groupId, 'share')) ?? classic
    )
  })
}

/** False also if the group may not be described: the caller's next request then reports that. */
export function isShareGroup(cluster: Cluster, groupId: string): Promise<boolean> {
  return cluster.retrying(async () => {
    const code = (await askFor(cluster, groupId, 'share'))?.errorCode ?? ErrorCode.UNSUPPORTED_VERSION
    if (absenceCodes.includes(code) || code === ErrorCode.GROUP_AUTHORIZATION_FAILED) return false
    if (code !== ErrorCode.TOPIC_AUTHORIZATION_FAILED) expectNoError(`Group ${groupId}`, code)
    return true
  })
}

async function describeClassic(cluster: Cluster, groupId: string): Promise<Membership> {
  const coordinator = await cluster.coordinatorOf(groupId)
  const group = (await coordinator.call(apis.DescribeGroups, { groups: [groupId] })).groups[0]!
  // From version 6 on an unknown group has an error code. Earlier versions report only the state.
  if (group.groupState !== 'Dead') expectNoError(`Group ${groupId}`, group.errorCode, group.errorMessage)
  const members = group.members.map((member) => ({
    ...identityOf(member),
    partitions: group.protocolType === 'consumer' ? describedPartitions(member.memberAssignment) : [],
    memberEpoch: null,
    targetPartitions: null,
    holdsUpRebalance: false,
    isClassic: true,
  }))
  const { groupState: state, protocolData: assignor, protocolType } = group
  const ofOthers = protocolType === 'consumer' || protocolType === '' ? {} : { protocolType }
  return { type: 'classic', ...ofOthers, state, assignor, groupEpoch: null, assignmentEpoch: null, members }
}

async function describeNew(
  cluster: Cluster,
  groupId: string,
  type: 'consumer' | 'share',
): Promise<Membership | undefined> {
  const group = await askFor(cluster, groupId, type)
  if (group === undefined || absenceCodes.includes(group.errorCode)) return undefined
  expectNoError(`Group ${groupId}`, group.errorCode, group.errorMessage)
  const { groupState: state, assignorName: assignor, groupEpoch, assignmentEpoch } = group
  const members = group.members.map((member: AssignedMember) => ({
    ...identityOf(member),
    partitions: topicPartitionsOf(member.assignment),
    memberEpoch: member.memberEpoch,
    targetPartitions: member.targetAssignment === undefined ? null : topicPartitionsOf(member.targetAssignment),
    holdsUpRebalance: state !== 'Stable' && member.memberEpoch < assignmentEpoch,
    isClassic: member.memberType === classicMemberType,
  }))
  return { type, state, assignor, groupEpoch, assignmentEpoch, members }
}

/** Undefined if the coordinator does not serve the type's API. */
async function askFor(cluster: Cluster, groupId: string, type: 'consumer' | 'share') {
  const coordinator = await cluster.coordinatorOf(groupId)
  const request = { groupIds: [groupId], includeAuthorizedOperations: false }
  const { ConsumerGroupDescribe: ofConsumers, ShareGroupDescribe: ofShares } = apis
  if (!coordinator.serves(type === 'share' ? ofShares : ofConsumers)) return undefined
  const response = await (type === 'share'
    ? coordinator.call(ofShares, request)
    : coordinator.call(ofConsumers, request))
  return response.groups[0]
}

function identityOf({ memberId, clientId, clientHost }: Record<'memberId' | 'clientId' | 'clientHost', string>) {
  return { memberId, clientId, host: clientHost.replace(/^\//, '') }
}

function topicPartitionsOf({ topicPartitions }: Assignment): TopicPartition[] {
  return topicPartitions.flatMap(({ topicName: topic, partitions }) =>
    partitions.map((partition) => ({ topic, partition })),
  )
}

/** A broker stores whatever a group's leader assigns, and one such group must not fail the description of all. */
function describedPartitions(assignment: Buffer): readonly TopicPartition[] {
  try {
    return assignedPartitions(assignment)
  } catch (error) {
    if (error instanceof MalformedRequestError) return []
    throw error
  }
}

/** The partitions that a member's assignment names, in the format of Kafka's consumers. */
export function assignedPartitions(assignment: Buffer): readonly TopicPartition[] {
  if (assignment.length === 0) return []
  const { assignedPartitions: topics } = decodeVersioned(ConsumerProtocolAssignment, assignment, {
    newerAsNewest: true,
  })
  return topics.flatMap(({ topic, partitions }) => partitions.map((partition) => ({ topic, partition })))
}
