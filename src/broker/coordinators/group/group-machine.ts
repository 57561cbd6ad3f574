import { type ProducerId, unreachable } from '../../../foundation/base/index.ts'
import type { Now, StateMachine, Ticket, TransactionalState } from '../runtime/index.ts'
import { ClassicGroup } from './classic/classic-group.ts'
import { ClassicGroups } from './classic/classic-groups.ts'
import { noBytes } from './classic/member.ts'
import { consumerProtocolOff, type GroupConfig } from './config.ts'
import { ConsumerGroup } from './consumer/consumer-group.ts'
import { ConsumerGroups } from './consumer/consumer-groups.ts'
import { HostedClassicMembers } from './consumer/hosted-classic-members.ts'
import { classicOnly, type GroupContext } from './context.ts'
import { DisconnectedMembers, type Memberships } from './disconnected-members.ts'
import { Effects, type GroupTimer } from './effects.ts'
import type { Group } from './group.ts'
import { GroupTable } from './group-table.ts'
import type { ListFilter } from './list-filter.ts'
import type { GroupMetrics } from './metrics.ts'
import { OffsetRules } from './offset-rules.ts'
import type { GroupMetadataRecord, GroupRecord, OffsetRecord } from './records.ts'
import { ShareGroup } from './share/share-group.ts'
import { ShareMembers } from './share/share-members.ts'
import { StateChanges } from './share/state-changes.ts'
import { StartRules } from './start-rules.ts'
import type { DescribeGroupResponse, ListedGroup } from './types.ts'

/** Groups that one turn of the loop gives their timers after a load. */
const groupsPerTurn = 500

/**
 * The groups of one partition of `__consumer_offsets`: pure, replayed from its records. `members` and `offsets` hold the rules,
 * this class the groups and what is common to both.
 */
export class GroupMachine implements StateMachine<GroupRecord, GroupTimer>, Memberships {
  readonly members: ClassicGroups
  readonly consumers: ConsumerGroups
  readonly offsets: OffsetRules
  readonly starts: StartRules
  readonly shareMembers: ShareMembers
  readonly shareState: StateChanges
  readonly disconnected: DisconnectedMembers
  readonly transactional: TransactionalState<GroupRecord> = {
    replay: (record, producerId) => this.#replayPending(record, producerId),
    end: (producerId, result) => this.#endTransaction(producerId, result),
  }
  /** The groups in which each producer has pending offsets. */
  readonly #groupIdsByProducer = new Map<ProducerId, Set<string>>()
  readonly #groups = new GroupTable()
  readonly #hostedMembers: HostedClassicMembers
  /** Loaded groups whose sessions have not begun yet. */
  #unarmed: Iterator<Group> | undefined

