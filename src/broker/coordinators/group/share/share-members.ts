import type { Now, Ticket } from '../../runtime/index.ts'
import type { GroupContext } from '../context.ts'
import { Effects, sessionKey, shown } from '../effects.ts'
import type { GroupTable } from '../group-table.ts'
import type { ShareGroupRecord } from './records.ts'
import { ShareGroup, type SubscribedView, subscriptionsOf } from './share-group.ts'
import { assignSimple } from './simple-assignor.ts'
import type {
  ShareAssignment,
  ShareGroupDescription,
  ShareHeartbeatRequest,
  ShareHeartbeatResponse,
  ShareMember,
  ShareRefused,
} from './types.ts'

/** The cause of a new group epoch. */
type ShareEpochReason = 'member-joined' | 'member-changed' | 'member-left' | 'session-expired' | 'topics-changed'

/** The heartbeat interval while an assignment is pending. */
const pendingIntervalMs = 100
/** A group with at most this many members and partitions together is assigned without waiting for the interval. */
const smallGroupSize = 1000
const removalRetryMs = 1000

/**
 * The rules of membership in share groups. Several members may read one partition, so nothing is revoked: a member gets
 * its target with its next heartbeat. A decision changes no stored state in advance, so a refused write needs no undo.
 */
export class ShareMembers {
  readonly #groups: GroupTable
  readonly #context: GroupContext

  constructor(groups: GroupTable, context: GroupContext) {
    this.#groups = groups
    this.#context = context
  }

  replay(record: ShareGroupRecord): void {
    const { byTopic } = this.#groups
    const group =
      record.value === null
        ? this.#groups.find(record.groupId, ShareGroup)
        : this.#groups.claim(record.groupId, ShareGroup)
    if (group === undefined) return
    const isRemoval = record.part === 'group' && record.value === null
    if (isRemoval || record.part === 'partitions')
      for (const topicId of group.stateful.initialized.keys()) byTopic.delete(topicId, group)
    if (isRemoval) this.#groups.release(group)
    else group.replay(record)
    if (record.part === 'partitions')
      for (const topicId of group.stateful.initialized.keys()) byTopic.add(topicId, group)
  }

