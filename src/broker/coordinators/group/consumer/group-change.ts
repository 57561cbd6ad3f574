import type { GroupContext } from '../context.ts'
import { type Effects, type EpochReason, shown } from '../effects.ts'
import type { Assignor } from './assignors/pools.ts'
import { assignRanges } from './assignors/range.ts'
import { assignUniformly } from './assignors/uniform.ts'
import type { AssignmentPlan, ConsumerGroup } from './consumer-group.ts'
import type { ConsumerMember } from './consumer-member.ts'
import { isSameList, isSameSorted, type Partitions, sortedNames } from './partitions.ts'
import { memberStates, type Report, reconcile } from './reconciliation.ts'
import type { ConsumerRecord, MemberAssignment, MemberProfile } from './records.ts'
import { type ConsumerGroupConfig, joinEpoch, type TopicView } from './types.ts'

const assignors: Readonly<Record<string, Assignor>> = { uniform: assignUniformly, range: assignRanges }

/** A group up to this size is assigned at once. A larger one collects changes for its assignment interval. */
const smallGroup = { members: 100, partitions: 2000 }

type Part = ConsumerRecord['part']

/**
 * The steps of one decision about a consumer group. Each record is applied as it is written, so that the next step sees it.
 * If the append is refused, the old values are put back.
 */
export class GroupChange {
  readonly group: ConsumerGroup
  readonly effects: Effects
  readonly #config: ConsumerGroupConfig
  readonly #context: GroupContext
  readonly #undos: (() => void)[] = []
  /** The first reason for a new group epoch in this decision. */
  #cause: { readonly reason: EpochReason; readonly memberId: string | null } | undefined
  #isAtomic = false

