import { isStorable } from '../../../../foundation/protocol/index.ts'
import type { Now, Ticket } from '../../runtime/index.ts'
import { ClassicGroup } from '../classic/classic-group.ts'
import type { ClassicGroups } from '../classic/classic-groups.ts'
import { ownProtocols } from '../classic/member.ts'
import type { GroupContext } from '../context.ts'
import { Effects } from '../effects.ts'
import type { GroupTable } from '../group-table.ts'
import type {
  HeartbeatRequest,
  HeartbeatResponse,
  JoinGroupRequest,
  JoinGroupResponse,
  JoinRefusal,
  LeaveGroupRequest,
  LeaveGroupResponse,
  MemberIdentity,
  SyncGroupRequest,
  SyncGroupResponse,
} from '../types.ts'
import { assignmentBytes, partitionsByName, readSubscription } from './classic-bytes.ts'
import { ConsumerGroup } from './consumer-group.ts'
import type { ConsumerMember } from './consumer-member.ts'
import { GroupChange } from './group-change.ts'
import { acknowledge, watch } from './member-timers.ts'
import { classicProfile, commonProtocols, downgrade } from './migration.ts'
import { memberStates, reconcile } from './reconciliation.ts'
import type { ConsumerGroupConfig } from './types.ts'

const maxExpectedIds = 256

/**
 * Serves the classic protocol to members of a consumer group, while a group migrates. No member leads and no request waits:
 * JoinGroup reports the owned partitions and reconciles, SyncGroup returns the assignment, and Heartbeat asks for another
 * join whenever the member has a step to take. The generation is the member epoch.
 *
 * The caller has checked that the request's group is a consumer group.
 */
export class HostedClassicMembers {
  readonly #config: ConsumerGroupConfig
  readonly #context: GroupContext
  readonly #groups: GroupTable
  readonly #classic: ClassicGroups
  /** The ids that were given to new members who name their former partitions, as sticky assignors do. */
  readonly #expectedIds = new Set<string>()

  constructor(config: ConsumerGroupConfig, context: GroupContext, groups: GroupTable, classic: ClassicGroups) {
    this.#config = config
    this.#context = context
    this.#groups = groups
    this.#classic = classic
  }

