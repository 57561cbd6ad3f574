/** Converts a running group between the classic and the consumer protocol. Its offsets stay as they are. */
import type { ClassicGroup } from '../classic/classic-group.ts'
import type { GroupTopics } from '../context.ts'
import { type Effects, sessionKey, shown } from '../effects.ts'
import type { GroupProtocol } from '../types.ts'
import { assignmentBytes, partitionsByName, readAssignment, readSubscription } from './classic-bytes.ts'
import type { ConsumerGroup } from './consumer-group.ts'
import type { GroupChange } from './group-change.ts'
import { watch } from './member-timers.ts'
import { type HeldPartitions, sortedNames } from './partitions.ts'
import { memberStates } from './reconciliation.ts'
import type { MemberProfile } from './records.ts'
import type { ConsumerGroupConfig } from './types.ts'

interface ClassicFacts {
  readonly groupInstanceId: string | null
  readonly clientId: string
  readonly clientHost: string
  readonly sessionTimeoutMs: number
  readonly rebalanceTimeoutMs: number
  readonly protocols: readonly GroupProtocol[]
}

export function classicProfile(
  member: ClassicFacts,
  subscription: { readonly topics: readonly string[]; readonly rackId: string | null },
): MemberProfile {
  return {
    instanceId: member.groupInstanceId,
    rackId: subscription.rackId === '' ? null : subscription.rackId,
    clientId: member.clientId,
    clientHost: member.clientHost,
    subscribedTopicNames: sortedNames(subscription.topics),
    subscribedTopicRegex: '',
    rebalanceTimeoutMs: member.rebalanceTimeoutMs < 0 ? member.sessionTimeoutMs : member.rebalanceTimeoutMs,
    serverAssignor: null,
    classicMemberMetadata: { sessionTimeoutMs: member.sessionTimeoutMs, supportedProtocols: member.protocols },
  }
}

interface AdoptedMember {
  readonly memberId: string
  readonly profile: MemberProfile
  readonly held: HeldPartitions
  /** Partitions of its last join that the leader has taken away. A cooperative member holds them until it joins again. */
  readonly revoked: HeldPartitions
}

/** The members that a classic group would bring into a consumer group, or the reason why it cannot be converted. */
export function planUpgrade(
  group: ClassicGroup,
  { migrationPolicy }: ConsumerGroupConfig,
  topics: GroupTopics,
): readonly AdoptedMember[] | string {
  if (group.members.size === 0) return []
  const refusal = (reason: string) =>
    `Classic group ${shown(group.groupId)} cannot become a consumer group while it has members: ${reason}`
  if (migrationPolicy !== 'bidirectional' && migrationPolicy !== 'upgrade') {
    return refusal(`group.consumer.migration.policy is ${migrationPolicy}`)
  }
  if (group.protocolType !== 'consumer') return refusal(`its protocol type is ${shown(group.protocolType ?? '')}`)
  const adopted: AdoptedMember[] = []
  for (const member of group.members.values()) {
    // A member in its first join owns nothing, and may not know its id yet. It joins again.
    if (member.isNew) continue
    const { memberId, protocols } = member
    const subscription = readSubscription(
      (protocols.find(({ name }) => name === group.protocolName) ?? protocols[0]!).metadata,
    )
    // A rebalance that was cut short has cleared the assignments. A cooperative member still owns those of its last join.
    const assignment =
      member.assignment.length === 0
        ? { assignedPartitions: subscription?.ownedPartitions ?? [], userData: null }
        : readAssignment(member.assignment)
    const isReadable = protocols.every(({ metadata }) => readSubscription(metadata) !== undefined)
    if (subscription === undefined || assignment === undefined || !isReadable) {
      return refusal(`the subscription or assignment of member ${shown(memberId)} is malformed`)
    }
    if ((assignment.userData?.length ?? 0) > 0) {
      return refusal(
        `its assignor ${shown(group.protocolName ?? '')} sends user data, which the broker's assignors cannot`,
      )
    }
    const held = partitionsByName(assignment.assignedPartitions, topics, group.generation).toHeld()
    const revoked = partitionsByName(subscription.ownedPartitions, topics, group.generation)
    for (const { topicId, partitions } of held) for (const partition of partitions) revoked.delete(topicId, partition)
    adopted.push({ memberId, profile: classicProfile(member, subscription), held, revoked: revoked.toHeld() })
  }
  return adopted
}