  constructor(config: GroupConfig, context: GroupContext = classicOnly, metrics?: GroupMetrics) {
    this.members = new ClassicGroups(config, this.#groups, metrics)
    this.shareMembers = new ShareMembers(this.#groups, context)
    this.shareState = new StateChanges(this.#groups, context)
    const consumer = config.consumer ?? consumerProtocolOff
    this.consumers = new ConsumerGroups(consumer, context, this.#groups)
    this.#hostedMembers = new HostedClassicMembers(consumer, context, this.#groups, this.members)
    this.offsets = new OffsetRules(config, this.#groups, this.members, context, metrics)
    this.starts = new StartRules(this.#groups, context)
    this.disconnected = new DisconnectedMembers(config.disconnectedMemberGraceMs ?? Number.POSITIVE_INFINITY, this)
  }

  get groups(): Iterable<Group> {
    return this.#groups.values()
  }

  get sizeBytes(): number {
    return this.#groups.sizeBytes
  }

  get idleBytes(): number {
    return this.#groups.idleBytes
  }

  get outsideBytes(): number {
    return this.#groups.outsideBytes
  }

  /** 0 if there is no such group. */
  sizeBytesOf(groupId: string): number {
    return this.#groups.get(groupId)?.sizeBytes ?? 0
  }

  /** The rules that serve the classic protocol for a group. A consumer group has classic members while it migrates. */
  classicProtocolOf(groupId: string): Pick<ClassicGroups, 'join' | 'sync' | 'heartbeat' | 'leave'> {
    return this.#groups.find(groupId, ConsumerGroup) === undefined ? this.members : this.#hostedMembers
  }

  kindOf(groupId: string, memberId: string): 'dynamic' | 'static' | undefined {
    const group = this.#groups.get(groupId)
    let instanceId: string | null | undefined
    if (group instanceof ClassicGroup) instanceId = group.members.get(memberId)?.groupInstanceId
    else if (group instanceof ConsumerGroup) instanceId = group.members.get(memberId)?.profile.instanceId
    else if (group instanceof ShareGroup && group.members.has(memberId)) instanceId = null
    if (instanceId === undefined) return undefined
    return instanceId === null ? 'dynamic' : 'static'
  }

  expire(groupId: string, memberId: string, now: Now): Effects {
    const classic = this.#groups.find(groupId, ClassicGroup)
    if (classic !== undefined) return this.members.expire(classic, memberId, now)
    const consumer = this.#groups.find(groupId, ConsumerGroup)
    if (consumer !== undefined) return this.consumers.expire(consumer, memberId, now)
    return this.shareMembers.onSessionTimer(groupId, memberId, now)
  }

  keyOf(record: GroupRecord): string {
    return record.groupId
  }

  replay(record: GroupRecord): void {
    switch (record.kind) {
      case 'offset':
        this.#replayOffset(record)
        break
      case 'consumer':
        this.consumers.replay(record)
        break
      case 'group':
        this.#replayClassic(record)
        break
      case 'share':
        this.shareMembers.replay(record)
        break
      default:
        unreachable(record)
    }
  }

  #replayOffset({ groupId, topic, partition, value }: OffsetRecord): void {
    const group = this.#groups.holderOfOffsets(groupId)
    if (value === null) {
      group.offsets.delete(topic, partition)
      group.pendingOffsets.delete(topic, partition)
      if (!group.offsets.byTopic.has(topic)) this.#groups.byTopic.delete(topic, group)
    } else {
      if (!group.offsets.byTopic.has(topic)) this.#groups.byTopic.add(topic, group)
      group.offsets.set(topic, partition, value)
      group.pendingOffsets.supersede(topic, partition)
    }
    this.#groups.forgetIfVacant(group)
  }

  #replayClassic({ groupId, value }: GroupMetadataRecord): void {
    if (value !== null) {
      this.#groups.claim(groupId, ClassicGroup).replay(value)
      return
    }
    const group = this.#groups.find(groupId, ClassicGroup)
    if (group === undefined) return
    group.replayRemoval()
    this.#groups.forgetIfVacant(group)
  }

  #replayPending(record: GroupRecord, producerId: ProducerId): void {
    if (record.kind !== 'offset' || record.value === null) return
    const { groupId, topic, partition, value } = record
    this.#groups.holderOfOffsets(groupId).pendingOffsets.add(topic, partition, producerId, value)
    const groupIds = this.#groupIdsByProducer.get(producerId) ?? new Set()
    this.#groupIdsByProducer.set(producerId, groupIds.add(groupId))
  }

  #endTransaction(producerId: ProducerId, result: 'commit' | 'abort'): Iterable<string> {
    const groupIds = this.#groupIdsByProducer.get(producerId) ?? []
    this.#groupIdsByProducer.delete(producerId)
    for (const groupId of groupIds) {
      const group = this.#groups.holderOfOffsets(groupId)
      const topicCount = group.offsets.byTopic.size
      group.pendingOffsets.end(producerId, result, group.offsets)
      for (const topic of group.offsets.byTopic.keys().drop(topicCount)) this.#groups.byTopic.add(topic, group)
      this.#groups.forgetIfVacant(group)
    }
    return groupIds
  }

  onLoaded(now: Now): Effects {
    this.#unarmed = [...this.groups].values()
    const effects = this.#armSessions(now)
    this.offsets.scheduleSweep(effects)
    return effects
  }

  onTimer(event: GroupTimer, now: Now): Effects {
    switch (event.kind) {
      case 'session':
        return this.members.onSessionTimer(event.groupId, event.memberId, now)
      case 'join':
        return this.members.onJoinTimer(event.groupId, now)
      case 'initial-join':
        return this.members.onInitialJoinTimer(event.groupId, event.delayMs, event.remainingMs, now)
      case 'sync':
        return this.members.onSyncTimer(event.groupId, now)
      case 'share-session':
        return this.shareMembers.onSessionTimer(event.groupId, event.memberId, now)
      case 'consumer-member':
        return this.consumers.onMemberTimer(event.groupId, event.memberId, now)
      case 'member-connection':
        return this.disconnected.onTimer(event.groupId, event.memberId, now)
      case 'consumer-turn':
        return this.consumers.onNextTurn(now)
      case 'arm-sessions':
        return this.#armSessions(now)
      case 'expire-offsets':
        return this.offsets.onExpireTimer(now)
      default:
        return unreachable(event)
    }
  }

  /** Not all at once: a partition may hold thousands of groups. */
  #armSessions(now: Now): Effects {
    const effects = new Effects(now)
    for (let i = 0; i < groupsPerTurn; i++) {
      const next = this.#unarmed?.next()
      if (next === undefined || next.done === true) {
        this.#unarmed = undefined // a finished iterator would keep all its groups alive
        return effects
      }
      const group = next.value
      if (this.#groups.get(group.groupId) !== group) continue
      if (group instanceof ClassicGroup) this.members.onLoaded(group, effects)
      if (group instanceof ShareGroup) this.shareMembers.onLoaded(group, effects)
      if (group instanceof ConsumerGroup) this.consumers.onLoaded(group, effects)
    }
    effects.setTimer('arm-sessions', 0, { kind: 'arm-sessions' })
    return effects
  }

  /** DescribeGroups knows only classic groups. Each other type has an API of its own. */
  describe(groupId: string, ticket: Ticket<DescribeGroupResponse>, now: Now): Effects {
    return new Effects(now).respond(ticket, this.#describe(groupId))
  }

  /** Only a Stable group reports its members' metadata. Members keep their last assignment until they get a new one. */
  #describe(groupId: string): DescribeGroupResponse {
    const group = this.#groups.find(groupId, ClassicGroup)
    if (group === undefined) return { ok: false, groupId, reason: 'group-id-not-found' }
    const { state } = group
    const protocolName = state === 'Stable' ? (group.protocolName ?? '') : ''
    const members = [...group.members.values()].map((member) => ({
      memberId: member.memberId,
      groupInstanceId: member.groupInstanceId,
      clientId: member.clientId,
      clientHost: member.clientHost,
      metadata: state === 'Stable' ? member.metadataFor(protocolName) : noBytes,
      assignment: member.assignment,
    }))
    return { ok: true, groupId, state, protocolType: group.protocolType ?? '', protocolName, members }
  }

  list({ topic, isWanted }: ListFilter, ticket: Ticket<readonly ListedGroup[]>, now: Now): Effects {
    const listed: ListedGroup[] = []
    for (const { keptId, state, protocolType, type } of topic ? this.#groups.ofTopic(topic) : this.groups) {
      if (isWanted({ state, type })) listed.push({ groupId: keptId, protocolType: protocolType ?? '', state, type })
    }
    return new Effects(now).respond(ticket, listed)
  }
}