  constructor(group: ConsumerGroup, effects: Effects, config: ConsumerGroupConfig, context: GroupContext) {
    this.group = group
    this.effects = effects
    this.#config = config
    this.#context = context
    effects.onRefused = () => {
      for (const undo of this.#undos.toReversed()) undo()
      group.checkedTopics = undefined
      group.plan = undefined
      return {}
    }
  }

  /** Adds a step to the reversal of a refused append. Steps run last to first. */
  onUndo(undo: () => void): void {
    this.#undos.push(undo)
  }

  /** Keeps all records in one batch. A partly stored conversion would lose members that own partitions. */
  makeAtomic(): void {
    this.#isAtomic = true
  }

  write<P extends Part>(part: P, name: string, value: Extract<ConsumerRecord, { part: P }>['value']): void {
    const record = { kind: 'consumer', groupId: this.group.groupId, part, name, value } as ConsumerRecord
    const old = this.group.replay(record)
    this.effects.records.push(record)
    this.#undos.push(() => this.group.replay({ ...record, value: old } as ConsumerRecord))
  }

  /** Asks `advance` for a new group epoch. */
  needsEpoch(reason: EpochReason, memberId: string | null): void {
    this.#cause ??= { reason, memberId }
  }

  /** Adds the member, or stores its changes. */
  setProfile(memberId: string, profile: MemberProfile): ConsumerMember {
    const { group } = this
    const old = group.members.get(memberId)?.profile
    if (old === undefined || !isSameProfile(old, profile)) {
      const assignor = group.chooseAssignor(this.#config.assignors)
      this.write('member', memberId, profile)
      if (old === undefined) this.needsEpoch('member-joined', memberId)
      else if (!isSameSubscription(old, profile)) this.needsEpoch('subscription-changed', memberId)
      else if (assignor !== group.chooseAssignor(this.#config.assignors)) this.needsEpoch('assignor-changed', memberId)
      if (old !== undefined && old.subscribedTopicRegex !== profile.subscribedTopicRegex) {
        setMatch(group.members.get(memberId)!, undefined)
        this.#storePattern(old)
      }
    }
    return group.members.get(memberId)!
  }

  /** Gives a static member's place to its new run. This needs no new group epoch, so no other member notices it. */
  replaceMember(old: ConsumerMember, memberId: string): ConsumerMember {
    const { profile, assignment } = old
    const topicPartitions = this.group.targetOf(old.memberId)
    if (memberId !== old.memberId) {
      this.#erase(old)
      this.write('member', memberId, profile)
      this.write('target', memberId, { topicPartitions })
    }
    this.write('assignment', memberId, withoutEpochs(assignment, joinEpoch))
    const member = this.group.members.get(memberId)!
    member.match = old.match
    return member
  }

  removeMember(member: ConsumerMember, reason: EpochReason): void {
    const { profile } = member
    this.#erase(member)
    this.#storePattern(profile)
    this.needsEpoch(reason, member.memberId)
  }

  /** Its timer stays set and finds no member. So a refused append, which restores the member, leaves it with a timer. */
  #erase(member: ConsumerMember): void {
    const { memberId } = member
    this.group.plan = undefined
    this.write('assignment', memberId, null)
    this.write('target', memberId, null)
    this.write('member', memberId, null)
    // The reversal then restores this object, with its session.
    this.onUndo(() => this.group.members.set(memberId, member))
  }

  /** Updates the topics of the member's pattern, and those of the members with the same pattern and permissions. */
  matchPattern(member: ConsumerMember, view: TopicView): void {
    const { pattern, memberId } = member
    const topics = pattern === '' ? undefined : view.matching(pattern)
    if (topics === undefined) return
    const { viewerId } = view
    const old = member.match?.pattern === pattern ? member.match : undefined
    if (old?.topics === topics && old.viewerId === viewerId) return
    const match = { pattern, viewerId, topics }
    const before = old?.topics ?? this.group.topicsOfPattern(pattern)
    if (before !== undefined && isSameList(before, topics)) {
      member.match = match
      return
    }
    for (const each of this.group.members.values()) {
      const previous = each.match
      if (each !== member && (previous?.pattern !== pattern || previous.viewerId !== viewerId)) continue
      setMatch(each, match)
      this.onUndo(() => setMatch(each, previous))
    }
    this.#storePattern(member.profile)
    this.needsEpoch('topics-changed', memberId)
  }

  /** Stores the topics that the subscribers of a pattern see, or removes a pattern that has no subscriber. */
  #storePattern({ subscribedTopicRegex: pattern }: MemberProfile): void {
    if (pattern === null || pattern === '') return
    const stored = this.group.topicsOfPattern(pattern)
    const lists = new Set<readonly string[]>()
    for (const { match, pattern: own } of this.group.members.values()) {
      if (own === pattern) lists.add(match?.pattern === pattern ? match.topics : (stored ?? []))
    }
    if (lists.size === 0) {
      if (stored !== undefined) this.write('pattern', pattern, null)
      return
    }
    const distinct: (readonly string[])[] = []
    for (const list of lists) if (!distinct.some((each) => isSameList(each, list))) distinct.push(list)
    const topics = distinct.length === 1 ? distinct[0]! : sortedNames(distinct.flat())
    if (stored !== undefined && isSameList(stored, topics)) return
    this.write('pattern', pattern, { topics, version: 0, timestamp: this.effects.now.wallMs })
  }

  /** Starts a new group epoch if a step asked for one, or if a subscribed topic was created, grown or deleted. */
  advance(): void {
    const { group } = this
    const topics = this.#context.topics()
    if (this.#cause === undefined && group.checkedTopics === topics) return
    group.checkedTopics = topics
    const metadataHash = group.summarize(topics).hash
    if (metadataHash !== group.metadataHash) this.needsEpoch('topics-changed', null)
    if (this.#cause === undefined) return
    const { reason, memberId } = this.#cause
    this.#cause = undefined
    this.write('epoch', '', { epoch: group.epoch + 1, metadataHash })
    this.effects.news.push({
      message: 'group epoch began',
      fields: {
        groupId: shown(group.groupId),
        epoch: group.epoch,
        members: group.members.size,
        reason,
        memberId: memberId === null ? null : shown(memberId),
      },
    })
    // No heartbeat will come to assign an empty group.
    if (group.isEmpty) this.#writeTargetEpoch(group.epoch)
  }

  /**
   * Computes and stores the targets of the group epoch, if they are due. In a large group each of the two takes long, so the
   * next heartbeat of any member stores them.
   */
  maybeAssign(): void {
    const { group } = this
    if (group.assignmentEpoch >= group.epoch) return
    if (group.plan === undefined) {
      const nowMs = this.#context.platformMs()
      const intervalMs = this.#context.settingsOf(group.groupId).consumerAssignmentIntervalMs
      const isGradual = this.#isGradual()
      if (isGradual && group.assignedAtMs !== undefined && nowMs - group.assignedAtMs < intervalMs) return
      group.assignedAtMs = nowMs
      group.plan = this.#plan()
      if (isGradual) return
    }
    const { plan } = group
    group.plan = undefined
    this.onUndo(() => {
      group.assignedAtMs = undefined
    })
    for (const [memberId, topicPartitions] of plan.changedTargets) this.write('target', memberId, { topicPartitions })
    // The targets may need several batches. Their epoch is last, so that a coordinator that loads only some assigns again.
    this.#writeTargetEpoch(plan.epoch)
    this.effects.isDivisible = !this.#isAtomic
  }

  #plan(): AssignmentPlan {
    const { group } = this
    group.subscriptions()
    const members = [...group.members.values()].sort(byLastingName)
    const assignable = members.map(({ memberId, subscription }) => ({
      topics: subscription!.topics,
      previous: group.targetOf(memberId),
    }))
    const targets = assignors[group.chooseAssignor(this.#config.assignors)]!(assignable, this.#context.topics())
    const changedTargets = new Map<string, Partitions>()
    for (const [i, target] of targets.entries()) {
      if (!isSameSorted(target, assignable[i]!.previous)) changedTargets.set(members[i]!.memberId, target)
    }
    return { epoch: group.epoch, changedTargets }
  }

  /** A loaded group may have only some of its targets. It is assigned at once, before any member moves toward them. */
  #isGradual(): boolean {
    const mayBePartial = this.group.assignedAtMs === undefined && this.group.members.size > 1
    return !mayBePartial && !this.#isSmall()
  }

  #isSmall(): boolean {
    if (this.group.members.size > smallGroup.members) return false
    return this.group.summarize(this.#context.topics()).partitionCount <= smallGroup.partitions
  }

  #writeTargetEpoch(assignmentEpoch: number): void {
    this.write('targetEpoch', '', { assignmentEpoch, assignmentTimestamp: this.effects.now.wallMs })
  }

  /**
   * Computes the targets if they are due, and moves the member toward its target. In a large group either step may take long,
   * so a heartbeat does at most one of them in full, and the member learns of new targets with its next heartbeat.
   */
  assignAndReconcile(member: ConsumerMember, report: Report): void {
    const { group } = this
    const assignsLast = group.assignmentEpoch < group.epoch && this.#isGradual()
    if (!assignsLast) this.maybeAssign()
    const before = member.assignment
    this.reconcile(member, report)
    if (!assignsLast) return
    const sizeOf = (assignment: MemberAssignment) =>
      [...assignment.assignedPartitions, ...assignment.partitionsPendingRevocation].reduce(
        (sum, { partitions }) => sum + partitions.length,
        0,
      )
    const wasLong = member.assignment !== before && sizeOf(before) + sizeOf(member.assignment) > smallGroup.partitions
    if (!wasLong) this.maybeAssign()
  }

  /** Moves the member toward its target. */
  reconcile(member: ConsumerMember, report: Report): void {
    const next = reconcile(member.assignment, this.group.goalOf(member.memberId), report)
    if (next !== member.assignment) this.write('assignment', member.memberId, next)
  }
}

/**
 * The assignment of a static member between two runs. The stopped run has released everything. The next one may commit for
 * its partitions with any epoch that it gets.
 */
export function withoutEpochs({ assignedPartitions }: MemberAssignment, memberEpoch: number): MemberAssignment {
  return {
    memberEpoch,
    previousMemberEpoch: joinEpoch,
    state: memberStates.stable,
    assignedPartitions: assignedPartitions.map((each) => ({ ...each, assignmentEpochs: each.partitions.map(() => 0) })),
    partitionsPendingRevocation: [],
  }
}

function setMatch(member: ConsumerMember, match: ConsumerMember['match']): void {
  member.match = match
  member.subscription = undefined
}

/** Static members come first, by instance id, so that the range assignor gives them the same ranges after a restart. */
function byLastingName(left: ConsumerMember, right: ConsumerMember): number {
  const [a, b] = [left.profile.instanceId, right.profile.instanceId]
  if ((a === null) !== (b === null)) return a === null ? 1 : -1
  return (a ?? left.memberId) < (b ?? right.memberId) ? -1 : 1
}

function isSameSubscription(left: MemberProfile, right: MemberProfile): boolean {
  return (
    left.subscribedTopicRegex === right.subscribedTopicRegex &&
    isSameList(left.subscribedTopicNames, right.subscribedTopicNames)
  )
}

/** Classic metadata is compared by identity: each classic join brings new metadata. */
function isSameProfile(left: MemberProfile, right: MemberProfile): boolean {
  return (
    isSameSubscription(left, right) &&
    left.instanceId === right.instanceId &&
    left.rackId === right.rackId &&
    left.clientId === right.clientId &&
    left.clientHost === right.clientHost &&
    left.rebalanceTimeoutMs === right.rebalanceTimeoutMs &&
    left.serverAssignor === right.serverAssignor &&
    left.classicMemberMetadata === right.classicMemberMetadata
  )
}