/** Fills a new consumer group from the classic group that it replaces. The generation becomes the epoch of all members. */
export function adoptClassicMembers(
  change: GroupChange,
  classic: ClassicGroup,
  adopted: readonly AdoptedMember[],
  topics: GroupTopics,
): void {
  const { group, effects } = change
  effects.records.push(...classic.tombstones())
  for (const member of classic.members.values()) {
    const { memberId, syncTicket } = member
    const joinTicket = classic.takeJoin(member)
    member.syncTicket = undefined
    if (joinTicket !== undefined) effects.respond(joinTicket, { ok: false, reason: 'rebalance-in-progress', memberId })
    if (syncTicket !== undefined) effects.respond(syncTicket, { ok: false, reason: 'rebalance-in-progress' })
  }
  if (adopted.length === 0) return
  change.makeAtomic()
  const epoch = classic.generation
  for (const { memberId, profile, held, revoked } of adopted) {
    change.write('member', memberId, profile)
    change.write('target', memberId, { topicPartitions: held })
    change.write('assignment', memberId, {
      memberEpoch: epoch,
      previousMemberEpoch: epoch,
      state: revoked.length > 0 ? memberStates.revoking : memberStates.stable,
      assignedPartitions: held,
      partitionsPendingRevocation: revoked,
    })
    const member = group.members.get(memberId)!
    member.sessionEndMs = effects.now.monotonicMs + profile.classicMemberMetadata!.sessionTimeoutMs
    watch(group.groupId, member, effects)
  }
  change.write('epoch', '', { epoch, metadataHash: group.summarize(topics).hash })
  change.write('targetEpoch', '', { assignmentEpoch: epoch, assignmentTimestamp: effects.now.wallMs })
  // The classic leader's assignment may be stale or incomplete, so it is only the start of the next one.
  change.needsEpoch('group-converted', null)
  tellConverted(group, 'consumer', effects)
}

/** The names that every classic member supports, in the first one's order. Undefined if there is no classic member. */
export function commonProtocols(group: ConsumerGroup, exceptMemberId?: string): readonly string[] | undefined {
  let common: readonly string[] | undefined
  for (const { memberId, profile } of group.members.values()) {
    const protocols = profile.classicMemberMetadata?.supportedProtocols
    if (protocols === undefined || memberId === exceptMemberId) continue
    const names = protocols.map(({ name }) => name)
    common = common?.filter((name) => names.includes(name)) ?? names
  }
  return common
}

/**
 * Writes the records that turn a group with only classic members into a classic group. They change nothing before they are
 * replayed. The record names no leader, so the classic group rebalances, also after a move of the coordinator. Even a stable
 * group needs that: only a leader watches for new partitions, and a member learns that it leads only in a rebalance.
 */
export function downgrade(group: ConsumerGroup, topics: GroupTopics, effects: Effects): void {
  const { groupId } = group
  const protocol = commonProtocols(group)![0]!
  let generation = 1
  const members = [...group.members.values()].map(({ memberId, profile, assignment }) => {
    const { sessionTimeoutMs, supportedProtocols } = profile.classicMemberMetadata!
    const subscription = supportedProtocols.find(({ name }) => name === protocol)!.metadata
    // Members in the latest epoch can still commit before they join again.
    generation = Math.max(generation, assignment.memberEpoch)
    effects.setTimer(sessionKey(groupId, memberId), sessionTimeoutMs, { kind: 'session', groupId, memberId })
    return {
      memberId,
      groupInstanceId: profile.instanceId,
      clientId: profile.clientId,
      clientHost: profile.clientHost,
      rebalanceTimeout: profile.rebalanceTimeoutMs,
      sessionTimeout: sessionTimeoutMs,
      subscription,
      assignment: assignmentBytes(assignment.assignedPartitions, subscription, topics),
    }
  })
  const value = {
    protocolType: 'consumer',
    generation,
    protocol,
    leader: null,
    currentStateTimestamp: effects.now.wallMs,
    members,
  }
  for (const tombstone of group.tombstones()) effects.records.push(tombstone)
  effects.records.push({ kind: 'group', groupId, value })
  effects.onRefused = (reason) => {
    group.isTooLargeForClassic = reason === 'record-too-large'
    return {}
  }
  tellConverted(group, 'classic', effects)
}

function tellConverted({ groupId, members }: ConsumerGroup, type: 'classic' | 'consumer', effects: Effects): void {
  effects.news.push({ message: 'group converted', fields: { groupId: shown(groupId), type, members: members.size } })
}