  join(request: JoinGroupRequest, newMemberId: string, ticket: Ticket<JoinGroupResponse>, now: Now): Effects {
    const group = this.#groupOf(request)
    if (group.isEmpty) return this.#joinEmpty(group, request, newMemberId, ticket, now)
    const effects = new Effects(now)
    const refuse = (reason: JoinRefusal, memberId = '') => effects.respond(ticket, { ok: false, reason, memberId })
    const { groupInstanceId, protocolType } = request
    // The id that the client names becomes the key of records.
    if (!isStorable(request.memberId)) return refuse('unknown-member-id')
    const isFirstJoin = request.memberId === ''
    const old = groupInstanceId === null ? group.members.get(request.memberId) : group.staticMember(groupInstanceId)
    if (groupInstanceId !== null && !isFirstJoin && old?.memberId !== request.memberId) {
      return refuse(old === undefined ? 'unknown-member-id' : 'fenced-instance-id')
    }
    if (old?.isClassic === false && !isFirstJoin) return refuse('unknown-member-id')
    if (old === undefined && group.members.size >= this.#config.maxSize) return refuse('group-max-size-reached')
    const protocols = ownProtocols(request)
    const common = commonProtocols(group, old?.memberId)
    const protocol = protocols.find(({ name }) => common?.includes(name) ?? true)
    const isAllowed = old?.isClassic === true || this.#config.migrationPolicy !== 'disabled'
    if (protocolType !== 'consumer' || protocol === undefined || !isAllowed) {
      return refuse('inconsistent-group-protocol')
    }
    const subscriptions = protocols.map(({ metadata }) => readSubscription(metadata))
    const claimsPartitions = subscriptions[0]?.ownedPartitions.some(({ partitions }) => partitions.length > 0) === true
    if (isFirstJoin && groupInstanceId === null && request.requireKnownMemberId) {
      if (claimsPartitions) this.#expect(newMemberId)
      return refuse('member-id-required', newMemberId)
    }
    if (subscriptions.includes(undefined)) return refuse('inconsistent-group-protocol')
    // A member that has expired must learn that its partitions are lost, or it would commit for them as it releases them.
    if (old === undefined && !isFirstJoin && claimsPartitions && !this.#expectedIds.delete(request.memberId))
      return refuse('unknown-member-id')

    const change = this.#change(group, effects)
    const memberId = isFirstJoin ? newMemberId : request.memberId
    if (isFirstJoin && old !== undefined) change.replaceMember(old, memberId)
    const subscription = subscriptions[0]!
    const facts = { ...request, protocols, groupInstanceId: groupInstanceId ?? old?.profile.instanceId ?? null }
    const member = change.setProfile(memberId, classicProfile(facts, subscription))
    change.advance()
    change.maybeAssign()
    const owned = isFirstJoin ? [] : subscription.ownedPartitions
    change.reconcile(member, { owned: partitionsByName(owned, this.#context.topics(), 0).toHeld() })
    member.awaitsSync = true
    member.rebalanceEndMs = now.monotonicMs + member.profile.rebalanceTimeoutMs
    acknowledge(member, false)
    renewSession(group, member, effects)
    return effects.respond(ticket, {
      ok: true,
      memberId,
      generationId: member.assignment.memberEpoch,
      protocolType,
      protocolName: protocols[0]!.name,
      leader: '',
      skipAssignment: false,
      members: [],
    })
  }

  #expect(memberId: string): void {
    const ids = this.#expectedIds.add(memberId)
    if (ids.size > maxExpectedIds) ids.delete(ids.values().next().value!)
  }

  /** An empty group takes the type of its next member. */
  #joinEmpty(
    group: ConsumerGroup,
    request: JoinGroupRequest,
    newMemberId: string,
    ticket: Ticket<JoinGroupResponse>,
    now: Now,
  ): Effects {
    const { groupId, memberId } = request
    if (memberId !== '') return new Effects(now).respond(ticket, { ok: false, reason: 'unknown-member-id', memberId })
    this.#groups.claim(groupId, ClassicGroup)
    const effects = this.#classic.join(request, newMemberId, ticket, now)
    effects.records.unshift(...group.tombstones())
    effects.onRefused = (_reason, later) => {
      this.#groups.restore(groupId, group)
      const undo = new Effects(later)
      const isParked = !effects.responses.some((each) => each.ticket === ticket)
      return isParked ? undo.respond(ticket, { ok: false, reason: 'coordinator-not-available', memberId }) : undo
    }
    return effects
  }

  sync(request: SyncGroupRequest, ticket: Ticket<SyncGroupResponse>, now: Now): Effects {
    const effects = new Effects(now)
    const group = this.#groupOf(request)
    const member = findInGeneration(group, request)
    if (typeof member === 'string') return effects.respond(ticket, { ok: false, reason: member })
    const protocols = member.profile.classicMemberMetadata!.supportedProtocols
    const protocol = protocols.find(({ name }) => name === (request.protocolName ?? name))
    if (protocol === undefined || (request.protocolType ?? 'consumer') !== 'consumer') {
      return effects.respond(ticket, { ok: false, reason: 'inconsistent-group-protocol' })
    }
    member.awaitsSync = false
    member.rebalanceEndMs = undefined
    acknowledge(member, true)
    renewSession(group, member, effects)
    const assignment = assignmentBytes(member.assignment.assignedPartitions, protocol.metadata, this.#context.topics())
    return effects.respond(ticket, { ok: true, protocolType: 'consumer', protocolName: protocol.name, assignment })
  }

  heartbeat(request: HeartbeatRequest, ticket: Ticket<HeartbeatResponse>, now: Now): Effects {
    const effects = new Effects(now)
    const group = this.#groupOf(request)
    const member = findInGeneration(group, request)
    if (typeof member === 'string') return effects.respond(ticket, { ok: false, reason: member })
    let mustJoin = true
    if (this.#mayDowngrade(group)) {
      downgrade(group, this.#context.topics(), effects)
    } else {
      const change = this.#change(group, effects)
      change.advance()
      change.maybeAssign()
      const { assignment, memberId } = member
      mustJoin =
        assignment.state === memberStates.revoking ||
        reconcile(assignment, group.goalOf(memberId), { owned: null }) !== assignment
    }
    if (mustJoin) member.rebalanceEndMs ??= now.monotonicMs + member.profile.rebalanceTimeoutMs
    renewSession(group, member, effects)
    return effects.respond(ticket, mustJoin ? { ok: false, reason: 'rebalance-in-progress' } : { ok: true })
  }

  /**
   * A member between its join and its sync has been told a protocol name, which the classic group might not choose. And a classic
   * group cannot record that a member has yet to release a partition.
   */
  #mayDowngrade(group: ConsumerGroup): boolean {
    const { migrationPolicy } = this.#config
    if (migrationPolicy !== 'bidirectional' && migrationPolicy !== 'downgrade') return false
    if (!group.hasOnlyClassicMembers || group.isTooLargeForClassic) return false
    const isBusy = ({ awaitsSync, assignment }: ConsumerMember) =>
      awaitsSync || assignment.partitionsPendingRevocation.length > 0
    return ![...group.members.values()].some(isBusy) && commonProtocols(group)!.length > 0
  }

  /** Administrators also remove members of the consumer protocol with this request. */
  leave(request: LeaveGroupRequest, ticket: Ticket<LeaveGroupResponse>, now: Now): Effects {
    const effects = new Effects(now)
    const group = this.#groupOf(request)
    const change = this.#change(group, effects)
    const members = request.members.map(({ memberId, groupInstanceId }) => {
      const named =
        memberId === '' && groupInstanceId !== null ? group.staticMember(groupInstanceId)?.memberId : memberId
      const member = findMember(group, { memberId: named ?? '', groupInstanceId })
      if (typeof member === 'string') return { memberId, groupInstanceId, reason: member }
      change.removeMember(member, 'member-left')
      return { memberId, groupInstanceId, reason: null }
    })
    change.advance()
    return effects.respond(ticket, { ok: true, members })
  }

  #groupOf({ groupId }: { readonly groupId: string }): ConsumerGroup {
    return this.#groups.find(groupId, ConsumerGroup)!
  }

  #change(group: ConsumerGroup, effects: Effects): GroupChange {
    return new GroupChange(group, effects, this.#config, this.#context)
  }
}

function findMember(
  group: ConsumerGroup,
  { memberId, groupInstanceId }: MemberIdentity,
): ConsumerMember | 'unknown-member-id' | 'fenced-instance-id' {
  const member = groupInstanceId === null ? group.members.get(memberId) : group.staticMember(groupInstanceId)
  if (member === undefined) return 'unknown-member-id'
  return member.memberId === memberId ? member : 'fenced-instance-id'
}

function findInGeneration(group: ConsumerGroup, request: HeartbeatRequest) {
  const member = findMember(group, request)
  if (typeof member === 'string') return member
  if (!member.isClassic) return 'unknown-member-id'
  return member.assignment.memberEpoch === request.generationId ? member : 'illegal-generation'
}

function renewSession({ groupId }: ConsumerGroup, member: ConsumerMember, effects: Effects): void {
  member.sessionEndMs = effects.now.monotonicMs + member.profile.classicMemberMetadata!.sessionTimeoutMs
  watch(groupId, member, effects)
}
