import { textOf } from '../../broker/coordinators/runtime/index.ts'
import { counted } from '../../foundation/base/index.ts'
import { offsetsTopic, partitionFor } from '../../foundation/config/index.ts'
import { ConsumerProtocolAssignment, decodeVersioned } from '../../foundation/protocol/index.ts'
import { listed } from './errors.ts'
import type { Observation } from './observation.ts'
import type { ObservedBroker } from './observed-broker.ts'
import type { ObservedGroup, ObservedMember } from './types.ts'

/** 'other' if the group is missing or has another type. Undefined while the coordinator is not available. */
type Described = Promise<ObservedGroup | 'other' | undefined>

/** Undefined while the coordinator is not available. */
export async function describeGroup(observation: Observation, groupId: string): Promise<ObservedGroup | undefined> {
  const dead: ObservedGroup = { groupId, type: null, state: 'Dead', protocolType: '', protocol: '', members: [] }
  const coordinator = await coordinatorOf(observation, groupId)
  if (coordinator === undefined) return undefined
  if (coordinator === 'none') return dead
  // All are asked at once, so that a group which changes its type cannot slip between two questions.
  const responses = await coordinator.unlessHalted(
    Promise.all([describeClassic, describeConsumers, describeShares].map((describe) => describe(coordinator, groupId))),
  )
  return (
    responses.find((response) => typeof response === 'object') ?? (responses.includes(undefined) ? undefined : dead)
  )
}

/** 'none' until the first group creates the internal topic. Undefined while the coordinator does not serve. */
export async function coordinatorOf(
  observation: Observation,
  groupId: string,
): Promise<ObservedBroker | 'none' | undefined> {
  const partitions = observation.image.topics.byName(offsetsTopic)?.partitions
  if (partitions === undefined) return observation.newest && 'none'
  const partition = partitions[partitionFor(groupId, partitions.length)]!
  return (await observation.leadingReplica(offsetsTopic, partition))?.broker
}

/** Undefined while the broker loads groups. */
export async function groupIdsOf(broker: ObservedBroker): Promise<string[] | undefined> {
  const result = await broker.unlessHalted(broker.parts.groups.listGroups({ states: [], types: [] }))
  return result.ok ? result.groups.map(({ groupId }) => textOf(groupId)) : undefined
}

/** The end of a timeout's message. */
export async function groupSummary(observation: Observation, group: ObservedGroup | undefined): Promise<string> {
  if (group === undefined) return 'its coordinator is not available'
  const { state, members } = group
  if (state !== 'Dead') {
    const names = members.map(({ memberId }) => memberId).join(', ')
    return `it is ${state} with ${counted(members.length, 'member')}${names === '' ? '' : `: ${names}`}`
  }
  const lists = await Promise.all(observation.brokers.map((broker) => groupIdsOf(broker).catch(() => undefined)))
  const others = listed(lists.flatMap((ids) => ids ?? []))
  return others === '' ? 'there are no groups' : `there is no such group, but ${others}`
}

async function describeClassic({ parts }: ObservedBroker, groupId: string): Described {
  const group = (await parts.groups.describeGroups([groupId]))[0]!
  if (!group.ok) return unlessUnavailable(group.reason)
  const { state, protocolType, protocolName: protocol } = group
  const members = group.members.map((member) =>
    observed(member, member.groupInstanceId, protocolType === 'consumer' ? assignedPartitions(member.assignment) : []),
  )
  return { groupId, type: 'classic', state, protocolType, protocol, members }
}

/** The coordinator calls a group Stable once it has sent the assignments. A test needs the members to have them. */
async function describeConsumers({ parts }: ObservedBroker, groupId: string): Described {
  const group = await parts.groups.describeConsumerGroup(groupId)
  if (!group.ok) return unlessUnavailable(group.reason)
  const isPending = group.state === 'Stable' && group.members.some(({ isAcknowledged }) => !isAcknowledged)
  const state = isPending ? 'Reconciling' : group.state
  const members = group.members.map((member) => {
    const assignment = member.assignment.map(({ topicName: topic, partitions }) => ({ topic, partitions }))
    return observed(member, member.instanceId, assignment)
  })
  const protocol = state === 'Stable' ? group.assignorName : ''
  return { groupId, type: 'consumer', state, protocolType: 'consumer', protocol, members }
}

/** The coordinator calls a share group Stable with its first member, whose assignment is still empty then. */
async function describeShares({ parts }: ObservedBroker, groupId: string): Described {
  const group = await parts.groups.shareGroups.describe(groupId)
  if (!group.ok) return unlessUnavailable(group.reason)
  const { topics } = parts.coordination.image
  const members = group.members.map((member) => {
    const assignment = member.assignment.flatMap(({ topicId, partitions }) => {
      const topic = topics.byId(topicId)?.name
      return topic === undefined ? [] : [{ topic, partitions }]
    })
    return observed(member, null, assignment)
  })
  const assigned = Map.groupBy(
    members.flatMap(({ assignment }) => assignment),
    ({ topic }) => topic,
  )
  const isAssigned = (topic: string) =>
    new Set(assigned.get(topic)?.flatMap(({ partitions }) => partitions)).size ===
    (topics.byName(topic)?.partitions.length ?? 0)
  const isSettled =
    group.members.every(({ memberEpoch }) => memberEpoch === group.groupEpoch) &&
    [...new Set(group.members.flatMap(({ subscribedTopicNames }) => subscribedTopicNames))].every(isAssigned)
  const state = isSettled ? group.state : 'Reconciling'
  return { groupId, type: 'share', state, protocolType: 'share', protocol: state === 'Stable' ? 'simple' : '', members }
}

function unlessUnavailable(reason: string): 'other' | undefined {
  return ['group-id-not-found', 'invalid-group-id', 'unsupported-version'].includes(reason) ? 'other' : undefined
}

function observed(
  { memberId, clientId, clientHost }: Pick<ObservedMember, 'memberId' | 'clientId' | 'clientHost'>,
  groupInstanceId: string | null,
  assignment: ObservedMember['assignment'],
): ObservedMember {
  return { memberId, groupInstanceId, clientId, clientHost, assignment }
}

/** Empty if the bytes are not a valid consumer assignment. */
function assignedPartitions(assignment: Buffer): ObservedMember['assignment'] {
  if (assignment.length === 0) return []
  try {
    return decodeVersioned(ConsumerProtocolAssignment, assignment).assignedPartitions
  } catch {
    return []
  }
}
