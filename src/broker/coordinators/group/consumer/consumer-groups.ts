import type { Now, Ticket } from '../../runtime/index.ts'
import { ClassicGroup } from '../classic/classic-group.ts'
import type { GroupContext } from '../context.ts'
import { Effects, shown } from '../effects.ts'
import type { GroupTable } from '../group-table.ts'
import { ConsumerGroup } from './consumer-group.ts'
import { type ConsumerMember, noProfile } from './consumer-member.ts'
import { GroupChange, withoutEpochs } from './group-change.ts'
import { acknowledge, setMemberTimer, watch } from './member-timers.ts'
import { adoptClassicMembers, planUpgrade } from './migration.ts'
import { includesAll, isSameList, isSameSorted, type Partitions, sortedNames } from './partitions.ts'
import { acceptsEpoch, heldPartitions, memberStates } from './reconciliation.ts'
import type { ConsumerRecord, MemberProfile } from './records.ts'
import {
  type ConsumerGroupConfig,
  type ConsumerHeartbeatRefusal,
  type ConsumerHeartbeatRequest,
  type ConsumerHeartbeatResult,
  type DescribeConsumerGroupResponse,
  type Explained,
  joinEpoch,
  type NamedPartitions,
  staticLeaveEpoch,
  type TopicView,
} from './types.ts'

/** The wait before a member's removal is tried again, after its append was refused. */
const removalRetryMs = 1000
/** After a load or a network fault, the sessions of a whole group end at once. Each removal is an append. */
const removalsPerTurn = 25

type Refusal = Explained<ConsumerHeartbeatRefusal>

/**
 * The rules of consumer groups (KIP-848). A heartbeat does all the work, in this order: it stores the member's changes, starts
 * a group epoch if anything changed, computes the targets, and moves this one member toward its target.
 */
export class ConsumerGroups {
  readonly #config: ConsumerGroupConfig
  readonly #context: GroupContext
  readonly #groups: GroupTable
  #removalsInTurn = 0

  constructor(config: ConsumerGroupConfig, context: GroupContext, groups: GroupTable) {
    this.#config = config
    this.#context = context
    this.#groups = groups
  }

  replay(record: ConsumerRecord): void {
    if (record.value !== null) {
      this.#groups.claim(record.groupId, ConsumerGroup).replay(record)
      return
    }
    const group = this.#groups.find(record.groupId, ConsumerGroup)
    if (group === undefined) return
    if (record.part === 'epoch') this.#groups.release(group)
    else group.replay(record)
  }

  /** The request must be valid, and have a member id. */
  heartbeat(
    request: ConsumerHeartbeatRequest,
    view: TopicView,
    ticket: Ticket<ConsumerHeartbeatResult>,
    now: Now,
  ): Effects {
    const effects = new Effects(now)
    const result =
      request.memberEpoch === joinEpoch ? this.#join(request, view, effects) : this.#continue(request, view, effects)
    return effects.respond(ticket, result)
  }