  heartbeat(
    request: ShareHeartbeatRequest,
    maxSize: number,
    ticket: Ticket<ShareHeartbeatResponse>,
    now: Now,
  ): Effects {
    const effects = new Effects(now)
    const { groupId, memberId, memberEpoch } = request
    const group = this.#groups.get(groupId) ?? new ShareGroup(groupId)
    if (!(group instanceof ShareGroup)) return effects.respond(ticket, noShareGroup(this.#groups, groupId))
    const refusal = refusalOf(request, group, maxSize)
    if (refusal !== undefined) return effects.respond(ticket, refusal)
    if (memberEpoch === -1) {
      this.#remove(group, memberId, 'member-left', effects)
      return effects.respond(ticket, {
        ok: true,
        memberEpoch,
        heartbeatIntervalMs: 0,
        assignment: null,
        lacksState: false,
      })
    }
    this.#renewSession(groupId, memberId, effects)
    return effects.respond(ticket, this.#advance(group, request, effects))
  }

  /** Stores the member's changes, assigns if that is due, and moves the member to its target. */
  #advance(group: ShareGroup, request: ShareHeartbeatRequest, effects: Effects): ShareHeartbeatResponse {
    const { groupId, memberId } = request
    const settings = this.#context.settingsOf(groupId)
    const topics = this.#context.topics()
    const platformMs = this.#context.platformMs()
    const before = group.members.get(memberId)
    const member = updatedMember(group, before, request)
    const members = member === before ? group.members : new Map(group.members).set(memberId, member)
    const view = member === before ? group.view(topics) : group.viewWith(members, topics)
    const isForbidden = (name: string) =>
      member.subscribedTopicNames.includes(name) && request.mayRead?.(name) === false
    const forbidden = request.memberEpoch > 0 ? view.lacking.find(({ name }) => isForbidden(name)) : undefined
    if (forbidden !== undefined) {
      return {
        ok: false,
        reason: 'topic-authorization-failed',
        message: `The member needs Read on topic ${forbidden.name}`,
      }
    }

    let { epoch, assignmentEpoch } = group
    const reason = epochReason(before, member) ?? (view.hash === group.metadataHash ? undefined : 'topics-changed')
    if (reason !== undefined) {
      epoch++
      effects.records.push(group.nextEpochRecord(view.hash))
      announce(group, reason, memberId, members.size, effects)
    }
    // If a failover keeps only the first records, the group epoch is ahead of the targets, and they are computed again.
    effects.isDivisible = true
    if (member !== before) effects.records.push({ kind: 'share', part: 'member', groupId, memberId, value: member })
    let target = group.targets.get(memberId) ?? []
    const isDue = () =>
      assignmentEpoch === 0 ||
      platformMs - group.assignedAtMs >= settings.shareAssignmentIntervalMs ||
      sizeOf(members, view) <= smallGroupSize
    if (assignmentEpoch < epoch && isDue()) {
      target = assign(group, members, view, epoch, effects).get(memberId) ?? []
      assignmentEpoch = epoch
      group.assignedAtMs = platformMs
    } else if (assignmentEpoch < epoch) {
      const subscribed = new Set(member.subscribedTopicNames.map((name) => view.assignable.get(name)?.topicId))
      target = target.filter(({ topicId }) => subscribed.has(topicId))
    }

    const current = group.currents.get(memberId)
    const isChanged = current === undefined || !isSameAssignment(current.assignedPartitions, target)
    if (isChanged || current.memberEpoch !== assignmentEpoch) {
      // The epoch in the request stays valid, however many responses are lost.
      const epochs = { memberEpoch: assignmentEpoch, previousMemberEpoch: request.memberEpoch }
      const value = { ...epochs, state: 0, assignedPartitions: target }
      effects.records.push({ kind: 'share', part: 'current', groupId, memberId, value })
    }
    // After an error a client sends all fields again, and may have missed an assignment.
    const mayLackIt = request.memberEpoch !== current?.memberEpoch || request.subscribedTopicNames !== null
    const lacksState = view.lacking.length > 0
    const maxIntervalMs = lacksState || assignmentEpoch < epoch ? pendingIntervalMs : Number.POSITIVE_INFINITY
    return {
      ok: true,
      memberEpoch: assignmentEpoch,
      heartbeatIntervalMs: Math.min(settings.shareHeartbeatIntervalMs, maxIntervalMs),
      assignment: isChanged || mayLackIt ? target : null,
      lacksState,
    }
  }

  describe(groupId: string, ticket: Ticket<ShareGroupDescription>, now: Now): Effects {
    const effects = new Effects(now)
    const group = this.#groups.find(groupId, ShareGroup)
    if (group === undefined) return effects.respond(ticket, noShareGroup(this.#groups, groupId))
    const members = [...group.members].map(([memberId, member]) => {
      const { memberEpoch = 0, assignedPartitions = [] } = group.currents.get(memberId) ?? {}
      return { ...member, memberId, memberEpoch, assignment: assignedPartitions }
    })
    const { state, epoch: groupEpoch, assignmentEpoch } = group
    return effects.respond(ticket, { ok: true, state, groupEpoch, assignmentEpoch, members })
  }

  onLoaded(group: ShareGroup, effects: Effects): void {
    for (const memberId of group.members.keys()) this.#renewSession(group.groupId, memberId, effects)
  }

  onSessionTimer(groupId: string, memberId: string, now: Now): Effects {
    const effects = new Effects(now)
    const group = this.#groups.find(groupId, ShareGroup)
    if (group?.members.has(memberId) === true) this.#remove(group, memberId, 'session-expired', effects)
    return effects
  }

  #renewSession(groupId: string, memberId: string, effects: Effects): void {
    setSession(groupId, memberId, this.#context.settingsOf(groupId).shareSessionTimeoutMs, effects)
  }

  #remove(group: ShareGroup, memberId: string, reason: ShareEpochReason, effects: Effects): void {
    const { groupId } = group
    for (const part of ['current', 'target', 'member'] as const) {
      effects.records.push({ kind: 'share', part, groupId, memberId, value: null })
    }
    const others = new Map(group.members)
    others.delete(memberId)
    effects.records.push(group.nextEpochRecord(group.viewWith(others, this.#context.topics()).hash))
    if (others.size === 0) effects.records.push(targetEpochRecord(groupId, group.epoch + 1, effects.now))
    announce(group, reason, memberId, others.size, effects)
    effects.cancelTimer(sessionKey(groupId, memberId))
    effects.onRefused = (_reason, later) => {
      const retry = new Effects(later)
      setSession(groupId, memberId, removalRetryMs, retry)
      return retry
    }
  }
}

/** The refusal for an id that names no group, or a group of another type. */
export function noShareGroup(groups: GroupTable, groupId: string): ShareRefused {
  const type = groups.get(groupId)?.type
  const fact = type === undefined ? 'does not exist' : `is a ${type} group, not a share group`
  return { ok: false, reason: 'group-id-not-found', message: `Group ${shown(groupId)} ${fact}` }
}

export function targetEpochRecord(groupId: string, assignmentEpoch: number, { wallMs }: Now): ShareGroupRecord {
  return { kind: 'share', part: 'targetEpoch', groupId, value: { assignmentEpoch, assignmentTimestamp: wallMs } }
}

function refusalOf(request: ShareHeartbeatRequest, group: ShareGroup, maxSize: number): ShareRefused | undefined {
  const { memberId, memberEpoch } = request
  const isKnown = group.members.has(memberId)
  if (memberEpoch === 0) {
    if (isKnown || group.members.size < maxSize) return undefined
    const message = `The group has ${group.members.size} members, and group.share.max.size is ${maxSize}`
    return { ok: false, reason: 'group-max-size-reached', message }
  }
  if (!isKnown) {
    // Kafka responds with GROUP_ID_NOT_FOUND if the whole group is gone. Clients take that as fatal and do not rejoin.
    const reason = memberEpoch === -1 ? 'unknown-member-id' : 'fenced-member-epoch'
    return { ok: false, reason, message: `Member ${memberId} is not in the group` }
  }
  const current = group.currents.get(memberId)
  if ([-1, current?.memberEpoch, current?.previousMemberEpoch].includes(memberEpoch)) return undefined
  const message = `Member ${memberId} has epoch ${current?.memberEpoch ?? 0}, not ${memberEpoch}`
  return { ok: false, reason: 'fenced-member-epoch', message }
}

/** Returns `before` itself if the request changes nothing, and keeps its list of topics if that is unchanged. */
function updatedMember(
  group: ShareGroup,
  before: ShareMember | undefined,
  request: ShareHeartbeatRequest,
): ShareMember {
  const { clientId, clientHost } = request
  const rackId = request.rackId ?? before?.rackId ?? null
  const old = before?.subscribedTopicNames ?? []
  const asked = request.subscribedTopicNames === null ? old : [...new Set(request.subscribedTopicNames)].sort()
  const subscribedTopicNames = isSameList(asked, old)
    ? old
    : (subscriptionsOf(group.members).find((each) => isSameList(each, asked)) ?? asked)
  const isSame =
    before?.subscribedTopicNames === subscribedTopicNames &&
    before.rackId === rackId &&
    before.clientId === clientId &&
    before.clientHost === clientHost
  return isSame ? before : { rackId, clientId, clientHost, subscribedTopicNames }
}

function epochReason(before: ShareMember | undefined, member: ShareMember): ShareEpochReason | undefined {
  if (before === undefined) return 'member-joined'
  return before.subscribedTopicNames === member.subscribedTopicNames ? undefined : 'member-changed'
}

/** Writes the targets that change, and their epoch last. */
function assign(
  { groupId, targets: previous }: ShareGroup,
  members: ReadonlyMap<string, ShareMember>,
  view: SubscribedView,
  epoch: number,
  effects: Effects,
): ReadonlyMap<string, ShareAssignment> {
  const targets = assignSimple(members, view.assignable, previous)
  for (const [memberId, topicPartitions] of targets) {
    if (isSameAssignment(previous.get(memberId) ?? [], topicPartitions)) continue
    effects.records.push({ kind: 'share', part: 'target', groupId, memberId, value: { topicPartitions } })
  }
  effects.records.push(targetEpochRecord(groupId, epoch, effects.now))
  return targets
}

function sizeOf(members: ReadonlyMap<string, ShareMember>, { assignable }: SubscribedView): number {
  let size = members.size
  for (const { partitions } of assignable.values()) size += partitions.length
  return size
}

function announce(
  group: ShareGroup,
  reason: ShareEpochReason,
  memberId: string,
  members: number,
  effects: Effects,
): void {
  const cause = { reason, memberId: reason === 'topics-changed' ? null : memberId }
  const fields = { groupId: shown(group.groupId), groupEpoch: group.epoch + 1, members, ...cause }
  effects.news.push({ message: 'share group changed', fields })
}

function setSession(groupId: string, memberId: string, timeoutMs: number, effects: Effects): void {
  effects.setTimer(sessionKey(groupId, memberId), timeoutMs, { kind: 'share-session', groupId, memberId })
}

function isSameAssignment(a: ShareAssignment, b: ShareAssignment): boolean {
  if (a === b) return true
  return (
    a.length === b.length &&
    a.every(({ topicId, partitions }, i) => topicId === b[i]!.topicId && isSameList(partitions, b[i]!.partitions))
  )
}

function isSameList<T>(a: readonly T[], b: readonly T[]): boolean {
  return a === b || (a.length === b.length && a.every((each, i) => each === b[i]))
}