  #join(request: ConsumerHeartbeatRequest, view: TopicView, effects: Effects): ConsumerHeartbeatResult {
    const { groupId, memberId, instanceId } = request
    const existing = this.#groups.find(groupId, ConsumerGroup)
    const refusal = existing && this.#refusalOfJoin(existing, request)
    if (refusal !== undefined) return refusal
    const change = existing === undefined ? this.#create(request, effects) : this.#change(existing, effects)
    if (!(change instanceof GroupChange)) return change
    const old = instanceId === null ? undefined : change.group.staticMember(instanceId)
    // A member that is already in the group keeps its place, also if it has lost the response to its first join.
    if (old !== undefined && (old.memberId !== memberId || old.assignment.memberEpoch === staticLeaveEpoch)) {
      change.replaceMember(old, memberId)
    }
    return this.#update(change, request, view)
  }

  #refusalOfJoin(group: ConsumerGroup, { memberId, instanceId }: ConsumerHeartbeatRequest): Refusal | undefined {
    const old = instanceId === null ? undefined : group.staticMember(instanceId)
    const known = group.members.get(memberId)
    if (old === undefined) return known === undefined ? this.#refusalOfSize(group.members.size) : undefined
    if (old === known) return undefined
    if (known !== undefined)
      return refused('fenced-instance-id', `Member ${shown(memberId)} has joined with another instance id`)
    // A classic member does not leave when it stops.
    if (old.isClassic || old.assignment.memberEpoch === staticLeaveEpoch) return undefined
    return refused(
      'unreleased-instance-id',
      `Instance id ${shown(instanceId!)} is in use by member ${shown(old.memberId)}`,
    )
  }

  #refusalOfSize(size: number): Refusal | undefined {
    const { maxSize } = this.#config
    if (size < maxSize) return undefined
    return refused('group-max-size-reached', `The group is full: group.consumer.max.size is ${maxSize}`)
  }

  /** Creates the group, or converts the classic group of that id. */
  #create({ groupId, memberId, instanceId }: ConsumerHeartbeatRequest, effects: Effects): GroupChange | Refusal {
    const old = this.#groups.get(groupId)
    if (old !== undefined && !(old instanceof ClassicGroup)) return notConsumerGroup(groupId, old.type)
    const plan = old === undefined ? [] : planUpgrade(old, this.#config, this.#context.topics())
    if (typeof plan === 'string') return refused('group-id-not-found', plan)
    if (plan.some((each) => each.memberId === memberId))
      return refused('unknown-member-id', 'A classic member has this id')
    const isReplacement = instanceId !== null && plan.some(({ profile }) => profile.instanceId === instanceId)
    const refusal = isReplacement ? undefined : this.#refusalOfSize(plan.length)
    if (refusal !== undefined) return refusal
    const change = this.#change(this.#groups.claim(groupId, ConsumerGroup), effects)
    change.onUndo(() => this.#groups.restore(groupId, old))
    if (old !== undefined) adoptClassicMembers(change, old, plan, this.#context.topics())
    return change
  }

  #continue(request: ConsumerHeartbeatRequest, view: TopicView, effects: Effects): ConsumerHeartbeatResult {
    const { groupId, memberId, memberEpoch, topicPartitions } = request
    const group = this.#groups.find(groupId, ConsumerGroup)
    if (group === undefined) {
      const other = this.#groups.get(groupId)
      if (other === undefined) return refused('group-id-not-found', `Group ${shown(groupId)} does not exist`)
      // The group may have turned classic when this member's session ended. Clients give up on GROUP_ID_NOT_FOUND.
      return other.type === 'classic' && !other.isEmpty
        ? unknownMember(memberId)
        : notConsumerGroup(groupId, other.type)
    }
    const member = findMember(group, request)
    if ('ok' in member) return member
    if (memberEpoch < 0) {
      const change = this.#change(group, effects)
      if (memberEpoch === staticLeaveEpoch) {
        change.write('assignment', memberId, withoutEpochs(member.assignment, staticLeaveEpoch))
        member.rebalanceEndMs = undefined
      } else {
        change.removeMember(member, 'member-left')
        change.advance()
      }
      return { ok: true, memberId, memberEpoch, assignment: null, rebalancingMembers: 0 }
    }
    if (!acceptsEpoch(member.assignment, memberEpoch, topicPartitions)) {
      const message = `Member epoch ${memberEpoch}: expected ${member.assignment.memberEpoch}. Release all partitions and join again`
      return refused('fenced-member-epoch', message)
    }
    return this.#update(this.#change(group, effects), request, view)
  }

  #update(change: GroupChange, request: ConsumerHeartbeatRequest, view: TopicView): ConsumerHeartbeatResult {
    const { group, effects } = change
    const { memberId, topicPartitions: owned } = request
    const member = change.setProfile(memberId, updated(group.members.get(memberId)?.profile ?? noProfile, request))
    change.matchPattern(member, view)
    change.advance()
    const before = member.assignment
    const isJoin = request.memberEpoch === joinEpoch
    const isBehind = !isJoin && request.memberEpoch !== before.memberEpoch
    if (member.hasUnreported && owned !== null) {
      const held = [...before.assignedPartitions, ...before.partitionsPendingRevocation]
      member.hasUnreported = !includesAll(owned, held)
    }
    // A member that joins has forgotten every earlier assignment.
    change.assignAndReconcile(member, { owned, isBehind, hasUnreported: member.hasUnreported && !isJoin })
    const { memberEpoch, assignedPartitions, state } = member.assignment
    const isChanged = member.assignment !== before && !isSameSorted(before.assignedPartitions, assignedPartitions)

    if (isJoin) member.hasUnreported = assignedPartitions.length > 0
    else if (isChanged) member.hasUnreported ||= !includesAll(before.assignedPartitions, assignedPartitions)
    if (isChanged || (owned !== null && !member.isAcknowledged) || isJoin) {
      acknowledge(member, owned !== null && isSameSet(owned, assignedPartitions))
    }
    const nowMs = effects.now.monotonicMs
    if (state !== memberStates.revoking) member.rebalanceEndMs = undefined
    else if (member.assignment !== before) member.rebalanceEndMs = nowMs + member.profile.rebalanceTimeoutMs
    else member.rebalanceEndMs ??= nowMs + member.profile.rebalanceTimeoutMs
    this.#renewSession(group, member, effects)

    // A client sends all fields after any error. It may have missed a response then, even if it owns the right partitions.
    const isUnsure = isFull(request) || isBehind
    return {
      ok: true,
      memberId,
      memberEpoch,
      assignment: isChanged || isUnsure ? assignedPartitions : null,
      rebalancingMembers: group.isStable ? 0 : group.members.size,
    }
  }

  #renewSession({ groupId }: ConsumerGroup, member: ConsumerMember, effects: Effects): void {
    const timeoutMs =
      member.profile.classicMemberMetadata?.sessionTimeoutMs ??
      this.#context.settingsOf(groupId).consumerSessionTimeoutMs
    member.sessionEndMs = effects.now.monotonicMs + timeoutMs
    watch(groupId, member, effects)
  }

  /** The members of a loaded group get a fresh session, and a fresh rebalance timeout. */
  onLoaded(group: ConsumerGroup, effects: Effects): void {
    for (const member of group.members.values()) {
      if (member.assignment.state === memberStates.revoking) {
        member.rebalanceEndMs ??= effects.now.monotonicMs + member.profile.rebalanceTimeoutMs
      }
      this.#renewSession(group, member, effects)
    }
  }

  onMemberTimer(groupId: string, memberId: string, now: Now): Effects {
    const effects = new Effects(now)
    const group = this.#groups.find(groupId, ConsumerGroup)
    const member = group?.members.get(memberId)
    if (group === undefined || member === undefined) return effects
    member.timerEndMs = undefined
    const isSilent = member.sessionEndMs <= now.monotonicMs
    if (!isSilent && (member.rebalanceEndMs === undefined || member.rebalanceEndMs > now.monotonicMs)) {
      watch(groupId, member, effects)
      return effects
    }
    if (this.#removalsInTurn >= removalsPerTurn) {
      setMemberTimer(groupId, memberId, 0, effects)
      return effects
    }
    if (this.#removalsInTurn++ === 0) effects.setTimer('consumer-turn', 0, { kind: 'consumer-turn' })
    const change = this.#change(group, effects)
    change.removeMember(member, isSilent ? 'session-expired' : 'rebalance-timed-out')
    change.advance()
    const undo = effects.onRefused!
    effects.onRefused = (reason, later) => {
      undo(reason, later)
      const retry = new Effects(later)
      setMemberTimer(groupId, memberId, removalRetryMs, retry)
      return retry
    }
    return effects
  }

  /** Ends the session of a member of the group. */
  expire(group: ConsumerGroup, memberId: string, now: Now): Effects {
    group.members.get(memberId)!.sessionEndMs = now.monotonicMs
    return this.onMemberTimer(group.groupId, memberId, now)
  }

  onNextTurn(now: Now): Effects {
    this.#removalsInTurn = 0
    return new Effects(now)
  }

  describe(groupId: string, ticket: Ticket<DescribeConsumerGroupResponse>, now: Now): Effects {
    return new Effects(now).respond(ticket, this.#describe(groupId))
  }

  #describe(groupId: string): DescribeConsumerGroupResponse {
    const group = this.#groups.find(groupId, ConsumerGroup)
    if (group === undefined) {
      const other = this.#groups.get(groupId)
      const { message } =
        other === undefined
          ? { message: `Group ${shown(groupId)} does not exist` }
          : notConsumerGroup(groupId, other.type)
      return { ok: false, groupId, reason: 'group-id-not-found', message }
    }
    const topics = this.#context.topics()
    const named = (list: Partitions) =>
      list.flatMap(({ topicId, partitions }): NamedPartitions[] => {
        const topicName = topics.byId(topicId)?.name
        return topicName === undefined ? [] : [{ topicId, topicName, partitions }]
      })
    const members = [...group.members.values()].map(
      ({ memberId, profile, assignment, pattern, isClassic, isAcknowledged }) => ({
        memberId,
        instanceId: profile.instanceId,
        rackId: profile.rackId,
        memberEpoch: assignment.memberEpoch,
        clientId: profile.clientId,
        clientHost: profile.clientHost,
        subscribedTopicNames: profile.subscribedTopicNames,
        subscribedTopicRegex: pattern,
        assignment: named(heldPartitions(assignment)),
        targetAssignment: named(group.targetOf(memberId)),
        isClassic,
        isAcknowledged,
      }),
    )
    const { state, epoch: groupEpoch, assignmentEpoch } = group
    const assignorName = group.chooseAssignor(this.#config.assignors)
    return { ok: true, groupId, state, groupEpoch, assignmentEpoch, assignorName, members }
  }

  #change(group: ConsumerGroup, effects: Effects): GroupChange {
    return new GroupChange(group, effects, this.#config, this.#context)
  }
}

/** A static member must name the member id of its latest run. */
function findMember(
  group: ConsumerGroup,
  { memberId, instanceId }: ConsumerHeartbeatRequest,
): ConsumerMember | Refusal {
  const member = instanceId === null ? group.members.get(memberId) : group.staticMember(instanceId)
  if (member === undefined) return unknownMember(memberId)
  if (member.memberId !== memberId) {
    return refused(
      'fenced-instance-id',
      `Instance id ${shown(instanceId!)} now belongs to member ${shown(member.memberId)}`,
    )
  }
  return member.isClassic ? unknownMember(memberId) : member
}

/** A join describes the whole member: a static member's new run inherits no subscription from the old one. */
function updated(known: MemberProfile, request: ConsumerHeartbeatRequest): MemberProfile {
  const old = request.memberEpoch === joinEpoch ? { ...noProfile, instanceId: known.instanceId } : known
  const names = request.subscribedTopicNames ?? old.subscribedTopicNames
  return {
    instanceId: request.instanceId ?? old.instanceId,
    rackId: request.rackId ?? old.rackId,
    clientId: request.clientId,
    clientHost: request.clientHost,
    subscribedTopicNames: isSameList(names, old.subscribedTopicNames) ? old.subscribedTopicNames : sortedNames(names),
    subscribedTopicRegex: request.subscribedTopicRegex ?? old.subscribedTopicRegex,
    rebalanceTimeoutMs: request.rebalanceTimeoutMs < 0 ? old.rebalanceTimeoutMs : request.rebalanceTimeoutMs,
    serverAssignor: request.serverAssignor ?? old.serverAssignor,
    classicMemberMetadata: null,
  }
}

function isFull(request: ConsumerHeartbeatRequest): boolean {
  const { rebalanceTimeoutMs, subscribedTopicNames, subscribedTopicRegex, topicPartitions } = request
  return rebalanceTimeoutMs >= 0 && (subscribedTopicNames ?? subscribedTopicRegex) !== null && topicPartitions !== null
}

function isSameSet(left: Partitions, right: Partitions): boolean {
  return includesAll(left, right) && includesAll(right, left)
}

function refused<Reason extends ConsumerHeartbeatRefusal>(reason: Reason, message: string) {
  return { ok: false, reason, message } as const
}

function unknownMember(memberId: string): Refusal {
  return refused('unknown-member-id', `Member ${shown(memberId)} is not in the group`)
}

function notConsumerGroup(groupId: string, type: string) {
  return refused('group-id-not-found', `Group ${shown(groupId)} is not a consumer group but a ${type} group`)
}
